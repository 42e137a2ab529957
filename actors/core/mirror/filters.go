package mirror

import (
	"maps"
	"slices"
	"strings"

	"lockstep/actors/core"
)

// Both sites of a pair with a witness have the mirror, and either may become the standby unattended. So they exchange
// these filters, and each keeps the newer ones (C18). The filters of ACLs, users and quotas are not among them, because
// only an administrator of a site may widen what it copies of those.
var sharedFilters = []string{"groups.include", "groups.exclude", "topic.properties.exclude"}

// olderPrefix begins the older name of each filter.
const olderPrefix = "mirror."

// Filters are the shared filters of one mirror.
type Filters struct {
	EditedMs int64    // when an operator last changed them; 0: never
	Settings []string // NAME=VALUE, for those that are set
}

// ShareFilters brings the filters of the other site's mirror. Answered with FiltersShared.
type ShareFilters struct {
	Ref     core.RequestID
	From    core.ClusterID
	Filters Filters
}

// FiltersShared has this mirror's filters as they were before, or none if it does not follow that site.
type FiltersShared struct {
	Ref     core.RequestID
	Filters Filters
}

func (ShareFilters) isCommand() {}
func (FiltersShared) isEffect() {}

// ReplyTo implements core.Reply.
func (e FiltersShared) ReplyTo() core.RequestID { return e.Ref }

func (s *State) decideShareFilters(c ShareFilters) (out outcome) {
	if !s.exists || s.source != c.From {
		return reply(out, FiltersShared{Ref: c.Ref})
	}
	if s.takesFilters(c.Filters) {
		out = s.configure(c.Filters.over(s.config), c.Filters.EditedMs)
	}
	return reply(out, FiltersShared{Ref: c.Ref, Filters: filtersOf(s.config, s.patterns.FiltersEditedMs)})
}

func (s *State) takesFilters(f Filters) bool {
	return s.witnessed && f.EditedMs > s.patterns.FiltersEditedMs && newerFiltersWin
}

func filtersOf(config map[string]string, editedMs int64) Filters {
	f := Filters{EditedMs: editedMs}
	for _, name := range sharedFilters {
		for _, key := range []string{name, olderPrefix + name} {
			if value, given := config[key]; given {
				f.Settings = append(f.Settings, name+"="+value)
				break
			}
		}
	}
	return f
}

// over returns settings that have these filters, and no other change.
func (f Filters) over(config map[string]string) map[string]string {
	config = maps.Clone(config)
	maps.DeleteFunc(config, func(key, _ string) bool { return slices.Contains(sharedFilters, strings.TrimPrefix(key, olderPrefix)) })
	for _, setting := range f.Settings {
		if name, value, _ := strings.Cut(setting, "="); slices.Contains(sharedFilters, name) {
			config[name] = value
		}
	}
	return config
}
