package sim

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

const (
	storySteady  = "steady" // the background of a scenario
	storyUnclean = "unclean election"

	storyMirror     = "dr"
	storyGroup      = "billing"
	storyPartitions = 2
	transactionalID = "payments"
)

// story is a run in which an operator follows a runbook on two sites while applications run. All of them use the
// Kafka protocol, and the checks compare what they were told with what the sites hold.
type story struct {
	*host      // the operator
	east, west *site
	admins     [2]*admin.Client
	topics     []string
	logs       []*appLog
	checks     []func() string // each says what has not settled yet, or ""
	writing    int             // applications that have not stopped yet

	waitingFor string
	stopped    bool
	done       bool
}

// tellStory turns the options of a replication run into those of a story, whose operator is the only one.
func (o *Options) tellStory() {
	o.Story, o.Destinations, o.Brokers, o.RTT = storyUnclean, 1, o.Brokers[:2], o.RTT[:1]
	o.Topics, o.Disaster, o.StopAlive = nil, false, false
	for _, kind := range []string{"release", "alter", "grow", "hold", "forget", "delete-records"} {
		delete(o.Rates, kind)
	}
	o.Brokers[0] = 3
}

func (w *world) newStory() *story {
	s := &story{host: w.newHost("operator"), east: w.sites[0], west: w.sites[1]}
	for i, at := range w.sites {
		s.admins[i] = admin.Over(newClient(s.host, at), func(ctx context.Context, d time.Duration) error {
			s.sleep(3 * int64(d))
			return ctx.Err()
		})
	}
	return s
}

func (w *world) startStory(faultsEnd int64) {
	s := w.newStory()
	w.story = s
	s.Go(func() {
		s.setUp()
		s.sleep(within(s.random, faultsEnd/10, faultsEnd/2))
		s.createTopic("app-late").write()
		s.awaitPhase(mirror.Sync)
		s.electUnclean()
		s.sleep(max(faultsEnd-w.now, 0) + 3*sec)
		s.conclude()
	})
}

// conclude stops the applications and waits for every check to pass.
func (s *story) conclude() {
	s.stopped = true
	s.until("the applications to stop", func() bool { return s.writing == 0 })
	for _, check := range append([]func() string{s.world.unsettled}, s.checks...) {
		for s.waitingFor = check(); s.waitingFor != ""; s.waitingFor = check() {
			s.sleep(sec)
		}
	}
	s.done = true
}

// finish runs the rest of the story after the faults have ended.
func (s *story) finish() {
	w := s.world
	for deadline := w.now + 2*settleTime; w.violation == nil && !s.done; w.run(w.now + sec) {
		if w.now > deadline {
			w.found("I65", "%d s after all faults ended, still waiting: %s; %s", 2*settleTime/sec, s.waitingFor, w.unsettled())
		}
	}
	s.east.checkReplays()
	s.west.checkReplays()
}

func (s *story) until(what string, done func() bool) {
	s.world.say("operator: waiting for %s", what)
	for s.waitingFor = what; !done(); {
		s.sleep(500 * ms)
	}
}

// note keeps the reason why a step has to be repeated.
func (s *story) note(results []admin.TopicResult, err error) {
	for _, r := range results {
		err = errors.Join(err, r.Err)
	}
	if err != nil {
		s.waitingFor = err.Error()
		s.world.say("operator: %v", err)
	}
}

// setUp registers a SYNC pattern before any topic exists, so every record is protected from the first.
func (s *story) setUp() {
	ctx := context.Background()
	s.until("the source to confirm the pattern", func() bool {
		if len(s.east.proc.newest.Patterns) > 0 {
			return true
		}
		_, err := s.admins[1].CreateMirror(ctx, storyMirror, s.east.mirrorConfig())
		s.note(nil, err)
		s.note(s.admins[1].StartTopics(ctx, storyMirror, []string{"app-.*"}, nil, admin.Sync))
		return false
	})
	s.createTopic("app-events").write()
}

