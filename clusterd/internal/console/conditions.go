package console

import "lockstep/protocol/admin"

type severity int

const (
	none severity = iota
	info
	warning
	critical
)

func (s severity) String() string { return [...]string{"", "info", "warning", "critical"}[s] }

// condition is a situation that the console recognizes. Its texts and commands hold the placeholders that view.problem fills in.
type condition struct {
	code          string
	severity      severity         // none: it is not listed as a problem
	state         admin.Protection // empty: it does not decide a topic's state
	summary       string
	title, detail string
	remedies      []step
}

type step struct{ text, command string }

const (
	mirrorsHere = "clusterctl mirrors {connect} "
	pairHere    = mirrorsHere + "--pair {--mirror}{other-site} --timeout 30m"
	pairTopics  = mirrorsHere + "--pair {--mirror} {--topics}{other-site} --timeout 30m"
	releaseRisk = "Or let producers continue without protection. First make sure that nobody is failing over to {destination}."
)

var (
	describeMirror    = step{"See the details.", mirrorsHere + "--describe {--mirror}"}
	describeSources   = step{"Only the console of {destination} shows the cause. This lists what {source} knows.", mirrorsHere + "--describe --sources"}
	checkLink         = step{"Check the connection to {source}.", "clusterctl doctor {connect} {--mirror}"}
	checkSite         = step{"Check this site.", "clusterctl doctor {connect}"}
	repairDestination = step{text: "Repair {destination} or the link to it. Writes then continue by themselves."}
	pairAgain         = step{"When both sites are running, pair them again. The command finds the direction or asks for it, and lists what it would give up.", pairHere}
	chooseOneSite     = step{text: "Keep producers away from one of the sites."}
	pairAfterLoss     = step{"If {destination} is running, but has lost its disks or its mirror, pair the sites again.", pairHere}
	release           = step{releaseRisk, mirrorsHere + "--release-sync {--mirror} {--topics}"}
	makeAllSync       = step{text: "Make all of these topics SYNC. The console of the destination shows the commands."}
	failOver          = step{"If {source} is lost, fail over. First make sure that nobody is releasing the mirror there.", mirrorsHere + "--failover {--mirror} --wait"}
	previewFailover   = step{"See what a failover would keep.", mirrorsHere + "--failover {--mirror} --preview"}
	switchOver        = step{"If {source} is running and every topic is SYNC, switch over. This loses nothing.", mirrorsHere + "--switchover {--mirror} --wait"}
)

// Conditions of a topic at either site.
var (
	protected   = &condition{code: "sync", state: admin.ProtectionFull, summary: "SYNC"}
	localOnly   = &condition{code: "no-sync-mirror", state: admin.ProtectionNotSync, summary: "No mirror has registered it"}
	undescribed = &condition{code: "undescribed", state: admin.ProtectionUnknown, summary: "The mirror did not respond"}
	unproven    = &condition{"unproven", warning, admin.ProtectionUnproven, "SYNC, not proven on disk",
		"Mirror {mirror} cannot prove that records are on disk",
		"One site runs with --durability os, or implements only the draft KIP. A power loss can lose acknowledged records.",
		[]step{{text: "Run clusterd with --durability fsync at both sites."}}}
	unavailable = &condition{"unavailable", critical, admin.ProtectionBlocked, "Partitions unavailable",
		"{site} cannot commit records of {topics}",
		"A partition has no leader, too few in-sync replicas or no disk space.",
		[]step{{"Find the brokers that are stopped or full.", "clusterctl brokers list {http}"}}}
	replicasDown = &condition{unavailable.code, critical, admin.ProtectionBlocked, unavailable.summary,
		"{site} cannot commit records of {topics} without {subject}",
		"Too many replicas are down. A release or a failover would not let this site acknowledge acks=all writes.",
		[]step{{"Start {subject}. Writes then continue by themselves. This shows what is down, and why.", "clusterctl brokers list {http}"}}}
	obscuredBlocked = obscured(admin.ProtectionBlocked)
	obscuredUnknown = obscured(admin.ProtectionUnknown)
)

// obscured takes the place of a symptom while this site has a fault that can explain it.
func obscured(state admin.Protection) *condition {
	return &condition{"local-fault", warning, state, "Held up by this site",
		"Mirror {mirror} cannot be checked while {site} has a fault",
		"The other site may be healthy.", []step{{text: "Repair {site} first, and then look again."}}}
}

