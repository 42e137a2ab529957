package front

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// adminResults are the items of a response that tell the client that a change holds.
type adminResults struct {
	timeoutMs int32    // of the request; 0 if it has none
	topics    []string // by item; empty for a change that belongs to no topic
	fail      []func(error)
}

// add notes an item that succeeded, or whose code says that the change had been made before. A client that repeats a
// request after a timeout gets that code, and takes it for a success. message is nil if the item has none.
func (a *adminResults) add(topic string, code *int16, message **string, repeated perr.Code) {
	if c := perr.Code(*code); c != perr.None && c != repeated {
		return
	}
	a.topics = append(a.topics, topic)
	a.fail = append(a.fail, func(err error) {
		if *code = int16(perr.RequestTimedOut); errors.Is(err, metasync.ErrNotCopied) {
			*code = int16(perr.PolicyViolation) // clients would retry a timeout, and drop its message
		}
		if message != nil {
			*message = new(err.Error())
		}
	})
}

func (a *adminResults) failClusterWide(err error) {
	for i, name := range a.topics {
		if name == "" {
			a.fail[i](err)
		}
	}
}

// addSettings includes brokers, whose defaults the mirror copies with each topic.
func (a *adminResults) addSettings(kind kmsg.ConfigResourceType, name string, code *int16, message **string) {
	switch kind {
	case kmsg.ConfigResourceTypeTopic:
		a.add(name, code, message, perr.None)
	case kmsg.ConfigResourceTypeBroker, kmsg.ConfigResourceTypeGroupConfig:
		a.add("", code, message, perr.None)
	default: // mirrors copy no other settings
	}
}

// resultsOf lists the items of a response whose changes a mirror copies.
func resultsOf(req kmsg.Request, resp kmsg.Response) (a adminResults) {
	dryRun := false
	switch r := resp.(type) {
	case *messages.CreateTopicsResponse:
		asked := req.(*messages.CreateTopicsRequest)
		a.timeoutMs, dryRun = asked.TimeoutMs, asked.ValidateOnly
		each(r.Topics, func(t *messages.CreateTopicsResponseTopic) {
			a.add(t.Name, &t.ErrorCode, &t.ErrorMessage, perr.TopicAlreadyExists)
		})
	case *kmsg.DeleteTopicsResponse:
		a.timeoutMs = req.(*kmsg.DeleteTopicsRequest).TimeoutMillis
		each(r.Topics, func(t *kmsg.DeleteTopicsResponseTopic) {
			repeated := perr.UnknownTopicOrPartition
			if t.Topic == nil {
				repeated = perr.UnknownTopicId
			}
			a.add(handler.Value(t.Topic), &t.ErrorCode, &t.ErrorMessage, repeated)
		})
	case *kmsg.CreatePartitionsResponse:
		asked := req.(*kmsg.CreatePartitionsRequest)
		a.timeoutMs, dryRun = asked.TimeoutMillis, asked.ValidateOnly
		each(r.Topics, func(t *kmsg.CreatePartitionsResponseTopic) {
			a.add(t.Topic, &t.ErrorCode, &t.ErrorMessage, perr.InvalidPartitions)
		})
	case *kmsg.AlterConfigsResponse:
		dryRun = req.(*kmsg.AlterConfigsRequest).ValidateOnly
		each(r.Resources, func(c *kmsg.AlterConfigsResponseResource) {
			a.addSettings(c.ResourceType, c.ResourceName, &c.ErrorCode, &c.ErrorMessage)
		})
	case *kmsg.IncrementalAlterConfigsResponse:
		dryRun = req.(*kmsg.IncrementalAlterConfigsRequest).ValidateOnly
		each(r.Resources, func(c *kmsg.IncrementalAlterConfigsResponseResource) {
			a.addSettings(c.ResourceType, c.ResourceName, &c.ErrorCode, &c.ErrorMessage)
		})
	case *kmsg.CreateACLsResponse:
		each(r.Results, func(c *kmsg.CreateACLsResponseResult) { a.add("", &c.ErrorCode, &c.ErrorMessage, perr.None) })
	case *kmsg.DeleteACLsResponse:
		each(r.Results, func(c *kmsg.DeleteACLsResponseResult) { a.add("", &c.ErrorCode, &c.ErrorMessage, perr.None) })
	case *kmsg.AlterClientQuotasResponse:
		dryRun = req.(*kmsg.AlterClientQuotasRequest).ValidateOnly
		each(r.Entries, func(c *kmsg.AlterClientQuotasResponseEntry) { a.add("", &c.ErrorCode, &c.ErrorMessage, perr.None) })
	case *kmsg.AlterUserSCRAMCredentialsResponse:
		each(r.Results, func(c *kmsg.AlterUserSCRAMCredentialsResponseResult) {
			a.add("", &c.ErrorCode, &c.ErrorMessage, perr.ResourceNotFound)
		})
	case *kmsg.DeleteGroupsResponse:
		each(r.Groups, func(g *kmsg.DeleteGroupsResponseGroup) {
			a.add("", &g.ErrorCode, &g.ErrorMessage, perr.GroupIdNotFound)
		})
	case *kmsg.OffsetDeleteResponse:
		a.add("", &r.ErrorCode, nil, perr.GroupIdNotFound)
	}
	if dryRun {
		return adminResults{}
	}
	return a
}

func each[T any](items []T, visit func(*T)) {
	for i := range items {
		visit(&items[i])
	}
}

