package sim

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"time"

	"lockstep/protocol/admin"
)

const (
	operatorFaultsEnd = 180 * sec // or with the last step, if that is earlier
	operatorDeadline  = 2400 * sec
	commandTimeout    = 4 * time.Second
	syncPattern       = "app-.*"
)

var operatorRunSettings = map[string]string{
	"authorizer.class.name":               "org.apache.kafka.metadata.authorizer.StandardAuthorizer",
	"super.users":                         "User:ANONYMOUS",
	"log.retention.check.interval.ms":     "1000",
	"log.cleaner.backoff.ms":              "1000",
	"mirror.sync.topic.demote.timeout.ms": "5000",
	"lockstep.switchover.timeout.ms":      "5000",
	"group.consumer.session.timeout.ms":   "15000",
	"listener.security.protocol.map":      "PLAINTEXT:PLAINTEXT,LOGIN:SASL_PLAINTEXT",
	"sasl.enabled.mechanisms":             "SCRAM-SHA-256",
	"lockstep.scram.export.principals":    "User:ANONYMOUS",
}

// Step is one action with its arguments. It is complete, so that it means the same after other steps were left out.
type Step struct {
	Action  string
	Site    int
	Peer    int    `json:",omitempty"`
	Mirror  string `json:",omitempty"`
	Topic   string `json:",omitempty"`
	Variant string `json:",omitempty"`
	Drill   bool   `json:",omitempty"` // after this fault, the operator waits for the writes that "ready" promises
	PauseMs int64  `json:",omitempty"` // before the next step
}

var stepPauses = []int64{0, 20, 150, 150, 600, 600, 1500, 4000} // ms

// playedStep is a step or a remedy with what the operator saw.
type playedStep struct {
	Step
	at    int64
	lines []string
	drawn bool // false for the set-up and the remedies at the end
}

// operatorRun plays a sequence of operator actions, and has the model check every site after each.
type operatorRun struct {
	*host
	*OperatorOptions
	model      *model
	clients    []*client // by site
	admins     []*admin.Client
	backups    []*backup
	down       []bool // the operator has killed the site and not started it
	members    map[memberKey]*groupMember
	broken     []bool // it has failed halfway
	prober     *app   // writes in drills
	running    int    // applications
	played     []playedStep
	finished   bool
	quiet      bool // the applications stop
	paused     bool // they wait
	setUpAt    int64
	attended   bool // since the pair was last ready, something has happened that it need not undo by itself
	recovering bool // the operator only follows advice
	// suspended are the sites whose last status showed suspended cleanup, which their successor inherits.
	suspended siteSet
	// broughtBackTo is the site to which the operator has moved the writes on advice.
	broughtBackTo *site

	dir         string // of the properties files
	lastCommand func() error
	interrupted bool         // by Ctrl-C
	printed     string       // by the last command
	retries     int          // refusals in a row whose advice the operator has followed
	shown       []admin.Tail // the list that the running command consents to
}

func newOperatorRun(w *world) *operatorRun {
	o := &operatorRun{host: w.newHost("operator"), OperatorOptions: w.options.Operator, model: newModel(w),
		backups: make([]*backup, len(w.sites)), down: make([]bool, len(w.sites)), broken: make([]bool, len(w.sites)), members: map[memberKey]*groupMember{}}
	if o.Witness != nil {
		w.witness = &witness{etcd: newEtcd(w, "witness")}
		w.cover(coverWitness)
	}
	for _, s := range w.sites {
		c := newClient(o.host, s)
		o.clients = append(o.clients, c)
		o.admins = append(o.admins, admin.Over(terminal{o, c}, terminal{o, c}.sleep))
		for _, d := range s.volumes {
			d.keepsHistory = true
		}
	}
	return o
}

// play runs the given steps, or draws them if steps is nil.
func (o *operatorRun) play(steps []Step, until int64) {
	w := o.world
	w.watchTrouble()
	o.Go(func() {
		o.setUp()
		r := stream(w.seed, "steps")
		for i := 0; i < len(steps) || steps == nil && i < o.Steps; i++ {
			if steps == nil {
				o.perform(o.drawStep(r))
			} else {
				o.perform(steps[i])
			}
		}
		o.conclude()
		o.finished = true
	})
	for ; !o.finished && w.violation == nil && (until == 0 || w.now < until); w.run(w.now + 200*ms) {
		if w.now > operatorDeadline {
			w.found("I65", "the operator's commands did not end within %d s", operatorDeadline/sec)
		}
	}
}

