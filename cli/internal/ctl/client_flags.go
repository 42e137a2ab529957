package ctl

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol"
)

// clientFlags are shared by the commands that act as an ordinary Kafka client.
type clientFlags struct {
	BootstrapServer string        `name:"bootstrap-server" required:"" placeholder:"HOST:PORT" help:"Kafka listeners of the cluster, comma separated."`
	CommandConfig   string        `name:"command-config" type:"existingfile" placeholder:"FILE" help:"Client properties file with TLS and SASL settings."`
	Timeout         time.Duration `default:"30s" help:"How long to wait for the cluster."`
	JSON            bool          `name:"json" help:"Print JSON instead of text."`

	configured []kgo.Opt // from CommandConfig, kept so that its warnings are printed once
}

func (f *clientFlags) newClient(extra ...kgo.Opt) (*kgo.Client, error) {
	if f.Timeout < time.Second {
		return nil, fmt.Errorf("--timeout %s is too short: use 1s or more", f.Timeout)
	}
	seeds, err := addresses(f.BootstrapServer)
	if err != nil {
		return nil, err
	}
	if f.configured == nil {
		if f.configured, err = clientOptions("--command-config", f.CommandConfig); err != nil {
			return nil, err
		}
	}
	// These commands often run right after a topic was created or moved, so stale metadata must be refreshed quickly.
	opts := []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.ClientID("clusterctl"), kgo.MetadataMinAge(100 * time.Millisecond)}
	return kgo.NewClient(slices.Concat(opts, f.configured, extra)...)
}

// withAdmin runs requests on a short-lived admin client, within --timeout.
func (f *clientFlags) withAdmin(requests func(context.Context, *kadm.Client) error) error {
	return f.withClient(func(ctx context.Context, client *kgo.Client) error { return requests(ctx, kadm.NewClient(client)) })
}

// withClient starts over while one broker of several, or the coordinator, is unavailable. Each attempt has a new client, because kgo keeps
// the coordinator and the broker list that it has looked up.
func (f *clientFlags) withClient(requests func(context.Context, *kgo.Client) error) error {
	seeds, err := addresses(f.BootstrapServer)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeout(context.Background(), f.Timeout)
	defer cancel()
	var previous error
	for brokers, attempt := 0, 0; ; attempt++ {
		first := attempt % len(seeds)
		client, err := f.newClient(kgo.SeedBrokers(slices.Concat(seeds[first:], seeds[:first])...))
		if err != nil {
			return err
		}
		err = requests(ctx, client)
		brokers = max(brokers, len(client.DiscoveredBrokers()))
		client.Close()
		if previous != nil && errors.Is(err, context.DeadlineExceeded) {
			err = previous // names the cause
		}
		_, network := errors.AsType[*net.OpError](err)
		_, closed := errors.AsType[*kgo.ErrFirstReadEOF](err)
		retry := coordinatorMoves(err) || (network || closed) && brokers > 1 || closed && attempt < len(seeds)-1
		if !retry || ctx.Err() != nil {
			return f.advise(err, brokers > 0)
		}
		if previous == nil {
			announceRetry(err, f.Timeout)
		}
		previous = err
		time.Sleep(retryPause)
	}
}

// advise adds what to check, which depends on whether any broker has responded.
func (f *clientFlags) advise(err error, responded bool) error {
	_, network := errors.AsType[*net.OpError](err)
	timedOut := errors.Is(err, context.DeadlineExceeded)
	switch {
	case responded && network:
		return fmt.Errorf("%w; check that this broker runs, the firewall and the cluster's --advertise", err)
	case responded && timedOut, errors.Is(err, kerr.CoordinatorNotAvailable):
		return fmt.Errorf("%w; the cluster is reachable but did not complete the request (--timeout %s). "+
			"A multi-node site may have no controller: check etcd and `clusterctl brokers list`", err, f.Timeout)
	case network || timedOut:
		return fmt.Errorf("%w; check that the cluster is running and that %s is its Kafka listener", err, f.BootstrapServer)
	}
	return err
}

// brokerError prefers the broker's message, which names the cause, to the generic text of the error code.
func brokerError(err error, message string) error {
	return &kadm.ErrAndMessage{Err: err, ErrMessage: printable(message)}
}

// listedOffset returns -1 when the partition's leader did not supply the offset.
func listedOffset(offsets kadm.ListedOffsets, topic string, partition int32) int64 {
	if listed, ok := offsets.Lookup(topic, partition); ok && listed.Err == nil {
		return listed.Offset
	}
	return -1
}

// offsetRanges lists log start and end offsets. Offline partitions are left out, so that the others can still be shown.
func offsetRanges(ctx context.Context, adm *kadm.Client, topics ...string) (starts, ends kadm.ListedOffsets, err error) {
	starts, ends = kadm.ListedOffsets{}, kadm.ListedOffsets{}
	for page := range slices.Chunk(topics, protocol.TopicsPerRequest) {
		first, startErr := adm.ListStartOffsets(ctx, page...)
		last, endErr := adm.ListEndOffsets(ctx, page...)
		for _, err := range []error{startErr, endErr} {
			if _, partial := errors.AsType[*kadm.ShardErrors](err); err != nil && !partial {
				return nil, nil, fmt.Errorf("list offsets: %w", err)
			}
		}
		maps.Copy(starts, first)
		maps.Copy(ends, last)
	}
	return starts, ends, nil
}
