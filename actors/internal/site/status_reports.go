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

const (
	statusInterval = 200 * time.Millisecond
	// A large report postpones the next, because the controller decodes those of all nodes.
	pausePerStatus = time.Millisecond
	maxStatusPause = 2 * time.Second
)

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

// replicaStatus has no view if the replica is gone or follows a leader.
type replicaStatus struct {
	ID     core.PartitionID
	Status seam.Status
}

// reporter tracks what the controller has not yet been told.
type reporter struct {
	mu          sync.Mutex
	changed     map[core.PartitionID]struct{}
	producerIDs map[int32]int64

	sending sync.Mutex                // held from reading statuses to queuing them, so that an older one never follows a newer one
	session *session                  // of the last report
	full    bool                      // in the last report
	due     time.Time                 // of the next periodic report
	listed  map[core.PartitionID]bool // in the controller's cache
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
		r := &s.reporter
		r.sending.Lock()
		due := s.Env().Until(r.due) <= 0 || s.Node.Full() != r.full
		r.sending.Unlock()
		if due {
			s.pushStatuses()
		}
	}
}

// pushStatuses sends the controller what has changed, or everything if the session is new.
func (s *Site) pushStatuses() {
	r := &s.reporter
	r.sending.Lock()
	defer r.sending.Unlock()
	changed, producerIDs := r.take()
	current := s.session.Load()
	if current == nil {
		return
	}
	report := statusReport{Whole: current != r.session, Full: s.Node.Full(), ProducerIDs: producerIDs}
	if report.Whole {
		changed, r.listed = s.allPartitions(), map[core.PartitionID]bool{}
	} else if len(changed) == 0 && report.Full == r.full {
		return
	}
	if current.controller != s.id { // local replicas are read directly
		report.Replicas = s.readStatuses(changed, r.listed)
	}
	r.session, r.full = current, report.Full
	r.due = s.Env().Now().Add(min(time.Duration(len(report.Replicas))*pausePerStatus, maxStatusPause))
	report.SentAt = s.Now().Mono
	reportStatuses.Send(s.Mesh, current.controller, report)
}

func (s *Site) allPartitions() (ids map[core.PartitionID]struct{}) {
	for _, replica := range s.Node.Replicas() {
		put(&ids, replica.ID(), struct{}{})
	}
	return ids
}

// readStatuses leaves out followers, whose log ends matter only once their partition is offline. It withdraws those
// that are listed, and updates that set.
func (s *Site) readStatuses(ids map[core.PartitionID]struct{}, listed map[core.PartitionID]bool) (replicas []replicaStatus) {
	for id := range shell.Entries(s.Env(), ids) {
		if status, running := s.Node.Status(id); running && (status.View.IsLeader || status.View.Leader == core.NoReplica) {
			status.View = new(*status.View)
			status.View.Txns.Aborted = nil // the list grows with the log, and only fetches need it
			replicas, listed[id] = append(replicas, replicaStatus{id, status}), true
		} else if listed[id] {
			replicas = append(replicas, replicaStatus{ID: id})
			delete(listed, id)
		}
	}
	return replicas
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
			replicas := s.readStatuses(s.allPartitions(), map[core.PartitionID]bool{})
			reportStatuses.Send(s.Mesh, from, statusReport{Whole: true, SentAt: s.Now().Mono, Full: s.Node.Full(), Replicas: replicas})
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
