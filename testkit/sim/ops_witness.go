package sim

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core/orders"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/protocol/admin"
)

const (
	// witnessShare divides the seeds that have a witness.
	witnessShare = 2
	drillOutage  = 15 * sec
	allLinks     = "sites,dc1,dc2"
)

// WitnessOptions are those of an operator run in which the first two sites have a witness.
type WitnessOptions struct {
	Timeout int64 // ns
}

var witnessActions = []action{
	{"links", 6, linkStates(), aimAtReadyPair, (*operatorRun).setLinks},
	{"lose-site", 6, []string{"kill", "kill", "silence"}, aimAtReadyPair, (*operatorRun).loseSite},
	{"pause-site", 2, []string{"1s", "2500ms", "6s"}, aimAtPairSite, (*operatorRun).pauseController},
	{"depose", 4, nil, aimAtController, (*operatorRun).deposeController},
	{"clock-jump", 0.5, nil, aimAtPairSite, (*operatorRun).jumpClock},
	{"upset-witness", 2, []string{"down", "slow", "flaky", "empty", "empty"}, aimAtPairSite, (*operatorRun).upsetWitness},
	{"other-pair", 1.5, []string{"", "after a release and a kill"}, aimAtPairSite, (*operatorRun).shareWitness},
	{"back-up-witness", 1.5, nil, aimAtPairSite, (*operatorRun).backUpWitness},
	{"restore-witness", 3, nil, aimAtWitnessBackup, (*operatorRun).restoreWitness},
	{"duel", 2, []string{"", "", "after a cut", "after a cut", "--force"}, aimAtPairCopy, (*operatorRun).duel},
	{"force-failover", 0.3, []string{"--force"}, aimAtFailover, mirrorCommand("--failover")},
	{"restart", 1, []string{"without the witness", "with the witness"}, aimAtPairSite, (*operatorRun).restart},
	{"suspend-failover", 1, []string{"", "--resume-failover"}, aimAtReadyPair, (*operatorRun).suspendFailover},
}

func (o *Options) drawWitness(seed uint64) {
	if seed%witnessShare != 0 {
		return
	}
	r, op := stream(seed, "options/witness"), o.Operator
	op.Witness = &WitnessOptions{Timeout: pick(r, []int64{2 * sec, 3 * sec})}
	op.Weights["repair"], op.Weights["break-site"] = 15, 4*op.Weights["break-site"]
	for _, a := range witnessActions {
		op.Weights[a.name] = a.weight * pick(r, []float64{0.3, 1, 1, 3})
	}
}

// repertoire lists the actions of this run.
func (o *OperatorOptions) repertoire() []action {
	if o.Witness == nil {
		return actions
	}
	return slices.Concat(actions, witnessActions)
}

// linkStates are the eight combinations of the three links, each as the list of those that are down.
func linkStates() (list []string) {
	for _, down := range []string{"none", "sites", "dc1", "dc2", "sites,dc1", "sites,dc2", "dc1,dc2", allLinks} {
		for _, how := range []string{"silent", "reset"} {
			list = append(list, down+" "+how)
		}
	}
	return list
}

func aimAtPairSite(o *operatorRun, r *rand.Rand, s *Step) float64 {
	s.Site = r.IntN(2)
	return fitIf(!o.down[s.Site])
}

// aimAtReadyPair prefers a pair that can still fail over.
func aimAtReadyPair(o *operatorRun, r *rand.Rand, s *Step) float64 {
	fit := aimAtPairSite(o, r, s)
	if source, _ := o.world.sites[s.Site].automaticFailover(); source == nil {
		return 0.3 * fit
	}
	return 1.5 * fit
}

func aimAtController(o *operatorRun, r *rand.Rand, s *Step) float64 {
	if fit := aimAtPairSite(o, r, s); o.world.sites[s.Site].multiNode() {
		return fit
	}
	return 0
}

func aimAtWitnessBackup(o *operatorRun, _ *rand.Rand, _ *Step) float64 {
	switch {
	case o.world.witness.restore == nil:
		return 0
	case o.connected():
		return 0.3
	}
	return 3
}

