package daemon

import (
	"lockstep/actors/broker"
	"lockstep/actors/core/image"
	"lockstep/actors/fetcher"
)

var (
	_ fetcher.ImageSource = (*wiring)(nil)
	_ broker.FloorWatcher = (*fetcher.Fetchers)(nil)
)

func (w *wiring) Image() *image.Image { return w.cluster.Newest() }
