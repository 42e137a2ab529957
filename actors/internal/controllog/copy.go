package controllog

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"sync"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/quorum"
)

var errOutOfStep = errors.New("the records do not continue this node's copy of the control log")

// localCopy is the log in this node's volume. Records are written in index order, so a crash leaves a prefix.
type localCopy struct {
	env    shell.Env
	volume journal.Journal

	mu     sync.Mutex
	saved  copyState
	index  int64
	seqs   map[journal.Stream]journal.Seq
	frozen bool // offered for a rebuild
}

// copyState is the snapshot of quorum.NodeStream.
type copyState struct {
	Site  identity                     `json:"site"`
	Terms []termStart                  `json:"terms"`
	Nodes []core.ReplicaID             `json:"nodes"`
	Drops map[journal.Stream]tombstone `json:"drops"`
	// CompleteAt is the end of the last catch-up. Before it, the copy may lack entries that a later snapshot replaces.
	CompleteAt int64 `json:"completeAt"`
}

type tombstone struct {
	Term  int64       `json:"term"`
	Index int64       `json:"index"`
	Seq   journal.Seq `json:"seq"`
}

// summary describes a node's copy. It is also the node's offer for a rebuild.
type summary struct {
	Node     core.ReplicaID   `json:"node"`
	Site     identity         `json:"site"`
	History  history          `json:"history"`
	Complete bool             `json:"complete"`
	Nodes    []core.ReplicaID `json:"nodes"`
}

func isLogStream(s journal.Stream) bool {
	return s.Valid() && strings.HasPrefix(string(s), "control/") && s != quorum.NodeStream && s != quorum.Stream
}

func openCopy(env shell.Env, volume journal.Journal) (*localCopy, error) {
	c := &localCopy{env: env, volume: volume, seqs: map[journal.Stream]journal.Seq{}}
	c.saved.Drops = map[journal.Stream]tombstone{}
	streams, err := volume.Streams("control/")
	if err != nil {
		return nil, fmt.Errorf("list the control streams: %w", err)
	}
	if slices.Contains(streams, quorum.Stream) {
		return nil, errors.New("the data directory belongs to a single-process site: start it without --etcd, " +
			"or give this node an empty --data-dir and move the topics with a mirror")
	}
	newest := map[journal.Stream]int64{}
	for _, s := range streams {
		err := c.replay(s, func(r record) error {
			if s == quorum.NodeStream {
				return json.Unmarshal(r.entry.Payload, &c.saved)
			}
			newest[s], c.seqs[s], c.index = r.index, r.seq, max(c.index, r.index)
			return nil
		})
		if err != nil {
			return nil, fmt.Errorf("read %s: %w", s, err)
		}
	}
	for s, drop := range shell.Entries(env, c.saved.Drops) {
		if newest[s] > drop.Index {
			continue
		}
		c.seqs[s], c.index = drop.Seq, max(c.index, drop.Index)
		if newest[s] != 0 { // a crash came between the tombstone and the drop
			volume.Drop(s, nil)
		}
	}
	return c, nil
}

func (c *localCopy) replay(s journal.Stream, visit func(record) error) error {
	return c.volume.Replay(s, func(b []byte) error {
		snapshot, err := quorum.ParseSnapshot(b)
		if err != nil {
			return err
		}
		place, state := snapshot.Place, core.Entry{Payload: snapshot.State}
		return visit(record{stream: s, kind: snapshotRecord, term: place.Term, index: place.Seq, seq: snapshot.Seq, entry: state})
	}, func(_ journal.Seq, e core.Entry) error {
		place, seq := quorum.Place(e)
		return visit(record{stream: s, kind: entryRecord, term: place.Term, index: place.Seq, seq: seq, entry: quorum.WithoutPlace(e)})
	})
}

// export returns the records that reproduce a stream.
func (c *localCopy) export(s journal.Stream) (records []record, err error) {
	c.mu.Lock()
	if drop, ok := c.saved.Drops[s]; ok {
		records = append(records, record{stream: s, kind: dropRecord, term: drop.Term, index: drop.Index, seq: drop.Seq})
	}
	c.mu.Unlock()
	err = c.replay(s, func(r record) error {
		r.entry.Payload = slices.Clone(r.entry.Payload)
		records = append(records, r)
		return nil
	})
	return records, err
}

func (c *localCopy) history() history {
	c.mu.Lock()
	defer c.mu.Unlock()
	return history{c.saved.Terms, c.index}
}

func (c *localCopy) sequences() map[journal.Stream]journal.Seq {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.seqs)
}

