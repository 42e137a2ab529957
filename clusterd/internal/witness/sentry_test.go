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
