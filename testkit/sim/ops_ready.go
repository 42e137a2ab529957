package sim

import (
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/admin"
)

const (
	// statusDelay is how long "automatic failover: ready" may outlive a fault.
	statusDelay = 1500 * ms
	// takeoverTime is how long after the timeout the surviving site may take to accept writes.
	takeoverTime = 6 * sec
	// rejoinTime is how long a pair without trouble may take to become ready.
	rejoinTime = 15 * sec
)

// The ways in which a site fails halfway. Each lasts until it is repaired, but after a power failure the other site returns.
const (
	hungDisks  = "hung disks"
	fullDisks  = "full disks"
	mostNodes  = "the loss of most nodes"
	ownEtcd    = "the loss of the site's etcd"
	crashLoop  = "a crash loop"
	powerLoss  = "a power failure of both sites"
	untilFixed = 10 * operatorDeadline
)

const commandAndFault = "a command and a fault"

var (
	downReason    = regexp.MustCompile(`it is down \(says \w+\)`)
	waitsForThird = regexp.MustCompile(`(not yet durable on|matches a SYNC pattern of mirror|once synchronous mirror) (dc\d-dc3|` + mirrorNames[2][0] + ")")
)

// breakSite causes a fault that leaves the site partly alive.
func (o *operatorRun) breakSite(at *site, s Step) error {
	w := o.world
	if !at.multiNode() && (s.Variant == mostNodes || s.Variant == ownEtcd) {
		return errors.New("the site has only one process")
	}
	o.log("%s: %s", at.id, s.Variant)
	o.broken[at.index] = true
	switch s.Variant {
	case hungDisks, fullDisks:
		for _, d := range at.volumes {
			d.hung, d.full = s.Variant == hungDisks, s.Variant == fullDisks
		}
	case mostNodes:
		for _, m := range pick(o.random, at.machines).peers() {
			m.kill()
		}
	case ownEtcd:
		at.etcd.downUntil = w.now + untilFixed
	case crashLoop:
		o.crashAgain(at)
	case powerLoss:
		o.kill(at)
		if other := w.sites[(at.index+1)%2]; !o.down[other.index] {
			o.kill(other)
			o.sleep(within(o.random, 0, sec))
			return o.startSite(other, s)
		}
	}
	return nil
}

// crashAgain kills a site soon after each start.
func (o *operatorRun) crashAgain(at *site) {
	if !o.broken[at.index] || o.down[at.index] {
		return
	}
	o.world.troubleAt = o.world.now
	at.kill()
	o.world.after(sec, func() {
		if !o.down[at.index] {
			at.boot()
			o.world.after(within(at.proc.random, 30*ms, 100*ms), func() { o.crashAgain(at) })
		}
	})
}

// endOutages repairs every link, disk and site.
func (o *operatorRun) endOutages() {
	o.log("all links, disks and sites are repaired")
	clear(o.down)
	clear(o.broken)
	o.world.endOutages()
}

// repair gives the sites time to recover. If nothing has happened that only an operator can undo, a pair must be ready again.
func (o *operatorRun) repair(*site, Step) error {
	w := o.world
	defer w.faults.suspend()()
	if o.endOutages(); o.Witness == nil {
		o.wait(sec)
		return nil
	}
	if o.attended {
		o.awaitReady(8 * sec)
		return nil
	}
	why := o.awaitReady(0)
	for began, backOff := w.now, int64(0); why != "" && w.now < min(max(began, w.troubleAt)+rejoinTime+backOff, began+recoveryTime); {
		backOff = max(backOff, o.promotionBackOff())
		o.liftThrottles(true)
		why = o.awaitReady(sec)
	}
	o.attended = o.attended || why != ""
	// The operator's own ASYNC pattern makes each new topic a reason not to be ready.
	chosen := strings.Contains(why, "is ASYNC") && slices.ContainsFunc(w.sites[:2], hasAsyncPattern)
	// Without a pattern, the pair ends with its last topic.
	chosen = chosen || !slices.ContainsFunc(w.sites[:2], func(s *site) bool {
		d := describeMirror(s, pairMirror)
		return len(d.Topics)+len(d.Include)+len(d.Patterns.Retired) > 0
	})
	resting := strings.Contains(why, "has replaced an unfit source twice") // V31 bounds the moves on purpose
	if w.cover(coverUnattended); why != "" && !chosen && !resting {
		w.fail(ruleAutomatic+" not ready again: "+gist(why), "the pair has not recovered without an operator: %s", why)
	}
	return nil
}

func hasAsyncPattern(s *site) bool {
	return len(describeMirror(s, pairMirror).Patterns.Compile().Patterns(pattern.Async)) > 0
}

// promotionBackOff is how long a standby that keeps failing waits before it holds up the producers again (V13).
func (o *operatorRun) promotionBackOff() (longest int64) {
	for _, s := range o.world.sites[:2] {
		for _, t := range describeMirror(s, pairMirror).Topics {
			longest = max(longest, min(250*ms<<min(t.RetryAttempt, 8), 60*sec))
		}
	}
	return longest
}

