package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"sort"
	"strconv"
	"strings"
	"time"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

// describeRow is one partition as JSON. Users pipe it to jq: fields may be added, never renamed.
type describeRow struct {
	Mirror            string   `json:"mirror"`
	Topic             string   `json:"topic"`
	Partition         int32    `json:"partition"`
	SourceOffset      int64    `json:"sourceOffset"`
	DestinationOffset int64    `json:"destinationOffset"`
	Lag               int64    `json:"lag"`
	State             string   `json:"state"`
	RetryAttempt      int16    `json:"retryAttempt"`
	ErrorMessage      string   `json:"errorMessage"`
	DesiredType       string   `json:"desiredType"`
	EffectiveType     string   `json:"effectiveType"`
	RecoveryPending   bool     `json:"recoveryPending"`
	TopicState        string   `json:"topicState"`
	Phase             string   `json:"phase"`
	ArmedPartitions   int32    `json:"armedPartitions"`
	Armed             bool     `json:"armed"`
	ZeroRPOFrom       int64    `json:"zeroRpoFrom"`
	ClaimTime         string   `json:"claimTime"`
	Unconfirmed       bool     `json:"unconfirmed"`
	LastMirrorEpoch   int32    `json:"lastMirrorEpoch"`
	SourceEpoch       int32    `json:"sourceEpoch"`
	Floor             int64    `json:"floor"`
	SourceEnd         int64    `json:"sourceEnd"`
	Era               int64    `json:"era"`
	Verb              string   `json:"verb"`
	SwitchingOver     bool     `json:"switchingOver"`
	SourceObeys       string   `json:"sourceObeys"`
	Class             string   `json:"class"`
	ZeroRPO           bool     `json:"zeroRpo"`
	TopicMessage      string   `json:"topicMessage"`
	Paused            bool     `json:"paused"`
	PatternGaps       []string `json:"patternGaps,omitempty"`
	Link              string   `json:"link,omitempty"`
	LinkError         string   `json:"linkError,omitempty"`
	SourceTopic       string   `json:"sourceTopic,omitempty"` // of a DELETED copy
	DeletedAt         string   `json:"deletedAt,omitempty"`

	Successor string        `json:"successor,omitempty"`
	Skipped   *skippedRange `json:"skipped,omitempty"`

	MetadataSync *metadataSync `json:"metadataSync,omitempty"` // on the first row of each mirror
}

func (c *mirrorsCommand) describe(ctx context.Context, w io.Writer, cl *admin.Client) error {
	if c.Sources {
		return c.describeSources(ctx, w, cl)
	}
	var names []string
	if c.Mirror != "" {
		names = []string{c.Mirror}
	}
	mirrors, err := cl.Describe(ctx, names...)
	if err != nil {
		return err
	}
	rows := []describeRow{}
	var notes, known []string
	topics := table{heads: []string{"MIRROR", "TOPIC", "TYPE", "ARMED", "ERA", "STATE"}, limits: []int{30, 40}, names: []int{0, 1}, spare: []int{2, 4}}
	for _, m := range mirrors {
		known = append(known, namesOfCopies(c.deletedCopies(m))...)
		for _, t := range m.Topics {
			if len(c.Topics) > 0 && !c.matches(t.TopicName) {
				continue
			}
			known = append(known, t.TopicName)
			kind := typeName(t.EffectiveMirrorType)
			if t.DesiredMirrorType != t.EffectiveMirrorType {
				kind += " (desired " + typeName(t.DesiredMirrorType) + ")"
			}
			topics.add(m.MirrorName, t.TopicName, kind, fmt.Sprintf("%d/%d", t.ArmedPartitions, len(t.Partitions)), number(t.Era), t.State)
			if text := ofTopic(t); text != "" {
				notes = append(notes, fmt.Sprintf("Topic %s of mirror %s: %s", printable(t.TopicName), printable(m.MirrorName), printable(text)))
			}
			for _, p := range t.Partitions {
				row := describeOne(m.MirrorName, t, p)
				row.Paused, row.PatternGaps = t.Paused, m.PatternGaps
				row.Link, row.LinkError = m.Link, m.LinkError
				broken := row.State == "FAILED" || row.State == "DIVERGED" || row.State == "ORPHANED"
				if c.Failed && broken && row.ErrorMessage == "" {
					row.ErrorMessage = row.TopicMessage
				}
				if !c.Failed || broken || row.ErrorMessage != "" {
					rows = append(rows, row)
				}
			}
		}
	}
	if len(mirrors) > 0 {
		warnUnmatched(c.warnings, c.Topics, known, "that is mirrored to this cluster")
	}
	c.addMetadataSync(ctx, cl, rows)
	switch {
	case c.JSON && c.Failed:
		return printJSON(w, rows)
	case c.JSON:
		return printJSON(w, append(rows, c.deletedRows(mirrors)...))
	case c.Failed:
		printFailed(w, rows)
	case len(rows) == 0:
		fmt.Fprintln(w, "No mirror partitions found")
		printPatterns(w, mirrors)
		c.printDeleted(w, mirrors)
		return c.describeSources(ctx, w, cl)
	default:
		topics.print(w)
		for _, n := range notes {
			fmt.Fprintln(w, indented(n))
		}
		printLinks(w, mirrors)
		printPatterns(w, mirrors)
		fmt.Fprintln(w)
		printPartitions(w, rows)
		for _, r := range rows {
			r.Skipped.print(w, r.Topic, r.Partition)
		}
		c.printMetadataSync(w, rows)
		c.printDeleted(w, mirrors)
		return c.describeSources(ctx, w, cl)
	}
	return nil
}

