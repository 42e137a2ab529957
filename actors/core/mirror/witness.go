package mirror

import (
	"cmp"
	"fmt"
	"slices"
	"strconv"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// FailoverTimeoutSetting is how long a site goes without the other before it asks the witness for a decision.
const FailoverTimeoutSetting = "lockstep.failover.timeout.ms"

// ReplaceUnfitSetting, if false at either site, keeps a standby from taking over from a source that still responds.
const ReplaceUnfitSetting = "lockstep.failover.replace.unfit.source"

// The limits and the default of FailoverTimeoutSetting.
const (
	MinFailoverTimeoutMs     = 1000
	MaxFailoverTimeoutMs     = 3_600_000
	DefaultFailoverTimeoutMs = 10_000
)

// stableSyncNs is how long a topic with a witness stays SYNC before its promotion back-off is reset.
const stableSyncNs = int64(10 * time.Minute)

// BeginBeat asks for what the site will write to the witness. From then on only a failover with this Ticket is accepted.
// Without a Ticket the reply has only Exists, Source, Timeout, Config, Witnessed and ActingWriter. Answered with BeatBegun.
type BeginBeat struct {
	Ref    core.RequestID
	Ticket string
	// News is nil while the site cannot journal a pairing.
	News *PairingNews
	// SourceSettled is set if the witness shows that the source has acknowledged nothing that is not here (V41).
	SourceSettled bool
	// SourceBehind is set if it shows that the source was restored, and acknowledges nothing alone (V21).
	SourceBehind bool
	// SourceHasEntry is set if the witness has an entry of the source, however old.
	SourceHasEntry bool
}

// SourceConfig says how to reach a mirror's source.
type SourceConfig struct{ Settings map[string]string }

// BeatBegun is what automatic failover needs to know of a mirror.
type BeatBegun struct {
	Ref     core.RequestID
	Exists  bool
	Source  core.ClusterID
	Timeout time.Duration
	// Config and Pairing are never mutated, and nil if the mirror does not exist. Pointers keep the struct comparable.
	Config  *SourceConfig
	Pairing *Pairing
	// Witnessed is set if the mirror had a witness before this beat.
	Witnessed bool
	// Alone is set if this cluster may accept writes that the source does not know of, so the source must not release (V3).
	Alone bool
	// ActingWriter is set from a takeover until one site follows the other.
	ActingWriter bool
	// StaysStandby is set if a stop has left the clients at the other site, and no takeover has followed (V19).
	StaysStandby bool
	// SelectsStopped is set if the patterns select a topic as SYNC that a stop has made writable here.
	SelectsStopped bool
	// Diverged is set if it is alone because the source has lost records.
	Diverged bool
	// Ahead is set if a topic is DIVERGED or ORPHANED.
	Ahead bool
	// Undeleted is set while the source has a topic again whose deletion it confirmed (V46).
	Undeleted bool
	// SourceLost is set if Unprotected is only about records that the source has lost and this cluster has.
	SourceLost bool
	// Recovering is set while a topic that was released or demoted is on its way back to SYNC.
	Recovering bool
	// Handover is set if a switchover awaits its outcome.
	Handover bool
	// Patterns is the digest of the selection that the source should have.
	Patterns string
	// Unprotected says why a failover may lose acknowledged records, and Unready why it must not be automatic (V8).
	Unprotected, Unready string
	// ClaimedMs is the newest T in the journal. Heard is set if the source has confirmed every topic in this run.
	ClaimedMs int64
	Heard     bool
	// Empty is set if the mirror has no topic apart from additions, so that Silence says nothing.
	Empty bool
	// Contacted is set if the source has responded in this run, or the mirror has no topic to ask it for.
	Contacted bool
	// Silence is the time since any partition last had a response from the source.
	Silence time.Duration
	// SinceEvidence is the time since the source last confirmed any partition, which it can do only with a controller.
	// A leader counts once it has done so for half the timeout, because each restart in a crash loop brings a new one.
	SinceEvidence time.Duration
}

// ticketIssued is the volatile event of a BeginBeat.
type ticketIssued struct {
	ticket   string
	patterns compiledPatterns
	source   sourceEntry
}

// compiledPatterns saves each beat from compiling and hashing patterns that have not changed.
type compiledPatterns struct {
	pattern.Selector
	digest string
}

func (s *State) compiledPatterns() compiledPatterns {
	selection := s.currentPatterns().registered()
	if s.compiled.digest != "" && s.compiled.Equal(selection) {
		return s.compiled
	}
	return compiledPatterns{selection.Compile(), selection.Digest()}
}

func (BeginBeat) isCommand()     {}
func (BeatBegun) isEffect()      {}
func (ticketIssued) isEvent()    {}
func (ticketIssued) isVolatile() {}

// ReplyTo implements core.Reply.
func (e BeatBegun) ReplyTo() core.RequestID { return e.Ref }

func (s *State) decideBeat(now core.Now, c BeginBeat) (out outcome) {
	answer := BeatBegun{Ref: c.Ref, Exists: s.exists, Source: s.source, Timeout: time.Duration(s.failoverTimeoutNs()), Witnessed: s.witnessed}
	if s.exists {
		answer.Config = &SourceConfig{Settings: s.config}
	}
	if answer.ActingWriter = s.isActingWriter(); !s.exists || c.Ticket == "" {
		return reply(out, answer)
	}
	answer.Pairing = new(s.updatePairing(c.News, &out))
	if !s.witnessed {
		out.Events = append(out.Events, MirrorWitnessed{Witnessed: true})
	}
	source := sourceEntry{settled: c.SourceSettled, behind: c.SourceBehind, exists: c.SourceHasEntry}
	if source.exists != s.sourceEntry.exists {
		watch := s.watching(s.patterns)
		watch.ReliesOnWitness = source.exists
		out.Late = append(out.Late, watch)
	}
	topics, patterns := established(s.activeTopics(), source), s.compiledPatterns()
	out.Events = append(out.Events, ticketIssued{c.Ticket, patterns, source})
	unconfirmed := unheard(topics)
	answer.Empty, answer.Undeleted = len(topics) == 0, s.restore.undeleted
	answer.Alone, answer.Patterns, answer.StaysStandby = s.alone(), patterns.digest, s.patterns.StopIsLatest
	answer.Unprotected = cmp.Or(s.lacksTopics(topics, source), s.unprotected(topics, patterns.Selector, false))
	answer.Unready, answer.Heard = cmp.Or(answer.Unprotected, unconfirmed), len(topics) > 0 && unconfirmed == ""
	answer.Diverged = slices.ContainsFunc(topics, s.keepsGate)
	answer.SourceLost = s.onlySourceLost(topics, patterns.Selector)
	answer.Recovering = slices.ContainsFunc(topics, func(t *topic) bool { return t.Recovery })
	answer.Handover = slices.ContainsFunc(topics, func(t *topic) bool { return t.Pending == pendingSwitchover })
	answer.Ahead = slices.ContainsFunc(topics, func(t *topic) bool { return t.phase() == Diverged || t.phase() == Orphaned })
	for _, t := range s.topics {
		answer.ClaimedMs = max(answer.ClaimedMs, t.Clock)
		answer.SelectsStopped = answer.SelectsStopped || t.phase() == Stopped && Verb(t.Verb) == VerbStop && patterns.Select(t.Name) == pattern.Sync
	}
	newest, confirmed := s.resumedAt, s.resumedAt
	for _, t := range topics {
		for i := range t.live {
			l := &t.live[i]
			if newest = max(newest, l.contactAt, l.at); l.sent-l.epochSince >= int64(answer.Timeout/2) || !youngLeaderShowsNoFitness {
				confirmed = max(confirmed, l.sent)
			}
		}
	}
	answer.SinceEvidence = time.Duration(now.Mono - confirmed)
	answer.Silence, answer.Contacted = time.Duration(now.Mono-newest), newest > s.resumedAt || len(topics) == 0
	return reply(out, answer)
}

// ConfiguredFailoverTimeoutMs returns the failover timeout in a mirror's settings, or 0 if they have none.
func ConfiguredFailoverTimeoutMs(config map[string]string) int64 {
	ms, _ := strconv.ParseInt(config[FailoverTimeoutSetting], 10, 64)
	return max(ms, 0)
}

// failoverTimeoutNs is by default no shorter than the claim lease, because an idle mirror reports three times per lease.
func (s *State) failoverTimeoutNs() int64 {
	return s.setting(FailoverTimeoutSetting, 0, max(DefaultFailoverTimeoutMs, s.leaseNs()/1e6)) * 1e6
}

func (s *State) activeTopics() []*topic {
	return slices.DeleteFunc(s.sorted(), func(t *topic) bool { return !t.active() })
}

// alone holds until the mirror is started again, and not merely until the old source has heard of the failover, because
// that may be restored from a backup. A mirror that was deleted and created again is alone for the same reason.
func (s *State) alone() bool { return s.aloneApartFrom(nil) }

// aloneApartFrom ignores that the source once refused to yield some topics.
func (s *State) aloneApartFrom(settled map[core.TopicID]bool) bool {
	for id, t := range s.topics {
		if s.keepsGate(t) || aloneUntilSourceYields && (t.Pending == pendingFailover || !t.active() && Heard(t.Heard) == HeardRefused && !settled[id]) {
			return true
		}
	}
	return !s.follows()
}

// follows reports whether the mirror copies a topic, or would copy a new one.
func (s *State) follows() bool {
	for _, t := range s.topics {
		if t.active() {
			return true
		}
	}
	return slices.ContainsFunc(s.currentPatterns().Rules, RuleRecord.mirrors)
}

// keepsGate reports whether a topic stays registered although its source has lost records. With a witness nobody may be
// watching, and the source would go on to acknowledge other records at the same offsets (V3).
func (s *State) keepsGate(t *topic) bool {
	return s.witnessed && t.phase() == Diverged && t.Standing && t.Pending == pendingNone && t.wants() == TypeSync && divergedKeepsGate
}

// lacksTopics refuses a mirror without topics, unless the witness shows that the source has acknowledged nothing else (V44).
func (s *State) lacksTopics(topics []*topic, source sourceEntry) string {
	// A source that has lost a deletion or a new topic cannot become settled, because this site copies nothing from it.
	lostTopic := func(t *topic) bool { return t.phase() == Orphaned }
	lost := source.behind && (s.restore.undeleted || slices.ContainsFunc(s.activeTopics(), lostTopic))
	// No gate would stop the source from acknowledging the ASYNC topics of its backup.
	settled := source.settled || lost && (len(s.compiledPatterns().Patterns(pattern.Async)) == 0 || !asyncSourceIsNotReplaced)
	if len(topics) == 0 && (!settled && emptyNeedsSettledSource || !s.follows()) {
		return fmt.Sprintf("mirror %s has no topics", s.name)
	}
	return ""
}

// unprotected says why this cluster may lack acknowledged records although the source has not released the mirror.
// With sourceLost it overlooks what follows from a restore of the source.
func (s *State) unprotected(topics []*topic, selector pattern.Selector, sourceLost bool) string {
	for _, t := range topics {
		if cause := standing.Of(s.armedCopy(t, sourceLost)); cause != standing.Protected {
			return s.explainCause(t, cause)
		}
		if selector.Select(t.Name) != pattern.Sync {
			// The source tells the witness only of the releases of selected topics.
			return fmt.Sprintf("no SYNC pattern selects topic %q: add one, or drop the pattern that excludes it", t.Name)
		}
	}
	gaps := s.describePatterns().Gaps
	if s.sourceEntry.behind && backupsHoldIsIgnored {
		gaps = s.skippedTopics() // a hold that the source reports now comes from its backup, and the witness knows of any other
	}
	if len(gaps) > 0 {
		return gaps[0]
	}
	if s.patterns.Unconfirmed {
		return "the source has not confirmed the latest change of the patterns"
	}
	return ""
}

// unheard names a partition without evidence since this process started. The journal may come from a backup, and only
// the source can tell.
func unheard(topics []*topic) string {
	for _, t := range topics {
		if sent, _ := t.contact(); sent == 0 && !t.armedInThisRun() && failoverNeedsEvidence {
			return fmt.Sprintf("the source has not confirmed topic %q since the destination or its controller started", t.Name)
		}
	}
	return ""
}

// armedInThisRun reports whether the source has registered the topic and confirmed every partition since this process started.
// That evidence is new even if it answers another node's floor, and so has no time of contact.
func (t *topic) armedInThisRun() bool { return t.admittedAt != 0 && t.smallest().Clock != 0 }

// decideWitnessedStop puts the rules of the witness before decideStop. A plain stop is exempt.
func (s *State) decideWitnessedStop(now core.Now, c StopTopics) outcome {
	c.WitnessedFailback = c.WitnessedFailback || s.patterns.WitnessedFailback
	if text := s.refuseUngatedFailback(c); text != "" {
		return reply(outcome{}, TopicsAnswered{Ref: c.Ref, Code: perr.InvalidClusterMirrorState, Text: text})
	}
	// A new mirror has no record of the witness until its first beat.
	if witnessed := s.witnessed || c.HasWitness; c.Verb == VerbStop || !witnessed || !failoverNeedsWitness {
		return s.decideStop(now, c)
	}
	topics := s.activeTopics()
	if c.Consent.Automatic {
		c.Topics = nil
		for _, t := range topics {
			c.Topics = append(c.Topics, t.Topic)
		}
	}
	named := make(map[core.TopicID]bool, len(c.Topics))
	for _, id := range c.Topics {
		named[id] = true
		if t := s.topics[id]; t != nil && t.deleted() && !c.Force && moveSparesDeleted {
			text := fmt.Sprintf("topic %q was deleted at cluster %s: leave it out, or undo the deletion with --stop", t.Name, s.source)
			return reply(outcome{}, TopicsAnswered{Ref: c.Ref, Code: perr.InvalidClusterMirrorState, Text: text})
		}
	}
	// A repeated command moves nothing, and needs no consent.
	moves := c.Consent.Automatic || slices.ContainsFunc(topics, func(t *topic) bool { return named[t.Topic] })
	// Without topics, the end of the patterns moves the clients. The first topic can arrive after the command was sent.
	endsPatterns := len(topics) == 0 && len(c.Exclude) > 0 || len(c.Topics) == 0 && slices.Contains(c.Exclude, allTopics)
	moves = moves || c.Verb == VerbFailover && endsPatterns && s.follows() && emptyFailoverAsksWitness
	left := slices.IndexFunc(topics, func(t *topic) bool { return !named[t.Topic] && t.Pending != pendingSwitchover })
	if moves && !c.Force {
		if text, needsWitness := s.refuseMove(c, topics, left); text != "" {
			return reply(outcome{}, TopicsAnswered{Ref: c.Ref, Code: perr.InvalidClusterMirrorState, Text: text, NeedsWitness: needsWitness})
		}
	}
	if moves && left < 0 && witnessedMoveEndsPatterns {
		c.Exclude = []string{allTopics} // or, after the rejoin, both sites would follow each other
	}
	out := s.decideStop(now, c)
	if c.Force {
		out.Events = append(out.Events, MirrorWitnessed{})
	}
	return out
}

// refuseUngatedFailback guards a failover that no witness knows of. Only its gates keep the writer from going on (V10).
func (s *State) refuseUngatedFailback(c StopTopics) string {
	if !c.WitnessedFailback || c.Verb != VerbFailover || c.Force || len(c.Topics) == 0 || !failbackFailsOverIfSync {
		return ""
	}
	for _, t := range s.among(c.Topics) {
		if cause := standing.Of(s.armedCopy(t, false)); t.active() && cause != standing.Protected {
			return mayLoseRecords(s.explainCause(t, cause))
		}
	}
	return ""
}

func mayLoseRecords(why string) string {
	return fmt.Sprintf("a failover may lose acknowledged records (%s): check --failover --preview, and use --force to accept that", why)
}

// refuseMove judges a move that leaves out topics[left], or none if left is negative.
func (s *State) refuseMove(c StopTopics, topics []*topic, left int) (text string, needsWitness bool) {
	if left >= 0 && witnessedMovesWhole {
		return fmt.Sprintf("mirror %s has a witness and moves as a whole, but the command leaves out topic %q: remove --topics", s.name, topics[left].Name), false
	}
	if c.Verb == VerbSwitchover {
		if skipped := s.skippedTopics(); len(skipped) > 0 && witnessedMovesWhole {
			return fmt.Sprintf("mirror %s has a witness and moves as a whole, but %s", s.name, skipped[0]), false
		}
		return "", false
	}
	topics = established(topics, s.sourceEntry)
	selector := s.compiledPatterns().Selector
	unprotected := cmp.Or(s.lacksTopics(topics, s.sourceEntry), s.unprotected(topics, selector, false))
	if c.Consent.Automatic && s.onlySourceLost(topics, selector) {
		unprotected = ""
	}
	if c.Consent.Automatic && !c.Consent.Resumed {
		unprotected = cmp.Or(unprotected, unheard(topics))
	}
	switch {
	case unprotected != "" && failoverChecksAgain:
		return mayLoseRecords(unprotected), false
	case c.Consent.Ticket == "":
		return fmt.Sprintf("mirror %s has a witness, but this cluster runs without it and cannot tell whether cluster %s has released the mirror: "+
			"restart it with --witness-etcd, or check that yourself and use --force", s.name, s.source), true
	case c.Consent.Ticket != s.ticket && failoverNeedsNewestTicket:
		return "the witness's permission expired before this cluster could act on it: repeat the command", true
	}
	return "", false
}

// forgetRetries resets the promotion back-off of a topic that has been SYNC for a while. With a witness, a promotion
// does not, or a flapping destination would stall producers for a timeout every few seconds (V13).
func (w *turn) forgetRetries() {
	t := w.t
	if t.phase() == Sync && t.RetryAttempt > 0 && w.now.Mono-max(t.admittedAt, w.s.resumedAt) >= stableSyncNs {
		w.happen(RetriesForgotten{Topic: t.Topic})
	}
}
