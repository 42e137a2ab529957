// Package routing brings clients to the active site of a pair: it opens and closes the service listener, and counts the
// producers that write to a copy instead.
package routing

import (
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
)

// FromThirdSite is part of each reason that blames a closed service listener on copies of a third site's topics.
const FromThirdSite = "from a third site"

type action int8

const (
	closePort action = iota
	openPort
	keepPort // the site cannot tell yet
)

type verdict struct {
	action action
	reason string
	topic  string // one that the reason is true of
}

// topics holds the first name of each kind among the topics of the failover mirror.
type topics struct {
	copied   string // read-only here
	moved    string // another site has taken it over
	writable string
	paired   string // writable, and not merely one that the other site's patterns have left out since
	held     string // writable, and registered or released, so the other site still has it as a copy
	gated    string
	taken    string // writable since this site took it over
	stopped  string // writable after a stop that left the clients at the other site
	followed string // stopped, but the other site has mirrored it since
	chained  string // the pair had it or selects it, and it is now the copy of a third site's topic

	copiedByFailback string // copied, and not by the failover mirror itself

	takenBy core.MirrorName // a third site's mirror that has made a topic writable

	wasStandby  bool // a stopped topic was a copy of the other site's
	selectsHeld bool // the other site's patterns select a held topic
}

// judge decides whether this site is the active one for a mirror (V14, V15, V19, V25).
func judge(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) verdict {
	t := sortTopics(mirror, img, ledger)
	// Without a topic, the site may still be taken over by a standby that has missed the last deletion.
	gated := t.gated != "" || t.writable == "" && (GatesNewTopics(mirror, img) || hasPatterns(mirror, img)) && closedWithoutTopics
	gated = gated || t.onlyLeftOut() && img.Contact == image.Isolated
	// A topic that left the pair while this site was the writer has stayed writable here, although the clients have moved.
	serves := hasPatterns(mirror, img) || img.Contact == image.TookOverEmpty
	onlyLeftovers := t.wasStandby && t.taken == "" && (t.held == "" || t.onlyLeftOut()) && t.gated == "" && !serves && leftoversOpenNothing
	switch {
	case t.copied != "" && (closedWhileAnyCopy || t.writable == ""):
		return verdict{closePort, "this site is the standby: it has a topic that is still a copy", t.copied}
	case t.moved != "" && (t.held == "" && closedAfterTakeover || t.writable == "" || t.gated == "" && movedAsAWhole(mirror, img, t)):
		return verdict{closePort, "the other site has taken over", t.moved}
	case img.Contact == image.Overruled:
		return verdict{closePort, "the other site has taken over by force; run clusterctl mirrors --pair to choose whose records count", ""}
	case gated && img.Contact == image.Isolated && closedWhenIsolated:
		return verdict{closePort, "this site is isolated or cannot commit records, and the other may have taken over; restore the link, or release the mirror here", ""}
	case gated && img.Contact == image.ContactUnknown && closedUntilContact:
		return verdict{keepPort, "the controller has not heard from the other site since it started; if this lasts, check the link, and that the controller has --failover-mirror too", ""}
	case img.Contact == image.Following && t.onlyLeftOut():
		return verdict{closePort, "this site is the standby, and its writable topics were stopped or excluded", ""}
	case t.chained != "" && t.writable == "":
		return verdict{closePort, "this site copies the topics " + FromThirdSite, t.chained}
	case t.writable != "" && !onlyLeftovers || t.followed != "" || serves && t.stopped == "":
		return verdict{openPort, "this site takes the writes", ""}
	case t.stopped != "":
		return verdict{closePort, "the mirror was stopped here, and the other site may still serve the clients; if it does not, repeat --stop with --force", t.stopped}
	default:
		return verdict{closePort, "this site has no topic of the mirror; run clusterctl mirrors --pair, and if this site has lost its data, fail over to the other one first", ""}
	}
}

