package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/admin"
)

type topicsCommand struct {
	clientFlags
	List     topicsList     `cmd:"" default:"1" help:"List topics."`
	Create   topicsCreate   `cmd:"" help:"Create a topic."`
	Describe topicsDescribe `cmd:"" help:"Show a topic's partitions, offsets and overridden settings."`
	Alter    topicsAlter    `cmd:"" help:"Change a topic's settings or add partitions."`
	Delete   topicsDelete   `cmd:"" help:"Delete a topic and its records."`
}

type topicArgument struct {
	Topic string `arg:"" help:"Topic name."`
}

func (a topicArgument) lookUp(ctx context.Context, adm *kadm.Client) (kadm.TopicDetail, error) {
	topics, err := adm.ListTopicsWithInternal(ctx, a.Topic)
	detail, found := topics[a.Topic]
	if err == nil {
		err = detail.Err
	}
	switch {
	case errors.Is(err, kerr.UnknownTopicOrPartition), err == nil && !found:
		return detail, fmt.Errorf("topic %q does not exist: see `clusterctl topics list` and `clusterctl topics create`", a.Topic)
	case err != nil:
		return detail, fmt.Errorf("look up topic %q: %w", a.Topic, err)
	}
	return detail, nil
}

func (c *topicsCommand) confirm(w io.Writer, result, topic string) error {
	if c.JSON {
		return printJSON(w, map[string]string{"topic": topic, "result": strings.ToLower(result)})
	}
	_, err := fmt.Fprintf(w, "%s topic %s\n", result, printable(topic))
	return err
}

type topicsList struct{}

type topicSummary struct {
	Topic             string `json:"topic"`
	Partitions        int    `json:"partitions"`
	ReplicationFactor int    `json:"replicationFactor"`
}

func (*topicsList) Run(parent *topicsCommand, w io.Writer) error {
	return parent.withClient(func(ctx context.Context, client *kgo.Client) error {
		topics, err := kadm.NewClient(client).ListTopics(ctx)
		if err != nil {
			return fmt.Errorf("list topics: %w", err)
		}
		copies, err := admin.OldCopies(ctx, client)
		if err != nil {
			return fmt.Errorf("list the copies of deleted topics: %w", err)
		}
		all := map[string]topicSummary{}
		for name, topic := range topics {
			all[name] = topicSummary{name, len(topic.Partitions), topic.Partitions.NumReplicas()}
		}
		for name, kept := range copies {
			all[name] = topicSummary{name, kept.Partitions, kept.ReplicationFactor}
		}
		rows := []topicSummary{}
		t := table{heads: []string{"TOPIC", "PARTITIONS", "REPLICAS", ""}, names: []int{0}}
		for _, name := range slices.Sorted(maps.Keys(all)) {
			row := all[name]
			rows = append(rows, row)
			t.add(row.Topic, strconv.Itoa(row.Partitions), strconv.Itoa(row.ReplicationFactor), "")
		}
		if parent.JSON {
			return printJSON(w, rows)
		}
		t.print(w)
		return nil
	})
}

type topicsCreate struct {
	topicArgument
	Partitions        int32             `default:"-1" placeholder:"N" help:"Number of partitions. Default: the broker's num.partitions."`
	ReplicationFactor int16             `default:"-1" placeholder:"N" help:"Replicas of each partition. Default: the broker's default.replication.factor."`
	Config            map[string]string `mapsep:"none" placeholder:"KEY=VALUE" help:"A topic setting. Repeatable."`
}

func (c *topicsCreate) Run(parent *topicsCommand, w io.Writer) error {
	return parent.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		configs := map[string]*string{}
		for name, value := range c.Config {
			configs[name] = &value
		}
		if created, err := adm.CreateTopic(ctx, c.Partitions, c.ReplicationFactor, configs, c.Topic); err != nil {
			return fmt.Errorf("create topic %q: %w", c.Topic, brokerError(err, created.ErrMessage))
		}
		return parent.confirm(w, "Created", c.Topic)
	})
}

type topicsDelete struct{ topicArgument }

func (c *topicsDelete) Run(parent *topicsCommand, w io.Writer) error {
	return parent.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		if deleted, err := adm.DeleteTopic(ctx, c.Topic); err != nil {
			return fmt.Errorf("delete topic %q: %w", c.Topic, brokerError(err, deleted.ErrMessage))
		}
		return parent.confirm(w, "Deleted", c.Topic)
	})
}