func (s *story) createTopic(name string) *appLog {
	topic := kmsg.CreateTopicsRequestTopic{Topic: name, NumPartitions: storyPartitions, ReplicationFactor: int16(min(3, len(s.east.volumes)))}
	all := map[string]string{"min.insync.replicas": "1", "segment.ms": "1000"}
	for _, key := range sortedKeys(all) {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: key, Value: new(all[key])})
	}
	c, request := newClient(s.host, s.east), kmsg.CreateTopicsRequest{Version: 7, TimeoutMillis: 1000, Topics: []kmsg.CreateTopicsRequestTopic{topic}}
	log := &appLog{story: s, name: name}
	s.until("topic "+name, func() (exists bool) {
		_, err := c.Request(context.Background(), &request)
		s.note(nil, err)
		log.id, exists = s.east.proc.newest.Names[name]
		return exists
	})
	s.topics, s.logs, s.checks = append(s.topics, name), append(s.logs, log), append(s.checks, log.check)
	return log
}

func (s *story) configure(topic, setting, value string) {
	c, request := newClient(s.host, s.east), kmsg.IncrementalAlterConfigsRequest{Resources: []kmsg.IncrementalAlterConfigsRequestResource{{
		ResourceType: kmsg.ConfigResourceTypeTopic, ResourceName: topic, Configs: []kmsg.IncrementalAlterConfigsRequestResourceConfig{{Name: setting, Value: &value}}}}}
	s.until(setting+"="+value, func() bool {
		got, err := request.RequestWith(context.Background(), c)
		return err == nil && got.Resources[0].ErrorCode == 0
	})
}

func (s *story) topicsIn(phase mirror.Phase) (names []string) {
	for _, t := range describe(s.west.proc.mirrors[storyMirror], s.west.proc).Topics {
		if t.Phase == phase && s.west.serving() != nil {
			names = append(names, t.Name)
		}
	}
	return names
}

func (s *story) awaitPhase(phase mirror.Phase) {
	s.until(fmt.Sprintf("all topics to be %s", phase), func() bool { return len(s.topicsIn(phase)) == len(s.topics) })
}

// electUnclean lets one broker fall behind, stops the others, and elects it.
func (s *story) electUnclean() {
	w, ctx, log := s.world, context.Background(), s.logs[0]
	s.until("an unclean election", func() bool {
		p := s.east.serving()
		if p == nil || w.faults.running(p) < len(p.brokers) {
			return false
		}
		stale := pick(s.random, p.brokers)
		stale.stopFor(4 * sec)
		s.sleep(3 * sec)
		for _, b := range p.brokers {
			if b.running && b.lost == nil {
				b.stopFor(6 * sec)
			}
		}
		s.sleep(2 * sec)
		s.configure(log.name, "unclean.leader.election.enable", "true")
		s.configure(log.name, "unclean.leader.election.enable", "false")
		s.until("east to serve", func() bool { return s.east.serving() != nil })
		// One partition is enough. A second round would lose records that the DIVERGED mirror never gated.
		return slices.ContainsFunc(s.east.proc.newest.Topics[log.id].Partitions, func(p image.Partition) bool { return p.LastUnclean != core.NoEpoch })
	})
	w.cover(coverUnclean)
	for _, r := range log.sent {
		r.mayMove = true
	}
	acked := func(index int32) bool {
		return slices.ContainsFunc(log.sent, func(r *appRecord) bool { return r.partition == index && !r.mayMove && r.offset >= 0 })
	}
	s.until("the mirror to follow the new history", func() bool {
		if diverged := s.topicsIn(mirror.Diverged); diverged != nil {
			w.cover(coverDiverged)
			s.note(s.admins[1].RecoverTopics(ctx, storyMirror, diverged, true))
			return false
		}
		return acked(0) && acked(1) && len(s.topicsIn(mirror.Sync)) == len(s.topics)
	})
}
