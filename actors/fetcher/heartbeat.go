package fetcher

import (
	"context"
	"fmt"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

const (
	// heartbeatTimeout allows the source to challenge two other runs in turn.
	heartbeatTimeout = 8 * time.Second
	// refusedRetry is the pause of a refused process. It may be a node that got ahead of the rest of its own site.
	refusedRetry = time.Second
	// unaskedRetry is the pause before a source that does not take heartbeats is asked again.
	unaskedRetry = 30 * time.Second
)

// heartbeat asks the source for admission, and then answers its challenges.
type heartbeat struct {
	run     *mirrorRun
	config  Config
	cancel  context.CancelFunc
	running shell.Group
}

// keepHeartbeat starts, replaces or stops the heartbeat. An admission ends with it, and a refusal does not, unless it
// named a later controller of this site. A deposed controller would otherwise be refused when it is elected again.
func (m *mirrorRun) keepHeartbeat(wanted bool) {
	if h := m.heartbeat; h != nil && (!wanted || h.config != m.config) {
		h.cancel()
		h.running.Wait(m.env)
		if m.heartbeat = nil; !wanted && !m.beat.Refused {
			m.admission.set(verdict{})
		}
	}
	if v, _ := m.admission.get(); m.heartbeat == nil && v.refused && m.all.options.Run.Met(v.holder) {
		m.beat.Refused = false
		m.admission.set(verdict{})
	}
	if m.heartbeat == nil && wanted {
		ctx, cancel := context.WithCancel(m.ctx)
		h := &heartbeat{run: m, config: m.config, cancel: cancel}
		h.running.Go(m.env, func() { h.loop(ctx) })
		m.heartbeat = h
	}
}

func (h *heartbeat) loop(ctx context.Context) {
	m := h.run
	var pause backoff
	for attempt := 0; ctx.Err() == nil; attempt++ {
		addrs := m.all.addresses.list(h.config)
		err := h.session(ctx, addrs[attempt%len(addrs)], &pause)
		now, _ := m.admission.get()
		if err != nil && now.admitted {
			h.decide(verdict{admitted: true, doubtful: true})
		}
		switch {
		case ctx.Err() != nil:
		case err == nil:
			if !now.refused {
				h.decide(verdict{admitted: true})
			}
			m.env.WaitFor(unaskedRetry, ctx.Done())
		case (attempt+1)%len(addrs) == 0:
			m.beat.AfterOutage = true
			if !now.admitted && !now.refused {
				h.decide(verdict{problem: fmt.Sprintf("source unreachable: %v", err)})
			}
			m.env.WaitFor(pause.next(m.all.connect), ctx.Done())
		}
	}
}

// session sends heartbeats over one connection. It returns nil if the source takes none from this mirror. It is then too
// old to tell two copies apart, or would deny this one everything else too.
func (h *heartbeat) session(ctx context.Context, addr string, pause *backoff) error {
	m := h.run
	setup, cancel := m.env.WithTimeout(ctx, metadataTimeout)
	defer cancel()
	cn, err := Dial(setup, h.config, addr)
	if err != nil {
		return err
	}
	defer cn.Close()
	if cn.newest(messages.KeyMirrorHeartbeat) < 0 {
		return nil
	}
	if now, _ := m.admission.get(); !now.admitted && !now.refused {
		h.decide(verdict{}) // commands wait for the answer
	}
	req := &m.beat
	req.ClusterId, req.MirrorName = string(m.home().ID()), string(m.name)
	for ctx.Err() == nil {
		if run, _ := m.all.options.Run.RunID(); run != (core.Incarnation{}) {
			req.Run = run
		} else if req.Run == [16]byte{} {
			m.env.WaitFor(refreshGap, ctx.Done())
			continue
		}
		req.Idle = m.idle.Load()
		call, cancel := m.env.WithTimeout(ctx, heartbeatTimeout)
		resp, err := do[*messages.MirrorHeartbeatResponse](call, cn, req)
		cancel()
		switch {
		case err != nil:
			return err
		case slices.Contains([]perr.Code{perr.ClusterAuthorizationFailed, perr.UnsupportedVersion}, perr.Code(resp.ErrorCode)):
			return nil
		case resp.ErrorCode != 0:
			return fmt.Errorf("%s cannot admit the mirror: %s", addr, perr.Code(resp.ErrorCode).Name())
		}
		pause.reset()
		if h.succeedsHolder(req, resp) {
			req.AdmittedRun = resp.HolderRun
			continue
		}
		req.Challenge, req.Refused, req.AfterOutage = resp.Challenge, !resp.Admitted, false
		if resp.Admitted {
			req.AdmittedRun = req.Run
			h.decide(verdict{admitted: true})
		} else {
			if now, _ := m.admission.get(); !now.refused {
				h.decide(verdict{refused: true, holder: resp.HolderRun, problem: m.refusalText(resp.HolderAddress)})
			}
			m.env.WaitFor(refusedRetry, ctx.Done())
		}
	}
	return ctx.Err()
}

// succeedsHolder reports whether a refusal comes from this site's former controller, which can answer a challenge before
// it notices that it was deposed. A run that has been admitted once may be the deposed one itself.
func (h *heartbeat) succeedsHolder(req *messages.MirrorHeartbeatRequest, resp *messages.MirrorHeartbeatResponse) bool {
	refused := !resp.Admitted && resp.HolderRun != [16]byte{} && resp.HolderRun != req.AdmittedRun
	return refused && req.AdmittedRun != req.Run && h.run.all.options.Run.Met(resp.HolderRun) && successorNamesHolder
}

func (h *heartbeat) decide(v verdict) {
	if h.run.admission.set(v) {
		shell.Signal(h.run.inbox.ready)
	}
}