func (c *localCopy) summary() summary {
	c.mu.Lock()
	defer c.mu.Unlock()
	s := c.saved
	return summary{Site: s.Site, History: history{s.Terms, max(c.index, s.CompleteAt)}, Complete: c.index >= s.CompleteAt, Nodes: s.Nodes}
}

func (c *localCopy) freeze() {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = true
}

// adopt binds the copy to a site whose log includes it.
func (c *localCopy) adopt(site identity, nodes []core.ReplicaID) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.frozen = false
	if c.saved.Site != site || !slices.Equal(c.saved.Nodes, nodes) {
		c.saved.Site, c.saved.Nodes = site, nodes
		c.save()
	}
}

// save needs c.mu.
func (c *localCopy) save() {
	c.volume.Snapshot(quorum.NodeStream, quorum.Snapshot{State: toJSON(c.saved)}.Bytes(), nil)
}

// update brings a copy to the history target.
type update struct {
	site    identity
	target  history
	records []record
	catchUp bool // records that a snapshot or drop has replaced may be missing
}

// apply queues the records that the copy lacks. On the controller, both the writer and the watch deliver each record.
func (c *localCopy) apply(u update) error {
	slices.SortFunc(u.records, func(a, b record) int { return cmp.Compare(a.index, b.index) })
	c.mu.Lock()
	defer c.mu.Unlock()
	current := history{c.saved.Terms, c.index}
	if c.frozen || c.saved.Site != u.site {
		return errOutOfStep
	}
	if current.includes(u.target) {
		return nil
	}
	records := slices.DeleteFunc(u.records, func(r record) bool { return r.index <= c.index })
	if !u.target.includes(current) || !u.catchUp && c.index+int64(len(records)) != u.target.Index {
		return errOutOfStep
	}
	records, err := c.withoutGaps(records, u.target.Index)
	if err != nil {
		return damaged(err)
	}
	if u.catchUp || current.term() != u.target.term() {
		c.saved.Terms, c.saved.CompleteAt = u.target.Terms, u.target.Index
		c.save()
	}
	c.write(records)
	return nil
}

// withoutGaps leaves out the entries that follow a gap in their stream. A snapshot or drop must replace them.
func (c *localCopy) withoutGaps(records []record, end int64) ([]record, error) {
	seqs, gaps := map[journal.Stream]journal.Seq{}, map[journal.Stream]journal.Seq{}
	kept, reached := records[:0], c.index
	for _, r := range records {
		if next := cmp.Or(seqs[r.stream], c.seqs[r.stream]) + 1; r.kind == entryRecord && r.seq != next {
			gaps[r.stream] = next
			continue
		}
		delete(gaps, r.stream)
		kept, seqs[r.stream], reached = append(kept, r), r.seq, r.index
	}
	if len(gaps) > 0 {
		s := slices.Min(slices.Collect(maps.Keys(gaps)))
		return nil, fmt.Errorf("entry %d of %q is missing", gaps[s], s)
	}
	if reached != end {
		return nil, fmt.Errorf("its records end at index %d and its head is %d", reached, end)
	}
	return kept, nil
}

func (c *localCopy) write(records []record) {
	var entries []core.Entry
	for _, r := range records {
		c.index, c.seqs[r.stream] = r.index, r.seq
		switch r.kind {
		case entryRecord:
			entries = append(entries, quorum.WithPlace(r.entry, r.place(), r.seq))
			if !r.continued {
				c.volume.Append(r.stream, entries, nil)
				entries = nil
			}
		case snapshotRecord:
			c.volume.Snapshot(r.stream, quorum.Snapshot{Place: r.place(), Seq: r.seq, State: r.entry.Payload}.Bytes(), nil)
		case dropRecord:
			c.saved.Drops[r.stream] = tombstone{r.term, r.index, r.seq}
			c.save()
			c.volume.Drop(r.stream, nil)
		}
	}
}

// flush waits until everything queued is durable.
func (c *localCopy) flush(ctx context.Context) error {
	ctx, cancel := c.env.WithTimeout(ctx, volumeTimeout)
	defer cancel()
	result := make(chan error, 1)
	c.volume.Append(quorum.NodeStream, nil, func(_ journal.Seq, err error) { result <- err })
	err, ok := shell.Recv(c.env, result, ctx.Done())
	if !ok {
		return fmt.Errorf("this node's volume is full or too slow to store the control log: %w", ctx.Err())
	}
	if err != nil {
		return fmt.Errorf("%w: %w; repair or replace the disk and restart the node", ErrVolumeFailed, err)
	}
	return nil
}
