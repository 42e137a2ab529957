package witness

import (
	"context"
	"errors"

	"lockstep/journal"
)

// Size asks the witness how full it is. Only the controller asks, so that a scrape of a site costs one request.
func (s *Service) Size(ctx context.Context) (journal.CoordinatorStatus, error) {
	reporter, ok := s.Store.(journal.StatusReporter)
	if !ok || s.current() == nil {
		return journal.CoordinatorStatus{}, errors.ErrUnsupported
	}
	ctx, cancel := s.env.WithTimeout(ctx, storeTimeout)
	defer cancel()
	return reporter.Status(ctx)
}
