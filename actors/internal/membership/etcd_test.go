package membership_test

import (
	"errors"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lockstep/clusterd/config"
	"lockstep/journal"
	"lockstep/journal/journaltest"
	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

func realSite(t *testing.T, o binaries.EtcdOptions) (*site, *binaries.EtcdCluster) {
	testenv.Long(t) // Go must compile etcd
	t.Parallel()
	o.Dir = t.TempDir()
	etcd, err := binaries.StartEtcd(o)
	testenv.Must(t, err)
	t.Cleanup(etcd.Close)
	store, err := config.EtcdFlags{Etcd: etcd.Endpoints()}.OpenEtcd(false, slog.Default())
	testenv.Must(t, err)
	t.Cleanup(func() { testenv.Must(t, store.Close()) })
	// A long lease keeps a busy machine from ending terms.
	return &site{t: t, store: store, ttl: 20 * time.Second}, etcd
}

func TestRealEtcdLosesItsLeaderAndThenItsData(t *testing.T) {
	testenv.Long(t)
	s, etcd := realSite(t, binaries.EtcdOptions{})
	a, b, c := s.three()
	term := a.elect()
	refused(t, s.node(2).join(), "duplicate node id")
	backup := filepath.Join(t.TempDir(), "backup.db")
	testenv.Must(t, etcd.Snapshot(backup))

	leader, err := etcd.Leader()
	testenv.Must(t, err)
	var want []string
	for i := range 20 {
		result := propose(term, "event")
		if i == 10 {
			etcd.Kill(leader)
		}
		testenv.Must(t, <-result)
		want = append(want, fmt.Sprint(i+1, " event"))
	}
	equal(t, journaltest.Replayed(t, term, stream), want...)

	nodes := []*node{a, b, c}
	term = loseAndRebuild(t, s, nodes, term, func() { testenv.Must(t, etcd.Restore(backup)) })
	term = loseAndRebuild(t, s, nodes, term, func() { testenv.Must(t, etcd.Wipe()) })
	s.node(4).start().awaitCopy(term)
}

func TestRealEtcdFillsUp(t *testing.T) {
	s, etcd := realSite(t, binaries.EtcdOptions{Members: 1, Flags: []string{"--quota-backend-bytes=4000000"}})
	a, b, _ := s.three()
	term := a.elect()
	result := make(chan error, 1)
	full := func() bool { return errors.Is(a.Err(), journal.ErrCoordinatorFull) }
	for i := 0; ; i++ {
		term.Snapshot(stream, fmt.Append(nil, i, strings.Repeat("x", 300_000)), func(_ journal.Seq, err error) { result <- err })
		if await(t, "the snapshot is stored or refused", func() bool { return len(result) > 0 || full() }); full() {
			break
		}
		testenv.Must(t, <-result)
	}
	for _, command := range []string{fmt.Sprint("compact --physical ", s.keys("site").Revision), "defrag --cluster", "alarm disarm"} {
		_, err := etcd.Ctl(strings.Fields(command)...)
		testenv.Must(t, err)
	}
	testenv.Must(t, errors.Join(<-result, <-propose(term, "after")))
	b.awaitCopy(term)
}
