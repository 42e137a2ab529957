package metasync

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/pattern"
	"lockstep/actors/shell"
	"lockstep/protocol/standing"
)

// settingsLifetime is how long after a read was due its predecessor still counts as current.
const settingsLifetime = 10 * time.Second

const awaitsComparison = "the source has restarted with other cleanup settings, which are copied once its log has been compared"

func (r *runner) syncSettings(ctx context.Context) error {
	if r.quiet.on {
		return nil
	}
	img := r.Cluster.Newest()
	var due []*mirroredTopic
	for _, t := range shell.Entries(r.env, r.topics) {
		if t.follows() && r.readSince(t.since) && (t.planned == nil || t.skipped == nil || t.planned != img.Topics[t.Topic] || t.plannedAt != img.SettingsAt || t.settingsWithheld) {
			due = append(due, t)
		}
	}
	if err := r.storeSettings(ctx, due); err != nil {
		return err
	}
	for _, t := range due {
		t.planned, t.plannedAt = img.Topics[t.Topic], img.SettingsAt
	}
	r.settingsDirty = false
	confirmed := confirmation{readAt: r.last.started, expires: r.last.started.Add(r.readTime + settingsLifetime), brokerSettings: img.SettingsAt}
	if !r.last.feed && r.reader != nil {
		confirmed.expires = confirmed.expires.Add(r.reader.pollInterval)
	}
	var unread error
	for _, t := range shell.Entries(r.env, r.topics) {
		// The source's settings must not remove records that only this site has, and that are about to move to quarantine.
		if t.follows() && t.settingsMatch && !r.keepsOwnTail(t) {
			r.cleanup.confirm(t.Topic, confirmed)
			continue
		}
		r.cleanup.revoke(t.Topic)
		if reason := t.skipped[""]; reason != "" && t.follows() {
			unread = fmt.Errorf("topic %s: %s", t.Name, reason)
		}
	}
	return cmp.Or(r.resumeCleanup(ctx, img), unread)
}

// comparedSettings is reused for the next topic with the same settings and placement, which in a large mirror most have.
type comparedSettings struct {
	source      topicSettings
	overrides   map[string]string
	plan        settingsPlan
	differences []difference
}

// placement is what localSettings depends on, apart from a topic's overrides.
type placement struct {
	broker core.ReplicaID
	minISR int32
}

// storeSettings gives copies the settings that were last read from the source, before a restart if need be.
func (r *runner) storeSettings(ctx context.Context, topics []*mirroredTopic) error {
	if len(topics) == 0 {
		return nil
	}
	img, changes := r.Cluster.Newest(), edits{}
	var brokers []controller.Layers
	for _, b := range r.Cluster.Brokers() {
		brokers = append(brokers, b.Layers(img, nil))
	}
	compared := map[placement]comparedSettings{}
	calls := []func() error{func() error { return r.store.update(ctx, changes) }}
	for _, t := range topics {
		local, key := img.Topics[t.Topic], topicKey(t.Topic)
		settings := r.store.get(key).Settings
		source, known := r.sourceOf(t)
		switch t.settingsWithheld = true; {
		case source.isCopy && r.isCopiedBySource(img, t): // neither site writes, and the source may have gone back to older settings
			source.settings, source.problem = nil, standing.CopiedBothWays
		case known && r.doubtsCleanup(t, settings, source.settings):
			source.settings, source.problem = nil, awaitsComparison
		default:
			t.settingsWithheld = false
		}
		t.skipped, t.settingsMatch = map[string]string{}, known && source.settings != nil
		if !t.settingsMatch {
			t.skipped[""] = cmp.Or(source.problem, "the source does not show this topic to the mirror's principal")
		} else {
			settings = source.settings
		}
		t.settingsMatch = t.settingsMatch && !source.suspended
		doubted := source.suspended || t.settingsWithheld && doubtReachesCopies
		if local == nil || settings == nil {
			continue
		}
		place := placement{local.Partitions[0].Replicas[0], local.Partitions[0].MinISR}
		c, found := compared[place]
		if !found || !maps.Equal(c.source, settings) || !maps.Equal(c.overrides, local.Config) {
			c = comparedSettings{settings, local.Config, r.config.planSettings(settings, local.Config, brokers), differences(settings, r.localSettings(img, local))}
			compared[place] = c
		}
		plan := c.plan
		for name, reason := range plan.invalid {
			t.skipped[name] = fmt.Sprintf("%.80q at the source; %s", settings[name].Value, reason)
			t.settingsMatch = t.settingsMatch && !slices.Contains(cleanupSettings, name)
		}
		if saved := r.store.get(key); known && (saved.Matched != t.settingsMatch || saved.SourceSuspended != doubted ||
			!maps.Equal(saved.Settings, settings) || !maps.Equal(saved.Pinned, plan.pinned)) {
			changes[key] = func(c *checkpoint) {
				c.Settings, c.Matched, c.Pinned, c.SourceSuspended = settings, t.settingsMatch, plan.pinned, doubted
			}
		}
		for _, d := range c.differences {
			if !r.config.followsSetting(d.name) {
				t.skipped[d.name] = fmt.Sprintf("%.80q at the source, %.80q here; %s", d.source, d.local, settingExcluded)
			}
		}
		if len(plan.set)+len(plan.remove) > 0 {
			calls = append(calls, func() error {
				return r.alterTopic(ctx, controller.AlterTopic{ID: t.Topic, Set: plan.set, Delete: plan.remove})
			})
		}
	}
	return r.parallel(calls)
}

