package sim

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strings"

	"lockstep/actors/core/mirror"
	"lockstep/clusterd/daemon"
	"lockstep/protocol/admin"
)

// shownPartition has the fields that the JSON of --describe, the preview and targets have in common, or that only one needs.
type shownPartition struct {
	Topic, Class, EffectiveType string
}

// checkSurfaces verifies that all the ways to ask a site give one answer. They are asked in turn, so a difference
// counts only if it lasts.
func (o *operatorRun) checkSurfaces(s *site) {
	command := pick(o.random, []string{"--describe", "--preview", "targets", "", "", "", "", "", ""}) // building the command tree takes a while
	first, _ := o.compareSurfaces(s, command)
	if first == "" {
		return
	}
	for range 3 {
		o.sleep(statusDelay / 3)
		if kind, _ := o.compareSurfaces(s, command); kind != first {
			return
		}
	}
	if kind, text := o.compareSurfaces(s, command); kind == first {
		o.world.fail(ruleSurfaces+" "+kind, "%s: %s", s.id, text)
	}
}

func (o *operatorRun) compareSurfaces(s *site, command string) (kind, text string) {
	var report, again daemon.Report
	var unhealthy []string
	var gauges map[string]float64
	if !o.inside(s, func(d *daemon.Daemon) {
		report = d.Inspect(context.Background())
		unhealthy, gauges = d.Monitor()
	}) {
		return "", ""
	}
	rows, listed := o.shownPartitions(s, command)
	if again, _ = o.inspect(s); !maps.Equal(report.States, again.States) || slices.Contains(unhealthy, "") {
		return "", ""
	}
	o.world.cover(coverSurfaces)
	if f := report.AutomaticFailover; f != nil && f.Ready != (gauges["ready"] == 1) {
		return "status and metrics on readiness", fmt.Sprintf("the status says %v, and the gauge is %v", f.Ready, gauges["ready"])
	}
	for _, t := range o.model.topics {
		state, c := report.States[t.id], t.copies[s.index]
		rpo, measured := gauges["rpo "+t.name]
		protected, sick := state == admin.ProtectionFull, slices.Contains(unhealthy, t.name)
		text = fmt.Sprintf("%s is %s in the status (%s), unhealthy is %v, the RPO gauge is %v (present: %v), and %s shows %v", t.name, state, report.Headline, sick, rpo, measured, command, rows[t.name])
		switch {
		case state == "" || state == admin.ProtectionDeleted || t.deleted || o.model.topicAt(s, t.name) != t:
		case s.paired() && c.role == roleCopy && c.upstream == s.partner() && !leavesPair(s, t) && gauges["ready"] == 1 && (state == admin.ProtectionAsync || state == admin.ProtectionLost && !t.stillClosed() && !t.unarmedStillClosed(s)):
			return "ready with a topic that is not SYNC", text
		case protected && sick && !wantsNamesake(s, t):
			return "PROTECTED but unhealthy", text
		case c.role != roleCopy && c.tookOver && state == admin.ProtectionLost && report.Unprotected == 0:
			return "UNPROTECTED after a move, but not counted for the alert", text
		case c.role != roleCopy:
		case protected != (measured && rpo == 0) && state != admin.ProtectionBlocked: // a copy that holds up the acks can have every record
			return fmt.Sprintf("%s and the RPO gauge", state), text
		case state == admin.ProtectionLost && !sick && wantsSync(s, t.name):
			return "UNPROTECTED but healthy at a copy", text
		case protected && listed && (rows[t.name] == nil || slices.ContainsFunc(rows[t.name], func(p shownPartition) bool { return p.Class != "ARMED" && p.EffectiveType != "SYNC" })):
			return "PROTECTED but not in " + command, text
		case state == admin.ProtectionAsync && slices.ContainsFunc(rows[t.name], func(p shownPartition) bool { return p.Class == "ARMED" || p.EffectiveType == "SYNC" }):
			return "ASYNC but SYNC in " + command, text
		}
	}
	return "", ""
}

// leavesPair reports whether an operator's stop is taking a topic out of the pair. Readiness concerns the other topics from then on.
func leavesPair(s *site, t *modelTopic) bool {
	return slices.ContainsFunc(describeMirror(s, pairMirror).Topics, func(d mirror.TopicDescription) bool {
		return d.Topic == t.id && d.Phase == mirror.Stopping && d.Verb == mirror.VerbStop
	})
}

