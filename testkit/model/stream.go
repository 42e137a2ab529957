package model

import (
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/partition"
	shipped "lockstep/actors/fetcher"
)

// stream is the fetch stream of a destination leader, around the product's Window.
type stream struct {
	window   shipped.Window
	open     bool
	sent     core.Offset                // where the source continues
	inFlight []partition.AppendMirrored // oldest first
	refused  bool                       // an append was not admitted, and the fetcher has not seen that yet
}

// streaming reports whether b.stream is in use. Each divergence check starts a new one.
func (b *broker) streaming(bounds *Bounds) bool {
	return bounds.Window > 0 && b.fetcher.ready && !b.fetcher.asking
}

func (w *world) enabledStream(i int, id core.ReplicaID, add func(actionKind, int, int, int)) {
	b := w.cl[i].broker(id)
	if !b.streaming(w.bounds) {
		return
	}
	s, mayFail := &b.stream, w.streamFaults < w.bounds.StreamFaults
	addIf := func(enabled bool, kind actionKind) {
		if enabled {
			add(kind, i, int(id), 0)
		}
	}
	addIf(!s.open && s.window.MayFetch(), actOpenStream)
	addIf(s.open && mayFail, actCutStream)
	addIf(len(s.inFlight) > 0, actReceive)
	addIf(len(s.inFlight) > 0 && len(s.inFlight[0].Batches) > 0 && mayFail, actRefuse)
	addIf(s.refused, actSeeRefusal)
	_, news := w.nextResponse(b)
	addIf(s.open && len(s.inFlight) < w.bounds.Window && news, actSend)
}

// nextResponse is what the leader of the adopted source epoch would send, and whether that says anything new.
func (w *world) nextResponse(b *broker) (response partition.AppendMirrored, news bool) {
	hw := b.fetcher.told
	for _, sent := range b.stream.inFlight {
		hw = max(hw, sent.SourceHW)
	}
	for _, from := range w.src().brokers {
		if v := from.view; v.IsLeader && v.Epoch == b.fetcher.epoch {
			response = partition.AppendMirrored{Session: b.session, SourceEpoch: v.Epoch, Batches: from.readable(b.stream.sent), SourceHW: v.HW}
		}
	}
	return response, len(response.Batches) > 0 || response.SourceHW > hw
}

func (w *world) stepStream(kind actionKind, i int, id core.ReplicaID) {
	b := w.edit(i, id)
	s := &b.stream
	durable, received := s.window.Offsets()
	switch kind {
	case actOpenStream:
		if s.open, s.sent = true, received; int(received) > len(b.disk) {
			w.foundIf("R14", "%s fetches from offset %d, but its disk ends at %d", w.cl[i].label(id), received, len(b.disk))
		}
	case actSend:
		response, _ := w.nextResponse(b)
		s.inFlight = append(slices.Clip(s.inFlight), response)
		s.sent += core.Offset(len(response.Batches))
	case actCutStream:
		w.streamFaults++
		s.open, s.sent, s.inFlight = false, 0, nil
	case actSeeRefusal:
		b.fetcher.ready = false
	default:
		response := s.inFlight[0]
		s.inFlight = s.inFlight[1:]
		end := received + core.Offset(len(response.Batches))
		if !s.window.Accepts(end) {
			return
		}
		s.window.Append(end)
		if kind == actRefuse {
			w.streamFaults++
			s.refused = true
			return
		}
		response.Batches = slices.Clone(response.Batches)
		response.SourceHW, _ = shipped.Clamp(response.SourceHW, 0, durable, end)
		b.fetcher.told = max(b.fetcher.told, response.SourceHW)
		w.tell(i, id, response)
	}
}

// streamAnswered takes the partition's reply to an append. Replies from before the last failure or check do not count.
func (w *world) streamAnswered(c *cluster, id core.ReplicaID, e partition.MirrorAnswered) {
	b := w.edit(c.at, id)
	if !b.streaming(w.bounds) {
		return
	}
	if b.fetcher.ready = e.Outcome == partition.MirrorOK; !b.fetcher.ready {
		return
	}
	b.stream.window.Confirm(e.LEO)
	if durable, _ := b.stream.window.Offsets(); int(durable) > len(b.disk) {
		w.foundIf("R5", "%s counts offset %d as durable, but its disk ends at %d", c.label(id), durable, len(b.disk))
	}
}

// checkTracked fails if a partition takes over a source high watermark above its log.
func (w *world) checkTracked(c *cluster, id core.ReplicaID, cmd highwater.Command) {
	if track, ok := cmd.(highwater.TrackSourceHW); ok && w.bounds.Window > 0 && int(track.HW) > len(c.broker(id).live) {
		w.foundIf("R8", "%s tracks source HW %d, but its log ends at %d", c.label(id), track.HW, len(c.broker(id).live))
	}
}
