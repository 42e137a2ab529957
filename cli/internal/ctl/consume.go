package ctl

import (
	"bufio"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"os"
	"os/signal"
	"slices"
	"syscall"
	"time"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
)

// signalGrace is how long the last commit and leaving the group may take after a signal.
const signalGrace = 3 * time.Second

type consumeCommand struct {
	topicArgument
	clientFlags
	Group         string `placeholder:"ID" help:"Join this consumer group, resume from its offsets and commit what is printed."`
	FromBeginning bool   `help:"Start at the oldest record where there is no committed offset. Default: only new records."`
	ToEnd         bool   `help:"Exit at the current end of the topic. Implies --from-beginning."`
	MaxMessages   uint   `placeholder:"N" help:"Exit after this many records. 0 means no limit."`
	ReadCommitted bool   `help:"Skip aborted transactions and wait for open ones."`
	KeySeparator  string `placeholder:"TEXT" help:"Print the key and this text before each value."`

	coordinator coordinatorWait
	printed     uint
	unread      map[int32]int64 // with --to-end: the end offset of each partition that has records left
}

func (c *consumeCommand) Run(w io.Writer) error {
	if c.JSON && c.KeySeparator != "" {
		return errors.New("--json already prints keys: omit --key-separator")
	}
	if err := c.withAdmin(c.findUnread); err != nil || c.finished() {
		return err
	}
	clientCtx, abort := context.WithCancel(context.Background())
	defer abort()
	// The lookup has shown that the TLS and SASL settings are right, so a closed connection is worth a retry.
	client, err := c.newClient(append(c.options(), kgo.WithContext(clientCtx), kgo.AlwaysRetryEOF())...)
	if err != nil {
		return err
	}
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()
	context.AfterFunc(ctx, func() {
		stop() // a second signal ends the process even if output is blocked
		time.AfterFunc(signalGrace, abort)
	})
	defer func() {
		defer time.AfterFunc(c.Timeout, abort).Stop()
		client.CloseAllowingRebalance()
	}()
	out := bufio.NewWriter(w)
	for !c.finished() {
		fetches, err := c.poll(ctx, client)
		if ctx.Err() != nil {
			break
		}
		if err == nil {
			err = c.printAndCommit(out, client, fetches)
		}
		if err != nil {
			return fmt.Errorf("consume %q: %w", c.Topic, err)
		}
		client.AllowRebalance()
	}
	return nil
}

func (c *consumeCommand) finished() bool {
	return c.ToEnd && len(c.unread) == 0 || c.MaxMessages > 0 && c.printed >= c.MaxMessages
}

func (c *consumeCommand) options() []kgo.Opt {
	start := kgo.NewOffset().AtEnd()
	if c.FromBeginning || c.ToEnd {
		start = kgo.NewOffset().AtStart()
	}
	// A log can end in a transaction or failover marker, and --to-end has to see it to know that it is done.
	opts := []kgo.Opt{kgo.ConsumeTopics(c.Topic), kgo.ConsumeResetOffset(start), kgo.KeepControlRecords(), kgo.FetchMaxWait(500 * time.Millisecond),
		kgo.BrokerMaxReadBytes(1 << 30)}
	if c.ReadCommitted {
		opts = append(opts, kgo.FetchIsolationLevel(kgo.ReadCommitted()))
	}
	if c.Group != "" {
		opts = append(opts, kgo.ConsumerGroup(c.Group), kgo.DisableAutoCommit(), kgo.BlockRebalanceOnPoll(),
			kgo.OnPartitionsAssigned(func(context.Context, *kgo.Client, map[string][]int32) { c.coordinator.end() }))
	}
	return opts
}

func (c *consumeCommand) findUnread(ctx context.Context, adm *kadm.Client) error {
	if _, err := c.lookUp(ctx, adm); err != nil {
		return err
	}
	// This also shows that the group has a coordinator, for which the consumer would wait silently.
	var commits kadm.OffsetResponses
	if c.Group != "" {
		var err error
		if commits, err = adm.FetchOffsets(ctx, c.Group); err != nil && !errors.Is(err, kerr.GroupIDNotFound) {
			return fmt.Errorf("fetch offsets of group %q: %w", c.Group, err)
		}
	}
	if !c.ToEnd {
		return nil
	}
	listEnds := adm.ListEndOffsets
	if c.ReadCommitted {
		listEnds = adm.ListCommittedOffsets
	}
	starts, startErr := adm.ListStartOffsets(ctx, c.Topic)
	ends, endErr := listEnds(ctx, c.Topic)
	if err := errors.Join(startErr, endErr, starts.Error(), ends.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %q: %w", c.Topic, err)
	}
	if c.ReadCommitted {
		if err := c.warnOfOpenTransactions(ctx, adm); err != nil {
			return err
		}
	}
	c.unread = map[int32]int64{}
	for partition, end := range ends[c.Topic] {
		if max(commits[c.Topic][partition].At, starts[c.Topic][partition].Offset) < end.Offset {
			c.unread[partition] = end.Offset
		}
	}
	return nil
}

