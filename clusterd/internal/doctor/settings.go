package doctor

import (
	"fmt"
	"maps"
	"slices"
	"strings"

	"lockstep/actors/core"
)

// Settings compares the static settings of a site's nodes. It shows no values, because reading them needs DESCRIBE_CONFIGS.
func Settings(byNode map[core.ReplicaID]map[string]string) Finding {
	all := map[string]string{}
	for _, settings := range byNode {
		maps.Copy(all, settings)
	}
	nodes := slices.Sorted(maps.Keys(byNode))
	var differences []string
	for _, name := range slices.Sorted(maps.Keys(all)) {
		others := slices.DeleteFunc(slices.Clone(nodes), func(id core.ReplicaID) bool { return byNode[id][name] == byNode[nodes[0]][name] })
		if len(others) > 0 {
			differences = append(differences, fmt.Sprintf("%s differs between node %d and node(s) %v", name, nodes[0], others))
		}
	}
	if len(differences) == 0 {
		return checkSettings.ok("the running nodes have the same settings")
	}
	return checkSettings.problem(Warn, strings.Join(differences, "; "),
		"restart the nodes one at a time with the same values; until then, behaviour depends on which node is the leader or the controller")
}