func aimAtPairCopy(o *operatorRun, r *rand.Rand, s *Step) float64 {
	return best(r, s, func(offer func(Step, float64)) {
		for i, d := range o.world.sites[:2] {
			offer(Step{Action: s.Action, Variant: s.Variant, Site: i}, fitIf(!o.down[i] && slices.ContainsFunc(describeMirror(d, pairMirror).Topics, copying)))
		}
	})
}

// connected reports whether the two sites of the pair can reach each other.
func (o *operatorRun) connected() bool {
	l := o.world.net.links[0]
	return !l.blind() && l.cutUntil <= o.world.now
}

// cutLinks replaces the state of the three links. A site's name stands for its link to the witness.
func (o *operatorRun) cutLinks(down []string, silent bool) {
	w, l := o.world, o.world.net.links[0]
	until := w.now + drillOutage
	w.troubleAt = w.now
	l.hole, l.cutUntil, l.natsDown = [2]int64{}, 0, min(l.natsDown, w.now+500*ms)
	w.witness.cutUntil, w.witness.silent = [2]int64{}, silent
	for _, s := range w.sites[:2] {
		if slices.Contains(down, string(s.id)) {
			w.witness.cutUntil[s.index] = until
		}
	}
	switch {
	case !slices.Contains(down, "sites"):
	case silent:
		l.hole = [2]int64{until, until}
	default:
		l.cut(until)
	}
}

// setLinks cuts some links and repairs the others.
func (o *operatorRun) setLinks(_ *site, s Step) error {
	down, how, _ := strings.Cut(s.Variant, " ")
	o.log("links that are down (%s): %s", how, down)
	o.cutLinks(strings.Split(down, ","), how == "silent")
	return nil
}

func (o *operatorRun) loseSite(at *site, s Step) error {
	if s.Variant == "kill" {
		return o.killSite(at, s)
	}
	o.log("%s: all its links go silent", at.id)
	o.cutLinks([]string{"sites", string(at.id)}, true)
	return nil
}

func (o *operatorRun) pauseController(at *site, s Step) error {
	d, err := time.ParseDuration(s.Variant)
	o.log("%s: paused for %s", at.proc.machine.name, d)
	at.proc.machine.pause(int64(d))
	return err
}

// deposeController cuts the controller off from its own site. It still reaches the witness.
func (o *operatorRun) deposeController(at *site, _ Step) error {
	if !at.multiNode() {
		return errors.New("the site has only one process")
	}
	o.log("%s: cut off from its site", at.proc.machine.name)
	at.proc.machine.isolate(linkOutage)
	return nil
}

func (o *operatorRun) jumpClock(at *site, _ Step) error {
	o.log("%s: the clock jumps ahead by a minute", at.id)
	o.model.checkLogs()
	for _, m := range at.machines {
		m.offset += 60_000
	}
	return nil
}

func (o *operatorRun) upsetWitness(_ *site, s Step) error {
	w, until := o.world.witness, o.world.now+linkOutage
	o.log("the witness is %s", s.Variant)
	o.world.troubleAt = o.world.now
	switch s.Variant {
	case "down":
		w.downUntil = until
	case "slow":
		w.slowUntil = until
	case "flaky":
		w.flakyUntil = until
	default:
		w.wipe()
	}
	return nil
}

// shareWitness runs the namesake of a site from another pair for a moment. Like an older release, it overwrites the
// site's entry whatever that holds, and says that it waits for its standby (V17).
func (o *operatorRun) shareWitness(at *site, s Step) error {
	if s.Variant != "" && o.mirrors(at, "--release-sync --hold --mirror "+pairMirror) == nil {
		o.wait(sec)
		_ = o.killSite(at, s)
	}
	o.log("%s of another pair writes to the witness", at.id)
	o.attended, o.world.troubleAt = true, o.world.now
	store, key := o.world.witness.Store, fmt.Sprintf("%s/%s/%s", pairMirror, at.id, at.partner().id)
	found, err := store.Txn(context.Background(), journal.Txn{Gets: []journal.Get{{Range: journal.SingleKey(key)}}})
	var entry orders.WitnessEntry
	if err != nil || len(found.Gets[0]) == 0 || json.Unmarshal(found.Gets[0][0].Value, &entry) != nil {
		return errors.Join(errors.New("the site has no entry"), err)
	}
	entry.Run, entry.Site, entry.Peer, entry.Source.Alone = o.env.RandomText(), "staging", "its peer", false
	for range 3 {
		entry.Beat++
		value, _ := json.Marshal(entry) // it has just been decoded
		_, err = store.Txn(context.Background(), journal.Txn{Puts: []journal.Put{{Key: key, Value: value}}})
		o.sleep(300 * ms)
	}
	o.wait(o.Witness.Timeout + 2*sec)
	return err
}

