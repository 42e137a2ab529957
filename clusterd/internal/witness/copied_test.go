package witness

import (
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
)

func TestSourceRestoredToItsLastBeatFindsTheLossAtTheStandby(t *testing.T) { // V21
	orders := mirror.Description{Topics: []mirror.TopicDescription{{Topic: orders1, Name: "orders"}}}
	for end, restored := range map[core.Offset]bool{8: true, 9: false} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.east.end, p.west.end, p.west.mirrored, p.west.described = 8, 8, true, orders })
			p.after(2*time.Second, func() {})
			p.restart(t, p.east, func() { p.linkDown, p.east.unheard, p.east.end, p.west.end = time.Now(), true, end, 9 })
			for range 3 * timeout / time.Second {
				p.after(time.Second, func() {
					if p.west.alone && p.east.contact == image.InContact {
						t.Fatal("east serves clients after the takeover")
					}
				})
			}
			p.after(0, func() {
				if p.east.alone == restored || p.west.alone != restored {
					t.Errorf("with %d of 9 records, east released: %v; west took over: %v", end, p.east.alone, p.west.alone)
				}
			})
		})
	}
}

func TestSourceReleasesAStandbyWhoseBackupDiverges(t *testing.T) { // V21
	for claimedMs, restored := range map[int64]bool{4: true, 9: false} {
		run(t, func(t *testing.T, p *pair) {
			p.after(0, func() { p.west.claimedMs = 9 })
			p.after(2*time.Second, func() {})
			p.restart(t, p.west, func() {
				p.west.claimedMs, p.west.diverged, p.west.unready, p.stalled = claimedMs, true, "orders is DIVERGED", time.Now()
			})
			p.after(3*timeout, func() {
				if p.east.alone != restored || p.east.behind == restored || p.west.alone {
					t.Errorf("west was restored: %t; east released: %t, and is behind: %t; west took over: %t", restored, p.east.alone, p.east.behind, p.west.alone)
				}
			})
		})
	}
}

func TestFailbackMirrorConfirmsTheLogsOfARestoredSource(t *testing.T) { // V21
	run(t, func(t *testing.T, p *pair) {
		p.after(0, func() { p.east.lastEpoch = 2 })
		p.after(2*time.Second, func() {})
		p.restart(t, p.east, func() { p.east.lastEpoch, p.east.gatedBy, p.west.unready = 1, "dr-failback", "orders is STOPPED" })
		p.after(period(timeout), func() {
			if !p.east.behind {
				t.Fatal("east has not noticed its restore")
			}
		})
		p.after(timeout, func() {
			if p.east.behind {
				t.Error("east is still behind")
			}
		})
	})
}
