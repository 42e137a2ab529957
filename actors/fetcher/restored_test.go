package fetcher

import (
	"math"
	"slices"
	"strings"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/standing"
)

// A source that was restored from an older copy counts its epochs again: under the same numbers, and as long as before, it
// has other records. The record where the common history ends says so.
func TestARestoredSourceIsKnownByItsRecords(t *testing.T) { // R11
	r, l := mirroring(t, 5, mirror.FetchSync)
	adopted := func(session core.MirrorSession, differs bool) {
		t.Helper()
		r.home.change(func() { l.session = session })
		r.mirror(session, mirror.FetchSync)
		r.peer.awaitFetch(func(q peerFetch) bool { return q.Probe && q.Compare == 4 })
		r.home.await(t, "a divergence check of the session", func() bool {
			for _, a := range l.adopts {
				if a.Session == session && a.OfLEO == 5 {
					return a.Differs == differs
				}
			}
			return false
		})
	}
	adopted(2, false)
	r.peer.change(func() {
		log := r.peer.logs[0]
		log.cut(0, log.epoch)
		log.append(2)
		log.append(3)
	})
	adopted(3, true)
}

func TestEqualBatchOfAnotherEpochIsAnotherRecord(t *testing.T) { // R11
	q := question{epochs: []partition.EpochStart{{Epoch: 4}, {Epoch: 5, Start: 3}}}
	for theirs, want := range map[int32]bool{-1: true, 4: false, 5: true} {
		if got := q.sameBatch(3, 77, &messages.FetchResponsePartition{ComparedCrc: 77, ComparedEpoch: theirs}); got != want {
			t.Errorf("the source states epoch %d: the batch is the same: %t", theirs, got)
		}
	}
}

func TestRetriedBatchDoesNotHideARestore(t *testing.T) { // R11
	for _, restored := range []bool{false, true} {
		r, l := mirroring(t, 1, mirror.FetchAsync)
		r.peer.produce(0, 4, true)
		r.upTo(0, 5)
		r.mirror(1, mirror.FetchOff)
		r.home.change(func() { l.session = 2 })
		r.peer.change(func() {
			r.peer.script = func(q peerFetch, p *messages.FetchResponsePartition) {
				if p.MayReuseEpochs = true; restored && q.Compare == 0 {
					p.ComparedCrc++
				}
			}
		})
		r.mirror(2, mirror.FetchAsync)
		if first := r.firstAdoption(l, 2); first.Differs != restored || first.Matched != 0 {
			t.Errorf("restored %v: %+v", restored, first)
		}
	}
}

func TestRejoinComparesEpochStartsOfACompactedLog(t *testing.T) { // C14
	for _, restored := range []bool{false, true} {
		r := newRig(t, 1, nil)
		l, source := r.home.add(r.id(0), 1), r.peer.logs[0]
		r.peer.change(func() {
			source.append(2)
			source.epoch++
			source.append(3)
		})
		r.peer.produce(0, 3, true)
		r.mirror(1, mirror.FetchAsync)
		r.upTo(0, 8)
		r.mirror(1, mirror.FetchOff)
		r.home.change(func() { l.session = 2 })
		var epoch core.LeaderEpoch
		r.peer.change(func() {
			if epoch = source.epoch; restored { // the source began that epoch at offset 5
				source.cut(2, epoch-1)
				source.append(3)
				source.epoch = epoch
				source.append(3)
			}
			r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) { p.ComparedCrc = -1 }
		})
		r.fetchers.Fetch(mirror.FetchTopic{Mirror: "dr", Config: r.config, Topic: r.peer.topic, Name: r.peer.name, Partitions: 1, Session: 2, Mode: mirror.FetchAsync,
			Rejoins: []mirror.RejoinRecord{{Session: 2, Epoch: epoch, End: 8, MaxLEO: 8}}})
		if first := r.firstAdoption(l, 2); first.Differs != restored {
			t.Errorf("restored %v: %+v", restored, first)
		}
	}
}

func TestRejoinOfARestoredWriterComparesACompactedLog(t *testing.T) { // C14
	for maxLEO, compares := range map[core.Offset]bool{5: true, math.MaxInt64: false} {
		r, l := mirroring(t, 5, mirror.FetchAsync)
		r.mirror(1, mirror.FetchOff)
		r.home.change(func() { l.session = 2 })
		r.peer.change(func() {
			r.peer.logs[0].append(3) // this site had written them before its restore
			r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) { p.ComparedCrc = -1 }
		})
		r.fetchers.Fetch(mirror.FetchTopic{Mirror: "dr", Config: r.config, Topic: r.peer.topic, Name: r.peer.name, Partitions: 1, Session: 2, Mode: mirror.FetchAsync,
			Rejoins: []mirror.RejoinRecord{{Session: 2, Epoch: r.peer.logs[0].epoch, End: 5, MaxLEO: maxLEO}}})
		if first := r.firstAdoption(l, 2); first.Compared != compares {
			t.Errorf("limit %d: %+v", maxLEO, first)
		}
	}
}

