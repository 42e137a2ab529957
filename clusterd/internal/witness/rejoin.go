package witness

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/standing"
)

const rejoinTimeout = 30 * time.Second

// Admin has the requests that a rejoin makes.
type Admin struct {
	// DescribePeer describes the mirrors of the cluster that a mirror's settings point at.
	DescribePeer func(ctx context.Context, config map[string]string) (*messages.DescribeClusterMirrorsResponse, error)
	AskPeer      Asker
	// StartTopics is an operator's --start at this site.
	StartTopics func(context.Context, *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error)
}

// Asker sends a request to the cluster that a mirror's settings point at.
type Asker func(ctx context.Context, config map[string]string, request kmsg.Request) (kmsg.Response, error)

func (ask Asker) client(config map[string]string) *admin.Client {
	return admin.Over(peerRequestor{ask, config}, nil)
}

type peerRequestor struct {
	ask    Asker
	config map[string]string
}

func (p peerRequestor) Request(ctx context.Context, request kmsg.Request) (kmsg.Response, error) {
	return p.ask(ctx, p.config, request)
}

// keepRejoining makes the site a destination whenever the other one has taken its topics over (V12).
func (t *term) keepRejoining() {
	var previous map[string]admin.RejoinTopic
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
		if (len(topics) > 0 || t.awaitsPatterns()) && !t.peerIsRestoredStandby() {
			if err := t.rejoin(topics, since, delay); err != nil {
				problem = fmt.Sprintf("cluster %s cannot rejoin: %v", t.Site.ID(), err)
				delay = min(max(delay, period(t.currentTimeout()))*3/2, t.currentTimeout())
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
func (t *term) superseded(img *image.Image) map[string]admin.RejoinTopic {
	sides := map[string]admin.RejoinTopic{}
	var abandoned, behind bool
	var taken map[core.TopicID]bool
	t.locked(func() {
		behind, taken = t.doubt == behindText, t.takenTopics
		abandoned = !t.peerAloneSince.IsZero() && t.env.Since(t.peerAloneSince) > t.timeout
	})
	for id, topic := range img.Topics {
		registrations := img.Sync[id]
		moved := registrations.Fence.Moved && t.Mirror.Covers(registrations.Fence.By.Mirror)
		untold := abandoned && !registrations.Fence.Moved && slices.ContainsFunc(registrations.Gates, func(g image.Gate) bool { return g.Key.Mirror == t.Mirror })
		// A site that is behind acknowledges nothing, as if it were gated.
		untold = untold || abandoned && behind && (orders.WritesAlone(img, id, t.Mirror) || taken[id])
		if (moved || untold) && orders.Role(img, id) == partition.Writable {
			side := standing.Side{Holds: standing.HoldsHandedOver}
			if untold {
				side = standing.Side{Holds: standing.HoldsWritable, Gated: true, Era: int64(registrations.Era)}
			}
			sides[topic.Name] = admin.RejoinTopic{Side: side, ID: id, Partitions: len(topic.Partitions)}
		}
	}
	return sides
}

// withoutStopped leaves out the topics that are writable only because an operator has stopped them, for example to copy
// them from a third site. A rejoin would undo each such stop.
func withoutStopped(topics map[string]admin.RejoinTopic, own []mirror.TopicDescription) map[string]admin.RejoinTopic {
	topics = maps.Clone(topics)
	for _, t := range own {
		if side := topics[t.Name]; t.Verb == mirror.VerbStop && t.Phase == mirror.Stopped && side.ID == t.Topic && side.Holds == standing.HoldsWritable {
			delete(topics, t.Name)
		}
	}
	return topics
}

// isIdle reports whether a mirror has neither patterns nor a topic that it copies.
func isIdle(d mirror.Description) bool {
	return len(d.Include) == 0 && !slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Phase != mirror.Stopped })
}

func (t *term) rejoin(topics map[string]admin.RejoinTopic, since time.Time, delay time.Duration) error {
	ctx, cancel := t.env.WithTimeout(t.ctx, rejoinTimeout)
	defer cancel()
	own, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.DescribeBriefly{})
	if err != nil {
		return err
	}
	if !own.Mirror.Exists {
		return fmt.Errorf("it has no mirror %s: run clusterctl mirrors --pair", t.Mirror)
	}
	idle := isIdle(own.Mirror)
	if !idle && rejoinEndsTakeoverNews {
		// Without the witness no beat ends this, and the site would follow again after it has taken the writes back.
		t.locked(func() { t.peerTookOverEmpty = false })
	}
	if !idle && len(topics) > 0 {
		if topics = withoutStopped(topics, own.Mirror.Topics); len(topics) == 0 {
			return nil
		}
	}
	// The first request may go to a node that is cut off. Later attempts wait longer, in case the description is large.
	describing, cancel := t.env.WithTimeout(ctx, t.currentTimeout()+2*delay)
	defer cancel()
	remote, err := t.Admin.DescribePeer(describing, own.Mirror.Config)
	if _, refused := errors.AsType[*properties.Refused](err); refused {
		return fmt.Errorf("cluster %s refuses the login of mirror %s, so update its password here if that has changed there: %w", own.Mirror.SourceCluster, t.Mirror, err)
	}
	if err != nil {
		return fmt.Errorf("cannot describe the mirrors of cluster %s: %w", own.Mirror.SourceCluster, err)
	}
	if copiesAll(remote, t.Mirror, topics) {
		return nil // its entry is from before it followed this site, as after a wipe
	}
	t.electLostReplicas(ctx, topics)
	err = admin.Rejoin{
		Cluster: string(t.Site.ID()), Mirror: string(t.Mirror), Topics: topics, Idle: idle, Start: t.startWithout(own.Mirror.Exclude),
		Writer: t.Admin.AskPeer.client(own.Mirror.Config), WriterCluster: string(own.Mirror.SourceCluster), Described: remote,
		Since: since, Now: t.env.Now, Writable: t.isWritable, WritesNothing: len(t.loneTopics(t.Site.Newest())) == 0,
		Changed: func(format string, args ...any) {
			t.Log.Info("the automatic rejoin has changed the other site", "mirror", string(t.Mirror), "change", fmt.Sprintf(format, args...))
		},
	}.Run(ctx)
	if err != nil || !idle {
		return err
	}
	return t.dropAfterRejoin(ctx, remote)
}

