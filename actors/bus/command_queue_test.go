package bus

import (
	"context"
	"log/slog"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
)

// busySource answers takeovers after a second.
type busySource struct {
	*Bus
	lock     sync.Mutex
	requests [][]string
	answered []string
}

func newBusySource(t *testing.T) *busySource {
	s := &busySource{Bus: &Bus{ctx: t.Context(), out: map[question]*outgoing{}}}
	s.options.Log = slog.New(slog.DiscardHandler)
	s.options.Ask = func(ctx context.Context, _ map[string]string, req kmsg.Request) (kmsg.Response, error) {
		var names []string
		for _, topic := range req.(*messages.SupersedeMirrorTopicsRequest).Topics {
			names = append(names, topic.TopicName)
		}
		s.lock.Lock()
		s.requests = append(s.requests, names)
		s.lock.Unlock()
		select {
		case <-time.After(time.Second):
			return req.ResponseKind(), nil
		case <-ctx.Done():
			return nil, ctx.Err()
		}
	}
	return s
}

// send begins a command about the topic whose id is the first word of name.
func (s *busySource) send(name string, limit time.Duration, change func(*command)) {
	var id core.TopicID
	copy(id[:], strings.Fields(name)[0])
	c := command{
		about: question{"dr", id}, repeated: true,
		request: &messages.SupersedeMirrorTopicsRequest{Topics: []messages.SupersedeMirrorTopicsRequestTopicState{{TopicName: name}}},
		answered: func(_ kmsg.Response, err error) error {
			s.lock.Lock()
			defer s.lock.Unlock()
			if err == nil && name != "busy" {
				s.answered = append(s.answered, name)
			}
			return err
		},
	}
	if change != nil {
		change(&c)
	}
	s.begin(c, limit)
}

// whileBusy runs queue while all workers are taken. It returns the requests and answers that followed, sorted.
func (s *busySource) whileBusy(t *testing.T, queue func()) (requests [][]string, answered []string) {
	s.requests, s.answered = nil, nil
	for range maxAsking {
		s.send("busy", time.Minute, nil)
	}
	queue()
	synctest.Wait()
	s.lock.Lock()
	if len(s.requests) != maxAsking {
		t.Errorf("%d requests are in flight, want %d", len(s.requests), maxAsking)
	}
	s.lock.Unlock()
	s.running.Wait(s.env)
	return slices.SortedFunc(slices.Values(s.requests[maxAsking:]), slices.Compare), slices.Sorted(slices.Values(s.answered))
}

func TestWaitingCommandsOfOneKindShareARequest(t *testing.T) {
	for name, differ := range map[string]func(*command){
		"mirror":   func(c *command) { c.about.mirror = "other" },
		"settings": func(c *command) { c.config = map[string]string{"bootstrap.servers": "other"} },
		"mode":     func(c *command) { c.request.(*messages.SupersedeMirrorTopicsRequest).Mode = modeFailover },
		"only try": func(c *command) { c.repeated = false },
	} {
		synctest.Test(t, func(t *testing.T) {
			s := newBusySource(t)
			requests, answered := s.whileBusy(t, func() {
				s.send("a replaced", time.Minute, nil)
				s.send("a", time.Minute, nil)
				s.send("expired", time.Second, nil)
				s.send("c", time.Minute, nil)
				s.send("d", time.Minute, differ)
			})
			if !slices.EqualFunc(requests, [][]string{{"a", "c"}, {"d"}}, slices.Equal) || !slices.Equal(answered, []string{"a", "c", "d"}) {
				t.Errorf("d has another %s: the requests were %v, and %v were answered", name, requests, answered)
			}
		})
	}
}

func TestRetriesDoNotPileUpAtABusySource(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newBusySource(t)
		const topics = 2 * maxTopicsAsked
		sendAll := func() {
			for i := range topics {
				s.send(strconv.Itoa(i), time.Minute, nil)
			}
		}
		_, answered := s.whileBusy(t, func() {
			sendAll()
			s.send("busy again", time.Minute, nil) // it still waits when its first attempt is answered
			time.AfterFunc(1500*time.Millisecond, func() {
				s.lock.Lock()
				if n := len(slices.Concat(s.requests[maxAsking:]...)); n != maxTopicsAsked {
					t.Errorf("%d topics are in flight, want %d", n, maxTopicsAsked)
				}
				s.lock.Unlock()
				sendAll()
			})
		})
		if len(answered) != topics {
			t.Errorf("%d commands were answered for %d topics", len(answered), topics)
		}
	})
}

func TestNewerCommandWithdrawsASharedRequest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		s := newBusySource(t)
		requests, answered := s.whileBusy(t, func() {
			s.send("a", time.Minute, nil)
			s.send("c older", time.Minute, nil)
			time.AfterFunc(1500*time.Millisecond, func() { s.send("c", time.Minute, func(c *command) { c.generation++ }) })
		})
		if len(requests) != 2 || !slices.Equal(answered, []string{"c"}) {
			t.Errorf("the requests were %v, and %v were answered; want only the newer c", requests, answered)
		}
	})
}
