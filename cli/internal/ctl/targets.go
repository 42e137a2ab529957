package ctl

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/target"
)

// targetsCommand asks every destination of a lost source and says which of them to fail over to (ruling C15).
type targetsCommand struct {
	BootstrapServers []string      `name:"bootstrap-server" required:"" sep:"none" help:"Brokers of one destination, as host:port[,host:port]. Repeat for every destination."`
	CommandConfig    string        `name:"command-config" type:"existingfile" help:"Client properties for this tool."`
	Topics           topicList     `aliases:"topic" help:"Names or regular expressions, comma separated; each must match a whole name."`
	Timeout          time.Duration `default:"30s" help:"Timeout for each destination."`
	JSON             bool          `name:"json" help:"Print JSON."`

	hosted
}

// targetRow is one partition at one destination, as JSON. -1 means unknown.
type targetRow struct {
	Source      string `json:"source"`
	Topic       string `json:"topic"`
	Partition   int32  `json:"partition"`
	Cluster     string `json:"cluster"`
	Mirror      string `json:"mirror"`
	Class       string `json:"class"`
	SourceEpoch int32  `json:"sourceEpoch"`
	GatedIn     int32  `json:"gatedInEpoch"`
	Floor       int64  `json:"floor"`
	LogEnd      int64  `json:"logEnd"`
	ClaimTime   string `json:"claimTime"`
	Best        bool   `json:"best"`
	Reason      string `json:"reason"`
	Successor   string `json:"successor,omitempty"` // the cluster that has already taken over the topic

	said     target.Candidate
	id       core.TopicID
	era      int64
	tookOver bool // this destination is the successor, and no candidate
}

// targetOf is the verdict about one topic.
type targetOf struct {
	topic, cluster, reason string
	partitions             int
	takenOver              bool
}

func (c *targetsCommand) Run(w io.Writer) error {
	var rows []targetRow
	asked := map[string]string{}
	for _, servers := range c.BootstrapServers {
		cluster, found, err := c.ask(servers)
		if err != nil {
			return fmt.Errorf("destination %s: %w; omit it only if it is also lost", servers, err)
		}
		if before, twice := asked[cluster]; twice {
			return fmt.Errorf("--bootstrap-server %s and %s are the same cluster, %s: list each destination once", before, servers, cluster)
		}
		asked[cluster] = servers
		rows = append(rows, found...)
	}
	rivals := rivalWriters(rows)
	rows = withSuccessors(rows)
	verdicts := append(rivals, judge(rows)...)
	if c.JSON {
		if err := printJSON(w, rows); err != nil {
			return err
		}
	} else {
		printTargets(w, rows, verdicts)
	}
	if len(rivals) > 0 && c.JSON { // the rows are copies, so they cannot show two writers
		return fmt.Errorf("%w: topic %q, and %d more: %s", errUnwanted, rivals[0].topic, len(rivals)-1, rivals[0].reason)
	}
	if slices.ContainsFunc(verdicts, func(v targetOf) bool { return v.cluster == "" }) {
		return fmt.Errorf("some topics have no single best destination: %w", errUnwanted)
	}
	return nil
}

// rivalWriters finds the topics that several destinations have taken over from one source, and that none has given up.
func rivalWriters(rows []targetRow) (verdicts []targetOf) {
	type takeover struct {
		source string
		id     core.TopicID
		era    int64
	}
	copies, writers := copiesIn(rows), map[takeover][]targetRow{}
	for _, r := range rows {
		if key := (takeover{r.Source, r.id, r.era}); r.tookOver && !copies[topicAt{r.Cluster, r.id}] {
			writers[key] = append(writers[key], r)
		}
	}
	for _, list := range writers {
		if sites := runs(list, func(a, b targetRow) bool { return a.Cluster == b.Cluster }); len(sites) > 1 {
			verdicts = append(verdicts, targetOf{topic: list[0].Topic, partitions: len(sites[0]), takenOver: true, reason: fmt.Sprintf(
				"%s and %s have both taken over: stop the producers at one, and compare them with clusterctl audit compare", sites[0][0].Cluster, sites[1][0].Cluster)})
		}
	}
	slices.SortFunc(verdicts, func(a, b targetOf) int { return cmp.Compare(a.topic, b.topic) })
	return verdicts
}

