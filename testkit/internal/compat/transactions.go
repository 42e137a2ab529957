package compat

import (
	"context"
	"errors"
	"fmt"
	"net"
	"slices"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/batch"
	dc "lockstep/testkit/datacenter"
)

// checkTransactions moves committed, aborted and open transactions between versions, in both directions. From 0.3 on, a move
// leaves an open transaction for its producer to commit at the other site. With an older site it must abort it.
func checkTransactions(t dc.T, released, current build) {
	staysOpen := released.since(release03)
	for _, versions := range [][2]build{{released, current}, {current, released}} {
		for _, move := range []string{"--failover", "--switchover"} {
			source, destination := startSite(t, "east", versions[0]), startSite(t, "west", versions[1])
			source.CreateTopic(t, "input", 1)
			source.CreateTopic(t, "output", partitions)
			startMirror(t, current, source, destination, "input|output")

			app, open := transactionalClient(t, source, "app"), transactionalClient(t, source, "open")
			require(t, "commit", transact(t.Context(), app, "output", "committed", kgo.TryCommit))
			require(t, "abort", transact(t.Context(), app, "output", "aborted", kgo.TryAbort))
			require(t, "begin", open.BeginTransaction(), writeEachPartition(t.Context(), open, "output", "open"))
			commit := commitRequest(t, open, "open")
			copyWithOffsets(t, source, "behind the open one")
			want := []string{"committed", "behind the open one"}
			destination.SameLogAs(t, source, "output", partitions)
			if versions[0].since(release03) {
				checkNotesAreCopied(t, destination)
			}

			if move == "--failover" {
				source.Kill()
			}
			out := mirrors(t, current, destination, move, "--mirror", "dr", "--wait")
			warned := strings.Contains(out, "may lose or repeat records") && !strings.Contains(out, "may lose or repeat records: none known")
			switch {
			case staysOpen && (warned || !strings.Contains(out, "stays open for its producer")):
				t.Errorf("%s must list the transaction that stays open, and warn of none:\n%s", move, out)
			case !staysOpen && move == "--failover" && versions[1] == current && !warned:
				t.Errorf("the failover aborts a transaction without a warning:\n%s", out)
			}
			if move == "--switchover" {
				ctx, cancel := context.WithTimeout(t.Context(), time.Second)
				if open.EndTransaction(ctx, kgo.TryCommit) == nil {
					t.Errorf("the former source committed a transaction after the switchover")
				}
				cancel()
			}
			if staysOpen {
				commitAt(t, destination, commit)
				want = slices.Insert(want, 1, "open")
			}
			awaitCommitted(t, destination, "output", want)
			require(t, "commit after the move", transact(t.Context(), transactionalClient(t, destination, "app"), "output", "moved", kgo.TryCommit))
			want = append(want, "moved")
			awaitCommitted(t, destination, "output", want)

			if released.since(release02) {
				if move == "--failover" {
					source.Restart(t)
				}
				if staysOpen {
					late := transactionalClient(t, destination, "late")
					require(t, "begin", late.BeginTransaction(), writeEachPartition(t.Context(), late, "output", "late"))
					commit, want = commitRequest(t, late, "late"), append(want, "late")
				}
				mirrors(t, current, destination, "--failback", "--mirror", "dr", "--timeout", dc.Patience.String())
				if staysOpen {
					commitAt(t, source, commit)
				}
				require(t, "commit after the failback", transact(t.Context(), transactionalClient(t, source, "app"), "output", "back", kgo.TryCommit))
				awaitCommitted(t, source, "output", append(want, "back"))
				awaitCommitted(t, destination, "output", append(want, "back"))
			}
			source.Kill()
			destination.Kill()
			t.Logf("%s kept exactly the committed transactions (the source ran the release: %t)", move, versions[0] == released)
		}
	}
}

// commitRequest is what a two-phase sink keeps in its checkpoint to commit the client's open transaction.
func commitRequest(t dc.T, client *kgo.Client, id string) kmsg.EndTxnRequest {
	producerID, epoch, err := client.ProducerID(t.Context())
	require(t, "get the producer id", err)
	return kmsg.EndTxnRequest{TransactionalID: id, ProducerID: producerID, ProducerEpoch: epoch, Commit: true}
}

// commitAt requires that a transaction holds back the consumers of topic output at the site, and commits it there.
func commitAt(t dc.T, site *dc.Datacenter, commit kmsg.EndTxnRequest) {
	ctx, cancel := context.WithTimeout(t.Context(), dc.Patience)
	defer cancel()
	client := site.Client(t)
	dc.Eventually(t, fmt.Sprintf("transaction %q is open at %s", commit.TransactionalID, site.Cluster), func() (string, bool) {
		stable, err := kadm.NewClient(client).ListCommittedOffsets(ctx, "output")
		at, end := stable["output"][0].Offset, site.Consume(t, "output", 0).HW
		err = errors.Join(err, stable.Error())
		return fmt.Sprintf("stable offset %d of %d, error %v", at, end, err), err == nil && at < end
	})
	var err error
	dc.Eventually(t, "the commit gets a final response", func() (string, bool) {
		var response *kmsg.EndTxnResponse
		if response, err = commit.RequestWith(ctx, client); err == nil {
			err = kerr.ErrorForCode(response.ErrorCode)
		}
		return fmt.Sprint(err), !kerr.IsRetriable(err) && !errors.Is(err, kerr.ConcurrentTransactions)
	})
	require(t, fmt.Sprintf("commit transaction %q at %s", commit.TransactionalID, site.Cluster), err)
}

