package witness

import (
	"context"
	"slices"

	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
)

type peerTopic = messages.DescribeClusterMirrorsResponseTopic

// laterTakeovers asks the other site which of the topics that this one would write alone it took over in a later era.
func (s *Service) laterTakeovers(ctx context.Context, img *image.Image, config map[string]string) (taken []peerTopic, _ error) {
	remote, err := s.Admin.DescribePeer(ctx, config)
	if err != nil {
		return nil, err
	}
	lone := s.loneTopics(img)
	for _, m := range remote.Mirrors {
		for _, theirs := range m.Topics {
			era := max(img.Sync[theirs.TopicId].Era, img.Mirrors[theirs.TopicId].Era)
			if m.MirrorName == string(s.Mirror) && lone[theirs.TopicName] && theirs.Phase == mirror.Stopped.String() && theirs.Era > int64(era) {
				taken = append(taken, theirs)
			}
		}
	}
	return taken, nil
}

// forgotSwitchover reports whether a site that starts as the lone writer has since handed a topic over. A switchover does
// not need the witness, so the site's entry can be as old as its backup (V21).
func (l *loop) forgotSwitchover(img *image.Image, m mirror.BeatBegun) bool {
	if l.cleared.Load() || l.Admin.DescribePeer == nil || m.Config == nil || len(l.loneTopics(img)) == 0 || !loneWriterAsksPeer {
		return false
	}
	ctx, cancel := l.env.WithTimeout(l.ctx, min(m.Timeout/4, storeTimeout))
	defer cancel()
	taken, _ := l.laterTakeovers(ctx, img, m.Config.Settings) // a writer must be able to restart while the other site is down
	return slices.ContainsFunc(taken, func(t peerTopic) bool { return t.Verb == mirror.VerbSwitchover.String() })
}