// Conditions of a topic at its source.
var (
	asyncSource       = &condition{code: "not-waiting", state: admin.ProtectionAsync, summary: "Acks do not wait for the mirror"}
	destinationSilent = &condition{"destination-silent", critical, admin.ProtectionBlocked, "Not responding",
		"{destination} is not responding",
		"acks=all writes wait for mirror {mirror} and time out. Consumers see no new records.",
		[]step{repairDestination, pairAfterLoss, {releaseRisk, mirrorsHere + "--release-sync {--mirror}"}}}
	leftBehind = &condition{"left-behind", critical, admin.ProtectionBlocked, "No longer reporting",
		"{destination} no longer confirms {topics}",
		"It has taken over other topics of mirror {mirror}. It may have taken over these too and deleted them, or it may be down.",
		[]step{pairAgain, release}}
	holdsAcks = &condition{"mirror-holds-acks", critical, admin.ProtectionBlocked, "Holding acks",
		"Mirror {mirror} holds the acks of {topics}",
		"{destination} does not confirm new records, or its mirror is throttled, so acks=all writes wait or are rejected.",
		[]step{repairDestination, pairAfterLoss, release}}
	awaited = &condition{"awaiting-mirror", critical, admin.ProtectionBlocked, "Waiting for registration",
		"{destination} has yet to register {topics}",
		"A new topic that matches a SYNC pattern accepts writes only after mirror {mirror} has registered it.", holdsAcks.remedies}
	unreported = &condition{"unreported", warning, admin.ProtectionUnknown, "No recent report",
		"{destination} has not reported on {topics}",
		"acks=all writes wait for the next report. A short gap is normal after a leader change.",
		[]step{describeSources, {"If it lasts, {destination} may have stopped copying them before {source} was restored from a backup. Pair the sites again.", pairTopics}}}
	arming = &condition{"arming", warning, admin.ProtectionLost, "Becoming SYNC",
		"{destination} is still catching up on {topics}",
		"Protection begins when it has all older records.", []step{describeSources}}
	released = &condition{"released", critical, admin.ProtectionLost, "Released",
		"Mirror {mirror} was released",
		"Acks no longer wait for {destination}. Losing {source} now can lose every record written since the release, unless another mirror is still SYNC.",
		[]step{{"If {destination} is down, bring it back. It catches up and returns to SYNC by itself. This shows when it has.", mirrorsHere + "--describe --sources"},
			{"If it is running and does not return, for example because it has lost its disks or its mirror, pair the sites again.", pairHere}}}
	held = &condition{"held", critical, admin.ProtectionLost, "Released and held",
		"Mirror {mirror} was released with --hold", released.detail,
		[]step{{"Let {destination} return to SYNC.", mirrorsHere + "--release-sync --unhold {--mirror}"}}}
	notGated = &condition{"not-gated", warning, admin.ProtectionNotSync, "Matches a SYNC pattern, but is not SYNC",
		"The SYNC patterns of mirror {mirror} leave {topics} unprotected",
		"{destination} is still copying them, may not read them, keeps them ASYNC or has other topics of the same names.", []step{describeSources, pairAgain}}
	switchingOver = &condition{"switching-over", warning, admin.ProtectionBlocked, "Switching over",
		"A switchover to {destination} is running",
		"Producers wait until it completes or times out.", []step{describeSources}}
	moved = &condition{"moved", warning, admin.ProtectionMoved, "Taken over",
		"{destination} has taken over {topics}",
		"{source} refuses their writes and does not receive their new records.",
		[]step{{text: "Point clients at {destination}, if its status shows that it accepts their writes."}, pairAgain}}
	ignoredFailover = &condition{"ignored-failover", critical, admin.ProtectionLost, "Writable at two sites",
		"Two sites may accept writes to {topics}",
		"Another site failed over while they were not SYNC, so {site} still accepts writes.",
		[]step{chooseOneSite, {pairAgain.text, pairExcluded.command}}} // no mirror may have a record of the topics
)