func describeOne(mirror string, t messages.DescribeClusterMirrorsResponseTopic, p messages.DescribeClusterMirrorsResponsePartition) describeRow {
	return describeRow{Mirror: mirror, Topic: t.TopicName, Partition: p.PartitionIndex, SourceOffset: p.SourceOffset,
		DestinationOffset: p.DestinationOffset, Lag: p.Lag, State: p.StateValue, RetryAttempt: p.RetryAttempt,
		ErrorMessage: value(p.ErrorMessage), DesiredType: typeName(t.DesiredMirrorType), EffectiveType: typeName(t.EffectiveMirrorType),
		RecoveryPending: t.RecoveryPending, TopicState: t.State, Phase: t.Phase, ArmedPartitions: t.ArmedPartitions, Armed: p.Armed,
		ZeroRPOFrom: p.ZeroRpoFrom, ClaimTime: instant(t.ClaimTimeMs), Unconfirmed: t.Unconfirmed, ZeroRPO: t.ZeroRpo, TopicMessage: value(t.ErrorMessage), LastMirrorEpoch: p.LastMirrorEpoch,
		SourceEpoch: p.SourceEpoch, Floor: p.Floor, SourceEnd: p.SourceEnd, Era: t.Era, Verb: verbOf(t), SwitchingOver: t.SwitchingOver,
		SourceObeys: obedience(t), Successor: t.Successor, Skipped: skippedOf(p), Class: t.Class}
}

// verbOf is what ends or ended the mirroring; empty while it goes on.
func verbOf(t messages.DescribeClusterMirrorsResponseTopic) string {
	if t.Phase == "STOPPING" || t.Phase == "STOPPED" {
		return t.Verb
	}
	return ""
}

// obedience is what the old source says of a failover; empty when there was none.
func obedience(t messages.DescribeClusterMirrorsResponseTopic) string {
	switch {
	case verbOf(t) != "failover":
		return ""
	case t.TellingSource:
		return "not answered"
	case t.SourceObeys == 1:
		return "yes"
	case t.SourceObeys == 2:
		return "no"
	default:
		return "not asked"
	}
}

func printPartitions(w io.Writer, rows []describeRow) {
	t := table{heads: []string{"MIRROR", "TOPIC", "PARTITION", "SOURCE-OFFSET", "DESTINATION-OFFSET", "LAG", "STATE", "ZERO-RPO-FROM", "ERROR"},
		limits: []int{30, 40, 10, 15, 18, 10, 24, 15, 0}, names: []int{0, 1, 6}, spare: []int{7, 4, 3}}
	for _, r := range rows {
		from := "-"
		if r.Armed {
			from = number(r.ZeroRPOFrom)
		}
		t.add(r.Mirror, r.Topic, strconv.Itoa(int(r.Partition)), number(r.SourceOffset), number(r.DestinationOffset), number(r.Lag), r.State, from, r.ErrorMessage)
	}
	t.print(w)
}

func printFailed(w io.Writer, rows []describeRow) {
	if len(rows) == 0 {
		fmt.Fprintln(w, "No failed partitions found")
		return
	}
	t := table{heads: []string{"MIRROR", "TOPIC", "PARTITION", "RETRY", "ERROR"}, limits: []int{30, 40, 10, 14, 80}, names: []int{0, 1}}
	for _, r := range rows {
		retry := strconv.Itoa(int(r.RetryAttempt))
		if r.RetryAttempt < 0 {
			retry = "NonRetryable"
		}
		t.add(r.Mirror, r.Topic, strconv.Itoa(int(r.Partition)), retry, r.ErrorMessage)
	}
	t.print(w)
}

// listRow is one mirror as JSON.
type listRow struct {
	Mirror          string   `json:"mirror"`
	Topics          []string `json:"topics"`
	SourceClusterID string   `json:"sourceClusterId"`
	SourceBootstrap string   `json:"sourceBootstrap"`
	patternsRow
}

