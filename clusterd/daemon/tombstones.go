package daemon

import (
	"lockstep/actors/core"
	"lockstep/actors/fetcher"
)

var _ fetcher.TombstoneSettings = (*wiring)(nil)

func (w *wiring) DeleteRetention(id core.TopicID) (ms int64, compacted bool) {
	img := w.cluster.Newest()
	topic, known := img.Topic(id)
	b := w.cluster.Brokers()[0]
	if !known || !b.Compacts(img, topic) {
		return 0, false
	}
	return b.Layers(img, topic).Number("delete.retention.ms"), true
}
