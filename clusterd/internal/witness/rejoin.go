package witness

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

const (
	rejoinTimeout  = 30 * time.Second
	maxRejoinDelay = 30 * time.Second
)

// Admin has the requests that a rejoin makes.
type Admin struct {
	// DescribePeer describes the mirrors of the cluster that a mirror's settings point at.
	DescribePeer func(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error)
	// AskPeer sends a request to that cluster.
	AskPeer func(ctx context.Context, config map[string]string, request kmsg.Request) (kmsg.Response, error)
	// StartTopics is an operator's --start at this site.
	StartTopics func(context.Context, *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error)
}

// keepRejoining makes the site a destination whenever the other one has taken its topics over (V12).
func (t *term) keepRejoining() {
	var previous map[string]standing.Side
	var logged string
	var since time.Time // when the first of the topics was found superseded
	for delay := time.Duration(0); t.env.WaitFor(max(delay, period(t.currentTimeout())), t.ctx.Done()) == shell.TimedOut; {
		topics := t.superseded(t.Site.Newest())
		problem := ""
		if len(topics) == 0 || !maps.Equal(topics, previous) {
			delay = 0
		}
		if len(previous) == 0 {
			since = t.env.Now()
		}
		previous = topics
		if len(topics) > 0 || t.awaitsPatterns() {
			if err := t.rejoin(topics, since); err != nil {
				problem = fmt.Sprintf("cluster %s cannot rejoin: %v", t.Site.ID(), err)
				delay = min(max(delay, period(t.currentTimeout()))*3/2, maxRejoinDelay)
			}
		}
		t.locked(func() { t.rejoined = problem })
		// The first attempts of an ordinary switchover fail, because the other site is still opening its topics.
		if problem == "" {
			logged = ""
		} else if problem != logged && t.env.Since(since) > t.currentTimeout() && t.ctx.Err() == nil {
			logged = problem
			t.Log.Warn("the automatic rejoin failed, and is retried", "mirror", string(t.Mirror), "reason", problem)
		}
	}
}

// superseded returns the topics that the other site has taken over and that this one does not mirror yet. A site that was
// restored from a backup is not told of a takeover again, so a gated topic counts too once the witness has long shown the
// other site alone. The start compares the logs in either case, and gives up no acknowledged record.
func (t *term) superseded(img *image.Image) map[string]standing.Side {
	sides := map[string]standing.Side{}
	var abandoned, behind bool
	t.locked(func() {
		behind = t.doubt == behindText
		abandoned = !t.peerAloneSince.IsZero() && t.env.Since(t.peerAloneSince) > t.timeout
	})
	for id, topic := range img.Topics {
		registrations := img.Sync[id]
		moved := registrations.Fence.Moved && t.Mirror.Covers(registrations.Fence.By.Mirror)
		untold := abandoned && !registrations.Fence.Moved && slices.ContainsFunc(registrations.Gates, func(g image.Gate) bool { return g.Key.Mirror == t.Mirror })
		// A site that is behind acknowledges nothing, as if it were gated.
		untold = untold || abandoned && behind && orders.WritesAlone(img, id, t.Mirror)
		if (moved || untold) && orders.Role(img, id) == partition.Writable {
			side := standing.Side{Holds: standing.HoldsHandedOver}
			if untold {
				side = standing.Side{Holds: standing.HoldsWritable, Gated: true, Era: int64(registrations.Era)}
			}
			sides[topic.Name] = side
		}
	}
	return sides
}

func (t *term) rejoin(topics map[string]standing.Side, since time.Time) error {
	ctx, cancel := t.env.WithTimeout(t.ctx, rejoinTimeout)
	defer cancel()
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
	if err != nil {
		return err
	}
	if !own.Mirror.Exists {
		return fmt.Errorf("it has no mirror %s: run clusterctl mirrors --pair", t.Mirror)
	}
	remote, err := t.Admin.DescribePeer(ctx, own.Mirror.Config)
	if err != nil {
		return fmt.Errorf("cannot describe the mirrors of cluster %s: %w", own.Mirror.SourceCluster, err)
	}
	t.armEmptyPartitions(remote.Mirrors)
	request, err := planRejoin(t.Site.ID(), own.Mirror, remote.Mirrors, topics)
	if request == nil {
		return err
	}
	if t.peerAwaitsSettings(ctx, own.Mirror.Config, since) {
		return nil
	}
	growErr := t.growPeer(ctx, own.Mirror.Config, remote.Mirrors, request)
	request.Unattended = true
	response, startErr := t.Admin.StartTopics(ctx, request)
	if startErr != nil {
		return startErr
	}
	err = cmp.Or(admin.Refusal(response.ErrorCode, response.ErrorMessage), err)
	for _, topic := range response.Topics {
		if perr.Code(topic.ErrorCode) != perr.MirrorTopicNotStopped { // an operator or a pattern was quicker
			err = cmp.Or(err, admin.Refusal(topic.ErrorCode, topic.ErrorMessage))
		}
	}
	if err != nil && growErr != nil {
		return fmt.Errorf("%w (%w)", err, growErr)
	}
	return err
}

