package admin

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

type (
	describedMirror    = messages.DescribeClusterMirrorsResponseMirror
	describedTopic     = messages.DescribeClusterMirrorsResponseTopic
	sourceTopic        = messages.DescribeClusterMirrorsResponseSourceTopic
	sourceRegistration = messages.DescribeClusterMirrorsResponseRegistration
)

const (
	phaseStopping      = "STOPPING"
	phaseStopped       = "STOPPED"
	phaseDiverged      = "DIVERGED"
	phaseOrphaned      = "ORPHANED"
	phaseFailed        = "FAILED"
	standingSuperseded = "SUPERSEDED"
	// oldCopyPrefix begins the name of a copy that a mirror has moved aside.
	oldCopyPrefix = "__old."
)

// siteState is what one site reports, seen in relation to one other site.
type siteState struct {
	*messages.DescribeClusterMirrorsResponse
	client  *Client
	cluster string
	ids     map[string][16]byte // of its topics, by name
	counts  map[string]int      // of their partitions
	held    map[string]holding
	// name is that of the mirror by which it follows the other site. mirror is nil if that does not exist yet.
	name   string
	mirror *describedMirror
	// deletedMirrors have the topics that they had stopped. They are not among Mirrors.
	deletedMirrors []describedMirror
}

// holding is one topic at one site.
type holding struct {
	standing.Side
	id [16]byte
	// record is the topic in the mirror that copies it from the other site, or that did so last.
	record     *describedTopic
	mirror     string
	source     sourceTopic
	foreign    bool  // it is a copy of a third site's topic
	foreignEra int64 // of its newest takeover from a third site
	deleted    bool  // it is writable, and the other site has deleted it
}

func mirroring(t *describedTopic) bool { return t != nil && t.Phase != phaseStopped }

func inSync(t *describedTopic) bool { return standing.Of(standing.Described(t)).Confirmed() }

// observeSites reads first before second.
func observeSites(ctx context.Context, first, second *Client) (a, b *siteState, _ error) {
	a, errA := first.observe(ctx)
	b, errB := second.observe(ctx)
	if err := cmp.Or(errB, errA); err != nil {
		return nil, nil, err
	}
	a.relateTo(b.cluster)
	b.relateTo(a.cluster)
	return a, b, nil
}

func (c *Client) observe(ctx context.Context) (*siteState, error) {
	topics, err := ask[*kmsg.MetadataResponse](ctx, c, kmsg.NewPtrMetadataRequest())
	if err != nil {
		return nil, err
	}
	res, err := ask[*messages.DescribeClusterMirrorsResponse](ctx, c, &messages.DescribeClusterMirrorsRequest{IncludeDeleted: true})
	if err != nil {
		return nil, err
	}
	s := &siteState{DescribeClusterMirrorsResponse: res, client: c, cluster: text(topics.ClusterID), ids: map[string][16]byte{}, counts: map[string]int{}}
	s.deletedMirrors = slices.DeleteFunc(slices.Clone(res.Mirrors), func(m describedMirror) bool { return !m.Deleted })
	res.Mirrors = slices.DeleteFunc(res.Mirrors, func(m describedMirror) bool { return m.Deleted })
	for _, t := range topics.Topics {
		if !t.IsInternal {
			s.ids[text(t.Topic)], s.counts[text(t.Topic)] = t.TopicID, len(t.Partitions)
		}
	}
	errs, deleted := []error{refusal(res.ErrorCode, res.ErrorMessage)}, s.deletedCopies()
	for _, m := range res.Mirrors {
		errs = append(errs, refusal(m.ErrorCode, m.ErrorMessage))
	}
	// The copies of deleted topics are left out, so that they stay deleted.
	maps.DeleteFunc(s.ids, func(name string, id [16]byte) bool { return deleted[id] || strings.HasPrefix(name, oldCopyPrefix) })
	return s, errors.Join(errs...)
}

// deletedCopies has the ids of the topics that the site keeps although their source has deleted them.
func (s *siteState) deletedCopies() map[[16]byte]bool {
	ids := map[[16]byte]bool{}
	for _, m := range s.Mirrors {
		for _, kept := range m.DeletedTopics {
			ids[kept.TopicId] = true
		}
	}
	return ids
}

// relateTo derives each topic's side in a comparison with peer. Mirrors count by the cluster that they follow, whatever their names.
func (s *siteState) relateTo(peer string) {
	s.held = map[string]holding{}
	for name, id := range s.ids {
		s.held[name] = holding{id: id, Holds: standing.HoldsWritable}
	}
	for _, t := range s.Sources {
		if h := s.held[t.TopicName]; h.id == t.TopicId {
			h.source, h.Era = t, t.Era
			h.Gated = slices.ContainsFunc(t.Registrations, func(r sourceRegistration) bool { return r.Registered && r.ClusterId == peer })
			if t.Standing == standingSuperseded {
				// The successor's name is empty if it is hidden from this user, and a second one is only counted.
				h.Holds, h.Rival = standing.HoldsHandedOver, t.SuccessorCluster != peer || t.IgnoredClaims > 0
			}
			s.held[t.TopicName] = h
		}
	}
	for _, m := range s.Mirrors {
		for _, t := range m.Topics {
			h, exists := s.held[t.TopicName]
			switch {
			case strings.HasPrefix(t.TopicName, oldCopyPrefix), !exists && !mirroring(&t):
				continue
			case m.SourceClusterId != peer:
				if h.foreign = h.foreign || mirroring(&t); !mirroring(&t) && t.TopicId == h.id {
					h.foreignEra = max(h.foreignEra, t.Era)
				}
			case h.record == nil || mirroring(&t) || !mirroring(h.record) && t.Era > h.record.Era:
				h.record, h.mirror, h.Side = &t, m.MirrorName, withRecord(h.Side, &t)
				if mirroring(&t) {
					h.id = t.TopicId
				}
			}
			s.held[t.TopicName] = h
		}
	}
}

// withRecord adds to a site's side of a comparison what its mirror of the other site says about the topic.
func withRecord(s standing.Side, t *describedTopic) standing.Side {
	s.Era, s.TookOver = max(s.Era, t.Era), !mirroring(t) && t.Verb != "stop"
	if mirroring(t) {
		s.Holds, s.Rival, s.Ahead = standing.HoldsCopy, false, t.Phase == phaseDiverged || t.Phase == phaseOrphaned
	}
	if t.SwitchingOver || t.Phase == phaseStopping {
		s.Holds = standing.HoldsInTransit
	}
	return s
}

// useMirror names the mirror by which the site follows the other one.
func (s *siteState) useMirror(name string) {
	s.name, s.mirror = name, nil
	if i := slices.IndexFunc(s.Mirrors, func(m describedMirror) bool { return m.MirrorName == name }); i >= 0 {
		s.mirror = &s.Mirrors[i]
	}
}

// matcher matches whole names against patterns that a cluster has already validated.
func matcher(patterns []string) func(string) bool {
	var compiled []*regexp.Regexp
	for _, p := range patterns {
		if re, err := regexp.Compile(`\A(?:` + p + `)\z`); err == nil {
			compiled = append(compiled, re)
		}
	}
	return func(name string) bool {
		return slices.ContainsFunc(compiled, func(re *regexp.Regexp) bool { return re.MatchString(name) })
	}
}
