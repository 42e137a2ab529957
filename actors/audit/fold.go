package audit

import (
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"fmt"
	"hash"
	"slices"
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/journal"
)

const (
	// RangeEntries is the most ledger entries that one Range stands for.
	RangeEntries = 1 << 16
	// RangeMs is the period of the clock that a Range stays within.
	RangeMs = 3_600_000

	maxWeakPerRange = 256
	// weakTallyMs is how long a leader may count a client's weak acks before it journals them.
	weakTallyMs = 1000
)

const (
	modeLocal    = "LOCAL"
	modeSync     = "SYNC"
	modeReleased = "RELEASED"
)

var modeNames = map[int8]string{0: modeLocal, 1: modeSync, 2: modeReleased}

// Gate is a mirror that acks waited for.
type Gate struct {
	Site   core.ClusterID  `json:"site"`
	Mirror core.MirrorName `json:"mirror"`
	Class  string          `json:"class"`
}

// WeakAcks says that a client was given acks=0 or acks=1 for some offsets of [From, To) while the topic was SYNC.
type WeakAcks struct {
	Client  string      `json:"client"`
	Acks    int16       `json:"acks"`
	From    core.Offset `json:"from"`
	To      core.Offset `json:"to"`
	FirstMs int64       `json:"firstMs"`
	LastMs  int64       `json:"lastMs"`
	// Truncated is set only in the result of Ack: the leader's log now has a later epoch's record at the offset.
	Truncated bool `json:"truncated,omitempty"`
}

// Terms are the conditions under which a leader committed.
type Terms struct {
	Mode     string           `json:"mode"`
	Epoch    core.LeaderEpoch `json:"leaderEpoch"`
	Replicas []core.ReplicaID `json:"replicas,omitempty"`
	Gates    []Gate           `json:"mirrors,omitempty"`
}

func (t Terms) protection() Verdict {
	switch {
	case t.Mode != modeSync:
		return Unprotected
	case len(t.Gates) == 0 || slices.ContainsFunc(t.Gates, func(g Gate) bool { return g.Class == mirror.ClassProven.String() }):
		return Protected // without gates, the topic is waiting for its mirror to register
	default:
		return Unproven
	}
}

// Range stands for consecutive ledger entries that committed [From, To) under the same terms. It is stored as JSON.
type Range struct {
	Previous string      `json:"previous"` // Hash of the range before it
	FirstSeq journal.Seq `json:"firstSeq"`
	LastSeq  journal.Seq `json:"lastSeq"`
	Digest   string      `json:"digest"` // of the entries
	Terms
	Opens    bool        `json:"opens,omitempty"` // the terms took effect at FirstMs
	Cut      bool        `json:"cut,omitempty"`   // a failback removed [From, To) instead
	From     core.Offset `json:"from"`
	To       core.Offset `json:"to"`
	FirstMs  int64       `json:"firstMs"`
	LastMs   int64       `json:"lastMs"`
	CommitMs int64       `json:"commitMs,omitempty"` // of the last commit; LastMs can be that of a weak ack
	Weak     []WeakAcks  `json:"weak,omitempty"`

	copyEndMs int64                            // where its volume ends, if that is older than the rest of the site
	entry     *highwater.HighWatermarkAdvanced // set if the range is that one entry
}

// FoldedStream names the stream that holds the ranges of a ledger.
func FoldedStream(ledger journal.Stream) journal.Stream {
	return journal.Stream("folded/" + strings.TrimPrefix(string(ledger), "ledger/"))
}

// Hash is the link from one stored range or history record to the next.
func Hash(payload []byte) string { return fmt.Sprintf("%x", sha256.Sum256(payload)) }

// Entry encodes the range. Base and Last bound the offsets that it mentions, so that a lookup can skip it unread.
func (r Range) Entry() core.Entry {
	payload, _ := json.Marshal(r) // cannot fail for these types
	entry := core.Entry{Kind: core.EntryEvent, Base: r.From, Last: r.To, Payload: payload}
	for _, w := range r.Weak {
		entry.Base, entry.Last = min(entry.Base, w.From), max(entry.Last, w.To)
	}
	return entry
}

func (r Range) hasTerms() bool { return !r.Cut && (r.Opens || r.To > r.From) }

