package witness

import (
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/pattern"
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
		"the source cannot read":       {func(p *pair) { p.east.cutOff = true }, timeout},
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

func TestPairIsNotReadyWhileAThirdSiteSelectsTheStandbysCopies(t *testing.T) { // V47
	for name, row := range map[string]struct {
		rule            pattern.Rule
		released, ready bool
	}{
		"as SYNC":               {rule: pattern.Rule{Pattern: "ord.*", Action: pattern.Sync}},
		"as ASYNC":              {rule: pattern.Rule{Pattern: "ord.*", Action: pattern.Async}, ready: true},
		"other topics":          {rule: pattern.Rule{Pattern: "local-.*", Action: pattern.Sync}, ready: true},
		"after it was released": {rule: pattern.Rule{Pattern: "ord.*", Action: pattern.Sync}, released: true, ready: true},
	} {
		t.Run(name, func(t *testing.T) {
			run(t, func(t *testing.T, p *pair) {
				p.after(0, func() {
					p.west.mirrored, p.west.described.Topics = true, []mirror.TopicDescription{{Topic: orders1, Name: "orders", Phase: mirror.Sync}}
					selector := pattern.Selection{Rules: []pattern.Rule{row.rule}}.Compile()
					p.west.thirdSite = []image.MirrorPatterns{{Key: archive, Selector: selector, Released: row.released}}
				})
				p.after(timeout, func() {})
				for _, s := range []*site{p.east, p.west} {
					status, _ := s.Status()
					if status.Ready != row.ready || strings.Contains(status.Reason, `after a takeover, topic "orders" also waits for mirror archive`) == row.ready {
						t.Errorf("%s shows %+v", s.id, status)
					}
				}
			})
		})
	}
}