func (r *runner) isCopiedBySource(img *image.Image, t *mirroredTopic) bool {
	return slices.ContainsFunc(img.Patterns, func(p image.MirrorPatterns) bool {
		return p.Key.Cluster == r.mirror.SourceCluster && p.Selector.Select(t.Name) != pattern.Skip
	})
}

func (s *Service) alterTopic(ctx context.Context, change controller.AlterTopic) error {
	done, err := call(ctx, s.env, s.Cluster.ToController(), change)
	return cmp.Or(err, responseError(int16(done.Code), &done.Text))
}

// resumeCleanup ends the suspension of the topics whose former source is back with the same cleanup settings, or restored. If it
// has others, they are shown and the operator decides, since the topic is this cluster's own by now.
func (r *runner) resumeCleanup(ctx context.Context, img *image.Image) error {
	changes := edits{}
	for _, t := range shell.Entries(r.env, r.topics) {
		if !t.suspended || img.Topics[t.Topic] == nil {
			continue
		}
		if r.outlivedSource(t) {
			changes[topicKey(t.Topic)], t.suspended = func(c *checkpoint) { c.Suspended = false }, false
			r.Log.Info("the former source was restored, so the topic's settings here are the newest; retention and compaction resume", "mirror", string(r.name), "topic", t.Name)
			continue
		}
		source, known := r.sourceOf(t)
		// During a failback the former source takes its settings from here, so it can no longer confirm them.
		if !known || source.settings == nil || source.isCopy || source.suspended {
			continue
		}
		differ := slices.ContainsFunc(differences(source.settings, r.localSettings(img, img.Topics[t.Topic])), func(d difference) bool {
			return slices.Contains(cleanupSettings, d.name) && r.config.followsSetting(d.name)
		})
		if key := topicKey(t.Topic); !differ || !maps.Equal(r.store.get(key).Settings, source.settings) {
			changes[key] = func(c *checkpoint) { c.Settings, c.Suspended = source.settings, c.Suspended && differ }
		}
		if t.suspended = differ; !differ {
			r.Log.Info("the former source confirmed the topic's settings; retention and compaction resume", "mirror", string(r.name), "topic", t.Name)
		}
	}
	return r.store.update(ctx, changes)
}

const settingExcluded = "excluded by " + settingsExclude

type difference struct{ name, source, local string }

func differences(source, local topicSettings) (list []difference) {
	names := slices.AppendSeq(slices.Collect(maps.Keys(source)), maps.Keys(local))
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		if d := (difference{name, source.value(name), local.value(name)}); d.source != d.local && !siteLocal(name) {
			list = append(list, d)
		}
	}
	return list
}
