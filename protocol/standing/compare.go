package standing

// Holding is what a site does with a topic that it may share with one other site.
type Holding int8

// The ways in which a site holds a topic.
const (
	HoldsNothing    Holding = iota
	HoldsWritable           // it accepts writes
	HoldsCopy               // it mirrors the other site
	HoldsHandedOver         // it accepted writes until a site took them over
	HoldsInTransit          // a stop, switchover or failover has not ended
)

// Side is one site's part in a comparison.
type Side struct {
	Holds Holding
	// Era counts the takeovers of the topic, as far as the site knows them.
	Era int64
	// TookOver is set if the site last stopped mirroring the other one by a failover or switchover.
	TookOver bool
	// Gated is set if the site acknowledges nothing that the other one lacks.
	Gated bool
	// Ahead is set if the other site has lost records that this one has, or handed over to it.
	Ahead bool
	// Rival is set if a third site has taken the topic over from this one.
	Rival bool
}

// Order says which of two sites must follow the other.
type Order int8

// The results of Compare, for the site that is named first.
const (
	Conflict Order = iota // only an operator can choose
	Lead
	Follow
	Wait // the writes are moving
)

// Compare decides the direction in which one topic can be protected. Swapping the sides swaps Lead and Follow.
// It does not compare logs: the follower does that when it starts, and asks before it gives up an acknowledged record.
func Compare(ours, theirs Side) Order {
	switch {
	case ours.Holds == HoldsInTransit || theirs.Holds == HoldsInTransit:
		return Wait
	case ours.leads(theirs):
		return Lead
	case theirs.leads(ours):
		return Follow
	}
	return Conflict
}

func (s Side) leads(other Side) bool {
	if s.Holds != HoldsWritable || other.Ahead || other.Rival {
		return false
	}
	// A site that has not heard of a takeover, or was restored to a time before it, still waits for its successor.
	return other.Holds != HoldsWritable || s.TookOver && other.Gated && s.Era > other.Era
}

// CopiedBothWays is the error of a copy whose source copies the topic from it in turn.
const CopiedBothWays = "each site copies this topic from the other: run clusterctl mirrors --pair"

// RestoredDestination is in the text with which a site refuses a switchover, because it still writes a topic from its backup.
const RestoredDestination = "comes from the backup and is not a copy yet"

// RestoredSource is in the text with which a source refuses a switchover because of its restore.
const RestoredSource = "was restored from a backup or has lost records, and hands nothing over"
