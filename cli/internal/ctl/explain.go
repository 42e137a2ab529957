package ctl

import (
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	evidence "lockstep/actors/audit"
	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/journal/audit"
	"lockstep/journal/log"
	"lockstep/journal/quorum"
)

// topicID turns --topic into the id that streams are named by, from what the control stream says.
func (c *journalDump) topicID() (string, error) {
	if c.Topic == "" {
		return "", nil
	}
	ids := map[string]string{} // name → newest id of that name
	known := map[string]bool{}
	partitions := map[string]int{} // by id
	learn := func(id core.TopicID, name string, n int) {
		ids[name], known[id.String()], partitions[id.String()] = id.String(), true, n
	}
	for _, dir := range c.DataDir {
		err := audit.Dump(dir, "control/controller", func(e audit.Entry) error {
			switch e.Type {
			case log.RecordEntry:
				ev, err := controller.DecodeEvent(e.Entry.Payload)
				if err != nil {
					return err
				}
				switch ev := ev.(type) {
				case controller.TopicCreated:
					learn(ev.Topic.Topic, ev.Topic.Name, len(ev.Topic.Partitions))
				case controller.TopicRenamed:
					learn(ev.Topic, ev.To, partitions[ev.Topic.String()])
				case controller.PartitionsAdded:
					for _, p := range ev.Partitions {
						partitions[ev.Topic.String()] = max(partitions[ev.Topic.String()], int(p.Index)+1)
					}
				default: // nothing about which topics there are
				}
			case log.RecordSnapshot:
				return learnSnapshot(e.Entry.Payload, learn)
			case log.RecordDrop, log.RecordSegments:
			}
			return nil
		})
		if err != nil {
			return "", fmt.Errorf("look for topic %s in %s: %w", c.Topic, dir, err)
		}
	}
	id, named := ids[c.Topic]
	if !named && known[c.Topic] {
		id, named = c.Topic, true
	}
	if n := partitions[id]; named && n > 0 && int(c.Partition) >= n {
		return "", fmt.Errorf("topic %s has no partition %d in these journals: it has %d, from 0 to %d", c.Topic, c.Partition, n, n-1)
	}
	if named {
		return id, nil
	}
	names := slices.Sorted(maps.Keys(ids))
	if len(names) == 0 {
		return "", fmt.Errorf("no topic %s in these journals, which contain no topics: add the --data-dir of another broker", c.Topic)
	}
	return "", fmt.Errorf("no topic %s in these journals; known topics: %s", c.Topic, strings.Join(names, ", "))
}

func learnSnapshot(payload []byte, learn func(core.TopicID, string, int)) error {
	snap, err := quorum.ParseSnapshot(payload)
	if err != nil || snap.Absent {
		return err
	}
	state, err := controller.Machine().Restore("controller", snap.State)
	if err != nil {
		return err
	}
	for _, fact := range state.Facts() {
		if t, ok := fact.(image.TopicChanged); ok {
			learn(t.Topic.ID, t.Topic.Name, len(t.Topic.Partitions))
		}
	}
	return nil
}

// holder is one replica that has the record in its log.
type holder struct {
	Cluster string   `json:"cluster"`
	Broker  int32    `json:"broker"`
	DataDir string   `json:"dataDir"`
	Batch   batchRow `json:"batch"`
}

// explanation is the audit's answer for one record.
type explanation struct {
	Topic     string                           `json:"topic"`
	Partition int32                            `json:"partition"`
	Offset    int64                            `json:"offset"`
	Verdict   string                           `json:"verdict"`
	Entry     *highwater.HighWatermarkAdvanced `json:"entry"`
	Mode      string                           `json:"mode"`
	Holders   []holder                         `json:"holders"`
	Deletions []deletion                       `json:"deletions"`
	Compacted []compacted                      `json:"compacted"`
	Folded    *evidence.Range                  `json:"folded,omitempty"`
}

