// Load writes ten records a second to each of six partitions until SIGTERM, and then reads them back. For each ack it
// prints when the write began and how long it took, in seconds. It fails if a write fails or a record is lost.
//
// Usage: load CLIENT-PROPERTIES BOOTSTRAP TOPIC
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"os/signal"
	"strings"
	"sync"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/properties"
)

func must[T any](value T, err error) T {
	if err != nil {
		log.Fatal(err)
	}
	return value
}

func main() {
	topic := os.Args[3]
	// With its defaults, the client itself would wait 5 s before it looks for a new leader.
	options := append(must(properties.Kgo(must(properties.Parse(string(must(os.ReadFile(os.Args[1]))))))), kgo.SeedBrokers(strings.Split(os.Args[2], ",")...),
		kgo.DialTimeout(2*time.Second), kgo.MetadataMinAge(time.Second), kgo.RetryBackoffFn(func(int) time.Duration { return 250 * time.Millisecond }))
	producer := must(kgo.NewClient(append(options, kgo.RecordPartitioner(kgo.ManualPartitioner()))...))
	running, stop := signal.NotifyContext(context.Background(), syscall.SIGTERM)
	defer stop()

	var writers sync.WaitGroup
	var mu sync.Mutex
	unread := map[string]bool{}
	for partition := range int32(6) {
		writers.Go(func() {
			for tick := time.Tick(100 * time.Millisecond); running.Err() == nil; <-tick {
				began := time.Now()
				record := &kgo.Record{Topic: topic, Partition: partition, Value: fmt.Append(nil, partition, began.UnixNano())}
				must(producer.ProduceSync(context.Background(), record).First())
				mu.Lock()
				unread[string(record.Value)] = true
				fmt.Printf("%d %.3f\n", began.Unix(), time.Since(began).Seconds())
				mu.Unlock()
			}
		})
	}
	writers.Wait()

	acknowledged, consumer := len(unread), must(kgo.NewClient(append(options, kgo.ConsumeTopics(topic))...))
	reading, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	for len(unread) > 0 && reading.Err() == nil {
		consumer.PollFetches(reading).EachRecord(func(r *kgo.Record) { delete(unread, string(r.Value)) })
	}
	if log.Printf("%d records acknowledged, %d lost", acknowledged, len(unread)); len(unread) > 0 {
		os.Exit(1)
	}
}
