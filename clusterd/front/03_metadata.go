package front

import (
	"cmp"
	"maps"
	"slices"
	"sort"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
	"lockstep/protocol/wire"
)

// Metadata v0–13. v1 brings the controller, null apart from empty and racks, v2 the cluster id, v4 the
// client's word on auto-creation, v5 offline replicas, v7 leader epochs, v8 authorized operations, v9 is
// flexible, v10 topic ids, v12 questions by id, v13 an error for the whole answer.
//
// An answer comes from this broker's image alone, and that is the point: it may lag (D9). It is composed when its turn has
// come: a few bytes ask for all there is, and a connection may have many questions under way.

func (f *Front) metadata(r *kmsg.MetadataRequest, from Client, slot *Slot) {
	r.Topics = onceAsked(r.Topics)
	names, denied := f.topicsToCreate(r, from)
	if len(names) == 0 {
		slot.Turn(func() (kmsg.Response, bool) { return f.describeMetadata(r, from, denied), true })
		return
	}
	respond := func(refused map[string]perr.Code) {
		maps.Copy(refused, denied)
		slot.Turn(func() (kmsg.Response, bool) { return f.describeMetadata(r, from, refused), true })
	}
	if from.confirmed == nil { // the request has not reached the controller yet
		f.forwarder.autoCreate(names, from, slot, respond)
		return
	}
	f.control.AutoCreate(names, respond)
}

// onceAsked: Kafka, too, answers a topic that is named again once. nil means all topics and stays nil.
func onceAsked(topics []kmsg.MetadataRequestTopic) []kmsg.MetadataRequestTopic {
	type topic struct {
		id    [16]byte
		name  string
		named bool
	}
	return handler.Once(topics, func(t kmsg.MetadataRequestTopic) topic {
		if t.Topic == nil {
			return topic{id: t.TopicID}
		}
		return topic{t.TopicID, *t.Topic, true}
	})
}

// maxMadeByAsking bounds the topics that one question makes: a mebibyte of names would make a hundred thousand. The
// others are unknown for now, which every client answers by asking again.
const maxMadeByAsking = 100

// topicsToCreate are the names asked for that do not exist and may be made by asking: the broker allows
// it, the request allows it (before v4 a request always does), and the name is legal (compat-H03). Names
// that a mirror of this cluster means to own are taken out afterwards (D26). denied are those that the asker may not make.
func (f *Front) topicsToCreate(r *kmsg.MetadataRequest, from Client) (names []string, denied map[string]perr.Code) {
	if r.Version >= 4 && !r.AllowAutoTopicCreation || !f.enabled("auto.create.topics.enable") {
		return nil, nil
	}
	makesAny := f.caller(from).SeesCluster(access.Create)
	img := f.broker.Image()
	for _, t := range r.Topics {
		if t.Topic == nil || t.TopicID != ([16]byte{}) {
			continue
		}
		if _, known := img.Names[*t.Topic]; known || !f.caller(from).Sees(access.Describe, access.Topic, *t.Topic) {
			continue
		}
		if !makesAny && !f.may(from, access.Create, access.Topic, *t.Topic) {
			if denied == nil {
				denied = map[string]perr.Code{}
			}
			denied[*t.Topic] = perr.TopicAuthorizationFailed
			continue
		}
		if !wire.LegalTopicName(*t.Topic) {
			continue
		}
		if names = append(names, *t.Topic); len(names) == maxMadeByAsking {
			break
		}
	}
	return names, denied
}

func (f *Front) describeMetadata(r *kmsg.MetadataRequest, from Client, refused map[string]perr.Code) *kmsg.MetadataResponse {
	img := f.broker.Image()
	resp := r.ResponseKind().(*kmsg.MetadataResponse)
	cluster := string(img.Cluster)
	resp.ClusterID = &cluster
	resp.ControllerID = int32(img.Controller)
	resp.AuthorizedOperations = f.clusterOperations(from, r.IncludeClusterAuthorizedOperations)
	ops := func(topic string) int32 {
		return f.caller(from).Operations(access.Topic, topic, r.IncludeTopicAuthorizedOperations)
	}
	for _, b := range liveBrokers(img) {
		n := kmsg.NewMetadataResponseBroker()
		n.NodeID, n.Rack = int32(b.ID), text(img.Nodes[b.ID].Rack)
		n.Host, n.Port = from.at.told(b)
		resp.Brokers = append(resp.Brokers, n)
	}
	if asksForAll(r) {
		for _, t := range img.Topics {
			// Clients match their patterns against this list, and not all of them skip topics that are marked internal.
			if !core.IsOldCopy(t.Name) && f.caller(from).Sees(access.Describe, access.Topic, t.Name) {
				resp.Topics = append(resp.Topics, describeTopic(img, t, ops(t.Name)))
			}
		}
		sort.Slice(resp.Topics, func(i, j int) bool { return *resp.Topics[i].Topic < *resp.Topics[j].Topic })
		return resp
	}
	if r.Version >= 13 && f.settings[rebootstrap] == "true" && f.allMoved(img, from, r.Topics) {
		resp.ErrorCode = int16(perr.RebootstrapRequired)
	}
	for _, asked := range r.Topics {
		resp.Topics = append(resp.Topics, f.describeAsked(img, asked, r.Version, from, ops, refused))
	}
	return resp
}

