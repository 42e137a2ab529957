package sim

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
)

var errNoTopic = errors.New("the site has no such topic")

// defaultSettings are what a topic shows once its own value is deleted.
var defaultSettings = map[string]string{"retention.ms": "604800000", "cleanup.policy": "delete"}

func refusal(code int16, text *string) error {
	if code != 0 && text != nil {
		return fmt.Errorf("%w (%s)", kerr.ErrorForCode(code), *text)
	}
	return kerr.ErrorForCode(code)
}

func (o *operatorRun) createTopic(at *site, name, setting string) error {
	brokers := len(at.volumes)
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: o.Partitions, ReplicationFactor: int16(brokers)}
	if !slices.Contains(topicNames, name) {
		topic.NumPartitions = 1
	}
	for pair := range strings.FieldsSeq("segment.ms=1000 min.cleanable.dirty.ratio=0.01 delete.retention.ms=500 " + setting) {
		key, value, _ := strings.Cut(pair, "=")
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: &value})
	}
	return o.command(at, fmt.Sprintf("topics create %s %s", name, setting), commandTimeout, func(ctx context.Context) error {
		request := kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
		got, err := request.RequestWith(ctx, o.clients[at.index])
		if err != nil || got.Topics[0].ErrorCode == kerr.TopicAlreadyExists.Code && !o.played[len(o.played)-1].drawn {
			return err
		}
		if t := o.model.topic(got.Topics[0].TopicID); t != nil && got.Topics[0].ErrorCode == 0 {
			// Clients create topics where the service listener is open. Anywhere else, an operator has to clear up.
			t.created, o.attended = at.serviceOpen(), o.attended || !at.serviceOpen()
			if key, value, given := strings.Cut(setting, "="); given {
				_ = o.model.change(o.model.settingFact(t, key), at, version{value: value, admin: true}, func() error { return nil })
			}
		}
		return refusal(got.Topics[0].ErrorCode, got.Topics[0].ErrorMessage)
	})
}

func (o *operatorRun) createAndWrite(at *site, s Step) error {
	if err := o.createTopic(at, s.Topic, s.Variant); err != nil {
		return err
	}
	if s.PauseMs > 150 { // otherwise the next step meets an empty topic
		_ = o.write(at, s.Topic, 2) // it may wait for a mirror
	}
	return nil
}

func (o *operatorRun) recreateTopic(at *site, s Step) error {
	if err := o.deleteTopic(at, s.Topic); err != nil {
		return err
	}
	return o.createAndWrite(at, s)
}

func (o *operatorRun) deleteTopic(at *site, name string) error {
	return o.command(at, "topics delete "+name, commandTimeout, func(ctx context.Context) error {
		t := o.model.lastTopicAt(at, name)
		undo := o.model.topicDeleted(at, name)
		o.attended = o.attended || !at.serviceOpen()
		got, err := (&kmsg.DeleteTopicsRequest{Version: 5, TimeoutMillis: 1000, TopicNames: []string{name}}).RequestWith(ctx, o.clients[at.index])
		if err != nil {
			return err
		}
		// A site that is handing the topic over refuses with a retriable code, and must still have the topic afterwards.
		if err = refusal(got.Topics[0].ErrorCode, got.Topics[0].ErrorMessage); refused(err) || err != nil && strings.Contains(err.Error(), "was not deleted") {
			undo()
		} else if err == nil && t != nil && t.deleted {
			t.deletedAt, t.lossyAt = o.world.now, o.world.now // the producers' sequence numbers go with the topic
			t.deletedBy.add(at)
		}
		return err
	})
}

func (o *operatorRun) growTopic(at *site, s Step) error {
	return o.command(at, "topics alter --partitions +1 "+s.Topic, commandTimeout, func(ctx context.Context) error {
		t := o.model.topicAt(at, s.Topic)
		if t == nil {
			return errNoTopic
		}
		o.model.rolesChangedAt = o.world.now
		grown := kmsg.CreatePartitionsRequestTopic{Topic: s.Topic, Count: int32(len(at.proc.newest.Topics[t.id].Partitions) + 1)}
		o.attended = o.attended || !at.serviceOpen()
		f := o.model.fact(partitionsFact, "", t, func(ctx context.Context, c *client) (string, error) {
			got, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &t.name}}}).RequestWith(ctx, c)
			if err != nil {
				return "", err
			}
			return strconv.Itoa(len(got.Topics[0].Partitions)), kerr.ErrorForCode(got.Topics[0].ErrorCode)
		})
		return o.model.change(f, at, version{value: itoa(int64(grown.Count)), admin: true}, func() error {
			got, err := (&kmsg.CreatePartitionsRequest{TimeoutMillis: 1000, Topics: []kmsg.CreatePartitionsRequestTopic{grown}}).RequestWith(ctx, o.clients[at.index])
			if err != nil {
				return err
			}
			return refusal(got.Topics[0].ErrorCode, got.Topics[0].ErrorMessage)
		})
	})
}

func (m *model) settingFact(t *modelTopic, key string) *fact {
	return m.fact(settingFact, key, t, func(ctx context.Context, c *client) (string, error) {
		request := kmsg.DescribeConfigsRequest{Resources: []kmsg.DescribeConfigsRequestResource{{ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: t.name, ConfigNames: []string{key}}}}
		got, err := request.RequestWith(ctx, c)
		if err != nil || len(got.Resources[0].Configs) == 0 {
			return "", errors.Join(err, errNoTopic)
		}
		return *got.Resources[0].Configs[0].Value, nil
	})
}

