package parity

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strconv"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/suites"
)

// settings are those of Kafka and of both sites.
var settings = map[string]string{
	"authorizer.class.name": "org.apache.kafka.metadata.authorizer.StandardAuthorizer", "super.users": "User:ANONYMOUS",
	"auto.create.topics.enable": "false", "group.initial.rebalance.delay.ms": "0",
}

// clusters are one broker of Kafka and a pair of one-broker sites with a witness.
type clusters struct {
	job             *datacenter.Job
	kafka           string
	kafkaAdmin      *kadm.Client
	writer, standby *datacenter.Datacenter
	rounds, moves   int
}

func startClusters(job *datacenter.Job) *clusters {
	witness := datacenter.StartEtcd(job, 1).Endpoints()
	site := func(name string) *datacenter.Datacenter {
		args := slices.Concat(datacenter.WitnessFlags(witness), datacenter.ServiceFlags(),
			[]string{"--kafka-listen", fmt.Sprint("APPS://127.0.0.1:", datacenter.Ports(job, 1)), "--set", "lockstep.scram.export.principals=User:ANONYMOUS"})
		for name, value := range settings {
			args = append(args, "--set", name+"="+value)
		}
		return datacenter.Start(job, process.Spec{Cluster: name, Brokers: 1, Args: args})
	}
	c := &clusters{job: job, writer: site("east"), standby: site("west")}
	c.writer.CreateTopic(job, "first", 1)
	file := filepath.Join(job.TempDir(), "dr.properties")
	datacenter.Must(job, os.WriteFile(file, []byte("lockstep.failover.timeout.ms=5000\nlockstep.claim.lease.ms=5000\n"), 0o600))
	datacenter.MustClusterctl(job, "mirrors", "--pair", "--source-server", c.writer.Bootstrap()[0], "--bootstrap-server", c.standby.Bootstrap()[0],
		"--topics", ".*", "--mirror-config", file)

	own := map[string]string{"log.cleaner.dedupe.buffer.size": "4194304", "log.index.size.max.bytes": "4096"}
	maps.Copy(own, settings)
	bootstrap, stop, err := suites.StartKafka(job.Context(), job.TempDir(), own)
	datacenter.Must(job, err)
	job.Cleanup(func() { datacenter.Must(job, stop()) })
	client, err := kgo.NewClient(kgo.SeedBrokers(bootstrap...))
	datacenter.Must(job, err)
	job.Cleanup(client.Close)
	c.kafka, c.kafkaAdmin = bootstrap[0], kadm.NewClient(client)
	// Kafka creates the topics of its coordinators when one is first looked for.
	datacenter.Eventually(job, "Kafka's coordinators", func() (string, bool) {
		groups, txns := c.kafkaAdmin.FindGroupCoordinators(job.Context(), "first"), c.kafkaAdmin.FindTxnCoordinators(job.Context(), "first")
		return fmt.Sprint(groups, txns), groups.Ok() && txns.Ok()
	})
	c.writer.AwaitServiceListener(job, true)
	return c
}

// awaitKafka returns when Kafka's broker has applied every change that its controller has acknowledged.
func (c *clusters) awaitKafka() {
	c.rounds++
	ctx, name := c.job.Context(), "round-"+strconv.Itoa(c.rounds)
	_, err := c.kafkaAdmin.AlterClientQuotas(ctx, []kadm.AlterClientQuotaEntry{{
		Entity: kadm.ClientQuotaEntity{{Type: "user", Name: &name}}, Ops: []kadm.AlterClientQuotaOp{{Key: "producer_byte_rate", Value: 1}},
	}})
	datacenter.Must(c.job, err)
	datacenter.Eventually(c.job, "Kafka's metadata", func() (string, bool) {
		found, err := c.kafkaAdmin.DescribeClientQuotas(ctx, true, []kadm.DescribeClientQuotaComponent{{Type: "user", MatchName: &name}})
		return fmt.Sprint(err), len(found) > 0
	})
}

// move makes the standby the writer, and returns how.
func (c *clusters) move(kill bool) (how string) {
	datacenter.AwaitPairReady(c.job, c.writer, c.standby)
	if kill {
		how = "failover"
		c.awaitOffsetsCopied()
		c.awaitPurgesCopied()
		c.writer.Kill()
		c.standby.AwaitServiceListener(c.job, true)
		c.writer.Restart(c.job)
	} else {
		how = "switchover"
		datacenter.Eventually(c.job, "a switchover, which needs the newest topics to be SYNC", func() (string, bool) {
			out, code := datacenter.Clusterctl(c.job, "mirrors", "--bootstrap-server", c.standby.Bootstrap()[0], "--switchover", "--mirror", "dr", "--wait")
			return out, code == 0
		})
		c.standby.AwaitServiceListener(c.job, true)
	}
	c.writer, c.standby, c.moves = c.standby, c.writer, c.moves+1
	c.job.Logf("%s to %s after step %d", how, c.writer.Cluster, c.rounds)
	datacenter.AwaitPairReady(c.job, c.writer, c.standby)
	return how
}

// awaitOffsetsCopied is needed because a failover keeps plain offset commits only as of the last sync.
func (c *clusters) awaitOffsetsCopied() {
	ctx, writer, standby := c.job.Context(), kadm.NewClient(c.writer.Admin.Kafka), kadm.NewClient(c.standby.Admin.Kafka)
	groups, err := writer.ListGroups(ctx)
	datacenter.Must(c.job, err)
	for _, group := range groups.Groups() {
		datacenter.Eventually(c.job, "the offsets of "+group+" at the standby", func() (string, bool) {
			want, got := offsetsOf(ctx, writer, group), offsetsOf(ctx, standby, group)
			return fmt.Sprint(got, ", want ", want), !slices.ContainsFunc(want, func(o string) bool { return !slices.Contains(got, o) })
		})
	}
}

// awaitPurgesCopied is needed because a failover keeps the effect of DeleteRecords only as of the last fetch.
func (c *clusters) awaitPurgesCopied() {
	ctx, writer, standby := c.job.Context(), kadm.NewClient(c.writer.Admin.Kafka), kadm.NewClient(c.standby.Admin.Kafka)
	datacenter.Eventually(c.job, "the log starts at the standby", func() (behind string, _ bool) {
		want, err := writer.ListStartOffsets(ctx)
		got, failed := standby.ListStartOffsets(ctx)
		if err = errors.Join(err, failed); err != nil {
			return err.Error(), false
		}
		want.Each(func(o kadm.ListedOffset) {
			if copied, _ := got.Lookup(o.Topic, o.Partition); copied.Offset < o.Offset {
				behind = fmt.Sprint(copied, ", want ", o)
			}
		})
		return behind, behind == ""
	})
}

func offsetsOf(ctx context.Context, admin *kadm.Client, group string) (all []string) {
	offsets, err := admin.FetchOffsets(ctx, group)
	if err != nil {
		return []string{err.Error()}
	}
	for _, o := range offsets.Sorted() {
		all = append(all, fmt.Sprint(o.Topic, "/", o.Partition, "=", o.At, " ", o.Metadata))
	}
	return all
}
