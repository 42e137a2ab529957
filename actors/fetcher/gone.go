package fetcher

import (
	"context"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// findGone tells the mirror which of its topics the source no longer has. listed says that md is the list of all topics,
// and not the response to a query by id. One broker's metadata may lag by minutes, so a topic is gone only if both lack
// it, and either the source confirms the deletion or its other brokers agree.
func (m *mirrorRun) findGone(ctx context.Context, conn *Conn, md metadata, listed bool) error {
	missing, all, err := m.missingTopics(ctx, conn, md, listed)
	if err != nil || len(missing) == 0 {
		return err
	}
	deleted, known, err := confirmDeletions(ctx, conn, missing)
	if !known {
		return err // the next refresh asks again
	}
	missing = slices.DeleteFunc(missing, func(id core.TopicID) bool { return deleted.has(id) })
	if othersMustAgree {
		missing = m.othersDeny(ctx, conn, all, missing)
	}
	if !listed && len(deleted)+len(missing) > 0 {
		m.inbox.put(discover{}) // a source that announces no new topics may have created one of them again
	}
	reports := deleted
	for _, id := range missing {
		reports = append(reports, mirror.ReportSourceTopicGone{Topic: id})
	}
	for _, report := range reports {
		name := m.topic(report.Topic).Name
		report.Text = fmt.Sprintf("source cluster %s has no topic %s with id %s%s", all.cluster, name, report.Topic, namesake(all, name))
		m.home().Tell(m.name, report)
	}
	return nil
}

// missingTopics returns the topics that one broker neither lists nor knows by id, and its list.
func (m *mirrorRun) missingTopics(ctx context.Context, conn *Conn, md metadata, listed bool) (missing []core.TopicID, all metadata, err error) {
	exists := md.existence()
	for _, topics := range []map[core.TopicID]mirror.FetchTopic{m.topics, m.unfetched} {
		for id := range shell.Entries(m.env, topics) {
			if there, stated := exists[id]; !there && (stated || listed) {
				missing = append(missing, id)
			}
		}
	}
	if len(missing) == 0 {
		return nil, md, nil
	}
	if listed {
		byID, err := m.describeMirrored(ctx, conn, missing)
		return byID.denied(missing), md, err
	}
	all, err = m.describeAll(ctx, conn)
	exists = all.existence()
	return slices.DeleteFunc(missing, func(id core.TopicID) bool { return exists[id] }), all, err
}

// topic finds a mirrored topic, whether it is fetched or not.
func (m *mirrorRun) topic(id core.TopicID) mirror.FetchTopic {
	if t, fetched := m.topics[id]; fetched {
		return t
	}
	return m.unfetched[id]
}

type deletions []mirror.ReportSourceTopicGone

func (d deletions) has(id core.TopicID) bool {
	return slices.ContainsFunc(d, func(r mirror.ReportSourceTopicGone) bool { return r.Topic == id })
}

// confirmDeletions returns the topics that the source's controller remembers deleting. Kafka and older releases confirm
// none. known is false if the source could not tell just now.
func confirmDeletions(ctx context.Context, conn *Conn, ids []core.TopicID) (deleted deletions, known bool, err error) {
	req := messages.NewPtrDescribeClusterMirrorsRequest()
	if len(ids) == 0 || conn.newest(req.Key()) < 0 {
		return nil, true, nil
	}
	for _, id := range ids {
		req.DeletionLookups = append(req.DeletionLookups, id)
	}
	resp, err := do[*messages.DescribeClusterMirrorsResponse](ctx, conn, req)
	if err != nil || perr.Code(resp.ErrorCode).Retriable() {
		return nil, false, err
	}
	times := map[core.TopicID]messages.DescribeClusterMirrorsResponseDeletionTime{}
	for _, t := range resp.DeletionTimes {
		times[t.TopicId] = t
	}
	for _, id := range ids {
		if slices.Contains(resp.ConfirmedDeletions, [16]byte(id)) {
			deleted = append(deleted, mirror.ReportSourceTopicGone{Topic: id, Deleted: true, DeletedAtMs: times[id].AtMs, DeletedAgoMs: times[id].AgeMs})
		}
	}
	return deleted, true, nil
}

// withoutDeleted drops the deleted topics that a lagging broker still lists, where starting one would resume its copy or
// move another aside.
func withoutDeleted(ctx context.Context, conn *Conn, topics []mirror.StartTopic) ([]mirror.StartTopic, error) {
	var doubtful []core.TopicID
	for _, t := range topics {
		if t.Local.State == image.MirrorMirroring && (t.Local.Deleted || t.Local.ID != t.Source.ID) {
			doubtful = append(doubtful, t.Source.ID)
		}
	}
	deleted, known, err := confirmDeletions(ctx, conn, doubtful)
	return slices.DeleteFunc(topics, func(t mirror.StartTopic) bool {
		return deleted.has(t.Source.ID) || !known && slices.Contains(doubtful, t.Source.ID)
	}), err
}

// othersDeny returns the topics that every broker which answers denies, if those are more than half of the source's.
// Otherwise none: the next refresh asks again.
func (m *mirrorRun) othersDeny(ctx context.Context, asked *Conn, all metadata, missing []core.TopicID) []core.TopicID {
	answers := 0
	for _, addr := range shell.Entries(m.env, all.brokers) {
		if len(missing) == 0 {
			return nil
		}
		if addr == asked.addr {
			answers++
			continue
		}
		md, err := m.describeAt(ctx, addr, missing)
		if err != nil {
			m.log.Info("cannot confirm topic deletion with a source broker", "broker", addr, "error", err)
			continue
		}
		answers++
		missing = md.denied(missing)
	}
	if 2*answers <= len(all.brokers) {
		return nil
	}
	return missing
}

func (m *mirrorRun) describeAt(ctx context.Context, addr string, ids []core.TopicID) (metadata, error) {
	cn, err := m.dial(ctx, addr)
	if err != nil {
		return metadata{}, err
	}
	defer cn.Close()
	return m.describeMirrored(ctx, cn, ids)
}

// existence says for each topic whether the source has it. Errors other than UNKNOWN_TOPIC_ID say nothing. A copy that
// the source has moved aside counts as gone, so that a chain of mirrors follows.
func (md metadata) existence() map[core.TopicID]bool {
	exists := make(map[core.TopicID]bool, len(md.topics))
	for _, t := range md.topics {
		if code := perr.Code(t.ErrorCode); code == perr.None || code == perr.UnknownTopicId {
			exists[t.TopicID] = exists[t.TopicID] || code == perr.None && (t.Topic == nil || !core.IsOldCopy(*t.Topic))
		}
	}
	return exists
}

// denied keeps the ids of which the response says that there is no such topic.
func (md metadata) denied(ids []core.TopicID) []core.TopicID {
	exists := md.existence()
	return slices.DeleteFunc(ids, func(id core.TopicID) bool {
		there, stated := exists[id]
		return there || !stated
	})
}

// namesake says that another topic has the name at the source now.
func namesake(all metadata, name string) string {
	for _, t := range all.topics {
		if t.Topic != nil && *t.Topic == name && t.ErrorCode == 0 {
			return fmt.Sprintf(" (the topic was recreated on the source with id %s)", core.TopicID(t.TopicID))
		}
	}
	return ""
}
