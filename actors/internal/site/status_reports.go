package site

import (
	"context"
	"errors"
	"maps"
	"sync"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/mesh"
	"lockstep/actors/internal/seam"
	"lockstep/actors/shell"
)

const statusInterval = 200 * time.Millisecond

var (
	reportStatuses  = mesh.Message[statusReport]{Name: "status.report", Lane: mesh.Control}
	refreshStatuses = mesh.Method[struct{}, struct{}]{Name: "status.refresh", Lane: mesh.Control}
)

type statusReport struct {
	Whole       bool  // replaces all earlier reports
	SentAt      int64 // on the sender's monotonic clock
	Full        bool
	Replicas    []replicaStatus
	ProducerIDs map[int32]int64 // see seam.Control.SawProducerIDs
}

// replicaStatus has no view if the replica is gone.
type replicaStatus struct {
	ID     core.PartitionID
	Status seam.Status
}

// reporter tracks what the controller has not yet been told.
type reporter struct {
	mu          sync.Mutex
	changed     map[core.PartitionID]struct{}
	producerIDs map[int32]int64

	sending sync.Mutex // held from reading statuses to queuing them, so that an older one never follows a newer one
	session *session   // of the last report
	full    bool       // in the last report
}

func put[K comparable, V any](m *map[K]V, key K, value V) {
	if *m == nil {
		*m = map[K]V{}
	}
	(*m)[key] = value
}

func (r *reporter) mark(id core.PartitionID) {
	r.mu.Lock()
	defer r.mu.Unlock()
	put(&r.changed, id, struct{}{})
}

func (r *reporter) take() (changed map[core.PartitionID]struct{}, producerIDs map[int32]int64) {
	r.mu.Lock()
	defer r.mu.Unlock()
	changed, r.changed = r.changed, nil
	return changed, maps.Clone(r.producerIDs)
}

// SawProducerIDs implements seam.Control. The ids travel with every status report.
func (s *Site) SawProducerIDs(highest map[int32]int64) {
	r := &s.reporter
	r.mu.Lock()
	defer r.mu.Unlock()
	for prefix, id := range highest {
		put(&r.producerIDs, prefix, max(r.producerIDs[prefix], id))
	}
}

func (s *Site) reportStatuses(ctx context.Context) {
	for s.Env().WaitFor(statusInterval, ctx.Done()) == shell.TimedOut {
		s.pushStatuses()
	}
}

// pushStatuses sends the controller what has changed, or everything if the session is new.
func (s *Site) pushStatuses() {
	r := &s.reporter
	r.sending.Lock()
	defer r.sending.Unlock()
	changed, producerIDs := r.take()
	current := s.session.Load()
	report := statusReport{Whole: current != r.session, Full: s.Node.Full(), ProducerIDs: producerIDs}
	if current != nil && (report.Whole || report.Full != r.full || len(changed) > 0) {
		r.session, r.full = current, report.Full
		s.sendStatuses(current.controller, report, changed)
	}
}

// sendStatuses needs s.reporter.sending.
func (s *Site) sendStatuses(to core.ReplicaID, report statusReport, ids map[core.PartitionID]struct{}) {
	if to == s.id {
		ids = nil // local replicas are read directly
	} else if report.Whole {
		for _, replica := range s.Node.Replicas() {
			put(&ids, replica.ID(), struct{}{})
		}
	}
	for id := range shell.Entries(s.Env(), ids) {
		status, running := s.Node.Status(id)
		if running && len(status.View.Txns.Aborted) > 0 { // the list grows with the log, and only fetches need it
			status.View = new(*status.View)
			status.View.Txns.Aborted = nil
		}
		report.Replicas = append(report.Replicas, replicaStatus{id, status})
	}
	report.SentAt = s.Now().Mono
	reportStatuses.Send(s.Mesh, to, report)
}

func (s *Site) handleStatuses() {
	reportStatuses.Handle(s.Mesh, func(from core.ReplicaID, report statusReport) {
		s.statuses.store(from, report, s.Now().Mono)
		if t := s.term.Load(); t != nil {
			t.plane.SawProducerIDs(report.ProducerIDs)
		}
	})
	refreshStatuses.Serve(s.Mesh, func(_ context.Context, from core.ReplicaID, _ struct{}) (struct{}, error) {
		if current := s.session.Load(); current != nil && current.controller == from {
			s.pushStatuses()
		} else {
			s.reporter.sending.Lock()
			defer s.reporter.sending.Unlock()
			s.sendStatuses(from, statusReport{Whole: true, Full: s.Node.Full()}, nil)
		}
		return struct{}{}, nil
	})
}

// RefreshStatuses returns when every connected node has brought this node's cache up to date, or has failed to.
func (s *Site) RefreshStatuses(ctx context.Context) error {
	peers := s.statuses.peers()
	errs := make([]error, len(peers))
	var calls shell.Group
	for i, id := range peers {
		calls.Go(s.Env(), func() { _, errs[i] = refreshStatuses.Call(ctx, s.Mesh, id, struct{}{}) })
	}
	calls.Wait(s.Env())
	return errors.Join(errs...)
}
