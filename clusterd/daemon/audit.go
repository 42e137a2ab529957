package daemon

import (
	"net/http"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/highwater"
	"lockstep/clusterd/front"
	"lockstep/clusterd/internal/evidence"
	"lockstep/journal/volume"
)

const (
	dayMs                  = 24 * 3600 * 1000
	ledgerRetentionSetting = "lockstep.ledger.retention.ms"
)

func (d *Daemon) evidenceRetention(upgraded bool) evidence.Retention {
	retention := evidence.Retention{LedgerMs: d.config.Int(ledgerRetentionSetting, 7*dayMs), AuditMs: d.config.Int("lockstep.audit.retention.ms", 400*dayMs)}
	if _, set := d.config.Set[ledgerRetentionSetting]; upgraded && !set {
		retention.LedgerMs = -1
		d.log.Info("this site was upgraded, so its ack ledger keeps every entry until you choose a retention", "setting", ledgerRetentionSetting)
	}
	return retention
}

// keepEvidence runs until the store is closed.
func (d *Daemon) keepEvidence() {
	s := d.store
	keeper := evidence.Keeper{
		Retention: d.evidenceRetention(s.recorder.Upgraded),
		Interval:  time.Duration(min(d.config.Int("log.retention.check.interval.ms", 300_000), 300_000)) * time.Millisecond,
		Recorder:  s.recorder, Image: d.cluster.Newest, Sealed: s.sealed, Log: d.log,
		Controls: d.cluster.IsController,
		Volumes: func() []*volume.Volume {
			s.mu.Lock()
			defer s.mu.Unlock()
			return slices.Clone(s.volumes)
		},
	}
	if d.machine.Disk == nil {
		keeper.Dirs = d.config.Dirs()
	}
	s.stopKeeper = keeper.Start()
}

func (d *Daemon) recordRequest(req kmsg.Request, from front.Client) func(kmsg.Response) {
	if d.store == nil { // a simulated site keeps no history
		return nil
	}
	return d.store.recorder.Kafka(req, string(from.Principal), from.Addr, from.ID)
}

// mirrorsHeard returns the wall time of each gating mirror's newest report to any leader.
func (d *Daemon) mirrorsHeard() map[core.MirrorKey]int64 {
	heard, now := map[core.MirrorKey]int64{}, d.cluster.Now()
	lease := time.Duration(d.cluster.Registrations().Lease) * time.Millisecond
	contacts := map[core.MirrorKey]highwater.Contact{}
	for _, b := range d.cluster.Brokers() {
		for _, r := range b.Replicas() {
			for _, g := range r.Gates().Gates {
				contact := contacts[g.Key]
				contact.Add(g)
				contacts[g.Key] = contact
			}
		}
	}
	for key, contact := range contacts {
		if at := contact.HeardAt(lease); at > 0 {
			heard[key] = now.Wall - time.Duration(now.Mono-at).Milliseconds()
		}
	}
	return heard
}

func (h *httpServer) serveAudits() {
	d := h.daemon
	site := audit.Site{Cluster: d.store.cluster, Dirs: d.config.Dirs(), Running: true, Heard: d.mirrorsHeard}
	server := d.mode.auditServer(site)
	h.handle("GET /v1/audit/coverage", access.Describe, http.HandlerFunc(server.Coverage))
	h.handle("POST /v1/audit/evidence", access.Describe, http.HandlerFunc(server.Evidence))
}
