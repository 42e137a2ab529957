package node_test

import (
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/registration"
)

// find is the first line that has all words, "" if none has.
func (l *lastLines) find(words ...string) string {
	l.mu.Lock()
	defer l.mu.Unlock()
next:
	for line := range slices.Values(l.lines) {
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
	log := &lastLines{}
	r := (&rig{t: t, log: log}).inMemory(1)
	id := r.create("orders")
	r.register(id, 1)
	r.release()
	r.eventually("the release is a warning", func() bool {
		return log.find("level=WARN", "mirror released", "mirror=dr", "cluster=dc2", "orders", "release 1", "next=") != ""
	})
	answerTo(r.Registration, func(ref core.RequestID) registration.Command {
		return registration.RegisterTopic{Ref: ref, Key: dr, Topic: id.Topic, Name: "orders", Generation: 2, Echo: 1,
			Incarnation: core.Incarnation{1}, MinISR: 1, Path: []core.ClusterID{dr.Cluster}, CanGate: true}
	})
	answerTo(r.Registration, func(ref core.RequestID) registration.Command {
		return registration.UnregisterTopic{Ref: ref, Key: dr, Topic: id.Topic, Name: "orders", Generation: 3}
	})
	r.eventually("so is a mirror that leaves", func() bool {
		return log.find("level=WARN", "mirror unregistered", "mirror=dr", "cluster=dc2", "topic=orders", "withdrew", "next=") != ""
	})
}
