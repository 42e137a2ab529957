package witness

import (
	"cmp"
	"errors"
	"fmt"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// The keys at the witness consist of names that two pairs can share. So each site has a random id, learns that of its
// peer from the peer itself, and takes no other entry as evidence (V17).

const (
	// strangerQuiet is how long the entries of other sites must be unchanged before this one takes its key. Every site
	// writes at least once a second.
	strangerQuiet = 4 * time.Second
	// askAgain is the pause before the peer is asked again about an entry that it has disowned.
	askAgain = 2 * time.Second
	// beatsOfALiveRun is how many further beats show that a run has not ended.
	beatsOfALiveRun = 3
)

const clashRemedy = "give each pair its own --witness-etcd-prefix"

// clash is the error of a beat that was not written, because another running site uses the key.
type clash string

func (c clash) Error() string { return string(c) }

var errOldEntry = errors.New("is replaced once it has been unused")

// peerQuestion is the loop's request to ask the other site for its id.
type peerQuestion struct {
	config map[string]string
	about  string // the id in the entry at the other site's key
}

// peerAnswer is the newest outcome of a peerQuestion.
type peerAnswer struct {
	about string
	id    *string // nil after an error
	err   error
}

// strangers is the loop's memory of entries that are not this pair's.
type strangers struct {
	own, peer           orders.WitnessBeat // as last read, or zero if the entry was not a stranger's
	ownMoved, peerMoved time.Time          // when that last changed
	quietSince          time.Time
	predecessor         *orders.WitnessBeat // at the site's key when the loop started
	predecessorBeats    int
}

// news collects what the mirror should journal with the next beat.
func (l *loop) news(peer orders.WitnessEntry) *mirror.PairingNews {
	if !l.Site.Newest().Supports(image.FeatureLevel3) {
		return nil
	}
	news := &mirror.PairingNews{FreshID: l.series.Sent.Run, AdmittedRun: peer.AdmittedRun}
	if run, _ := l.Site.RunID(); run != (core.Incarnation{}) {
		news.Run = runName(run)
	}
	l.locked(func() {
		if l.answerIsNew {
			news.Peer, l.answerIsNew = l.answer.id, false
		}
	})
	if peer.Peer != "" && peer.Peer == l.pairing.Site {
		news.Peer = &peer.Site // only the other site can have learned this one's id
	}
	return news
}

func runName(run core.Incarnation) string { return fmt.Sprintf("%x", [16]byte(run)) }

// admittedRun is the copy of the other site that this one admitted last, which a new controller knows from its own entry.
func (l *loop) admittedRun(key core.MirrorKey, own orders.WitnessEntry) string {
	if run := l.Heartbeats.Admitted(key); run != (core.Incarnation{}) {
		return runName(run)
	}
	if own.IsOf(l.pairing) {
		return own.AdmittedRun
	}
	return ""
}

// screen blanks an entry at the other site's key that is not known to be that site's. It returns an error if this site
// must not write, because its own key is in use.
func (l *loop) screen(b *observation) error {
	p, s, now := l.pairing, &l.strangers, l.env.Now()
	own, peer := b.own.WitnessEntry, b.peer.WitnessEntry
	var question *peerQuestion
	if p.Site != "" && (peer.Run != "" && peer.Site != p.Peer || p.Peer == "" && !p.PeerUnnamed) {
		question = &peerQuestion{config: cmp.Or(b.mirror.Config, &mirror.SourceConfig{}).Settings, about: peer.Site}
	}
	l.locked(func() { l.question = question })
	if question != nil && question.about != l.lastAnswer().about {
		shell.Signal(l.asking)
	}

	if s.followPredecessor(own, p) {
		return clash(fmt.Sprintf("another running copy of cluster %s was already writing to the witness: stop one of them, and restart this one if it is the one to keep", l.Site.ID()))
	}
	ownTaken, peerForeign := own.Run != "" && !own.IsOf(p) && own.Run != l.series.Sent.Run, peer.Run != "" && !peer.IsPeerOf(p)
	if ownTaken {
		l.noteSuccessor(*b)
	}
	s.note(ownTaken, own.WitnessBeat, &s.own, &s.ownMoved, now)
	s.note(peerForeign, peer.WitnessBeat, &s.peer, &s.peerMoved, now)
	if peerForeign {
		b.peer.WitnessEntry, b.stranger = orders.WitnessEntry{}, l.explainStranger(peer)
	}
	switch {
	case !ownTaken || now.Sub(s.quietSince) >= strangerQuiet:
		return nil
	case now.Sub(s.ownMoved) < strangerQuiet:
		return l.pairClash()
	}
	if foreign, ok := errors.AsType[clash](b.stranger); ok {
		return foreign
	}
	return fmt.Errorf("the witness has an entry of another cluster %s, or of this one before it lost its mirror, which %w for %s", l.Site.ID(), errOldEntry, strangerQuiet)
}

func (l *loop) pairClash() clash {
	return clash(fmt.Sprintf("another pair with the cluster ids %s and %s and a mirror %s uses the same witness: %s", l.Site.ID(), l.peerID, l.Mirror, clashRemedy))
}

// note follows one key. An entry has moved only if it was a stranger's before too.
func (s *strangers) note(foreign bool, beat orders.WitnessBeat, last *orders.WitnessBeat, moved *time.Time, now time.Time) {
	switch {
	case !foreign:
		*last, *moved = orders.WitnessBeat{}, time.Time{}
	case beat != *last:
		if last.Run != "" {
			*moved = now
		}
		*last, s.quietSince = beat, now
	}
}

// followPredecessor reports whether the run that this one took for its past has gone on writing. This site is then a
// copy, and stays one. A run that has ended can still have a write on the way.
func (s *strangers) followPredecessor(own orders.WitnessEntry, p mirror.Pairing) (isCopy bool) {
	switch {
	case s.predecessor == nil:
		s.predecessor = &own.WitnessBeat
	case own.IsOf(p) && own.Run == s.predecessor.Run && own.Beat > s.predecessor.Beat:
		s.predecessor = &own.WitnessBeat
		s.predecessorBeats++
	}
	return s.predecessorBeats >= beatsOfALiveRun && secondCopyDoesNotWrite
}

// namesSamePeer reports whether the entry at the site's key belongs to a pair with the same other site.
func (l *loop) namesSamePeer(b observation) bool {
	return b.own.Peer != "" && b.own.Peer == l.pairing.Peer
}

// mayBeLaterEntry reports whether the entry at the site's key may be its own, from after a wipe that a restore has undone.
// The other site may take over on the word of that entry. If that site was wiped too, only its new id shows whose the entry
// is, so the site waits for any entry that no running stranger writes (V21).
func (l *loop) mayBeLaterEntry(b observation) bool {
	unused := b.own.Run != "" && l.strangers.ownMoved.IsZero() && loneWriterAwaitsUnusedEntry
	return b.read && !b.own.IsOf(l.pairing) && (l.namesSamePeer(b) || unused) && loneWriterReplacesEntryFirst
}

// ownEntry is the entry at the site's key, or none if that is a stranger's.
func (l *loop) ownEntry(b observation) orders.WitnessEntry {
	if !b.own.IsOf(l.pairing) {
		return orders.WitnessEntry{}
	}
	return b.own.WitnessEntry
}

// inherit keeps the bits that an earlier run left set (V18).
func (l *loop) inherit(b *observation, key core.MirrorKey) {
	var reported bool
	l.locked(func() { reported = l.mirrorReported })
	own := l.ownEntry(*b)
	l.inherited.Keep(own, &b.next, reported, b.mirror.Contacted)
	// A settled source has the standby's own word that it lacks nothing, even if the standby cannot write to the witness.
	if own.Source.WasAlone && !own.Source.IsSettled() || own.Run != b.next.Run && own.Source.Alone {
		b.next.Source.WasAlone = (b.mirror.Alone || l.leftBehind != "") && (!b.peer.Destination.Follows() || !l.allArmed(l.Site.Newest(), key))
	}
}

// explainStranger says why the entry at the other site's key does not count.
func (l *loop) explainStranger(peer orders.WitnessEntry) error {
	switch answer := l.lastAnswer(); {
	case answer.about == peer.Site && answer.id != nil && *answer.id != peer.Site && l.env.Since(l.strangers.peerMoved) < strangerQuiet:
		return l.pairClash()
	case answer.about == peer.Site && answer.id != nil:
		return fmt.Errorf("cluster %s has not replaced an entry of another pair at the witness: check its status, and if two pairs have the same names, %s", l.peerID, clashRemedy)
	default:
		return fmt.Errorf("the entry of cluster %s at the witness may be that of another pair, and the cluster has not confirmed it (%w): start it, and if two pairs have the same names, %s",
			l.peerID, cmp.Or(answer.err, errNotAsked), clashRemedy)
	}
}

var errNotAsked = errors.New("it is being asked")

func (t *term) lastAnswer() (answer peerAnswer) {
	t.locked(func() { answer = t.answer })
	return answer
}

// keepAskingPeer answers the loop's questions, which would otherwise delay its beats.
func (t *term) keepAskingPeer() {
	for pause := period(t.currentTimeout()); t.env.WaitFor(pause, t.ctx.Done(), t.asking) != 0; {
		var question *peerQuestion
		t.locked(func() { question = t.question })
		if pause = period(t.currentTimeout()); question == nil {
			continue
		}
		id, err := t.askPeerID(question.config)
		t.locked(func() { t.answer, t.answerIsNew = peerAnswer{about: question.about, id: id, err: err}, true })
		if err == nil {
			pause = askAgain
		}
	}
}

// askPeerID returns "" for a site whose release has no ids.
func (t *term) askPeerID(config map[string]string) (*string, error) {
	ctx, cancel := t.env.WithTimeout(t.ctx, storeTimeout+actTimeout)
	defer cancel()
	response, err := t.Admin.AskPeer(ctx, config, &messages.ListClusterMirrorsRequest{})
	if err != nil {
		return nil, err
	}
	list := response.(*messages.ListClusterMirrorsResponse)
	switch id := printable(list.SiteId); {
	case list.ErrorCode != 0:
		return nil, admin.Refusal(list.ErrorCode, list.ErrorMessage)
	case list.HasSiteIds && id == "":
		return nil, fmt.Errorf("it does not use a witness for a mirror %s yet", t.Mirror)
	default:
		return &id, nil
	}
}