func sortTopics(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) (found topics) {
	// An entry outlives its registration, so a topic stays the mirror's when it is released or made ASYNC.
	held := map[core.TopicID]bool{}
	for key, entry := range ledger.Entries {
		if mirror.Covers(key.Mirror.Mirror) {
			held[key.Topic] = held[key.Topic] || entry.Epoch != 0 || entry.Released != 0 && !entry.Yielded && !entry.NeverRegistered
		}
	}
	for id, t := range img.Topics {
		own, mirrored := img.Mirrors[id]
		_, registered := held[id]
		// Deleting the mirror after a failover must not send the clients away.
		takenOver := !mirrored && WasTakenOver(t)
		sync := img.Sync[id]
		gated := slices.ContainsFunc(sync.Gates, func(g image.Gate) bool { return mirror.Covers(g.Key.Mirror) })
		switch {
		case own.Deleted, core.IsOldCopy(t.Name):
		case !registered && !takenOver && !own.Standby && !mirror.Covers(own.Mirror):
			if img.IsCopy(id) && (WasTakenOver(t) || selects(mirror, img, t.Name)) {
				keepFirst(&found.chained, t.Name)
			}
		case img.IsCopy(id) && !mirror.Covers(own.Mirror):
			keepFirst(&found.chained, t.Name) // no move within the pair makes it writable
		case img.IsCopy(id):
			keepFirst(&found.copied, t.Name)
			if own.Mirror != mirror {
				keepFirst(&found.copiedByFailback, t.Name)
			}
		case sync.Fence.Moved:
			keepFirst(&found.moved, t.Name)
		case own.Standby && !gated:
			keepFirst(&found.stopped, t.Name)
			found.wasStandby = found.wasStandby || mirror.Covers(own.Mirror)
			if held[id] {
				keepFirst(&found.followed, t.Name)
			}
		default:
			keepFirst(&found.writable, t.Name)
			if mirrored || takenOver || !orders.WasLeftOut(img, id, mirror) || selects(mirror, img, t.Name) {
				keepFirst(&found.paired, t.Name)
			}
			if mirrored || takenOver {
				keepFirst(&found.taken, t.Name)
			}
			if mirrored && !mirror.Covers(own.Mirror) {
				found.takenBy = max(found.takenBy, own.Mirror)
			}
			if held[id] {
				keepFirst(&found.held, t.Name)
				found.selectsHeld = found.selectsHeld || selects(mirror, img, t.Name)
			}
			if gated {
				keepFirst(&found.gated, t.Name)
			}
		}
	}
	return found
}

// onlyLeftOut reports whether the pair has stopped protecting every topic that is writable here. Its standby then has none,
// and takes over like that of any pair without topics (V44).
func (t topics) onlyLeftOut() bool {
	return t.writable != "" && t.paired == "" && t.followed == "" && leftOutTopicsDoNotKeepOpen
}

// WritesOnlyLeftOut reports whether the site has writable topics of the mirror, and the pair has left all of them out since.
func WritesOnlyLeftOut(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	return sortTopics(mirror, img, ledger).onlyLeftOut()
}

// WritesForPair is HasWritableTopic without the topics that the pair has left out.
func WritesForPair(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	t := sortTopics(mirror, img, ledger)
	return t.writable != "" && !t.onlyLeftOut() || t.followed != ""
}

// ClosedByTopic says which topic keeps the service listener closed although the site is in contact, or returns "".
func ClosedByTopic(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) string {
	if v := judge(mirror, img, ledger); v.action == closePort && v.topic != "" {
		return fmt.Sprintf("%s (topic %q)", v.reason, v.topic)
	}
	return ""
}

// CopyAfterTakeover describes a copy that a takeover by the mirror would not make writable, and that would keep the
// service listener closed. One of a third site's topic does so only if the mirror has no other. Otherwise it returns "".
func CopyAfterTakeover(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) string {
	switch t := sortTopics(mirror, img, ledger); {
	case t.copiedByFailback != "" && failbackCopyIsNotReady:
		return fmt.Sprintf("topic %q by mirror %s, which has no witness", t.copiedByFailback, mirror.Failback())
	case t.chained != "" && t.copied == "" && t.writable == "":
		return fmt.Sprintf("topic %q %s", t.chained, FromThirdSite)
	}
	return ""
}

// ServesAloneBy names a third site's mirror whose topics open the service listener while none waits for the other site.
// They do so even if the pair's patterns leave them out. Otherwise it returns "".
func ServesAloneBy(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) core.MirrorName {
	if t := sortTopics(mirror, img, ledger); t.copied == "" && t.gated == "" {
		return t.takenBy
	}
	return ""
}

