package acked

import (
	"context"
	"encoding/binary"
	"fmt"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
)

// Group is a consumer group with one member that counts how often it receives each record of a Producer. Its position
// lives only in the cluster: every Join starts a new client, as a redeployed application would.
type Group struct {
	name     string
	producer *Producer
	leave    func()

	mu   sync.Mutex
	seen map[uint64]int
}

// NewGroup returns a group for the producer's topic that has no member yet.
func (p *Producer) NewGroup(name string) *Group {
	return &Group{name: name, producer: p, leave: func() {}, seen: map[uint64]int{}}
}

// Join replaces the member with one that consumes from the cluster at seeds and commits after every poll.
func (g *Group) Join(seeds []string) error {
	g.Leave()
	clientCtx, abandon := context.WithCancel(context.Background())
	cl, err := kgo.NewClient(kgo.WithContext(clientCtx), kgo.SeedBrokers(seeds...), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics(g.producer.topic),
		kgo.DisableAutoCommit(), kgo.SessionTimeout(6*time.Second), kgo.HeartbeatInterval(time.Second),
		kgo.FetchMaxWait(200*time.Millisecond), kgo.MetadataMinAge(100*time.Millisecond))
	if err != nil {
		abandon()
		return fmt.Errorf("join group %s: %w", g.name, err)
	}
	ctx, stop := context.WithCancel(clientCtx)
	done := make(chan struct{})
	go func() {
		defer close(done)
		defer cl.Close()
		for ctx.Err() == nil {
			cl.PollFetches(ctx).EachRecord(g.count)
			_ = cl.CommitUncommittedOffsets(clientCtx) // a failed commit shows as records read again
		}
	}()
	g.leave = func() {
		stop()
		select {
		case <-done:
		case <-time.After(500 * time.Millisecond): // the cluster may be dead
		}
		abandon()
		<-done
	}
	return nil
}

// Leave stops the member, if there is one.
func (g *Group) Leave() { g.leave() }

func (g *Group) count(r *kgo.Record) {
	if len(r.Value) >= valueHeader && binary.BigEndian.Uint64(r.Value) == g.producer.run {
		g.mu.Lock()
		defer g.mu.Unlock()
		g.seen[binary.BigEndian.Uint64(r.Value[8:])]++
	}
}

// Verdict compares what the group has received so far with what was acknowledged. Lost counts the records that it has
// not received, and Duplicated those that it received more than once.
func (g *Group) Verdict() Verdict {
	g.mu.Lock()
	defer g.mu.Unlock()
	return g.producer.judge(g.seen)
}

// Finish waits until the group has received every acknowledged record or ctx ends, and returns the verdict.
func (g *Group) Finish(ctx context.Context) Verdict {
	defer g.Leave()
	for {
		if v := g.Verdict(); v.Lost == 0 || ctx.Err() != nil {
			return v
		}
		select {
		case <-time.After(200 * time.Millisecond):
		case <-ctx.Done():
		}
	}
}
