package controlapi

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/protocol/perr"
)

// AlterPartitionReassignments v0–1 starts moving replicas, or cancels a move if the target is null. Each partition has its
// own result. v1 can forbid a change of the replication factor.
func (h *Handlers) AlterPartitionReassignments(r *kmsg.AlterPartitionAssignmentsRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.AlterPartitionAssignmentsResponse)
	img := h.Broker.Image()
	cmd := controller.AlterReassignments{SameFactor: r.Version >= 1 && !r.AllowReplicationFactorChange}
	var at []reassigned
	may := call.MayCluster(access.Alter)
	if !may {
		resp.ErrorCode, resp.ErrorMessage = int16(perr.ClusterAuthorizationFailed), text(call.ClusterDenial(access.Alter))
	}
	for i, rt := range r.Topics {
		out := kmsg.NewAlterPartitionAssignmentsResponseTopic()
		out.Topic = rt.Topic
		topic, code := handler.FindTopic(img, rt.Topic, core.TopicID{}, false)
		if !may {
			code = perr.ClusterAuthorizationFailed
		}
		for j, rp := range rt.Partitions {
			p := kmsg.NewAlterPartitionAssignmentsResponseTopicPartition()
			p.Partition = rp.Partition
			if code != perr.None {
				p.ErrorCode, p.ErrorMessage = int16(code), text(code.Message())
			} else {
				e := controller.ReassignmentAlteration{ID: core.PartitionID{Topic: topic.ID, Index: rp.Partition}}
				if rp.Replicas != nil {
					e.Target = handler.BrokerIDs(rp.Replicas)
				}
				cmd.Entries, at = append(cmd.Entries, e), append(at, reassigned{i, j})
			}
			out.Partitions = append(out.Partitions, p)
		}
		resp.Topics = append(resp.Topics, out)
	}
	if !may {
		call.Reply(resp)
		return
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.ReassignmentsAnswered, failed *shell.Failed) {
		if failed != nil {
			resp.ErrorCode, resp.ErrorMessage = int16(perr.RequestTimedOut), text(failed.Text)
		} else {
			for i, result := range e.Results {
				out := &resp.Topics[at[i].topic].Partitions[at[i].partition]
				out.ErrorCode, out.ErrorMessage = int16(result.Code), text(result.Text)
			}
		}
		call.Reply(resp)
	})
}

// reassigned is the position of a partition in a request.
type reassigned struct{ topic, partition int }