// setUp protects the first site's topics with a SYNC pattern at every other site.
func (o *operatorRun) setUp() {
	w := o.world
	o.begin(Step{Action: "set up"}, false)
	retry := func(do func() error) {
		for do() != nil {
			o.sleep(300 * ms)
		}
	}
	defer w.faults.suspend()()
	o.sleep(100 * ms)
	for _, d := range w.sites[1:] {
		kind := "--sync"
		if d.index == 2 && o.ThirdType == admin.Async {
			kind = ""
		}
		retry(func() error { return o.follow(d, w.sites[0], kind) })
	}
	if o.Witness != nil {
		retry(func() error { return o.createMirror(w.sites[0], w.sites[1]) })
	}
	for i, setting := range o.Settings {
		retry(func() error { return o.createTopic(w.sites[0], topicNames[i], setting) })
	}
	if o.Local {
		retry(func() error { return o.createTopic(w.sites[0], localTopic, "") })
	}
	if o.transacts() {
		for _, name := range outputTopics {
			retry(func() error { return o.createTopic(w.sites[0], name, "") })
		}
	}
	for deadline := w.now + 5*sec; w.now < deadline && !o.protected(w.sites[1]); {
		o.sleep(200 * ms)
	}
	if o.Witness != nil {
		if why := o.awaitReady(operatorFaultsEnd + recoveryTime); why != "" {
			w.found(ruleAutomatic, "the new pair is not ready: %s", why)
		}
		o.model.watchService(w.now)
	}
	for _, name := range topicNames[:o.Topics] {
		_ = o.write(w.sites[0], name, 3) // a fault may refuse it
	}
	o.prober = o.newApp("prober")
	o.prober.host = o.host
	for _, c := range o.prober.clients {
		c.host = o.host
	}
	_ = errors.Join(changePassword(o, w.sites[0], Step{Variant: "first"}), changeACL(o, w.sites[0], Step{Variant: "WRITE"})) // the model allows for an unknown outcome
	if o.Consumer {
		_ = o.consume(w.sites[0], billingGroup, topicNames[0], true)
	}
	o.setUpAt, o.attended, o.lastCommand = w.now, false, nil
	o.model.commandAt = -o.model.grace() // nothing has weakened the protection yet
	o.check()
	o.played[0].lines = []string{fmt.Sprintf("the other sites mirror %s of dc1, which has %q with the settings %q", syncPattern, topicNames[:o.Topics], o.Settings)}
	if o.Consumer {
		o.log("group %s is consuming %s at dc1", billingGroup, topicNames[0])
	}
	if o.Apps != nil {
		o.log("applications: %s", strings.Join(o.Apps, ", "))
	}
	for _, name := range o.Apps {
		o.startApp(name)
	}
	o.wait(600 * ms) // for the first changes to be copied
}

func (o *operatorRun) protected(s *site) bool {
	report, ok := o.inspect(s)
	return ok && report.Verdict == admin.ProtectionFull
}

func (o *operatorRun) begin(s Step, drawn bool) {
	o.played = append(o.played, playedStep{Step: s, at: o.world.now, drawn: drawn})
}

func (o *operatorRun) perform(s Step) {
	if !o.world.options.allows(s) {
		o.world.found("I65", "the replay file has an invalid step: %+v", s)
		return
	}
	actions := o.repertoire()
	i := slices.IndexFunc(actions, func(a action) bool { return a.name == s.Action })
	o.begin(s, true)
	do := actions[i].do
	if s.Drill && o.Witness != nil {
		do = func(o *operatorRun, at *site, s Step) error { return o.drill(actions[i], at, s) }
	}
	err := do(o, o.world.sites[s.Site], s)
	if err != nil && o.played[len(o.played)-1].lines == nil {
		o.world.say("OPERATOR skips %s: %v", s.Action, err)
	}
	if s.PauseMs > 0 {
		o.wait(s.PauseMs * ms)
		o.checkClients()
	}
}

