package demo

import (
	"bufio"
	"context"
	"fmt"
	"net/http"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
)

// moveGroup starts the consumer at another site and waits until it receives new records there.
func (r *run) moveGroup(ctx context.Context, site *site, cl *admin.Client) error {
	r.group.Leave()
	offsets, err := kadm.NewClient(cl.Kafka).FetchOffsets(ctx, group)
	if err != nil {
		return fmt.Errorf("fetch the offsets of group %s at %s: %w", group, site.Cluster, err)
	}
	var position int64
	offsets.Each(func(o kadm.OffsetResponse) { position += max(o.At, 0) })
	before := r.group.Verdict().Found
	if err := r.group.Join(site.Bootstrap()); err != nil {
		return err
	}
	if err := r.awaitGroup(ctx, before); err != nil {
		return err
	}
	r.say("group %s resumes at %s from its mirrored offsets, %d records in", group, site.Cluster, position)
	return nil
}

// awaitGroup waits until the group has received more than n different records.
func (r *run) awaitGroup(ctx context.Context, n int) error {
	for r.group.Verdict().Found <= n {
		if err := pause(ctx, 200*time.Millisecond); err != nil {
			return fmt.Errorf("group %s receives no new records: %w", group, err)
		}
	}
	return nil
}

// failBack restarts the source on its old data and moves the writes and the clients back to it.
func (r *run) failBack(ctx context.Context) (err error) {
	if r.source, err = r.source.restart(ctx); err != nil {
		return err
	}
	r.say("dc1 returns with its old data")
	steps := map[admin.FailbackStep]string{
		admin.FailbackRejoin:  "dc1 becomes a mirror of dc2",
		admin.FailbackCatchUp: "dc1 copies what it missed",
		admin.FailbackSwitch:  "writes switch over to dc1",
		admin.FailbackProtect: "the producer moves to dc1, and dc2 mirrors it again",
		admin.FailbackDone:    "mirror " + mirror + " is SYNC again",
	}
	var last admin.FailbackStep
	result, err := admin.Failback{
		Source: r.sourceAdmin, Destination: r.destinationAdmin, Mirror: mirror,
		ReverseConfig: map[string]string{"bootstrap.servers": strings.Join(r.destination.Bootstrap(), ",")},
		Progress: func(step admin.FailbackStep, _ string) {
			if step == last {
				return
			}
			last = step
			r.say("failback: %s", steps[step])
			if step == admin.FailbackSwitch {
				r.group.Leave() // its last commit then moves with the switchover
			}
			if step == admin.FailbackProtect {
				r.moveProducer(r.source)
			}
		},
	}.Run(ctx)
	if err != nil {
		return err
	}
	var kept, quarantined int64
	for _, p := range result.Partitions {
		kept += p.CopiedFrom
		quarantined += p.QuarantinedTo - p.QuarantinedFrom
	}
	copied, err := r.source.counter(ctx, "lockstep_fetcher_bytes_total")
	if err != nil {
		return err
	}
	written, err := r.destination.counter(ctx, "kafka_server_brokertopicmetrics_bytesin_total")
	if err != nil {
		return err
	}
	r.say("failback copied %d bytes for %d bytes written at dc2", copied, written)
	r.say("dc1 kept %d records and quarantined %d that it had never acknowledged", kept, quarantined)
	return r.moveGroup(ctx, r.source, r.sourceAdmin)
}

func (r *run) moveProducer(site *site) {
	r.route.SwitchTo(site.Bootstrap())
	r.producer.Client.ForceMetadataRefresh()
}

// counter reads a counter that has only one series from a site's metrics.
func counter(ctx context.Context, site *process.Process, name string) (int64, error) {
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, "http://"+site.HTTP+"/metrics", nil)
	if err != nil {
		return 0, err
	}
	res, err := http.DefaultClient.Do(req)
	if err != nil {
		return 0, fmt.Errorf("read the metrics of %s: %w", site.Cluster, err)
	}
	defer func() { _ = res.Body.Close() }()
	for lines := bufio.NewScanner(res.Body); lines.Scan(); {
		if series, value, _ := strings.Cut(lines.Text(), " "); strings.HasPrefix(series, name) {
			n, err := strconv.ParseFloat(value, 64)
			return int64(n), err
		}
	}
	if site.NodeID != 0 { // it may have led no partition
		return 0, nil
	}
	return 0, fmt.Errorf("%s does not report %s", site.Cluster, name)
}