// Conditions of a topic at its destination.
var (
	asyncCopy = &condition{"async", info, admin.ProtectionAsync, "ASYNC",
		"Mirror {mirror} copies {topics} asynchronously",
		"Losing {source} can lose the newest records.",
		[]step{{"To protect them, at the cost of a round trip per ack:", mirrorsHere + "--alter {--mirror} {--topics} --sync --wait"}}}
	notMirrored = &condition{"not-mirrored", info, admin.ProtectionNotSync, "Not mirrored to this site",
		"Mirror {mirror} leaves out {topics} of {source}",
		"A failover would bring none of their records.",
		[]step{{"To protect them, unless a pattern excludes them:", mirrorsHere + "--start {--mirror} {--topics} --sync --wait"}}}
	// The source may hold only the remains of a topic that this site took over and deleted, which --start would bring back.
	noLongerMirrored = &condition{notMirrored.code, info, admin.ProtectionNotSync, notMirrored.summary,
		"Mirror {mirror} no longer copies {topics} of {source}", notMirrored.detail, []step{{pairAgain.text, pairTopics}}}
	selectedButMissing = &condition{"missing", critical, admin.ProtectionLost, "Matches a SYNC pattern, but is not mirrored",
		"The SYNC patterns of mirror {mirror} miss {topics}", notMirrored.detail, []step{describeMirror, pairAgain}}
	asyncStalled = &condition{"async-stalled", warning, admin.ProtectionAsync, "ASYNC, not copying",
		"Mirror {mirror} cannot fetch {topics}",
		"These ASYNC copies fall further behind.", []step{checkLink}}
	unconfirmed = &condition{"unconfirmed", critical, admin.ProtectionUnknown, "Not confirmed",
		"{source} has stopped confirming {topics}",
		"Every acks=all record up to the last confirmation is here. So are the later ones, unless the mirror was released at {source}, another destination took over, or {site} was restored from a backup.",
		[]step{checkLink, previewFailover, failOver}}
	belowPinnedISR = &condition{"too-few-replicas", critical, admin.ProtectionBlocked, "Too few replicas",
		"{site} has too few replicas of {topics} to confirm records",
		"A topic keeps the min.insync.replicas with which it became SYNC, so acks=all writes at {source} wait or are rejected.",
		[]step{{text: "Start the stopped brokers, or add replicas again with kafka-reassign-partitions.sh."},
			{text: "To keep fewer replicas, run --alter --async --wait and then --alter --sync --wait for these topics. They are not protected in between."}}}
	catchingUp = &condition{"catching-up", critical, admin.ProtectionLost, "Catching up",
		"Mirror {mirror} is not yet SYNC for {topics}",
		"Acknowledged records may be missing here. A topic becomes SYNC by itself once it has caught up.", []step{describeMirror, checkLink, {"If it does not catch up, pair the sites again.", pairHere}}}
	staleCopy = &condition{"stale-copy", critical, admin.ProtectionLost, "The writes moved to another site",
		"{source} no longer takes the writes of {topics}",
		"Another site has taken over, and mirror {mirror} receives none of its records. Do not fail over to {site}. After a failback to {source}, mirroring resumes by itself.",
		[]step{{"To follow the new writer instead, first stop these copies. Keep producers away from them.", mirrorsHere + "--stop {--mirror} {--topics} --wait"},
			{text: "Then --create a mirror of the new writer here, and --start the topics in it. The records that both have are kept."}}}
	forgottenTakeover = &condition{"forgotten-takeover", critical, admin.ProtectionLost, "Restored from before its takeover",
		"{source} has handed {topics} over to {site}, which has no record of it",
		"{site} was restored or replaced since, and has lost any records that were written to it. Neither site accepts writes.",
		[]step{{"If there is no newer backup of {site}, make its copies writable again.", mirrorsHere + "--failover {--mirror} {--topics} --wait"}}}
	copiedBothWays = &condition{"copied-both-ways", critical, admin.ProtectionLost, "A copy at both sites",
		"{site} and {source} copy {topics} from each other",
		"Neither site accepts their writes. One of them was probably restored from a time when it was the standby.",
		[]step{{pairAgain.text, pairTopics}}}
	unregisterDenied = &condition{"unregister-denied", critical, admin.ProtectionBlocked, "The source still waits",
		"{source} refuses to stop waiting for {topics}",
		"It denies the user of mirror {mirror} that request, so acks=all writes there may be blocked.",
		[]step{{text: "At {source}, grant that user CLUSTER_ACTION or run --rebind, as the reason says. The mirror repeats the request by itself."},
			{text: "To let producers continue at once, run --release-sync --mirror {mirror} at {source}."}}}
	paused = &condition{"paused", critical, admin.ProtectionLost, "Paused",
		"Mirror {mirror} is paused for {topics}",
		"No records, offsets or settings are copied.",
		[]step{{"Resume mirroring.", mirrorsHere + "--resume {--mirror} {--topics} --wait"}}}
	diverged = &condition{"diverged", critical, admin.ProtectionLost, "Diverged",
		"{source} lacks records of {topics} that {site} has",
		"Copying has stopped. {site} may have the only copy of acknowledged records.",
		[]step{{"Keep this copy and make it writable.", mirrorsHere + "--stop {--mirror} {--topics} --wait"},
			{"Or follow {source}, and move the records that it lacks to quarantine.", mirrorsHere + "--recover --accept-source {--mirror} {--topics}"}}}
	orphaned = &condition{"orphaned", critical, admin.ProtectionLost, "Missing at the source",
		"{source} no longer has {topics}",
		"It has not confirmed a deletion, so it may have been restored from a backup. {site} may have the only copy.",
		[]step{diverged.remedies[0], {text: "If the topic was deleted on purpose, then delete the copy too."}}}
	failed = &condition{"failed", critical, admin.ProtectionLost, "Failed",
		"Mirror {mirror} has failed for {topics}", "Copying has stopped.",
		[]step{{"Fix the cause, then retry.", mirrorsHere + "--recover {--mirror} {--topics}"}}}
	stopping = &condition{"stopping", warning, admin.ProtectionLost, "Becoming writable",
		"Mirror {mirror} is ending for {topics}", "They are about to become writable at {site}.", []step{describeMirror}}
	failedOver = &condition{"failed-over", critical, admin.ProtectionLost, "Failed over",
		"{topics} failed over to {site}",
		"{site} takes the writes, and no other site mirrors them synchronously.", []step{pairAgain}}
	switchedOver = &condition{"switched-over", critical, admin.ProtectionLost, "Switched over",
		"{topics} switched over to {site}", failedOver.detail, []step{pairAgain}}
	splitBrain = &condition{"split-brain", critical, admin.ProtectionLost, "Writable at two sites",
		"Both sites accept writes to {topics}",
		"{source} did not give them up: they were not SYNC at the failover, or {site} was restored from a backup.",
		[]step{chooseOneSite, pairAgain}}
)

