package sim

import (
	"fmt"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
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
				// The indexer belongs to one site, whose own retention has removed a record that it has since copied again.
				read := r.billed && group == billingGroup || (r.indexed.has(s) || r.cleanedAt.has(s)) && group == indexerGroup
				if r.partition == 0 && r.held.has(s) && r.offset < offset && !read && !r.expired && o.model.topicAt(s, t.name) == t {
					o.world.fail(ruleNoSkip+" a group skips records"+o.model.cause(""), "group %s is at offset %d at %s, and has not read %s", group, offset, s.id, r)
				}
			}
		}
	}
}

// deletedSinceTakeover lists the topics of a failback that the acting writer took over and then deleted.
func (m *model) deletedSinceTakeover(acting *site, line commandLine) []*modelTopic {
	name := line.value("--mirror")
	home := m.world.siteNamed(describeMirror(acting, name).SourceCluster)
	if home == nil || strings.HasSuffix(name, "-failback") {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(m.topics), func(t *modelTopic) bool {
		fence := home.proc.newest.Sync[t.id].Fence
		return acting.proc.newest.Topics[t.id] != nil || !t.copies[acting.index].dropped || !line.selects(t.name) || !fence.Moved ||
			fence.By != core.MirrorKey{Cluster: acting.id, Mirror: core.MirrorName(name)}
	})
}

// checkFailback verifies that the topics of a completed failback take writes at home, or were named as exceptions.
func (o *operatorRun) checkFailback(acting *site, line commandLine, deleted []*modelTopic, printed string) {
	w, home := o.world, o.world.siteNamed(describeMirror(acting, line.value("--mirror")).SourceCluster)
	if home == nil || home.serving() == nil {
		return
	}
	for _, t := range deleted {
		if !strings.Contains(printed, "topic "+t.name+":") && home.proc.newest.Sync[t.id].Fence.Moved && t.copies[home.index].role == roleFormer {
			w.fail(ruleIntent+" a failback leaves a deleted topic read-only", "%s was deleted at %s, and after the failback %s has it and refuses its writes", t.name, acting.id, home.id)
		}
	}
	for _, name := range topicNames {
		if !strings.Contains(printed, "\n"+name+" ") || strings.Contains(printed, "topic "+name+": only cluster") { // no row, or listed beforehand
			continue
		}
		if t := o.model.topicAt(home, name); t != nil && t.deletedAt != 0 && t.copies[acting.index].dropped {
			w.fail(ruleChange+" a deleted topic is back after a failback", "%s was deleted at the writer, and %s takes its writes again", name, home.id)
		} else if w.cover(coverFailback); t == nil || !t.copies[home.index].takesWritesOf(acting) {
			w.fail(ruleIntent+" a failback ends without moving the writes", "the failback of %s is complete, but %s does not take its writes", name, home.id)
		}
	}
}

// takesWritesOf also holds for a writer that has not heard of a third site's takeover, as after --release-sync --forget.
func (c topicCopy) takesWritesOf(partner *site) bool {
	return c.role == roleWriter || c.role == roleFormer && c.knewAt == 0 && c.upstream != partner
}
