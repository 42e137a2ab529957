package bus

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// attemptTimeout bounds one attempt; the mirror's machine repeats with the same generation.
const attemptTimeout = 5 * time.Second

// The modes of an Unregister on the wire.
const (
	modeDemote = 0
	modeStop   = 1
)

// The modes of a SupersedeMirrorTopics.
const (
	modeSwitchover = 3
	modeFailover   = 4
)

// Register carries one attempt of a Register to the source. Even attempts try NATS first; odd ones use the Kafka
// port at once. Only an answer is reported; its owner repeats what got none.
func (b *Bus) Register(cmd mirror.SendRegister) {
	path, prefix := b.options.Home.Register(cmd.Topic)
	req := messages.NewPtrRegisterMirrorSyncTopicRequest()
	req.MirrorName, req.ClusterId, req.ProducerIdPrefix = string(cmd.Mirror), string(b.options.Cluster), prefix
	t := messages.NewRegisterMirrorSyncTopicRequestTopicState()
	t.TopicId, t.TopicName, t.RecoveryPromotion = cmd.Topic, cmd.Name, cmd.Recovery
	t.Generation, t.EchoRelease = int64(cmd.Generation), int64(cmd.Echo)
	t.DataIncarnation, t.MinIsr, t.Partitions, t.Unsynced = cmd.Incarnation, cmd.MinISR, cmd.Partitions, b.options.Unsynced
	for _, id := range path {
		t.Path = append(t.Path, string(id))
	}
	req.Topics = append(req.Topics, t)
	b.attempt(cmd.Attempt, cmd.Attempt%2 == 0, command{
		about: question{cmd.Mirror, cmd.Topic}, generation: cmd.Generation, config: cmd.Config, request: req,
		answered: func(resp kmsg.Response, err error) error {
			if unsupported(err) {
				b.options.Home.Tell(cmd.Mirror, mirror.RegisterAnswered{Topic: cmd.Topic, Generation: cmd.Generation,
					Code: perr.MirrorSyncVersionMismatch, Text: err.Error()})
				return nil
			}
			if err != nil {
				return err
			}
			return registered(b, cmd, resp.(*messages.RegisterMirrorSyncTopicResponse))
		},
	})
}

func registered(b *Bus, cmd mirror.SendRegister, resp *messages.RegisterMirrorSyncTopicResponse) error {
	for i := range resp.Topics {
		r := &resp.Topics[i]
		if r.TopicName != cmd.Name || (core.TopicID(r.TopicId) != cmd.Topic && !core.TopicID(r.TopicId).IsZero()) {
			continue
		}
		a := mirror.RegisterAnswered{Topic: cmd.Topic, Generation: cmd.Generation, Code: perr.Code(r.ErrorCode), Text: text(r.ErrorMessage),
			Epoch: core.RegistrationEpoch(r.RegistrationEpoch), Number: core.ReleaseNumber(r.ReleaseNumber), Held: r.Held, Newest: core.Generation(r.NewestGeneration), Era: core.Era(r.Era)}
		for _, g := range r.Gates {
			a.Gates = append(a.Gates, mirror.GateStart{Partition: g.Partition, LeaderEpoch: core.LeaderEpoch(g.LeaderEpoch), Start: core.Offset(g.GateStart)})
		}
		b.options.Home.Tell(cmd.Mirror, a)
		return nil
	}
	return fmt.Errorf("the registration response is missing topic %s", cmd.Name)
}

