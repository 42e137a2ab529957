package controlapi

import (
	"fmt"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// CreateTopics v2–8. v4 allows -1 for the partition count and replication factor, v5 returns the topic's settings, v7 its
// id, and v8 takes the id of a mirrored topic.
func (h *Handlers) CreateTopics(r *messages.CreateTopicsRequest, call *Call) {
	h.withMirrors(func(all []mirror.Description, _ []mirrorFailure) { h.createAll(r, call, all) })
}

func (h *Handlers) createAll(r *messages.CreateTopicsRequest, call *Call, all []mirror.Description) {
	resp := r.ResponseKind().(*messages.CreateTopicsResponse)
	resp.Topics = make([]messages.CreateTopicsResponseTopic, len(r.Topics))
	times := map[string]int{}
	for i := range r.Topics {
		times[r.Topics[i].Name]++
	}
	makesAny := call.SeesCluster(access.Create)
	may := func(topic string) bool { return makesAny || call.May(access.Create, access.Topic, topic) }
	asked, reserved := h.partitionsAsked(r, may), h.reservedNames(all)
	var mu sync.Mutex
	var made []string
	done := handler.Countdown(len(r.Topics), func() {
		// Clients look for the topic on another broker at once (compat-A10).
		h.WhenKnown(made, func() { call.Reply(resp) })
	})
	for i := range r.Topics {
		rt, out := &r.Topics[i], &resp.Topics[i]
		*out = messages.NewCreateTopicsResponseTopic()
		out.Name, out.NumPartitions, out.ReplicationFactor = rt.Name, -1, -1
		cmd, code, why := topicToCreate(rt, r.ValidateOnly)
		switch {
		case times[rt.Name] == 1 && !may(rt.Name):
			code, why = perr.TopicAuthorizationFailed, "Authorization failed."
		case choosesID(rt) && !call.MayCluster(access.ClusterAction):
			code, why = perr.ClusterAuthorizationFailed, "assigning a topic id requires CLUSTER_ACTION on the cluster"
		case reserved(rt.Name) != "":
			code, why = perr.InvalidTopicException, reserved(rt.Name)
		case asked > maxPartitionsAsked:
			code, why = perr.PolicyViolation, tooManyPartitions(asked)
		case times[rt.Name] > 1:
			code, why = perr.InvalidRequest, fmt.Sprintf("topic %s is named %d times in one request", rt.Name, times[rt.Name])
		}
		if code != perr.None {
			out.ErrorCode, out.ErrorMessage = int16(code), text(why)
			done()
			continue
		}
		h.createTopic(cmd, func(created controller.CreatedTopic) {
			defer done()
			if out.ErrorCode, out.ErrorMessage = int16(created.Code), text(created.Text); created.Code != perr.None {
				return
			}
			out.TopicId = created.Topic.ID
			if call.Sees(access.DescribeConfigs, access.Topic, rt.Name) {
				h.describeCreated(out, &created.Topic)
			} else {
				out.TopicConfigErrorCode = int16(perr.TopicAuthorizationFailed)
			}
			if !r.ValidateOnly {
				mu.Lock()
				made = append(made, rt.Name)
				mu.Unlock()
			}
		})
	}
}

// choosesID reports whether a topic is created with a given id. Only brokers may do that, because taking the id of a
// source's topic would keep it from being mirrored.
func choosesID(rt *messages.CreateTopicsRequestTopic) bool {
	return rt.MirrorInfo != nil && rt.MirrorInfo.TopicId != [16]byte{}
}

// maxPartitionsAsked bounds the partitions that one request creates, as in Kafka. Each is an actor with its own stream.
const maxPartitionsAsked = 10_000

func tooManyPartitions(asked int64) string {
	return fmt.Sprintf("the request creates %d partitions; the limit is %d per request", asked, maxPartitionsAsked)
}

// partitionsAsked counts the partitions of the requested topics that the caller may create.
func (h *Handlers) partitionsAsked(r *messages.CreateTopicsRequest, may func(topic string) bool) (n int64) {
	usual := h.Layers(nil).Number("num.partitions")
	for i := range r.Topics {
		switch rt := &r.Topics[i]; {
		case !may(rt.Name):
		case len(rt.Assignments) > 0:
			n += int64(len(rt.Assignments))
		case rt.NumPartitions == -1:
			n += usual
		default:
			n += max(int64(rt.NumPartitions), 0)
		}
	}
	return n
}

// topicToCreate converts one topic to a command, which the controller validates (compat-A04, A07, A09).
func topicToCreate(rt *messages.CreateTopicsRequestTopic, validateOnly bool) (controller.CreateTopic, perr.Code, string) {
	cmd := controller.CreateTopic{Name: rt.Name, Partitions: rt.NumPartitions, Replication: rt.ReplicationFactor,
		ValidateOnly: validateOnly, Config: map[string]string{}}
	if rt.MirrorInfo != nil {
		cmd.ID = rt.MirrorInfo.TopicId
	}
	for _, s := range rt.Configs {
		if _, twice := cmd.Config[s.Name]; twice {
			return cmd, perr.InvalidConfig, "setting " + s.Name + " is given twice"
		}
		if s.Value == nil {
			return cmd, perr.InvalidConfig, "setting " + s.Name + " has no value; leave it out to get the default"
		}
		cmd.Config[s.Name] = controller.CanonicalValue(s.Name, *s.Value)
	}
	if len(rt.Assignments) == 0 {
		return cmd, perr.None, ""
	}
	cmd.Assignment = map[int32][]core.ReplicaID{}
	for _, a := range rt.Assignments {
		if _, twice := cmd.Assignment[a.PartitionIndex]; twice {
			return cmd, perr.InvalidReplicaAssignment, fmt.Sprintf("partition %d is assigned twice", a.PartitionIndex)
		}
		cmd.Assignment[a.PartitionIndex] = handler.BrokerIDs(a.BrokerIds)
	}
	return cmd, perr.None, ""
}

func (h *Handlers) createTopic(cmd controller.CreateTopic, reply func(controller.CreatedTopic)) {
	shell.Ask(h.Cluster.ToController(), cmd, func(created controller.CreatedTopic, failed *shell.Failed) {
		if failed != nil {
			created.Code, created.Text = perr.RequestTimedOut, failed.Text
		}
		reply(created)
	})
}

// describeCreated fills in the size and effective settings of a new topic.
func (h *Handlers) describeCreated(out *messages.CreateTopicsResponseTopic, t *image.Topic) {
	out.NumPartitions = int32(len(t.Partitions))
	if len(t.Partitions) > 0 {
		out.ReplicationFactor = int16(len(t.Partitions[0].Replicas))
	}
	out.Configs = []messages.CreateTopicsResponseConfig{}
	for _, s := range controller.Settings {
		if s.Scope&controller.TopicScope == 0 {
			continue
		}
		v := h.topicSetting(s, t)
		c := messages.NewCreateTopicsResponseConfig()
		c.Name, c.Value, c.ConfigSource = v.Name, &v.value, int8(v.source)
		out.Configs = append(out.Configs, c)
	}
}
