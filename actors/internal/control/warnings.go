package control

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/registration"
	"lockstep/protocol/wire"
)

// Whatever ends zero RPO, or mirroring itself, is a warning that somebody reads at night: which mirror, which
// topic, why, and what to do.

// warnOfMirror observes the events of one mirror of this destination.
func (c *Plane) warnOfMirror(name core.MirrorName, ev mirror.Event) {
	warn := func(what string, topic core.TopicID, why, next string, more ...any) {
		c.warn(what, append([]any{"mirror", string(name), "topic", c.topicName(topic), "why", why, "next", next}, more...)...)
	}
	const keepCopy = "make this copy writable with --stop (--failover --force if the mirror has a witness)"
	switch e := ev.(type) {
	case mirror.TopicUnclaimed:
		describe := fmt.Sprintf("clusterctl mirrors --describe --mirror %s", wire.ShellQuote(name))
		switch {
		case e.ByOperator():
			warn("topic is no longer SYNC", e.Topic, "an operator of this cluster set it to ASYNC",
				"if this was unintended, run clusterctl mirrors --alter --sync")
		case e.Release != 0:
			warn("topic is no longer SYNC: released by its source", e.Topic, e.Text,
				"it catches up and returns to SYNC automatically unless the source used --hold; until then a failover to this copy may lose records; see "+describe, "release", int64(e.Release))
		case e.DataReset():
			warn("topic is no longer SYNC: its data was reset", e.Topic, e.Text,
				"inspect the truncated records with clusterctl journal quarantine; the topic returns to SYNC automatically")
		default:
			warn("topic is no longer SYNC", e.Topic, e.Text,
				"promotion is retried automatically; if it keeps failing, check the registration on the source and "+describe)
		}
	case mirror.PartitionBroken:
		if e.Diverged {
			warn("partition is DIVERGED and no longer mirrored; its data is kept", e.Topic, e.Text,
				"find out what the source lost; then "+keepCopy+", or follow the source with --recover --accept-source", "partition", int(e.Partition))
			return
		}
		warn("partition FAILED and is no longer mirrored; its data is kept", e.Topic, e.Text,
			"fix the cause and run --recover, or make this copy writable with --stop", "partition", int(e.Partition))
	case mirror.TopicOrphaned:
		if _, copied := c.Newest().Topic(e.Topic); e.DeletedMs != 0 && !copied {
			c.system.Logger.Info("topic was deleted at the source before it had a copy here", "mirror", string(name), "topic", c.topicName(e.Topic))
			return
		}
		if e.DeletedMs != 0 {
			c.system.Logger.Info("topic was deleted at the source; the local copy is kept", "mirror", string(name), "topic", c.topicName(e.Topic))
			return
		}
		warn("topic is ORPHANED: its source no longer has it; mirroring has stopped and the local copy is kept", e.Topic, e.Text,
			keepCopy+", or run --recover if the source topic is restored")
	case mirror.TopicFailed:
		warn("topic FAILED and is no longer mirrored; its data is kept", e.Topic, e.Text,
			"fix the cause and run --recover, or make this copy writable with --stop")
	default: // not a warning
	}
}

// warnOfRegistration observes the ledger of this source.
func (c *Plane) warnOfRegistration(ev registration.Event) {
	switch e := ev.(type) {
	case registration.MirrorReleased:
		var names []string
		for _, id := range e.Topics {
			names = append(names, c.topicName(id))
		}
		what := "mirror released: acknowledgements no longer wait for it"
		if e.AfterLease {
			what = "mirror released: acknowledgements wait for it until the destination confirms the release or its claim lease expires"
		}
		why := "an operator of this cluster released it"
		if core.IsAutomatic(e.Reason) {
			why = "automatic failover released it, because " + e.Reason
		}
		c.warn(what, "mirror", string(e.Mirror), "cluster", string(e.Cluster), "topics", names,
			"why", fmt.Sprintf("%s (release %d)", why, e.Number),
			"next", fmt.Sprintf("repair cluster %s; SYNC resumes automatically (after --unhold, if held); until then a failover to it may lose records", e.Cluster))
	case registration.ReleaseEnded:
		var names []string
		for _, id := range e.Topics {
			if !c.Newest().IsCopy(id) { // a copy has no acknowledgements to protect
				names = append(names, c.topicName(id))
			}
		}
		if len(names) == 0 {
			return
		}
		c.warn("mirror release completed: acknowledgements no longer wait for it", "mirror", string(e.Mirror), "cluster", string(e.Cluster), "topics", names,
			"why", "the claim lease expired, or the destination confirmed the release",
			"next", fmt.Sprintf("repair cluster %s; SYNC resumes automatically (after --unhold, if held); until then a failover to it may lose records", e.Cluster))
	case registration.TopicUnregistered:
		if !e.Content.Unregister {
			return // the topic became a mirror here, so there are no acknowledgements to protect
		}
		c.warn("mirror unregistered: acknowledgements of the topic no longer wait for it", "mirror", string(e.Mirror), "cluster", string(e.Cluster),
			"topic", c.topicName(e.Topic), "why", fmt.Sprintf("cluster %s withdrew its registration", e.Cluster),
			"next", fmt.Sprintf("unless it was stopped or set to ASYNC on purpose, check the log and clusterctl mirrors --describe --mirror %s on cluster %s", wire.ShellQuote(e.Mirror), e.Cluster))
	default: // not a warning
	}
}

func (c *Plane) warn(what string, attrs ...any) {
	c.system.Logger.Warn(what, attrs...)
}

// topicName is what people call a topic; its id when the image does not have it.
func (c *Plane) topicName(id core.TopicID) string {
	if t, ok := c.Newest().Topic(id); ok {
		return t.Name
	}
	return id.String()
}
