package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

// insist runs a command, and does what its refusal advises.
func (o *operatorRun) insist(at *site, text string) error {
	err := o.mirrors(at, text)
	if advice := includeFirst.FindStringSubmatch(o.printed); advice != nil && o.retries == 0 && o.mirrors(at, advice[1]) == nil {
		err = o.mirrors(at, text)
	}
	if advice := freeFirst.FindStringSubmatch(fmt.Sprint(err)); advice != nil {
		if err = o.mirrors(o.world.siteNamed(core.ClusterID(advice[1])), advice[2]); err != nil {
			return err
		}
		err = o.mirrors(at, text)
	}
	if o.retries++; err == nil || o.retries > 2*attempts {
		o.retries = 0
		return err
	}
	if advice := inCircle.FindStringSubmatch(err.Error()); advice != nil {
		if circling := o.copiedFrom(advice[1], advice[2], strings.Split(advice[4], ",")); circling != "" {
			return o.mirrors(o.world.siteNamed(core.ClusterID(advice[5])), strings.Replace(advice[3], advice[4], circling, 1))
		}
	}
	o.readGrownList(err.Error())
	if advice := pairFirst.FindStringSubmatch(err.Error()); advice != nil {
		there := o.world.siteNamed(core.ClusterID(advice[2]))
		if strings.HasPrefix(advice[1], "--switchover") {
			o.broughtBackTo = there
		}
		return o.insist(there, advice[1])
	}
	if advice := deleteThere.FindStringSubmatch(err.Error()); advice != nil {
		if err := o.deleteTopic(o.world.siteNamed(core.ClusterID(advice[2])), advice[1]); err != nil {
			return err
		}
		return o.insist(at, text)
	}
	if advice := createThere.FindStringSubmatch(err.Error()); advice != nil {
		unused := slices.IndexFunc(topicNames, func(name string) bool {
			return !slices.ContainsFunc(o.world.sites, func(s *site) bool { return o.model.topicAt(s, name) != nil })
		})
		return o.createTopic(o.world.siteNamed(core.ClusterID(advice[1])), topicNames[max(unused, 0)], "")
	}
	if list, asks := errors.AsType[*admin.AcceptanceNeeded](err); asks {
		return o.consent(at, strings.TrimSuffix(text, " --accept-source"), list.Tails)
	}
	line := commandLine(strings.Fields(text))
	source := o.world.siteNamed(describeMirror(at, cmp.Or(line.value("--mirror"), pairMirror)).SourceCluster)
	if _, asks := errors.AsType[*admin.WriterNeeded](err); asks {
		offered := slices.DeleteFunc([]*site{at, o.otherSite(at, line)}, func(s *site) bool { return !strings.Contains(err.Error(), "--writer "+string(s.id)) })
		return o.insist(at, text+" --writer "+string(o.chooseWriter(offered[0], offered[len(offered)-1]).id))
	}
	if strings.Contains(err.Error(), "name the topics with --topics") {
		return o.insist(at, text+" --topics "+syncPattern)
	}
	if strings.Contains(err.Error(), "choose one with --mirror") {
		return o.insist(at, text+" --mirror "+pairMirror)
	}
	for reason := range strings.SplitSeq(err.Error()+"\n"+o.printed, "\n") {
		named := quotedTopic.FindStringSubmatch(reason)
		if named == nil || source == nil && !line.has("--pair") {
			continue
		}
		topic, loser := named[1], at
		if line.has("--failback") {
			loser = source
		} else if by := responder.FindStringSubmatch(reason); by != nil {
			loser = o.world.siteNamed(core.ClusterID(by[1]))
		}
		switch says := func(words string) bool { return strings.Contains(reason, words) }; {
		case says("name it to"):
			if slices.Contains(outputTopics, topic) {
				topic = bothOutputs
			}
			return o.insist(at, fmt.Sprintf("--failback --mirror %s --topics %s", line.value("--mirror"), topic))
		case says("--recover --accept-source") && line.has("--failback"):
			return o.mirrors(source, fmt.Sprintf("--recover --accept-source --mirror %s-failback --topics %s", line.value("--mirror"), topic))
		case says("--accept-source") && !line.has("--accept-source"):
			o.retries = 0
			return o.mirrors(at, text+" --accept-source")
		case says("different topics"), says("delete the topic on this cluster"):
			if err := o.deleteTopic(loser, topic); err != nil {
				return err
			}
			return o.mirrors(at, text)
		case says("has since deleted or lost it"):
			return errors.Join(o.deleteTopic(at, topic), o.mirrors(at, text))
		case runThereFirst.MatchString(reason):
			advice := runThereFirst.FindStringSubmatch(reason)
			if err := o.mirrors(o.world.siteNamed(core.ClusterID(advice[1])), advice[2]); err != nil || !says("to keep its records") {
				return err
			}
			return o.insist(at, text)
		case growFirst.MatchString(reason):
			if err := o.growTopic(o.world.siteNamed(core.ClusterID(growFirst.FindStringSubmatch(reason)[1])), Step{Topic: topic}); err != nil {
				return err
			}
			return o.insist(at, text)
		}
	}
	return err
}

