package mesh

import (
	"crypto/sha256"
	"fmt"

	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
	"lockstep/journal/log"
	"lockstep/protocol/batch"
	"lockstep/protocol/wire"
)

// Pushes and reports are sent for every batch, and CBOR took an eighth of a node's CPU for them. Their bodies are
// varints and UUIDs in a fixed order. A later release may append fields, so a reader ignores what follows.
const (
	pushMessage   = "push"
	reportMessage = "report"
)

// digestFrom is part of the format: the fields of a push are followed by the digest of each batch of at least this size.
const digestFrom = 8 << 10

// layout reads fields from in, or appends them to out if in is nil, so that their order is written down once.
type layout struct {
	in  *wire.Reader
	out []byte
}

func varint[T ~int32 | ~int64](l *layout, field *T) {
	if l.in == nil {
		l.out = wire.AppendVarint(l.out, int64(*field))
		return
	}
	value := l.in.Varint()
	if *field = T(value); int64(*field) != value {
		l.in.Fail(fmt.Errorf("%d is out of range", value))
	}
}

func uuid[T ~[16]byte](l *layout, field *T) {
	if l.in == nil {
		l.out = wire.AppendUUID(l.out, *field)
	} else {
		*field = l.in.UUID()
	}
}

func (l *layout) address(m *seam.Message) {
	varint(l, &m.From)
	varint(l, &m.To)
	uuid(l, &m.Partition.Topic)
	varint(l, &m.Partition.Index)
	uuid(l, &m.Boot)
}

func (l *layout) push(p *partition.Replicate) {
	varint(l, &p.From)
	varint(l, &p.Epoch)
	varint(l, &p.Term)
	varint(l, &p.HW)
	varint(l, &p.LogStart)
	varint(l, &p.Adopted)
	uuid(l, &p.AdoptedIncarnation)
	varint(l, &p.SourceHW)
	varint(l, &p.Forgotten)
}

func (l *layout) report(r *partition.ReportDurable) {
	varint(l, &r.Leader)
	varint(l, &r.Epoch)
	varint(l, &r.Term)
	varint(l, &r.LEO)
}

func pushFrame(m seam.Message, push partition.Replicate) frame {
	l := layout{out: make([]byte, 0, 96)}
	l.address(&m)
	l.push(&push)
	for _, b := range push.Batches {
		if len(b.Bytes) >= digestFrom {
			digest := log.Digest(b.Bytes)
			l.out = append(l.out, digest[:]...)
		}
	}
	return frame{kind: kindMessage, name: pushMessage, body: l.out, lazy: len(push.Batches) == 0}
}

func reportFrame(m seam.Message) frame {
	l := layout{out: make([]byte, 0, 64)}
	l.address(&m)
	l.report(m.Report)
	return frame{kind: kindMessage, name: reportMessage, body: l.out}
}

func decodeCompact(f frame) (m seam.Message, err error) {
	l := layout{in: new(wire.NewReader(f.body))}
	l.address(&m)
	if f.name == reportMessage {
		m.Report = new(partition.ReportDurable)
		l.report(m.Report)
		return m, l.in.Err()
	}
	var push partition.Replicate
	l.push(&push)
	if push.Batches, err = parseBatches(f.payload); err != nil {
		return m, err
	}
	m.Command = push
	if err := l.in.Err(); err != nil {
		return m, err
	}
	return m, adoptDigests(push.Batches, l.in.Rest())
}

// adoptDigests takes the leader's digests, so that a site hashes each batch once. The frame's checksum covers them
// together with the batches.
func adoptDigests(batches []batch.Batch, digests []byte) error {
	if len(digests) == 0 { // releases before 0.4 send none
		return nil
	}
	for _, b := range batches {
		if len(b.Bytes) < digestFrom {
			continue
		}
		if len(digests) < sha256.Size {
			return fmt.Errorf("the batch at offset %d has no digest", b.BaseOffset)
		}
		log.AdoptDigest(b.Bytes, log.Hash(digests))
		digests = digests[sha256.Size:]
	}
	return nil
}
