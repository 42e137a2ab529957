package controllog

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/shell"
	"lockstep/journal"
)

const (
	// termGap skips the terms that only the lost etcd or an absent node knew of.
	termGap = 1000
	// detectionTime is how long running nodes may take to reconnect to etcd and notice a loss.
	detectionTime = 5 * time.Second

	awaitingDetection = "waiting for the nodes to compare their journals with etcd"
)

// ErrIntact means that no node has found anything missing in etcd.
var ErrIntact = errors.New("nothing to rebuild")

// RebuildOptions are the arguments of Rebuild.
type RebuildOptions struct {
	Env   shell.Env
	Store journal.Coordinator
	// Without lists the nodes whose copies are given up.
	Without []core.ReplicaID
	// Timeout limits how long the rebuild may make no progress.
	Timeout  time.Duration
	Progress func(status string)
}

// Rebuilt describes the log after a rebuild.
type Rebuilt struct {
	Cluster    core.ClusterID   `json:"clusterId"`
	Generation int64            `json:"generation"`
	Source     core.ReplicaID   `json:"sourceNode,omitempty"` // 0 if etcd had more than any node
	Term       int64            `json:"term"`
	Index      int64            `json:"index"`
	Nodes      []core.ReplicaID `json:"nodes"`
}

type rebuild struct {
	client
	options RebuildOptions
	started time.Time // of the rebuild, or of etcd's last outage
	ordered site      // what this rebuild wrote, or tried to write, to siteKey
	result  Rebuilt
	lastErr error // of the last step
}

// Rebuild restores a lost control log. It waits until every node has offered its copy, and has the newest uploaded.
// It changes no volume, and may be interrupted and repeated.
func Rebuild(ctx context.Context, o RebuildOptions) (Rebuilt, error) {
	b := rebuild{client: client{o.Env, o.Store}, options: o, started: o.Env.Now()}
	shown, progressed := map[string]bool{}, b.started
	for {
		b.lastErr = nil
		status, err := b.step(ctx)
		if err != nil || status == "" {
			return b.result, err
		}
		if !shown[status] {
			shown[status], progressed = true, o.Env.Now()
			o.Progress(status)
		}
		if o.Env.Since(progressed) > o.Timeout {
			return Rebuilt{}, errors.Join(fmt.Errorf("no progress for %s: %s", o.Timeout, status), b.lastErr)
		}
		if o.Env.WaitFor(checkInterval/4, ctx.Done()) != shell.TimedOut {
			return Rebuilt{}, ctx.Err()
		}
	}
}

// step returns what the rebuild is waiting for, or "" when it is complete.
func (b *rebuild) step(ctx context.Context) (status string, err error) {
	r, err := b.read(ctx, journal.Get{Range: journal.KeysUnder(offersPrefix)}, getKey(progressKey))
	ours := b.ordered.ID != "" && r.site.identity == b.ordered.identity
	switch {
	case err != nil:
		b.started = b.env.Now()
		return b.retry(err)
	case ours && r.site.Halted == "":
		return "", nil
	case ours && len(r.Gets[1]) == 0:
		return fmt.Sprintf("waiting for node %d to upload its journal", r.site.Uploader), nil
	case ours:
		return fmt.Sprintf("node %d is uploading: %s", r.site.Uploader, valueOf(r.Gets[1])), nil
	case r.site.ID != "" && r.site.Halted == "":
		if b.nodesMayNotice() {
			return awaitingDetection, nil
		}
		return "", fmt.Errorf("%w: etcd holds cluster %q at %s, and no running node has more", ErrIntact, r.site.Cluster, r.history)
	}
	offers := make([]summary, len(r.Gets[0]))
	for i := range offers {
		if err := fromJSON(r.Gets[0][i:], &offers[i]); err != nil {
			return "", err
		}
	}
	return b.order(ctx, r, offers)
}

// nodesMayNotice reports whether a running node may still be about to find the loss and offer its copy.
func (b *rebuild) nodesMayNotice() bool {
	return b.env.Since(b.started) < min(detectionTime, b.options.Timeout)
}

