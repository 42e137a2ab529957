package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/alecthomas/kong"

	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// mirrorsCommand has the flags of the KIP's tool: one action, and what goes with it.
type mirrorsCommand struct {
	BootstrapServer string `name:"bootstrap-server" required:"" help:"Cluster to connect to, as host:port[,host:port]. Use the destination, or the source for --release-sync, --rebind and --describe --sources."`
	CommandConfig   string `name:"command-config" type:"existingfile" help:"Client properties for this tool."`

	Pair        bool `help:"Protect topics between this cluster and --source-server, from any state, and wait until they are SYNC. With a witness, also set up automatic failover. It finds the direction, keeps the patterns unless --topics adds some, and can be repeated."`
	Create      bool `help:"Create a mirror from --mirror-config."`
	Start       bool `aliases:"add" help:"Mirror the source's topics that match --topics (also: --add)."`
	Stop        bool `aliases:"remove" help:"Stop mirroring and make the topics writable, even if the source is unreachable (also: --remove)."`
	Switchover  bool `help:"Planned switchover: move writes from the source to this cluster without data loss. Topics must be SYNC."`
	Failover    bool `help:"Disaster failover: make the topics writable on this cluster. If the source returns, it is notified and stops accepting writes."`
	Pause       bool `help:"Suspend mirroring and keep the topics read-only. The source stops waiting for SYNC topics."`
	Resume      bool `help:"Continue mirroring of paused topics. SYNC topics return to SYNC."`
	Delete      bool `help:"Delete a mirror whose topics are all stopped. The topics remain."`
	Prune       bool `help:"Remove the copies of topics that were deleted at the source: all of them, or those that match --topics."`
	Failback    bool `help:"After a failover or switchover: move writes back to the mirror's source and make the mirror SYNC again. Repeat the command to resume it."`
	Alter       bool `help:"Change the type of --topics, or the mirror's settings (--mirror-config) and patterns (--include, --exclude)."`
	Describe    bool `help:"Show the offsets, lag, state and guarantee of each partition."`
	List        bool `help:"Show the mirrors of this cluster."`
	Recover     bool `help:"Resume mirroring of FAILED and ORPHANED topics. DIVERGED topics also need --accept-source."`
	Rebind      bool `help:"On the SOURCE: let --principal act for the mirror, instead of the user that registered it."`
	ReleaseSync bool `name:"release-sync" help:"On the SOURCE: stop waiting for an unreachable destination. Suspends zero RPO until the destination recovers."`

	ConfirmSettings bool `name:"confirm-settings" help:"After a failover: accept the topics' current settings and resume retention and compaction."`

	SuspendFailover *time.Duration `name:"suspend-failover" placeholder:"DURATION" help:"At either site of a pair with a witness: make no automatic release or failover for this long, at most 168h."`
	ResumeFailover  bool           `name:"resume-failover" help:"At either site: end --suspend-failover now."`

	Mirror        string        `help:"Name of the mirror."`
	MirrorConfig  string        `name:"mirror-config" type:"existingfile" help:"Mirror properties file. With --create it must set the source's bootstrap.servers; with --alter it holds the settings to change. Write secrets as ${file:PATH:KEY} or ${env:NAME}, resolved on the destination host. With --pair: the settings of this cluster's mirror. With --failback: how the old source connects to this cluster, and settings that it should not inherit."`
	SourceConfig  string        `name:"source-config" type:"existingfile" help:"With --sync, --pair and --failback: client properties for this tool's connection to the source."`
	SourceServer  string        `name:"source-server" help:"With --pair: the other site, as host:port[,host:port]. By default the source of this cluster's mirror."`
	Writer        string        `placeholder:"SITE" help:"With --pair, if it asks: the id of the cluster whose records count, and which takes the writes."`
	ReverseConfig string        `name:"reverse-config" type:"existingfile" help:"With --pair: mirror properties that say how --source-server connects to this cluster."`
	Topics        topicList     `aliases:"topic" help:"Names or regular expressions, comma separated; each must match a whole name."`
	Exclude       topicList     `help:"With --start, --pair and --alter: names or regular expressions that no pattern selects. --alter also stops the topics that match."`
	Include       topicList     `help:"With --alter and --sync or --async: patterns to add. Works while the source is down."`
	DropPatterns  topicList     `name:"drop-patterns" help:"With --alter: topic or exclude patterns to remove. Topics that are already mirrored continue."`
	DeleteConfig  []string      `name:"delete-config" help:"With --alter: mirror settings to reset to their defaults."`
	Sync          bool          `xor:"type" help:"With --start and --alter: promote to synchronous as soon as lag is zero."`
	Async         bool          `xor:"type" help:"With --alter: switch to asynchronous mirroring immediately."`
	Principal     string        `placeholder:"User:NAME" help:"With --rebind: the user that the destination logs in as."`
	DryRun        bool          `name:"dry-run" help:"With --release-sync, --rebind and --prune: show what would change."`
	AcceptSource  bool          `name:"accept-source" help:"With --recover, --start, --pair and --failback: truncate a diverged copy to match the cluster that it follows, and quarantine the removed records, even acknowledged ones."`
	Hold          bool          `xor:"hold" help:"With --release-sync, at the site that takes the writes: prevent the destination from returning to SYNC until --unhold."`
	Unhold        bool          `xor:"hold" help:"With --release-sync: remove a hold so that the destination can return to SYNC. Releases nothing."`
	Forget        bool          `help:"With --release-sync, without --topics: free the mirror name for use by another cluster."`
	AfterLease    bool          `name:"after-lease" help:"With --release-sync: block producers until the destination confirms the release or its claim lease expires, so that it never reports SYNC while missing records."`
	Force         bool          `help:"With --release-sync: also release topics that the destination has taken over (both clusters then accept writes), and skip the witness and the wait for lockstep.release.after.lease. With --failover and --switchover: skip the witness and its checks; a failover can then lose acknowledged records. With --stop: open the service listener although the mirror has a witness. With --prune and --topics: also remove ORPHANED copies, whose deletion the source has not confirmed."`
	Preview       bool          `help:"With --switchover, --failover and --stop: show what each partition would keep and what applications would meet, without making changes."`
	Prepare       bool          `help:"With --failback: stop when the old source is SYNC, before the writes move, and list what will not come back."`
	Sources       bool          `help:"With --describe: show only source topics that other clusters mirror synchronously or have taken over."`
	Wait          bool          `help:"With --start, --alter, --pause, --resume, --stop, --switchover, --failover and --release-sync: wait for completion, up to --timeout."`
	Timeout       time.Duration `default:"60s" help:"With --wait, --pair and --failback: exit with code 2 after this long."`
	JSON          bool          `name:"json" help:"Print JSON. Errors are still printed as text."`
	Failed        bool          `help:"With --describe: only partitions that are failing."`

	hosted
	warnings    io.Writer               // standard error, so that --json prints one value
	selector    func(topic string) bool // Topics, compiled on first use
	quarantined []admin.Tail            // what --accept-source gave up
}