// rebootstrap is the broker setting that sends clients on to where their topics have moved. It is off by default: a
// consumer group that moves finds no offsets of its own there.
const rebootstrap = "lockstep.superseded.rebootstrap"

// allMoved reports whether another cluster has taken over every topic that is asked for. A client that has any other
// business here must stay: the error is about the whole cluster (KIP-1102).
func (f *Front) allMoved(img *image.Image, from Client, topics []kmsg.MetadataRequestTopic) bool {
	for _, asked := range topics {
		t, code := f.topicFor(from, access.Describe, img, handler.Value(asked.Topic), asked.TopicID, asked.TopicID != [16]byte{})
		if code != perr.None || !img.Sync[t.ID].Fence.Moved {
			return false
		}
	}
	return len(topics) > 0
}

// asksForAll: at v0 an empty list means all topics, later only null does (compat-H01).
func asksForAll(r *kmsg.MetadataRequest) bool {
	if r.Version == 0 {
		return len(r.Topics) == 0
	}
	return r.Topics == nil
}

func (f *Front) describeAsked(img *image.Image, asked kmsg.MetadataRequestTopic, version int16, from Client, ops func(string) int32,
	refused map[string]perr.Code) kmsg.MetadataResponseTopic {
	name, byID := handler.Value(asked.Topic), asked.TopicID != [16]byte{}
	out := kmsg.NewMetadataResponseTopic()
	out.Topic, out.TopicID, out.AuthorizedOperations = asked.Topic, asked.TopicID, handler.NoOperations
	if out.Topic == nil && version < 12 {
		out.Topic = new(string)
	}
	switch t, code := f.topicFor(from, access.Describe, img, name, asked.TopicID, byID); {
	case code == perr.None:
		out = describeTopic(img, t, ops(t.Name))
		out.TopicID = from.at.shownID(img, t.ID)
		return out
	case byID || code == perr.TopicAuthorizationFailed:
		out.ErrorCode = int16(code)
	case refused[name] != perr.None:
		out.ErrorCode = int16(refused[name])
	case !wire.LegalTopicName(name):
		out.ErrorCode = int16(perr.InvalidTopicException)
	default:
		out.ErrorCode = int16(code)
	}
	if perr.Code(out.ErrorCode) != perr.TopicAuthorizationFailed {
		out.AuthorizedOperations = ops(name)
	}
	return out
}

func describeTopic(img *image.Image, t *image.Topic, ops int32) kmsg.MetadataResponseTopic {
	out := kmsg.NewMetadataResponseTopic()
	name := t.Name
	out.Topic, out.TopicID, out.AuthorizedOperations = &name, t.ID, ops
	for i, p := range t.Partitions {
		at := kmsg.NewMetadataResponseTopicPartition()
		at.Partition, at.Leader, at.LeaderEpoch = int32(i), int32(p.Leader), int32(p.LeaderEpoch)
		at.Replicas, at.ISR = handler.ReplicaIDs(p.Replicas), handler.ReplicaIDs(p.ISR)
		at.OfflineReplicas = offlineReplicas(img, p)
		// Clients crash or spin on a leader that is not in the list of brokers (compat-H04).
		if !img.Brokers[p.Leader].Live {
			at.Leader = int32(core.NoReplica)
			at.ErrorCode = int16(perr.LeaderNotAvailable)
		}
		out.Partitions = append(out.Partitions, at)
	}
	return out
}

func offlineReplicas(img *image.Image, p image.Partition) (list []int32) {
	for _, id := range p.Replicas {
		if !img.Brokers[id].Live {
			list = append(list, int32(id))
		}
	}
	return list
}

func liveBrokers(img *image.Image) []image.Broker {
	return slices.DeleteFunc(allBrokers(img), func(b image.Broker) bool { return !b.Live })
}

func allBrokers(img *image.Image) []image.Broker {
	return slices.SortedFunc(maps.Values(img.Brokers), func(a, b image.Broker) int { return cmp.Compare(a.ID, b.ID) })
}
