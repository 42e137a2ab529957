package orders

import (
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
)

// These decisions keep an automatic failover from undoing an admin change that was acknowledged (V40, V42, V45).

// ComparePatience bounds how long a partition that the source cannot serve holds up the metadata of all topics.
const ComparePatience = 10 * time.Second

// disputePatience outlasts the 30 s that the fetchers need to believe a lower leader epoch.
const disputePatience = time.Minute

// MayHoldChanges is false if no standby can take over by itself, so that no admin change waits.
func MayHoldChanges(img *image.Image) bool {
	return holdAdminResponses && slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool { return p.Witnessed && !p.Released })
}

// MayAbortOrphans is false while the standby may have taken over. A marker would take an offset that the standby has,
// and a restored site could then not rejoin without consent (X25).
func MayAbortOrphans(img *image.Image) bool {
	return img.Contact.RulesOutTakeover() || !MayHoldChanges(img) || !orphansWaitForContact
}

// IsWitnessedFailback reports whether a mirror is the failback mirror of a pair with a witness. flagged is the mirror that
// the witness flags of this process name, if any. The registered patterns cover a restart without them.
func IsWitnessedFailback(img *image.Image, flagged core.MirrorName, key core.MirrorKey) bool {
	return flagged != "" && flagged.Failback() == key.Mirror || slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return p.Witnessed && p.Key.Cluster == key.Cluster && p.Key.Mirror.Failback() == key.Mirror
	})
}

// IsGated reports whether the writes to a topic wait for a mirror.
func IsGated(img *image.Image, key core.MirrorKey, id core.TopicID) bool {
	return slices.ContainsFunc(img.Sync[id].Gates, func(g image.Gate) bool { return g.Key == key })
}

// AcknowledgesAlone reports whether a topic exists and accepts records without the mirror. Its changes do not wait either.
func AcknowledgesAlone(img *image.Image, key core.MirrorKey, name string) bool {
	id, exists := img.Names[name]
	return exists && !IsGated(img, key, id) && img.Sync[id].Fence.By != key && !slices.Contains(img.Awaited(id), key)
}

// HasSettings reports whether a standby that takes over has every setting that its source acknowledged (V42).
// settled is the last entry of the source that this run has read as settled, if any.
func (v WitnessView) HasSettings(settled WitnessEntry) bool {
	// A source that restarts at an emptied witness forgets that it was settled, and so does one whose patterns change.
	// It can neither have been alone since nor have gated another topic without a new registration.
	unchanged := settled.Source.IsSettled() && settled.Site == v.Peer.Site &&
		settled.Source.Defaults == v.Peer.Source.Defaults && settled.History.Registered == v.Peer.History.Registered
	// A restored source cannot become settled again after a restart of this site, which copies nothing from it (V45).
	// One whose backup is from before its first registration shows itself as a standby, and not as behind.
	// Release 0.3 states neither an id nor its registrations.
	standbyAgain := v.Peer.Site != "" && v.Peer.History.Registered == 0 && !v.Peer.Destination.Alone && v.Peer.Destination.Patterns != ""
	restored := v.Peer.History.Behind || standbyAgain
	current := v.Peer.Source.Settled || unchanged || v.Peer.Source.SettledBefore && v.Series.Resumed || restored
	return current && !v.Peer.Source.Alone || !settingsNeedSettledSource
}

// DoubtAboutSource says why the logs do not show yet that a source which was first seen at seenAt has kept its data (V45).
func DoubtAboutSource(topics []mirror.TopicDescription, seenAt, now time.Time) error {
	if !distrustRestoredSource {
		return nil
	}
	for _, t := range topics {
		switch {
		case t.Phase == mirror.Diverged || t.Phase == mirror.Orphaned:
			return fmt.Errorf("it has restarted and topic %q is %s, so its metadata may come from a backup; clusterctl status shows the remedy", t.Name, t.Phase)
		case t.Phase == mirror.Stopping && t.Verb == mirror.VerbFailover:
			return fmt.Errorf("it has restarted during the failover of topic %q", t.Name)
		case t.EpochDisputed && now.Sub(seenAt) < disputePatience && lowerEpochIsDoubted:
			return fmt.Errorf("it has restarted and has another leader epoch for topic %q, so its metadata may come from a backup", t.Name)
		case t.Phase == mirror.Sync && t.ContactWall < seenAt.UnixMilli() && now.Sub(seenAt) < ComparePatience:
			return fmt.Errorf("it has not confirmed topic %q since it restarted", t.Name)
		}
	}
	return nil
}