// retry gives up only on errors that need an operator.
func (b *rebuild) retry(err error) (string, error) {
	if needsOperator(err) {
		return "", err
	}
	b.lastErr = err
	return "waiting for etcd", nil
}

// order starts the upload once all nodes have made their offers.
func (b *rebuild) order(ctx context.Context, r Reading, offers []summary) (status string, err error) {
	next := site{Version: layoutVersion, identity: r.site.identity, MinTerm: max(r.site.MinTerm, r.history.term().Number)}
	var known, present []core.ReplicaID
	for _, offer := range offers {
		next.Generation, next.MinTerm = max(next.Generation, offer.Site.Generation), max(next.MinTerm, offer.History.term().Number)
		known, present = append(known, offer.Nodes...), append(present, offer.Node)
	}
	known = slices.Compact(slices.Sorted(slices.Values(slices.Concat(known, present, r.nodes))))
	offers = slices.DeleteFunc(offers, func(offer summary) bool { return slices.Contains(b.options.Without, offer.Node) })
	if len(offers) == 0 {
		return "waiting for the nodes: start them with the same --etcd and --etcd-prefix", nil
	}
	if unknown := without(b.options.Without, known...); len(unknown) > 0 {
		return "", fmt.Errorf("--without-node %d is not a node of this site, which has nodes %v", unknown[0], known)
	}
	nodes := without(known, b.options.Without...)
	if absent := without(nodes, present...); len(absent) > 0 && rebuildFromAllNodes {
		return fmt.Sprintf("waiting for nodes %v: start them, or pass --without-node for each one whose disk is lost", absent), nil
	}
	// The nodes that have made offers may have been away since before the others joined. An interrupted rebuild has waited.
	if r.site.Uploader == 0 && b.nodesMayNotice() && awaitUnknownNodes {
		return awaitingDetection, nil
	}
	source, err := newest(offers)
	if err != nil {
		return "", err
	}
	next.identity = identity{source.Site.Cluster, source.Site.ID, next.Generation + 1}
	next.MinTerm += termGap
	txn := journal.Txn{If: []journal.Condition{r.Guard}, Deletes: []journal.KeyRange{journal.KeysUnder(MembersPrefix)}}
	if r.site.ID != "" && r.history.includes(source.History) && !source.History.includes(r.history) {
		source = summary{History: r.history} // the backup is newer than the copies that are left
		txn.Deletes = append(txn.Deletes, journal.KeysUnder(rebuildPrefix))
	} else {
		next.Halted, next.Uploader, next.Upload = "a rebuild has begun and not yet finished", source.Node, source.History.head()
		txn.Deletes = append(txn.Deletes, journal.KeysUnder(streamsPrefix), journal.KeysUnder(chunksPrefix),
			journal.SingleKey(headKey), journal.SingleKey(termsKey), journal.SingleKey(progressKey))
	}
	txn.Puts = []journal.Put{{Key: siteKey, Value: toJSON(next)}, {Key: nodesKey, Value: toJSON(nodes)}}
	b.ordered, b.result = next, Rebuilt{next.Cluster, next.Generation, source.Node, source.History.term().Number, source.History.Index, nodes}
	if _, err := b.txn(ctx, bulkTimeout, txn); err != nil {
		return b.retry(err)
	}
	return fmt.Sprintf("compared the journals of nodes %v: the log ends at %s", nodes, source.History), nil
}

// newest returns a complete copy that includes all the others.
func newest(offers []summary) (summary, error) {
	var found []string
	for _, candidate := range offers {
		conflicts := func(other summary) bool {
			return other.Site.ID != candidate.Site.ID || !candidate.History.includes(other.History)
		}
		if candidate.Complete && !slices.ContainsFunc(offers, conflicts) {
			return candidate, nil
		}
		text := fmt.Sprintf("node %d of cluster %q has %s", candidate.Node, candidate.Site.Cluster, candidate.History)
		if !candidate.Complete {
			text += " (partly copied)"
		}
		found = append(found, text)
	}
	return summary{}, fmt.Errorf("no journal includes all the others: %s; pass --without-node for the nodes to give up (see docs/etcd.md)",
		strings.Join(found, "; "))
}