// rangeOf converts a single ledger entry.
func rangeOf(seq journal.Seq, payload []byte) (Range, error) {
	event, err := highwater.DecodeEvent(payload)
	if err != nil {
		return Range{}, fmt.Errorf("ledger entry %d: %w", seq, err)
	}
	var r Range
	switch e := event.(type) {
	case highwater.StampOpened:
		r = Range{Terms: termsOf(e.Mode, e.LeaderEpoch, e.Gates), Opens: true, From: e.From, To: e.From, FirstMs: e.WallMs}
	case highwater.HighWatermarkAdvanced:
		r = Range{Terms: termsOf(e.Mode, e.LeaderEpoch, e.Gates), From: e.From, To: e.To, FirstMs: e.WallMs, CommitMs: e.WallMs, entry: &e}
		for _, replica := range e.Replicas {
			r.Replicas = append(r.Replicas, replica.Replica)
		}
	case highwater.WeakAcksGranted:
		r = Range{Epoch: e.LeaderEpoch, Weak: []WeakAcks{{Client: clip(e.Client), Acks: e.Acks, From: e.From, To: e.To, FirstMs: e.WallMs, LastMs: e.WallMs}}, FirstMs: e.WallMs}
	case highwater.LedgerGap:
		r = Range{Epoch: e.LeaderEpoch, FirstMs: e.WallMs}
	case highwater.LedgerCut:
		r = Range{Cut: true, From: e.To, To: e.From, FirstMs: e.WallMs}
	}
	r.FirstSeq, r.LastSeq, r.LastMs = seq, seq, r.FirstMs
	return r, nil
}

func termsOf(mode int8, epoch core.LeaderEpoch, gates []highwater.LedgerGate) Terms {
	t := Terms{Mode: modeNames[mode], Epoch: epoch}
	for _, g := range gates {
		t.Gates = append(t.Gates, Gate{g.Cluster, g.Mirror, mirror.Class(g.Class).String()})
	}
	return t
}

// extend adds the next entry to r, unless that would lose something that audits need.
func (r *Range) extend(next Range) bool {
	if r.Cut || next.Cut || next.Opens || next.Epoch != r.Epoch || next.FirstMs/RangeMs != r.FirstMs/RangeMs ||
		next.LastSeq-r.FirstSeq >= RangeEntries || len(r.Weak) >= maxWeakPerRange {
		return false
	}
	if next.hasTerms() {
		if next.From != r.To || next.Mode != r.Mode || !slices.Equal(next.Gates, r.Gates) || r.To > r.From && !slices.Equal(next.Replicas, r.Replicas) {
			return false
		}
		r.To, r.Replicas, r.CommitMs = next.To, next.Replicas, next.CommitMs
	}
	for _, w := range next.Weak {
		i := slices.IndexFunc(r.Weak, func(old WeakAcks) bool {
			return old.Client == w.Client && old.Acks == w.Acks && w.FirstMs-old.LastMs <= 2*weakTallyMs
		})
		if i < 0 {
			r.Weak = append(r.Weak, w)
			continue
		}
		old := &r.Weak[i]
		old.From, old.To, old.LastMs = min(old.From, w.From), max(old.To, w.To), max(old.LastMs, w.LastMs)
	}
	r.LastSeq, r.FirstMs, r.LastMs = next.LastSeq, min(r.FirstMs, next.FirstMs), max(r.LastMs, next.LastMs)
	return true
}

// Folder turns consecutive ledger entries into ranges.
type Folder struct {
	Emit func(Range)

	open   *Range
	digest hash.Hash
}

// Add takes the next entry, and emits the open range if the entry does not belong to it.
func (f *Folder) Add(seq journal.Seq, payload []byte) error {
	next, err := rangeOf(seq, payload)
	if err != nil {
		return err
	}
	next.entry = nil // the range may grow
	if f.open == nil || !f.open.extend(next) {
		f.Flush()
		f.open, f.digest = new(next), sha256.New()
	}
	digestEntry(f.digest, payload)
	return nil
}

// Open returns the range that more entries could still join, or nil.
func (f *Folder) Open() *Range { return f.open }

// Flush emits the open range.
func (f *Folder) Flush() {
	if f.open != nil {
		f.open.Digest = hex.EncodeToString(f.digest.Sum(nil))
		f.Emit(*f.open)
	}
	f.open = nil
}

func digestEntry(h hash.Hash, payload []byte) {
	h.Write(binary.BigEndian.AppendUint32(nil, uint32(len(payload))))
	h.Write(payload)
}
