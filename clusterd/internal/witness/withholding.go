package witness

import (
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
)

// Withholds says why this process refuses writes to a topic for now, or returns "". The service may be nil.
func (s *Service) Withholds(img *image.Image, topic core.TopicID) string {
	// A record that waits at a gate would take an offset that the standby has, and the site could not rejoin without consent.
	if s.mayRunOnBackup(img) && (s.mayHaveMoved(img, topic) || s.SuspectsRestore(img) && s.gates(img, topic) && !s.hasCompared()) {
		return fmt.Sprintf("cluster %s cannot rule out that the other site of its pair takes the writes: retry, or see clusterctl status", s.Site.ID())
	}
	return ""
}

// RefusesCommit reports whether this process takes no offset commits for a topic for now. No gate holds a commit back,
// and the standby of a restored site does not read it. The service may be nil.
func (s *Service) RefusesCommit(img *image.Image, topic core.TopicID) bool {
	return s.mayRunOnBackup(img) && (s.mayHaveMoved(img, topic) || s.gates(img, topic)) && restoredSiteRefusesCommits
}

// MayBeReplaced reports whether this process is the controller, and has written no beat for so long that the standby may have
// taken over. After a pause, its requests can run before it closes its listener. The service may be nil.
func (s *Service) MayBeReplaced() (may bool) {
	if s != nil && s.Store != nil && unvouchedCommitsWait {
		s.locked(func() { may = s.term != nil && s.env.Since(s.term.vouched) >= s.term.timeout })
	}
	return may
}

// HoldsChange is Withholds for the response to an admin change of a topic. The empty name stands for a change of
// offsets, ACLs, users or quotas, which a takeover by the other site would undo too.
func (s *Service) HoldsChange(img *image.Image, topic string) bool {
	if !s.mayRunOnBackup(img) {
		return false
	}
	if topic == "" {
		suspected := img.Behind || s.IsBehind() || s.SuspectsRestore(img) && startingSiteHoldsChanges
		return len(s.loneTopics(img)) > 0 || s.mayBeActingWriter() || suspected && orders.WritesWithoutCopies(img, s.Mirror)
	}
	return s.mayHaveMoved(img, img.Names[topic])
}

// HoldsDeletion is HoldsChange for a topic that is gone, so that only the image from before the request shows that it was
// the pair's. The service may be nil.
func (s *Service) HoldsDeletion(before, img *image.Image, topic string) bool {
	id, existed := before.Names[topic]
	return existed && img.Topics[id] == nil && s.mayRunOnBackup(img) && orders.Withholds(before, id, s.Mirror) && unclearedSiteHoldsDeletions
}

// mayHaveMoved reports whether the other site may write a topic if this process runs on a backup. The pair can have
// selected any topic since. One that it never had waits only briefly, unless the restore is certain.
func (s *Service) mayHaveMoved(img *image.Image, topic core.TopicID) bool {
	return orders.Withholds(img, topic, s.Mirror) || s.Store != nil && orders.IsStoppedAtStandby(img, topic, s.Mirror) ||
		s.writesSinceTakeover(img, topic) || s.SuspectsRestore(img) && orders.MayHaveJoinedPair(img, topic, s.Mirror)
}

// hasCompared reports whether this process is the controller, and has found no sign of a restore at its start.
func (s *Service) hasCompared() (compared bool) {
	s.locked(func() { compared = s.term != nil && s.term.doubt == "" })
	return compared
}

// SuspectsRestore reports whether a site of a pair with a witness knows of its restore, or has only just started.
// The service may be nil.
func (s *Service) SuspectsRestore(img *image.Image) bool {
	if s == nil {
		return false
	}
	starting := img.Contact == image.ContactUnknown && s.hasJustStarted()
	return (s.Store != nil || s.hadWitness(img)) && (starting || img.Behind || s.IsBehind())
}

func (s *Service) hasJustStarted() bool {
	return s.env.Since(s.started) < mirror.DefaultFailoverTimeoutMs*time.Millisecond
}

// IsBehind reports whether this process is the controller, and knows that the site was restored or has lost records.
// The service may be nil.
func (s *Service) IsBehind() (behind bool) {
	if s != nil {
		s.locked(func() { behind = s.term != nil && s.term.doubt == behindText })
	}
	return behind
}

// HidesCopy reports whether mirrors must not read a topic here for now. A writer that was restored to its time as the
// standby would make its own standby follow a copy, which ends that site's claim before it can take over (V21).
func (s *Service) HidesCopy(img *image.Image, topic core.TopicID) bool {
	// A standby can count as isolated for good, and must then still serve a third site.
	return s.mayRunOnBackup(img) && img.Contact == image.ContactUnknown && s.copies(img, topic)
}

// DelaysListener reports whether the service listener must not open yet (V21).
func (s *Service) DelaysListener(img *image.Image) bool {
	if s.Store == nil {
		return s.mayRunOnBackup(img)
	}
	return !img.Contact.RulesOutTakeover() && img.Supports(image.FeatureLevel2)
}

func (s *Service) mayRunOnBackup(img *image.Image) bool {
	if s == nil || s.cleared.Load() || s.Store == nil && !s.waitsForPeer(img) {
		return false
	}
	// A process that has once been cleared cannot have been restored since, whatever a new controller knows.
	if img.Contact.RulesOutTakeover() {
		s.cleared.Store(true)
		return false
	}
	return img.Supports(image.FeatureLevel2)
}
