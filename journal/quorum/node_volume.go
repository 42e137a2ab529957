package quorum

import (
	"fmt"

	"lockstep/actors/core"
	"lockstep/journal"
)

// NodeStream exists instead of Stream on the volumes of a multi-node site. Their other control streams have the
// quorum's format, so that audits read both kinds of site alike.
const NodeStream = journal.Stream("control/~etcd")

// WithPlace returns a control entry as a volume stores it. Place reads the position and the sequence back.
func WithPlace(e core.Entry, p Position, seq journal.Seq) core.Entry { return wrap(e, p, seq) }

// WithoutPlace undoes WithPlace.
func WithoutPlace(e core.Entry) core.Entry { return unwrap(e) }

// Bytes is the inverse of ParseSnapshot.
func (s Snapshot) Bytes() []byte { return wrapSnapshot(s.State, s.Place, s.Seq, s.Absent) }

// refuseNodeVolumes keeps a quorum from overwriting or continuing the control streams of a multi-node site.
func refuseNodeVolumes(members []Member) error {
	for _, m := range members {
		if m.Journal == nil {
			continue
		}
		// A volume that cannot be read is reported when Open reads its streams.
		if found, err := m.Journal.Streams(string(NodeStream)); err == nil && len(found) > 0 {
			return fmt.Errorf("the data directory of broker %d belongs to a multi-node site: start it with --etcd and --node-id %[1]d", m.ID)
		}
	}
	return nil
}
