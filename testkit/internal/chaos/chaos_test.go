package chaos

import (
	"math"
	"testing"
	"time"

	"lockstep/protocol/messages"
	dc "lockstep/testkit/datacenter"
)

var first = partition{"orders", 0}

func recordedAcks() *Acks {
	acks := &Acks{}
	for _, a := range [][2]int64{{1, 10}, {8, 30}, {9, 20}, {11, 40}} { // second, end offset
		acks.add(first, ack{received: time.Unix(a[0], 0), end: a[1]})
	}
	for second := range int64(12) {
		acks.add(partition{"orders", 1}, ack{received: time.Unix(second, 0)})
	}
	return acks
}

func TestClaimCoversEarlierAcks(t *testing.T) {
	for want, claim := range map[int64]dc.Described{
		0:  {ClaimTimeMs: -1},
		10: {ClaimTimeMs: 8000},
		30: {ClaimTimeMs: 8000, ZeroRpo: true},
		40: {ClaimTimeMs: math.MaxInt32},
	} {
		claim.TopicName, claim.Partitions = first.topic, make([]messages.DescribeClusterMirrorsResponsePartition, 1)
		if got := owedOffsets([]dc.Described{claim}, time.Unix(10, 0), recordedAcks())[first]; got != want {
			t.Errorf("T %d, RPO 0 %t: got offset %d, want %d", claim.ClaimTimeMs, claim.ZeroRpo, got, want)
		}
	}
}

func TestGapIsThatOfTheWorstPartition(t *testing.T) {
	for since, want := range map[int64]time.Duration{5: 7 * time.Second, 8: 2 * time.Second} {
		if got := recordedAcks().longestGap(time.Unix(since, 0)); got != want {
			t.Errorf("since second %d: got %s, want %s", since, got, want)
		}
	}
}

func TestScheduleDealsEveryFaultBeforeItRepeats(t *testing.T) {
	s, err := NewSchedule(1, true, "")
	if err != nil {
		t.Fatal(err)
	}
	counts := map[string]int{}
	for round := 1; round <= 2; round++ {
		for range 2*len(siteFaults) + len(mirrorFaults) {
			name := s.Next().Name
			if counts[name]++; counts[name] != round {
				t.Fatalf("%s came %d times in %d rounds", name, counts[name], round)
			}
		}
	}
	if _, err := NewSchedule(1, false, "kill,release"); err == nil {
		t.Error("a fault of mirrors was accepted without a mirror")
	}
}
