package doctor

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
)

const checkNodes check = "nodes"

// NodeFindings is the result of the checks on one node of a multi-node site.
type NodeFindings struct {
	Node     core.ReplicaID
	Findings []Finding
	Err      error
}

// Merge lists all findings of the node self, and then the problems that only other nodes have.
func Merge(results []NodeFindings, self core.ReplicaID) []Finding {
	var own []Finding
	if i := slices.IndexFunc(results, func(r NodeFindings) bool { return r.Node == self }); i >= 0 {
		own = results[i].Findings
	}
	merged, checked := slices.Clone(own), 0
	for _, r := range results {
		if r.Err != nil {
			merged = append(merged, checkNodes.problem(Warn, fmt.Sprintf("node %d did not run the checks: %v", r.Node, r.Err), "check that node's log, and run the checks again"))
			continue
		}
		checked++
		for _, f := range r.Findings {
			if f.Status != OK && !slices.ContainsFunc(own, func(o Finding) bool { return o.Check == f.Check && o.Detail == f.Detail }) {
				f.Detail = fmt.Sprintf("node %d: %s", r.Node, f.Detail)
				merged = append(merged, f)
			}
		}
	}
	return append(merged, checkNodes.ok("checked on %d node(s); findings without a node are from node %d", checked, self))
}