func (c *mirrorsCommand) Run(w io.Writer, app *kong.Context) error {
	c.warnings = app.Stderr
	action, err := c.action()
	if err != nil {
		return err
	}
	ctx, cancel := c.host.Env.WithTimeout(context.Background(), c.Timeout+30*time.Second)
	defer cancel()
	cl, err := c.host.connect(c.BootstrapServer, c.CommandConfig)
	if err != nil {
		return err
	}
	defer cl.Close()
	return action(ctx, w, cl)
}

// createdRow is a mirror that was made, as JSON. The source's id is empty until the source has answered.
type createdRow struct {
	Mirror          string `json:"mirror"`
	SourceClusterID string `json:"sourceClusterId"`
}

func (c *mirrorsCommand) create(ctx context.Context, w io.Writer, cl *admin.Client) error {
	config, err := propertiesOf("--mirror-config", c.MirrorConfig)
	if err != nil {
		return err
	}
	source, err := cl.CreateMirror(ctx, c.Mirror, config)
	if err != nil {
		return err
	}
	defer checkNewMirror(ctx, c.warnings, cl, c.Mirror)
	c.warnIfOffsetsOff(ctx, cl, config)
	if c.JSON {
		return printJSON(w, createdRow{c.Mirror, source})
	}
	if source != "" {
		source = " of source cluster " + source
	}
	fmt.Fprintf(w, "Created mirror %s%s\n", c.Mirror, printable(source))
	return nil
}

