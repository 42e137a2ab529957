package ctl

import (
	"context"
	"fmt"
	"io"
	"strconv"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

// previewRow is what would be kept of one partition, as JSON. -1 means unknown.
type previewRow struct {
	Mirror       string `json:"mirror"`
	Topic        string `json:"topic"`
	Partition    int32  `json:"partition"`
	Class        string `json:"class"`
	SourceEpoch  int32  `json:"sourceEpoch"`
	Floor        int64  `json:"floor"`
	LogEnd       int64  `json:"logEnd"`
	SourceOffset int64  `json:"sourceOffset"`
	ZeroRPOFrom  int64  `json:"zeroRpoFrom"`
	ClaimTime    string `json:"claimTime"`
	State        string `json:"state"`
	Era          int64  `json:"era"`
	Kept         string `json:"kept"`

	Skipped *skippedRange `json:"skipped,omitempty"`

	Applications *applicationPreview `json:"applications,omitempty"` // on the first row
}

// preview says what a verb would keep, from what this cluster knows now, and does nothing.
func (c *mirrorsCommand) preview(ctx context.Context, w io.Writer, cl *admin.Client, m mirrorInfo) error {
	rows := []previewRow{}
	notes := map[string]string{}
	printWarnings(c.warnings, m.PatternGaps)
	for _, t := range m.Topics {
		if !c.matches(t.TopicName) || t.Phase == "STOPPED" {
			continue
		}
		if text := c.objection(t); text != "" {
			notes[t.TopicName] = text
		}
		for _, p := range t.Partitions {
			rows = append(rows, previewOne(m.MirrorName, t, p))
		}
	}
	if len(rows) > 0 {
		c.printWitnessNote(ctx, cl)
		rows[0].Applications = c.previewApplications(ctx, cl)
	}
	if c.JSON {
		return printJSON(w, rows)
	}
	if len(rows) == 0 {
		fmt.Fprintf(w, "Mirror %s has no matching topic that is still mirrored\n", c.Mirror)
		return nil
	}
	t := table{heads: []string{"TOPIC", "PARTITION", "CLASS", "SOURCE-EPOCH", "FLOOR", "LOG-END", "SOURCE-OFFSET", "T", "KEPT"}, limits: []int{40, 10, 8, 12, 12, 12, 13, 24, 120}, names: []int{0}, spare: []int{3, 6}}
	shown := map[string]bool{}
	for _, r := range rows {
		t.add(r.Topic, strconv.Itoa(int(r.Partition)), r.Class, number(int64(r.SourceEpoch)), number(r.Floor), number(r.LogEnd), number(r.SourceOffset), r.ClaimTime, r.Kept)
	}
	t.print(w)
	for _, r := range rows {
		if text := notes[r.Topic]; text != "" && !shown[r.Topic] {
			shown[r.Topic] = true
			fmt.Fprintf(w, "Topic %s: %s\n", printable(r.Topic), printable(text))
		}
	}
	for _, r := range rows {
		r.Skipped.print(w, r.Topic, r.Partition)
	}
	rows[0].Applications.print(w, c.Failover)
	return nil
}

// objection is what would be refused or should be thought over.
func (c *mirrorsCommand) objection(t messages.DescribeClusterMirrorsResponseTopic) string {
	switch confirmed := standing.Of(standing.Described(&t)).Confirmed(); {
	case t.Phase == "STOPPING":
		return "is already being stopped: " + t.State
	case t.Successor != "":
		return value(t.ErrorMessage)
	case c.Failover && t.Phase != "SYNC":
		return ofTopic(t)
	case c.Switchover && t.Phase != "SYNC":
		return "a switchover would be refused: it is " + t.State + ", not SYNC"
	case c.Switchover && !confirmed:
		return "a switchover would be refused: " + t.State
	case c.Failover && confirmed:
		return "the source was reachable a moment ago: if it still is, --switchover loses nothing"
	}
	return ""
}

func previewOne(mirror string, t messages.DescribeClusterMirrorsResponseTopic, p messages.DescribeClusterMirrorsResponsePartition) previewRow {
	row := previewRow{Mirror: mirror, Topic: t.TopicName, Partition: p.PartitionIndex, SourceEpoch: p.SourceEpoch, Floor: p.Floor,
		LogEnd: p.DestinationOffset, SourceOffset: p.SourceOffset, ZeroRPOFrom: p.ZeroRpoFrom, ClaimTime: instant(t.ClaimTimeMs), State: t.State, Era: t.Era}
	row.Class, row.Kept = partitionCopy(t, p).Preview()
	row.Skipped = skippedOf(p)
	return row
}

func partitionCopy(t messages.DescribeClusterMirrorsResponseTopic, p messages.DescribeClusterMirrorsResponsePartition) admin.PartitionCopy {
	t.Partitions = nil // reading them all for each one would be quadratic
	facts := standing.Described(&t)
	// The source may have acted on the request to stop waiting, even if its response has not arrived.
	withdrawn := facts.Phase == "DEMOTING"
	return admin.PartitionCopy{Armed: p.Armed, ZeroRPO: t.ZeroRpo, ClaimTimeMs: t.ClaimTimeMs, Lag: p.Lag, SourceOffset: p.SourceOffset, LogEnd: p.DestinationOffset,
		Refused: p.Refused || withdrawn, Unconfirmed: facts.Unheard(), Successor: t.Successor, Skipped: p.SkippedTotal, Unproven: !facts.Proven}
}