// warnOfOpenTransactions names what --to-end leaves out. At a mirror that has halted, such a transaction never ends.
func (c *consumeCommand) warnOfOpenTransactions(ctx context.Context, adm *kadm.Client) error {
	ends, endErr := adm.ListEndOffsets(ctx, c.Topic)
	stable, stableErr := adm.ListCommittedOffsets(ctx, c.Topic) // read last, so that new records do not look held back
	if err := errors.Join(endErr, stableErr, ends.Error(), stable.Error()); err != nil {
		return fmt.Errorf("list offsets of topic %q: %w", c.Topic, err)
	}
	for _, partition := range slices.Sorted(maps.Keys(ends[c.Topic])) {
		if from, end := stable[c.Topic][partition].Offset, ends[c.Topic][partition].Offset; from < end {
			fmt.Fprintf(os.Stderr, "Warning: an open transaction holds back offsets %d to %d of partition %d; omit --read-committed to read them\n", from, end-1, partition)
		}
	}
	return nil
}

func (c *consumeCommand) poll(ctx context.Context, client *kgo.Client) (kgo.Fetches, error) {
	if c.ToEnd {
		var cancel context.CancelFunc
		ctx, cancel = context.WithTimeout(ctx, c.Timeout)
		defer cancel()
	}
	fetches := client.PollFetches(ctx)
	if c.ToEnd && errors.Is(fetches.Err(), context.DeadlineExceeded) {
		return nil, fmt.Errorf("no records within --timeout %s from partitions %v: check that they have a leader and are not assigned to another group member",
			c.Timeout, slices.Sorted(maps.Keys(c.unread)))
	}
	for _, failed := range fetches.Errors() {
		// The client joins the group again by itself.
		if _, session := errors.AsType[*kgo.ErrGroupSession](failed.Err); !session || !c.coordinator.tolerates(failed.Err, c.Timeout) {
			return nil, failed.Err
		}
	}
	return fetches, nil
}

// printAndCommit commits only after the output is flushed, so the group never skips a record that was not printed.
func (c *consumeCommand) printAndCommit(out *bufio.Writer, client *kgo.Client, fetches kgo.Fetches) error {
	var consumed []*kgo.Record
	for record := range fetches.RecordsAll() {
		if c.finished() {
			break
		}
		if end := c.unread[record.Partition]; c.ToEnd && record.Offset+1 >= end {
			delete(c.unread, record.Partition)
			client.PauseFetchPartitions(map[string][]int32{c.Topic: {record.Partition}})
			if record.Offset >= end {
				continue
			}
		}
		consumed = append(consumed, record)
		if record.Attrs.IsControl() {
			continue
		}
		if err := c.print(out, record); err != nil {
			return err
		}
		c.printed++
	}
	if err := out.Flush(); err != nil || c.Group == "" || len(consumed) == 0 {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), c.Timeout)
	defer cancel()
	for ; ; time.Sleep(retryPause) {
		err := client.CommitRecords(ctx, consumed...)
		if err == nil {
			c.coordinator.end()
			return nil
		}
		if !c.coordinator.tolerates(err, c.Timeout) {
			return fmt.Errorf("commit offsets of group %q: %w", c.Group, err)
		}
	}
}

func (c *consumeCommand) print(w io.Writer, record *kgo.Record) (err error) {
	switch {
	case c.JSON:
		err = json.NewEncoder(w).Encode(newRecordJSON(record))
	case c.KeySeparator != "":
		_, err = fmt.Fprintf(w, "%s%s%s\n", record.Key, c.KeySeparator, record.Value)
	default:
		_, err = fmt.Fprintf(w, "%s\n", record.Value)
	}
	return err
}

type recordJSON struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	TimestampMs int64        `json:"timestampMs"`
	Key         *string      `json:"key"`
	Value       *string      `json:"value"`
	Headers     []headerJSON `json:"headers,omitempty"`
	// Encoding applies to the key, the value and the header values: base64 if any of them is not UTF-8.
	Encoding string `json:"encoding"`
}

type headerJSON struct {
	Key   string  `json:"key"`
	Value *string `json:"value"`
}

func newRecordJSON(r *kgo.Record) recordJSON {
	binary := !utf8.Valid(r.Key) || !utf8.Valid(r.Value) ||
		slices.ContainsFunc(r.Headers, func(h kgo.RecordHeader) bool { return !utf8.Valid(h.Value) })
	encode := func(data []byte) *string {
		switch {
		case data == nil:
			return nil
		case binary:
			return new(base64.StdEncoding.EncodeToString(data))
		default:
			return new(string(data))
		}
	}
	out := recordJSON{Topic: r.Topic, Partition: r.Partition, Offset: r.Offset, TimestampMs: r.Timestamp.UnixMilli(),
		Key: encode(r.Key), Value: encode(r.Value), Encoding: "utf-8"}
	if binary {
		out.Encoding = "base64"
	}
	for _, h := range r.Headers {
		out.Headers = append(out.Headers, headerJSON{h.Key, encode(h.Value)})
	}
	return out
}