func (o *operatorRun) backUpWitness(*site, Step) error {
	o.log("back up the witness")
	w := o.world.witness
	w.restore, w.backupAt = w.Store.Backup(), o.world.now
	o.wait(700 * ms)
	return nil
}

func (o *operatorRun) restoreWitness(*site, Step) error {
	w := o.world.witness
	if w.restore == nil {
		return errNoBackup
	}
	o.log("restore the witness from its backup")
	o.model.restoresWitness()
	w.restore()
	o.attended, o.world.troubleAt = true, o.world.now
	o.wait(2 * sec)
	return nil
}

// duel has one operator fail over at a site while another releases the mirror at its source.
func (o *operatorRun) duel(at *site, s Step) error {
	if s.Variant == "after a cut" {
		o.cut(at, at.partner())
		s.Variant = ""
	}
	var operators shell.Group
	var errs [2]error
	for i, one := range []struct {
		at   *site
		verb string
	}{{at, "--failover"}, {at.partner(), "--release-sync"}} {
		operators.Go(o.env, func() {
			o.sleep(within(o.random, 0, 5*ms))
			errs[i] = o.mirrors(one.at, fmt.Sprintf("%s --mirror %s %s", one.verb, pairMirror, s.Variant))
		})
	}
	operators.Wait(o.env)
	o.wait(sec)
	if errs[0] == nil {
		return nil
	}
	return errs[1]
}

func (o *operatorRun) restart(at *site, s Step) error {
	o.log("%s: kill -9, restart %s", at.id, s.Variant)
	o.kill(at)
	o.world.witness.without[at.index] = s.Variant == "without the witness"
	o.attended = o.attended || o.world.witness.without[at.index]
	return o.startSite(at, Step{})
}

// suspendFailover takes a site of a ready pair away for maintenance. Nothing may be decided until the suspension ends,
// by itself or at the other site.
func (o *operatorRun) suspendFailover(at *site, s Step) error {
	w, other := o.world, at.partner()
	source, _ := other.automaticFailover()
	length := 2*o.Witness.Timeout + 4*sec
	// The command names an instant by the operator's clock, and each site compares that with its own.
	until := o.env.Now().UnixMilli() + length/ms
	left := func() int64 { return (until - other.proc.Now().UnixMilli()) * ms }
	if err := o.mirrors(at, fmt.Sprint("--suspend-failover ", time.Duration(length))); err != nil || source == nil {
		return err
	}
	defer w.faults.suspend()()
	o.sleep(sec)
	if _, reason := other.automaticFailover(); !strings.Contains(reason, admin.SuspendedReason) || w.troubleAt > w.now-2*statusDelay {
		return nil
	}
	began := w.now
	_ = o.killSite(at, s) // it cannot fail
	o.sleep(max(min(2*o.Witness.Timeout, left()-100*ms), 0))
	if max(o.model.sites[at.index].takenOverAt, o.model.sites[other.index].releasedAt) > began {
		w.fail(ruleAutomatic+" a decision during a suspension", "%s has decided although automatic failover is suspended", other.id)
	}
	if s.Variant == "" {
		o.sleep(max(left(), 0))
	} else if err := o.mirrors(other, s.Variant); err != nil {
		return err
	}
	o.sleep(statusDelay)
	if _, reason := other.automaticFailover(); strings.Contains(reason, admin.SuspendedReason) {
		w.fail(ruleAutomatic+" a suspension does not end", "%s says: %s", other.id, reason)
	}
	return nil
}
