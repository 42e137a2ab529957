package admin

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

// InheritedSetting is a setting that the reverse mirror takes from the original one.
type InheritedSetting struct {
	Name  string `json:"name"`
	Value string `json:"value"`
	// Removed is set if the original mirror does not have the setting.
	Removed bool `json:"removed,omitempty"`
}

var (
	// policySettings say what is copied and what SYNC means. The reverse mirror has exactly those of the original.
	policySettings = []string{"groups.include", "groups.exclude", "topic.properties.exclude", "acls.include", "lockstep.quotas.sync",
		"lockstep.scram.users.include", "lockstep.sync.min.class", "mirror.support.unclean.leader.election", "lockstep.deleted.topic.retention.ms",
		"lockstep.failover.timeout.ms", "lockstep.failover.replace.unfit.source"}
	// tuningSettings describe the link. The reverse mirror borrows those that it does not set itself.
	tuningSettings = []string{"replication.throttled.rate", "fetch.wait.max.ms", "fetch.backoff.ms", "fetch.min.bytes", "fetch.max.bytes",
		"fetch.response.max.bytes", "lockstep.fetch.window", "lockstep.fetch.backlog.min.bytes", "metadata.refresh.interval.ms",
		"request.timeout.ms", "socket.connection.setup.timeout.ms", "lockstep.claim.lease.ms", "mirror.sync.topic.demote.timeout.ms"}
	// implicitSettings are what an absent setting means where a new mirror would get another default.
	implicitSettings = map[string]string{"groups.include": ".*", "acls.include": ""}
)

type mirrorSettings map[string]string

// inherit returns the settings that the reverse mirror should have instead of current. Those in chosen win.
func inherit(forward, current, chosen mirrorSettings, starting bool) (next mirrorSettings, changes []InheritedSetting) {
	next = mirrorSettings{}
	maps.Copy(next, current)
	if !reverseInheritsSettings {
		return next, nil
	}
	for _, name := range slices.Concat(policySettings, tuningSettings) {
		old, had := properties.MirrorSetting(current, name)
		value, wanted := properties.MirrorSetting(chosen, name)
		inherited := !wanted
		if inherited && slices.Contains(tuningSettings, name) && (had || !starting) {
			continue
		}
		if inherited {
			value, wanted = properties.MirrorSetting(forward, name)
		}
		announce := inherited && (wanted || had)
		if !wanted {
			value, wanted = implicitSettings[name]
		}
		if wanted == had && value == old {
			continue
		}
		delete(next, name)
		delete(next, "mirror."+name)
		if wanted {
			next[name] = value
		}
		if announce {
			changes = append(changes, InheritedSetting{Name: name, Value: value, Removed: !wanted})
		}
	}
	return next, changes
}

// configureReverse creates the reverse mirror, or brings its settings up to date.
func (r *failbackRun) configureReverse(ctx context.Context, state failbackState) error {
	forward, err := r.Destination.mirrorSettings(ctx, r.Mirror)
	current := mirrorSettings(r.ReverseConfig)
	if err == nil && state.home.mirror != nil {
		current, err = r.Source.mirrorSettings(ctx, r.ReverseMirror())
	}
	if err != nil {
		return err
	}
	starting := !slices.ContainsFunc(state.topics, func(t plannedTopic) bool { return mirroring(t.home.record) })
	next, changes := inherit(forward, current, r.ReverseConfig, starting)
	if state.home.mirror != nil {
		err = r.Source.replaceMirrorSettings(ctx, r.ReverseMirror(), current, next)
	} else {
		_, err = r.Source.CreateMirror(ctx, r.ReverseMirror(), next)
	}
	refused, isRefusal := errors.AsType[*Error](err)
	switch {
	case err == nil:
		r.notify(FailbackNotice{Inherited: changes})
		return r.inheritOptionalCopies(ctx, forward, next)
	case isRefusal && refused.Code == perr.ClusterMirrorAlreadyExists:
		return fmt.Errorf("mirror %s has just been created", r.ReverseMirror()) // the next round configures it
	case isRefusal && (refused.Code == perr.GroupAuthorizationFailed || refused.Code == perr.ClusterAuthorizationFailed):
		err = fmt.Errorf("%w; it inherits the settings of mirror %s unless --mirror-config sets them", err, r.Mirror)
	}
	return fmt.Errorf("set up mirror %s at the old source: %w", r.ReverseMirror(), err)
}

