package pair

import (
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

// Incident: https://github.com/apache/kafka/pull/11401
func TestRoundPatternsAndExclusionsSurviveTwoMoves(t *testing.T) {
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := roundPair(t, witness, "--exclude", "orders-tmp.*,orders-audit.*")
		roundSwitch(t, witness, east, west)
		west.createTopic(t, "payments0", 1)
		east.pairAgain(t, west.datacenter, 0, "--topics payments.* --exclude orders-local.*")
		east.runMirrors(t, 0, "--alter --mirror dr --drop-patterns orders-audit.*")
		roundSwitch(t, witness, west, east)
		t.Log(west.mustCLI(t, "--list", "--json"))
		for _, topic := range []string{"orders-tmp1", "orders-local1", "orders-audit1", "payments1"} {
			east.createTopic(t, topic, 1)
			east.roundWrite(t, topic, "value")
		}
		roundLose(t, witness, east, west)
		if got, want := west.topicNames(t), []string{"orders", "orders-audit1", "payments0", "payments1"}; !slices.Equal(got, want) {
			t.Errorf("west has %q, want %q", got, want)
		}
	})
}

// Incident: https://github.com/pgpool/pgpool2/issues/147
func TestRoundPairIsRepeatedAfterTheStandbyDiedInIt(t *testing.T) {
	east, west := roundPair(t, false)
	roundLose(t, false, east, west)
	west.createTopic(t, "payments", 3)
	west.roundWrite(t, "payments", "paid")
	west.growTo(t, "orders", 2)
	west.writeOrders(t, -1, "new")
	east.restart(t)
	done := make(chan string, 1)
	go func() {
		out, _ := west.cli(t, "--pair", "--topics", "payments.*", "--timeout", "5s")
		done <- out
	}()
	eventually(t, "east has begun to follow", func() (string, bool) {
		select {
		case out := <-done:
			t.Log(out)
			done <- out
			return "", true
		default:
			return "", slices.Contains(east.topicNames(t), "payments")
		}
	})
	east.Kill()
	t.Log(await(t, "the first --pair ends", done))
	east.restart(t)
	t.Log(west.mustCLI(t, "--pair", "--topics", "payments.*", "--timeout", "30s"))
	if out, _ := clusterctl(t, "status", "--json", "--http", west.HTTP); strings.Contains(out, `"verdict": "UNPROTECTED"`) {
		t.Error("the repeated --pair exited with 0, and the writer is UNPROTECTED")
		roundShow(t, west)
		t.Log(west.mustCLI(t, "--pair", "--timeout", "30s"))
	}
	roundHealed(t, west, east)
	roundLose(t, false, west, east)
	east.roundHas(t, "orders", "first", "new")
	east.roundHas(t, "payments", "paid")
}

// Incident: https://github.com/apache/kafka/pull/704
func TestRoundTopicIsRecreatedInEachOfTwoOutages(t *testing.T) {
	run := func(t *testing.T, witness, otherTopic bool) {
		writer, standby := roundPair(t, witness)
		if otherTopic {
			writer.createTopic(t, "orders-other", 1)
			writer.roundWrite(t, "orders-other", "other")
			roundHealed(t, writer, standby)
		}
		for _, life := range []string{"second", "third"} {
			var offsets kadm.Offsets
			offsets.Add(kadm.Offset{Topic: "orders", At: 1, LeaderEpoch: -1})
			// The site's admin client would remember the id of the deleted topic.
			noError(t, kadm.NewClient(writer.Client(t)).CommitAllOffsets(t.Context(), "billing", offsets))
			standby.awaitGroupOffset(t, "billing", "orders", 1)
			roundLose(t, witness, writer, standby)
			writer, standby = standby, writer
			writer.recreate(t, "orders")
			writer.writeOrders(t, -1, numbered(life, 3)...)
			if out, _ := clusterctl(t, "status", "--json", "--http", writer.HTTP); !strings.Contains(out, takesWrites) {
				t.Errorf("the service listener of %s closed when orders was created again", writer.Cluster)
			}
			standby.restart(t)
			if !witness {
				roundPairPastQuestion(t, writer, standby)
			}
			roundHealed(t, writer, standby)
			standby.roundHas(t, "orders", numbered(life, 3)...)
			writer.wantGroupOffset(t, "billing", "orders", -1)
			standby.wantGroupOffset(t, "billing", "orders", -1)
		}
	}
	t.Run("plain with another topic", func(t *testing.T) { run(t, false, true) })
	roundBothKinds(t, func(t *testing.T, witness bool) { run(t, witness, false) })
}

