package mesh

import (
	"bytes"
	"reflect"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/partition"
	"lockstep/actors/internal/seam"
	"lockstep/protocol/batch"
	"lockstep/testkit/wire"
)

func testBatches() []batch.Batch {
	large := batch.Build(batch.Batch{ProducerID: 7}, []batch.Record{{Value: make([]byte, 3*bufferBytes)}})
	return []batch.Batch{large.Stamped(4, 2), batch.Nothing(5, 9, 2)}
}

func replicaMessages() []seam.Message {
	return []seam.Message{
		{From: 1, To: 2, Command: partition.JoinLeader{From: 1, LEO: 4}},
		{From: 1, To: 2, Command: partition.AlignTo{From: 1, EndOffset: 4}},
		{From: 1, To: 2, Command: partition.Aligned{From: 1, Tail: 4}},
		{From: 1, To: 2, Command: partition.Replicate{From: 1, HW: 4}},
		{From: 1, To: 2, Command: partition.Replicate{From: 1, Batches: testBatches()}},
		{From: 1, To: 2, Report: &partition.ReportDurable{LEO: 10}},
		{From: 1, To: 2, Read: &seam.Read{MaxBytes: 100}},
		{From: 1, To: 2, CatchUp: &partition.Replicate{From: 1, Batches: testBatches()}},
	}
}

func TestReplicaMessagesArriveUnchanged(t *testing.T) {
	for _, security := range []func(*Config){nil, mutualTLS(t), func(c *Config) { c.Level = checksumLevel }} {
		one, two, _ := connect(t, security)
		for i, sent := range replicaMessages() {
			one.replicas.Send(sent)
			if want := replicaMessages()[i]; !reflect.DeepEqual(await(t, two.messages), want) || !reflect.DeepEqual(sent, want) {
				t.Errorf("message %d changed", i)
			}
		}
	}
}

func TestDamagedBatchesAreNotDelivered(t *testing.T) {
	const value, epoch = "the value", "\x7e\x7d\x7c\x7b"
	batches := []batch.Batch{batch.Build(batch.Batch{}, []batch.Record{{Value: []byte(value)}}).Stamped(4, 0x7e7d7c7b)}
	for name, c := range map[string]struct {
		level   int
		damaged string
	}{"a record from an older node": {2, value}, "a leader epoch": {checksumLevel, epoch}} {
		t.Run(name, func(t *testing.T) {
			for _, m := range []seam.Message{
				{From: 1, To: 2, Command: partition.Replicate{From: 1, Batches: batches}},
				{From: 1, To: 2, CatchUp: &partition.Replicate{From: 1, Batches: batches}},
			} {
				one, two, _ := connectThrough(t, func(config *Config) { config.Level = c.level }, func(_ wire.Way, pass func([]byte)) func([]byte) {
					return func(b []byte) { pass(bytes.ReplaceAll(b, []byte(c.damaged), []byte("?"+c.damaged[1:]))) }
				})
				lane := Pushes
				if m.CatchUp != nil {
					lane = Bulk
				}
				one.replicas.Send(m)
				select {
				case got := <-two.messages:
					t.Fatalf("the follower got %+v", got)
				case <-two.down[lane]:
				}
			}
		})
	}
}

func TestBothReplicasLearnOfAReconnect(t *testing.T) {
	one, two, proxy := connect(t, nil)
	proxy.Cut()
	awaitUp(t, one, two)
	if len(one.reconnected) != 4 || len(two.reconnected) != 4 {
		t.Errorf("got %d and %d notices, want one for each connection that carries reports or pushes", len(one.reconnected), len(two.reconnected))
	}
}

func TestNodeSendsOnlyInItsOwnName(t *testing.T) {
	for _, forged := range []seam.Message{
		{From: 3, To: 2, Report: &partition.ReportDurable{LEO: 10}},
		{From: 1, To: 2, Command: partition.Replicate{From: 3}},
		{From: 1, To: 2, Command: partition.Advanced{HW: 10}},
	} {
		one, two, _ := connect(t, nil)
		one.replicas.Send(forged)
		select {
		case <-two.log:
		case <-two.messages:
			t.Errorf("delivered %+v", forged)
		}
	}
}

func TestOnlyEarlyRepeatsOfAReadAreSuppressed(t *testing.T) {
	peers := NewPeers(nil, nil)
	for _, step := range []struct {
		at         time.Duration
		from       core.Offset
		suppressed bool
	}{{0, 5, false}, {readRetry - 1, 5, true}, {readRetry, 5, false}, {readRetry, 9, false}} {
		m := seam.Message{Read: &seam.Read{From: step.from}}
		if got := peers.repeatsRead(m, time.Unix(0, int64(step.at))); got != step.suppressed {
			t.Errorf("%+v: got %t", step, got)
		}
	}
}

func FuzzFrame(f *testing.F) {
	payload := batch.Nothing(5, 9, 2).Bytes
	for _, m := range replicaMessages()[:4] {
		body, err := encode(m, nil)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(bytes.Join([][]byte{frame{kind: kindMessage, name: replicaMessage, body: body}.header(len(payload)), body, payload}, nil))
	}
	for _, compact := range []frame{pushFrame(seam.Message{}, partition.Replicate{}), reportFrame(seam.Message{Report: &partition.ReportDurable{}})} {
		f.Add(append(compact.header(0), compact.body...))
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		got, err := readFrame(bytes.NewReader(data), maxHelloBytes)
		if err != nil {
			return
		}
		if again := bytes.Join([][]byte{got.header(len(got.payload)), got.body, got.payload}, nil); !bytes.HasPrefix(data, again) {
			t.Fatalf("read %x as %x", data, again)
		}
		if m, err := decodeReplicaMessage(got); err == nil {
			if _, err := encode(m, nil); err != nil {
				t.Fatalf("decoded a message that cannot be sent: %v", err)
			}
		}
	})
}
