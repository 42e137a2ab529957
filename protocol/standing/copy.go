package standing

import (
	"slices"

	"lockstep/protocol/messages"
)

// Copy is what a destination knows about its copy of one topic.
type Copy struct {
	Phase     string // as --describe prints it
	WantsSync bool
	Paused    bool
	// Superseded is set if the source has handed the topic over.
	Superseded bool
	// UnregisterDenied is set if the source refuses to stop waiting for the copy.
	UnregisterDenied bool
	// Refused is set if the source has said that it does not wait for some partition, and Failing if fetches of one fail.
	Refused, Failing bool
	// Unconfirmed is set if the claim lease of some partition has run out, and Partial if others are still confirmed.
	Unconfirmed, Partial bool
	// Contacted is set if the source has confirmed every partition since this process started.
	Contacted bool
	// Proven is set if both sites confirm only what is on disk.
	Proven bool
}

// Cause says why a copy is protected or is not.
type Cause int8

// The causes, in the order in which Of looks for them.
const (
	Diverged Cause = iota
	Orphaned
	Failed
	Stopping
	Superseded
	UnregisterDenied
	Paused
	AsyncFailing
	Async
	CatchingUp
	Unconfirmed
	// Failing is a claim that stands although fetches fail. The source may release the mirror before the lease ends.
	Failing
	Unproven
	Protected
)

// Of judges a copy. Every surface takes its answer from here: status, health, metrics, doctor, --wait and the planner.
// The audit and the simulator's model do not, so that they can find a mistake in it.
func Of(c Copy) Cause {
	switch {
	case c.Phase == "DIVERGED":
		return Diverged
	case c.Phase == "ORPHANED":
		return Orphaned
	case c.Phase == "FAILED":
		return Failed
	case c.Phase == "STOPPING" || c.Phase == "STOPPED":
		return Stopping
	case c.Superseded:
		return Superseded
	case c.UnregisterDenied:
		return UnregisterDenied
	case c.Paused:
		return Paused
	case !c.WantsSync && c.Failing:
		return AsyncFailing
	case !c.WantsSync:
		return Async
	case c.Phase != "SYNC" || c.Refused:
		return CatchingUp
	case c.Unconfirmed || c.Partial:
		return Unconfirmed
	case c.Failing:
		return Failing
	case !c.Proven:
		return Unproven
	default:
		return Protected
	}
}

// Confirmed reports whether the source has confirmed every partition within the claim lease. A switchover needs that.
func (c Cause) Confirmed() bool { return c == Failing || c == Unproven || c == Protected }

// Unheard reports whether a claim rests on the journal alone, which may come from a backup.
func (c Copy) Unheard() bool { return c.Unconfirmed && !c.Contacted }

// Described reads a topic of a DescribeClusterMirrors response.
func Described(t *messages.DescribeClusterMirrorsResponseTopic) Copy {
	type partition = messages.DescribeClusterMirrorsResponsePartition
	const sync = 1
	return Copy{
		Phase: t.Phase, WantsSync: t.DesiredMirrorType == sync, Paused: t.Paused, Superseded: t.Successor != "", UnregisterDenied: t.UnregisterDenied,
		Refused:     slices.ContainsFunc(t.Partitions, func(p partition) bool { return p.Refused }),
		Failing:     slices.ContainsFunc(t.Partitions, func(p partition) bool { return p.FailingSinceMs > 0 }),
		Unconfirmed: t.Unconfirmed, Partial: t.Partial, Contacted: t.ContactTimeMs > 0, Proven: t.Class == "PROVEN",
	}
}
