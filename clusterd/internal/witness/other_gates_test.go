package witness

import (
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
)

var archive = core.MirrorKey{Cluster: "north", Mirror: "archive"}

func TestThirdSiteGatesOnlyAfterTheStandbyHasStoppedSayingReady(t *testing.T) { // V47
	for name, row := range map[string]struct {
		cutOff func(*pair)
		limit  time.Duration
	}{
		"both sites reach the witness": {func(*pair) {}, 3 * period(timeout)},
		"the standby does not":         {func(p *pair) { p.west.cutOff = true }, timeout},
		"the source cannot write":      {func(p *pair) { p.east.readOnly = true }, timeout},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, p *pair) {
				if p.east.MustAnnounceGate(p.east.key(), orders1) || p.east.MustAnnounceGate(archive, core.TopicID{9}) {
					t.Error("the pair's own mirror, or a topic outside the pair, has to wait")
				}
				p.after(0, func() { row.cutOff(p) })
				for deadline := time.Now().Add(row.limit); p.east.MustAnnounceGate(archive, orders1); p.after(period(timeout)/10, func() {}) {
					if p.east.AnnounceGate(archive, "orders"); time.Now().After(deadline) {
						t.Fatalf("the third site still waits after %s", row.limit)
					}
				}
				for _, s := range []*site{p.east, p.west} {
					if status, _ := s.Status(); status.Ready {
						t.Errorf("the third site is admitted while %s says that it is ready", s.id)
					}
				}
			})
		})
	}
}

func TestPairIsReadyAgainIfTheThirdSiteStopsAsking(t *testing.T) { // V47
	run(t, func(t *testing.T, p *pair) {
		p.east.AnnounceGate(archive, "orders")
		p.after(announcementLifetime/2, func() {})
		if status, _ := p.west.Status(); !strings.Contains(status.Reason, "also waits for mirror archive") {
			t.Errorf("after the announcement, west shows %+v", status)
		}
		p.after(announcementLifetime, func() {})
		if status, _ := p.west.Status(); !status.Ready || !p.east.MustAnnounceGate(archive, orders1) {
			t.Errorf("the announcement has not expired: west shows %+v", status)
		}
	})
}
