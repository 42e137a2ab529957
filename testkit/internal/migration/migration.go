// Package migration moves a live application from a real Apache Kafka broker to clusterd, following
// docs/runbooks/migration.md, and checks its records and consumer positions.
package migration

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/outcome"
)

const (
	mirrorName     = "dr"
	liveTopic      = "orders"
	livePartitions = 3
	group          = "billing"
	runTimeout     = 10 * time.Minute
)

// Command is `testkit migration`.
type Command struct {
	Kafka []string `default:"4.2,2.8,2.1" enum:"4.2,2.8,2.1" help:"Apache Kafka versions to migrate from."`
	JSON  string   `name:"json" type:"path" help:"Write the results to this file as JSON; - is standard output."`
}

type result struct {
	Kafka    string `json:"kafka"`
	Topics   int    `json:"topics"`
	Compared int    `json:"compared"` // records that are identical in both clusters
	Produced int    `json:"produced"` // acknowledged records of the live topic, in either cluster
	Lost     int    `json:"lost"`     // acknowledged, and never delivered to the group
	Reread   int    `json:"reread"`
	Error    string `json:"error,omitempty"`
}

// Run migrates from each version in turn.
func (c *Command) Run() error {
	var results []result
	var failed error
	for _, version := range c.Kafka {
		m := &migration{result: result{Kafka: version}, received: newDeliveries()}
		if err := datacenter.Do("migration-"+version, m.run); err != nil {
			m.result.Error = err.Error()
			failed = errors.Join(failed, fmt.Errorf("from Kafka %s: %w", version, err))
		}
		results = append(results, m.result)
	}
	const row = "%-6v %7v %9v %9v %5v %8v  %v\n"
	fmt.Printf("\n"+row, "KAFKA", "TOPICS", "COMPARED", "PRODUCED", "LOST", "RE-READ", "PASSED")
	for _, r := range results {
		fmt.Printf(row, r.Kafka, r.Topics, r.Compared, r.Produced, r.Lost, r.Reread, r.Error == "")
	}
	return errors.Join(failed, outcome.Write(c.JSON, results))
}

type migration struct {
	ctx      context.Context
	job      *datacenter.Job
	kafka    string       // bootstrap address
	admin    *kadm.Client // of Kafka
	west     *datacenter.Datacenter
	topics   []string
	received deliveries
	result   result
}

func (m *migration) run(job *datacenter.Job) {
	ctx, cancel := context.WithTimeout(job.Context(), runTimeout)
	defer cancel()
	m.ctx, m.job = ctx, job
	job.Logf("starting Kafka %s and clusterd", m.result.Kafka)
	m.west = datacenter.Start(job, process.Spec{Cluster: "west", Args: []string{"--set", "group.initial.rebalance.delay.ms=0"}})
	m.kafka = m.startKafka()
	m.admin = kadm.NewClient(m.client(m.kafka))
	datacenter.Eventually(job, "Kafka to start", func() (string, bool) {
		brokers, err := m.admin.ListBrokers(ctx)
		return fmt.Sprint(err), len(brokers) > 0
	})
	job.Log("writing transactions, compacted logs and every message format that this version supports")
	m.writeHistory()
	m.mirrorUnderLoad()
	m.cutOver()
	m.resumeApplication()
}

func (m *migration) mirrorUnderLoad() {
	m.createTopic(liveTopic, livePartitions, nil)
	stopProducer := m.startProducer(m.kafka)
	m.consume(m.kafka, 500)
	m.mirrors("--create", "--mirror-config", m.writeProperties(map[string]string{"bootstrap.servers": m.kafka}))
	m.mirrors("--start", "--topics", ".*")
	m.consume(m.kafka, 500)
	for _, topic := range m.topics {
		m.awaitMirrored(topic)
	}
	m.job.Log("killing and restarting clusterd, so that it has to align its logs with Kafka's")
	m.west.Kill()
	m.extendHistory()
	m.west.Restart(m.job)
	m.consume(m.kafka, 500)
	datacenter.Eventually(m.job, "a backlog for the cutover", func() (string, bool) {
		backlog := m.backlog(m.admin)
		return fmt.Sprint(backlog), backlog >= 500
	})
	stopProducer()
}

func (m *migration) cutOver() {
	for _, topic := range m.topics {
		m.awaitMirrored(topic)
	}
	if described := m.mirrors("--describe"); strings.Contains(described, "__consumer_offsets") {
		m.job.Error("the pattern selected an internal topic")
	}
	// This commit is too recent for the periodic sync, so --stop has to copy it. The group leaves a backlog.
	m.consume(m.kafka, m.backlog(m.admin)/2)
	m.mirrors("--stop", "--topics", ".*", "--wait")
	for _, topic := range m.topics {
		m.compare(topic)
	}
}

func (m *migration) resumeApplication() {
	west := m.west.Bootstrap()[0]
	m.job.Logf("group %s must continue on clusterd at offsets %v", group, m.received.next)
	stopProducer := m.startProducer(west)
	m.consume(west, 500)
	stopProducer()
	m.consume(west, m.result.Produced-len(m.received.times))
	m.result.Lost, m.result.Reread = m.received.audit(m.result.Produced)
	if m.result.Lost+m.result.Reread > 0 {
		m.job.Errorf("the group lost %d records and re-read %d", m.result.Lost, m.result.Reread)
	}
}

// awaitMirrored waits until clusterd has everything that the topic holds now.
func (m *migration) awaitMirrored(topic string) {
	ends := m.endOffsets(m.admin, topic)
	m.west.AwaitTopic(m.job, mirrorName, topic, "to catch up", func(d datacenter.Described) bool {
		for _, p := range d.Partitions {
			if p.Lag < 0 || p.DestinationOffset < ends[p.PartitionIndex] {
				return false
			}
		}
		return len(d.Partitions) == len(ends)
	})
}

func (m *migration) mirrors(args ...string) string {
	output := m.west.Mirrors(m.job, mirrorName, args...)
	m.job.Logf("clusterctl mirrors %s\n%s", args[0], output)
	return output
}

func (m *migration) must(what string, err error) {
	if err != nil {
		m.job.Fatalf("%s: %v", what, err)
	}
}
