package mirror

import (
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/protocol/perr"
)

// Effect is something the world must do for a mirror. All but ArmTimer are late. Everything is asked
// again until it is answered, so a performer may drop what it cannot do now.
//
//sumtype:decl
type Effect interface{ isEffect() }

// Answered answers a request about the mirror as a whole.
type Answered struct {
	Ref  core.RequestID
	Code perr.Code
	Text string
}

// TopicsAnswered answers a request about topics, in the order they were named.
type TopicsAnswered struct {
	Ref    core.RequestID
	Code   perr.Code // about the request as a whole, such as an unknown mirror
	Text   string
	Topics []TopicResult
	// NeedsWitness is set if a failover was refused only for lack of a Consent.
	NeedsWitness bool
}

// TopicResult is the answer for one topic. Warning is set beside success: what the operator should know.
type TopicResult struct {
	Topic   core.TopicID
	Name    string
	Code    perr.Code
	Text    string
	Warning string
	Loop    bool // refused because the source mirrors the topic from this cluster
	// Unlisted says that AcceptSource does not apply, because more is at stake than the last list showed.
	Unlisted bool
	// AsksConsent says that Text lists what a start with AcceptSource would give up.
	AsksConsent bool
}

// Described answers Describe.
type Described struct {
	Ref    core.RequestID
	Mirror Description
}

// Publish hands facts to the image publisher. It comes before CreateLocalTopic of the same topic, so that
// there is no writable instant.
type Publish struct{ Facts []image.Fact }

// CreateLocalTopic asks the controller for the topic (controller.CreateTopic with Mirrored and the source's id),
// then sends LocalTopicAnswered.
type CreateLocalTopic struct{ Topic SourceTopic }

// GrowLocalTopic asks the controller for more partitions (controller.CreatePartitions with Mirrored), then sends
// LocalTopicGrown.
type GrowLocalTopic struct {
	Topic core.TopicID
	Count int32
}

// RefreshSource asks the fetchers to read the source's metadata now.
type RefreshSource struct{ Mirror core.MirrorName }

// WatchSource replaces what the fetchers look for at the source: they list matching topics now and then and
// send ObserveSource. No Include: nothing to look for.
type WatchSource struct {
	Mirror  core.MirrorName
	Source  core.ClusterID
	Config  map[string]string
	Include []string
	Exclude []string
	// Rules are Include with its types and stops. The fetchers register them with the source.
	Rules       []pattern.Rule
	Unconfirmed bool           // the source may still hold older patterns
	Declined    []core.TopicID // new topics that shall not wait for this mirror
	Deferred    bool           // the source must keep its older patterns for now
	TookOver    bool           // the patterns have ended with a takeover
	EditedMs    int64          // see PatternState
	Filters     Filters
	// ReliesOnWitness is set while a failover here would trust an entry of the source at the witness.
	ReliesOnWitness bool
}

// FetchMode says how partitions of a topic are fetched.
type FetchMode int8

const (
	FetchOff   FetchMode = 0
	FetchAsync FetchMode = 1 // up to the source's HW
	FetchSync  FetchMode = 2 // up to its LEO, with MirrorReplicaInfo and floors
)

// FetchTopic replaces what is fetched for one topic, at whichever broker leads each partition here. A fetch
// in sync mode that is refused with 952 or 953 keeps its data flowing in async reads while it probes (C5).
type FetchTopic struct {
	Mirror        core.MirrorName
	Config        map[string]string // of the mirror: bootstrap.servers and the rest
	SourceCluster core.ClusterID
	Topic         core.TopicID
	Name          string
	Partitions    int32
	Session       core.MirrorSession
	Mode          FetchMode
	Epoch         core.RegistrationEpoch // 0: not known yet
	Incarnation   core.Incarnation
	FollowUnclean bool
	// Accept lists partitions whose next alignment takes the source's history, whatever it cuts (R11).
	Accept []int32
	// ListedFrom has, for some of them, the lowest offset that the operator was told would be given up.
	ListedFrom map[int32]core.Offset
	// Diverged lists partitions that wait for an operator's decision.
	Diverged []int32
	// WantsSync shortens the fetch wait of an asynchronous fetch, because promotion needs a fresh lag.
	WantsSync bool
	// Rejoins has an entry for each partition that existed here before the start.
	Rejoins []RejoinRecord
	// Unfetched accompanies FetchOff for a topic whose deletion at the source must still be reported.
	Unfetched bool
	// Claimed forbids a truncation of confirmed records until the mirror has taken a ReportReset.
	Claimed bool
	// Unarmed says that the topic has no T and no armed partition, so a log that cannot be armed as it is may be emptied.
	Unarmed bool
	// Recopy lists the partitions that must be emptied because they may have missed tombstones.
	Recopy []int32
}