// inheritOptionalCopies brings the users and quotas of the outage back. It is a request of its own, because an older
// release or a missing permission must not stop the failback.
func (r *failbackRun) inheritOptionalCopies(ctx context.Context, forward, current mirrorSettings) error {
	value, chosen := properties.MirrorSetting(r.ReverseConfig, copyIfAllowedSetting)
	if !chosen {
		value, _ = properties.MirrorSetting(forward, copyIfAllowedSetting)
	}
	if old, _ := properties.MirrorSetting(current, copyIfAllowedSetting); old == value {
		return nil
	}
	err := r.Source.alterMirror(ctx, r.ReverseMirror(), []settingChange{{Name: copyIfAllowedSetting, Value: &value}})
	switch {
	case chosen:
	case err == nil:
		r.notify(FailbackNotice{Inherited: []InheritedSetting{{Name: copyIfAllowedSetting, Value: value}}})
	case permanent(err):
		r.notify(FailbackNotice{Differences: []Difference{{DifferentMirror, r.ReverseMirror(),
			fmt.Sprintf("it does not inherit %s=%s, so compare the users and quotas yourself: %v", copyIfAllowedSetting, value, err)}}})
		return nil
	}
	return err
}

// returnTuning removes the borrowed settings from the reverse mirror, so that the next failback borrows the current ones.
// The idle mirror of a pair keeps them for the next automatic rejoin.
func (f Failback) returnTuning(ctx context.Context) error {
	if f.paired() {
		return nil
	}
	forward, err := f.Destination.mirrorSettings(ctx, f.Mirror)
	if err != nil {
		return err
	}
	current, err := f.Source.mirrorSettings(ctx, f.ReverseMirror())
	if err != nil {
		return err
	}
	next := maps.Clone(current)
	for _, name := range tuningSettings {
		if value, given := properties.MirrorSetting(forward, name); given && current[name] == value {
			delete(next, name)
		}
	}
	return f.Source.replaceMirrorSettings(ctx, f.ReverseMirror(), current, next)
}

// mirrorSettings returns the settings of a mirror, without its secrets.
func (c *Client) mirrorSettings(ctx context.Context, mirror string) (mirrorSettings, error) {
	req := kmsg.NewPtrDescribeConfigsRequest()
	req.Resources = []kmsg.DescribeConfigsRequestResource{{ResourceType: mirrorResource, ResourceName: mirror}}
	res, err := ask[*kmsg.DescribeConfigsResponse](ctx, c, req)
	if err != nil {
		return nil, err
	}
	settings := mirrorSettings{}
	for _, resource := range res.Resources {
		if err := refusal(resource.ErrorCode, resource.ErrorMessage); err != nil {
			return nil, fmt.Errorf("read the settings of mirror %s: %w", mirror, err)
		}
		for _, setting := range resource.Configs {
			if !setting.IsSensitive {
				settings[setting.Name] = strings.TrimSpace(text(setting.Value))
			}
		}
	}
	return settings, nil
}

// replaceMirrorSettings differs from ConfigureMirror in that an empty value is set, which turns a filter off.
func (c *Client) replaceMirrorSettings(ctx context.Context, mirror string, current, next mirrorSettings) error {
	var changes []settingChange
	for _, name := range sorted(current) {
		if _, kept := next[name]; !kept {
			changes = append(changes, settingChange{Name: name, Op: kmsg.IncrementalAlterConfigOpDelete})
		}
	}
	for _, name := range sorted(next) {
		if old, had := current[name]; !had || old != next[name] {
			changes = append(changes, settingChange{Name: name, Value: new(next[name])})
		}
	}
	if len(changes) == 0 {
		return nil
	}
	return c.alterMirror(ctx, mirror, changes)
}
