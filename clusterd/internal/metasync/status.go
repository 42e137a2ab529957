package metasync

import (
	"context"
	"maps"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
)

type report = messages.DescribeMirrorMetadataResponse

// maxSkipsListed bounds the skipped items that a response names for one task.
const maxSkipsListed = 1000

const (
	stateOK       = "OK"
	stateFailing  = "FAILING"
	stateStarting = "STARTING"
	stateIdle     = "IDLE" // no topic is being mirrored
	stateOff      = "OFF"
)

// TaskStatus is the state of one task of one mirror.
type TaskStatus struct {
	Mirror      core.MirrorName
	Task        string
	LastSuccess time.Time // zero: never
	Skipped     int       // items that should be copied and are not
	excluded    int       // items that the mirror's filters leave out
	state       string
	source      core.ClusterID
}

func (t *TaskStatus) count(reasons map[string]string, exclusion string) {
	for _, reason := range reasons {
		if strings.HasSuffix(reason, exclusion) {
			t.excluded++
		} else {
			t.Skipped++
		}
	}
}

// Running reports whether the task is enabled and the mirror has a topic to run it for.
func (t TaskStatus) Running() bool { return t.state != stateIdle && t.state != stateOff }

// Tasks lists the tasks of all mirrors without waiting for any.
func (s *Service) Tasks() (all []TaskStatus) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for _, r := range shell.Entries(s.env, s.runners) {
		if summary := r.summary.Load(); summary != nil {
			all = append(all, *summary...)
		}
	}
	return all
}

func (r *runner) publishSummary() {
	var summary []TaskStatus
	for _, t := range tasks {
		summary = append(summary, r.status(t))
	}
	r.summary.Store(&summary)
	r.obstacle.Store(new(r.clientObstacle()))
}

func (r *runner) status(t task) TaskStatus {
	s := TaskStatus{Mirror: r.name, Task: string(t), LastSuccess: r.lastSuccess[t], state: stateOK, source: r.mirror.SourceCluster}
	switch {
	case r.mirror.Exists && !r.config.enabled(t):
		s.state = stateOff
	case !r.active():
		s.state = stateIdle
	case r.errs[t] != nil:
		s.state = stateFailing
	case r.last == nil:
		s.state = stateStarting
	}
	if !s.Running() || r.last == nil {
		return s
	}
	s.Skipped = len(r.last.notes[t])
	switch t {
	case taskOffsets:
		s.count(r.skippedGroups(), groupExcluded)
	case taskSettings:
		for _, topic := range r.topics {
			if len(topic.skipped) > 0 {
				s.count(topic.skipped, settingExcluded)
			}
		}
	case taskACLs, taskQuotas, taskUsers:
		s.Skipped += len(r.policies.byTask[t].skipped)
	}
	return s
}

// Describe fills resp for a mirror that exists. It names only the groups, settings and principals that asker may see.
func (s *Service) Describe(ctx context.Context, name core.MirrorName, preview bool, asker access.Asker, resp *report) error {
	if err := s.awaitStart(ctx); err != nil {
		return err
	}
	r := s.runner(name)
	if err := r.catchUp(ctx); err != nil {
		return err
	}
	r.env.Lock(&r.mu)
	defer r.mu.Unlock()
	if r.last != nil {
		if resp.Method = "poll"; r.last.feed {
			resp.Method = "feed"
		}
	}
	for _, t := range tasks {
		resp.Tasks = append(resp.Tasks, r.describeTask(t, asker))
	}
	for _, name := range slices.Sorted(maps.Keys(r.topics)) {
		r.describeTopic(r.topics[name], asker, resp)
	}
	if preview {
		return r.preview(ctx, asker, resp)
	}
	return nil
}

// catchUp waits for one step of the runner, so that a description reflects the commands that were answered before it.
func (r *runner) catchUp(ctx context.Context) error {
	for range 3 { // the channel has room for the third signal only after the step that the first one caused
		if !shell.Send(r.env, r.stepNow, struct{}{}, ctx.Done()) {
			return ctx.Err()
		}
	}
	return nil
}