func (c *mirrorsCommand) start(ctx context.Context, w io.Writer, cl *admin.Client) error {
	kind := admin.Async
	if c.Sync {
		kind = admin.Sync
		if err := c.probe(ctx, cl); err != nil {
			return err
		}
	}
	startTopics := cl.StartTopics
	if c.AcceptSource {
		startTopics = cl.StartTopicsAcceptingSource
	}
	results, err := startTopics(ctx, c.Mirror, c.Topics, c.Exclude, kind)
	if err != nil {
		return err
	}
	progress := c.progress(w)
	var found []string
	for _, r := range results {
		found = append(found, r.Topic)
	}
	warnUnmatched(c.warnings, c.Topics, found, "to mirror yet; it is saved, and matching topics are mirrored when they appear at the source")
	done, err := report(progress, results)
	if len(done) > 0 {
		fmt.Fprintf(progress, "Started %d mirror topic(s) in mirror %s: %s\n", len(done), c.Mirror, bracketed(done))
	}
	err = errors.Join(err, c.reportQuarantine(ctx, progress, cl, results))
	if err == nil && c.Wait {
		err = c.until(ctx, progress, cl, done, goesOn, func(t messages.DescribeClusterMirrorsResponseTopic) bool { return settled(t, kind) })
	} else if err == nil && c.Sync {
		err = c.pending(ctx, progress, cl, done)
	}
	if err == nil {
		err = c.reportPatterns(ctx, cl)
	}
	return c.ended(ctx, w, cl, "start", results, err)
}

func (c *mirrorsCommand) alter(ctx context.Context, w io.Writer, cl *admin.Client) error {
	kind := admin.Async
	if c.Sync {
		kind = admin.Sync
		if err := c.probe(ctx, cl); err != nil {
			return err
		}
	}
	if c.altersMirror() {
		return c.alterMirror(ctx, w, cl, kind)
	}
	names, err := c.matching(ctx, cl)
	if err != nil {
		return err
	}
	if err := c.retypePatterns(ctx, cl, kind); err != nil {
		return err
	}
	results, err := cl.AlterType(ctx, c.Mirror, names, kind)
	if err != nil {
		return err
	}
	progress := c.progress(w)
	done, err := report(progress, results)
	if len(done) > 0 {
		fmt.Fprintf(progress, "Set %d topic(s) of mirror %s to %s: %s\n", len(done), c.Mirror, typeName(kind), bracketed(done))
	}
	if err == nil && c.Wait {
		err = c.until(ctx, progress, cl, done, goesOn, func(t messages.DescribeClusterMirrorsResponseTopic) bool { return settled(t, kind) })
	} else if err == nil && c.Sync {
		err = c.pending(ctx, progress, cl, done)
	} else if err == nil {
		err = c.checkUnregistered(ctx, cl, done)
	}
	if err == nil && c.Sync {
		err = c.reportPatterns(ctx, cl)
	}
	return c.ended(ctx, w, cl, "alter", results, err)
}

