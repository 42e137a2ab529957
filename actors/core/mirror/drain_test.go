package mirror

import (
	"testing"

	"lockstep/actors/core"
)

// drainingAfterLoss is a committed switchover whose copy has restarted without the end of partition 0.
func drainingAfterLoss(t *testing.T) *site {
	t.Helper()
	d := switching(t)
	d.superseded(1000, 10)
	d.restart()
	d.progress(1, 10, 10)
	return d
}

func (d *site) wantDraining(want bool) {
	d.t.Helper()
	if got := d.topic().step() == StepDrain; got != want {
		d.t.Fatalf("the step is %s", d.topic().step())
	}
}

func TestSwitchoverDrainWaitsForALocalLeader(t *testing.T) { // C8
	d := drainingAfterLoss(t)
	d.do(ReportLeader{ID: id(0), Offline: true})
	d.tick(2 * drainMostNs)
	d.do(ReportLeader{ID: id(0)})
	d.tick(d.s.leaseNs() / 2)
	d.wantDraining(true)
	d.tick(d.s.leaseNs()) // the source serves nothing
	d.wantDraining(false)
}

func TestSwitchoverDrainGoesOnWhileItCopies(t *testing.T) { // C8
	d := drainingAfterLoss(t)
	for end := core.Offset(100); end < 1000; end += 100 {
		d.progress(0, end, 1000)
		d.tick(d.s.leaseNs() / 2)
		d.wantDraining(true)
	}
	for range 2 * drainMostNs / d.s.leaseNs() {
		d.progress(0, 900, 1000)
		d.tick(d.s.leaseNs() / 2)
	}
	d.wantDraining(false)
}
