package witness

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
)

// Withholds says why this process refuses writes to a topic for now, or returns "". The service may be nil.
func (s *Service) Withholds(img *image.Image, topic core.TopicID) string {
	if s.mayRunOnBackup(img) && orders.Withholds(img, topic, s.Mirror) {
		return fmt.Sprintf("cluster %s cannot rule out that the other site of its pair takes the writes: retry, or see clusterctl status", s.Site.ID())
	}
	return ""
}

// HoldsChange is Withholds for the response to an admin change of a topic. The empty name stands for a change of
// offsets, ACLs, users or quotas, which a takeover by the other site would undo too.
func (s *Service) HoldsChange(img *image.Image, topic string) bool {
	if !s.mayRunOnBackup(img) {
		return false
	}
	if topic == "" {
		return len(s.loneTopics(img)) > 0
	}
	return orders.Withholds(img, img.Names[topic], s.Mirror)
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