// wait lets time pass, and checks the sites at growing intervals meanwhile.
func (o *operatorRun) wait(d int64) {
	if d >= sec {
		o.log("wait %s", time.Duration(d))
	}
	for end, interval := o.world.now+d, 150*ms; o.world.now < end; interval = min(3*interval, 2*sec) {
		o.sleep(min(interval, end-o.world.now))
		o.check()
	}
}

// log adds a line to the transcript.
func (o *operatorRun) log(format string, args ...any) {
	line, last := fmt.Sprintf(format, args...), &o.played[len(o.played)-1]
	o.world.say("OPERATOR %s", line)
	if !slices.Contains(last.lines, line) {
		last.lines = append(last.lines, line)
	}
}

// command logs what the operator does at a site, and runs it with a timeout.
func (o *operatorRun) command(at *site, text string, timeout time.Duration, do func(context.Context) error) error {
	o.log("%s: %s", at.id, text)
	ctx, cancel := o.env.WithTimeout(context.Background(), timeout)
	defer cancel()
	err := do(ctx)
	if err != nil {
		o.log("    error: %.400s", strings.ReplaceAll(err.Error(), "\n", "; "))
	}
	return err
}

// drawStep draws a few actions by the seed's weights, each with arguments, and prefers those that fit the situation.
func (o *operatorRun) drawStep(r *rand.Rand) Step {
	var chosen Step
	var total float64
	for _, a := range o.repertoire() {
		s := Step{Action: a.name}
		if len(a.variants) > 0 {
			s.Variant = pick(r, a.variants)
		}
		weight := o.Weights[a.name] * a.aim(o, r, &s)
		if o.world.troubleAt > o.world.now-100*ms && slices.Contains(changes, a.name) {
			weight *= 2
		}
		if total += weight; r.Float64()*total < weight {
			chosen = s
		}
	}
	chosen.PauseMs = pick(r, stepPauses)
	chosen.Drill = chance(r, 0.7) && o.Witness != nil && slices.Contains(singleFaults, chosen.Action)
	return chosen
}

func drawnSteps(played []playedStep, until int64) []Step {
	steps := []Step{}
	for _, p := range played {
		if p.drawn && p.at <= until {
			steps = append(steps, p.Step)
		}
	}
	return steps
}

// shrinkSteps leaves out ever shorter runs of steps, until every remaining one is needed. try updates best.
func shrinkSteps(best *Result, try func(Replay) bool) {
	for size := max(len(best.Replay.Steps)/2, 1); size > 0; {
		before := len(best.Replay.Steps)
		for end := before; end > 0; end -= size {
			r := best.Replay
			r.Steps = slices.Delete(slices.Clone(r.Steps), max(end-size, 0), end)
			try(r)
		}
		if size > 1 || len(best.Replay.Steps) == before {
			size /= 2
		}
	}
}

// transcript lists the commands of an operator run and the faults between them.
func transcript(r Result) (lines []string) {
	faults := slices.SortedFunc(slices.Values(r.Plan), func(a, b planned) int { return int(a.At - b.At) })
	for i, p := range r.Played {
		if p.at > r.At {
			break
		}
		if !p.drawn && slices.ContainsFunc(r.Played[:i], func(earlier playedStep) bool { return slices.Equal(earlier.lines, p.lines) }) {
			continue // the same advice with the same result
		}
		for len(faults) > 0 && faults[0].At <= p.at {
			f := pop(&faults)
			lines = append(lines, fmt.Sprintf("%7.2fs  (fault %s)", float64(f.At)/1e9, f.Name))
		}
		if p.Action == actionHeal {
			faults = nil
		}
		when := fmt.Sprintf("%7.2fs", float64(p.at)/1e9)
		for _, line := range p.lines {
			lines, when = append(lines, fmt.Sprintf("%8s  %s", when, line)), ""
		}
	}
	return append(lines, fmt.Sprintf("%7.2fs  %s", float64(r.At)/1e9, r.Violation))
}