// awaitStandby holds the response to an admin change until the standby has that (V40). The items that it lacks when the
// time is up get REQUEST_TIMED_OUT, which in Kafka too means that the change may have happened.
// arrival is the image from before the change.
func (f *Front) awaitStandby(ctx context.Context, arrival *image.Image, req kmsg.Request, resp kmsg.Response) {
	f.failSettingsDuringHandOver(req, resp)
	if !f.mayHold() && !f.control.Witness.HoldsChange(arrival, "") {
		return
	}
	results := resultsOf(req, resp)
	if len(results.topics) == 0 {
		return
	}
	if slices.Contains(results.topics, "") && metasync.HandsOverPolicies(f.cluster, f.cluster.Newest()) {
		results.failClusterWide(fmt.Errorf("cluster %s has made the change, but is handing topics to a third site: repeat it at the site that takes the writes", f.cluster.ID()))
	}
	if results.timeoutMs > 0 {
		var cancel context.CancelFunc
		ctx, cancel = f.env.WithTimeout(ctx, time.Duration(results.timeoutMs)*time.Millisecond*9/10) // so that the client hears the reason
		defer cancel()
	}
	f.awaitClearance(ctx, arrival, results)
	for i, err := range metasync.AwaitStandbyTopics(ctx, f.cluster, results.topics) {
		if err != nil {
			results.fail[i](err)
		}
	}
}

// acknowledgePolicies runs before a response says that a change of an ACL, a quota or a user holds. Until then, this site
// would give the change up for the state of a standby that takes over without it (D22).
func (f *Front) acknowledgePolicies(ctx context.Context, req kmsg.Request, resp kmsg.Response) {
	switch resp.(type) {
	case *kmsg.CreateACLsResponse, *kmsg.DeleteACLsResponse, *kmsg.AlterClientQuotasResponse, *kmsg.AlterUserSCRAMCredentialsResponse:
	default:
		return
	}
	results := resultsOf(req, resp)
	if len(results.topics) == 0 || !f.cluster.Newest().Supports(image.FeatureLevel3) {
		return
	}
	if _, err := shell.Call(ctx, f.env, f.cluster.ToController(), controller.AcknowledgePolicies{}); err != nil {
		for _, fail := range results.fail {
			fail(fmt.Errorf("cluster %s has made the change, but its controller has not confirmed it (%w): repeat it", f.cluster.ID(), err))
		}
	}
}

func (f *Front) mayHold() bool {
	return metasync.MayHold(f.cluster) || f.control.Witness.HoldsChange(f.cluster.Newest(), "")
}

// awaitClearance waits until a site that would acknowledge changes alone knows that it was not restored (V21).
func (f *Front) awaitClearance(ctx context.Context, arrival *image.Image, results adminResults) {
	const poll = 50 * time.Millisecond
	ctx, cancel := f.env.WithTimeout(ctx, metasync.MaxStandbyWait)
	defer cancel()
	holds := func(name string) bool {
		img := f.cluster.Newest()
		return f.control.Witness.HoldsChange(img, name) || f.control.Witness.HoldsDeletion(arrival, img, name)
	}
	for i, name := range results.topics {
		for holds(name) {
			if f.env.WaitFor(poll, ctx.Done()) != shell.TimedOut {
				results.fail[i](fmt.Errorf("cluster %s has made the change, but cannot rule out that the other site of its pair takes the writes: "+
					"see clusterctl status, and repeat the change at the site that does", f.cluster.ID()))
				break
			}
		}
	}
}

// failSettingsDuringHandOver reports the topic settings that the new writer's final read may have missed (X27). Added
// partitions reach the new writer only when this site follows it.
func (f *Front) failSettingsDuringHandOver(req kmsg.Request, resp kmsg.Response) {
	if key := req.Key(); key != messages.KeyAlterConfigs && key != messages.KeyIncrementalAlterConfigs {
		return
	}
	img, results := f.cluster.Newest(), resultsOf(req, resp)
	for i, name := range results.topics {
		if id, exists := img.Names[name]; exists && metasync.HandsOverWithoutWitness(f.cluster, img, id) {
			results.fail[i](fmt.Errorf("cluster %s has made the change, but topic %q has just moved to cluster %s: repeat it there", f.cluster.ID(), name, img.Sync[id].Fence.By.Cluster))
		}
	}
}

// failOvertaken reports the changes that were sent to the writer, and applied only after it had become the standby. There
// they are local, so the new writer never gets them (V40).
func failOvertaken(self core.ClusterID, arrival, now *image.Image, results adminResults) {
	if slices.Contains(results.topics, "") && metasync.HasBecomeStandby(arrival, now) {
		results.failClusterWide(fmt.Errorf("cluster %s has made the change, but became the standby meanwhile: repeat it at the site that takes the writes", self))
	}
}

// replyAfterStandby is awaitStandby for a handler, which must not block.
func (f *Front) replyAfterStandby(req kmsg.Request, resp kmsg.Response, slot *Slot) {
	if !f.mayHold() {
		slot.Reply(resp)
		return
	}
	f.replyAfter(slot, resp, func(ctx context.Context) { f.awaitStandby(ctx, f.cluster.Newest(), req, resp) })
}

// replyAfter runs wait on its own goroutine, with a context that ends with the connection.
func (f *Front) replyAfter(slot *Slot, resp kmsg.Response, wait func(context.Context)) {
	ctx, cancel := context.WithCancel(context.Background())
	slot.OnClose(cancel)
	f.env.Go(func() {
		defer cancel()
		wait(ctx)
		slot.Reply(resp)
	})
}
