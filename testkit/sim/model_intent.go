package sim

import (
	"context"
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/protocol/admin"
	"lockstep/protocol/messages"
)

// grant is a user who may do everything with a topic except write to it.
type grant struct{ user, topic string }

func (m *model) newGrant(topic string) *grant {
	m.grants = append(m.grants, &grant{fmt.Sprint("User:u", len(m.grants)), topic})
	return m.grants[len(m.grants)-1]
}

// acls returns the DENY, then the ALLOW.
func (g *grant) acls() []kmsg.CreateACLsRequestCreation {
	deny := kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: g.topic, ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: g.user, Host: "*", Operation: kmsg.ACLOperationWrite, PermissionType: kmsg.ACLPermissionTypeDeny}
	allow := deny
	allow.Operation, allow.PermissionType = kmsg.ACLOperationAll, kmsg.ACLPermissionTypeAllow
	return []kmsg.CreateACLsRequestCreation{deny, allow}
}

func (g *grant) may(at *site, op access.Operation) bool {
	return at.proc.newest.ACLs.Allowed(access.Settings{On: true}, access.Principal(g.user), "127.0.0.1", op, access.Topic, g.topic)
}

func (m *model) checkAccess(s *site) {
	for _, g := range m.grants {
		if g.may(s, access.Write) {
			m.world.found(ruleAccess, "%s may write to %s at %s, which the operator allowed at no site", g.user, g.topic, s.id)
		}
	}
}

func (r *record) readBy(group string, at *site) {
	r.topic.consumed = true
	if group == billingGroup {
		r.billed = true
	} else {
		r.indexed.add(at)
	}
}

// checkGroups verifies that no group would pass over a record that it has not read, if it resumed at a writer now.
func (o *operatorRun) checkGroups(s *site) {
	for _, t := range o.model.topics {
		if !t.consumed || t.copies[s.index].role != roleWriter || o.model.topicAt(s, t.name) != t {
			continue
		}
		for _, group := range []string{billingGroup, indexerGroup} {
			if group == indexerGroup && !o.Indexer {
				continue
			}
			offset, _ := o.clients[s.index].committedOffset(group, t.name, 0)
			for _, r := range t.records {
				read := r.billed && group == billingGroup || r.indexed.has(s) && group == indexerGroup
				if r.partition == 0 && r.held.has(s) && r.offset < offset && !read && !r.expired && o.model.topicAt(s, t.name) == t {
					o.world.found(ruleNoSkip, "group %s is at offset %d at %s, and has not read %s", group, offset, s.id, r)
				}
			}
		}
	}
}

// intent is the state of the acting writer before a failback.
type intent struct {
	acting, home *site
	topics       []topicIntent
	deleted      []*modelTopic // there, after it had taken them over
	readers      map[*grant]bool
}

type topicIntent struct {
	*modelTopic
	partitions int
	config     map[string]string
	offset     int64 // of the billing group; -1 if there is none
}

func (o *operatorRun) intentAt(acting, home *site, line commandLine) intent {
	meant := intent{acting: acting, home: home, readers: map[*grant]bool{}}
	for _, g := range o.model.grants {
		meant.readers[g] = g.may(acting, access.Read)
	}
	for _, t := range o.model.topics {
		stored := acting.proc.newest.Topics[t.id]
		if fence := home.proc.newest.Sync[t.id].Fence; stored == nil && t.copies[acting.index].dropped && line.selects(t.name) && !strings.HasSuffix(line["--mirror"], "-failback") &&
			fence.Moved && fence.By == (core.MirrorKey{Cluster: acting.id, Mirror: core.MirrorName(line["--mirror"])}) {
			meant.deleted = append(meant.deleted, t)
		}
		if stored == nil || stored.Name != t.name || t.copies[acting.index].role != roleWriter || t.copies[home.index].role == roleWriter {
			continue
		}
		one := topicIntent{t, len(stored.Partitions), stored.Config, -1}
		if t.consumed {
			if offset, ok := o.clients[acting.index].committedOffset(billingGroup, t.name, 0); ok {
				one.offset = offset
			}
		}
		meant.topics = append(meant.topics, one)
	}
	return meant
}

// checkFailback verifies that the topics of a completed failback are at home as they were at the acting writer.
func (o *operatorRun) checkFailback(meant intent, result admin.FailbackResult, reverse string) {
	w, home := o.world, meant.home
	o.model.checkLogs()
	defer func() { o.listed = nil }()
	for _, t := range meant.deleted {
		other := o.model.topicAt(meant.acting, t.name)
		replaced := other != nil && other != t && slices.ContainsFunc(o.listed, func(d admin.Difference) bool { return d.Name == t.name })
		if _, skipped := result.Skipped[t.name]; !skipped && !replaced && home.serving() != nil && home.proc.newest.Sync[t.id].Fence.Moved && t.copies[home.index].role == roleFormer {
			w.found(ruleIntent, "%s was deleted at %s, and after the failback %s has it and refuses its writes", t.name, meant.acting.id, home.id)
		}
	}
	for _, t := range meant.topics {
		stored := home.proc.newest.Topics[t.id]
		if home.serving() == nil || !slices.ContainsFunc(result.Partitions, func(p admin.FailbackPartition) bool { return p.Topic == t.name }) {
			continue
		}
		w.cover(coverFailback)
		if stored == nil || t.copies[home.index].role != roleWriter || len(stored.Partitions) < t.partitions {
			w.found(ruleIntent, "the failback of %s is complete, but %s does not take the writes of its %d partitions", t.name, home.id, t.partitions)
			return
		}
		offset, ok := o.clients[home.index].committedOffset(billingGroup, t.name, 0)
		if o.warns(home, reverse, t.name) {
			continue
		}
		for _, g := range o.model.grants {
			listed := slices.ContainsFunc(o.listed, func(d admin.Difference) bool {
				return d.Kind == admin.DifferentACL && (d.Name == "" || strings.Contains(d.Name, g.user))
			})
			if got := g.may(home, access.Read); got != meant.readers[g] && got != g.may(meant.acting, access.Read) && !listed {
				w.found(ruleIntent, "the failback did not list that %s has other rights at %s than at %s (may read: %v)", g.user, home.id, meant.acting.id, got)
			}
		}
		for _, key := range []string{"retention.ms", "cleanup.policy"} {
			if got, want := stored.Config[key], t.config[key]; got != want {
				w.found(ruleIntent, "%s of %s was %q at %s, and is %q at %s after the failback", key, t.name, want, meant.acting.id, got, home.id)
			}
		}
		if ok && t.offset >= 0 && offset != t.offset {
			w.found(ruleIntent, "group %s was at offset %d of %s at %s, and is at %d at %s after the failback, without a warning", billingGroup, t.offset, t.name, meant.acting.id, offset, home.id)
		}
	}
}

// warns reports whether a site says that the final copy of a topic's metadata was incomplete, or cannot be asked.
func (o *operatorRun) warns(s *site, mirror, topic string) bool {
	ctx, cancel := o.env.WithTimeout(context.Background(), commandTimeout)
	defer cancel()
	report, err := o.admins[s.index].DescribeMetadata(ctx, mirror, false)
	return err != nil || slices.ContainsFunc(report.Warnings, func(w messages.DescribeMirrorMetadataResponseWarning) bool {
		return w.Topic == topic && !strings.Contains(w.Offsets, "live members") // the application never runs at a copy
	})
}
