package broker

import (
	"io"
	"log/slog"

	"lockstep/actors/core"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/transaction"
	"lockstep/actors/internal/node"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/quarantine"
)

const (
	// DefaultSwitchoverMs is the default of lockstep.switchover.timeout.ms.
	DefaultSwitchoverMs = int64(30_000)
	// DefaultRetentionCheckMs is the default of log.retention.check.interval.ms.
	DefaultRetentionCheckMs = int64(300_000)
)

// Options say what a cluster is made of.
type Options struct {
	Cluster     core.ClusterID
	Incarnation core.Incarnation // of this process; drawn when zero
	Volumes     []Volume         // one logical broker each, ids 1..N
	Control     journal.Journal  // controller, registrations, mirrors, groups and transactions
	Env         shell.Env        // the zero value is the real machine
	Clock       shell.Clock
	Logger      *slog.Logger
	Defaults    controller.Defaults
	Groups      group.Settings
	// Transactions are the settings of the transaction coordinator; zero: its defaults.
	Transactions transaction.Settings
	// NoGating refuses every mirror that asks to gate, whatever features are finalized: the process was started with
	// mirror.sync.version, mirror.version or a switch for unstable versions turned off.
	NoGating bool
	// SwitchoverMs is how long a switchover may fence a topic before it is handed over; 0: DefaultSwitchoverMs.
	SwitchoverMs int64
	// Settings are the broker settings that an operator gave, by Kafka's names: they stand in for those that a topic does not
	// override.
	Settings map[string]string
	// RetentionCheckMs is how often logs are looked through for what retention lets go; 0: DefaultRetentionCheckMs.
	RetentionCheckMs int64
	// PromiseRelease is lockstep.release.after.lease: every release waits for the claim lease, and evidence says so.
	PromiseRelease bool
	// Mirrors are what mirrors of this cluster do unless their own settings say otherwise.
	Mirrors mirror.Defaults
	// MetadataSync copies metadata for the mirrors of this cluster and serves it to those of others. Optional.
	MetadataSync MetadataSync
	// Reopen opens and checks the volume of a broker that lost it, for StartBroker; lossy says that its
	// log ends below a witness. Nil: such a broker comes back only with the process.
	Reopen func(core.ReplicaID) (v journal.Volume, lossy bool, err error)
	// VolumeLost is told once per lost volume, after the broker was fenced. Optional.
	VolumeLost func(core.ReplicaID, error)
	// Exit ends the process: the control quorum is lost, or actors panic over and over. Nil: os.Exit(3).
	Exit func(reason string)
	// Site makes this process one node of a multi-node site. Volumes then has one entry, whose ID is the node's, and
	// Control is not used.
	Site *Site
	// Intercept sees the messages on the seams of a single process. Nil delivers them directly.
	Intercept Interceptor
	// Quarantine stores records before they are truncated. Nil: quarantine.Write.
	Quarantine func(dir string, note quarantine.Note, content func(io.Writer) error) (path string, err error)
}

// Volume is one broker's part of Options.
type Volume node.Volume
