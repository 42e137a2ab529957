package clients

import (
	"context"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/fetched"
)

// older are clients that mishandle control records. They return Kafka's own markers too, so they read no transactions here.
func older() []Stock {
	python := pythons("kafka-python 2.0.2", "kafka-python==2.0.2", "client.py")
	python.Produce, python.Transact = nil, nil
	return []Stock{python, olderGo("kafka-go 0.4.51", "kafka-go"), olderGo("Sarama 1.28", "sarama")}
}

const olderModule = `module older

go 1.27

require (
	github.com/Shopify/sarama v1.28.0
	github.com/segmentio/kafka-go v0.4.51
)
`

func olderGo(name, client string) Stock {
	return Stock{
		Name:    name,
		Folder:  "older-go",
		Install: func(ctx context.Context, dir string) error { return buildGo(ctx, dir, "older", olderModule) },
		Consume: func(ctx context.Context, dir, bootstrap, topic, file string, count int) error {
			return fetched.Run(ctx, file, "", filepath.Join(dir, "older"), client, bootstrap, topic, strconv.Itoa(count))
		},
	}
}

// readMoved has every client read a topic that was written before a failover, after it, and after the failback.
func (c *Command) readMoved(stocks []Stock, dirs map[string]string, work string) error {
	const topic = "moved"
	return datacenter.Do(topic, func(job *datacenter.Job) {
		east, west := datacenter.Start(job, process.Spec{Cluster: "east"}), datacenter.Start(job, process.Spec{Cluster: "west"})
		east.CreateTopic(job, topic, 3)
		west.Protect(job, "dr", east, topic)

		input := filepath.Join(work, topic)
		datacenter.Must(job, writeLines(input, topic, c.Records))
		text, err := os.ReadFile(input)
		datacenter.Must(job, err)
		lines := strings.Fields(string(text))
		writeThird := func(site *datacenter.Datacenter, third int) {
			client := site.Client(job, kgo.DefaultProduceTopic(topic), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()),
				kgo.ProducerBatchCompression(kgo.GzipCompression()))
			defer client.Close()
			var records []*kgo.Record
			for _, line := range lines[third*len(lines)/3 : (third+1)*len(lines)/3] {
				records = append(records, kgo.StringRecord(line))
			}
			datacenter.Must(job, client.ProduceSync(job.Context(), records...).FirstErr())
		}
		writeThird(east, 0)
		east.Kill()
		west.Mirrors(job, "dr", "--failover", "--wait")
		writeThird(west, 1)
		east.Restart(job)
		west.Mirrors(job, "dr", "--failback", "--timeout", "2m")
		writeThird(east, 2)

		c.Bootstrap = strings.Join(east.Bootstrap(), ",")
		printHeading()
		wrong, err := c.readWithEach(job.Context(), stocks, dirs, "(two moves)", input)
		datacenter.Must(job, err)
		if wrong > 0 {
			job.Errorf("%d of %d digests differ", wrong, len(stocks))
		}
	})
}
