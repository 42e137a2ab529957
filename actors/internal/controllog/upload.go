package controllog

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"time"

	"lockstep/journal"
)

const offerTTL = 5 * time.Second

// assistRebuild is a halted node's part in a rebuild: it halts the other nodes, offers its copy, and uploads it if chosen.
func (f *follower) assistRebuild(ctx context.Context, r Reading) error {
	f.local.freeze()
	offer := f.local.summary()
	offer.Node = f.options.Node
	if offer.Site.ID == "" {
		return nil // an empty volume must not stand in for the one it replaced
	}
	if halted := toJSON(r.site); r.site.ID != "" && !bytes.Equal(halted, r.Guard.Value) {
		// A node whose copy is older than the backup cannot notice the restore by itself.
		return f.replace(ctx, r.Guard, halted)
	}
	if err := f.local.flush(ctx); err != nil {
		return err
	}
	if r.site.Uploader == offer.Node && r.site.Upload == offer.History.head() && r.Generation() > offer.Site.Generation {
		return f.upload(ctx, r, offer)
	}
	return f.publish(ctx, r, offer)
}

func (f *follower) publish(ctx context.Context, r Reading, offer summary) (err error) {
	ctx, cancel := f.env.WithTimeout(ctx, requestTimeout)
	defer cancel()
	if f.offerLease == 0 || f.store.KeepAlive(ctx, f.offerLease) != nil {
		if f.offerLease, err = f.store.Grant(ctx, offerTTL); err != nil {
			return err
		}
	}
	put := journal.Put{Key: fmt.Sprintf("%s%d", offersPrefix, offer.Node), Value: toJSON(offer), Lease: f.offerLease}
	stored, err := f.get(ctx, getKey(put.Key))
	if err != nil || bytes.Equal(valueOf(stored), put.Value) {
		return err
	}
	_, err = f.store.Txn(ctx, journal.Txn{If: []journal.Condition{r.Guard}, Puts: []journal.Put{put}})
	return err
}

// upload writes the local copy to etcd. The site stays halted until the last transaction, and a retry writes the same keys.
func (f *follower) upload(ctx context.Context, r Reading, offer summary) error {
	local, offered := offer.History, f.env.Now()
	write := func(txn journal.Txn) error {
		// Without the offer, a repeated rebuild would report this node as absent and suggest leaving it out.
		if f.env.Since(offered) > checkInterval {
			offered = f.env.Now()
			if err := f.publish(ctx, r, offer); err != nil {
				return err
			}
		}
		txn.If = []journal.Condition{r.Guard}
		result, err := f.txn(ctx, bulkTimeout, txn)
		if err == nil && !result.Succeeded {
			return errors.New("another rebuild has replaced this one")
		}
		return err
	}
	streams := slices.Sorted(maps.Keys(f.local.sequences()))
	uploaded := 0
	for i, s := range streams {
		records, err := f.local.export(s)
		if err != nil {
			return fmt.Errorf("read %s: %w", s, err)
		}
		for len(records) > 0 {
			n := 1
			for size := records[0].size(); n < len(records) && size+records[n].size() <= maxGroupBytes; n++ {
				size += records[n].size()
			}
			txn, chunks := encodeGroup(records[:n])
			for _, put := range append(chunks, txn.Puts...) {
				uploaded += len(put.Value)
				progress := fmt.Appendf(nil, "stream %d of %d, %d KiB", i+1, len(streams), uploaded>>10)
				if err := write(journal.Txn{Puts: []journal.Put{put, {Key: progressKey, Value: progress}}}); err != nil {
					return err
				}
			}
			records = records[n:]
		}
	}
	return write(journal.Txn{
		Deletes: []journal.KeyRange{journal.KeysUnder(rebuildPrefix)},
		Puts: []journal.Put{
			{Key: termsKey, Value: toJSON(local.Terms)},
			{Key: headKey, Value: toJSON(local.head())},
			{Key: siteKey, Value: toJSON(site{Version: layoutVersion, identity: r.site.identity, MinTerm: r.site.MinTerm})},
		},
	})
}
