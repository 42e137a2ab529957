package control

import (
	"cmp"
	"fmt"
	"log/slog"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
)

func (c *Plane) spawnRegistration() {
	c.registration = spawn(c, shell.Spec[registration.State, registration.Command, registration.Event, registration.Effect]{
		ID: "registration", Machine: namedAs(registration.IncrementalMachine(), string(c.ID())), Level: slog.LevelDebug, Tick: registration.Tick{},
		Timer:   func(f registration.Effect) (int64, bool) { t, ok := f.(registration.ArmTimer); return t.At, ok },
		Perform: c.performRegistration,
		Compact: registration.MergePublications,
		Observe: func(ev registration.Event) {
			c.logRegistration(ev)
			c.warnOfRegistration(ev)
		},
		Started: afterPanic[registration.State](func() { c.resumeRegistration(c.Newest()) }),
	})
}

func (c *Plane) resumeRegistration(img *image.Image) {
	resume := registration.Resume{Topics: []core.TopicID{}, Patience: c.patience(), Lease: c.lease(), Promise: c.config.PromiseRelease}
	for id := range shell.Entries(c.Env(), img.Topics) {
		resume.Topics = append(resume.Topics, id)
	}
	c.registration.Tell(resume)
}

// patience is how long a switchover may keep producers waiting, in ns.
func (c *Plane) patience() int64 { return c.config.SwitchoverMs * 1e6 }

// lease is how long a release that waits for the claim lease withholds acks, in ns.
func (c *Plane) lease() int64 {
	return cmp.Or(max(c.config.Mirrors.LeaseMs, 0), mirror.DefaultLeaseMs) * 1e6
}

// ToRegistration addresses the registrations of this source cluster. The state of the topics is filled in.
func (c *Plane) ToRegistration() shell.Target[registration.Command] {
	return shell.Route[registration.Command]{System: c.system, Send: func(ref core.RequestID, cmd registration.Command, reply func(any)) {
		c.registration.AskAs(ref, c.withSource(cmd), reply)
	}}
}

// Report implements seam.Control.
func (c Server) Report(cmd registration.Command) {
	// A deletion that was accepted just before the fence must win, or the topic would open at the other site (X27).
	if fenced, ok := cmd.(registration.ReportFenced); ok && c.isDeleted(fenced.ID.Topic) {
		return
	}
	c.registration.Tell(c.withSource(cmd))
}

// Registrations are the durable registrations, against which evidence, sync fetches and floors are checked.
func (c *View) Registrations() registration.Ledger { return *c.shared.Load().Ledger }

// CanGate reports whether mirrors are admitted to gate acknowledgements of this cluster.
func (c *View) CanGate() bool {
	img := c.Newest()
	return !c.config.NoGating && img.Feature("mirror.version") > 0 && img.Feature("mirror.sync.version") > 0
}

func (c *Plane) withSource(cmd registration.Command) registration.Command {
	switch r := cmd.(type) {
	case registration.RegisterTopic:
		r.Source = c.source(r.Topic)
		return r
	case registration.UnregisterTopic:
		r.Source = c.source(r.Topic)
		return r
	case registration.ReleaseMirror:
		r.Lease, r.Awaited = c.lease(), c.awaitedBy(r.Mirror)
		return r
	case registration.RegisterPatterns:
		return c.withTopics(r)
	case registration.SupersedeTopic:
		r.Source, r.Patience, r.FeatureLevel = c.source(r.Topic), c.patience(), c.Newest().FeatureLevel
		return r
	default:
		return cmd
	}
}

func (c *Plane) source(id core.TopicID) registration.Source {
	img := c.Newest()
	t, known := img.Topic(id)
	if !known {
		return registration.Source{}
	}
	s := registration.Source{Known: true, Name: t.Name, Partitions: int32(len(t.Partitions)), Mirrored: orders.Role(img, id) != partition.Writable,
		Unsynced: c.config.Mirrors.Unsynced, ProvenOnly: t.Config[mirror.MinClassSetting] == mirror.ClassProven.Setting()}
	if m, mirrored := img.Mirrors[id]; mirrored && !s.Mirrored {
		s.Era = m.Era
	}
	for _, gate := range img.Sync[id].Gates {
		if img.Contact == image.Isolated && img.PatternsOf(gate.Key).Witnessed {
			s.IsolatedFrom = gate.Key.Cluster
		}
	}
	return s
}

func (c *Plane) performRegistration(f registration.Effect) {
	switch e := f.(type) {
	case registration.Publish:
		Server{c}.Publish(e.Facts)
		c.nameOpenTransactions(e.Facts)
	case registration.PublishLedger:
		c.share(nil, func(s *Shared) { s.Ledger = &e.Ledger })
	case registration.ChangeLedger:
		c.share(nil, func(s *Shared) { s.Ledger = new(s.Ledger.With(e)) })
	case registration.NotifyReleased:
		c.attached(func(o *outside) { o.Released(e.Key, e.Number, e.Topics) })
	case registration.NoteRelease:
		c.registration.Tell(registration.ReleasePublished{Key: e.Key, Number: e.Number, Lease: c.lease()})
	case registration.NotifyLifted:
		c.attached(func(o *outside) { o.Lifted(e.Key, e.Topics) })
	case registration.ArmTimer, registration.BeatBegun, registration.Described, registration.ErasKept, registration.PatternsAnswered, registration.RebindAnswered, registration.RegisterAnswered, registration.ReleaseAnswered, registration.SupersedeAnswered, registration.UnregisterAnswered:
		panic(fmt.Sprintf("control: %T is routed by the shell", f))
	default:
		panic(fmt.Sprintf("control: unknown registration effect %T", f))
	}
}