// wantsSync reports whether the status code of /health/mirrors covers a topic.
func wantsSync(s *site, topic string) bool {
	return slices.ContainsFunc(mirrorsOf(s), func(d mirror.Description) bool {
		return slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Name == topic && t.Desired == mirror.TypeSync })
	})
}

// shownPartitions runs a command for the mirrors that are copying, and returns its rows by topic.
func (o *operatorRun) shownPartitions(s *site, command string) (byTopic map[string][]shownPartition, ok bool) {
	if command == "" {
		return nil, false
	}
	byTopic = map[string][]shownPartition{}
	for _, d := range mirrorsOf(s) {
		if !slices.ContainsFunc(d.Topics, copying) {
			continue
		}
		words := map[string][]string{"targets": {"targets"}, "--describe": {"mirrors", "--describe", "--mirror", string(d.Mirror)},
			"--preview": {"mirrors", "--failover", "--preview", "--mirror", string(d.Mirror)}}[command]
		var out screen
		var rows []shownPartition
		_ = o.clusterctl(&out, &screen{}, append(words, "--json", "--bootstrap-server", s.bootstrap())...) // targets prints its rows even if it recommends none
		if json.Unmarshal(out.Bytes(), &rows) != nil {
			return nil, false
		}
		for _, row := range rows {
			if describes := command == "--describe"; !describes || o.model.roleOf(s, row.Topic) == roleCopy && slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Name == row.Topic && copying(t) }) {
				byTopic[row.Topic] = append(byTopic[row.Topic], row)
			}
		}
	}
	return byTopic, true
}

func (o *operatorRun) noteSuspension(s *site, report daemon.Report) {
	if slices.ContainsFunc(report.Problems, func(p admin.Problem) bool { return p.Code == "cleanup-suspended" }) {
		o.suspended.add(s)
	} else if report.Verdict != "" {
		o.suspended.remove(s)
		h := &o.model.sites[s.index]
		h.keptSuspension = h.keptSuspension && o.model.home() != s
	}
}

// checkVerdict verifies what the status says beside the states of the topics.
func (o *operatorRun) checkVerdict(s *site, report daemon.Report) {
	w, m := o.world, o.model
	o.noteSuspension(s, report)
	for _, p := range report.Problems {
		switch {
		case p.Code == "cleanup-suspended" && p.Mirror == pairMirror && m.sites[s.index].automatic && m.home() == s && m.rolesChangedAt < w.now-syncTime:
			w.fail(ruleAutomatic+" retention stops after an automatic failover", "%s says: %s", s.id, p.Title)
		case o.ThirdType == admin.Sync && strings.Contains(p.Reason, admin.OtherMirrorReason): // the loss of that site stops the writes
		case o.lastCommand == nil && m.commandAt < 0 && w.troubleAt < o.setUpAt && m.rolesChangedAt < w.now-syncTime && report.Verdict == admin.ProtectionDegraded && p.Severity != "info" && !o.Local && p.Code != "weak-acks":
			w.fail(ruleSurfaces+" a healthy pair is DEGRADED by "+p.Code, "%s says: %s. %s", s.id, p.Title, p.Reason)
		}
	}
}

// stillClosed reports whether a new topic has acknowledged nothing yet, so that a failover would lose nothing (V43).
func (t *modelTopic) stillClosed() bool {
	return !t.created && !slices.ContainsFunc(t.records, func(r *record) bool { return r.offset >= 0 })
}

// unarmedStillClosed is the same for the partitions of a new or grown topic that a standby has yet to arm.
func (t *modelTopic) unarmedStillClosed(standby *site) bool {
	return slices.ContainsFunc(describeMirror(standby, pairMirror).Topics, func(d mirror.TopicDescription) bool {
		first := slices.IndexFunc(d.Partitions, func(p mirror.PartitionDescription) bool { return !p.Armed })
		exposed := func(r *record) bool {
			return r.offset >= 0 && (int(r.partition) >= len(d.Partitions) || !d.Partitions[r.partition].Armed)
		}
		return d.Topic == t.id && d.Phase == mirror.Arming && (first > 0 || !t.created) && !slices.ContainsFunc(t.records, exposed)
	})
}

// wantsNamesake reports whether a mirror waits to copy another topic of the same name, which the health check then lists.
func wantsNamesake(s *site, t *modelTopic) bool {
	return slices.ContainsFunc(mirrorsOf(s), func(d mirror.Description) bool {
		return slices.ContainsFunc(d.Topics, func(c mirror.TopicDescription) bool { return c.Name == t.name && c.Topic != t.id && copying(c) })
	})
}
