package evidence

import (
	"context"
	"log/slog"
	"sync"
	"time"

	"lockstep/actors/core/image"
	"lockstep/journal"
	"lockstep/journal/audit"
	"lockstep/journal/volume"
)

// failoverPause delays the index of a segment that a failover has filled. With small entries it takes a second of CPU.
const failoverPause = 10 * time.Second

// Keeper indexes sealed segments, folds ledgers and applies retention, in the background.
type Keeper struct {
	Retention
	Interval time.Duration
	Recorder *Recorder
	Controls func() bool // this process writes the control log
	Image    func() *image.Image
	Dirs     []string                // by broker; nil if the logs are not plain files
	Volumes  func() []*volume.Volume // by broker; nil for a lost one
	Sealed   <-chan struct{}         // signalled when a volume begins a segment
	Log      *slog.Logger
}

// Start returns a function that stops the keeper and waits for it.
func (k Keeper) Start() (stop func()) {
	k.Recorder.SetRetention(k.AuditMs)
	ctx, cancel := context.WithCancel(context.Background())
	var running sync.WaitGroup
	running.Go(func() { k.index(ctx) })
	running.Go(func() { k.retain(ctx) })
	return func() { cancel(); running.Wait() }
}

func (k Keeper) index(ctx context.Context) {
	next := make([]uint64, len(k.Dirs))
	for ctx.Err() == nil {
		for i, v := range k.Volumes()[:len(k.Dirs)] {
			if v == nil || v.Admit() != nil {
				continue
			}
			var err error
			if next[i], err = audit.WriteIndexes(ctx, k.Dirs[i], next[i]); err != nil {
				k.Log.Warn("cannot index a segment; audits will scan it", "dir", k.Dirs[i], "err", err)
			}
		}
		select {
		case <-k.Sealed:
		case <-ctx.Done():
		}
		if k.Image().TakingOver() {
			select {
			case <-time.After(failoverPause):
			case <-ctx.Done():
			}
		}
	}
}

func (k Keeper) retain(ctx context.Context) {
	ticker := time.NewTicker(k.Interval)
	defer ticker.Stop()
	all := make([]ledgers, len(k.Volumes()))
	for {
		select {
		case <-ticker.C:
		case <-ctx.Done():
			return
		}
		for i, v := range k.Volumes() {
			if all[i].Volume != v {
				all[i] = ledgers{v, k.Retention, map[journal.Stream]visit{}}
			}
			if v == nil || v.Err() != nil {
				continue
			}
			// The topics are listed after the ledgers, so that a new topic is not taken for a deleted one.
			topics := sync.OnceValue(k.topicIDs)
			if err := all[i].pass(ctx, time.Now().UnixMilli(), func(id string) bool { return topics()[id] }); err != nil {
				k.Log.Warn("cannot fold a ledger; its entries are kept", "broker", i+1, "err", err)
			}
		}
		if !k.Controls() {
			continue
		}
		if err := k.Recorder.Expire(time.UnixMilli(max(0, cutoff(time.Now().UnixMilli(), k.AuditMs)))); err != nil {
			k.Log.Warn("cannot expire the audit history", "err", err)
		}
	}
}

func (k Keeper) topicIDs() map[string]bool {
	ids := map[string]bool{}
	for id := range k.Image().Topics {
		ids[id.String()] = true
	}
	return ids
}
