package fetcher

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// Nothing that changes the source leaves this process until the source has admitted it: no floor, no pattern and no
// command. A backup of the site that runs beside the site itself is refused, and so changes nothing there (C16).

// commandsKeepHeartbeat is how long a mirror without topics stays admitted after its last command.
const commandsKeepHeartbeat = 30 * time.Second

// verdict is what the source has said of this process.
type verdict struct {
	admitted, refused bool
	doubtful          bool             // the connection that brought the admission has ended
	problem           string           // why it is not admitted, if that is known
	holder            core.Incarnation // the admitted run, after a refusal
}

// admission shares the verdict between the heartbeat, the mirror's goroutine and the senders of commands.
type admission struct {
	mu      sync.Mutex
	now     verdict
	changed chan struct{} // nil while nobody waits
}

func (a *admission) get() (verdict, <-chan struct{}) {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed == nil {
		a.changed = make(chan struct{})
	}
	return a.now, a.changed
}

// set reports whether the verdict is news.
func (a *admission) set(v verdict) bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if a.changed != nil {
		close(a.changed)
	}
	news := a.now != v
	a.now, a.changed = v, nil
	return news
}

// commandWaits tells the mirror's goroutine that a command needs the heartbeat.
type commandWaits struct{}

// AwaitAdmission returns nil once this process may send the commands of a mirror. It fails as soon as the source refuses
// that or cannot be asked.
func (f *Fetchers) AwaitAdmission(ctx context.Context, name core.MirrorName, config map[string]string) error {
	if !f.needsAdmission() {
		return nil
	}
	if f.run(name) == nil {
		f.tell(name, config, commandWaits{}, false)
	}
	m := f.run(name)
	if m == nil {
		return unsent{errors.New("the process is stopping")}
	}
	m.inbox.put(commandWaits{})
	for {
		switch v, changed := m.admission.get(); {
		case v.admitted:
			return nil
		case v.problem != "":
			return unsent{errors.New(v.problem)}
		case m.env.Wait(changed, ctx.Done()) != 0:
			return unsent{ctx.Err()}
		}
	}
}

// Refusal says why the source of a mirror refuses this copy of the site, or is "" if it does not.
func (f *Fetchers) Refusal(name core.MirrorName) string {
	if m := f.run(name); m != nil {
		if v, _ := m.admission.get(); v.refused {
			return v.problem
		}
	}
	return ""
}

func (f *Fetchers) needsAdmission() bool {
	if f.options.Run == nil || !actOnlyIfAdmitted {
		return false
	}
	_, supported := f.options.Run.RunID()
	return supported
}

// followAdmission keeps the heartbeat running while it is needed, and reports whether the verdict has changed.
func (m *mirrorRun) followAdmission() (changed bool) {
	v := verdict{admitted: true}
	if m.all.needsAdmission() {
		m.idle.Store(!m.busy())
		m.keepHeartbeat(m.config.Bootstrap != "" && (m.busy() || m.watch.Unconfirmed || m.env.Since(m.commandAt) < commandsKeepHeartbeat))
		v, _ = m.admission.get()
	} else {
		m.admission.set(v) // it holds until the source says otherwise
	}
	before := m.verdict
	if m.verdict = v; v.refused && !before.refused {
		m.log.Error("the source refuses this copy of the site", "reason", v.problem)
	}
	if v.admitted != before.admitted || v.refused != before.refused {
		for topic, t := range shell.Entries(m.env, m.topics) {
			m.changed[topic] = max(m.changed[topic], t.Partitions)
		}
	}
	if m.lookDeferred && m.mayCompareTopics() {
		m.lookDeferred, m.wanted = false, true
	}
	return v != before
}

// mayCompareTopics reports whether the source's list of topics may start and orphan copies. A source that refuses this
// copy may belong to another pair with the same names, so a mirror with SYNC topics waits for its verdict.
func (m *mirrorRun) mayCompareTopics() bool {
	if v, _ := m.admission.get(); v.admitted && !v.doubtful || !m.all.needsAdmission() || !refusedCopyKeepsItsTopics {
		return true
	}
	for _, t := range shell.Entries(m.env, m.topics) {
		if t.WantsSync || t.Mode == mirror.FetchSync {
			return false
		}
	}
	return true
}

// mayFetch reports whether the verdict allows a topic's fetches. Those of an ASYNC topic are a consumer's.
func (m *mirrorRun) mayFetch(t mirror.FetchTopic) bool {
	return m.verdict.admitted || t.Mode != mirror.FetchSync && (!m.verdict.refused || !t.WantsSync)
}

// reportAdmission shows why topics are not fetched.
func (m *mirrorRun) reportAdmission() {
	if m.verdict.problem == "" {
		return
	}
	code := perr.BrokerNotAvailable
	if m.verdict.refused {
		code = perr.InvalidClusterMirrorState
	}
	m.fail(code, m.verdict.problem, func(t mirror.FetchTopic) bool { return !m.mayFetch(t) })
}

func (m *mirrorRun) refusalText(holder string) string {
	if holder != "" {
		holder = fmt.Sprintf(" from %.100q", holder)
	}
	return fmt.Sprintf("the source refuses this copy of cluster %s, because another one was already running and connected%s: "+
		"stop one of them, and restart this one if it is the one to keep", m.home().ID(), holder)
}