// TookOverUnpairedBy names a third site's mirror that has made a topic writable while the other site has no patterns
// here, so that any topic may be the pair's. Otherwise it returns "".
func TookOverUnpairedBy(mirror core.MirrorName, img *image.Image) (third core.MirrorName) {
	if hasPatterns(mirror, img) || !unpairedTakeoverIsShown {
		return ""
	}
	for id, own := range img.Mirrors {
		if own.Era > 0 && !own.Deleted && !mirror.Covers(own.Mirror) && orders.IsUngated(img, id, mirror) {
			third = max(third, own.Mirror)
		}
	}
	return third
}

// CopiesForPair reports whether another mirror copies a topic that the pair's mirror selects, or has protected or taken over here.
func CopiesForPair(mirror, other core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	copied := func(id core.TopicID) bool {
		return img.Mirrors[id].Mirror == other && img.Mirrors[id].State == image.MirrorMirroring
	}
	for key := range ledger.Entries {
		if mirror.Covers(key.Mirror.Mirror) && copied(key.Topic) {
			return true
		}
	}
	for id, t := range img.Topics {
		if copied(id) && (WasTakenOver(t) || selects(mirror, img, t.Name)) {
			return true
		}
	}
	return false
}

// CopiesFromThirdSite reports whether CopiesForPair holds for any mirror that is not the pair's.
func CopiesFromThirdSite(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	others := map[core.MirrorName]bool{}
	for _, t := range img.Mirrors {
		if t.State == image.MirrorMirroring && !mirror.Covers(t.Mirror) {
			others[t.Mirror] = true
		}
	}
	for other := range others {
		if CopiesForPair(mirror, other, img, ledger) {
			return true
		}
	}
	return false
}

// WasTakenOver reports whether this site has ever made its copy of a topic writable.
func WasTakenOver(t *image.Topic) bool {
	return len(t.Partitions) > 0 && t.Partitions[0].TakeoverEpoch > 0
}

func selects(mirror core.MirrorName, img *image.Image, topic string) bool {
	return slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return mirror.Covers(p.Key.Mirror) && p.Selector.Select(topic) != pattern.Skip
	})
}

// keepFirst makes the choice of a name independent of map order.
func keepFirst(first *string, name string) {
	if *first == "" || name < *first {
		*first = name
	}
}

// hasPatterns lets the applications of a new pair create the first topic. The standby also registers its patterns at a
// source that has lost its data, where they would create empty topics again. Such a site has no record of the witness.
func hasPatterns(mirror core.MirrorName, img *image.Image) bool {
	return slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return mirror.Covers(p.Key.Mirror) && len(p.Selector.Rules) > 0 && (p.Witnessed || !closedWhenEmptied)
	})
}

// movedAsAWhole reports whether a mirror with a witness selects none of the topics that count as released, so they were
// stopped there. A takeover ends its patterns, but this site may not have been told of that yet.
func movedAsAWhole(mirror core.MirrorName, img *image.Image, t topics) bool {
	return closedAfterWholeMove && !t.selectsHeld && slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return p.Key.Mirror == mirror && p.Witnessed
	})
}

// OpensByPatterns reports whether only the other site's patterns would keep the service listener open.
func OpensByPatterns(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	if !hasPatterns(mirror, img) {
		return false
	}
	t := sortTopics(mirror, img, ledger)
	return (t.writable == "" || t.onlyLeftOut()) && t.copied == "" && t.moved == ""
}

// EndsTakeover reports whether another site follows this one, or has taken a topic of the mirror from it.
func EndsTakeover(mirror core.MirrorName, img *image.Image, ledger registration.Ledger) bool {
	t := sortTopics(mirror, img, ledger)
	return t.moved != "" || t.held != "" || t.chained != "" || slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return mirror.Covers(p.Key.Mirror) && p.Selector.Mirrors()
	})
}

// GatesNewTopics reports whether a mirror with a witness has SYNC patterns here that are not released.
func GatesNewTopics(mirror core.MirrorName, img *image.Image) bool {
	return slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return p.Key.Mirror == mirror && p.Witnessed && !p.Released && len(p.Selector.Patterns(pattern.Sync)) > 0
	})
}