func transactionalOptions(site *dc.Datacenter, id string) []kgo.Opt {
	return []kgo.Opt{kgo.SeedBrokers(site.Bootstrap()...), kgo.TransactionalID(id), kgo.TransactionTimeout(10 * time.Minute),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.MetadataMinAge(100 * time.Millisecond), kgo.RetryTimeout(dc.Patience), kgo.RequestRetries(1000)}
}

// dialUntilListening waits for a node that restarts. The client retries a refused connection for some requests only.
func dialUntilListening(ctx context.Context, network, address string) (net.Conn, error) {
	ctx, cancel := context.WithTimeout(ctx, dc.Patience)
	defer cancel()
	retry := time.NewTicker(100 * time.Millisecond)
	defer retry.Stop()
	for {
		conn, err := new(net.Dialer).DialContext(ctx, network, address)
		if !errors.Is(err, syscall.ECONNREFUSED) {
			return conn, err
		}
		<-retry.C
	}
}

func transactionalClient(t dc.T, site *dc.Datacenter, id string, more ...kgo.Opt) *kgo.Client {
	return site.Client(t, append(transactionalOptions(site, id), more...)...)
}

func writeEachPartition(ctx context.Context, client *kgo.Client, topic, value string) error {
	ctx, cancel := context.WithTimeout(ctx, dc.Patience)
	defer cancel()
	var records []*kgo.Record
	for partition := range int32(partitions) {
		records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(value)})
	}
	return client.ProduceSync(ctx, records...).FirstErr()
}

func transact(ctx context.Context, client *kgo.Client, topic, value string, end kgo.TransactionEndTry) error {
	ctx, cancel := context.WithTimeout(ctx, dc.Patience)
	defer cancel()
	if err := client.BeginTransaction(); err != nil {
		return err
	}
	if err := writeEachPartition(ctx, client, topic, value); err != nil {
		return err
	}
	return client.EndTransaction(ctx, end)
}

// copyWithOffsets commits a record together with a group offset, which a source from 0.3 on puts into the markers.
func copyWithOffsets(t dc.T, site *dc.Datacenter, value string) {
	site.MustProduce(t, "input", 0, value)
	session, err := kgo.NewGroupTransactSession(append(transactionalOptions(site, "copier"), kgo.ConsumerGroup("copier"), kgo.ConsumeTopics("input"))...)
	require(t, "create session", err)
	defer session.Close()
	ctx, cancel := context.WithTimeout(t.Context(), dc.Patience)
	defer cancel()
	require(t, "copy", session.PollRecords(ctx, 1).Err(), session.Begin(), writeEachPartition(ctx, session.Client(), "output", value))
	committed, err := session.End(ctx, kgo.TryCommit)
	if err != nil || !committed {
		t.Fatalf("commit with offsets: committed %t, error %v", committed, err)
	}
}

// checkNotesAreCopied makes sure that the destination was given the records that describe transactions, which a release
// before 0.3 does not know.
func checkNotesAreCopied(t dc.T, site *dc.Datacenter) {
	var begins, markers int
	for rest := site.Stored(t, "output", 0).Bytes; len(rest) > 0; {
		b, next, err := batch.Parse(rest)
		require(t, "parse a batch", err)
		rest = next
		switch note, found := b.TransactionNote(); {
		case found && b.ProducerID < 0:
			begins++
		case found && len(note.Offsets) > 0:
			markers++
		}
	}
	if begins == 0 || markers == 0 {
		t.Errorf("%s has %d begin records and %d markers with offsets; want both kinds", site.Cluster, begins, markers)
	}
}

// awaitCommitted requires each partition to hold exactly these values for a read_committed consumer, and nothing open.
func awaitCommitted(t dc.T, site *dc.Datacenter, topic string, want []string) {
	ctx, cancel := context.WithTimeout(t.Context(), dc.Patience)
	defer cancel()
	for partition := range int32(partitions) {
		dc.Eventually(t, fmt.Sprintf("%s/%d of %s has the committed records", topic, partition, site.Cluster), func() (string, bool) {
			records, err := readCommitted(ctx, site, topic, partition, 0, site.Consume(t, topic, partition).HW)
			var got []string
			for _, r := range records {
				got = append(got, string(r.Value))
			}
			return fmt.Sprintf("%q, want %q; error %v", got, want, err), err == nil && slices.Equal(got, want)
		})
	}
}

// startTransactions runs one transaction after another and aborts every fifth. stop returns the committed values, and
// the error that ended the run early.
func startTransactions(t dc.T, site *dc.Datacenter, topic string) (stop func() ([]string, error)) {
	client, stopping, done := transactionalClient(t, site, "load", kgo.Dialer(dialUntilListening)), make(chan struct{}), make(chan error, 1)
	var committed []string
	go func() {
		pace := time.NewTicker(250 * time.Millisecond)
		defer pace.Stop()
		for i := 1; ; i++ {
			select {
			case <-stopping:
				done <- nil
				return
			case <-pace.C:
			}
			commit := i%5 != 0
			if err := transact(t.Context(), client, topic, fmt.Sprint(i), kgo.TransactionEndTry(commit)); err != nil {
				done <- fmt.Errorf("transaction %d: %w", i, err)
				return
			}
			if commit {
				committed = append(committed, fmt.Sprint(i))
			}
		}
	}()
	return func() ([]string, error) {
		close(stopping)
		if err := <-done; err != nil {
			return nil, err
		}
		if len(committed) == 0 {
			return nil, errors.New("no transaction was committed")
		}
		return committed, nil
	}
}