func (c *mirrorsCommand) list(ctx context.Context, w io.Writer, cl *admin.Client) error {
	mirrors, err := cl.List(ctx)
	if err != nil {
		return err
	}
	described, err := cl.Describe(ctx)
	if err != nil {
		return err
	}
	patterns := map[string]patternsRow{}
	for _, m := range described {
		patterns[m.MirrorName] = patternsOf(m)
	}
	rows := []listRow{}
	t := table{heads: []string{"MIRROR", "TOPICS", "SOURCE-CLUSTER-ID", "SOURCE-BOOTSTRAP-SERVER"}, limits: []int{30, 10, 26, 50}, names: []int{0, 2}}
	for _, m := range mirrors {
		rows = append(rows, listRow{m.MirrorName, m.TopicNames, m.SourceClusterId, m.SourceBootstrap, patterns[m.MirrorName]})
		t.add(m.MirrorName, strconv.Itoa(int(m.TopicCount)), m.SourceClusterId, m.SourceBootstrap)
	}
	switch {
	case c.JSON:
		return printJSON(w, rows)
	case len(rows) == 0:
		fmt.Fprintln(w, "No mirrors found")
	default:
		t.print(w)
	}
	return nil
}

// until polls the destination and shows one line per change of state, or a progress bar if the topics are many.
func (c *mirrorsCommand) until(ctx context.Context, w io.Writer, cl *admin.Client, topics []string, next string, reached func(messages.DescribeClusterMirrorsResponseTopic) bool) error {
	deadline := c.host.Env.Now().Add(c.Timeout)
	shown, causes, phases := map[string]string{}, map[string]string{}, map[string]string{}
	many := len(topics) > maxListed
	var barAt time.Time
	for {
		asked := c.host.Env.Now()
		mirrors, err := cl.DescribeTopics(ctx, c.Mirror)
		if err != nil && c.host.Env.Now().Before(deadline) {
			mirrors, err = cl.DescribeTopics(ctx, c.Mirror) // the next node may respond where this one hangs or is cut off
		}
		if errors.Is(err, os.ErrDeadlineExceeded) && c.host.Env.Now().Before(deadline) {
			_, _ = fmt.Fprintln(w, "The cluster is slow to respond; still waiting")
			continue
		}
		if err != nil {
			return fmt.Errorf("%w\n%s", err, next)
		}
		// Describing a large mirror takes CPU from the operation that is awaited.
		pause := min(max(200*time.Millisecond, 2*c.host.Env.Since(asked)), 2*time.Second)
		left := setOf(topics)
		for _, m := range mirrors {
			forgetDeleted(w, m, left)
			for _, t := range m.Topics {
				if !left[t.TopicName] {
					continue
				}
				if shown[t.TopicName] != t.State && !many {
					fmt.Fprintf(w, "%s: %s\n", printable(t.TopicName), printable(t.State))
				}
				shown[t.TopicName], phases[t.TopicName] = t.State, t.Phase
				if t.UnregisterDenied && causes[t.TopicName] != ofTopic(t) {
					printWarnings(c.warnings, []string{fmt.Sprintf("topic %q: %s", t.TopicName, ofTopic(t))})
				}
				if causes[t.TopicName] = ofTopic(t); reached(t) {
					delete(left, t.TopicName)
				}
			}
		}
		if many && (len(left) == 0 || c.host.Env.Since(barAt) >= barInterval) {
			barAt = c.host.Env.Now()
			fmt.Fprintln(w, progressBar(len(topics), countPhases(left, phases)))
		}
		if len(left) == 0 {
			return nil
		}
		if c.host.Env.Now().After(deadline) {
			var names []string
			for name := range left {
				names = append(names, name+" ("+printable(strings.TrimSuffix(shown[name]+"; "+causes[name], "; "))+")")
			}
			sort.Strings(names)
			return fmt.Errorf("%w: timed out after %s: %s\n%s", errUnwanted, c.Timeout, abridged(names), next)
		}
		if err := c.host.sleep(ctx, pause); err != nil {
			return err
		}
	}
}

// goesOn ends a --wait that ran out of time.
const goesOn = "the operation continues in the background; --describe shows what it is waiting for"

// settled is where --wait ends. PARTIAL and UNCONFIRMED topics are of type SYNC, and their zero RPO is not confirmed. A
// DEMOTING topic is of type ASYNC, and producers at the source may still wait for it.
func settled(t messages.DescribeClusterMirrorsResponseTopic, kind int8) bool {
	if kind == admin.Sync {
		return standing.Of(standing.Described(&t)).Confirmed()
	}
	return t.EffectiveMirrorType == kind && t.Phase != "" && t.Phase != "DEMOTING"
}

func stopped(t messages.DescribeClusterMirrorsResponseTopic) bool {
	for _, p := range t.Partitions {
		if p.StateValue != "STOPPED" {
			return false
		}
	}
	return len(t.Partitions) > 0 || t.Phase == "STOPPED"
}

func number(n int64) string {
	if n < 0 {
		return "-"
	}
	return strconv.FormatInt(n, 10)
}

func instant(ms int64) string {
	if ms <= 0 {
		return ""
	}
	return time.UnixMilli(ms).UTC().Format("2006-01-02T15:04:05.000Z")
}

func value(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