type topicsAlter struct {
	topicArgument
	Partitions   *int32            `xor:"set,delete" placeholder:"N" help:"New total number of partitions."`
	Config       map[string]string `xor:"set" mapsep:"none" placeholder:"KEY=VALUE" help:"Override a topic setting. Repeatable."`
	DeleteConfig []string          `xor:"delete" placeholder:"KEY" help:"Remove an override. Repeatable."`
}

func (c *topicsAlter) Run(parent *topicsCommand, w io.Writer) error {
	var changes []kadm.AlterConfig
	for name, value := range c.Config {
		changes = append(changes, kadm.AlterConfig{Op: kadm.SetConfig, Name: name, Value: &value})
	}
	for _, name := range c.DeleteConfig {
		changes = append(changes, kadm.AlterConfig{Op: kadm.DeleteConfig, Name: strings.TrimSpace(name)})
	}
	if c.Partitions == nil && len(changes) == 0 {
		return errors.New("nothing to alter: pass --config, --delete-config or --partitions")
	}
	return parent.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		if err := c.apply(ctx, adm, changes); err != nil {
			return fmt.Errorf("alter topic %q: %w", c.Topic, err)
		}
		return parent.confirm(w, "Altered", c.Topic)
	})
}

func (c *topicsAlter) apply(ctx context.Context, adm *kadm.Client, changes []kadm.AlterConfig) error {
	if c.Partitions != nil {
		results, err := adm.UpdatePartitions(ctx, int(*c.Partitions), c.Topic)
		if result := results[c.Topic]; result.Err != nil {
			return brokerError(result.Err, result.ErrMessage)
		}
		return err
	}
	results, err := adm.AlterTopicConfigs(ctx, changes, c.Topic)
	for _, result := range results {
		if result.Err != nil {
			return brokerError(result.Err, result.ErrMessage)
		}
	}
	return err
}

type topicsDescribe struct {
	topicArgument
	All bool `help:"Show every setting, including defaults."`
}

type topicDescription struct {
	Topic      string                 `json:"topic"`
	Configs    map[string]string      `json:"configs"`
	Partitions []partitionDescription `json:"partitions"`
}

// partitionDescription uses -1 for a leader or an offset that is unknown.
type partitionDescription struct {
	Partition   int32   `json:"partition"`
	Leader      int32   `json:"leader"`
	Replicas    []int32 `json:"replicas"`
	ISR         []int32 `json:"isr"`
	StartOffset int64   `json:"startOffset"`
	EndOffset   int64   `json:"endOffset"`
}

func (c *topicsDescribe) Run(parent *topicsCommand, w io.Writer) error {
	return parent.withAdmin(func(ctx context.Context, adm *kadm.Client) error {
		detail, err := c.lookUp(ctx, adm)
		if err != nil {
			return err
		}
		configs, err := c.configs(ctx, adm)
		if err != nil {
			return fmt.Errorf("describe settings of topic %q: %w", c.Topic, err)
		}
		starts, ends, err := offsetRanges(ctx, adm, c.Topic)
		if err != nil {
			return err
		}
		description := topicDescription{Topic: c.Topic, Configs: configs}
		for _, p := range detail.Partitions.Sorted() {
			description.Partitions = append(description.Partitions, partitionDescription{p.Partition, p.Leader, p.Replicas, p.ISR,
				listedOffset(starts, c.Topic, p.Partition), listedOffset(ends, c.Topic, p.Partition)})
		}
		if parent.JSON {
			return printJSON(w, description)
		}
		return description.print(w)
	})
}

func (c *topicsDescribe) configs(ctx context.Context, adm *kadm.Client) (map[string]string, error) {
	resources, err := adm.DescribeTopicConfigs(ctx, c.Topic)
	configs := map[string]string{}
	for _, resource := range resources {
		if resource.Err != nil {
			return nil, brokerError(resource.Err, resource.ErrMessage)
		}
		for _, config := range resource.Configs {
			if c.All || config.Source == kmsg.ConfigSourceDynamicTopicConfig {
				configs[config.Key] = config.MaybeValue()
			}
		}
	}
	return configs, err
}

func (d topicDescription) print(w io.Writer) error {
	t := table{heads: []string{"PARTITION", "LEADER", "START", "END", "REPLICAS", "ISR"}}
	for _, p := range d.Partitions {
		t.add(fmt.Sprint(p.Partition), number(int64(p.Leader)), number(p.StartOffset), number(p.EndOffset), fmt.Sprint(p.Replicas), fmt.Sprint(p.ISR))
	}
	t.print(w)
	for _, name := range slices.Sorted(maps.Keys(d.Configs)) {
		if _, err := fmt.Fprintln(w, printable(name+"="+d.Configs[name])); err != nil {
			return err
		}
	}
	return nil
}
