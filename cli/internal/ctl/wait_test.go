package ctl

import (
	"context"
	"errors"
	"io"
	"net"
	"os"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// busyCluster lets requests time out before it describes a stopped topic.
type busyCluster struct{ timeouts int }

func (c *busyCluster) Request(ctx context.Context, _ kmsg.Request) (kmsg.Response, error) {
	if c.timeouts--; c.timeouts >= 0 {
		read, cancel := context.WithTimeout(ctx, 10*time.Second)
		defer cancel()
		<-read.Done()
		return nil, &net.OpError{Op: "read", Err: os.ErrDeadlineExceeded}
	}
	topics := []messages.DescribeClusterMirrorsResponseTopic{mirrored("STOPPED", "STOPPED")}
	return &messages.DescribeClusterMirrorsResponse{Mirrors: []mirrorInfo{{Topics: topics}}}, nil
}

func TestWaitSurvivesASlowDescribeUntilItsTimeout(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		for timeouts, want := range map[int]error{2: nil, 100: os.ErrDeadlineExceeded} {
			c := mirrorsCommand{Mirror: "dr", Timeout: time.Minute}
			err := c.untilTaken(t.Context(), io.Discard, admin.Over(&busyCluster{timeouts}, nil), []string{"orders"}, goesOn)
			if !errors.Is(err, want) {
				t.Errorf("after %d timeouts: got %v, want %v", timeouts, err, want)
			}
		}
	})
}