func TestRejoinDoubtsACompactedLogIfAnotherShowsARestore(t *testing.T) { // C14
	for _, restored := range []bool{false, true} {
		r := newRig(t, 2, nil)
		logs := []*homeLog{r.home.add(r.id(0), 1), r.home.add(r.id(1), 1)}
		r.peer.produce(0, 5, true)
		r.peer.produce(1, 5, true)
		r.mirror(1, mirror.FetchAsync)
		r.upTo(0, 5)
		r.upTo(1, 5)
		r.mirror(1, mirror.FetchOff)
		r.home.change(func() { logs[0].session, logs[1].session = 2, 2 })
		r.peer.change(func() {
			r.peer.script = func(q peerFetch, p *messages.FetchResponsePartition) {
				if q.Partition == 0 {
					p.ComparedCrc = -1
				} else if restored {
					p.ComparedCrc++
				}
			}
		})
		rejoin := mirror.RejoinRecord{Session: 2, Epoch: r.peer.logs[0].epoch, End: 5, MaxLEO: 5}
		r.fetchers.Fetch(mirror.FetchTopic{Mirror: "dr", Config: r.config, Topic: r.peer.topic, Name: r.peer.name, Partitions: 2, Session: 2, Mode: mirror.FetchAsync,
			Rejoins: []mirror.RejoinRecord{rejoin, rejoin}})
		if first := r.firstAdoption(logs[0], 2); first.Compared != restored {
			t.Errorf("restored %v: %+v", restored, first)
		}
	}
}

func (r *rig) firstAdoption(l *homeLog, session core.MirrorSession) (first partition.AdoptSource) {
	r.home.await(r.T, "the comparison of the rejoin", func() bool {
		at := slices.IndexFunc(l.adopts, func(a partition.AdoptSource) bool { return a.Session == session })
		if at >= 0 {
			first = l.adopts[at]
		}
		return at >= 0
	})
	return first
}

func TestRejoinIgnoresSettingsOfARecreatedTopic(t *testing.T) { // F34
	r, l := mirroring(t, 5, mirror.FetchAsync)
	r.mirror(1, mirror.FetchOff)
	r.home.change(func() { l.session = 2 })
	rejoin := mirror.FetchTopic{Mirror: "dr", Config: r.config, Topic: r.peer.topic, Name: r.peer.name, Partitions: 1, Session: 2, Mode: mirror.FetchAsync,
		Rejoins: []mirror.RejoinRecord{{Session: 2, Epoch: 1, End: 5, MaxLEO: 5}}}
	r.peer.change(func() { r.peer.onCompactionRequest = func() { r.peer.topic = core.TopicID{8} } })
	r.fetchers.Fetch(rejoin)
	adopted := false
	r.home.await(t, "the end of the divergence check", func() bool {
		adopted = slices.ContainsFunc(l.adopts, func(a partition.AdoptSource) bool { return a.Session == 2 })
		// Later checks find the partition missing, which may be the only failure that is reported.
		return adopted || toldOf(r.home, func(c mirror.ReportFailure) bool { return c.Code == perr.UnknownTopicId || c.Text == unanswered })
	})
	if adopted {
		t.Error("the copy was judged by the settings of another topic")
	}
}

// Another topic may have the name by the time of a divergence check. What it answers under the name says nothing of ours.
func TestAnswersOfATopicMadeAgainUnderTheNameAreNotAdopted(t *testing.T) { // F34
	r, l := mirroring(t, 5, mirror.FetchSync)
	r.peer.change(func() {
		log := r.peer.logs[0]
		log.cut(0, log.epoch)
		r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) { p.ErrorCode = int16(perr.UnknownTopicId) }
	})
	r.home.change(func() { l.session = 2 })
	probes := 0
	r.mirror(2, mirror.FetchSync)
	r.peer.awaitFetch(func(q peerFetch) bool {
		if q.Probe {
			probes++
		}
		return probes >= 3 // the first one is of session 1; the answer before the last one is dealt with
	})
	r.home.change(func() {
		for _, a := range l.adopts {
			if a.Session == 2 {
				t.Errorf("asked to adopt %+v", a)
			}
		}
	})
}