func (c *mirrorsCommand) stop(ctx context.Context, w io.Writer, cl *admin.Client) error {
	if c.Preview {
		m, err := c.info(ctx, cl)
		if err != nil {
			return err
		}
		return c.preview(ctx, w, cl, m)
	}
	topics, err := c.matchingTopics(ctx, cl)
	if err != nil {
		return err
	}
	results, err := c.endTopics(ctx, cl, topics, admin.Stop)
	if err != nil {
		return err
	}
	joinUnderWay(results, topics, "stop")
	progress := c.progress(w)
	done, err := report(progress, results)
	if len(done) > 0 {
		fmt.Fprintf(progress, "Stopped mirroring for topics %s in mirror %s\n", bracketed(done), c.Mirror)
	} else if err == nil {
		fmt.Fprintf(progress, "Stopped patterns %q of mirror %s; they had no topics\n", c.Topics, c.Mirror)
	}
	if err == nil && c.Wait {
		var warnings []topicNote
		err = c.until(ctx, progress, cl, done, goesOn, func(t messages.DescribeClusterMirrorsResponseTopic) bool {
			if stopped(t) && ofTopic(t) != "" {
				warnings = append(warnings, warningOf(t.TopicName, ofTopic(t)))
			}
			return stopped(t)
		})
		printFolded(progress, warnings)
	}
	return c.ended(ctx, w, cl, "stop", results, err)
}

// report prints refusals and warnings, and returns the names that went well.
func report(w io.Writer, results []admin.TopicResult) ([]string, error) {
	var done []string
	var refused, warnings []topicNote
	for _, r := range results {
		if r.Err != nil {
			refused = append(refused, topicNote{printable(r.Topic), fmt.Errorf("topic %s: %w", printable(r.Topic), r.Err)})
			continue
		}
		done = append(done, printable(r.Topic))
		if r.Warning != "" {
			about := fmt.Sprintf("topic %q ", r.Topic) // most warnings name their topic themselves
			warnings = append(warnings, warningOf(r.Topic, strings.TrimPrefix(r.Warning, about)))
		}
	}
	printFolded(w, warnings)
	return done, errors.Join(folded(refused)...)
}

// matching resolves --topics against the topics of the mirror.
func (c *mirrorsCommand) matching(ctx context.Context, cl *admin.Client) ([]string, error) {
	topics, err := c.matchingTopics(ctx, cl)
	return namesOf(topics), err
}

func (c *mirrorsCommand) matchingTopics(ctx context.Context, cl *admin.Client) ([]messages.DescribeClusterMirrorsResponseTopic, error) {
	m, err := c.info(ctx, cl)
	if err != nil {
		return nil, err
	}
	return c.selectTopics(m)
}

func (c *mirrorsCommand) selectTopics(m mirrorInfo) (topics []topicInfo, _ error) {
	for _, t := range m.Topics {
		if c.matches(t.TopicName) {
			topics = append(topics, t)
		}
	}
	topics = append(topics, c.namedCopies(m)...)
	if len(topics) == 0 && !c.namesPattern(m) {
		if len(c.Topics) == 0 {
			return nil, fmt.Errorf("no topic of mirror %s is copied at this site: run the command at the other site, or see clusterctl status", c.Mirror)
		}
		return nil, fmt.Errorf("no topic of mirror %s matches --topics %s", c.Mirror, strings.Join(c.Topics, ","))
	}
	warnUnmatched(c.warnings, c.Topics, namesOf(topics), "of mirror "+c.Mirror)
	return topics, nil
}

func namesOf(topics []messages.DescribeClusterMirrorsResponseTopic) (names []string) {
	for _, t := range topics {
		names = append(names, t.TopicName)
	}
	return names
}

// matches reports whether a topic is meant: by name, by pattern, or by leaving --topics out.
func (c *mirrorsCommand) matches(name string) bool {
	if c.selector == nil {
		c.selector = selectTopics(c.Topics)
	}
	return c.selector(name)
}

func typeName(t int8) string {
	if t == admin.Sync {
		return "SYNC"
	}
	return "ASYNC"
}