type topicAt struct {
	cluster string
	id      core.TopicID
}

// copiesIn is where each topic is a read-only copy.
func copiesIn(rows []targetRow) map[topicAt]bool {
	copies := map[topicAt]bool{}
	for _, r := range rows {
		if !r.tookOver {
			copies[topicAt{r.Cluster, r.id}] = true
		}
	}
	return copies
}

// withSuccessors marks the copies that another destination's takeover has made stale, and drops the rows of the successors.
// With the source lost, only the successor knows of a failover.
func withSuccessors(rows []targetRow) []targetRow {
	newest := map[core.TopicID]targetRow{}
	for _, r := range rows {
		if r.tookOver && r.era > newest[r.id].era {
			newest[r.id] = r
		}
	}
	rows = slices.DeleteFunc(rows, func(r targetRow) bool { return r.tookOver })
	for i, r := range rows {
		// A site that holds a copy has given its own takeover up, whichever of its mirrors remembers that.
		if successor := newest[r.id]; successor.era > r.era && successor.Source == r.Source && successor.Cluster != r.Cluster && r.Successor == "" {
			rows[i].Successor, rows[i].Class = successor.Cluster, "UNARMED"
		}
	}
	return rows
}

// ask is what one destination says of the partitions that it mirrors or has taken over.
func (c *targetsCommand) ask(servers string) (cluster string, rows []targetRow, err error) {
	cl, err := c.host.connect(servers, c.CommandConfig)
	if err != nil {
		return "", nil, err
	}
	defer cl.Close()
	ctx, cancel := c.host.Env.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	if cluster, err = cl.ClusterID(ctx); err != nil {
		return "", nil, err
	}
	mirrors, err := cl.Describe(ctx)
	if err != nil {
		return "", nil, err
	}
	selected := selectTopics(c.Topics)
	for _, m := range mirrors {
		for _, t := range m.Topics {
			tookOver := verbOf(t) == "failover" || verbOf(t) == "switchover"
			if t.Phase == "STOPPED" && !tookOver || !selected(t.TopicName) {
				continue
			}
			for _, p := range t.Partitions {
				rows = append(rows, targetRow{Source: m.SourceClusterId, Topic: t.TopicName, Partition: p.PartitionIndex, Cluster: cluster,
					Mirror: m.MirrorName, Class: previewOne(m.MirrorName, t, p).Class, SourceEpoch: p.SourceEpoch, GatedIn: p.GatedIn, Floor: p.Floor,
					LogEnd: p.DestinationOffset, ClaimTime: instant(t.ClaimTimeMs),
					Successor: t.Successor, id: t.TopicId, era: t.Era, tookOver: tookOver, said: target.Candidate{
						Cluster: core.ClusterID(cluster), Armed: p.Armed, Refused: partitionCopy(t, p).Refused, Adopted: core.LeaderEpoch(p.SourceEpoch),
						GatedIn: core.LeaderEpoch(p.GatedIn), Floor: core.Offset(p.Floor), LogEnd: core.Offset(p.DestinationOffset), T: t.ClaimTimeMs,
					}})
			}
		}
	}
	return cluster, rows, nil
}

