package metasync

import (
	"cmp"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"lockstep/actors/core/pattern"
	"lockstep/protocol/properties"
)

// Settings of a mirror that control metadata sync. Each is also read with the prefix "mirror.".
const (
	ACLsInclude     = "acls.include"
	SyncQuotas      = "lockstep.quotas.sync"
	UsersInclude    = "lockstep.scram.users.include"
	CopyIfAllowed   = "lockstep.copy.if.allowed"
	groupsInclude   = "groups.include"
	groupsExclude   = "groups.exclude"
	settingsExclude = "topic.properties.exclude"
)

// ExportCredentialsTo is the broker setting that lists the principals who may copy a source's SCRAM credentials.
const ExportCredentialsTo = "lockstep.scram.export.principals"

// These depend on how many brokers a site has and how it trades durability for availability.
const defaultSettingsExclude = "min.insync.replicas,unclean.leader.election.enable"

// Config says which metadata a mirror copies.
type Config struct {
	groupsInclude, groupsExclude patterns
	includesAllGroups            bool
	settingsExclude              patterns
	users                        patterns
	acls                         []aclRule
	quotas                       bool
	// optional tasks are on only by CopyIfAllowed. They are declined, and count as off, while the source refuses them.
	optional, declined map[task]bool
}

// ParseConfig reads the metadata settings of a mirror and ignores its others. With an error it returns what could be
// read, because a mirror of an older release may hold values that were never checked.
func ParseConfig(settings map[string]string) (c Config, err error) {
	read := func(key, fallback string) patterns {
		value, given := properties.MirrorSetting(settings, key)
		if !given || value == "" && key == settingsExclude {
			value = fallback
		}
		list, problem := parsePatterns(key, value)
		err = cmp.Or(err, problem)
		return list
	}
	c.groupsInclude, c.groupsExclude = read(groupsInclude, ".*"), read(groupsExclude, "")
	include, given := properties.MirrorSetting(settings, groupsInclude)
	c.includesAllGroups = !given || include == ".*"
	c.settingsExclude, c.users = read(settingsExclude, defaultSettingsExclude), read(UsersInclude, "")
	switch value, _ := properties.MirrorSetting(settings, SyncQuotas); strings.ToLower(value) {
	case "true":
		c.quotas = true
	case "false", "":
	default:
		err = fmt.Errorf("%s=%.80q: use true or false", SyncQuotas, value)
	}
	value, _ := properties.MirrorSetting(settings, ACLsInclude)
	rules, problem := parseACLRules(value)
	c.acls = rules
	optionalProblem := c.readOptional(settings)
	return c, cmp.Or(err, problem, optionalProblem)
}

// readOptional turns on the tasks that CopyIfAllowed names, unless their own setting is given.
func (c *Config) readOptional(settings map[string]string) (err error) {
	value, _ := properties.MirrorSetting(settings, CopyIfAllowed)
	_, quotasGiven := properties.MirrorSetting(settings, SyncQuotas)
	_, usersGiven := properties.MirrorSetting(settings, UsersInclude)
	c.optional, c.declined = map[task]bool{}, map[task]bool{}
	for _, kind := range pattern.SplitAtCommas(value) {
		switch {
		case kind != "quotas" && kind != "users":
			err = fmt.Errorf("%s: unknown kind %.80q; list quotas, users or both", CopyIfAllowed, kind)
		case kind == "quotas" && !quotasGiven:
			c.quotas, c.optional[taskQuotas] = true, true
		case kind == "users" && !usersGiven:
			c.users, c.optional[taskUsers] = patterns{everyName}, true
		}
	}
	return err
}

var everyName = regexp.MustCompile("")

// CopiesAccess reports whether the mirror can change who may log in or what they may do.
func (c Config) CopiesAccess() bool { return c.enabled(taskACLs) || c.enabled(taskUsers) }

// CopiesQuotas reports whether the mirror can change client quotas.
func (c Config) CopiesQuotas() bool { return c.quotas }

func (c Config) enabled(t task) bool {
	if c.declined[t] {
		return false
	}
	switch t {
	case taskOffsets:
		return len(c.groupsInclude) > 0
	case taskACLs:
		return len(c.acls) > 0
	case taskQuotas:
		return c.quotas
	case taskUsers:
		return len(c.users) > 0
	case taskSettings:
	}
	return true
}

func (c Config) followsGroup(name string) bool {
	return c.groupsInclude.match(name) && !c.groupsExclude.match(name)
}

func (c Config) followsSetting(name string) bool {
	return !siteLocal(name) && !c.settingsExclude.match(name)
}

// siteLocal settings name the brokers or the mirrors of one cluster, and mean nothing in another.
func siteLocal(name string) bool {
	return strings.HasPrefix(name, "mirror.") || strings.HasSuffix(name, ".throttled.replicas")
}

type patterns []*regexp.Regexp

func (p patterns) match(name string) bool {
	return slices.ContainsFunc(p, func(re *regexp.Regexp) bool { return re.MatchString(name) })
}

// compileNames lets a dot match a line feed, which the name of a group or a user may contain.
func compileNames(text string) (*regexp.Regexp, error) {
	re, err := pattern.Compile(text)
	if err != nil {
		return nil, err
	}
	return regexp.Compile("(?s)" + re.String())
}

func parsePatterns(key, value string) (list patterns, err error) {
	for _, text := range pattern.SplitAtCommas(value) {
		re, problem := compileNames(text)
		if problem != nil {
			err = fmt.Errorf("%s: %.80q is not a regular expression (.* matches every name): %w", key, text, problem)
			continue
		}
		list = append(list, re)
	}
	return list, err
}
