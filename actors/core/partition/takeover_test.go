package partition

import (
	"testing"

	"lockstep/actors/core"
	"lockstep/protocol/batch"
)

func TestFollowerEndsMirroringAtItsLeadersReset(t *testing.T) {
	b := mirrored(t, 6, 7).do(Follow{Epoch: 1024, Leader: 2})
	b.do(Aligned{From: 2, Epoch: 1024, LastEpoch: 7, LEO: 2, Tail: 2, Adopted: core.NoEpoch, Under: core.NoEpoch})
	push := func(offset int64, epoch int32) {
		b.do(Replicate{From: 2, Epoch: 1024, Adopted: core.NoEpoch, Batches: []batch.Batch{batch.MirrorPidReset(1, batch.KeepNothing).Stamped(offset, epoch)}})
	}
	if push(2, 7); !b.s.mirroring {
		t.Fatal("the source's own reset ended mirroring")
	}
	push(3, 1024)
	s := b.restarted().s
	if epoch, end, fenced := LastMirrorEpoch(s); s.mirroring || !fenced || epoch != 7 || end != 3 {
		t.Errorf("mirroring %t, fenced %t in epoch %d at %d; want a fence in epoch 7 at 3", s.mirroring, fenced, epoch, end)
	}
}

func TestResetOfAnEarlierStopIsNotReused(t *testing.T) {
	b := mirrored(t, 6, 7)
	for _, epoch := range []core.LeaderEpoch{1024, 2048} {
		b.do(Lead{Epoch: epoch, Role: Stopping, Session: 1, Replicas: []core.ReplicaID{1, 2}})
		b.do(WritePidReset{Ref: 1, MinEpoch: epoch}).do(WritePidReset{Ref: 2, MinEpoch: epoch})
	}
	if b.s.leo != 4 {
		t.Errorf("two stops wrote %d resets", b.s.leo-2)
	}
}
