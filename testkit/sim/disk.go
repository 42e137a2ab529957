package sim

import (
	"bytes"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sort"

	"lockstep/actors/core"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/journal/quarantine"
	"lockstep/protocol/batch"
)

// disk models one commit log. One sync is under way at a time, and takes what was queued during the one before.
type disk struct {
	world      *world
	random     *rand.Rand
	content    *memory.Journal // what is synced
	streams    map[journal.Stream]*diskStream
	volume     *volume
	order      []written // what is not synced yet, oldest first
	flying     int       // how many of those are being written
	flyingFrom int64
	slow       int64 // until then syncs take long
	wiped      bool  // it was replaced by an empty one, and the controller does not know yet
	hung, full bool
	life       int // counts crashes, which cancel the sync under way

	keepsHistory bool
	history      []written // all that is synced, for rollbacks
	rolledBack   bool
	predatesWipe bool
	replacements byte
	startedWith  byte // replacements, when its process last started in full
}

// written is one call of a journal, which becomes durable as a whole or not at all.
type written struct {
	stream  *diskStream
	entries []core.Entry
	seq     journal.Seq
	at      int64
	apply   func(journal.Journal)
	done    journal.Done
}

func (one written) complete(seq journal.Seq, err error) {
	if one.done != nil {
		one.done(seq, err)
	}
}

// diskStream is the oracles' index of one stream.
type diskStream struct {
	synced  journal.Seq
	start   core.Offset   // of the log on disk
	batches []batch.Batch // including those that are not synced
	disk    []batch.Batch // those that survive a crash
}

var errDisk = errors.New("input/output error")

func newDisk(w *world, name string) *disk {
	d := &disk{world: w, random: stream(w.seed, "disk/%s", name)}
	d.format()
	return d
}

func (d *disk) format() {
	d.content, d.streams = memory.New(memory.Options{Manual: true}), map[journal.Stream]*diskStream{}
}

func (d *disk) stream(name journal.Stream) *diskStream {
	if d.streams[name] == nil {
		d.streams[name] = &diskStream{}
	}
	return d.streams[name]
}

// MayHold implements journal.MayHold.
func (v *volume) MayHold(name journal.Stream) bool { return v.disk.streams[name] != nil }

func (d *disk) write(one written) {
	for _, e := range one.entries {
		one.stream.batches = index(one.stream.batches, e)
	}
	d.order = append(d.order, one)
	d.sync()
}

// quarantine stands in for a quarantine file. While there are faults, one in ten cannot be written, but
// at most two in a row: a disk that stays full is a fault of its own.
func (s *site) quarantine(_ string, _ quarantine.Note, write func(io.Writer) error) (path string, err error) {
	if s.proc.random.IntN(10) == 0 && !s.world.healed && s.failedQuarantines < 2 {
		s.failedQuarantines++
		return "", errors.New("no space left on device")
	}
	s.failedQuarantines = 0
	var file bytes.Buffer
	if err := write(&file); err != nil {
		return "", err
	}
	s.quarantined = append(s.quarantined, parseBatches(file.Bytes())...)
	s.world.cover(coverQuarantine)
	return "simulated", nil
}

// sync begins a group, unless one is under way.
func (d *disk) sync() {
	if d.flying > 0 || len(d.order) == 0 {
		return
	}
	d.flying, d.flyingFrom = len(d.order), d.world.now
	life := d.life
	var end func()
	end = func() {
		if d.life == life && d.hung {
			d.world.after(200*ms, end)
		} else if d.life == life {
			d.synced()
		}
	}
	d.world.after(d.latency(), end)
}

// latency of one sync has a heavy tail: one in a hundred takes a hundred times the median.
func (d *disk) latency() int64 {
	l := within(d.random, 200*us, 2*ms)
	switch d.random.IntN(200) {
	case 0:
		l = within(d.random, 20*ms, 400*ms)
	case 1, 2, 3:
		l = within(d.random, 2*ms, 30*ms)
	}
	if d.slow > d.world.now {
		l = l*20 + within(d.random, 50*ms, 2*sec)
	}
	return l
}

func (d *disk) synced() {
	group := d.order[:d.flying]
	d.order, d.flying = d.order[d.flying:], 0
	d.persist(group)
	d.sync()
	for _, one := range group {
		one.complete(one.seq, nil)
	}
	d.volume.host.poll()
}

func (d *disk) persist(group []written) {
	if d.keepsHistory {
		d.history = append(d.history, group...)
	}
	for _, one := range group {
		one.apply(d.content)
		one.stream.synced = one.seq
		for _, e := range one.entries {
			if one.stream.disk = index(one.stream.disk, e); e.Op == core.IndexTrim || e.Op == core.IndexTruncate && len(one.stream.disk) == 0 {
				one.stream.start = e.Base
			}
		}
	}
	d.content.Sync()
}

// rollBack undoes the writes since an instant.
func (d *disk) rollBack(to int64) {
	d.restore(slices.DeleteFunc(d.history, func(one written) bool { return one.at >= to }))
}

// restore replaces the content with what some writes leave on an empty disk.
func (d *disk) restore(kept []written) {
	d.content, d.history = memory.New(memory.Options{Manual: true}), nil
	for _, s := range d.streams {
		*s = diskStream{}
	}
	d.persist(kept)
	for _, s := range d.streams {
		s.batches = slices.Clip(s.disk)
	}
}

// index applies one entry to a list of batches. Lists that were handed out keep what they had.
func index(list []batch.Batch, e core.Entry) []batch.Batch {
	switch e.Op {
	case core.IndexAdd:
		return append(list, parseBatches(e.Payload)...)
	case core.IndexReplace:
		return slices.Concat(list[:find(list, e.Base)], parseBatches(e.Payload), list[find(list, e.Last+1):])
	case core.IndexTruncate:
		return slices.Clip(list[:find(list, e.Base)])
	case core.IndexTrim:
		return list[find(list, e.Base):]
	default:
		return list
	}
}

// crash is the end of the process that had the disk open: of what was being written a prefix is there, in
// the order of the commit log over all streams; what was only queued is not.
func (d *disk) crash() {
	kept := 0
	if d.flying > 0 {
		kept = d.random.IntN(d.flying + 1)
	}
	d.persist(d.order[:kept])
	for _, one := range d.order[kept:] {
		one.stream.batches = slices.Clip(one.stream.disk)
	}
	d.order, d.flying = nil, 0
	d.life++
}

// fail is a failed write or sync: the process loses the volume until it opens it again.
func (d *disk) fail() {
	order := d.order
	d.crash()
	d.volume.err = errDisk
	for _, one := range order {
		one.complete(0, errDisk)
	}
	d.volume.host.poll()
}

// find is the index of the first batch that ends at or above an offset.
func find(list []batch.Batch, from core.Offset) int {
	return sort.Search(len(list), func(i int) bool { return core.Offset(list[i].LastOffset()) >= from })
}

// logEnd is the offset after the last batch, or 0.
func logEnd(list []batch.Batch) core.Offset {
	if len(list) == 0 {
		return 0
	}
	return core.Offset(list[len(list)-1].LastOffset()) + 1
}