// The first broker that is asked after a restart of ours has not heard of the newest election: what it says is waited out, and
// a log that was mirrored under the newer epoch is not compared with it. A source that keeps to the lower epoch was restored.
func TestMetadataThatLagsAfterARestartIsWaitedOut(t *testing.T) { // R3
	r := newRig(t, 1, nil)
	l := r.home.add(r.id(0), 1)
	r.home.change(func() { l.adopted = 4 })
	r.peer.change(func() { r.peer.logs[0].epoch = 3 })
	r.mirror(1, mirror.FetchSync)
	awaitTold(r, "a report that an older epoch is stated", func(f mirror.ReportFailure) bool {
		return f.Code == perr.FencedLeaderEpoch && strings.Contains(f.Text, "epoch 3") && strings.Contains(f.Text, "epoch 4")
	})
	r.home.change(func() {
		for _, a := range l.adopts {
			t.Errorf("asked to adopt %+v", a)
		}
	})
	r.peer.change(func() { r.peer.logs[0].epoch = 4 })
	r.peer.produce(0, 3, true)
	r.upTo(0, 3)

	since := time.Now().Add(-lowerAfter)
	f := &fetcher{}
	view := partition.View{Mirroring: true, Adopted: 4}
	if f.waitsForNewer(newCursor(assignment{SourceEpoch: 3, Since: since}), view, since.Add(lowerAfter)) {
		t.Error("a source that stated a lower epoch all the time is waited for still")
	}
}

// The source is restored while the mirror cannot hear it, and comes back under the epoch that is adopted, with more than the
// mirror has. Neither its records nor its silence is used before they were compared, and no floor that was stated to the
// run before is sent to it.
func TestAnotherRunOfTheSourceIsCheckedFirst(t *testing.T) { // R3
	for name, more := range map[string]int{"with records beyond ours": 2, "as long as ours": 0} {
		t.Run(name, func(t *testing.T) {
			r := newRig(t, 1, nil)
			r.config["metadata.refresh.interval.ms"] = "60000"
			l := r.home.add(r.id(0), 1)
			r.peer.change(func() { r.peer.logs[0].source = core.Incarnation{1} })
			r.peer.produce(0, 5, true)
			r.home.change(func() {
				l.floor = &highwater.PublishFloor{Mirror: "dr", Epoch: 9, SourceEpoch: 1, SourceIncarnation: core.Incarnation{1}, Floor: 5, ISRSize: 2, MinISR: 2, DestEpoch: 20, Seq: 1}
			})
			r.mirror(1, mirror.FetchSync)
			r.upTo(0, 5)
			r.peer.awaitFetch(func(q peerFetch) bool {
				return len(q.Floors) == 1 && q.Floors[0].Floor == 5 && q.Floors[0].SourceIncarnation == core.Incarnation{1}
			})
			r.peer.change(func() {
				log := r.peer.logs[0]
				log.cut(0, log.epoch)
				log.source = core.Incarnation{2}
				for n := 5 + more; n > 0; n-- {
					log.append(1)
				}
				log.hw = log.end()
			})
			r.home.await(t, "a check against the run that answers", func() bool {
				last := l.adopts[len(l.adopts)-1]
				return last.SourceIncarnation == core.Incarnation{2} && last.SourceEpoch == 1 && last.OfLEO == 5 && last.Differs
			})
			r.home.change(func() {
				if l.adopts[0].SourceIncarnation != (core.Incarnation{1}) {
					t.Errorf("adopted %+v at first", l.adopts[0])
				}
			})
			r.peer.awaitFetch(func(q peerFetch) bool {
				return len(q.Floors) == 1 && q.Floors[0].SourceIncarnation == core.Incarnation{2} && q.Floors[0].Floor < 0
			})
		})
	}
}

func TestSourceThatCopiesThisSiteIsFollowedOnlyIfItHasMore(t *testing.T) { // C11
	for name, c := range map[string]struct {
		ofThisSite, follows bool
		end                 int64
	}{
		"a cycle":                {ofThisSite: true, end: 5},
		"a cycle, shorter there": {ofThisSite: true, end: 0},
		"a cycle, longer there":  {ofThisSite: true, end: 6, follows: true},
		"a chain":                {end: 5, follows: true},
	} {
		t.Run(name, func(t *testing.T) {
			r, l := mirroring(t, 5, mirror.FetchAsync)
			r.mirror(1, mirror.FetchOff)
			r.home.change(func() { l.session = 2 })
			r.peer.change(func() {
				if r.peer.copiesFrom = "third"; c.ofThisSite {
					r.peer.copiesFrom = string(r.home.ID())
				}
				r.peer.script = func(_ peerFetch, p *messages.FetchResponsePartition) { p.CopyEnd = c.end }
			})
			r.peer.dropConnections() // only a new one learns that the peer lists its mirrors
			r.mirror(2, mirror.FetchAsync)
			adopted := false
			r.home.await(t, "the end of the divergence check", func() bool {
				adopted = slices.ContainsFunc(l.adopts, func(a partition.AdoptSource) bool { return a.Session == 2 })
				return adopted || toldOf(r.home, func(f mirror.ReportFailure) bool { return f.Text == standing.CopiedBothWays })
			})
			if adopted != c.follows {
				t.Errorf("the source was adopted: %t", adopted)
			}
		})
	}
}
