package witness

import (
	"testing"
	"time"

	"lockstep/actors/core/mirror"
)

func TestPairIsNotReadyAfterItsLastTopicWasStopped(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() {
			p.west.stopped = true
			p.west.described.Topics = []mirror.TopicDescription{{Topic: orders1, Name: "orders", Phase: mirror.Stopped, Verb: mirror.VerbStop}}
		})
		p.after(3*time.Second, func() {})
		for _, s := range []*site{p.east, p.west} {
			wantReason(t, s, `topic "orders" was stopped`)
		}
	})
}
