package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/protocol/admin"
)

const (
	// statusDelay is how long "automatic failover: ready" may outlive its cause.
	statusDelay = 1500 * ms
	// takeoverTime is how long after the timeout the surviving site may take to accept writes.
	takeoverTime = 6 * sec
)

// recoverPair gives the sites their flags back, and waits for the pair to recover by itself.
func (o *operatorRun) recoverPair() {
	for i, without := range o.world.witness.without {
		if without {
			_ = o.restart(o.world.sites[i], Step{Variant: "with the witness"})
		}
	}
	unattended, deadline := o.Witness.Unattended && o.model.waived == "", o.world.now+patience
	if unattended {
		o.world.cover(coverUnattended)
		deadline = o.world.now + recoveryTime
	}
	why := "-"
	for why != "" && o.world.now < deadline {
		why = o.awaitReady(2 * sec)
		o.deleteStandbyTopics()
	}
	if why != "" && unattended {
		o.world.found(ruleAutomatic, "the pair has not recovered without an operator: %s", why)
	}
}

// deleteStandbyTopics removes the topics that were created at a site after it had lost the writes, which is a known limit.
func (o *operatorRun) deleteStandbyTopics() {
	for _, s := range o.world.sites[:2] {
		for _, t := range o.model.topics {
			if t.copies[s.index].role == roleWriter && t.copies[s.partner().index].role == roleAbsent && slices.ContainsFunc(describeMirror(s, pairMirror).Topics, copying) {
				_ = o.deleteTopic(s, t.name)
			}
		}
	}
}

// pair is `clusterctl mirrors --pair`.
func (o *operatorRun) pair(at *site) error {
	side := func(s *site) admin.PairSite {
		return admin.PairSite{Client: o.admins[s.index], Config: o.mirrorConfig(s, s.partner())}
	}
	o.model.endPromises()
	err := o.command(at, "mirrors --pair --topics "+syncPattern, failbackTimeout, func(ctx context.Context) error {
		_, err := admin.Pair{Destination: side(at), Source: side(at.partner()), Topics: []string{syncPattern}}.Run(ctx)
		if err != nil && (strings.Contains(err.Error(), "both copy topics") || strings.Contains(err.Error(), "both sites accept writes")) {
			o.model.tangle("a pair whose direction the operator must choose")
		}
		return err
	})
	if advice := freeFirst.FindStringSubmatch(fmt.Sprint(err)); advice != nil {
		return o.mirrors(o.world.siteNamed(core.ClusterID(advice[1])), advice[2])
	}
	return err
}

// awaitReady waits until both sites show "automatic failover: ready", or says why one does not.
func (o *operatorRun) awaitReady(limit int64) (why string) {
	for deadline := o.world.now + limit; ; o.sleep(250 * ms) {
		why = ""
		for _, s := range o.world.sites[:2] {
			if source, reason := s.automaticFailover(); source == nil {
				why = fmt.Sprintf("%s%s says: %s. ", why, s.id, reason)
			}
		}
		if o.model.checkLogs(); why == "" || o.world.now >= deadline {
			return why
		}
	}
}

// automaticFailover returns the source of the pair if the site shows that it is ready, or else the reason.
func (s *site) automaticFailover() (source *site, reason string) {
	p := s.serving()
	if p == nil {
		return nil, "it is down"
	}
	status, _ := p.daemon.AutomaticFailover()
	if !status.Ready {
		return nil, status.Reason
	}
	return s.world.siteNamed(status.Source), ""
}

// shownReady returns the source if a site shows "ready", and no other failure is under way or can follow.
func (o *operatorRun) shownReady(at *site) *site {
	w := o.world
	calm := len(w.options.Rates) == 0 && o.connected() && max(w.witness.slowUntil, w.witness.flakyUntil) < w.now
	for i, s := range w.sites {
		// A third site has no witness, so producers wait for it.
		calm = calm && s.stalledUntil < w.now && (i < 2 || !o.unreachable(w.sites[0], s))
	}
	if !calm {
		return nil
	}
	o.wait(statusDelay)
	if source, _ := at.automaticFailover(); source != nil {
		o.log("%s shows automatic failover: ready", at.id)
		return source
	}
	return nil
}

// demandWrites verifies that a site soon accepts writes to every topic that the source was mirroring to its partner.
func (o *operatorRun) demandWrites(source, survivor *site) {
	w := o.world
	deadline := w.now + o.Witness.Timeout + takeoverTime
	for _, t := range slices.Clone(o.model.topics) {
		if t.deleted || t.isOutput() || t.copies[source.index].role != roleWriter || t.copies[source.partner().index].role != roleCopy {
			continue
		}
		for {
			err := o.writeOne(context.Background(), o.clients[survivor.index], t.name)
			if err == nil {
				break
			}
			if w.now > deadline {
				_, reason := survivor.automaticFailover()
				w.found(ruleAutomatic, "automatic failover was ready, but %s still refuses writes to %s (%v) and says: %s", survivor.id, t.name, err, reason)
			}
			o.sleep(200 * ms)
		}
		w.cover(coverDrill)
	}
	o.check()
}
