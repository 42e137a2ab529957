package admin

import (
	"slices"

	"lockstep/protocol/wire"
)

// Protection says what losing a site would mean for a topic, a link or a whole site. docs/console.md defines the values.
type Protection string

// The values from worst to best. ProtectionDegraded and ProtectionPartial apply only to a site.
const (
	ProtectionBlocked  Protection = "BLOCKED"
	ProtectionLost     Protection = "UNPROTECTED"
	ProtectionUnknown  Protection = "UNKNOWN"
	ProtectionMoved    Protection = "MOVED"
	ProtectionDegraded Protection = "DEGRADED"
	ProtectionUnproven Protection = "UNPROVEN"
	ProtectionPartial  Protection = "PARTIAL"
	ProtectionNotSync  Protection = "NOT_SYNC"
	ProtectionAsync    Protection = "ASYNC"
	ProtectionFull     Protection = "PROTECTED"
)

// ProtectionDeleted is the state of a copy whose topic was deleted at the source. There is nothing left to protect.
const ProtectionDeleted Protection = "DELETED"

var protections = []Protection{ProtectionBlocked, ProtectionLost, ProtectionUnknown, ProtectionMoved, ProtectionDegraded,
	ProtectionUnproven, ProtectionPartial, ProtectionNotSync, ProtectionAsync, ProtectionFull, ProtectionDeleted}

// Compare is negative if p is worse than other. A value from a later release counts as the worst.
func (p Protection) Compare(other Protection) int {
	return slices.Index(protections, p) - slices.Index(protections, other)
}

// Status is the response to GET /v1/status. -1 means unknown.
type Status struct {
	Standing
	Site          string             `json:"site"`
	TimeMs        int64              `json:"timeMs"`
	AgeMs         int64              `json:"ageMs"`
	Verdict       Protection         `json:"verdict"`
	Headline      string             `json:"headline"`
	Detail        string             `json:"detail"`
	Brokers       int                `json:"brokers"`
	LiveBrokers   int                `json:"liveBrokers"`
	Topics        map[Protection]int `json:"topics"`
	HiddenTopics  int                `json:"hiddenTopics"`
	DeletedCopies int                `json:"deletedCopies"` // not among Topics, and of no account for the verdict
	Links         []Link             `json:"links"`
	Stages        []AckStage         `json:"stages"`
	Problems      []Problem          `json:"problems"`
	// AutomaticFailover is nil at a site without a witness.
	AutomaticFailover *AutomaticFailover `json:"automaticFailover,omitempty"`
	// ServicePorts has the service listener of each running broker. It is empty without --service-listener.
	ServicePorts []ServicePort `json:"servicePorts,omitempty"`
	// LastMove is the newest move to this site of topics that it still writes. It is nil for one made by release 0.3 or older.
	LastMove *Move `json:"lastMove,omitempty"`
}

// Move is a switchover or failover.
type Move struct {
	TimeMs    int64  `json:"timeMs"`
	From      string `json:"from"`
	Verb      string `json:"verb"`      // switchover or failover
	Automatic bool   `json:"automatic"` // no operator asked for it
}

// Standing sums up a site beside its verdict.
type Standing struct {
	Role        Role   `json:"role,omitempty"`  // empty from a site that runs 0.3
	Cause       string `json:"cause,omitempty"` // the code of the first problem, unless the verdict is PROTECTED
	Unprotected int    `json:"unprotected"`     // topics that are meant to be SYNC, or were until a move or stop, and are not PROTECTED
}

// Role says what a site does for the topics that it shares with others.
type Role string

// The roles of a site.
const (
	RoleWriter  Role = "writer"
	RoleStandby Role = "standby" // it copies another site
	RoleMixed   Role = "mixed"   // it copies another site, and is a source too
	RoleMoved   Role = "moved"   // another site has taken over from it
)

// ServicePort is the state of the service listener at one broker.
type ServicePort struct {
	Broker   int32  `json:"broker"`
	Listener string `json:"listener"`
	Open     bool   `json:"open"`
	Failed   bool   `json:"failed"` // the site is active, but the broker cannot open the port
	Reason   string `json:"reason"`
	Topic    string `json:"topic,omitempty"` // one topic that the reason is true of
	SinceMs  int64  `json:"sinceMs"`         // when it opened or closed
}

// Link is a mirror to or from the site that reports it.
type Link struct {
	Mirror       string             `json:"mirror"`
	Source       string             `json:"source"`
	Destination  string             `json:"destination"`
	State        Protection         `json:"state"`
	Summary      string             `json:"summary"`
	RPO          string             `json:"rpo"`
	Ended        bool               `json:"ended"` // the destination has taken over every topic
	Topics       map[Protection]int `json:"topics"`
	ContactAgeMs int64              `json:"contactAgeMs"`
	AckLatency   *Latency           `json:"ackLatency"` // nil at a destination and without traffic
}

// AckStage is one thing that acks=all batches wait for.
type AckStage struct {
	Stage     string   `json:"stage"`
	Mirror    string   `json:"mirror,omitempty"`
	Label     string   `json:"label"`
	Waiting   int      `json:"waitingPartitions"`
	LongestMs int64    `json:"longestWaitMs"`
	Latency   *Latency `json:"latency"`
}

// Latency summarizes about the last minute.
type Latency struct {
	Batches int64   `json:"batches"`
	MeanMs  float64 `json:"meanMs"`
	P99Ms   float64 `json:"p99AtMostMs"` // the upper bound of a histogram bucket; -1 above the last one
}

// Problem is one cause with all the topics that it affects.
type Problem struct {
	Code       string   `json:"code"`
	Severity   string   `json:"severity"` // critical, warning or info
	Mirror     string   `json:"mirror,omitempty"`
	Source     string   `json:"source,omitempty"` // the site that the mirror copies
	Title      string   `json:"title"`
	Detail     string   `json:"detail"`
	Reason     string   `json:"reason,omitempty"` // what one of the topics reports
	TopicCount int      `json:"topicCount"`
	Topics     []string `json:"topics"` // the first few
	Remedies   []Remedy `json:"remedies"`
}

// Remedy is a step for the operator. Command is a line for a POSIX shell.
type Remedy struct {
	Text    string `json:"text"`
	Command string `json:"command,omitempty"`
}

// ClientProperties stands for the operator's --command-config file in a Remedy. The shell refuses it while it is unset.
const ClientProperties = `"${CLIENT_PROPERTIES:?}"`

// ShellQuote makes text one word of a POSIX shell command.
func ShellQuote(text string) string { return wire.ShellQuote(text) }