// Unregister carries one attempt of an Unregister. A stop goes over the Kafka port alone, on a connection of
// its own that ends with the deadline: what NATS has taken cannot be withdrawn, and an Unregister that
// arrives after we have opened un-gates a source that goes on acknowledging (C8, model W7).
func (b *Bus) Unregister(cmd mirror.SendUnregister) {
	req := messages.NewPtrUnregisterMirrorSyncTopicRequest()
	req.MirrorName, req.ClusterId, req.Mode = string(cmd.Mirror), string(b.options.Cluster), modeDemote
	if cmd.Stop {
		req.Mode = modeStop
	}
	t := messages.NewUnregisterMirrorSyncTopicRequestTopicState()
	t.TopicId, t.TopicName, t.Generation = cmd.Topic, cmd.Name, int64(cmd.Generation)
	req.Topics = append(req.Topics, t)
	once := cmd.Deadline != 0 && stopOverKafkaPortAlone
	c := command{
		about: question{cmd.Mirror, cmd.Topic}, generation: cmd.Generation, config: cmd.Config, request: req,
		answered: func(resp kmsg.Response, err error) error {
			switch {
			case err == nil:
				return unregistered(b, cmd, resp.(*messages.UnregisterMirrorSyncTopicResponse))
			case unsupported(err): // it has never registered anybody
				b.options.Home.Tell(cmd.Mirror, mirror.UnregisterAnswered{Topic: cmd.Topic, Generation: cmd.Generation,
					Code: perr.MirrorSyncVersionMismatch, Text: err.Error()})
				return nil
			case once && unsent(err): // waiting out the deadline would only slow a failover from a dead source
				b.options.Home.Tell(cmd.Mirror, mirror.UnregisterAnswered{Topic: cmd.Topic, Generation: cmd.Generation,
					Code: perr.NetworkException, Text: err.Error()})
			}
			return err
		},
	}
	if once {
		b.begin(c, time.Duration(cmd.Deadline-b.options.Home.Now().Mono))
	} else {
		b.attempt(cmd.Attempt, cmd.Attempt%2 == 0, c)
	}
}

// Supersede carries one attempt of a switchover, or of the news of a failover. Only odd retries try NATS. What was out before is
// withdrawn: an Unregister that arrived after a failover would let the source acknowledge what this cluster lacks (I46).
func (b *Bus) Supersede(cmd mirror.SendSupersede) {
	req := messages.NewPtrSupersedeMirrorTopicsRequest()
	req.MirrorName, req.ClusterId, req.Mode = string(cmd.Mirror), string(b.options.Cluster), modeSwitchover
	if cmd.Failover {
		req.Mode = modeFailover
	}
	t := messages.NewSupersedeMirrorTopicsRequestTopicState()
	t.TopicId, t.TopicName, t.Generation, t.Era = cmd.Topic, cmd.Name, int64(cmd.Generation), int64(cmd.Era)
	t.AgeMs, t.DataIncarnation = cmd.AgeMs, cmd.Incarnation
	req.Topics = append(req.Topics, t)
	b.attempt(cmd.Attempt, cmd.Attempt%2 == 1, command{
		about: question{cmd.Mirror, cmd.Topic}, generation: cmd.Generation, config: cmd.Config, request: req, more: cmd.More,
		answered: func(resp kmsg.Response, err error) error {
			if unsupported(err) {
				b.options.Home.Tell(cmd.Mirror, mirror.SupersedeAnswered{Topic: cmd.Topic, Generation: cmd.Generation, Code: perr.UnsupportedVersion, Text: err.Error()})
				return nil
			}
			if err != nil {
				return err
			}
			return superseded(b, cmd, resp.(*messages.SupersedeMirrorTopicsResponse))
		},
	})
}

