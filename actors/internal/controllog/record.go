package controllog

import (
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/quorum"
	"lockstep/protocol/wire"
)

const (
	// A group stays within journal.MaxTxnBytes and, with a put and two deletes for each stream, journal.MaxTxnOps.
	maxGroupBytes   = 512 << 10
	maxGroupStreams = 40
	recordOverhead  = 64 // at least the encoded size of a record without its payload
)

type recordKind int8

const (
	entryRecord recordKind = iota + 1
	snapshotRecord
	dropRecord
)

// The first byte of a value under streamsPrefix.
const (
	inlineValue  = 1 // the records follow
	chunkedValue = 2 // the term and the number of chunks follow
)

// record is one step of the log. The state of a snapshot is its entry's payload.
type record struct {
	stream      journal.Stream
	kind        recordKind
	term, index int64
	seq         journal.Seq
	entry       core.Entry
	continued   bool // the next record belongs to the same Append
}

func (r record) place() quorum.Position { return quorum.Position{Term: r.term, Seq: r.index} }

func (r record) size() int { return recordOverhead + len(r.entry.Payload) }

func appendRecords(b []byte, records []record) []byte {
	for _, r := range records {
		b = wire.AppendBool(append(b, byte(r.kind), byte(r.entry.Kind)), r.continued)
		for _, n := range [...]int64{r.term, r.index, int64(r.seq), int64(r.entry.Epoch), int64(r.entry.Note)} {
			b = wire.AppendVarint(b, n)
		}
		b = wire.AppendBytes(b, r.entry.Payload, true)
	}
	return b
}

func parseRecords(s journal.Stream, b []byte) ([]record, error) {
	var records []record
	in := wire.NewReader(b)
	for in.Len() > 0 && in.Err() == nil {
		r := record{stream: s, kind: recordKind(in.Int8())}
		r.entry.Kind, r.continued = core.EntryKind(in.Int8()), in.Bool()
		r.term, r.index, r.seq = in.Varint(), in.Varint(), journal.Seq(in.Varint())
		r.entry.Epoch, r.entry.Note = core.LeaderEpoch(in.Varint()), core.Offset(in.Varint())
		r.entry.Payload = in.Bytes(true)
		if r.kind < entryRecord || r.kind > dropRecord {
			in.Fail(fmt.Errorf("unknown record kind %d", r.kind))
		}
		records = append(records, r)
	}
	return records, in.Err()
}

// chunkKey includes the term, because a deposed controller may have left chunks at the same index.
func chunkKey(recordKey string, term, part int64) string {
	return fmt.Sprintf("%s%s|%d|%d", chunksPrefix, recordKey[len(streamsPrefix):], term, part)
}

// encodeGroup returns the transaction that stores records, and the chunks to put first, one per transaction.
func encodeGroup(records []record) (txn journal.Txn, chunks []journal.Put) {
	byStream := map[journal.Stream][]record{}
	for _, r := range records {
		byStream[r.stream] = append(byStream[r.stream], r)
	}
	for _, s := range slices.Sorted(maps.Keys(byStream)) {
		records := byStream[s]
		last := records[len(records)-1]
		key, value := recordKey(streamsPrefix, s, last.index), appendRecords([]byte{inlineValue}, records)
		if len(value) > maxGroupBytes {
			var parts int64
			for chunk := range slices.Chunk(value[1:], maxGroupBytes) {
				chunks = append(chunks, journal.Put{Key: chunkKey(key, last.term, parts), Value: chunk})
				parts++
			}
			value = wire.AppendVarint(wire.AppendVarint([]byte{chunkedValue}, last.term), parts)
		}
		txn.Puts = append(txn.Puts, journal.Put{Key: key, Value: value})
		if slices.ContainsFunc(records, func(r record) bool { return r.kind != entryRecord }) {
			for _, prefix := range []string{streamsPrefix, chunksPrefix} {
				txn.Deletes = append(txn.Deletes, journal.KeyRange{From: recordKey(prefix, s, 0), To: recordKey(prefix, s, last.index)})
			}
		}
	}
	return txn, chunks
}