// explain renders the result of audit ack, with the ledger entry and the batches that it rests on.
func (c *journalDump) explain(w io.Writer, topic string) error {
	sites, err := (&auditFlags{DataDir: c.DataDir}).localSites()
	if err != nil {
		return err
	}
	var sources []evidence.Source
	for _, site := range sites {
		defer site.Close()
		sources = append(sources, site.Ask)
	}
	a, err := evidence.Ack(context.Background(), sources, evidence.Query{Topic: topic, Partition: c.Partition, Offset: core.Offset(c.Offset)})
	if err != nil {
		return err
	}
	out := explanation{Topic: c.Topic, Partition: c.Partition, Offset: c.Offset, Mode: a.Mode, Holders: []holder{}, Deletions: []deletion{}, Compacted: []compacted{}}
	if len(a.Commits) > 0 {
		out.Entry, out.Folded = entryOf(a.Commits[0]), a.Commits[0].Folded
	}
	for _, h := range a.Holders {
		if err := out.add(h, topic); err != nil {
			return err
		}
	}
	out.Verdict = verdict(a, out)
	if c.JSON {
		err = printJSON(w, out)
	} else {
		printExplanation(w, out)
	}
	switch {
	case err != nil || a.Verdict == evidence.Committed || a.Verdict == evidence.Unproven:
		return err
	case out.Entry == nil && len(a.Problems) == 0:
		return fmt.Errorf("record %w: %s", errUnwanted, unproven(out))
	}
	return fmt.Errorf("record %w: %s; clusterctl audit ack shows every commit and replica", errUnwanted, a.Verdict)
}

// add lists a replica by what it has at the offset.
func (e *explanation) add(h evidence.Holder, topic string) error {
	switch cluster, broker := string(h.Site), int32(h.Broker); h.State {
	case "HELD":
		row, err := render(audit.Entry{Record: log.Record{Type: log.RecordEntry, Entry: *h.Batch}})
		if err != nil {
			return err
		}
		e.Holders = append(e.Holders, holder{cluster, broker, h.Dir, row.Body.(batchRow)})
	case "DELETED":
		var start logStart
		if err := audit.Dump(h.Dir, fmt.Sprintf("partition/%s/%d/", topic, e.Partition), start.consider); err != nil {
			return err
		}
		e.Deletions = append(e.Deletions, deletion{cluster, broker, h.Dir, int64(start.at), start.why, start.when})
	case "COMPACTED":
		e.Compacted = append(e.Compacted, compacted{cluster, broker, h.Dir})
	}
	return nil
}

// entryOf presents a folded range as one move of the high watermark.
func entryOf(c evidence.Commit) *highwater.HighWatermarkAdvanced {
	r := c.Folded
	if r == nil {
		return c.Entry
	}
	e := &highwater.HighWatermarkAdvanced{Stamp: -1, LeaderEpoch: r.Epoch, From: r.From, To: r.To, WallMs: r.LastMs,
		Mode: int8(slices.Index([]string{"LOCAL", "SYNC", "RELEASED"}, r.Mode))}
	for _, replica := range r.Replicas {
		e.Replicas = append(e.Replicas, highwater.LedgerReplica{Replica: replica, LEO: r.To})
	}
	for _, g := range r.Gates {
		for class := range mirror.ClassUnsynced + 1 {
			if class.String() == g.Class {
				e.Gates = append(e.Gates, highwater.LedgerGate{Cluster: g.Site, Mirror: g.Mirror, Epoch: -1, Floor: r.To, Class: int8(class)})
			}
		}
	}
	return e
}

// unproven says where the proof may be.
func unproven(e explanation) string {
	if len(e.Holders) == 0 && len(e.Deletions) > 0 {
		return "the offset is below the log start offset, and these journals do not prove that it was acknowledged before deletion; pass the --data-dir of every broker"
	}
	if len(e.Holders) == 0 {
		return "it was not found in these journals; check the partition and offset, and pass the --data-dir of every broker"
	}
	return "the replicas above hold it, but these journals do not prove that it was acknowledged; pass the --data-dir of every broker. " +
		"For a mirror topic, the acknowledgement is recorded in the journals of the source"
}

