package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/clusterd/daemon"
	"lockstep/protocol/admin"
)

const (
	actionHeal   = "heal"
	notReady     = "failover-not-ready"
	attempts     = 3        // of one remedy
	recoveryTime = 80 * sec // a mirror that was refused over and over waits up to a minute before it asks again
)

var (
	quotedTopic   = regexp.MustCompile(`topic "?((?:__old\.)?app-[\w.-]*\w)`)
	includeFirst  = regexp.MustCompile(`run (--alter .*) there, then --failback`)
	liftThere     = regexp.MustCompile(`run (--alter \S+ \S+ --delete-config \S+) at cluster (\S+)`)
	growFirst     = regexp.MustCompile(`add partitions at the source, cluster (\S+), first`)
	runThereFirst = regexp.MustCompile(`cluster (\S+) (?:has taken it over .*:|responded: .* to keep its records,) run (.*) there first`)
	pairFirst     = regexp.MustCompile(`run (--(?:pair|switchover|stop) .*) at cluster (\S+) first`)
	inCircle      = regexp.MustCompile(`If cluster (\S+) copies them from cluster (\S+), .* instead run (--stop .* --topics (\S+)) at cluster (\S+)`)
	deleteThere   = regexp.MustCompile(`topic "(\S+)" and delete it at cluster (\S+),`)
	recordsBehind = regexp.MustCompile(`([1-9]\d*) records behind`)
	responder     = regexp.MustCompile(`cluster (\S+) responded: `)
	createThere   = regexp.MustCompile(`no topic matches .* create one at cluster (\S+),`)
	freeFirst     = regexp.MustCompile(`keep producers away from cluster (\S+), run (.*) there, and repeat`)
)

// conclude ends all faults and the applications, and demands that the advice leads back to PROTECTED.
func (o *operatorRun) conclude() {
	w := o.world
	o.begin(Step{Action: actionHeal}, false)
	o.log("all faults end")
	w.endFaults()
	_ = o.followAdvice(nil, Step{}) // it reports its own failure
	o.quiet = true
	for deadline := w.now + recoveryTime; o.running > 0 && w.now < deadline; {
		o.sleep(300 * ms)
	}
	o.liftThrottles(false) // the pair ends its transactions behind its own throttle
	o.finishTransactions()
	o.wait(max(o.model.rolesChangedAt, o.model.commandAt, w.troubleAt) + syncTime + 200*ms - w.now)
	o.check()
	for _, f := range o.model.facts {
		f.verified = [3]bool{}
	}
	o.checkClients()
	for _, s := range w.sites {
		s.checkReplays()
	}
}

// followAdvice repairs what has failed, and then does only what the product advises, until every site shows PROTECTED.
func (o *operatorRun) followAdvice(*site, Step) error {
	w := o.world
	defer w.faults.suspend()()
	o.recovering = true
	defer func() { o.recovering, o.paused, o.broughtBackTo = false, false, nil }()
	for _, s := range w.sites[:2] {
		if s.paired() && w.witness.without[s.index] {
			_ = o.restart(s, Step{Variant: "with the witness"}) // it cannot fail
		}
	}
	_ = o.repair(nil, Step{}) // likewise
	tried, advisedAt, cause := map[string]int{}, w.now, ""
	began, startedOver := w.now, false
	for round := int64(0); ; round++ {
		o.sleep(min(300*ms+round*200*ms, 3*sec))
		unheard := slices.ContainsFunc(w.sites, func(s *site) bool { return o.model.unheardLoss(s, w.now) })
		reports := o.check()
		cause = o.model.cause(cause)
		code, why := o.unprotected(reports)
		if why == "" {
			if unheard {
				continue // a site has just lost its data, and the others cannot show that yet
			}
			if code, why = "a writer refuses records", o.unwritable(); why == "" {
				w.cover(coverAdvice)
				return nil
			}
		}
		o.begin(Step{Action: "advice"}, false)
		o.paused = w.now > advisedAt+2*syncTime // a long wait costs less without them
		if o.advance(reports, tried) {
			advisedAt = w.now
		} else if w.now > advisedAt+recoveryTime && !startedOver && o.model.rolesChangedAt > began {
			// A remedy may have been used up before another one moved the writes.
			clear(tried)
			startedOver, advisedAt = true, w.now
		} else if w.now > advisedAt+recoveryTime {
			if o.throttles() > 0 {
				cause = cmp.Or(cause, " with a throttle")
			}
			w.cover(coverAdvice)
			w.found(ruleAdvice+" no way back"+cmp.Or(cause, ": "+code), "the advice has run out, and %s", why)
		}
	}
}

