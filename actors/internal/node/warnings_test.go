package node_test

import (
	"bytes"
	"strings"
	"sync"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/registration"
)

// lines is a log that may be read while it is written.
type lines struct {
	mu   sync.Mutex
	text bytes.Buffer
}

func (l *lines) Write(b []byte) (int, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	return l.text.Write(b)
}

// find is the first line that has all words, "" if none has.
func (l *lines) find(words ...string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
next:
	for line := range strings.Lines(l.text.String()) {
		for _, w := range words {
			if !strings.Contains(line, w) {
				continue next
			}
		}
		return line
	}
	return ""
}

func TestWhateverEndsZeroRPOIsAWarning(t *testing.T) {
	log := &lines{}
	r := (&rig{t: t, log: log}).inMemory(1)
	id := r.create("orders")
	r.register(id, 1)
	r.release()
	r.eventually("the release is a warning", func() bool {
		return log.find("level=WARN", "mirror released", "mirror=dr", "cluster=dc2", "orders", "release 1", "next=") != ""
	})
	unregister := make(chan any, 1)
	r.Registration(func(ref core.RequestID) registration.Command {
		return registration.RegisterTopic{Ref: ref, Key: dr, Topic: id.Topic, Name: "orders", Generation: 2, Echo: 1,
			Incarnation: core.Incarnation{1}, MinISR: 1, Path: []core.ClusterID{dr.Cluster}, CanGate: true}
	}, func(a any) { unregister <- a })
	<-unregister
	r.Registration(func(ref core.RequestID) registration.Command {
		return registration.UnregisterTopic{Ref: ref, Key: dr, Topic: id.Topic, Name: "orders", Generation: 3}
	}, func(a any) { unregister <- a })
	<-unregister
	r.eventually("so is a mirror that leaves", func() bool {
		return log.find("level=WARN", "mirror unregistered", "mirror=dr", "cluster=dc2", "topic=orders", "withdrew", "next=") != ""
	})
}
