package site

import (
	"context"
	"fmt"
	"maps"
	"sync"
	"sync/atomic"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/internal/control"
	"lockstep/actors/internal/controllog"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

const (
	drainTimeout = 250 * time.Millisecond
	fenceRetry   = 100 * time.Millisecond
)

// term is one period as controller. Its actors apply events before they are durable, so none of its state is reused.
type term struct {
	site     *Site
	number   int64
	log      *controllog.Term
	plane    control.Server
	feed     feed
	inFlight atomic.Int64 // requests that a resignation waits for

	fencing sync.Mutex               // orders registrations and member lists in the controller's mailbox
	members map[core.ReplicaID]int64 // as last sent to the controller
}

func (s *Site) runCampaign(ctx context.Context) {
	for ctx.Err() == nil {
		log, err := s.Membership.Campaign(ctx)
		if err != nil {
			return // the node is leaving
		}
		s.hosting.Store(true)
		t := &term{site: s, number: log.Number(), log: log, feed: feed{site: s, term: log.Number()}}
		if err := t.begin(ctx); err == nil {
			t.serve(ctx)
		} else if ctx.Err() == nil && log.Err() == nil {
			s.log.Error("cannot start the control plane; resigning", "term", t.number, "err", err)
			s.Env().WaitFor(time.Second, ctx.Done())
		}
		t.discard()
		s.hosting.Store(false)
	}
}

func (t *term) newPlane() (err error) {
	s, config := t.site, t.site.config.Control
	config.Log, config.Term, config.Ended, config.Changed = t.log, t.number, t.log.Done(), t.changed
	if versionsGrowAcrossTerms {
		config.FirstVersion = t.number << 32
	}
	if s.config.WrapLog != nil {
		config.Log, err = s.config.WrapLog(t.log)
	}
	t.plane = control.NewTerm(s.system, hosts{s, t.number}, config)
	return err
}

// begin replays the control log. Nodes hear nothing until the image is complete, because they would drop the replicas
// and gates that a partial one lacks.
func (t *term) begin(ctx context.Context) error {
	s := t.site
	defer s.Env().OnDone(ctx, t.resign)() // appends wait for as long as etcd is full
	if err := t.newPlane(); err != nil {
		return err
	}
	if !sendOnlyCompleteImages {
		t.feed.start(t.plane.Shared())
	}
	view, _ := s.Membership.View()
	t.members = epochs(view)
	return t.plane.Begin(controller.BeginTerm{Cluster: s.ID(), Incarnation: s.config.Boot, Defaults: s.config.Defaults,
		Controller: s.id, Term: int32(t.number), Members: t.members, Met: s.Mesh.MetPeers()})
}

func (t *term) serve(ctx context.Context) {
	s := t.site
	s.log.Info("this node is now the controller", "term", t.number)
	s.term.Store(t)
	t.plane.WithShared(t.feed.start)
	s.config.Hooks.Begin()
	for {
		_, changed := s.Membership.View()
		t.fenceNodes()
		if s.Env().Wait(changed, t.log.Done(), ctx.Done()) != 0 {
			break
		}
	}
	s.term.Store(nil)
	s.poll(drainTimeout, t.log.Done(), func() bool { return t.inFlight.Load() == 0 })
	if err := t.log.Err(); err != nil {
		s.log.Warn("controller term ended", "term", t.number, "reason", err)
	} else {
		s.log.Info("handing over the controller role", "term", t.number)
	}
}

func (t *term) resign() {
	if err := t.log.Close(); err != nil {
		t.site.log.Debug("term ended without a clean resignation", "term", t.number, "err", err)
	}
}

// discard stops the services last, so that no effect of the term reaches one that has ended.
func (t *term) discard() {
	t.feed.stop()
	t.resign()
	t.plane.Close(func() {})
	t.site.config.Hooks.End()
	t.site.statuses.clear()
}

func (t *term) changed(now control.Shared, facts []image.Fact) {
	t.feed.publish(now, facts)
	for _, fact := range facts {
		if removed, ok := fact.(image.NodeRemoved); ok {
			t.log.ForgetNode(removed.ID)
		}
	}
}

// fenceNodes tells the controller which leases still exist.
func (t *term) fenceNodes() {
	t.fencing.Lock()
	defer t.fencing.Unlock()
	view, _ := t.site.Membership.View()
	if now := epochs(view); !maps.Equal(now, t.members) {
		t.members = now
		shell.Ask(t.plane.ToController(), controller.FenceNodes{Members: now, Met: t.site.Mesh.MetPeers()}, func(_ controller.Done, failed *shell.Failed) {
			if failed != nil && t.log.Err() == nil {
				t.site.Env().AfterFunc(fenceRetry, t.fenceAgain)
			}
		})
	}
}

func (t *term) fenceAgain() {
	t.fencing.Lock()
	t.members = nil
	t.fencing.Unlock()
	t.fenceNodes()
}

// registerNode refuses a registration under a lease that has ended, because nothing would fence that node again.
func (t *term) registerNode(ref core.RequestID, cmd controller.RegisterNode, reply func(any)) {
	t.fenceNodes()
	t.fencing.Lock()
	current := t.members[cmd.Broker.ID] == cmd.Node.Epoch
	if current {
		cmd.MetPrevious = t.site.Mesh.Met(t.plane.Newest().Nodes[cmd.Broker.ID].Boot)
		t.plane.AskController(ref, cmd, func(answer any) {
			if done, ok := answer.(controller.Done); ok && done.Code != perr.None {
				t.forgetRefused(cmd.Broker.ID)
			}
			reply(answer)
		})
	}
	t.fencing.Unlock()
	if !current {
		reply(shell.Failed{Code: perr.BrokerNotAvailable, Text: fmt.Sprintf("the controller sees no lease of node %d with epoch %d", cmd.Broker.ID, cmd.Node.Epoch)})
	}
}

// forgetRefused keeps a rebuild of etcd from waiting for a node that copied the control log but was not let in.
func (t *term) forgetRefused(id core.ReplicaID) {
	if _, known := t.plane.Newest().Nodes[id]; !known && id != t.site.id {
		t.log.ForgetNode(id)
	}
}

// confirm calls done once etcd has confirmed the term, and all that was published before is on its way to every node.
func (t *term) confirm(done func(error)) {
	if !confirmTermBeforeReply {
		done(nil)
		return
	}
	t.log.Barrier(func(_ int64, err error) {
		if err == nil {
			err = t.feed.flush()
		}
		done(err)
	})
}

// leased is the cheap alternative to confirm: no successor is elected while this node's lease is valid.
func (t *term) leased() bool {
	return t.site.Membership.LeaseValid(t.site.Env().Now()) && t.log.Err() == nil
}

// Attach sets this node's fetchers and bus. Every term that it hosts uses them too.
func (s *Site) Attach(fetchers control.Fetchers, bus control.Bus) {
	s.SetOutside(fetchers, bus)
	s.config.Hooks.AddService(func(context.Context) {
		if t := s.term.Load(); t != nil {
			t.plane.Attach(fetchers, bus)
		}
	})
}

// Snapshot asks the control actors for snapshots if they run here.
func (s *Site) Snapshot() {
	if t := s.term.Load(); t != nil {
		t.plane.Snapshot()
	}
}

// CheckMirrorLimit checks only on the controller, which does so again when it creates the mirror.
func (s *Site) CheckMirrorLimit(name core.MirrorName) error {
	if t := s.term.Load(); t != nil {
		return t.plane.CheckMirrorLimit(name)
	}
	return nil
}