// copiedFrom lists those of the topics that a site's mirrors copy from a source, as the value of --topics.
func (o *operatorRun) copiedFrom(at, source string, topics []string) string {
	return strings.Join(slices.DeleteFunc(topics, func(name string) bool {
		return !slices.ContainsFunc(mirrorsOf(o.world.siteNamed(core.ClusterID(at))), func(d mirror.Description) bool {
			return string(d.SourceCluster) == source && slices.ContainsFunc(d.Topics, func(t mirror.TopicDescription) bool { return t.Name == name && copying(t) })
		})
	}), ",")
}

// readGrownList extends what the operator was shown by the ranges that a refused start has printed.
func (o *operatorRun) readGrownList(refusal string) {
	for i, tail := range o.shown {
		_, ranges, _ := strings.Cut(refusal, fmt.Sprintf("topic %q has more records at stake", tail.Topic))
		_, last, _ := strings.Cut(ranges, fmt.Sprintf("partition %d offsets %d to ", tail.Partition, tail.From))
		if _, err := fmt.Sscanf(last, "%d", &tail.To); err == nil {
			o.shown[i].To = tail.To + 1
		}
	}
}

// chooseWriter prefers the site to which the operator has just moved the writes. Otherwise it prefers the site that has not
// lost data, or that lost it longer ago.
func (o *operatorRun) chooseWriter(a, b *site) *site {
	if o.broughtBackTo == a || o.broughtBackTo == b {
		return o.broughtBackTo
	}
	if x, y := o.model.sites[a.index].damagedAt, o.model.sites[b.index].damagedAt; x < y || x == y && chance(o.random, 0.5) {
		return a
	}
	return b
}

// consent repeats a command with --accept-source. Sometimes a producer writes to a listed topic while the operator reads.
// The ranges of DIVERGED topics are not in the list.
func (o *operatorRun) consent(at *site, text string, list []admin.Tail) error {
	if len(list) > 0 && o.retries == 1 && chance(o.random, 0.5) {
		loser := o.world.siteNamed(core.ClusterID(list[0].Cluster))
		if t := o.model.topicAt(loser, list[0].Topic); t != nil && !t.isOutput() {
			_ = o.writeOne(context.Background(), o.clients[loser.index], t.name) // a superseded site refuses it
		}
	}
	o.shown, o.paused = list, true // the refusal says to stop the producers
	defer func() { o.shown, o.paused = nil, false }()
	return o.insist(at, text+" --accept-source")
}

// saveDiverged follows the runbook before --recover --accept-source: it saves what the copy holds.
func (o *operatorRun) saveDiverged(at *site, line commandLine) {
	for _, d := range describeMirror(at, line.value("--mirror")).Topics {
		t := o.model.topic(d.Topic)
		if d.Phase != mirror.Diverged || t == nil || !line.selects(d.Name) {
			continue
		}
		o.log("%s: consume %s --to-end", at.id, d.Name)
		saved := map[*record]bool{}
		for index := range t.partitions() {
			id := core.PartitionID{Topic: t.id, Index: index}
			leader := brokerClient{o.clients[at.index], at.proc.newest.Leader(id)}
			batches, _, err := leader.readFrom(readUncommitted, id, 0)
			if err != nil {
				return
			}
			for _, b := range batches {
				saved[o.model.recordIn(b)] = true
			}
		}
		o.world.cover(coverDiverged)
		o.model.checkLogs()
		for _, r := range t.records {
			if r.held.has(at) && !saved[r] && !r.expired && !r.held.has(r.site) {
				o.world.fail(ruleRetention+" a DIVERGED copy cannot be saved", "the runbook for DIVERGED topics does not save %s at %s", r, at.id)
			}
		}
	}
}
