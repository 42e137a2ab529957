package parity

import (
	"context"
	"fmt"
	"math/rand/v2"
	"time"
)

// step is one or a few requests. Its choices are made beforehand, so that both clusters get the same.
type step struct {
	kind, args string
	writes     bool
	do         func(*session) string
}

func (st step) run(s *session) string {
	s.failure = nil
	out := st.do(s)
	if s.failure != nil {
		return "no response: " + s.failure.Error()
	}
	return out
}

// kinds lists the steps. A write that differs ends its sequence.
var kinds = []struct {
	name   string
	weight int
	writes bool
	make   func(*generator) (args string, do func(*session) string)
}{
	{"CreateTopics", 4, true, (*generator).createTopic},
	{"DeleteTopics", 1, true, (*generator).deleteTopic},
	{"CreatePartitions", 2, true, (*generator).createPartitions},
	{"IncrementalAlterConfigs", 3, true, (*generator).alterConfig},
	{"AlterConfigs", 1, true, (*generator).replaceConfigs},
	{"DescribeConfigs", 3, false, (*generator).describeConfigs},
	{"Metadata", 2, false, (*generator).metadata},
	{"Produce", 6, true, (*generator).produce},
	{"InitProducerId", 2, true, (*generator).initProducer},
	{"Produce with a producer id", 10, true, (*generator).produceInOrder},
	{"EndTxn", 5, true, (*generator).endTransaction},
	{"TxnOffsetCommit", 2, true, (*generator).commitInTransaction},
	{"Fetch", 8, false, (*generator).fetch},
	{"ListOffsets", 5, false, (*generator).listOffsets},
	{"DeleteRecords", 2, true, (*generator).deleteRecords},
	{"OffsetCommit", 3, true, (*generator).commit},
	{"JoinGroup", 2, true, (*generator).commitAsMember},
	{"OffsetFetch", 4, false, (*generator).fetchOffsets},
	{"OffsetDelete", 1, true, (*generator).deleteOffset},
	{"DeleteGroups", 1, true, (*generator).deleteGroup},
	{"DescribeGroups", 1, false, (*generator).describeGroup},
	{"ListGroups", 1, false, (*generator).listGroups},
	{"CreateAcls", 2, true, (*generator).createACL},
	{"DeleteAcls", 1, true, (*generator).deleteACLs},
	{"DescribeAcls", 1, false, (*generator).describeACLs},
	{"AlterClientQuotas", 2, true, (*generator).alterQuota},
	{"DescribeClientQuotas", 1, false, (*generator).describeQuotas},
	{"AlterUserScramCredentials", 2, true, (*generator).alterUser},
	{"DescribeUserScramCredentials", 1, false, (*generator).describeUser},
}

// topics are created by the first steps, because most others need one.
var topics = []string{"a", "b"}

type generator struct {
	rng    *rand.Rand
	prefix string
	stamp  int64 // Unix ms of the records, ahead of the clock so that no search by time ends at a marker
	made   int
}

func newSequence(ctx context.Context, seed uint64, c *clusters) *sequence {
	return &sequence{
		seed:      seed,
		generator: generator{rng: rand.New(rand.NewPCG(seed, 1)), prefix: fmt.Sprint("s", seed, "-"), stamp: time.Now().Add(30 * time.Minute).UnixMilli()},
		kafka:     newSession(ctx, true, func() string { return c.kafka }),
		pair:      newSession(ctx, false, func() string { return c.writer.ServiceAddresses()[0] }),
	}
}

func (g *generator) next() step {
	total := 0
	for _, k := range kinds {
		total += k.weight
	}
	at := 0
	if g.made++; g.made > len(topics) {
		for n := g.rng.IntN(total); n >= kinds[at].weight; at++ {
			n -= kinds[at].weight
		}
	}
	args, do := kinds[at].make(g)
	return step{kinds[at].name, args, kinds[at].writes, do}
}

func pick[T any](g *generator, of ...T) T { return of[g.rng.IntN(len(of))] }

func (g *generator) rarely() bool  { return g.rng.IntN(8) == 0 }
func (g *generator) topic() string { return g.prefix + pick(g, "a", "a", "b") }
func (g *generator) group() string { return g.prefix + pick(g, "g", "g", "h") }
func (g *generator) user() string  { return g.prefix + pick(g, "u", "u", "v") }

func (g *generator) partition() partition {
	return partition{g.topic(), pick[int32](g, 0, 0, 0, 0, 0, 0, 0, 1, 1, 2)}
}

func (g *generator) version(oldest, newest int16) int16 {
	return oldest + int16(g.rng.IntN(int(newest-oldest)+1))
}

// words joins the choices of a step for its history.
func words(choices ...any) string {
	line := fmt.Sprintln(choices...)
	return line[:len(line)-1]
}
