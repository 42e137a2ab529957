package witness

import (
	"testing"
	"time"

	"lockstep/actors/core/image"
)

func TestNodeWithoutAControllerDoesNotReopenForALateReport(t *testing.T) { // V32
	for name, wasController := range map[string]bool{"it closed by itself": false, "it found that as the controller": true} {
		t.Run(name, func(t *testing.T) {
			runWithSentries(t, func(t *testing.T, p *pair) {
				loseController := func() { p.east.headlessSince = time.Now(); p.east.stop() }
				p.after(0, func() {
					if p.linkDown, p.east.cutOff = time.Now(), true; !wasController {
						loseController()
					}
				})
				p.after(timeout+time.Second, func() {
					if wasController && p.east.contact == image.Isolated {
						loseController()
					}
					p.linkDown = time.Now() // a report arrives
				})
				p.after(timeout/4, func() {
					if p.east.closed == "" {
						t.Error("the listener is open")
					}
					p.east.headlessSince = time.Time{}
				})
				p.after(timeout/4, func() {
					if p.east.closed != "" {
						t.Errorf("with a controller, the node keeps the listener closed: %s", p.east.closed)
					}
				})
			})
		})
	}
}

func TestReportsDoNotKeepANodeOpenThatHasNeitherControllerNorWitness(t *testing.T) { // V32
	runWithSentries(t, func(t *testing.T, p *pair) {
		p.after(0, func() {
			p.east.cutOff, p.east.headlessSince = true, time.Now()
			p.east.stop()
		})
		for _, step := range []struct {
			after  time.Duration
			closed bool
		}{{timeout * 3 / 4, false}, {timeout / 2, true}} {
			p.after(step.after, func() {
				if (p.east.closed != "") != step.closed {
					t.Errorf("%s without a controller, the listener is closed: %q", time.Since(p.east.headlessSince), p.east.closed)
				}
			})
		}
	})
}
