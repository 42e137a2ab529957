package daemon

import (
	"strings"

	"lockstep/actors/core"
	"lockstep/actors/fetcher"
)

var _ fetcher.TombstoneSettings = (*wiring)(nil)

func (w *wiring) DeleteRetention(id core.TopicID) (ms int64, compacted bool) {
	img := w.cluster.Newest()
	topic, known := img.Topic(id)
	if !known {
		return 0, false
	}
	settings := w.cluster.Brokers()[0].Layers(img, topic)
	return settings.Number("delete.retention.ms"), strings.Contains(settings.Effective("cleanup.policy"), "compact")
}