// SendRegister carries one Register to the source. It is repeated with the same content and rising Attempt
// (200 ms doubling to 5 s) until answered or replaced; each attempt is one message, over the bus and the Kafka
// port in turn. The performer adds its cluster id and the clusters that gate behind us as path (C11).
type SendRegister struct {
	Mirror      core.MirrorName
	Config      map[string]string
	Topic       core.TopicID
	Name        string
	Generation  core.Generation
	Echo        core.ReleaseNumber
	Recovery    bool
	Incarnation core.Incarnation
	MinISR      int32
	Partitions  int32
	Attempt     int32
}

// SendUnregister carries one Unregister to the source. With a Deadline (mono ns; a stop) it is one message:
// whatever was not delivered by then is withdrawn, with the connection that carries it, and never retried,
// since it would un-gate a source whose mirror has opened (C8, model W7). Deadline 0: as SendRegister.
type SendUnregister struct {
	Mirror     core.MirrorName
	Config     map[string]string
	Topic      core.TopicID
	Name       string
	Generation core.Generation
	Stop       bool // mode STOP instead of DEMOTE
	Deadline   int64
	Attempt    int32
}

// SendSupersede asks the source to hand a topic over, or tells it that this cluster has failed over. Repeated like
// SendRegister, a failover for as long as it takes.
type SendSupersede struct {
	Mirror      core.MirrorName
	Config      map[string]string
	Topic       core.TopicID
	Name        string
	Generation  core.Generation
	Failover    bool     // else a switchover
	Era         core.Era // a failover's; the least that a switchover may begin
	Attempt     int32
	Incarnation core.Incarnation // of the copy that has failed over
	AgeMs       int64            // since an operator requested the switchover
	More        bool             // another topic of the switchover follows at once, and belongs in the same request
}

// YieldTopic has the local registrations hand a topic to the source, as the news of that one's failover would. Once they
// have decided, Refusal is sent to the mirror again.
type YieldTopic struct {
	To      core.MirrorKey
	Name    string
	Refusal SupersedeAnswered
}

// FencePartition ends mirroring at our leader (partition.FenceMirror); answered with FenceAnswered. The
// fetchers of the topic were told FetchOff before.
type FencePartition struct {
	ID       core.PartitionID
	Session  core.MirrorSession
	Keep     partition.KeepProducers
	LogStart core.Offset
	Rejoin   partition.Rejoin
}

// RaiseEpoch asks the controller for a leader epoch of at least Min; answered with EpochAnswered.
type RaiseEpoch struct {
	ID  core.PartitionID
	Min core.LeaderEpoch
	// Takeover says that Min is the first epoch of a stop, and KeepIdempotent which producers survive it.
	Takeover, KeepIdempotent bool
}

// WritePidReset asks our leader for the control batch (partition.WritePidReset); answered with ResetAnswered.
type WritePidReset struct {
	ID   core.PartitionID
	Keep partition.KeepProducers
	// Target is the epoch to which this stop has raised the partition. Batches of lower epochs were mirrored.
	Target core.LeaderEpoch
}

// ArmTimer asks for a Tick at At (mono ns).
type ArmTimer struct{ At int64 }

func (e Answered) ReplyTo() core.RequestID       { return e.Ref }
func (e TopicsAnswered) ReplyTo() core.RequestID { return e.Ref }
func (e Described) ReplyTo() core.RequestID      { return e.Ref }

func (Answered) isEffect()         {}
func (TopicsAnswered) isEffect()   {}
func (Described) isEffect()        {}
func (Publish) isEffect()          {}
func (CreateLocalTopic) isEffect() {}
func (WatchSource) isEffect()      {}
func (GrowLocalTopic) isEffect()   {}
func (RefreshSource) isEffect()    {}
func (FetchTopic) isEffect()       {}
func (SendRegister) isEffect()     {}
func (SendUnregister) isEffect()   {}
func (SendSupersede) isEffect()    {}
func (YieldTopic) isEffect()       {}
func (FencePartition) isEffect()   {}
func (RaiseEpoch) isEffect()       {}
func (WritePidReset) isEffect()    {}
func (ArmTimer) isEffect()         {}