// verdict puts the audit's verdict into a sentence.
func verdict(a evidence.Acked, e explanation) string {
	gone := ""
	if len(e.Holders) == 0 && len(e.Deletions) > 0 {
		gone = "; DELETED since"
	} else if len(e.Holders) == 0 && len(e.Compacted) > 0 {
		gone = "; COMPACTED since"
	}
	switch {
	case a.Verdict == evidence.Committed:
		return "COMMITTED under " + e.Mode + gone
	case a.Verdict == evidence.Unproven:
		return "COMMITTED under " + e.Mode + ", UNPROVEN: " + reported(e.Entry) + gone
	case a.Verdict != evidence.Unknown || len(a.Problems) > 0:
		return printable(fmt.Sprintf("%s: %s", a.Verdict, strings.Join(slices.Concat(a.Notes, a.Problems), " ")))
	case len(e.Compacted) > 0 && len(e.Holders)+len(e.Deletions) == 0:
		return "COMPACTED: the record was replaced by a newer one with the same key, was an expired tombstone, or was aborted; no ledger entry covers it"
	case gone != "":
		return "DELETED: the offset is below the log start offset, and no ledger entry covers it"
	case len(e.Holders) == 0:
		return "UNKNOWN: no replica here holds the record and no ledger entry covers it"
	default:
		return "UNKNOWN: no durable ledger entry covers the record; it may have been acknowledged after the last one"
	}
}

// reported names the mirrors whose part of an acknowledgement rests on their word alone (R14).
func reported(e *highwater.HighWatermarkAdvanced) string {
	var names []string
	for _, g := range e.Gates {
		if g.Class == int8(mirror.ClassUnsynced) {
			return "a cluster ran with durability=os, so what mirror " + string(g.Mirror) + " or the source held may have been in a page cache alone"
		}
		if g.Class == int8(mirror.ClassReported) {
			names = append(names, string(g.Mirror))
		}
	}
	return "mirror " + strings.Join(names, ", ") + " holds it as reported by the peer, which proves one copy, in the log of its leader"
}

func printExplanation(w io.Writer, e explanation) {
	fmt.Fprintf(w, "%s/%d offset %d: %s\n", e.Topic, e.Partition, e.Offset, e.Verdict)
	if e.Folded != nil {
		fmt.Fprintf(w, "The ledger entry has expired. This is its folded range, which began at %s.\n", instant(e.Folded.FirstMs))
	}
	if e.Entry != nil {
		fmt.Fprintf(w, "\nreleased by: HW %d -> %d in leader epoch %d, stamp %d, at %s\n", e.Entry.From, e.Entry.To, e.Entry.LeaderEpoch, e.Entry.Stamp, instant(e.Entry.WallMs))
		t := table{heads: []string{"PARTICIPANT", "DURABLE-BELOW"}, limits: []int{84}}
		for _, r := range e.Entry.Replicas {
			t.add(fmt.Sprintf("local broker %d", r.Replica), fmt.Sprint(r.LEO))
		}
		for _, g := range e.Entry.Gates {
			if g.Class == int8(mirror.ClassReported) {
				t.add(fmt.Sprintf("mirror %s, as reported by the peer (registration %d)", g.Mirror, g.Epoch), fmt.Sprint(g.Floor))
				continue
			}
			t.add(fmt.Sprintf("every in-sync replica of cluster %s (mirror %s, registration %d)", g.Cluster, g.Mirror, g.Epoch), fmt.Sprint(g.Floor))
		}
		t.print(w)
	}
	fmt.Fprintln(w)
	t := table{heads: []string{"HELD-BY", "BATCH", "LEADER-EPOCH", "PRODUCER", "DATA-DIR"}, names: []int{0}}
	for _, h := range e.Holders {
		t.add(fmt.Sprintf("%s/%d", h.Cluster, h.Broker), fmt.Sprintf("%d-%d", h.Batch.Base, h.Batch.Last), fmt.Sprint(h.Batch.LeaderEpoch),
			fmt.Sprintf("%d/%d/%d", h.Batch.ProducerID, h.Batch.ProducerEpoch, h.Batch.BaseSequence), h.DataDir)
	}
	t.print(w)
	printDeletions(w, e.Deletions)
	printCompacted(w, e.Compacted)
}
