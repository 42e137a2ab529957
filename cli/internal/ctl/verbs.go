package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
	"lockstep/protocol/standing"
)

// verbRow is what became of one topic, as JSON.
type verbRow struct {
	Mirror  string `json:"mirror"`
	Topic   string `json:"topic"`
	Verb    string `json:"verb"`
	State   string `json:"state"`
	Era     int64  `json:"era"`
	Warning string `json:"warning"`
	Error   string `json:"error"`

	Transactions []admin.Resolution `json:"transactions,omitempty"` // that the move found in this topic
	Quarantined  []admin.Tail       `json:"quarantined,omitempty"`  // by --accept-source
}

func (c *mirrorsCommand) switchover(ctx context.Context, w io.Writer, cl *admin.Client) error {
	return c.take(ctx, w, cl, "switchover", admin.Switchover, nil)
}

func (c *mirrorsCommand) failover(ctx context.Context, w io.Writer, cl *admin.Client) error {
	return c.take(ctx, w, cl, "failover", admin.Failover, ungated)
}

// ungated warns of partitions that a failover takes over without the promise of a SYNC topic: whoever does not look at
// --preview first must hear of it.
func ungated(t messages.DescribeClusterMirrorsResponseTopic) string {
	if t.Phase == "STOPPING" || t.Phase == "STOPPED" {
		return ""
	}
	if t.Successor != "" {
		return fmt.Sprintf("was stale: cluster %s had taken it over, and this copy lacks any records written since", t.Successor)
	}
	var open []messages.DescribeClusterMirrorsResponsePartition
	for _, p := range t.Partitions {
		if class, _ := partitionCopy(t, p).Preview(); class != "ARMED" {
			open = append(open, p)
		}
	}
	if len(open) == 0 && standing.Described(&t).Unheard() {
		return fmt.Sprintf("has not reached its source since this cluster started: if the cluster was restored from a backup, records acknowledged after %s are missing", instant(t.ClaimTimeMs))
	}
	if len(open) == 0 {
		return ""
	}
	return fmt.Sprintf("was %s: %d of %d partitions did not gate acks (%s as of the source's last response), so acknowledged records may be missing on this cluster",
		t.State, len(open), len(t.Partitions), behind(open, "lag unknown"))
}

// take moves the writes of topics to this cluster. Topics that are writable here already are left alone, so that the
// command can be repeated. warn, unless it is nil, says what to think over about a topic as it was before.
func (c *mirrorsCommand) take(ctx context.Context, w io.Writer, cl *admin.Client, verb string, kind int8, warn func(messages.DescribeClusterMirrorsResponseTopic) string) error {
	m, err := c.mirrorToMove(ctx, cl)
	if err != nil {
		return err
	}
	if c.Preview {
		return c.preview(ctx, w, cl, m)
	}
	printWarnings(c.warnings, m.PatternGaps)
	topics, err := c.selectTopics(m)
	if err != nil {
		return err
	}
	warnings, writable := map[string]string{}, map[string]bool{}
	for _, t := range topics {
		writable[t.TopicName] = stopped(t)
		if warn != nil {
			warnings[t.TopicName] = warn(t)
		}
	}
	started := c.host.Env.Now()
	results, err := c.endTopics(ctx, cl, topics, kind)
	if err != nil {
		return err
	}
	joined := joinUnderWay(results, topics, verb)
	for i, r := range results {
		if r.Err == nil {
			results[i].Warning = both(r.Warning, warnings[r.Topic])
		}
	}
	progress := c.progress(w)
	done, err := report(progress, results)
	c.noteFreedNames(progress, m)
	done = slices.DeleteFunc(done, func(name string) bool { return writable[name] })
	if len(done) == 0 && err == nil {
		c.noteNoTopics(ctx, progress, cl, m)
	}
	if begun := slices.DeleteFunc(slices.Clone(done), func(name string) bool { return joined[name] }); len(begun) > 0 {
		fmt.Fprintf(progress, "Began a %s of %d topic(s) of mirror %s: %s\n", verb, len(begun), c.Mirror, bracketed(begun))
	}
	if len(joined) > 0 {
		fmt.Fprintf(progress, "The move of %d topic(s) of mirror %s is already under way\n", len(joined), c.Mirror)
	}
	if c.Wait && len(done) > 0 {
		ended := c.untilTaken(ctx, progress, cl, done, stuck[verb])
		if ended == nil {
			fmt.Fprintf(progress, "Writable here after %s: point the producers at this cluster\n", c.host.Env.Since(started).Round(time.Millisecond))
		}
		err = errors.Join(err, ended)
	}
	if kind == admin.Failover {
		err = errors.Join(err, c.warnOfGates(ctx, cl, m.SourceClusterId))
	}
	return c.ended(ctx, w, cl, verb, results, err)
}