// peerAwaitsSettings reports whether the other site has suspended its cleanup and has yet to read this site's settings.
// A mirror takes its settings from its source, so after the rejoin only an operator could confirm them.
func (t *term) peerAwaitsSettings(ctx context.Context, config map[string]string, since time.Time) bool {
	waited := t.env.Since(since)
	if waited > admin.MaxSettingsWait {
		return false
	}
	response, err := t.Admin.AskPeer(ctx, config, &messages.DescribeMirrorMetadataRequest{MirrorName: string(t.Mirror)})
	return err != nil || admin.AwaitsSettings(response.(*messages.DescribeMirrorMetadataResponse), waited)
}

// planRejoin returns the start for the topics that can rejoin without an operator, or nil. The error is about the others.
func planRejoin(self core.ClusterID, own mirror.Description, remote []messages.DescribeClusterMirrorsResponseMirror, topics map[string]standing.Side) (*messages.AddTopicsToMirrorRequest, error) {
	at := slices.IndexFunc(remote, func(m messages.DescribeClusterMirrorsResponseMirror) bool {
		return m.MirrorName == string(own.Mirror) && m.SourceClusterId == string(self)
	})
	if at < 0 {
		return nil, fmt.Errorf("cluster %s reports no mirror %s of this cluster: give this site's mirror user DESCRIBE on it, or see docs/reference/failback.md", own.SourceCluster, own.Mirror)
	}
	theirs := remote[at]
	exclude := slices.Clone(theirs.ExcludePatterns)
	moved := map[string]bool{}
	for _, topic := range theirs.Topics {
		ours, superseded := topics[topic.TopicName]
		switch side := admin.WithRecord(standing.Side{Holds: standing.HoldsWritable}, &topic); {
		case side.Holds != standing.HoldsWritable:
			return nil, fmt.Errorf("topic %q is still %s at cluster %s: if it stays so, repeat the failover or switchover there", topic.TopicName, topic.Phase, own.SourceCluster)
		case !side.TookOver:
			exclude = append(exclude, regexp.QuoteMeta(topic.TopicName)) // an operator left it writable at both sites
		case topic.Verb == mirror.VerbFailover.String() && superseded && rejoinOnlyIfArmed &&
			slices.ContainsFunc(topic.Partitions, func(p messages.DescribeClusterMirrorsResponsePartition) bool { return !p.Armed }):
			return nil, fmt.Errorf("topic %q was not SYNC at the failover: run clusterctl mirrors --pair at cluster %s, which lists the records at stake", topic.TopicName, own.SourceCluster)
		default:
			moved[topic.TopicName] = standing.Compare(ours, side) == standing.Follow
		}
	}
	var err error
	var rejoining []string
	for _, name := range slices.Sorted(maps.Keys(topics)) {
		if moved[name] {
			rejoining = append(rejoining, name)
		} else {
			err = cmp.Or(err, fmt.Errorf("mirror %[2]s at cluster %[3]s has no record of a failover or switchover of topic %[1]q: if it was deleted there, delete it here too; otherwise run clusterctl mirrors --pair there", name, own.Mirror, own.SourceCluster))
		}
	}
	request := admin.SyncStart(string(own.Mirror), rejoining)
	// Once the mirror runs, its patterns are the operator's to change.
	if len(own.Include) == 0 && len(theirs.RetiredPatterns) > 0 && !slices.ContainsFunc(own.Topics, func(t mirror.TopicDescription) bool { return t.Phase != mirror.Stopped }) {
		request.IncludePatterns, request.ExcludePatterns = theirs.RetiredPatterns, exclude
	}
	// The patterns start alone only if the other site has deleted all topics that it took over. Otherwise the superseded
	// topics may be leftovers at a site that has since taken the writes back.
	if len(request.Topics) == 0 && (len(request.IncludePatterns) == 0 || len(theirs.Topics) > 0) {
		return nil, err
	}
	return request, err
}