// unprotected says which site does not show PROTECTED, and gives the code of its first problem. No command changes the
// notice of a past gap or of weak acks, or what the operator has chosen not to mirror synchronously.
func (o *operatorRun) unprotected(reports []daemon.Report) (code, why string) {
	for i, report := range reports {
		problems := slices.DeleteFunc(slices.Clone(report.Problems), func(p admin.Problem) bool {
			return p.Severity == "info" || p.Code == "records-skipped" || p.Code == "weak-acks" || p.Code == "mixed-transactions" && o.Local || p.Code == notReady && strings.Contains(p.Reason, admin.OtherMirrorReason)
		})
		exposed := slices.ContainsFunc(o.model.topics, func(t *modelTopic) bool {
			return !slices.Contains([]admin.Protection{"", admin.ProtectionFull, admin.ProtectionDeleted}, report.States[t.id])
		})
		if report.Verdict == "" || exposed || len(problems) > 0 {
			why += fmt.Sprintf("%s shows %q", o.world.sites[i].id, report.Headline)
			for _, p := range report.Problems {
				why += fmt.Sprintf(" [%s %s %v %.200s] ", p.Code, p.Mirror, p.Topics, p.Reason)
			}
		}
		if i := slices.IndexFunc(problems, func(p admin.Problem) bool { return p.Code != notReady }); i >= 0 && (code == "" || code == notReady) {
			code = problems[i].Code
		} else if len(problems) > 0 {
			code = cmp.Or(code, notReady)
		}
	}
	return cmp.Or(code, "no problem is shown"), why
}

// unwritable says which topic refuses a record at its writer.
func (o *operatorRun) unwritable() string {
	for _, t := range o.model.topics {
		for i, c := range t.copies {
			if s := o.world.sites[i]; c.role == roleWriter && o.model.topicAt(s, t.name) == t && !t.isOutput() {
				if err := o.writeOne(context.Background(), o.clients[i], t.name); err != nil {
					return fmt.Sprintf("%s refuses writes to %s: %v", s.id, t.name, err)
				}
			}
		}
	}
	return ""
}

// advance follows one remedy, the least tried first, and reports whether there was one.
func (o *operatorRun) advance(reports []daemon.Report, tried map[string]int) bool {
	var next func() error
	var nextKey string
	rank := 2 * attempts
	for i, report := range reports {
		s := o.world.sites[i]
		for _, p := range report.Problems {
			key := fmt.Sprint(s.id, p.Code, p.Mirror, p.Topics, quotedTopic.FindString(p.Reason))
			own := tried[key]
			if slices.Contains([]string{"stale-copy", "catching-up", "pattern-gap", "moved", "mirror-ended", "destination-silent", "left-behind", "replaced", "released", "mirror-holds-acks", "awaiting-mirror", "no-sync-mirror", "not-gated", "missing", notReady}, p.Code) {
				own += attempts // the remedy of another problem may end these too
			}
			if do := o.remedyFor(s, p); do != nil && tried[key] < attempts && own < rank {
				next, nextKey, rank = do, key, own
			}
		}
	}
	if next != nil {
		tried[nextKey]++
		o.retries = 0
		throttles := o.throttles()
		// The next round shows what is left. A command that times out while a throttled mirror catches up asks to be repeated.
		outcome := fmt.Sprint(next())
		if strings.Contains(outcome, "no broker is reachable") && tried["unreachable"] < 2*attempts { // a site is still starting
			tried[nextKey], tried["unreachable"] = tried[nextKey]-1, tried["unreachable"]+1
		}
		if lag := recordsBehind.FindStringSubmatch(outcome); lag != nil {
			behind, _ := strconv.Atoi(lag[1])
			if least := tried[nextKey+" lag"]; least == 0 || behind < least {
				tried[nextKey], tried[nextKey+" lag"] = tried[nextKey]-1, behind
			}
		}
		if o.throttles() < throttles {
			clear(tried) // commands that timed out are worth repeating now
		}
	}
	return next != nil
}

