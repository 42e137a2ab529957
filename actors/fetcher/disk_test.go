package fetcher

import (
	"testing"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/perr"
)

func TestAFullDiskAtHomeIsReportedAndTriedAgain(t *testing.T) { // R11
	r, l := mirroring(t, 5, mirror.FetchSync)
	r.home.change(func() { l.unsaved = 2 })
	r.peer.change(func() { r.peer.logs[0].cut(0, 2) })
	awaitTold(r, "the reason is reported", func(c mirror.ReportFailure) bool {
		return c.Code == perr.KafkaStorageError && c.Text == "no space left on device"
	})
	r.home.await(t, "there is room again, and the cut happens", func() bool { return l.end() == 0 && l.adopted == 2 })
	r.peer.produce(0, 3, false)
	r.upTo(0, 3)
}