func superseded(b *Bus, cmd mirror.SendSupersede, resp *messages.SupersedeMirrorTopicsResponse) error {
	a := mirror.SupersedeAnswered{Topic: cmd.Topic, Generation: cmd.Generation, Code: perr.Code(resp.ErrorCode), Text: text(resp.ErrorMessage)}
	for i := range resp.Topics {
		r := &resp.Topics[i]
		if core.TopicID(r.TopicId) != cmd.Topic {
			continue
		}
		a.Code, a.Text, a.Outcome = perr.Code(r.ErrorCode), text(r.ErrorMessage), mirror.Outcome(r.Outcome)
		a.Era, a.Newest, a.Partitions = core.Era(r.Era), core.Generation(r.NewestGeneration), r.PartitionCount
		a.TakenBackAtMs = r.TakenBackAtMs
		for _, e := range r.Ends {
			a.Ends = append(a.Ends, mirror.End{Partition: e.Partition, LEO: core.Offset(e.LogEndOffset), LogStart: core.Offset(e.LogStartOffset)})
		}
		b.options.Home.Tell(cmd.Mirror, a)
		return nil
	}
	if a.Code == perr.None {
		return fmt.Errorf("the %s response is missing topic %s", "switchover or failover", cmd.Name)
	}
	b.options.Home.Tell(cmd.Mirror, a)
	return nil
}

// unsent reports whether a request is known to have left for nobody.
func unsent(err error) bool {
	var u interface{ Unsent() bool }
	return errors.As(err, &u) && u.Unsent()
}

// unsupported reports whether the source is one that knows no synchronous mirroring: that is an answer.
func unsupported(err error) bool {
	var u interface{ Unsupported() bool }
	return errors.As(err, &u) && u.Unsupported()
}

func unregistered(b *Bus, cmd mirror.SendUnregister, resp *messages.UnregisterMirrorSyncTopicResponse) error {
	a := mirror.UnregisterAnswered{Topic: cmd.Topic, Generation: cmd.Generation, Code: perr.Code(resp.ErrorCode), Text: text(resp.ErrorMessage)}
	for i := range resp.Topics {
		r := &resp.Topics[i]
		if core.TopicID(r.TopicId) != cmd.Topic {
			continue
		}
		a.Code, a.Text, a.Newest = perr.Code(r.ErrorCode), text(r.ErrorMessage), core.Generation(r.NewestGeneration)
		a.LEO = ends(r.Partitions)
	}
	b.options.Home.Tell(cmd.Mirror, a)
	return nil
}

// ends orders the LEOs at un-gating by partition. The indexes are the source's word: beyond what Kafka
// allows they are not believed.
func ends(list []messages.UnregisterMirrorSyncTopicResponseUngated) []core.Offset {
	var leos []core.Offset
	for _, p := range list {
		if p.Partition < 0 || int(p.Partition) >= maxPartitions {
			continue
		}
		for len(leos) <= int(p.Partition) {
			leos = append(leos, core.Unknown)
		}
		leos[p.Partition] = core.Offset(p.LogEndOffset)
	}
	return leos
}

const maxPartitions = 1 << 16

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}

// attempt queues one attempt of a command that the mirror repeats until it is answered.
func (b *Bus) attempt(number int32, natsFirst bool, c command) {
	if o := b.outlet(c.about.mirror); natsFirst {
		c.via = o
	}
	if number > 0 {
		b.count.requestRetries.Add(1)
	}
	c.repeated = true
	b.begin(c, attemptTimeout)
}

// ask sends a request the way that c takes. It first waits until the source has admitted this copy of the destination (C16).
func (b *Bus) ask(ctx context.Context, c command, req kmsg.Request) (kmsg.Response, error) {
	if b.options.Admit != nil {
		if err := b.options.Admit(ctx, c.about.mirror, c.config); err != nil {
			return nil, err
		}
	}
	way := b.options.Ask
	if c.via != nil {
		way = c.via.ask
	}
	return checked(ctx, way, c.config, req)
}

// requester is one of the two ways of a request.
type requester func(ctx context.Context, config map[string]string, req kmsg.Request) (kmsg.Response, error)

// checked returns an error, or a response of the request's kind.
func checked(ctx context.Context, way requester, config map[string]string, req kmsg.Request) (kmsg.Response, error) {
	resp, err := way(ctx, config, req)
	if err == nil && resp.Key() != req.Key() {
		return nil, fmt.Errorf("unexpected response type %T", resp)
	}
	return resp, err
}
