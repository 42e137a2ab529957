package control

import (
	"fmt"
	"log/slog"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/orders"
	"lockstep/actors/core/registration"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// ToMirror addresses one mirror of this destination cluster. Local topics and fresh incarnations are filled in.
// A mirror.CreateMirror blocks while the mirrors are counted against their limit.
func (c *Plane) ToMirror(name core.MirrorName) shell.Target[mirror.Command] {
	return shell.Route[mirror.Command]{System: c.system, Send: func(ref core.RequestID, cmd mirror.Command, reply func(any)) {
		if _, create := cmd.(mirror.CreateMirror); create {
			// The command is queued under the lock, so the next count sees its outcome.
			c.Env().Lock(&c.creatingMirror)
			defer c.creatingMirror.Unlock()
			if err := c.CheckMirrorLimit(name); err != nil {
				reply(mirror.Answered{Code: perr.PolicyViolation, Text: err.Error()})
				return
			}
		}
		Server{c}.SendMirror(name, ref, cmd, reply)
	}}
}

// SendMirror is ToMirror without the limit. reply may be nil.
func (c Server) SendMirror(name core.MirrorName, ref core.RequestID, cmd mirror.Command, reply func(any)) {
	cmd = orders.Local{Defaults: c.config.Mirrors, Fresh: func() core.Incarnation { return c.Env().RandomID() }, Topic: c.LocalTopic, Image: c.Newest}.Fill(cmd)
	m := c.mirror(name)
	if m == nil {
		// An empty machine knows the right error for each command, and a misspelt name creates no actor.
		machine := mirror.Machine()
		out := machine.Decide(machine.Init(string(name)), c.Now(), cmd)
		if _, create := cmd.(mirror.CreateMirror); !create || len(out.Events) == 0 {
			effects := append(out.Early, out.Late...)
			switch i := slices.IndexFunc(effects, func(f mirror.Effect) bool { _, ok := f.(core.Reply); return ok }); {
			case reply == nil:
			case i >= 0:
				reply(effects[i])
			default:
				reply(shell.Failed{Code: perr.UnknownServerError, Text: fmt.Sprintf("mirror %s does not exist", name)})
			}
			return
		}
		m = c.spawnMirror(name)
	}
	switch {
	case m != nil && reply == nil:
		m.Tell(cmd)
	case m != nil:
		m.AskAs(ref, cmd, reply)
	case reply != nil:
		reply(shell.Failed{Code: perr.NotController, Text: errEnded.Error()})
	}
}

func (c *Plane) shareMirrors() {
	c.share(nil, func(s *Shared) {
		c.mu.RLock()
		defer c.mu.RUnlock()
		s.Mirrors = slices.Sorted(maps.Keys(c.mirrors))
	})
}

func (c *Plane) mirror(name core.MirrorName) *shell.Ref[mirror.Command] {
	c.mu.RLock()
	defer c.mu.RUnlock()
	return c.mirrors[name]
}

func (c *Plane) tellMirrors(cmd mirror.Command) {
	for _, name := range c.Mirrors() {
		c.mirror(name).Tell(cmd)
	}
}

// mergeClaims journals the claims of many topics together, once every node can read that.
func mergeClaims(img *image.Image, events []mirror.Event) []mirror.Event {
	if !img.Supports(image.FeatureLevel3) {
		return events
	}
	return mirror.MergeClaims(events)
}

// spawnMirror returns nil after Close, because the next term will need the actor's name.
func (c *Plane) spawnMirror(name core.MirrorName) *shell.Ref[mirror.Command] {
	defer c.shareMirrors()
	c.mu.Lock()
	defer c.mu.Unlock()
	if m := c.mirrors[name]; m != nil || c.closed {
		return m
	}
	count := c.config.Stats.MirrorObserver(name)
	c.mirrors[name] = spawn(c, shell.Spec[mirror.State, mirror.Command, mirror.Event, mirror.Effect]{
		ID: "mirror/" + string(name), Machine: namedAs(mirror.BatchingMachine(), string(name)), Level: slog.LevelDebug, Tick: mirror.Tick{},
		Timer:   func(f mirror.Effect) (int64, bool) { t, ok := f.(mirror.ArmTimer); return t.At, ok },
		Perform: func(f mirror.Effect) { c.performMirror(name, f) },
		Compact: mirror.MergePublications,
		Merge:   func(events []mirror.Event) []mirror.Event { return mergeClaims(c.Newest(), events) },
		Observe: func(ev mirror.Event) {
			c.logMirror(name, ev)
			c.warnOfMirror(name, ev)
			count(ev)
		},
		Started: afterPanic[mirror.State](func() {
			c.mirror(name).Tell(mirror.Republish{Defaults: c.config.Mirrors})
			c.mirror(name).Tell(mirror.Resume{Defaults: c.config.Mirrors})
		}),
	})
	return c.mirrors[name]
}

// publishOwn leaves out the topics that another mirror copies, and returns what it published. Two mirrors can discover
// a new topic at once, and the first to publish it keeps it.
func (c *Plane) publishOwn(facts []image.Fact) (before *image.Image, own []image.Fact) {
	c.Env().Lock(&c.claimingTopics)
	defer c.claimingTopics.Unlock()
	before = c.Newest()
	own = slices.DeleteFunc(slices.Clone(facts), func(f image.Fact) bool {
		m, ok := f.(image.MirrorTopicChanged)
		holder := before.Mirrors[m.ID]
		return ok && m.Topic.State == image.MirrorMirroring && holder.State == image.MirrorMirroring && holder.Mirror != m.Topic.Mirror
	})
	Server{c}.Publish(own)
	c.MetadataSync().Published(own)
	return before, own
}

func (c *Plane) performMirror(name core.MirrorName, f mirror.Effect) {
	self := c.mirror(name)
	switch e := f.(type) {
	case mirror.Publish:
		before, facts := c.publishOwn(e.Facts)
		c.yieldMirrored(before, facts)
		c.forgetElsewhere(name, deletedCopies(c.Newest(), name, facts))
		for _, topic := range orders.Returned(c.Newest(), facts) {
			c.registration.Tell(registration.ReturnTopic{Topic: topic})
		}
	case mirror.CreateLocalTopic:
		t := e.Topic
		if c.Newest().Mirrors[t.ID].Mirror != name { // another mirror was quicker, so this one forgets the topic
			self.Tell(mirror.LocalTopicDeleted{Topic: t.ID})
			return
		}
		create := controller.CreateTopic{ID: t.ID, Name: t.Name, Partitions: t.Partitions, Replication: -1, Config: t.Config, Mirrored: true}
		shell.Ask(c.ToController(), create, func(a controller.CreatedTopic, failed *shell.Failed) {
			if failed != nil {
				a.Code, a.Text = failed.Code, failed.Text
			}
			made := orders.TopicMade(t.ID, a)
			if a.Code == perr.InconsistentTopicId {
				c.freeName(a.Topic.ID, t.ID)
				made.NameInUse = orders.KeepsName(c.Newest(), a.Topic.ID, t.ID)
			}
			self.Tell(made)
		})
	case mirror.TakenTopicDeleted:
		c.tellMirrors(e)
	case mirror.RenameCopies:
		c.forgetElsewhere(name, e.Topics)
		c.renameCopies(e.Topics)
	case mirror.DeleteLocalTopic:
		c.deleteCopy(self, e.Topic)
	case mirror.GrowLocalTopic:
		shell.Ask(c.ToController(), controller.CreatePartitions{ID: e.Topic, Count: e.Count, Mirrored: true}, func(a controller.Done, failed *shell.Failed) {
			if failed != nil {
				a.Code, a.Text = failed.Code, failed.Text
			}
			self.Tell(mirror.LocalTopicGrown{Topic: e.Topic, Count: e.Count, Code: a.Code, Text: a.Text})
		})
	case mirror.RunStep:
		c.runStep(self, e)
	case mirror.FencePartition, mirror.RaiseEpoch, mirror.WritePidReset:
		panic(fmt.Sprintf("control: %T belongs in a RunStep", f))
	case mirror.RefreshSource:
		c.attached(func(o *outside) { o.Refresh(e.Mirror) })
	case mirror.WatchSource:
		c.attached(func(o *outside) { o.Watch(e) })
	case mirror.FetchTopic:
		c.attached(func(o *outside) { o.Fetch(e) })
	case mirror.SendRegister:
		c.attached(func(o *outside) { o.Register(e) })
	case mirror.SendUnregister:
		c.attached(func(o *outside) { o.Unregister(e) })
	case mirror.SendSupersede:
		c.attached(func(o *outside) { o.Supersede(e) })
	case mirror.YieldTopic:
		news := registration.SupersedeTopic{Key: e.To, Topic: e.Refusal.Topic, Name: e.Name, Mode: registration.ModeFailover, Era: e.Refusal.Era, Wiped: true}
		shell.Ask(c.ToRegistration(), news, func(_ registration.SupersedeAnswered, failed *shell.Failed) {
			if failed == nil {
				self.Tell(e.Refusal)
			}
		})
	case mirror.Answered, mirror.ArmTimer, mirror.BeatBegun, mirror.FiltersShared, mirror.Described, mirror.RejoinFound, mirror.TopicsAnswered:
		panic(fmt.Sprintf("control: %T is routed by the shell", f))
	default:
		panic(fmt.Sprintf("control: unknown mirror effect %T", f))
	}
}

// LocalTopic describes the topic that has a source topic's name, or else its id, in the newest image.
func (c *View) LocalTopic(source mirror.SourceTopic) mirror.LocalTopic {
	img := c.Newest()
	local := orders.LocalTopic(img, source, func(id core.PartitionID) int64 {
		if _, status, ok := c.leader(id); ok {
			return int64(status.View.LEO - status.View.LogStart)
		}
		return -1
	})
	local.Unused = orders.UnusedTopic(img, source, func(id core.PartitionID) core.Offset {
		if _, status, ok := c.leader(id); ok {
			return status.View.LEO
		}
		return -1
	})
	return local
}