func (o *operatorRun) throttles() (count int) {
	for _, s := range o.world.sites {
		count += len(slices.DeleteFunc(mirrorsOf(s), func(d mirror.Description) bool { return d.Config["replication.throttled.rate"] == "" }))
	}
	return count
}

func (o *operatorRun) followOneRemedy(at *site, _ Step) error {
	report, _ := o.inspect(at)
	for _, p := range report.Problems {
		if do := o.remedyFor(at, p); do != nil {
			return do()
		}
	}
	return errors.New("the site advises nothing")
}

// remedyFor returns the last remedy of a problem that changes something, or nil. While all sites run, nobody
// fails over or releases a mirror.
func (o *operatorRun) remedyFor(at *site, p admin.Problem) func() error {
	// The operator has chosen not to mirror the local topic.
	if slices.Equal(p.Topics, []string{localTopic}) && p.Code != "unavailable" {
		return nil
	}
	if (p.Code == "unreported" || p.Code == "throttled") && !o.paused { // their remedies are for trouble that lasts
		return nil
	}
	for _, r := range slices.Backward(p.Remedies) {
		text, isMirrors := strings.CutPrefix(strings.Replace(r.Command, ","+localTopic, "", 1), "clusterctl mirrors ")
		line := commandLine(strings.Fields(text))
		emergency := line.has("--failover") && p.Code != "forgotten-takeover" || line.has("--release-sync") && !line.has("--unhold")
		if !isMirrors || line.has("--describe") || line.has("--preview") || emergency && o.recovering {
			continue
		}
		return func() error {
			o.log("%s: status says: %s", at.id, p.Title)
			if p.Code == "stale-copy" {
				return o.followSuccessor(at, p, text)
			}
			err := o.insist(at, strings.Replace(text, " --timeout 30m", "", 1))
			if advice := liftThere.FindStringSubmatch(strings.Join(strings.Fields(o.printed), " ")); advice != nil && p.Code == "mirror-holds-acks" {
				return o.mirrors(o.world.siteNamed(core.ClusterID(advice[2])), advice[1])
			}
			return err
		}
	}
	return o.remedyInReason(at, p)
}

// deletedElsewhere reports whether a standby is advised to delete a topic if the other site has, and that is so.
func (o *operatorRun) deletedElsewhere(at *site, p admin.Problem) bool {
	t, peer := o.model.topicAt(at, p.Topics[0]), o.world.siteNamed(describeMirror(at, p.Mirror).SourceCluster)
	return peer != nil && o.model.topicAt(peer, p.Topics[0]) != t &&
		slices.ContainsFunc(p.Remedies, func(r admin.Remedy) bool { return strings.Contains(r.Command, "topics delete") })
}