// copiesAll reports whether the other site copies each of the topics, and this one has handed none of them over.
func copiesAll(remote *messages.DescribeClusterMirrorsResponse, name core.MirrorName, topics map[string]admin.RejoinTopic) bool {
	copied := 0
	for _, m := range remote.Mirrors {
		for _, theirs := range m.Topics {
			ours := topics[theirs.TopicName]
			if m.MirrorName == string(name) && ours.ID == theirs.TopicId && ours.Holds == standing.HoldsWritable && theirs.Phase == mirror.Sync.String() {
				copied++
			}
		}
	}
	return copied > 0 && copied == len(topics)
}

func (t *term) isWritable(name string) bool {
	img := t.Site.Newest()
	id, exists := img.Names[name]
	return exists && orders.Role(img, id) == partition.Writable
}

// electLostReplicas gives a leader to the partitions that have no intact replica, so that they can be compared with the writer's
// and refilled (R12). A failure shows in the rejoin, which is retried.
func (t *term) electLostReplicas(ctx context.Context, topics map[string]admin.RejoinTopic) {
	for name, topic := range shell.Entries(t.env, topics) {
		if topic.Holds != standing.HoldsHandedOver {
			continue
		}
		for _, id := range orders.LostPartitions(t.Site.Newest(), topic.ID) {
			if done, err := shell.Call(ctx, t.env, t.Site.ToController(), controller.AcceptLoss{ID: id}); err == nil && done.Code == perr.None {
				t.Log.Warn("every replica of a partition has lost records; it is refilled from the new writer", "mirror", string(t.Mirror), "topic", name, "partition", id.Index)
			}
		}
	}
}

// startWithout returns a start that replaces the mirror's exclusions along with its patterns. Those from its last time as
// the standby would leave out topics that the pair has protected since.
func (t *term) startWithout(stale []string) func(context.Context, *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error) {
	return func(ctx context.Context, request *messages.AddTopicsToMirrorRequest) (*messages.AddTopicsToMirrorResponse, error) {
		if len(request.IncludePatterns) > 0 && len(stale) > 0 {
			answer, err := shell.Call(ctx, t.env, t.Site.ToMirror(t.Mirror), mirror.AlterPatterns{Drop: stale})
			if err = cmp.Or(err, admin.Refusal(int16(answer.Code), &answer.Text)); err != nil {
				return nil, err
			}
		}
		return t.Admin.StartTopics(ctx, request)
	}
}
