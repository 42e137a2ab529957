package admin

import (
	"cmp"
	"context"
	"fmt"
	"regexp"
	"slices"
	"time"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// Rejoin is the part of a Pair that a former writer runs by itself: it follows the site that has taken its topics over,
// wherever that needs no operator's decision (V12). It is meant for clusterd.
type Rejoin struct {
	Cluster, Mirror string
	Topics          map[string]RejoinTopic
	// Idle is set if the mirror has no pattern and copies nothing. Once it runs, its patterns are the operator's to change.
	Idle bool
	// WritesNothing is set if this site acknowledges records of none of the pair's topics without the other site.
	WritesNothing bool
	// Writable reports whether this site has a topic of that name that is not a copy.
	Writable func(topic string) bool
	// Start starts topics at this site.
	Start func(context.Context, *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error)

	Writer        *Client
	WriterCluster string
	// Described is the writer's description of its mirrors. The mirror's user may be allowed to read no more than that.
	Described *messages.DescribeClusterMirrorsResponse

	// Since is when the site found the first of the topics taken over.
	Since time.Time
	Now   func() time.Time
	// Changed is called with each change at the writer.
	Changed func(format string, args ...any)
}

// RejoinTopic is a topic that the former writer has handed over, or for which it still waits for the other site.
type RejoinTopic struct {
	standing.Side
	ID         [16]byte
	Partitions int
}

// Run makes one attempt. The error is about the topics that have not started.
func (r Rejoin) Run(ctx context.Context) error {
	p, request, left := r.plan()
	if request == nil {
		return left
	}
	settings := settingsWait{now: r.Now, began: r.Since}
	if pending, err := settings.pending(ctx, p.home, FailbackProtect, p.topics); pending || err != nil {
		return nil // the wait is bounded, also if the writer does not show its settings
	}
	_, refused, growErr := p.growWriter(ctx, r.Changed)
	response, err := r.Start(ctx, request)
	if err != nil {
		return err
	}
	// An operator or a pattern may have been quicker.
	err = cmp.Or(refusal(response.ErrorCode, response.ErrorMessage), left)
	for _, t := range response.Topics {
		if perr.Code(t.ErrorCode) != perr.MirrorTopicNotStopped {
			err = cmp.Or(err, refusal(t.ErrorCode, t.ErrorMessage))
		}
	}
	if growErr = cmp.Or(growErr, refused); err != nil && growErr != nil {
		return fmt.Errorf("%w (%w)", err, growErr)
	}
	return err
}

// sites returns a plan without topics whose home is the writer. Its topics are those that its mirror has a record of.
func (r Rejoin) sites() plan {
	described := *r.Described
	described.Mirrors = slices.DeleteFunc(slices.Clone(described.Mirrors), func(m describedMirror) bool {
		return m.MirrorName != r.Mirror || m.SourceClusterId != r.Cluster
	})
	home := &siteState{DescribeClusterMirrorsResponse: &described, client: r.Writer, cluster: r.WriterCluster, ids: map[string][16]byte{}, counts: map[string]int{}}
	home.useMirror(r.Mirror)
	for _, t := range home.patterns().Topics {
		home.ids[t.TopicName], home.counts[t.TopicName] = t.TopicId, len(t.Partitions)
	}
	home.relateTo(r.Cluster)
	away := &siteState{cluster: r.Cluster, name: r.Mirror, held: map[string]holding{}, counts: map[string]int{}}
	for name, t := range r.Topics {
		away.held[name], away.counts[name] = holding{Side: t.Side, id: t.ID}, t.Partitions
	}
	return plan{home: home, away: away}
}

// plan returns the topics that can rejoin without an operator and their start, which may be nil. The error is about the others.
func (r Rejoin) plan() (p plan, _ *messages.AddTopicsToMirrorRequest, left error) {
	if p = r.sites(); p.home.mirror == nil {
		return p, nil, fmt.Errorf("cluster %s reports no mirror %s of this cluster: run clusterctl mirrors --pair if it has lost its data, "+
			"or give this site's mirror user DESCRIBE on it", r.WriterCluster, r.Mirror)
	}
	theirs := p.home.mirror
	exclude := slices.Clone(theirs.ExcludePatterns)
	for _, t := range theirs.Topics {
		if mirroring(&t) {
			return p, nil, fmt.Errorf("topic %q is still %s at cluster %s: if it stays so, repeat the failover or switchover there", t.TopicName, t.Phase, r.WriterCluster)
		}
		if t.Verb == "stop" && r.Writable(t.TopicName) {
			exclude = append(exclude, regexp.QuoteMeta(t.TopicName)) // an operator left it writable at both sites
		}
	}
	var names []string
	for _, name := range sorted(r.Topics) {
		switch t := planTopic(name, p.home, p.away); {
		case t.home.TookOver && t.home.record.Verb == "failover" && rejoinOnlyIfArmed &&
			slices.ContainsFunc(t.home.record.Partitions, func(p describedPartition) bool { return !p.Armed }):
			return p, nil, fmt.Errorf("topic %q was not SYNC at the failover: run clusterctl mirrors --pair at cluster %s, which lists the records at stake", name, r.WriterCluster)
		case t.home.TookOver && t.homeLeads:
			p.topics, names = append(p.topics, t), append(names, name)
		default:
			left = cmp.Or(left, fmt.Errorf("mirror %[2]s at cluster %[3]s has no record of a failover or switchover of topic %[1]q: "+
				"if this lasts, run clusterctl mirrors --pair there", name, r.Mirror, r.WriterCluster))
		}
	}
	request := SyncStart(r.Mirror, names)
	if request.Unattended = true; r.Idle && len(theirs.RetiredPatterns) > 0 {
		request.IncludePatterns, request.ExcludePatterns = theirs.RetiredPatterns, exclude
	}
	if len(names) == 0 && (len(request.IncludePatterns) == 0 || r.mayHaveTakenBack(p.home)) {
		return p, nil, left
	}
	return p, request, left
}

// mayHaveTakenBack reports whether this site may be the newer writer, whose superseded topics are only leftovers. It is
// not if it writes nothing, and the other site still writes a topic that it took over and that is gone here.
func (r Rejoin) mayHaveTakenBack(writer *siteState) bool {
	topics := writer.mirror.Topics
	return len(r.Topics) > 0 && len(topics) > 0 && (!r.WritesNothing || !slices.ContainsFunc(topics, func(t describedTopic) bool {
		held := writer.held[t.TopicName]
		return held.TookOver && held.Holds == standing.HoldsWritable && !r.Writable(t.TopicName)
	}))
}