// liftThrottles treats a throttle as a slow link that is repaired: no standby catches up at a lower rate than its producers write.
// It lifts either those of the pair's mirror, or all others.
func (o *operatorRun) liftThrottles(ofPair bool) {
	for _, s := range o.world.sites {
		for _, d := range mirrorsOf(s) {
			if hasThrottle(d) && (d.Mirror == pairMirror) == ofPair {
				_ = o.mirrors(s, "--alter --set replication.throttled.rate= --mirror "+string(d.Mirror)) // if it stays, the pair must get by with it
				o.attended = false
			}
		}
	}
}

func hasThrottle(d mirror.Description) bool { return d.Config["replication.throttled.rate"] != "" }

func isThrottled(s *site) bool { return hasThrottle(describeMirror(s, pairMirror)) }

// awaitReady waits until both sites show "automatic failover: ready", or says why one does not.
func (o *operatorRun) awaitReady(limit int64) (why string) {
	for deadline := o.world.now + limit; ; o.sleep(250 * ms) {
		var reasons []string
		for _, s := range o.world.sites[:2] {
			if source, reason := s.automaticFailover(); source == nil {
				reasons = append(reasons, fmt.Sprintf("%s (says %s)", reason, s.id))
			}
		}
		slices.SortFunc(reasons, func(a, b string) int { return strings.Compare(gist(a), gist(b)) })
		if o.model.checkLogs(); reasons == nil || o.world.now >= deadline {
			return strings.Join(reasons, "; ")
		}
	}
}

// automaticFailover returns the source of the pair if the site shows that it is ready for the loss of either of the two,
// and the reason unless it is ready for any loss.
func (s *site) automaticFailover() (source *site, reason string) {
	p := s.serving()
	if p == nil {
		return nil, "it is down"
	}
	status, _ := p.daemon.AutomaticFailover()
	if !status.Ready && !strings.Contains(status.Reason, admin.OtherMirrorReason) {
		return nil, status.Reason
	}
	return s.world.siteNamed(status.Source), status.Reason
}

// drill causes one fault. If the pair has said that it is ready, writes must resume through a service listener.
func (o *operatorRun) drill(a action, at *site, s Step) error {
	w := o.world
	defer w.faults.suspend()()
	if s.Variant == oldBackup {
		o.backupFor(at, s)
	}
	// The standby inherits a suspension of cleanup that the last command has caused.
	if writer := o.model.home(); writer != nil && o.attended && o.model.commandAt > w.now-statusDelay {
		report, _ := o.inspect(writer)
		o.noteSuspension(writer, report)
	}
	// The promise is about a single fault, so the previous one gets a moment to end.
	w.noteTrouble()
	for deadline := w.now + 4*sec; w.troubleAt > w.now-statusDelay && w.now < deadline && !slices.Contains(o.down, true); {
		o.sleep(200 * ms)
	}
	source, awaitsThird := w.sites[(at.index+1)%2].automaticFailover()
	hitsThird := at.index > 1 || s.Action == "cut-link" && s.Peer > 1
	if source == nil || w.troubleAt > w.now-statusDelay || s.Variant == powerLoss && at.index > 1 || hitsThird && awaitsThird != "" {
		return a.do(o, at, s)
	}
	o.log("automatic failover: ready")
	recent, attended, throttled := o.model.commandAt > w.now-statusDelay, o.attended, slices.ContainsFunc(w.sites[:2], isThrottled)
	topics := slices.DeleteFunc(slices.Clone(o.model.topics), func(t *modelTopic) bool {
		standby := t.copies[source.partner().index]
		return t.deleted || t.isOutput() || t.copies[source.index].role != roleWriter || standby.role != roleCopy || standby.upstream != source
	})
	readyAt := w.now
	if err := a.do(o, at, s); err != nil || strings.HasPrefix(s.Variant, allLinks) {
		return err
	}
	// A restore under load writes first. If a throttle made the source release meanwhile, the pair was not ready at the fault.
	if seen := o.model.sites[source.index]; throttled && readyAt < seen.releasedAt && seen.releasedAt < seen.damagedAt {
		return nil
	}
	throttled = throttled || slices.ContainsFunc(w.sites[:2], isThrottled) // a restore can set one
	limit, fault := o.Witness.Timeout+takeoverTime, ""
	if s.Action == "break-site" {
		limit += o.Witness.Timeout
	}
	switch {
	case recent && !attended:
		fault = "a fault during a move"
	case recent:
		fault = commandAndFault
	case hitsThird:
		fault = "a fault of a third site"
	case s.Variant == powerLoss:
		fault = powerLoss + map[bool]string{true: " that the source does not survive", false: " that the standby does not survive"}[at == source]
	case s.Action == "break-site":
		fault = s.Variant + map[bool]string{true: " at the source", false: " at the standby"}[at == source]
	case strings.HasSuffix(s.Action, "-site") && o.model.sites[at.index].damagedAt > max(w.now-10*sec, 0) || s.Action == "restore-nodes":
		fault = "a restore or wipe" + map[bool]string{true: " of the source", false: " of the standby"}[at == source]
	}
	// A release needs a whole timeout, so an earlier one is due to the throttle and not to this fault.
	releasedEarly := func() bool {
		releasedAt := o.model.sites[source.index].releasedAt
		return at == source && readyAt < releasedAt && releasedAt < readyAt+o.Witness.Timeout/2
	}
	o.demandWrites(topics, w.now+limit, fault, awaitsThird != "", throttled, releasedEarly)
	return nil
}

