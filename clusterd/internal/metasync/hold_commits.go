package metasync

import (
	"context"
	"maps"
	"sync"
	"time"

	"lockstep/actors/broker"
)

// A failover may lose the last offset commits, and the group then reads records again. Losing a group's first valid offset
// of a partition, or a lower one, could make it skip records instead. Those commits, and resets by a tool, wait for the
// standby like admin changes (V40).

// maxCommitWait is the default of Kafka's offsets.commit.timeout.ms. A member's heartbeats share the connection.
const maxCommitWait = 5 * time.Second

// heldCommits makes a group's later commits wait too, because a retry looks like a commit that changes nothing.
type heldCommits struct {
	mu      sync.Mutex
	number  int64            // of the last commit that was held
	groups  map[string]int64 // the number of each group's last commit that is unconfirmed
	settled bool             // the standby also has what earlier controllers stored
}

// begin returns 0 if the commit need not wait.
func (h *heldCommits) begin(group string, restarts bool) (number int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if !restarts && h.settled && h.groups[group] == 0 {
		return 0
	}
	if h.number++; restarts {
		if h.groups == nil {
			h.groups = map[string]int64{}
		}
		h.groups[group] = h.number
	}
	return h.number
}

func (h *heldCommits) confirm(number int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.settled = true
	maps.DeleteFunc(h.groups, func(_ string, n int64) bool { return n <= number })
}

// HoldCommit is called for a stored commit of a SYNC topic. restarts says that it has a first or a lower offset, is a reset, or may
// follow a takeover. It does not block, and returns nil if the commit may be acknowledged. Otherwise the caller must first wait
// with the result.
func HoldCommit(c *broker.Cluster, group string, restarts bool) (wait func(context.Context) error) {
	s := Of(c)
	if s == nil || !rewindsWaitForStandby {
		return nil
	}
	number := s.commits.begin(group, restarts)
	if number == 0 {
		return nil
	}
	if !MayHold(c) {
		s.commits.confirm(number)
		return nil
	}
	return func(ctx context.Context) error {
		ctx, cancel := s.env.WithTimeout(ctx, maxCommitWait)
		defer cancel()
		err := AwaitStandbyTopics(ctx, c, []string{""})[0]
		if err == nil {
			s.commits.confirm(number)
		}
		return err
	}
}
