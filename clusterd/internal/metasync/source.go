package metasync

import (
	"maps"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/protocol/messages"
)

// task is one kind of metadata. The names appear in describe and as a metric label.
type task string

const (
	taskOffsets  task = "group_offsets"
	taskSettings task = "topic_settings"
	taskACLs     task = "acls"
	taskQuotas   task = "quotas"
	taskUsers    task = "scram_users"
)

var (
	tasks       = []task{taskOffsets, taskSettings, taskACLs, taskQuotas, taskUsers}
	policyKinds = map[task]controller.PolicyKind{taskACLs: controller.PolicyACL, taskQuotas: controller.PolicyQuota, taskUsers: controller.PolicyCredential}
)

type topicPartition struct {
	topic     string
	partition int32
}

type commit struct {
	offset   core.Offset
	epoch    core.LeaderEpoch
	metadata string
	version  group.OffsetVersion

	sourceEpoch core.LeaderEpoch // of the source's log, whose records the offset counts
}

type sourceGroup struct {
	offsets      map[topicPartition]commit
	deleted      bool     // the source has no such group
	unstable     []string // topics with offsets in an unfinished transaction
	problem      string   // why the offsets could not be read
	hadConsumers bool     // see group.SourceGroup
}

type sourceTopic struct {
	id       core.TopicID  // zero before Kafka 2.8
	settings topicSettings // nil if they were not read
	problem  string        // why not

	isCopy    bool // the source itself mirrors the topic
	suspended bool // the source does not trust these settings yet
}

type policySet map[controller.PolicyKey]controller.Policy

// metadata is all or part of what a source has.
type metadata struct {
	topics   map[string]sourceTopic
	groups   map[string]sourceGroup
	policies map[task]policySet // a task is absent if its policies were not read
	deleted  map[task]policySet // the deleted policies that have a version; filled by merge
}

func newMetadata() metadata {
	return metadata{topics: map[string]sourceTopic{}, groups: map[string]sourceGroup{}, policies: map[task]policySet{}, deleted: map[task]policySet{}}
}

// update is the result of one read of the source.
type update struct {
	metadata
	started       time.Time
	err           error // nothing was read
	feed          bool
	complete      bool // replaces what was known, except for the tasks in errs
	cursor        cursor
	holds         bool // the source waits for this site to confirm its changes
	newestFence   int64
	changeCount   int64
	heldTopics    []messages.FetchMirrorMetadataResponseHeldTopic
	groupSettings *groupSettingsList // nil if they have not changed
	limits        []brokerLimit      // only if complete
	hidesOffsets  bool               // of a group that this read would otherwise have had
	deletedTopics []string
	missingGroups []string // of a complete read: those of this cluster that the source neither has nor hides
	atTwoSites    []string // groups of query.live that have live members at the source
	errs          map[task]error
	notes         map[task]map[string]string // what the source withheld, with the reason
}

func newUpdate(started time.Time) *update {
	return &update{metadata: newMetadata(), started: started, errs: map[task]error{}, notes: map[task]map[string]string{}}
}

func (u *update) note(t task, item, reason string) {
	if u.notes[t] == nil {
		u.notes[t] = map[string]string{}
	}
	u.notes[t][item] = reason
}

func (m *metadata) merge(u *update) {
	if u.complete {
		clear(m.topics)
	}
	gone := map[string]bool{}
	for name, t := range u.topics {
		if old, known := m.topics[name]; known && old.id != t.id {
			gone[name] = true
		}
		m.topics[name] = t
	}
	for _, name := range u.deletedTopics {
		delete(m.topics, name)
		gone[name] = true
	}
	if len(gone) > 0 {
		m.dropOffsets(gone)
	}
	if u.complete && u.errs[taskOffsets] == nil {
		maps.DeleteFunc(m.groups, func(name string, _ sourceGroup) bool { _, listed := u.groups[name]; return !listed })
	}
	for name, g := range u.groups {
		if g.problem != "" {
			g.offsets = m.groups[name].offsets
		}
		m.groups[name] = g
	}
	for t, changed := range u.policies {
		if u.complete || m.policies[t] == nil {
			m.policies[t], m.deleted[t] = policySet{}, policySet{}
		}
		for key, p := range changed {
			delete(m.policies[t], key)
			delete(m.deleted[t], key)
			if p.Exists {
				m.policies[t][key] = p
			} else if p.Version != nil {
				m.deleted[t][key] = p
			}
		}
	}
}

// dropOffsets keeps a new topic from inheriting the offsets of a deleted one with its name.
func (m *metadata) dropOffsets(topics map[string]bool) {
	for _, g := range m.groups {
		maps.DeleteFunc(g.offsets, func(at topicPartition, _ commit) bool { return topics[at.topic] })
	}
}
