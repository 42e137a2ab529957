package ctl

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/admin"
	"lockstep/protocol/wire"
)

// warnAfterOpening reports what the final metadata copy missed. With --json it prints nothing: --describe has the same facts.
func (c *mirrorsCommand) warnAfterOpening(ctx context.Context, w io.Writer, cl *admin.Client, verb string) {
	if c.JSON || verb != "failover" && verb != "switchover" && verb != "stop" {
		return
	}
	switch report, err := cl.DescribeMetadata(ctx, c.Mirror, false); {
	case err != nil:
		printNote(w, "Warning: cannot tell whether group offsets and settings were copied: %s", err)
	case c.Wait:
		printMovedTransactions(w, admin.Resolutions(report, c.matches), report.UnlistedResolutions)
		c.printOpeningWarnings(w, c.metadataSyncOf(c.Mirror, report))
	case verb == "failover":
		printNote(w, "Retention and compaction stay suspended until the source returns or you run --confirm-settings.")
	}
}

func (c *mirrorsCommand) printOpeningWarnings(w io.Writer, m *metadataSync) {
	var suspended []string
	topicsByWarning := map[string][]string{}
	for _, warning := range m.Warnings {
		if warning.CleanupSuspended {
			suspended = append(suspended, warning.Topic)
		}
		if warning.Offsets != "" {
			topicsByWarning[warning.Offsets] = append(topicsByWarning[warning.Offsets], warning.Topic)
		}
	}
	for _, text := range slices.Sorted(maps.Keys(topicsByWarning)) {
		printNote(w, "Note: %s: %s", someOf(topicsByWarning[text]), text)
	}
	if len(suspended) > 0 {
		printNote(w, "Warning: retention and compaction are suspended for %s, because the source may have changed their settings "+
			"after the last sync. Disk use grows until you check the settings and run --confirm-settings --mirror %s", someOf(suspended), wire.ShellQuote(m.mirror))
	}
}

func someOf(names []string) string {
	const shown = 5
	if len(names) <= shown {
		return strings.Join(names, ", ")
	}
	return fmt.Sprintf("%s and %d more", strings.Join(names[:shown], ", "), len(names)-shown)
}

func (c *mirrorsCommand) confirmSettings(ctx context.Context, w io.Writer, cl *admin.Client) error {
	if len(c.Topics) > 0 {
		if _, err := c.matching(ctx, cl); err != nil {
			return err
		}
	}
	report, err := cl.DescribeMetadata(ctx, c.Mirror, false)
	if err != nil {
		return err
	}
	var results []admin.TopicResult
	for _, warning := range c.metadataSyncOf(c.Mirror, report).Warnings {
		if warning.CleanupSuspended {
			results = append(results, admin.TopicResult{Topic: warning.Topic, Err: restateCleanupPolicy(ctx, cl, warning.Topic)})
		}
	}
	for _, r := range results {
		if r.Err != nil {
			err = errors.Join(err, fmt.Errorf("topic %s: %w", printable(r.Topic), r.Err))
		} else {
			printNote(c.progress(w), "Resumed retention and compaction of topic %s", r.Topic)
		}
	}
	if len(results) == 0 {
		printNote(c.progress(w), "Nothing to do: no selected topic of mirror %s has its retention and compaction suspended", c.Mirror)
	}
	return c.ended(ctx, w, cl, "confirm-settings", results, err)
}

// restateCleanupPolicy changes nothing. The cluster takes any request that names a cleanup setting as the confirmation,
// so that Kafka's own tools can give it too.
func restateCleanupPolicy(ctx context.Context, cl *admin.Client, topic string) error {
	change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: "cleanup.policy", Op: kmsg.IncrementalAlterConfigOpDelete}
	describe := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic}}}
	described, err := describe.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(described.Resources) != 1 {
		return fmt.Errorf("the cluster described %d topics of that name, expected 1", len(described.Resources))
	}
	current := described.Resources[0]
	if err := admin.Refusal(current.ErrorCode, current.ErrorMessage); err != nil {
		return err
	}
	for _, setting := range current.Configs {
		if setting.Name == change.Name && setting.Source == kmsg.ConfigSourceDynamicTopicConfig {
			change.Op, change.Value = kmsg.IncrementalAlterConfigOpSet, setting.Value
		}
	}
	alter := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{
		{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}}}
	altered, err := alter.RequestWith(ctx, cl)
	if err != nil {
		return err
	}
	if len(altered.Resources) != 1 {
		return fmt.Errorf("the cluster changed %d topics of that name, expected 1", len(altered.Resources))
	}
	return admin.Refusal(altered.Resources[0].ErrorCode, altered.Resources[0].ErrorMessage)
}
