package fetcher

import (
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// The newest versions of Fetch, ListOffsets, Metadata, OffsetForLeaderEpoch and DescribeConfigs.
var (
	kafka21 = map[int16]int16{1: 10, 2: 4, 3: 7, 23: 2, 32: 2}
	kafka28 = map[int16]int16{1: 12, 2: 6, 3: 11, 23: 4, 32: 4}
	kafka31 = map[int16]int16{1: 13}
)

// mirrorKafka discovers the topic of a peer with the given API versions, and mirrors its first three records.
func mirrorKafka(t *testing.T, versions map[int16]int16) (r *rig, awaitEnd func(core.Offset)) {
	r = newRig(t, 1, nil)
	r.config["source.cluster.id"] = r.peer.cluster
	r.peer.change(func() { r.peer.versions, r.peer.logs[0].plain = versions, true })
	config, err := ParseConfig(r.config, nil)
	testenv.Must(t, err)
	source, err := Discover(t.Context(), config, func(string) bool { return true })
	if err != nil || len(source.Topics) != 1 {
		t.Fatalf("discovered %+v, %v", source, err)
	}
	topic := source.Topics[0]
	log := r.home.add(core.PartitionID{Topic: topic.ID}, 1)
	r.peer.produce(0, 3, true)
	r.fetchers.Fetch(mirror.FetchTopic{Mirror: "dr", Config: r.config, SourceCluster: source.Cluster, Topic: topic.ID, Name: topic.Name,
		Partitions: 1, Session: 1, Mode: mirror.FetchAsync})
	awaitEnd = func(end core.Offset) {
		t.Helper()
		r.home.await(t, "the copy's end offset", func() bool { return log.end() == end })
	}
	awaitEnd(3)
	return r, awaitEnd
}

func TestMirrorSurvivesSourceUpgradeToTopicIDs(t *testing.T) {
	r, awaitEnd := mirrorKafka(t, kafka21)
	for i, versions := range []map[int16]int16{kafka28, kafka31} {
		r.peer.change(func() { r.peer.versions = versions; r.peer.logs[0].epoch++ })
		r.peer.dropConnections()
		r.peer.produce(0, 1, true)
		awaitEnd(core.Offset(4 + i))
	}
}

func TestMirrorContinuesWhileMetadataEpochsAreStale(t *testing.T) {
	r, awaitEnd := mirrorKafka(t, kafka21)
	for i, bump := range []core.LeaderEpoch{1, 2} {
		r.peer.change(func() { r.peer.logs[0].epoch += bump; r.peer.epochLag += bump })
		r.peer.produce(0, 1, true)
		awaitEnd(core.Offset(4 + i))
	}
}

func TestRecreatedTopicIsNotFetchedByName(t *testing.T) {
	r, awaitEnd := mirrorKafka(t, kafka28)
	r.peer.change(func() { r.peer.topic = core.TopicID{8} })
	r.peer.dropConnections()
	r.peer.produce(0, 5, true)
	r.home.await(t, "the topic to be reported gone, and its check to fail", func() bool {
		return toldOf(r.home, func(mirror.ReportSourceTopicGone) bool { return true }) &&
			toldOf(r.home, func(c mirror.ReportFailure) bool { return c.Text == "the source no longer lists this topic" })
	})
	awaitEnd(3)
}

func TestLogWithoutEpochHistoryIsKeptAfterElection(t *testing.T) {
	r, _ := mirrorKafka(t, kafka28)
	r.peer.change(func() { r.peer.noEpochs = true; r.peer.logs[0].epoch = 2 })
	var first peerFetch
	r.peer.awaitFetch(func(q peerFetch) bool { first = q; return q.Epoch == 2 })
	if first.Offset != 3 || first.Last != core.NoEpoch {
		t.Fatalf("first fetch after the election: %+v, want offset 3 and no last fetched epoch", first)
	}
}

func TestBrokerTopicsAreNeverSelected(t *testing.T) {
	md := metadata{topics: []kmsg.MetadataResponseTopic{
		{Topic: new("flagged"), IsInternal: true}, {Topic: new("__remote_log_metadata")}, {Topic: new("_schemas")},
	}}
	if got := md.matching(func(string) bool { return true }); len(got) != 1 || got[0].Name != "_schemas" {
		t.Fatalf("selected %+v", got)
	}
}

func TestFetchWaitIsShortenedOnlyForPromotion(t *testing.T) {
	r := newRig(t, 1, nil)
	r.config["fetch.wait.max.ms"], r.config["request.timeout.ms"] = "20000", "30000"
	r.home.add(r.id(0), 1)
	r.mirror(1, mirror.FetchAsync)
	r.peer.awaitFetch(func(q peerFetch) bool { return q.MaxWait == 20*time.Second })
	r.fetchers.Fetch(mirror.FetchTopic{Mirror: "dr", Config: r.config, Topic: r.peer.topic, Name: r.peer.name,
		Partitions: 1, Session: 1, Mode: mirror.FetchAsync, WantsSync: true})
	r.peer.awaitFetch(func(q peerFetch) bool { return q.MaxWait == asyncWait })
}

func TestThrottleTimeDelaysNextFetch(t *testing.T) {
	const throttle = 300 * time.Millisecond
	r, awaitEnd := mirrorKafka(t, kafka31)
	var served []time.Time
	r.peer.change(func() {
		r.peer.extra = func(resp *messages.FetchResponse) {
			if len(resp.Responses[0].Partitions[0].Records) > 0 {
				resp.ThrottleTimeMs, served = int32(throttle.Milliseconds()), append(served, time.Now())
			}
		}
	})
	for _, end := range []core.Offset{4, 5} {
		r.peer.produce(0, 1, true)
		awaitEnd(end)
	}
	r.peer.change(func() {
		if gap := served[1].Sub(served[0]); gap < throttle {
			t.Errorf("fetched again after %s, want at least %s", gap, throttle)
		}
	})
}