// judge sorts the rows, marks the best of each partition, and looks for one destination that is best for all of a topic.
// A topic that is split between two would be two histories of one topic, so no such choice is offered (F38).
func judge(rows []targetRow) (verdicts []targetOf) {
	slices.SortFunc(rows, func(a, b targetRow) int {
		return cmp.Or(cmp.Compare(a.Source, b.Source), cmp.Compare(a.Topic, b.Topic), cmp.Compare(a.Partition, b.Partition), cmp.Compare(a.Cluster, b.Cluster))
	})
	copies := copiesIn(rows)
	for _, topic := range runs(rows, func(a, b targetRow) bool { return a.Source == b.Source && a.Topic == b.Topic }) {
		// The writer's acks never wait for a copy of a copy.
		if via := topic[0].Source; copies[topicAt{via, topic[0].id}] {
			for i := range topic {
				topic[i].Reason = fmt.Sprintf("it copies %s, which is itself a copy", via)
			}
			continue
		}
		partitions := runs(topic, func(a, b targetRow) bool { return a.Partition == b.Partition })
		v := targetOf{topic: topic[0].Topic, partitions: len(partitions)}
		if i := slices.IndexFunc(topic, func(r targetRow) bool { return r.Successor != "" }); i >= 0 {
			v.takenOver = true
			v.reason = fmt.Sprintf("%s has already taken over, and these copies lack its records: mirror from there instead", topic[i].Successor)
			if topic[i].Successor == topic[i].Cluster {
				v.reason = fmt.Sprintf("%s took over once and has lost that state, as after a restore: see clusterctl status there", topic[i].Cluster)
			}
			for i := range topic {
				topic[i].Reason = v.reason
			}
			verdicts = append(verdicts, v)
			continue
		}
		wins := map[string]int{} // partitions for which a cluster is best
		doubt := ""
		for _, candidates := range partitions {
			chosen := choose(candidates)
			v.reason = cmp.Or(v.reason, chosen.Reason)
			for _, i := range chosen.Best {
				wins[candidates[i].Cluster]++
			}
			if len(chosen.Best) == 0 {
				doubt = cmp.Or(doubt, chosen.Reason)
			}
		}
		for _, cluster := range slices.Sorted(maps.Keys(wins)) {
			if wins[cluster] == len(partitions) && v.cluster == "" {
				v.cluster = cluster
			}
		}
		if v.cluster == "" {
			v.reason = cmp.Or(doubt, "different destinations are best for different partitions: compare them below and choose one for the whole topic")
		}
		verdicts = append(verdicts, v)
	}
	return verdicts
}

func choose(candidates []targetRow) target.Verdict {
	said := make([]target.Candidate, 0, len(candidates))
	for _, r := range candidates {
		said = append(said, r.said)
	}
	v := target.Choose(said)
	for i := range candidates {
		candidates[i].Best, candidates[i].Reason = slices.Contains(v.Best, i), v.Reason
	}
	return v
}

// runs cuts sorted rows where neighbours are not the same.
func runs(rows []targetRow, same func(a, b targetRow) bool) (list [][]targetRow) {
	for from, i := 0, 1; i <= len(rows); i++ {
		if i == len(rows) || !same(rows[i-1], rows[i]) {
			list = append(list, rows[from:i])
			from = i
		}
	}
	return list
}

func printTargets(w io.Writer, rows []targetRow, verdicts []targetOf) {
	if len(rows)+len(verdicts) == 0 {
		fmt.Fprintln(w, "No destination mirrors a matching topic")
		return
	}
	topics := table{heads: []string{"TOPIC", "PARTITIONS", "FAIL-OVER-TO", "WHY"}, limits: []int{40, 10, 30, 120}, names: []int{0, 2}}
	for _, v := range verdicts {
		choice := cmp.Or(v.cluster, "(choose manually)")
		if v.takenOver {
			choice = "(none)"
		}
		topics.add(v.topic, strconv.Itoa(v.partitions), choice, v.reason)
	}
	topics.print(w)
	if len(rows) == 0 {
		return
	}
	fmt.Fprintln(w)
	t := table{heads: []string{"TOPIC", "PARTITION", "CLUSTER", "BEST", "CLASS", "SOURCE-EPOCH", "GATED-IN", "FLOOR", "LOG-END", "T"},
		limits: []int{40, 10, 24, 4, 8, 12, 8, 12, 12, 24}, names: []int{0, 2}, spare: []int{6, 8}}
	for _, r := range rows {
		best := ""
		if r.Best {
			best = "*"
		}
		t.add(r.Topic, strconv.Itoa(int(r.Partition)), r.Cluster, best, r.Class, number(int64(r.SourceEpoch)), number(int64(r.GatedIn)), number(r.Floor), number(r.LogEnd), r.ClaimTime)
	}
	t.print(w)
}
