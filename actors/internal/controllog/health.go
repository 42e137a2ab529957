package controllog

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"
	"time"

	"lockstep/actors/shell"
	"lockstep/journal"
)

// Reasons why a node cannot use the log.
var (
	ErrWrongSite    = errors.New("the etcd prefix belongs to another site")
	ErrNeedsRebuild = errors.New("etcd has lost this site's control log")
	ErrDiverged     = errors.New("etcd was rebuilt without control events that this node holds")
	ErrVolumeFailed = errors.New("this node's volume cannot store the control log")
	// ErrTermEnded fails the calls that a term had not completed. Their records may be in the log all the same.
	ErrTermEnded = errors.New("this node is no longer the controller")
)

func needsRebuild(reason string) error {
	return fmt.Errorf("%w: %s; check --etcd and --etcd-prefix, then keep all nodes running and run clusterd rebuild-etcd (see docs/etcd.md)",
		ErrNeedsRebuild, reason)
}

// Misconfigured reports whether a starting node should give up. A running node waits for etcd to be put right instead.
func Misconfigured(err error) bool {
	return errors.Is(err, ErrWrongSite) || errors.Is(err, journal.ErrAccessDenied)
}

// Health keeps the last result of a task that is retried, and logs failures without flooding the log.
type Health struct {
	env    shell.Env
	logger *slog.Logger
	task   string

	mu      sync.Mutex
	err     error
	nextLog time.Time
	logged  bool
}

// NewHealth takes the task as a phrase that can follow "cannot".
func NewHealth(env shell.Env, logger *slog.Logger, task string) *Health {
	return &Health{env: env, logger: logger, task: task}
}

// Observe records the result of an attempt.
func (h *Health) Observe(err error) {
	const grace, repeat = 2500 * time.Millisecond, 30 * time.Second // an election in etcd is not worth a line
	h.mu.Lock()
	defer h.mu.Unlock()
	now := h.env.Now()
	switch {
	case err == nil && h.logged:
		h.logger.Info("can " + h.task + " again")
		h.logged = false
	case err == nil:
	case needsOperator(err) && !needsOperator(h.err), h.err != nil && now.After(h.nextLog):
		h.logger.Error("cannot "+h.task+"; retrying", "err", err)
		h.logged, h.nextLog = true, now.Add(repeat)
	case h.err == nil:
		h.nextLog = now.Add(grace)
	}
	h.err = err
}

func needsOperator(err error) bool {
	return errors.Is(err, ErrNeedsRebuild) || errors.Is(err, journal.ErrCoordinatorFull) || Misconfigured(err)
}

// Err returns the result of the last attempt.
func (h *Health) Err() error {
	h.mu.Lock()
	defer h.mu.Unlock()
	return h.err
}