// noteNoTopics says what a move without topics has done. before is the mirror as it was.
func (c *mirrorsCommand) noteNoTopics(ctx context.Context, w io.Writer, cl *admin.Client, before mirrorInfo) {
	if after, err := c.info(ctx, cl); err == nil && len(before.IncludePatterns) > 0 && len(after.IncludePatterns) == 0 {
		fmt.Fprintf(w, "No topic of mirror %s had to move. Its patterns have ended, so create new topics at this cluster\n", c.Mirror)
		return
	}
	fmt.Fprintf(w, "Nothing to do: no matching topic of mirror %s is being mirrored\n", c.Mirror)
}

// both joins what the cluster warns of and what we do.
func both(theirs, ours string) string {
	if theirs == "" || ours == "" {
		return theirs + ours
	}
	return theirs + "; it " + ours
}

// progress is where text for people goes: nowhere with --json, so that what is printed is one JSON value.
func (c *mirrorsCommand) progress(w io.Writer) io.Writer {
	if c.JSON {
		return io.Discard
	}
	return w
}

// ended is the end of an action on topics that came out as err: with --json it prints what became of each topic.
func (c *mirrorsCommand) ended(ctx context.Context, w io.Writer, cl *admin.Client, verb string, results []admin.TopicResult, err error) error {
	c.warnAfterOpening(ctx, w, cl, verb)
	if !c.JSON {
		return err
	}
	return errors.Join(err, c.printVerb(ctx, w, cl, verb, results))
}

// stuck says what to do about a verb that --wait gave up on.
var stuck = map[string]string{
	"switchover": "the switchover continues in the background: repeat the command to wait for it. If the source is lost, use --failover",
	"failover": "the failover continues in the background: repeat the command to wait for it. Topics with an open transaction wait for " +
		"any topic that has no leader here: add --force to open them without it, which may commit a transaction in part",
}

// untilTaken waits for the end of a switchover or failover. A switchover may end with the source keeping the writes.
func (c *mirrorsCommand) untilTaken(ctx context.Context, w io.Writer, cl *admin.Client, names []string, next string) error {
	var kept []topicNote
	err := c.until(ctx, w, cl, names, next, func(t messages.DescribeClusterMirrorsResponseTopic) bool {
		if moving(t) {
			return false
		}
		if t.Phase != "STOPPED" {
			kept = append(kept, topicNote{printable(t.TopicName), fmt.Errorf("topic %s was not switched over: %s", printable(t.TopicName), printable(value(t.ErrorMessage)))})
		} else if text := ofTopic(t); text != "" {
			printNote(w, "Warning: topic %s: %s", t.TopicName, text)
		}
		return true
	})
	return errors.Join(append(folded(kept), err)...)
}

// ofTopic is the error of a whole topic. Without one the cluster tells that of a partition, which may pass by itself.
func ofTopic(t messages.DescribeClusterMirrorsResponseTopic) string {
	if text := value(t.ErrorMessage); !strings.HasPrefix(text, "partition ") {
		return text
	}
	return ""
}

func (c *mirrorsCommand) printVerb(ctx context.Context, w io.Writer, cl *admin.Client, verb string, results []admin.TopicResult) error {
	m, err := c.info(ctx, cl)
	if err != nil {
		return err
	}
	report, err := cl.DescribeMetadata(ctx, c.Mirror, false)
	switch {
	case errors.Is(err, admin.ErrNoMetadataSync):
		report = &messages.DescribeMirrorMetadataResponse{}
	case err != nil:
		printNote(c.warnings, "Warning: cannot list the transactions of this move: %s", err)
		report = &messages.DescribeMirrorMetadataResponse{}
	case report.UnlistedResolutions > 0:
		printNote(c.warnings, "Note: %s", unlistedText(report.UnlistedResolutions))
	}
	described, quarantined := map[string]*topicInfo{}, map[string][]admin.Tail{}
	for i, t := range m.Topics {
		described[t.TopicName] = &m.Topics[i]
	}
	for _, t := range c.quarantined {
		quarantined[t.Topic] = append(quarantined[t.Topic], t)
	}
	rows := []verbRow{}
	for _, r := range results {
		row := verbRow{Mirror: c.Mirror, Topic: r.Topic, Verb: verb, Warning: r.Warning, Quarantined: quarantined[r.Topic]}
		if t := described[r.Topic]; t != nil {
			row.State, row.Era, row.Error = t.State, t.Era, ofTopic(*t)
		}
		row.Transactions = admin.Resolutions(report, func(topic string) bool { return topic == r.Topic })
		if r.Err != nil {
			row.Error = r.Err.Error()
		}
		rows = append(rows, row)
	}
	return printJSON(w, rows)
}

func (c *mirrorsCommand) endTopics(ctx context.Context, cl *admin.Client, topics []topicInfo, verb int8) ([]admin.TopicResult, error) {
	end := cl.EndTopics
	if c.Force {
		end = cl.ForceTopics
	}
	return end(ctx, c.Mirror, namesOf(topics), c.endedPatterns(), verb)
}