// remedyInReason follows the advice that a problem gives in words.
func (o *operatorRun) remedyInReason(at *site, p admin.Problem) func() error {
	var text string
	switch named := quotedTopic.FindStringSubmatch(p.Reason); {
	case p.Code == "unavailable" && strings.Contains(p.Reason, "accept-loss"):
		return func() error { return o.acceptLoss(at, p.Topics[0]) }
	case p.Code == "standby-topic", p.Code == "kept-copy", p.Code == "stranded", p.Code == "left-behind" && o.deletedElsewhere(at, p):
		return func() error { return o.deleteTopic(at, p.Topics[0]) }
	case p.Code == "cleanup-left-suspended":
		return func() error {
			current := at.proc.newest.Topics[at.proc.newest.Names[p.Topics[0]]]
			if current == nil {
				return errNoTopic
			}
			return o.configureTopic(at, Step{Topic: p.Topics[0], Variant: "cleanup.policy=" + cmp.Or(current.Config["cleanup.policy"], "delete")})
		}
	case slices.ContainsFunc(p.Remedies, func(r admin.Remedy) bool { return strings.Contains(r.Text, "add the missing ones") }):
		return func() error {
			t := o.model.topicAt(at, p.Topics[0])
			if t == nil || t.root(at) == nil {
				return errNoTopic
			}
			return o.growTopic(t.root(at), Step{Topic: t.name})
		}
	case p.Code == "offsets-skipped" && o.paused:
		return func() error { return o.deleteOffsetsAtCopy(at, p.Mirror) }
	case p.Code == "acls-failing":
		return func() error { return o.repairACLs(at, p.Mirror) }
	case p.Code == "pattern-gap" && named != nil && strings.Contains(p.Reason, "--alter --exclude"):
		text = "--alter --exclude " + named[1]
	default:
		return nil
	}
	return func() error {
		o.log("status says: %s", p.Reason)
		return o.mirrors(at, text+" --mirror "+p.Mirror)
	}
}

// deleteOffsetsAtCopy acts only if the running consumer has committed at the copy. Any other skipped group stays a failure.
func (o *operatorRun) deleteOffsetsAtCopy(at *site, name string) error {
	skippedFor := func(reason string) bool {
		return o.mirrors(at, "--describe --mirror "+name) == nil && strings.Contains(o.printed, shippingGroup+": the group has "+reason)
	}
	for deadline := o.world.now + recoveryTime; o.world.now < deadline && skippedFor("live members"); {
		o.sleep(5 * sec) // the consumer is paused, and its session must expire
	}
	if !skippedFor("committed a later offset") {
		return nil
	}
	return o.command(at, "groups delete "+shippingGroup, commandTimeout, func(ctx context.Context) error {
		return o.deleteGroup(ctx, o.clients[at.index], shippingGroup)
	})
}

// repairACLs follows docs/security.md: it selects the DENYs too, and creates those again that the site has lost.
func (o *operatorRun) repairACLs(at *site, name string) error {
	d := describeMirror(at, name)
	if d.Config["acls.include"] != "*" {
		return o.mirrors(at, "--alter --set acls.include=* --mirror "+name)
	}
	var err error
	for _, g := range o.model.grants {
		err = errors.Join(err, o.createACLs(at, "acls: deny "+g.user+" WRITE again", g.acls()[:1]))
	}
	return err
}

// followSuccessor stops the copies of a former writer, and mirrors the site that took over.
func (o *operatorRun) followSuccessor(at *site, p admin.Problem, stop string) error {
	described := describeMirror(at, p.Mirror)
	err := o.mirrors(at, stop)
	for _, t := range described.Topics {
		successor := o.world.siteNamed(t.Successor)
		if err != nil || successor == nil || successor == at || !slices.Contains(p.Topics, t.Name) {
			continue
		}
		for deadline := o.world.now + 10*sec; o.world.now < deadline && at.proc.newest.Mirrors[t.Topic].State != image.MirrorStopped; {
			o.sleep(200 * ms)
		}
		name := at.mirrorName(successor)
		if err = o.createMirror(at, successor); err == nil {
			err = o.insist(at, fmt.Sprintf("--start --mirror %s --topics %s --sync", name, t.Name))
		}
	}
	return err
}
