package mirror

import "lockstep/actors/core"

// Description is a mirror as operators read it: everything --describe [--json] needs.
type Description struct {
	Mirror        core.MirrorName
	Exists        bool // false: never created, or deleted
	SourceCluster core.ClusterID
	Config        map[string]string
	Include       []string
	Exclude       []string
	Patterns      PatternsDescription
	Topics        []TopicDescription // by name
	Deleted       []DeletedCopy      // not among Topics; by source name, oldest first
	Listings      []Listing          // by topic id
	Former        []FormerTopic      // by topic id; only if Describe asks for them
}

// TopicDescription is one mirrored topic.
type TopicDescription struct {
	Topic     core.TopicID
	Name      string
	State     string // SYNC, PARTIAL, "SYNC until T, unconfirmed since …", ARMING k of n, … (I44: never SYNC alone when a partition is not gated)
	Phase     Phase
	Desired   Type
	Effective Type
	Paused    bool
	Created   bool // in this cluster
	Recovery  bool // released or demoted, on its way back
	// Reporting: the source may still gate on us (a Register was sent and not withdrawn).
	Reporting   bool
	Epoch       core.RegistrationEpoch
	Generation  core.Generation
	Release     core.ReleaseNumber // newest seen
	Incarnation core.Incarnation
	Session     core.MirrorSession
	Rejoins     int32 // how many partitions existed here before the start
	Armed       int32 // k of n
	Partial     bool
	Unconfirmed bool
	ZeroRPO     bool      // now: the source promised that no release lets an ack pass before the lease is over (C4)
	T           ClaimTime // every acks=all record acknowledged up to T (source clock) is here; zero: no claim
	// Class is what T rests on, of a topic that is ARMING, SYNC or was stopped from there.
	Class        Class
	ContactWall  int64 // Unix ms of the newest contact that confirmed every partition; 0: none since start
	RetryAttempt int32
	ErrorMessage string
	Step         Step // while STOPPING
	Verb         Verb // what ends or ended the mirroring
	Era          core.Era
	Moving       bool  // a switchover waits for the source
	Telling      bool  // a failover that the old source has not answered
	Heard        Heard // what it answered
	Failing      bool  // see topic.failing; only DescribeBriefly sets it
	Partitions   []PartitionDescription

	// AnsweredAt is a time in mono ns. The source has answered a request for each partition that left no earlier. Only
	// DescribeBriefly sets it.
	AnsweredAt int64
	// Mirrored is the number of partitions that are copied. Only DescribeBriefly sets it.
	Mirrored int32

	// MovedAtMs is when the switchover or failover in Verb took place, in Unix ms, or 0 if that is unknown.
	MovedAtMs          int64
	MovedAutomatically bool
	// HasSettings is that of the Consent with which the topic was failed over.
	HasSettings bool

	// Clocks is the newest comparison with the source's clock since the process started.
	Clocks core.ClockReading

	// Successor is the cluster to which the source has handed the topic over, if any. The copy is then stale.
	Successor core.ClusterID

	// UnregisterDenied is set while the source refuses the mirror's user the request to stop waiting for the topic.
	UnregisterDenied bool

	// EpochDisputed is set while the fetches of a partition fail because the source has another leader epoch. After a
	// restore that lasts until the fetchers believe the lower one.
	EpochDisputed bool

	// SourceAccepted is set if --accept-source began Session. A restart may clear it.
	SourceAccepted bool

	// SourceEpochChanges grows whenever the SourceEpoch of a partition changes. It restarts with the process.
	SourceEpochChanges int64
}

// PartitionDescription is one mirrored partition.
type PartitionDescription struct {
	Partition         int32
	State             string
	SourceOffset      core.Offset // HW of the source in its newest answer; Unknown if there is none since start
	DestinationOffset core.Offset // LEO here
	Lag               int64       // -1: unknown
	Armed             bool
	ZeroRPOFrom       core.Offset // Unknown: not armed
	T                 ClaimTime   // newest evidence of this partition since start
	Failing           bool
	FailingSinceWall  int64 // Unix ms; 0: not failing
	RetryAttempt      int32
	ErrorMessage      string
	SourceEpoch       core.LeaderEpoch
	LastMirroredEpoch core.LeaderEpoch // NoEpoch until stopped
	Floor             core.Offset      // that the source has accepted since start; Unknown: none
	GatedIn           core.LeaderEpoch // newest source epoch whose leader was seen to gate on us since Armed; NoEpoch: none
	Refused           bool             // the source has said since that it does not gate
	SourceEnd         core.Offset      // where the source ended at a stop or switchover; Unknown: not stated
	Accepting         bool             // an operator has accepted the source's log, and this one does not follow it yet
	Skipped           Skipped
	DivergedAt        *core.Offset // nil unless the partition is DIVERGED, or was when it stopped
}
