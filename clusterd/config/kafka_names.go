package config

import (
	"slices"
	"strings"
)

// safeguard is a Kafka setting that clusterd lacks and that protects data or access. Ignoring it would remove the
// protection, so only the value that matches clusterd's behaviour is accepted.
type safeguard struct{ accepted, remedy string }

var safeguards = map[string]safeguard{
	"alter.config.policy.class.name":       {"", "Java plugins cannot be loaded; use ACLs"},
	"create.topic.policy.class.name":       {"", "Java plugins cannot be loaded; use ACLs"},
	"delete.topic.enable":                  {"true", "remove it and deny the DELETE operation with ACLs"},
	"log.cleaner.enable":                   {"true", "remove it and set cleanup.policy=delete on topics that must not be compacted"},
	"principal.builder.class":              {"org.apache.kafka.common.security.authenticator.DefaultKafkaPrincipalBuilder", "Java plugins cannot be loaded; use ssl.principal.mapping.rules"},
	"remote.log.storage.system.enable":     {"false", "there is no tiered storage; remove it and size the disks for the full retention"},
	"sasl.oauthbearer.jwt.validator.class": {"org.apache.kafka.common.security.oauthbearer.DefaultJwtValidator", "Java plugins cannot be loaded; use the sasl.oauthbearer.expected settings"},
	"sasl.server.callback.handler.class":   {"", "Java plugins cannot be loaded; use SCRAM, or list PLAIN users in sasl.jaas.config"},
	"ssl.cipher.suites":                    {"", "Go's default cipher suites are used; remove it, and restrict ssl.enabled.protocols if needed"},
	"ssl.engine.factory.class":             {"", "Java plugins cannot be loaded; use ssl.keystore.location"},
}

// hasNoEffect reports whether a name that is not in the settings table is a Kafka broker setting, rather than a typo.
func hasNoEffect(name string) bool {
	return slices.Contains(noEffectNames, name) ||
		slices.ContainsFunc(noEffectPrefixes, func(prefix string) bool { return strings.HasPrefix(name, prefix) })
}

// noEffectPrefixes cover whole subsystems that clusterd does not have.
var noEffectPrefixes = []string{
	"config.providers", "confluent.", "controlled.shutdown.", "controller.", "delegation.token.", "group.share.",
	"group.streams.", "internal.metadata.", "kafka.metrics.", "metadata.log.", "metadata.max.", "metrics.",
	"offsets.topic.", "password.encoder.", "remote.log.", "replica.fetch.", "replica.socket.", "sasl.kerberos.",
	"sasl.login.", "sasl.oauthbearer.", "share.", "transaction.state.log.", "zookeeper.",
}

// noEffectNames are the other broker settings of Kafka 4.2, and those of 3.x that are still common in files.
var noEffectNames = []string{
	"add.partitions.to.txn.retry.backoff.max.ms", "add.partitions.to.txn.retry.backoff.ms",
	"alter.log.dirs.replication.quota.window.num", "alter.log.dirs.replication.quota.window.size.seconds",
	"auto.include.jmx.reporter", "auto.leader.rebalance.enable", "broker.heartbeat.interval.ms", "broker.id",
	"broker.id.generation.enable", "broker.rack", "broker.session.timeout.ms", "client.quota.callback.class",
	"control.plane.listener.name", "delete.records.purgatory.purge.interval.requests", "early.start.listeners",
	"fetch.purgatory.purge.interval.requests", "group.consumer.assignors", "group.consumer.regex.refresh.interval.ms",
	"group.coordinator.append.linger.ms", "group.coordinator.rebalance.protocols", "group.coordinator.threads",
	"initial.broker.registration.timeout.ms", "inter.broker.listener.name", "inter.broker.protocol.version",
	"leader.imbalance.check.interval.seconds", "leader.imbalance.per.broker.percentage", "log.dir.failure.timeout.ms",
	"log.flush.offset.checkpoint.interval.ms", "log.flush.start.offset.checkpoint.interval.ms", "log.initial.task.delay.ms",
	"log.message.downconversion.enable", "log.message.format.version", "log.message.timestamp.difference.max.ms",
	"max.request.partition.size.limit", "node.id", "num.replica.alter.log.dirs.threads", "offsets.commit.required.acks",
	"offsets.commit.timeout.ms", "offsets.load.buffer.size", "process.roles", "producer.purgatory.purge.interval.requests",
	"queued.max.request.bytes", "queued.max.requests", "quota.window.num", "quota.window.size.seconds",
	"remote.fetch.max.wait.ms", "remote.list.offsets.request.timeout.ms", "replica.high.watermark.checkpoint.interval.ms",
	"replica.lag.time.max.ms", "replica.selector.class", "replication.quota.window.num",
	"replication.quota.window.size.seconds", "request.timeout.ms", "reserved.broker.max.id",
	"sasl.client.callback.handler.class", "sasl.mechanism.controller.protocol", "sasl.mechanism.inter.broker.protocol",
	"security.inter.broker.protocol", "security.providers", "server.max.startup.time.ms",
	"socket.connection.setup.timeout.max.ms", "socket.connection.setup.timeout.ms", "socket.listen.backlog.size",
	"socket.receive.buffer.bytes", "socket.send.buffer.bytes", "ssl.allow.dn.changes", "ssl.allow.san.changes",
	"ssl.endpoint.identification.algorithm", "ssl.keymanager.algorithm", "ssl.protocol", "ssl.provider",
	"ssl.secure.random.implementation", "ssl.trustmanager.algorithm", "telemetry.max.bytes",
	"transaction.abort.timed.out.transaction.cleanup.interval.ms",
	"transaction.remove.expired.transaction.cleanup.interval.ms", "transaction.two.phase.commit.enable",
	"unclean.leader.election.interval.ms",
}
