package controller

// A cluster that was restored or wiped lacks policies that it created, and its mirrors have their only copies. To tell
// those from revoked ones, deleting an own policy leaves an origin that names this cluster.

// maxDeletionsRecorded bounds those origins. At the bound nothing is taken back, since it may have been revoked.
const maxDeletionsRecorded = 20_000

// hasLost reports whether this cluster created a policy of the source, and has neither it nor a record of its deletion.
func (s *State) hasLost(offered Policy) bool {
	if len(offered.Path) == 0 || offered.Path[0] != s.cluster || !restoreLostPolicies {
		return false
	}
	local := s.policy(offered.Key)
	return !local.Exists && len(local.Path) == 0
}

func (s *State) deletionsRecorded() (count int) {
	for _, path := range s.origins {
		if path[len(path)-1] == s.cluster {
			count++
		}
	}
	return count
}