// demandWrites verifies that each topic accepts a record by the deadline. Without a name, the sites' own reason stands for the fault.
func (o *operatorRun) demandWrites(topics []*modelTopic, deadline int64, fault string, awaitsThird, throttled bool, releasedEarly func() bool) {
	w := o.world
	for _, t := range topics {
		for err := errNoSite; err != nil; {
			ctx, cancel := o.env.WithTimeout(context.Background(), commandTimeout/4)
			committed := o.committed(t)
			if o.prober.at = nil; o.prober.connect(t.name) != nil {
				err = o.writeOne(ctx, o.prober.at, t.name)
			}
			if cancel(); len(t.copies) > 2 && (t.copies[2].role == roleWriter || isOpening(w.sites[2], t)) {
				return // an operator has just moved the writes to the third site, which has no service listener
			} else if err != nil && w.now > deadline {
				why := strings.Trim(downReason.ReplaceAllString(o.awaitReady(0), ""), "; ")
				if awaitsThird && waitsForThird.MatchString(err.Error()) || fault == commandAndFault && o.justMovedToThird(why) {
					return // the status had said so, or could not know yet
				}
				if throttled && (strings.Contains(why, "cannot read the witness") || o.commitsSlowly(t, committed) || releasedEarly()) {
					return // a throttle is a slow link, so that is a second fault
				}
				if len(w.sites) > 2 && fault == "" && o.model.mishaps == nil && o.waitsForThirdSite(t) {
					if awaitsThird {
						return
					}
					fault = "a fault of a third site"
				}
				if fault == "" {
					fault = "one fault: " + gist(why)
				}
				w.fail(ruleAutomatic+" no writes after "+fault, "automatic failover was ready, but no service listener accepts a record of %s (%v): %s", t.name, err, why)
				return
			} else if err != nil {
				o.sleep(200 * ms)
			}
		}
		w.cover(coverDrill)
	}
}

// justMovedToThird reports whether the last command has ended the pair's readiness by moving a topic to the third site (V2).
// That site accepts the command before the pair hears of it.
func (o *operatorRun) justMovedToThird(why string) bool {
	return slices.ContainsFunc(o.model.topics, func(t *modelTopic) bool {
		return len(t.copies) > 2 && t.copies[2].role == roleWriter && t.copies[2].since >= o.model.commandAt &&
			strings.Contains(why, fmt.Sprintf("%q has moved to a third cluster", t.name))
	})
}

// commitsSlowly reports whether the writer goes on committing records of a topic, counted from before the last produce.
// Behind a throttle's backlog that can take longer than a produce waits.
func (o *operatorRun) commitsSlowly(t *modelTopic, before core.Offset) bool {
	o.sleep(o.Witness.Timeout)
	return o.committed(t) > before
}

// committed sums the high watermarks of a topic at its writer in the pair.
func (o *operatorRun) committed(t *modelTopic) (sum core.Offset) {
	for _, s := range o.world.sites[:2] {
		for index := int32(0); s.serving() != nil && t.copies[s.index].role == roleWriter && index < max(t.partitions(), 1); index++ {
			if status, led := s.serving().cluster.LeaderStatus(core.PartitionID{Topic: t.id, Index: index}); led {
				sum += status.View.HW
			}
		}
	}
	return sum
}

// isOpening reports whether a topic has been handed over to a site, which is about to make it writable.
func isOpening(s *site, t *modelTopic) bool {
	p := s.serving()
	return p != nil && p.newest.Mirrors[t.id].State == image.MirrorStopping
}

// waitsForThirdSite reports whether the writer of a topic has a SYNC destination that it cannot reach.
func (o *operatorRun) waitsForThirdSite(t *modelTopic) bool {
	third := o.world.sites[2]
	writer := t.root(third)
	return writer != nil && !o.model.gateless(t, writer, third) && (o.unreachable(writer, third) || o.world.net.link(writer, third).blind())
}

// watchTrouble keeps noting when a fault was last in effect.
func (w *world) watchTrouble() {
	w.noteTrouble()
	w.after(50*ms, w.watchTrouble)
}

func (w *world) noteTrouble() {
	until := int64(0)
	for _, l := range w.net.links {
		until = max(until, l.hole[0], l.hole[1], l.cutUntil, l.natsDown)
	}
	for _, s := range w.sites {
		if until = max(until, s.stalledUntil); s.serving() == nil || w.faults.running(s.proc) < len(s.volumes) || w.ops.broken[s.index] {
			until = w.now
		}
	}
	if e := w.witness; e != nil {
		until = max(until, e.cutUntil[0], e.cutUntil[1], e.downUntil, e.slowUntil, e.flakyUntil)
	}
	if until >= w.now {
		w.troubleAt = w.now
	}
}
