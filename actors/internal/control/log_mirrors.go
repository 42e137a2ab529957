package control

import (
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
)

// logMirror reports the changes of one mirror of this destination. Those that end protection are in warnOfMirror.
func (c *Plane) logMirror(name core.MirrorName, ev mirror.Event) {
	info := func(message string, topic core.TopicID, attrs ...any) {
		c.changes.info(message, "topic", c.topicName(topic), append([]any{"mirror", string(name)}, attrs...)...)
	}
	warn := func(message string, topic core.TopicID, why string) {
		c.changes.warn(message, "topic", c.topicName(topic), "mirror", string(name), "why", why)
	}
	switch e := ev.(type) {
	case mirror.MirrorCreated:
		c.changes.info("mirror created", "mirror", string(name), "source", string(e.Source))
	case mirror.MirrorConfigured:
		c.changes.info("mirror settings changed", "mirror", string(name))
	case mirror.MirrorDeleted:
		c.changes.info("mirror deleted", "mirror", string(name))
	case mirror.TopicAdded:
		c.changes.info("mirroring started", "topic", e.Name, "mirror", string(name), "type", mirror.Type(e.Desired).String())
	case mirror.DesiredTypeChanged:
		info("mirror type changed", e.Topic, "type", mirror.Type(e.Desired).String())
	case mirror.TopicPromoted:
		info("topic is SYNC", e.Topic)
	case mirror.RegisterRefused:
		warn("the source refused to make the topic SYNC", e.Topic, e.Text)
	case mirror.TopicPaused:
		if e.Paused {
			info("mirroring paused", e.Topic)
		} else {
			info("mirroring resumed", e.Topic)
		}
	case mirror.TopicRecovered:
		info("mirroring resumed by --recover", e.Topic)
	case mirror.SourceAccepted:
		info("mirroring resumed by --accept-source", e.Topic)
	case mirror.EraSeen:
		if e.Successor != "" {
			warn("the copy is stale", e.Topic, "the writes moved to cluster "+string(e.Successor))
		}
	case mirror.TopicStopping:
		if core.IsAutomatic(e.Reason) {
			warn("automatic failover began", e.Topic, e.Reason)
		} else {
			info(mirror.Verb(e.Verb).String()+" began", e.Topic)
		}
	case mirror.MirrorWitnessed:
		if e.Witnessed {
			c.changes.info("failovers of the mirror need the consent of the witness", "mirror", string(name))
		} else {
			c.changes.warn("the mirror was moved with --force, without the witness", "mirror", string(name))
		}
	case mirror.SwitchoverCommitted:
		info("switchover: the source has handed over", e.Topic)
	case mirror.SwitchoverEnded:
		warn("switchover did not happen", e.Topic, e.Text)
	case mirror.StopDrained:
		if e.Text != "" {
			warn("mirroring ends without the source's confirmation", e.Topic, e.Text)
		}
	case mirror.TopicStopped:
		info("topic is writable here", e.Topic)
	case mirror.FailoverHeard:
		if e.Obeyed {
			info("the old source has stopped taking writes", e.Topic)
		} else {
			warn("both sites may accept writes", e.Topic, e.Text)
		}
	default: // routine
	}
}

// logRegistration reports what the mirrors of other clusters change here. See also warnOfRegistration.
func (c *Plane) logRegistration(ev registration.Event) {
	switch e := ev.(type) {
	case registration.TopicRegistered:
		c.changes.info("mirror registered: acknowledgements wait for it", "topic", e.Name, "mirror", string(e.Mirror), "cluster", string(e.Cluster))
	case registration.MirrorWitnessed:
		if !e.Witnessed {
			c.changes.warn("the mirror was released with --force, without the witness", "mirror", string(e.Mirror), "cluster", string(e.Cluster))
		}
	case registration.HoldLifted:
		c.changes.info("hold lifted: the mirror may return to SYNC", "mirror", string(e.Mirror), "cluster", string(e.Cluster))
	case registration.TopicFenced:
		c.changes.info("switchover began: producers wait", "topic", e.Name, "mirror", string(e.Mirror), "cluster", string(e.Cluster))
	case registration.FenceLifted:
		c.changes.warn("switchover did not happen: writes continue here", "topic", c.topicName(e.Topic), "why", e.Text)
	case registration.TopicSuperseded:
		log, verb := c.changes.warn, mirror.VerbFailover
		if e.Planned {
			log, verb = c.changes.info, mirror.VerbSwitchover
		}
		log("writes moved to another cluster", "topic", e.Name, "mirror", string(e.Mirror), "cluster", string(e.Cluster), "by", verb.String())
	case registration.FailoverContested:
		c.changes.warn("a second cluster has failed over: two sites may accept writes", "topic", c.topicName(e.Topic), "mirror", string(e.Mirror), "cluster", string(e.Cluster))
	case registration.SuccessionEnded:
		c.changes.info("writes are no longer handed to another cluster", "topic", c.topicName(e.Topic))
	default: // routine
	}
}
