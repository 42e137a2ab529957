package inside

import (
	"context"
	"strconv"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

// pair is two clusters with a mirrored topic of three partitions that has become SYNC.
type pair struct {
	*testing.T
	src, dst *Site
	producer *kgo.Client
	ctx      context.Context
	acked    map[string]bool
}

func startPair(t *testing.T, settings ...string) *pair {
	t.Helper()
	ctx, cancel := context.WithTimeout(context.Background(), 60*time.Second)
	t.Cleanup(cancel)
	src, dst := Start(t, "src", 3, nil), Start(t, "dst", 3, nil)
	t.Cleanup(func() { testenv.Must(t, dst.ShutDown()) })
	p := &pair{T: t, src: src, dst: dst, ctx: ctx, acked: map[string]bool{}}
	p.src.CreateTopic(t, "orders", 3)
	p.producer = p.src.Client(t, kgo.DefaultProduceTopic("orders"), kgo.RecordPartitioner(kgo.RoundRobinPartitioner()), kgo.MetadataMinAge(50*time.Millisecond))
	p.produce(20)
	p.dst.Protect(t, "dr", p.src.Datacenter, "orders", settings...)
	return p
}

// produce sends n records one after the other and remembers the acknowledged ones; it fails the test if one
// is not acknowledged in the end.
func (p *pair) produce(n int) {
	p.Helper()
	for range n {
		value := strconv.Itoa(len(p.acked))
		if err := p.producer.ProduceSync(p.ctx, kgo.StringRecord(value)).FirstErr(); err != nil {
			p.Fatalf("record %s: %v", value, err)
		}
		p.acked[value] = true
	}
}

// loseSource stops the source, makes the mirrored topic writable, and compares it with what was acknowledged.
func (p *pair) loseSource() {
	p.Helper()
	testenv.Must(p, p.src.ShutDown())
	p.dst.StopTopic(p, "dr", "orders")
	p.dst.AwaitStopped(p, "dr", "orders")
	found := map[string]int{}
	for _, r := range p.dst.ReadAll(p, kgo.ReadUncommitted(), "orders") {
		found[string(r.Value)]++
	}
	for value := range p.acked {
		if found[value] != 1 {
			p.Errorf("acknowledged record %s is %d times at the destination", value, found[value])
		}
	}
}

func TestWhatWasAcknowledgedIsAtTheDestination(t *testing.T) {
	t.Parallel()
	p := startPair(t)
	begin := time.Now()
	p.produce(100)
	t.Logf("100 acks one by one in %v", time.Since(begin))
	p.loseSource()
}

// D19: NATS down, everything still works over the Kafka port. A fetch that parked while it owes a floor would
// hold every ack for its whole wait (F45), which is made so long here that a slow machine is not taken for it.
func TestWithoutNATSEverythingWorksOverTheKafkaPort(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for real timeouts")
	}
	const wait, acks = 3 * time.Second, 10
	p := startPair(t, "lockstep.nats.url", "nats://127.0.0.1:1", "fetch.wait.max.ms", strconv.Itoa(int(wait.Milliseconds())))
	begin := time.Now()
	p.produce(acks)
	d := time.Since(begin)
	t.Logf("%d acks one by one in %v", acks, d)
	if d > acks*wait/2 {
		t.Errorf("%d acks took %v: a parked fetch holds up the floors", acks, d)
	}
	p.loseSource()
}

// Leaders move on both sides while records flow: every source epoch is checked and adopted, every new leader
// at home is aligned (R3, R4, F46).
func TestLeadersMayMoveOnBothSides(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for real timeouts")
	}
	p := startPair(t)
	p.produce(10)
	p.src.StopBroker(t, 1)
	p.produce(20)
	p.dst.StopBroker(t, 2)
	p.produce(20)
	p.src.StartBroker(t, 1)
	p.dst.StartBroker(t, 2)
	p.produce(20)
	p.src.StopBroker(t, 2)
	p.dst.StopBroker(t, 1)
	p.produce(20)
	p.dst.AwaitSync(t, "dr", "orders")
	p.loseSource()
}

// C5: the operator of the source releases us; data flows on, and the topic returns to SYNC by itself.
func TestAReleasedTopicKeepsItsDataFlowingAndReturns(t *testing.T) {
	t.Parallel()
	if testing.Short() {
		t.Skip("waits for real timeouts")
	}
	p := startPair(t)
	p.produce(10)
	before, err := p.dst.Describe(p.ctx, "dr", "orders")
	testenv.Must(t, err)
	released := p.src.Release(t, "dr")
	if released.Number == 0 || released.Cluster != "dst" {
		t.Errorf("released as %+v", released)
	}
	begin := time.Now()
	p.produce(10)
	// The demotion is too brief to poll for, but only it leads to a new registration.
	p.dst.AwaitTopic(t, "dr", "orders", "registered again", func(now datacenter.Described) bool {
		return now.RegistrationEpoch > before.RegistrationEpoch && now.ReleaseNumber > before.ReleaseNumber
	})
	p.dst.AwaitSync(t, "dr", "orders")
	t.Logf("SYNC again after %v", time.Since(begin))
	p.produce(10)
	p.loseSource()
}
