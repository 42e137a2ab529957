// Package fetcher is the destination's side of the data plane: it reads mirrored topics from the brokers
// of a source cluster over the Kafka protocol, and hands what it read to the replicas that lead here.
//
// It decides nothing that safety rests on. Every answer is handed over with the session and the source
// epoch it was asked in, and the partition actor appends it only if both are current (R3). What fetchers
// learn (progress, evidence, failures) goes to the mirror's actor as commands.
package fetcher

import (
	"context"
	"log/slog"
	"sync"
	"sync/atomic"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/internal/throttle"
	"lockstep/actors/shell"
	"lockstep/protocol/properties"
)

// Options say what fetchers read for and whom they tell.
type Options struct {
	Destination Destination
	Links       Links // nil: nobody; floors then travel in fetches only
	Log         *slog.Logger
	// ThrottledRate is mirror.replication.throttled.rate: bytes per second that each broker of this cluster may read for
	// the partitions it leads, over all mirrors; 0: unlimited. A mirror may have a rate of its own, for all it reads.
	ThrottledRate int64
	// Secrets say where the settings of mirrors may point for passwords and keys; nil: anywhere.
	Secrets *properties.Places
	// Env runs the fetchers; the zero value is the real process.
	Env shell.Env
	// Node is this process's id in a multi-node site, or 0. With it, Destination must be an ImageSource.
	Node core.ReplicaID
	// Run may be nil. Mirrors then act without asking their source for admission.
	Run RunSource
}

// RunSource identifies this running copy of the site.
type RunSource interface {
	// RunID is zero while the run is unknown. While supported is false, mirrors do not ask for admission.
	RunID() (run core.Incarnation, supported bool)
	// Met reports whether this process has been connected to another one, which is then part of the same copy.
	Met(process core.Incarnation) bool
}

// Fetchers runs the fetchers of every mirror of one destination cluster. Its methods never block, except
// Close.
type Fetchers struct {
	options  Options
	share    share
	sender   [16]byte // of this process: tells its reports from those of an earlier one
	count    counters
	health   health
	carriers atomic.Pointer[[]*fetcher] // those whose streams have to carry floors; replaced under mu
	ctx      context.Context
	stop     context.CancelFunc

	syncActiveUntil atomic.Int64 // mono ns until which backlogs yield to sync records
	reportsLostAt   atomic.Int64 // mono ns

	addresses *addressBook

	mu        sync.Mutex
	closed    bool
	mirrors   map[core.MirrorName]*mirrorRun
	watches   map[core.MirrorName]mirror.WatchSource
	throttles map[core.ReplicaID]*throttle.Bucket
	connect   pace
	ending    shell.Group
}

// New starts nothing yet.
func New(o Options) *Fetchers {
	if o.Links == nil {
		o.Links = noLinks{}
	}
	ctx, stop := context.WithCancel(context.Background())
	f := &Fetchers{options: o, share: shareOf(o.Node), ctx: ctx, stop: stop, mirrors: map[core.MirrorName]*mirrorRun{},
		watches: map[core.MirrorName]mirror.WatchSource{},
		connect: connectPace, throttles: map[core.ReplicaID]*throttle.Bucket{}, addresses: newAddressBook(), sender: o.Env.RandomID()}
	f.carriers.Store(new([]*fetcher))
	return f
}

// Fetch replaces what is fetched for one topic.
func (f *Fetchers) Fetch(t mirror.FetchTopic) {
	f.tell(t.Mirror, t.Config, t, t.Mode == mirror.FetchOff && !t.Unfetched)
}

// Watch replaces which topics of the source are looked for.
func (f *Fetchers) Watch(w mirror.WatchSource) {
	f.mu.Lock()
	f.watches[w.Mirror] = w
	f.mu.Unlock()
	f.tell(w.Mirror, w.Config, w, len(w.Include) == 0 && !w.Unconfirmed)
}

// Refresh reads the metadata of a mirror's source before its time.
func (f *Fetchers) Refresh(name core.MirrorName) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if r := f.mirrors[name]; r != nil && !f.closed {
		r.refresh()
	}
}

// tell hands a message to the mirror's goroutine, which is started by the first message that wants
// something. It ends with Close: an idle mirror costs one sleeping goroutine.
func (f *Fetchers) tell(name core.MirrorName, config map[string]string, m any, off bool) {
	f.mu.Lock()
	defer f.mu.Unlock()
	if f.closed {
		return
	}
	r, ok := f.mirrors[name]
	if !ok {
		if off {
			return
		}
		r = newMirrorRun(f, name)
		f.mirrors[name] = r
		f.ending.Go(f.options.Env, r.run)
	}
	r.inbox.put(configured{config})
	r.inbox.put(m)
}

// run returns nil if the mirror has never wanted anything.
func (f *Fetchers) run(name core.MirrorName) *mirrorRun {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.mirrors[name]
}

func (f *Fetchers) parseConfig(settings map[string]string) (Config, error) {
	c, err := ParseConfig(settings, f.options.Secrets)
	c.Env = f.options.Env
	return c, err
}

// Counts may be called from any goroutine.
func (f *Fetchers) Counts() Counts { return f.count.snapshot() }

// Close ends every fetcher and waits for all of them.
func (f *Fetchers) Close() {
	f.mu.Lock()
	f.closed = true
	f.mu.Unlock()
	f.stop()
	f.ending.Wait(f.options.Env)
}

// noLinks stands in where there is no bus.
type noLinks struct{}

func (noLinks) Source(core.MirrorName, core.ClusterID, string)                 {}
func (noLinks) Placed(core.MirrorName, core.PartitionID, core.ReplicaID, bool) {}
func (noLinks) Forget(core.MirrorName, core.TopicID)                           {}
func (noLinks) Connected(core.MirrorName) bool                                 { return false }
