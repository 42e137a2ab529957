package sim

import (
	"time"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/memory"
)

// volume is a disk as one process has opened it. Reads go to the synced content.
type volume struct {
	*memory.Journal
	disk *disk
	host *host
	next map[journal.Stream]journal.Seq
	err  error
}

func (d *disk) open(h *host) *volume {
	d.crash()
	d.volume = &volume{Journal: d.content, disk: d, host: h, next: map[journal.Stream]journal.Seq{}}
	for name, s := range d.streams {
		d.volume.next[name] = s.synced
	}
	return d.volume
}

func (v *volume) Append(name journal.Stream, entries []core.Entry, done journal.Done) journal.Seq {
	return v.write(name, len(entries), written{entries: entries, done: done, apply: func(j journal.Journal) { j.Append(name, entries, nil) }})
}

func (v *volume) Snapshot(name journal.Stream, state []byte, done journal.Done) {
	v.write(name, 0, written{done: done, apply: func(j journal.Journal) { j.Snapshot(name, state, nil) }})
}

func (v *volume) Drop(name journal.Stream, done journal.Done) {
	v.write(name, 1, written{entries: []core.Entry{{Op: core.IndexTruncate}}, done: done, apply: func(j journal.Journal) { j.Drop(name, nil) }})
}

func (v *volume) write(name journal.Stream, sequences int, one written) journal.Seq {
	v.next[name] += journal.Seq(sequences)
	one.stream, one.seq, one.at = v.disk.stream(name), v.next[name], v.disk.world.now
	if v.err != nil {
		v.host.Go(func() { one.complete(0, v.err) })
	} else {
		v.disk.write(one)
	}
	return one.seq
}

func (v *volume) Err() error { return v.err }

func (v *volume) Admit() error {
	if v.err == nil && v.disk.full {
		return journal.ErrFull
	}
	return v.err
}

func (v *volume) WriteWait() time.Duration {
	if v.disk.flying == 0 {
		return 0
	}
	return time.Duration(v.disk.world.now - v.disk.flyingFrom)
}
