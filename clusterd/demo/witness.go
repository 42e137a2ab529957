package demo

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
)

const serviceListener = "APPS"

// followQuickly shortens franz-go's retries at a dead broker, after which it returns to its seeds. While it ends a
// transaction, it learns the coordinator's new address only from the periodic refresh of its metadata.
var followQuickly = []kgo.Opt{kgo.RetryTimeout(2 * time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 100 * time.Millisecond }),
	kgo.MetadataMaxAge(5 * time.Second)}

// witnessFlags are those of one process with that many brokers. They are empty without --witness.
func (r *run) witnessFlags(brokers int) ([]string, error) {
	if r.witness == nil {
		return nil, nil
	}
	port, err := process.FreePorts(brokers)
	return []string{"--kafka-listen", fmt.Sprintf("%s://127.0.0.1:%d", serviceListener, port), "--set", "listener.security.protocol.map=" + serviceListener + ":PLAINTEXT",
		"--failover-mirror", mirror, "--service-listener", serviceListener, "--witness-etcd", r.witness.url}, err
}

// serviceSeeds lists the service listeners of both sites. The clients get nothing else.
func (r *run) serviceSeeds() (seeds []string) {
	for _, node := range slices.Concat(r.source.nodes, r.destination.nodes) {
		seeds = append(seeds, node.BootstrapOf(serviceListener)...)
	}
	return seeds
}

// pair does what clusterctl mirrors --pair does.
func (r *run) pair(ctx context.Context, topics []string) error {
	side := func(cl *admin.Client, s *site) admin.PairSite {
		return admin.PairSite{Client: cl, Address: strings.Join(s.Bootstrap(), ",")}
	}
	result, err := admin.Pair{Destination: side(r.destinationAdmin, r.destination), Source: side(r.sourceAdmin, r.source), Topics: topics}.Run(ctx)
	if err != nil || !result.Ready {
		return errors.Join(fmt.Errorf("automatic failover is not ready: %s", result.Reason), err)
	}
	r.say("automatic failover: ready, with a timeout of %s", time.Duration(result.TimeoutMs)*time.Millisecond)
	return nil
}

// loseSiteUnattended kills a site and later starts it again. In between and afterwards it only watches. It leaves the
// site that takes the writes in r.source.
func (r *run) loseSiteUnattended(ctx context.Context) (firstWrite time.Duration, err error) {
	victim, survivor := &r.source, r.destination
	if r.destinationDies {
		victim, survivor = &r.destination, r.source
	}
	if err := r.awaitReady(ctx, r.source); err != nil {
		return 0, err
	}
	killed := time.Now()
	(*victim).Kill()
	r.say("kill -9 %s after %d acknowledgements; nobody issues a command", (*victim).Cluster, r.producer.Acked())
	select {
	case <-r.producer.NextNew():
		firstWrite = time.Since(killed)
	case <-ctx.Done():
		return 0, fmt.Errorf("%s has accepted no write: %w\n%s", survivor.Cluster, ctx.Err(), survivor.Log())
	}
	r.say("the same producer continues at %s: first new write %.1f s after the kill", survivor.Cluster, firstWrite.Seconds())
	if err := r.awaitApp(ctx, survivor); err != nil {
		return 0, err
	}
	if *victim, err = (*victim).restart(ctx); err != nil {
		return 0, err
	}
	r.say("%s returns with its old data", (*victim).Cluster)
	if err := r.awaitReady(ctx, survivor); err != nil {
		return 0, err
	}
	r.say("%s has rejoined as the standby and is SYNC; automatic failover: ready", (*victim).Cluster)
	r.source, r.destination = survivor, *victim
	return firstWrite, nil
}

// awaitReady waits until both sites say that the pair is ready, with active as its source.
func (r *run) awaitReady(ctx context.Context, active *site) error {
	for _, cl := range []*admin.Client{r.sourceAdmin, r.destinationAdmin} {
		for {
			state, err := cl.AutomaticFailover(ctx)
			if state.Ready && state.Source == active.Cluster {
				break
			}
			if ended := pause(ctx, 100*time.Millisecond); ended != nil {
				return fmt.Errorf("automatic failover is not ready (%s): %w", state.Reason, errors.Join(ended, err))
			}
		}
	}
	return nil
}
