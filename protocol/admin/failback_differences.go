package admin

import (
	"context"
	"fmt"
	"slices"

	"lockstep/protocol/messages"
	"lockstep/protocol/wire"
)

// Difference is something that a failback does not bring back.
type Difference struct {
	Kind DifferenceKind `json:"kind"`
	// Name identifies the topic, group, ACL, quota or user. It is empty if the text is about all of the kind.
	Name string `json:"name"`
	Text string `json:"text"` // what differs, and the remedy
}

// DifferenceKind says what a Difference is about. A newer cluster may report other kinds.
type DifferenceKind string

// The kinds of difference. Most are named after a task of metadata sync.
const (
	DifferentTopic    DifferenceKind = "topics"
	DifferentSettings DifferenceKind = "topic_settings"
	DifferentOffsets  DifferenceKind = "group_offsets"
	DifferentMembers  DifferenceKind = "group_members"
	DifferentACL      DifferenceKind = "acls"
	DifferentQuota    DifferenceKind = "quotas"
	DifferentUser     DifferenceKind = "scram_users"
	DifferentMirror   DifferenceKind = "mirror"
	NotCompared       DifferenceKind = "not_compared"
)

// topicDifferences lists the topics that will not end up as the destination has them.
func (s failbackState) topicDifferences() (list []Difference) {
	if !listBeforeMoving {
		return nil
	}
	home := s.home.cluster
	for _, name := range sorted(s.skipped) {
		list = append(list, Difference{DifferentTopic, name, "it does not move: " + s.skipped[name]})
	}
	for _, name := range s.sourceOnly {
		list = append(list, Difference{DifferentTopic, name, fmt.Sprintf(
			"only cluster %s has it, and it will be writable there and mirrored again: if it was deleted at cluster %s, delete it at cluster %[1]s too", home, s.away.cluster)})
	}
	for _, name := range s.lost {
		list = append(list, Difference{DifferentTopic, name, fmt.Sprintf(
			"cluster %s no longer has what was written to it after its takeover: cluster %s continues from its own log, and reuses those offsets", s.away.cluster, home)})
	}
	for _, t := range s.leftovers {
		list = append(list, Difference{DifferentTopic, t.name, fmt.Sprintf(
			"cluster %s no longer has it, and cluster %s keeps a read-only copy: if it was not meant to go, run --stop --mirror %s --topics %s there", s.away.cluster, home, wire.ShellQuote(t.home.mirror), wire.ShellQuote(t.name))})
	}
	for _, name := range s.unmatched {
		list = append(list, Difference{DifferentTopic, name, fmt.Sprintf(
			"only cluster %s has it, and it matches no pattern of the mirror: to move it, run --alter --mirror %s --include %s --sync there, then --failback", s.away.cluster, wire.ShellQuote(s.mirror.MirrorName), wire.ShellQuote(name))})
	}
	return append(list, s.endedGates()...)
}

// endedGates lists the mirrors of third sites whose registrations end when the old source becomes a copy.
func (s failbackState) endedGates() (list []Difference) {
	rejoining := map[string]bool{}
	for _, t := range s.topics {
		rejoining[t.name] = t.step() == FailbackRejoin
	}
	for _, t := range s.home.Sources {
		for _, r := range t.Registrations {
			if !rejoining[t.TopicName] || !r.Registered || r.ClusterId == s.away.cluster {
				continue
			}
			d := Difference{DifferentMirror, r.MirrorName, fmt.Sprintf(
				"cluster %s stops waiting for it, so it protects nothing until cluster %s has made it SYNC again after the failback", s.home.cluster, r.ClusterId)}
			if !slices.Contains(list, d) {
				list = append(list, d)
			}
		}
	}
	return list
}

// listDifferences has the old source compare its metadata with the destination's, just before the writes move.
func (r *failbackRun) listDifferences(ctx context.Context, state failbackState, topics []plannedTopic) error {
	mirrors := map[string]bool{}
	for _, t := range topics {
		mirrors[t.home.mirror] = true
	}
	if mirrors[r.ReverseMirror()] {
		if err := r.configureReverse(ctx, state); err != nil {
			return err
		}
	}
	if !listBeforeMoving {
		return nil
	}
	var list []Difference
	for _, mirror := range sorted(mirrors) {
		res, err := r.Source.describeMetadata(ctx, &messages.DescribeMirrorMetadataRequest{MirrorName: mirror, Compare: true})
		if err != nil {
			return fmt.Errorf("compare the metadata of the two clusters: %w", err)
		}
		if !res.Compared {
			list = append(list, Difference{Kind: NotCompared, Text: fmt.Sprintf(
				"cluster %s runs a release that cannot compare groups, ACLs, users and quotas: repeat there what you changed or deleted at cluster %s", state.home.cluster, state.away.cluster)})
		}
		for _, d := range res.Differences {
			list = append(list, Difference{DifferenceKind(d.Kind), d.Name, d.Text})
		}
	}
	r.notify(FailbackNotice{Differences: list})
	return nil
}

// readMove gets the transactions of the move, and reports the topics that opened without the destination's final group offsets.
func (r *failbackRun) readMove(ctx context.Context, state failbackState) error {
	res, err := r.Source.DescribeMetadata(ctx, r.ReverseMirror(), false)
	if err != nil {
		return err
	}
	moved := map[string]bool{}
	for _, t := range state.topics {
		moved[t.name] = true
	}
	r.transactions, r.unlistedTransactions = Resolutions(res, func(topic string) bool { return moved[topic] }), res.UnlistedResolutions
	var list []Difference
	for _, w := range res.Warnings {
		if w.Offsets != "" && moved[w.Topic] {
			list = append(list, Difference{Kind: DifferentOffsets, Text: fmt.Sprintf("topic %q: %s", w.Topic, w.Offsets)})
		}
	}
	r.notify(FailbackNotice{Differences: list})
	return nil
}
