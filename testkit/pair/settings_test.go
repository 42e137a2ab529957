package pair

import (
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
)

// What a topic says of acks=1, and a broker of its claims, counts over the wire: a record that only its source has
// is refused or waits, and a claim is called unconfirmed soon after the source has died.
func TestWeakAcksAndTheLeaseFollowTheirSettings(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1"})
	destination := start(t, process.Spec{Cluster: "dc2", Args: []string{"--set", "lockstep.claim.lease.ms=1500"}})
	destination.createMirror(t, "dr", source)
	topics := map[string]string{"refusing": "refuse", "upgrading": "upgrade", "allowing": "allow"}
	for topic, weak := range topics {
		source.create(t, topic, 1, 3, map[string]string{"lockstep.weak.acks": weak})
		source.wantAnswer(t, topic, 0, send{14, 1, time.Second, "not gated yet"}, perr.None)
		destination.startSync(t, "dr", topic)
		destination.awaitSync(t, "dr", topic)
	}
	source.wantAnswer(t, "refusing", 0, send{11, 1, time.Second, "weak"}, perr.InvalidRequiredAcks, "lockstep.weak.acks")
	source.wantAnswer(t, "upgrading", 0, send{14, 1, patience, "strong"}, perr.None)
	destination.pause(t)
	source.wantAnswer(t, "upgrading", 0, send{14, 1, time.Second, "strong"}, perr.MirrorSyncReplicationTimeout)
	source.wantAnswer(t, "allowing", 0, send{14, 1, time.Second, "weak"}, perr.None)
	destination.resume(t)
	destination.awaitSync(t, "dr", "allowing")
	died := time.Now()
	source.Kill()
	destination.awaitTopic(t, "dr", "allowing", "unconfirmed", func(now described) bool { return now.Unconfirmed })
	if took := time.Since(died); took > 8*time.Second {
		t.Errorf("a lease of 1.5 s was over after %s", took)
	}
}
