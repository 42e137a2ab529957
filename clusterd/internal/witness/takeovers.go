package witness

import (
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/messages"
)

type peerTopic = messages.DescribeClusterMirrorsResponseTopic

// topicsOf returns what the other site's mirror says of the named topics.
func (s *Service) topicsOf(remote *messages.DescribeClusterMirrorsResponse, names map[string]bool) (topics []peerTopic) {
	for _, m := range remote.Mirrors {
		for _, theirs := range m.Topics {
			if m.MirrorName == string(s.Mirror) && names[theirs.TopicName] {
				topics = append(topics, theirs)
			}
		}
	}
	return topics
}

// isLaterTakeover reports whether the other site took a topic over in an era that this one does not know.
func isLaterTakeover(img *image.Image, theirs peerTopic) bool {
	return theirs.Phase == mirror.Stopped.String() && theirs.Era > int64(max(img.Sync[theirs.TopicId].Era, img.Mirrors[theirs.TopicId].Era))
}

// forgotRegistration reports whether the other site has a registration that is newer than this site's journal.
func (s *Service) forgotRegistration(theirs peerTopic) bool {
	return theirs.RegistrationEpoch > int64(s.Site.Registrations().LastEpoch) && newerEpochShowsRestore
}

// forgotTakeover reports whether a site that starts as the lone writer was restored to a time before the other site took
// over. Its entry can be as old as its backup, because a switchover does not need the witness, and that can be restored too (V21).
func (l *loop) forgotTakeover(img *image.Image, m mirror.BeatBegun, topics map[string]bool) bool {
	if l.cleared.Load() || !loneWriterAsksPeer {
		return false
	}
	return slices.ContainsFunc(l.askForTakeovers(img, m, topics), func(t peerTopic) bool {
		// A failover alone proves no restore, because an operator can force one beside a lone writer.
		return t.Verb == mirror.VerbSwitchover.String() || l.forgotRegistration(t)
	})
}

// findTakenTopics notes for the rejoin which topics the other site has taken over that are still writable here without a
// gate, and reports whether there is one. Its patterns may have left the topic out, or the backup may predate them (V21).
func (l *loop) findTakenTopics(img *image.Image, m mirror.BeatBegun) bool {
	names, taken := map[string]bool{}, map[core.TopicID]bool{}
	for id, topic := range img.Topics {
		if orders.IsUngated(img, id, l.Mirror) && takenTopicKeepsSiteBehind {
			names[topic.Name] = true
		}
	}
	for _, t := range l.askForTakeovers(img, m, names) {
		// A topic of this site's own may merely have the same name.
		if id := img.Names[t.TopicName]; t.Verb != mirror.VerbStop.String() && (id == t.TopicId || orders.WasLeftOut(img, id, l.Mirror)) {
			taken[t.TopicId] = true
		}
	}
	l.locked(func() { l.takenTopics = taken })
	return len(taken) > 0
}

// hasHandedOverSelected reports whether the standby selects a topic that this site has handed over to it. A backup from
// that time has no gate for it, so the standby cannot confirm its log. If the site was settled until the restore, a topic
// that it had handed to a third site has come back since, and counts too (V21).
func hasHandedOverSelected(img *image.Image, standby core.MirrorKey, wasSettled bool) bool {
	selector := img.PatternsOf(standby).Selector
	for id, topic := range img.Topics {
		if fence := img.Sync[id].Fence; fence.Moved && (fence.By == standby || wasSettled) && selector.Select(topic.Name) == pattern.Sync {
			return handedOverLogIsUnconfirmed
		}
	}
	return false
}

// openingTopics names those that the site is taking over. After a restore it would complete that move a second time.
func (s *Service) openingTopics(img *image.Image) map[string]bool {
	names := map[string]bool{}
	for id, own := range img.Mirrors {
		if topic := img.Topics[id]; topic != nil && own.Mirror == s.Mirror && (own.Opening || own.State == image.MirrorStopping) {
			names[topic.Name] = true
		}
	}
	return names
}

// refuseAfterTakeover asks the other site if that has not written to the witness during this run. Its entry may then
// come from a backup of the witness, and be older than its takeover (V20).
func (l *loop) refuseAfterTakeover(b observation) string {
	if l.series.Saw(b.peer.WitnessEntry) || !restartedSourceAsksPeer {
		return ""
	}
	// A switchover does not need the witness, so only this site's own entry may show that the other one took over.
	if l.history.Behind && l.history.WasStandby && formerStandbyDoesNotRelease {
		return "this site was the standby until it was restored, so the destination has taken over, although its entry at the witness does not show that"
	}
	img, gated := l.Site.Newest(), map[string]bool{}
	for id, topic := range img.Topics {
		if l.gates(img, id) && !img.Sync[id].Fence.Moved {
			gated[topic.Name] = true
		}
	}
	for _, t := range l.askForTakeovers(img, b.mirror, gated) {
		if t.Verb != mirror.VerbStop.String() {
			return fmt.Sprintf("the destination has taken topic %q over, although its entry at the witness does not show that", t.TopicName)
		}
	}
	return ""
}

// askForTakeovers takes silence for none, because a writer must be able to restart while the other site is down.
func (l *loop) askForTakeovers(img *image.Image, m mirror.BeatBegun, names map[string]bool) []peerTopic {
	if l.Admin.DescribePeer == nil || m.Config == nil || len(names) == 0 {
		return nil
	}
	ctx, cancel := l.env.WithTimeout(l.ctx, min(m.Timeout/4, storeTimeout))
	defer cancel()
	remote, err := l.Admin.DescribePeer(ctx, m.Config.Settings)
	if err != nil {
		return nil
	}
	return slices.DeleteFunc(l.topicsOf(remote, names), func(t peerTopic) bool { return !isLaterTakeover(img, t) })
}

// selectsOwnTakeover reports whether the mirror's patterns select a topic that it or a deleted mirror took over, and that
// is still writable here. The other site may not know of that, as after its restore, and must not release the topic (V3).
// switched is the number of such topics if a switchover has brought them all, and otherwise 0.
func (l *loop) selectsOwnTakeover(ctx context.Context) (selects bool, switched int) {
	img := l.Site.Newest()
	var names []string
	for id, t := range img.Topics {
		own, mirrored := img.Mirrors[id]
		taken := !mirrored && routing.WasTakenOver(t) && !img.Sync[id].Fence.Moved ||
			own.Mirror == l.Mirror && own.Era > 0 && !own.Standby && orders.IsUngated(img, id, l.Mirror) && selectedTakeoverForbidsRelease
		if taken && !core.IsOldCopy(t.Name) {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return false, 0
	}
	own, err := shell.Call(ctx, l.env, l.Site.ToMirror(l.Mirror), mirror.DescribeBriefly{})
	if err != nil {
		return true, 0
	}
	selector, bySwitchover := own.Mirror.Patterns.Compile(), map[string]bool{}
	for _, t := range own.Mirror.Topics {
		bySwitchover[t.Name] = t.Verb == mirror.VerbSwitchover && t.Topic == img.Names[t.Name]
	}
	names = slices.DeleteFunc(names, func(name string) bool { return selector.Select(name) == pattern.Skip })
	if slices.ContainsFunc(names, func(name string) bool { return !bySwitchover[name] }) {
		return true, 0
	}
	return len(names) > 0, len(names)
}
