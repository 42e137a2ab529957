package witness

import (
	"context"
	"log/slog"
	"sync/atomic"
	"testing"
	"testing/synctest"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

func TestWriterRemindsASiteThatDoesNotFollowIt(t *testing.T) { // V26
	run(t, func(t *testing.T, p *pair) {
		var reminders atomic.Int64
		ask := func(_ context.Context, _ map[string]string, request kmsg.Request) (kmsg.Response, error) {
			if r, ok := request.(*messages.DescribeClusterMirrorsRequest); ok && r.PairedClusterId == "east" {
				reminders.Add(1)
			}
			return request.ResponseKind(), nil
		}
		p.east.stop()
		go New(Options{Site: p.east, Store: p.east, Mirror: "dr", Admin: Admin{AskPeer: ask}, Log: slog.New(slog.DiscardHandler)}).Run(t.Context())
		p.after(2*timeout, func() { reminders.Store(0) })
		if p.after(timeout, func() {}); reminders.Load() > 0 {
			t.Errorf("a ready pair sent %d reminders", reminders.Load())
		}
		p.west.stop()
		if p.after(2*timeout, func() {}); reminders.Load() == 0 {
			t.Error("the writer sent no reminder to a site that has stopped its beats")
		}
	})
}

func TestTakeoverAtAnEmptySiteWaitsForAReminder(t *testing.T) { // V26
	synctest.Test(t, func(t *testing.T) {
		for _, test := range []struct {
			name      core.MirrorName
			lastEpoch core.RegistrationEpoch
			waits     bool
		}{{"third", 0, true}, {"third", 1, false}, {"dr", 0, false}, {"dr-failback", 0, false}} {
			east := New(Options{Site: &site{pair: &pair{}, id: "east", peer: "west", lastEpoch: test.lastEpoch}, Mirror: "dr"})
			if wait := east.UntilReminded(test.name); (wait == reminderWait) != test.waits {
				t.Errorf("%+v: it waits for %s", test, wait)
			}
			if east.started = east.started.Add(-reminderWait); east.UntilReminded(test.name) != 0 {
				t.Errorf("%+v: it still waits", test)
			}
		}
	})
}
