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
	merged := slices.Clone(own)
	for _, r := range results {
		if r.Err != nil {
			merged = append(merged, checkNodes.problem(Warn, fmt.Sprintf("node %d did not run the checks: %v", r.Node, r.Err), "check that node's log, and run the checks again"))
			continue
		}
		for _, f := range r.Findings {
			if f.Status != OK && !slices.ContainsFunc(own, func(o Finding) bool { return o.Check == f.Check && o.Detail == f.Detail }) {
				f.Detail = fmt.Sprintf("node %d: %s", r.Node, f.Detail)
				merged = append(merged, f)
			}
		}
	}
	return merged
}

// Nodes says how many of a site's nodes ran the checks. stale is why the node self may not know the site's state.
func Nodes(results []NodeFindings, self core.ReplicaID, all []core.ReplicaID, stale string) Finding {
	missing := slices.DeleteFunc(slices.Clone(all), func(id core.ReplicaID) bool {
		return slices.ContainsFunc(results, func(r NodeFindings) bool { return r.Node == id && r.Err == nil })
	})
	detail := fmt.Sprintf("checked on %d node(s); disks and limits without a node are those of node %d", len(all)-len(missing), self)
	if len(missing) > 0 {
		detail = fmt.Sprintf("node(s) %v down or unreachable; %s", missing, detail)
	}
	switch {
	case stale != "":
		return checkNodes.problem(Warn, stale+"; "+detail, "an election takes a few seconds; if this lasts, check that site's etcd")
	case len(missing) > 0:
		return checkNodes.problem(Warn, detail, "start or remove them; see clusterctl brokers list at that site")
	}
	return checkNodes.ok("%s", detail)
}