func (r *runner) describeTask(t task, asker access.Asker) messages.DescribeMirrorMetadataResponseTask {
	status := r.status(t)
	out := messages.DescribeMirrorMetadataResponseTask{Name: status.Task, State: status.state, LastSuccessAgeMs: -1,
		SkippedCount: int32(status.Skipped + status.excluded), ExcludedCount: int32(status.excluded)}
	if !status.LastSuccess.IsZero() {
		out.LastSuccessAgeMs = max(0, r.env.Since(status.LastSuccess).Milliseconds())
	}
	if status.state == stateFailing {
		out.Error = r.errs[t].Error()
	}
	if out.SkippedCount == 0 {
		return out
	}
	skipped := r.skips(t, asker)
	items := slices.Sorted(maps.Keys(skipped))
	// A missing DENY is the reason why ALLOWs are withheld, so it must not be cut off behind them.
	rank := func(item string) int {
		if strings.HasPrefix(skipped[item], "missing: ") {
			return 0
		}
		return 1
	}
	slices.SortStableFunc(items, func(a, b string) int { return rank(a) - rank(b) })
	for _, item := range items[:min(len(items), maxSkipsListed)] {
		out.Skipped = append(out.Skipped, messages.DescribeMirrorMetadataResponseSkip{Item: item, Reason: skipped[item]})
	}
	return out
}

func (r *runner) skips(t task, asker access.Asker) map[string]string {
	skipped := map[string]string{}
	maps.Copy(skipped, r.last.notes[t])
	switch t {
	case taskOffsets:
		for name, reason := range r.skippedGroups() {
			if asker.May(access.Describe, access.Group, name) {
				skipped[name] = reason
			}
		}
	case taskSettings:
		for _, topic := range r.topics {
			for name, reason := range topic.skipped {
				if asker.May(access.DescribeConfigs, access.Topic, topic.Name) {
					skipped[strings.TrimSpace(topic.Name+" "+name)] = reason
				}
			}
		}
	case taskACLs, taskQuotas, taskUsers:
		if asker.May(access.Describe, access.Cluster, access.ClusterName) {
			for key, reason := range r.policies.byTask[t].skipped {
				skipped[policyName(key)] = reason
			}
		}
	}
	return skipped
}

func (r *runner) describeTopic(t *mirroredTopic, asker access.Asker, resp *report) {
	img, saved := r.Cluster.Newest(), r.store.get(topicKey(t.Topic))
	if saved.Suspended || saved.OffsetsWarning != "" {
		resp.Warnings = append(resp.Warnings, messages.DescribeMirrorMetadataResponseWarning{Topic: t.Name, CleanupSuspended: saved.Suspended, Offsets: saved.OffsetsWarning})
	}
	resp.UnlistedResolutions += saved.Unlisted
	for _, shown := range saved.Resolutions {
		resp.Resolutions = append(resp.Resolutions, shown.row(asker))
	}
	local := img.Topics[t.Topic]
	if local == nil || saved.Settings == nil || saved.Opened && !saved.Suspended || !asker.May(access.DescribeConfigs, access.Topic, t.Name) {
		return
	}
	for _, d := range differences(saved.Settings, r.localSettings(img, local)) {
		reason := "not applied yet"
		switch {
		case !r.config.followsSetting(d.name):
			reason = settingExcluded
		case controller.CheckTopicSetting(d.name, d.source) != "":
			reason = "not supported by clusterd"
		case !saved.Settings[d.name].Override && !slices.Contains(dataSettings, d.name):
			reason = "the broker defaults differ"
		case saved.Opened:
			reason = "changed since the last sync"
		}
		resp.Settings = append(resp.Settings, messages.DescribeMirrorMetadataResponseSetting{Topic: t.Name, Name: d.name, SourceValue: d.source, LocalValue: d.local, Reason: reason})
	}
}