func (o *operatorRun) configureTopic(at *site, s Step) error {
	return o.command(at, fmt.Sprintf("topics alter %s --config %s", s.Topic, s.Variant), commandTimeout, func(ctx context.Context) error {
		key, value, _ := strings.Cut(s.Variant, "=")
		t := o.model.topicAt(at, s.Topic)
		if t == nil {
			return errNoTopic
		}
		change := kmsg.IncrementalAlterConfigsRequestResourceConfig{Name: key, Value: &value}
		if value == "" {
			change.Op, change.Value, value = kmsg.IncrementalAlterConfigOpDelete, nil, defaultSettings[key]
		}
		return o.model.change(o.model.settingFact(t, key), at, version{value: value, admin: true}, func() error { return o.alterTopic(ctx, at, s.Topic, change) })
	})
}

func (o *operatorRun) alterTopic(ctx context.Context, at *site, name string, change kmsg.IncrementalAlterConfigsRequestResourceConfig) error {
	answered := o.model.settingsChange(at, name, true)
	request := kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: name, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{change}}}}
	got, err := request.RequestWith(ctx, o.clients[at.index])
	if err != nil {
		return err
	}
	if err = refusal(got.Resources[0].ErrorCode, got.Resources[0].ErrorMessage); err == nil {
		answered()
	}
	return err
}

// deleteRecords deletes the older half of the first partition, or all of an output topic that consumers can have read.
func (o *operatorRun) deleteRecords(at *site, s Step) error {
	return o.command(at, "delete old records of "+s.Topic, commandTimeout, func(ctx context.Context) error {
		id, leader, err := o.clients[at.index].locate(ctx, s.Topic, 0)
		if err != nil {
			return err
		}
		below := int64(at.ends(leader.id, id)) / 2
		t := o.model.topic(id.Topic)
		if t.isOutput() {
			got, err := leader.fetchAll(t.name, id)
			if err != nil {
				return err
			}
			below = got.LastStableOffset
			for _, x := range o.model.transactions {
				x.purged = x.purged || x.endedAt == 0
			}
			t.copies[at.index].purged = t.copies[at.index].purged || below > 0
		}
		o.model.recordsDeleted(at, id, below)
		request := kmsg.DeleteRecordsRequest{TimeoutMillis: 1000, Topics: []kmsg.DeleteRecordsRequestTopic{
			{Topic: s.Topic, Partitions: []kmsg.DeleteRecordsRequestTopicPartition{{Offset: below}}}}}
		return o.model.change(o.model.startFact(t), at, version{value: itoa(below), admin: true}, func() error {
			got, err := request.RequestWith(ctx, leader)
			if err != nil {
				return err
			}
			return refusal(got.Topics[0].Partitions[0].ErrorCode, nil)
		})
	})
}

// startFact is the log start of a topic's first partition. Retention can move it further than a purge.
func (m *model) startFact(t *modelTopic) *fact {
	return m.fact(purgeFact, "", t, func(ctx context.Context, c *client) (string, error) {
		start, err := logStart(ctx, c, t.name)
		return itoa(start), err
	})
}

// write sends records one by one, and gives up after a few refusals or one timeout.
func (o *operatorRun) write(at *site, name string, count int) error {
	return o.command(at, fmt.Sprintf("produce %d records to %s", count, name), commandTimeout, func(ctx context.Context) error {
		for refusals := 0; count > 0; {
			switch err := o.writeOne(ctx, o.clients[at.index], name); {
			case err == nil:
				count--
			case refusals == 3 || !errors.Is(err, kerr.LeaderNotAvailable) && !errors.Is(err, kerr.NotLeaderForPartition):
				return err
			default:
				refusals++
				o.sleep(150 * ms)
			}
		}
		return nil
	})
}

// grant gives a new user everything on a topic except WRITE. The DENY comes first, so the user never may write.
func (o *operatorRun) grant(at *site, s Step) error {
	if o.model.home() != at {
		return errNotHome
	}
	g := o.model.newGrant(s.Topic)
	return o.createACLs(at, fmt.Sprintf("acls: deny %s WRITE on %s, then allow ALL", g.user, g.topic), g.acls())
}

func (o *operatorRun) createACLs(at *site, text string, acls []kmsg.CreateACLsRequestCreation) error {
	return o.command(at, text, commandTimeout, func(ctx context.Context) error {
		for _, acl := range acls {
			if err := createACL(ctx, o.clients[at.index], acl); err != nil {
				return err
			}
		}
		return nil
	})
}

// revoke removes the ACLs of the newest user that has access at the site, the ALLOW first.
func (o *operatorRun) revoke(at *site, _ Step) error {
	var g *grant
	for _, candidate := range slices.Backward(o.model.grants) {
		if candidate.may(at, access.Read) {
			g = cmp.Or(g, candidate)
		}
	}
	if g == nil || o.model.home() != at {
		return errors.New("nothing to revoke")
	}
	return o.command(at, "acls: remove those of "+g.user, commandTimeout, func(ctx context.Context) error {
		for _, acl := range slices.Backward(g.acls()) {
			if err := deleteACL(ctx, o.clients[at.index], acl); err != nil {
				return err
			}
		}
		return nil
	})
}
