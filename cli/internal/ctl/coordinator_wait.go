package ctl

import (
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
)

const retryPause = 250 * time.Millisecond

// coordinatorWait lets a group member outlast a change of its coordinator.
type coordinatorWait struct {
	since atomic.Pointer[time.Time] // of the first failure; nil while the coordinator responds
}

func (w *coordinatorWait) end() { w.since.Store(nil) }

// tolerates reports whether err is due to a coordinator that has been away for less than timeout.
func (w *coordinatorWait) tolerates(err error, timeout time.Duration) bool {
	if _, network := errors.AsType[*net.OpError](err); !network && !errors.Is(err, io.EOF) && !coordinatorMoves(err) {
		return false
	}
	if since := w.since.Load(); since != nil {
		return time.Since(*since) < timeout
	}
	w.since.Store(new(time.Now()))
	announceRetry(err, timeout)
	return true
}

func coordinatorMoves(err error) bool {
	return errors.Is(err, kerr.CoordinatorNotAvailable) || errors.Is(err, kerr.NotCoordinator) || errors.Is(err, kerr.CoordinatorLoadInProgress)
}

func announceRetry(err error, timeout time.Duration) {
	fmt.Fprintf(os.Stderr, "Retrying for up to %s: %s\n", timeout, printable(err.Error()))
}