// Conditions that leave the state of topics as it is.
var (
	patternGap = &condition{code: "pattern-gap", severity: warning, title: "The patterns of mirror {mirror} have gaps",
		detail: "A matching topic can accept writes that are not mirrored.", remedies: []step{describeMirror, pairAgain}}
	unmirrored = &condition{code: localOnly.code, severity: info, title: "No other site mirrors {topics}",
		detail:   "Losing {site} would lose their records.",
		remedies: []step{{"To protect them, pair this site with another one.", mirrorsHere + "--pair {--topics}{other-site} --timeout 30m"}}}
	patternsReleased = &condition{code: "patterns-released", severity: warning, title: "New topics do not wait for mirror {mirror}",
		detail: "The release suspended its SYNC patterns.", remedies: []step{{text: "They apply again when {destination} returns and no hold is set."}, pairAgain}}
	recordsSkipped = &condition{code: "records-skipped", severity: warning, title: "Mirror {mirror} has skipped records of {topics}",
		detail:   "They expired at {source} before they were copied. This notice ends three days after the last gap; --describe keeps it.",
		remedies: []step{describeMirror, {text: "To prevent gaps, raise the retention at {source} or make the topics SYNC."}}}
	skippedBeforeSync = &condition{code: recordsSkipped.code, severity: info, title: "Mirror {mirror} skipped records of {topics} before it was SYNC",
		detail: "{source} deleted them before they were copied, so a failover loses nothing by it. This notice ends three days after the last gap.", remedies: []step{describeMirror}}
	metadataStale = &condition{code: "metadata-stale", severity: warning, title: "Offsets or settings from {source} are out of date",
		detail: "After a failover, consumers would read more records again, and recent changes to settings or ACLs would be missing.", remedies: []step{describeMirror}}
	aclsFailing = &condition{code: "acls-failing", severity: warning, title: "Mirror {mirror} cannot copy all ACLs of {source}",
		detail: "After a failover, some applications would be refused, and recent changes to ACLs could be missing.", remedies: []step{describeMirror}}
	offsetsOff = &condition{code: "offsets-off", severity: warning, title: "Mirror {mirror} does not copy group offsets",
		detail:   "After a failover, consumers would start from auto.offset.reset.",
		remedies: []step{{"Copy the offsets of all groups.", mirrorsHere + "--alter {--mirror} --delete-config groups.include"}}}
	offsetsSkipped = &condition{code: "offsets-skipped", severity: warning, title: "Mirror {mirror} skips the offsets or settings of some groups",
		detail: "After a failover, these groups would not resume where they stopped, or would have other timeouts.",
		remedies: []step{describeMirror, {text: "If a group has read the copy, move its consumers to {source} and delete its offsets of the copied topics here. " +
			"If it is to stay, add it to the mirror's groups.exclude."},
			{text: "The mirror's user needs DESCRIBE on the groups at {source} for their offsets, and DESCRIBE_CONFIGS for their settings."},
			{text: "If the group coordinator is full, raise lockstep.group.shard.max.bytes at {site}."}}}
	cleanupSuspended = &condition{code: "cleanup-suspended", severity: warning, title: "Retention and compaction are suspended for {topics}",
		detail:   "{source} may have changed their settings just before the failover. Disk use grows until you confirm them.",
		remedies: []step{{"Check cleanup.policy and the retention settings, then confirm.", mirrorsHere + "--confirm-settings {--mirror}"}}}
	cleanupLeftSuspended = &condition{code: "cleanup-left-suspended", severity: warning, title: "Retention and compaction are suspended for {topics}",
		detail:   "Their settings were not confirmed after a failover, and its mirror has been deleted. Disk use grows.",
		remedies: []step{{"Check cleanup.policy and retention.ms of each topic, and set one of them, even to the same value.", ""}}}
	weakAcks = &condition{code: "weak-acks", severity: warning, title: "Producers write to {topics} with acks=0 or acks=1",
		detail:   "A failover can lose these records. This notice ends five minutes after the last such write.",
		remedies: []step{{"Make such writes wait like acks=all.", "clusterctl topics alter {connect} --config lockstep.weak.acks=upgrade -- {each-topic}"}}}
	mixedTransactions = &condition{code: "mixed-transactions", severity: warning, title: "Transactions of {subject} mix SYNC and other topics",
		detail: "After a failover, a committed transaction can be missing from the topics below, which are not SYNC.", remedies: []step{makeAllSync}}
	mixedStreams = &condition{code: "mixed-streams", severity: warning, title: "Streams application {subject} mixes SYNC and other topics",
		detail: "After a failover, its state can disagree with its input, because the topics below are not SYNC.", remedies: []step{makeAllSync}}
	brokerDown = &condition{code: "broker-down", severity: warning, title: "Broker {subject} is stopped",
		detail:   "Its partitions have one replica fewer.",
		remedies: []step{{"Repair its disk if that failed, then start it. Without a login, run this on the host of {site}.", "clusterctl brokers start {subject} {http}"}}}
	nodeDown = &condition{code: "broker-down", severity: warning, title: "Node {subject} is down",
		detail:   "Its partitions have one replica fewer.",
		remedies: []step{{"Start clusterd on its machine, and check that it reaches etcd. If the machine is lost, replace the node.", "clusterctl brokers list {http}"}}}
	brokerLossy = &condition{code: "broker-lossy", severity: warning, title: "Broker {subject} has lost data",
		detail: "It is refilled from the other brokers, or from a mirror's source. A partition that has neither stays offline.", remedies: []step{checkSite}}
	volumeFull = &condition{code: "volume-full", severity: critical, title: "The volume of broker {subject} is full",
		detail: "Grow the file system, lower retention or delete topics. A mirror keeps the copy of a topic that is deleted at its source, until clusterctl mirrors --prune removes it.", remedies: []step{checkSite}}
	unreadable = &condition{code: "unreadable", severity: critical, state: admin.ProtectionUnknown, title: "Part of {site} did not respond",
		detail: "Could not read {subject}.", remedies: []step{checkSite}}
)
