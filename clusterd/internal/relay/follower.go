package relay

import (
	"lockstep/actors/broker"
	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/shell"
)

func (r *Relay) followOrders(reconnected <-chan struct{}) {
	f := newFollower(r.env, r.fetchers)
	for {
		received, err := askController(r, r.polls, poll{Term: f.term, After: f.sequence, LinksDown: r.linksDown()}, reconnected)
		if err == nil {
			r.clock.observe(received.Term, received.Mono, r.cluster.Now().Mono)
			if received.Term != f.term {
				r.fetchers.ReportsLost()
			}
			t := r.currentTerm()
			f.apply(received, t != nil && t.id == received.Term)
			f.dropEnded(r.cluster.Newest())
		}
		if r.currentTerm() == nil {
			f.stopDiscovery()
		}
		if !r.pause(err) {
			return
		}
	}
}

func (r *Relay) linksDown() map[core.MirrorName]string {
	down := map[core.MirrorName]string{}
	for name, link := range r.bus.Links() {
		if link.Err != nil {
			down[name] = link.Err.Error()
		}
	}
	return down
}

// follower passes orders to a node's fetchers.
type follower struct {
	env      shell.Env
	fetchers broker.Fetchers
	term     termID
	sequence int64

	fetching    map[core.TopicID]fetched
	configs     map[core.MirrorName]map[string]string // the newest; any order reconfigures its mirror
	discovering map[core.MirrorName]bool
}

type fetched struct {
	mirror core.MirrorName
	term   termID // of the order
}

func newFollower(env shell.Env, fetchers broker.Fetchers) *follower {
	return &follower{env: env, fetchers: fetchers, fetching: map[core.TopicID]fetched{},
		configs: map[core.MirrorName]map[string]string{}, discovering: map[core.MirrorName]bool{}}
}

// apply gives patterns only to the controller's fetchers: the source accepts one registration of them per mirror.
func (f *follower) apply(received orders, isController bool) {
	if received.Term != f.term {
		f.term, f.sequence = received.Term, 0
	}
	for _, o := range received.List {
		f.sequence = o.Sequence
		if o.Fetch != nil {
			f.fetch(*o.Fetch)
			continue
		}
		w := *o.Watch
		if f.configs[w.Mirror] = w.Config; isController {
			f.discovering[w.Mirror] = true
		} else {
			w = mirror.WatchSource{Mirror: w.Mirror, Config: w.Config}
		}
		f.fetchers.Watch(w)
	}
}

func (f *follower) fetch(t mirror.FetchTopic) {
	switch before, known := f.fetching[t.Topic]; {
	case t.Mode != mirror.FetchOff:
		if known && before.mirror != t.Mirror {
			f.stop(before.mirror, t.Topic)
		}
		f.fetching[t.Topic] = fetched{t.Mirror, f.term}
	case before.mirror == t.Mirror:
		delete(f.fetching, t.Topic)
	}
	f.configs[t.Mirror] = t.Config
	f.fetchers.Fetch(t)
}

func (f *follower) stop(name core.MirrorName, topic core.TopicID) {
	f.fetch(mirror.FetchTopic{Mirror: name, Config: f.configs[name], Topic: topic, Mode: mirror.FetchOff})
}

// dropEnded stops fetching the topics that were deleted in a term that this node missed. No later term mentions them.
func (f *follower) dropEnded(img *image.Image) {
	for topic, t := range shell.Entries(f.env, f.fetching) {
		if t.term != f.term && img.Mirrors[topic].Mirror != t.mirror {
			f.stop(t.mirror, topic)
		}
	}
}

func (f *follower) stopDiscovery() {
	for name := range shell.Entries(f.env, f.discovering) {
		f.fetchers.Watch(mirror.WatchSource{Mirror: name, Config: f.configs[name]})
	}
	clear(f.discovering)
}
