package metasync

import (
	"context"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/messages"
)

// Overview is the part of Describe that is cheap enough to poll: the tasks, suspended cleanups and unprotected topics.
// It does not wait for the runner to catch up, and applies no ACLs.
func (s *Service) Overview(ctx context.Context, name core.MirrorName) (report, error) {
	if err := s.awaitStart(ctx); err != nil {
		return report{}, err
	}
	var resp report
	r, done := s.runner(name), make(chan struct{})
	s.env.Go(func() { // a slow step can hold the lock past the caller's deadline
		r.env.Lock(&r.mu)
		defer r.mu.Unlock()
		for _, t := range tasks {
			resp.Tasks = append(resp.Tasks, r.describeTask(t, access.Asker{}))
		}
		for _, t := range r.topics {
			if t.suspended {
				resp.Warnings = append(resp.Warnings, messages.DescribeMirrorMetadataResponseWarning{Topic: t.Name, CleanupSuspended: true})
			}
		}
		r.previewUnprotected(access.Asker{}, &resp)
		close(done)
	})
	if s.env.Wait(done, ctx.Done()) != 0 {
		return report{}, ctx.Err()
	}
	return resp, nil
}
