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
	if n := len(history); n > 0 && q.Heads == nil {
		e.Heads = append(e.Heads, Head{Site: v.site, Chain: ChainHistory, Number: history[n-1].Number, Hash: history[n-1].hash})
	}
	wanted := map[core.ReplicaID][]Head{}
	for _, h := range q.Heads {
		switch {
		case h.Site != v.site:
		case h.Chain == ChainHistory:
			e.Heads = append(e.Heads, h.inHistory(history))
		case v.node(h.Broker) == nil:
			h.Verdict, h.Note = Unknown, volumeGone
			e.Heads = append(e.Heads, h)
		default:
			wanted[h.Broker] = append(wanted[h.Broker], h)
		}
	}
	for _, n := range v.nodes {
		x, err := n.Export(ctx, ExportRequest{Kind: KindHeads, Heads: wanted[n.Broker]})
		if err != nil {
			return err
		}
		if q.Heads == nil || wanted[n.Broker] != nil {
			e.Heads = append(e.Heads, x.Heads...)
		}
	}
	return nil
}

// exportHeads is heads for one volume.
func exportHeads(ctx context.Context, r *disk.Reader, wanted []Head) ([]Head, error) {
	hash, _, err := r.HashAt(r.Last)
	if err != nil {
		return nil, err
	}
	head := Head{Site: r.Meta.Cluster, Broker: r.Meta.Broker, Volume: r.Meta.Volume.String(), Chain: ChainJournal, Number: int64(r.Last), Hash: hex.EncodeToString(hash[:])}
	heads := []Head{head}
	names, err := r.Streams("ledger/")
	if err != nil {
		return nil, err
	}
	for _, name := range names {
		if err := ctx.Err(); err != nil {
			return nil, err
		}
		head.Chain = string(FoldedStream(name))
		if head.Number, head.Hash, err = verifyLedger(r, name); err != nil && len(r.Problems) == 0 {
			return nil, err
		}
		if head.Number > 0 {
			heads = append(heads, head)
		}
	}
	if wanted == nil {
		return heads, nil
	}
	heads = slices.Clone(wanted)
	for i := range heads {
		if err := checkHead(r, &heads[i]); err != nil {
			return nil, err
		}
	}
	return heads, nil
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

const volumeGone = "the volume is missing or was replaced"

func (h Head) inHistory(history []Record) Head {
	var last int64
	var hash string
	for _, record := range history {
		if last = record.Number; last == h.Number {
			hash = record.hash
		}
	}
	h.judge(last, hash)
	return h
}

func checkHead(r *disk.Reader, h *Head) error {
	var last int64
	var hash string
	switch {
	case r.Meta.Volume.String() != h.Volume:
		h.Verdict, h.Note = Unknown, volumeGone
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
	h.judge(last, hash)
	return nil
}

// judge takes the end of the chain now, and its hash at h.Number.
func (h *Head) judge(last int64, hash string) {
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
}
