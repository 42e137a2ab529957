package audit

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/journal"
	disk "lockstep/journal/audit"
)

// The chains of a site, besides one for each folded ledger.
const (
	ChainJournal = "journal"
	ChainHistory = "history"
)

// Head is a point of a hash chain. Its hash depends on everything before it.
type Head struct {
	Site   core.ClusterID `json:"site"`
	Broker core.ReplicaID `json:"broker,omitempty"`
	Volume string         `json:"volume,omitempty"`
	Chain  string         `json:"chain"`
	Number int64          `json:"number"`
	Hash   string         `json:"hash"`

	// Verdict and Note are set by a verification.
	Verdict Verdict `json:"verdict,omitempty"`
	Note    string  `json:"note,omitempty"`
}

// heads checks every chain. It returns their heads, or the verdicts on those of the query.
func (v *view) heads(ctx context.Context, q Query, e *Evidence) error {
	history, err := v.readHistory()
	if err != nil {
		e.Problems = append(e.Problems, err.Error())
	}
	if n := len(history); n > 0 {
		e.Heads = append(e.Heads, Head{Site: v.site, Chain: ChainHistory, Number: history[n-1].Number, Hash: history[n-1].hash})
	}
	for _, r := range v.volumes {
		hash, _, err := r.HashAt(r.Last)
		if err != nil {
			return err
		}
		head := Head{Site: v.site, Broker: r.Meta.Broker, Volume: r.Meta.Volume.String(), Chain: ChainJournal, Number: int64(r.Last), Hash: hex.EncodeToString(hash[:])}
		e.Heads = append(e.Heads, head)
		names, err := r.Streams("ledger/")
		if err != nil {
			return err
		}
		for _, name := range names {
			if err := ctx.Err(); err != nil {
				return err
			}
			head.Chain = string(FoldedStream(name))
			if head.Number, head.Hash, err = verifyLedger(r, name); err != nil && len(v.damage) == 0 {
				return fmt.Errorf("%s: %w", r.Path, err)
			}
			if head.Number > 0 {
				e.Heads = append(e.Heads, head)
			}
		}
	}
	if q.Heads == nil {
		return nil
	}
	e.Heads = slices.DeleteFunc(slices.Clone(q.Heads), func(h Head) bool { return h.Site != v.site })
	for i := range e.Heads {
		if err := v.checkHead(&e.Heads[i], history); err != nil {
			return err
		}
	}
	return nil
}

// verifyLedger checks the chain of ranges, and each range against its entries while they remain.
func verifyLedger(r *disk.Reader, name journal.Stream) (number int64, head string, err error) {
	l, err := openLedger(r, name)
	if err != nil {
		return 0, "", err
	}
	next, err := l.stored(nil, func(seq journal.Seq, at Range, hash string) error {
		if number, head = int64(seq), hash; at.FirstSeq < l.entries.first {
			return nil
		}
		sum := sha256.New()
		err := readGapless(l.entries.Stream, at.FirstSeq, at.LastSeq, nil, func(_ journal.Seq, payload []byte) error { digestEntry(sum, payload); return nil })
		if err == nil && hex.EncodeToString(sum.Sum(nil)) != at.Digest {
			return fmt.Errorf("entries %d to %d of %s were altered after they were folded", at.FirstSeq, at.LastSeq, name)
		}
		return err
	})
	if err == nil {
		err = readGapless(l.entries.Stream, next, l.entries.Last, func(disk.Frame) bool { return false }, nil)
	}
	return number, head, err
}

func (v *view) checkHead(h *Head, history []Record) error {
	var last int64
	var hash string
	switch r := v.volume(h.Broker); {
	case h.Chain == ChainHistory:
		for _, record := range history {
			if last = record.Number; last == h.Number {
				hash = record.hash
			}
		}
	case r == nil || r.Meta.Volume.String() != h.Volume:
		h.Verdict, h.Note = Unknown, "the volume is missing or was replaced"
		return nil
	case h.Chain == ChainJournal:
		found, retained, err := r.HashAt(uint64(h.Number))
		if last = int64(r.Last); err != nil {
			return err
		} else if retained {
			hash = hex.EncodeToString(found[:])
		} else if last >= h.Number && len(r.Problems) == 0 {
			h.Verdict, h.Note = Recycled, "its segment was recycled"
			return nil
		}
	default:
		s, err := r.Stream(journal.Stream(h.Chain))
		if err == nil {
			last = int64(s.Last)
			err = s.Entries(journal.Seq(h.Number), journal.Seq(h.Number), func(_ journal.Seq, e core.Entry) error { hash = Hash(e.Payload); return nil })
		}
		if err != nil {
			return err
		}
	}
	switch {
	case last < h.Number:
		h.Verdict, h.Note = Altered, fmt.Sprintf("truncated: the readable chain ends at entry %d", last)
	case hash == "":
		h.Verdict, h.Note = Unknown, "the entry has expired or is unreadable"
	case hash != h.Hash:
		h.Verdict, h.Note = Altered, "rewritten: the hash at this entry is now "+hash
	default:
		h.Verdict = OK
	}
	return nil
}
