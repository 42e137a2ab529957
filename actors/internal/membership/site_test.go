package membership_test

import (
	"context"
	"errors"
	"fmt"
	"hash/crc32"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/internal/controllog"
	"lockstep/actors/internal/membership"
	"lockstep/actors/shell"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/journal/memory"
	"lockstep/journal/quorum"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

const (
	stream   = journal.Stream("control/a")
	patience = time.Minute
)

var errCut = errors.New("the link to etcd is cut")

// link is one process's connection to etcd.
type link struct {
	journal.Coordinator
	cut           atomic.Bool
	lostResponses atomic.Int32 // the next writes are applied and then fail
	renewalDelay  atomic.Int64 // holds back the responses to renewals
	writeDelay    atomic.Int64
	cutAfter      atomic.Int32 // cuts the link after so many writes
}

func (l *link) Txn(ctx context.Context, txn journal.Txn) (journal.TxnResult, error) {
	if l.cut.Load() {
		return journal.TxnResult{}, errCut
	}
	result, err := l.Coordinator.Txn(ctx, txn)
	if isRenewal(txn) {
		delay(&l.renewalDelay)
		return result, err
	}
	if len(txn.Puts) == 0 {
		return result, err
	}
	delay(&l.writeDelay)
	if l.cutAfter.Add(-1) == 0 {
		l.cut.Store(true)
	}
	if l.lostResponses.Add(-1) >= 0 {
		return journal.TxnResult{}, errCut
	}
	return result, err
}

func isRenewal(txn journal.Txn) bool {
	return len(txn.Puts) > 0 && strings.HasPrefix(txn.Puts[0].Key, "renewals/")
}

// delay makes no timer for zero. One that is due at once can crash the race detector inside a synctest bubble.
func delay(ns *atomic.Int64) {
	if d := time.Duration(ns.Load()); d > 0 {
		<-time.After(d)
	}
}

func (l *link) Watch(ctx context.Context, watch journal.Watch, visit func(int64, []journal.KeyValue) error) error {
	return l.Coordinator.Watch(ctx, watch, func(revision int64, changes []journal.KeyValue) error {
		if l.cut.Load() {
			return errCut
		}
		return visit(revision, changes)
	})
}

func (l *link) KeepAlive(ctx context.Context, lease journal.LeaseID) error {
	if l.cut.Load() {
		return errCut
	}
	return l.Coordinator.KeepAlive(ctx, lease)
}

func (l *link) Revoke(ctx context.Context, lease journal.LeaseID) error {
	if l.cut.Load() {
		return errCut
	}
	return l.Coordinator.Revoke(ctx, lease)
}

type site struct {
	t     *testing.T
	store journal.Coordinator
	model *memory.Coordinator // nil with a real etcd
	wipe  func()
	ttl   time.Duration
	// wrap, if set, goes between the nodes that join later and their links.
	wrap func(*link) journal.Coordinator
}

// modelled runs a test in virtual time on the model of etcd.
func modelled(t *testing.T, test func(*testing.T, *site)) {
	synctest.Test(t, func(t *testing.T) {
		model := memory.NewCoordinator(shell.Env{})
		test(t, &site{t: t, store: model, model: model, wipe: model.Backup()})
	})
}

type node struct {
	*membership.Membership
	site    *site
	id      core.ReplicaID
	cluster core.ClusterID
	volume  *memory.Journal
	link    *link
	fatal   chan error
}

func (s *site) node(id core.ReplicaID) *node {
	n := &node{site: s, id: id, cluster: "east", volume: memory.New(memory.Options{}), fatal: make(chan error, 2)}
	s.t.Cleanup(func() {
		if n.Membership != nil {
			n.Close()
		}
		_ = n.volume.Close()
	})
	return n
}

func (s *site) three() (a, b, c *node) {
	return s.node(1).start(), s.node(2).start(), s.node(3).start()
}

func (s *site) rebuild(without ...core.ReplicaID) (controllog.Rebuilt, error) {
	return controllog.Rebuild(s.t.Context(), controllog.RebuildOptions{
		Store: s.store, Without: without, Timeout: patience / 2, Progress: func(status string) { s.t.Log(status) },
	})
}

func (s *site) keys(prefix string) journal.TxnResult {
	result, err := s.store.Txn(s.t.Context(), journal.Txn{Gets: []journal.Get{{Range: journal.KeysUnder(prefix)}}})
	testenv.Must(s.t, err)
	return result
}

func (s *site) delete(keys journal.KeyRange) {
	_, err := s.store.Txn(s.t.Context(), journal.Txn{Deletes: []journal.KeyRange{keys}})
	testenv.Must(s.t, err)
}

func (n *node) join() (err error) {
	ctx, cancel := context.WithTimeout(n.site.t.Context(), patience)
	defer cancel()
	n.link = &link{Coordinator: n.site.store}
	var store journal.Coordinator = n.link
	if n.site.wrap != nil {
		store = n.site.wrap(n.link)
	}
	n.Membership, err = membership.Join(ctx, membership.Options{
		Store: store, Volume: n.volume, Cluster: n.cluster, LeaseTTL: n.site.ttl,
		Self:   membership.Member{ID: n.id, PeerAddress: fmt.Sprintf("node-%d:9192", n.id)},
		Logger: slog.New(slog.NewTextHandler(n.site.t.Output(), nil)).With("self", int(n.id)),
		Fatal:  func(err error) { n.fatal <- err },
	})
	return err
}

func (n *node) start() *node {
	n.site.t.Helper()
	testenv.Must(n.site.t, n.join())
	return n
}

// kill leaves the lease behind and loses what the volume has not synced.
func (n *node) kill() {
	n.link.cut.Store(true)
	n.Close()
	n.volume = n.volume.Crash()
}

func (n *node) elect() *controllog.Term {
	n.site.t.Helper()
	ctx, cancel := context.WithTimeout(n.site.t.Context(), patience)
	defer cancel()
	term, err := n.Campaign(ctx)
	testenv.Must(n.site.t, err)
	return term
}

func (n *node) awaitErr(want error) {
	n.site.t.Helper()
	await(n.site.t, fmt.Sprintf("node %d reports %v", n.id, want), func() bool { return errors.Is(n.Err(), want) })
}

// awaitCopy checks that the node's volume holds the term's streams in the quorum's format.
func (n *node) awaitCopy(term *controllog.Term) {
	t := n.site.t
	t.Helper()
	await(t, "the node has caught up", func() bool { return n.LogIndex() == term.Standing().Committed })
	journaltest.Append(t, n.volume, "flush")
	equal(t, dump(t, stored{n.volume}), dump(t, term)...)
}

// stored reads a volume as audits do.
type stored struct{ journal.Journal }

func (v stored) Replay(s journal.Stream, snapshot func([]byte) error, entry func(journal.Seq, core.Entry) error) error {
	return v.Journal.Replay(s, func(b []byte) error {
		parsed, err := quorum.ParseSnapshot(b)
		return errors.Join(err, snapshot(parsed.State))
	}, func(_ journal.Seq, e core.Entry) error {
		_, seq := quorum.Place(e)
		return entry(seq, e)
	})
}

func dump(t *testing.T, j journal.Journal) (lines []string) {
	streams, err := j.Streams("control/")
	testenv.Must(t, err)
	for _, s := range slices.DeleteFunc(streams, func(s journal.Stream) bool { return s == quorum.NodeStream }) {
		for _, line := range journaltest.Replayed(t, j, s) {
			lines = append(lines, fmt.Sprintf("%s %.20s %x", s, line, crc32.ChecksumIEEE([]byte(line))))
		}
	}
	return lines
}

func propose(term *controllog.Term, text string) <-chan error {
	result := make(chan error, 1)
	term.Append(stream, []core.Entry{journaltest.Event(text)}, func(_ journal.Seq, err error) { result <- err })
	return result
}

func barrier(term *controllog.Term) error {
	result := make(chan error, 1)
	term.Barrier(func(_ int64, err error) { result <- err })
	return <-result
}

// writeEveryKind leaves entries, a snapshot, drops, values in chunks, and more streams than fit a transaction.
func writeEveryKind(t *testing.T, term *controllog.Term) {
	t.Helper()
	events := []core.Entry{journaltest.Event("x"), journaltest.Event("y")}
	large := strings.Repeat("0123456", journal.MaxTxnBytes/6)
	term.Append("control/large", []core.Entry{journaltest.Event(large)}, nil)
	term.Snapshot("control/large", []byte(large), nil)
	for i := range journal.MaxTxnOps {
		s := journal.Stream(fmt.Sprint("control/many-", i))
		term.Append(s, events, nil)
		if i%2 == 0 {
			term.Drop(s, nil)
		} else {
			term.Snapshot(s, []byte("state"), nil)
		}
		term.Append(s, events[:i%3], nil)
	}
	testenv.Must(t, barrier(term))
}

var await = eventually.True

func refused(t *testing.T, err error, text string) {
	t.Helper()
	if err == nil || !strings.Contains(err.Error(), text) {
		t.Fatalf("got error %v, want %q", err, text)
	}
}

func equal(t *testing.T, got []string, want ...string) {
	t.Helper()
	if !slices.Equal(got, want) {
		t.Fatalf("got  %q\nwant %q", got, want)
	}
}
