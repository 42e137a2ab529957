package ctl

import (
	"context"
	"fmt"
	"net"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"

	"lockstep/protocol/admin"
	"lockstep/testkit/inside"
)

func TestRetryAndAdviceDependOnWhetherTheClusterResponded(t *testing.T) {
	t.Parallel()
	flags := clientFlags{BootstrapServer: inside.Start(t, "east", 3, nil).Bootstrap()[0], Timeout: time.Minute}
	refused := &net.OpError{Op: "dial", Err: syscall.ECONNREFUSED}
	for _, c := range []struct {
		responded bool
		first     error
		want      string
	}{
		{true, refused, "<nil>"},
		{true, kerr.CoordinatorNotAvailable, "<nil>"},
		{false, refused, "cluster is running"},
		{true, context.DeadlineExceeded, "check etcd"},
		{false, context.DeadlineExceeded, "cluster is running"},
	} {
		next := c.first
		err := flags.withAdmin(func(ctx context.Context, adm *kadm.Client) (err error) {
			if c.responded {
				if _, err := adm.ListTopics(ctx); err != nil {
					t.Fatal(err)
				}
			}
			err, next = next, nil
			return err
		})
		if !strings.Contains(fmt.Sprint(err), c.want) {
			t.Errorf("%+v: got %v", c, err)
		}
	}
}

func TestBrokerListWarnsOnlyWhenStale(t *testing.T) {
	for _, stale := range []string{"", "node 1 cannot reach a controller"} {
		var out strings.Builder
		printNodes(&out, []brokerRow{{ID: 1, Live: true, Node: &admin.NodeStatus{Stale: stale}}})
		if strings.Contains(out.String(), "out of date") != (stale != "") {
			t.Errorf("stale %q:\n%s", stale, &out)
		}
	}
}

func TestOffsetsOfMoreTopicsThanOneRequestMayName(t *testing.T) {
	t.Parallel()
	site := inside.Start(t, "east", 1, nil)
	site.CreateTopic(t, "first", 1)
	site.CreateTopic(t, "last", 1)
	topics := []string{"first"}
	for i := range 5000 {
		topics = append(topics, fmt.Sprintf("%0249d", i))
	}
	starts, ends, err := offsetRanges(t.Context(), kadm.NewClient(site.Client(t)), append(topics, "last")...)
	for _, topic := range []string{"first", "last"} {
		if start, end := listedOffset(starts, topic, 0), listedOffset(ends, topic, 0); err != nil || start != 0 || end != 0 {
			t.Errorf("%s has offsets %d to %d, error %v; want 0 to 0", topic, start, end, err)
		}
	}
}