// Incident: https://github.com/apache/kafka/pull/22248
func TestRoundTopicsChangeWhileTheMirrorIsPaused(t *testing.T) {
	roundBothKinds(t, func(t *testing.T, witness bool) {
		east, west := roundPair(t, witness)
		east.createTopic(t, "orders-gone", 1)
		east.createTopic(t, "orders-cut", 1)
		east.roundWrite(t, "orders-cut", "purged")
		east.commitOffset(t, "billing", "orders", 1)
		west.awaitGroupOffset(t, "billing", "orders", 1)
		roundHealed(t, east, west)
		west.runMirrors(t, 0, "--pause --mirror dr --wait")
		east.deleteTopic(t, "orders-gone")
		east.recreate(t, "orders")
		east.roundWrite(t, "orders-cut", "purged too", "kept")
		east.mustDeleteRecords(t, "orders-cut", 2)
		written := east.producing(t, "orders", 0, acksAll(patience, "new"))
		west.runMirrors(t, 0, "--resume --mirror dr --wait --timeout 30s")
		want := []string{"newer"}
		if a := await(t, "the write is answered", written); a.err == nil && a.code == 0 {
			want = append(want, "new")
		}
		roundHealed(t, east, west)
		east.writeOrders(t, -1, "newer")
		roundSwitch(t, witness, east, west)
		west.roundHas(t, "orders", want...)
		west.roundHas(t, "orders-cut", "kept")
		west.wantGroupOffset(t, "billing", "orders", -1)
	})
}

// Incident: https://github.com/apache/kafka/pull/8232
func TestRoundDefaultQuotaChangesInTwoOutages(t *testing.T) {
	east, west := roundPair(t, true)
	quota := func(s loginSite, ops ...kadm.AlterClientQuotaOp) {
		altered, err := s.kadm().AlterClientQuotas(t.Context(), []kadm.AlterClientQuotaEntry{{Entity: kadm.ClientQuotaEntity{{Type: "user"}}, Ops: ops}})
		noError(t, err)
		noError(t, altered[0].Err)
	}
	quota(east, kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 900000}, kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Value: 800000})
	roundLose(t, true, east, west)
	quota(west, kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Remove: true})
	east.restart(t)
	roundHealed(t, west, east)
	roundLose(t, true, west, east)
	east.roundAwaitAccess(t, "consumer_byte_rate=800000")
	quota(east, kadm.AlterClientQuotaOp{Key: "producer_byte_rate", Value: 900000}, kadm.AlterClientQuotaOp{Key: "consumer_byte_rate", Remove: true})
	west.restart(t)
	roundHealed(t, east, west)
	west.roundAwaitAccess(t, "producer_byte_rate=900000")
	east.roundAwaitAccess(t, "producer_byte_rate=900000")
}

// Incident: https://github.com/redpanda-data/redpanda/pull/30718
func TestRoundRevocationOutlivesTheRestoreOfItsGrantor(t *testing.T) {
	east, west := roundPair(t, true)
	east.Kill()
	roundServes(t, west)
	west.allowWriters(t, "User:contractor", "User:shop")
	west.setPassword(t, "shop", "outage-password")
	backup := west.backUp(t)
	east.restart(t)
	roundHealed(t, west, east)
	roundSwitch(t, true, west, east)
	east.revokeWriters(t, "User:contractor")
	east.setPassword(t, "shop", "final-password")
	west.restore(t, backup)
	roundHealed(t, east, west)
	west.roundAwaitAccess(t, "User:shop")
	roundLose(t, true, east, west)
	west.awaitPassword(t, "final-password")
}

// Incident: https://github.com/apache/kafka/pull/13178
func TestRoundRewindOutlivesAPauseAndARestore(t *testing.T) {
	east, west := roundPair(t, false)
	east.writeOrders(t, -1, numbered("more", 7)...)
	roundSwitch(t, false, east, west)
	west.commitOffset(t, "billing", "orders", 8)
	backup := west.backUp(t)
	roundHealed(t, west, east)
	roundSwitch(t, false, west, east)
	west.runMirrors(t, 0, "--pause --mirror dr --wait")
	east.commitOffset(t, "billing", "orders", 2)
	west.restore(t, backup)
	out, code := west.cli(t, "--resume", "--mirror", "dr", "--wait", "--timeout", "10s")
	t.Log(code, out)
	roundRejoin(t, false, east, west)
	roundSwitch(t, false, east, west)
	west.wantGroupOffset(t, "billing", "orders", 2)
	east.awaitGroupOffset(t, "billing", "orders", 2)
}
