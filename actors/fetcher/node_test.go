package fetcher

import (
	"context"
	"log/slog"
	"maps"
	"net"
	"slices"
	"testing"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/actors/core/partition"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// nodeRig is the mirror of node 1, without its goroutine. Source broker 1 has led all four partitions for an hour.
type nodeRig struct {
	*home
	noLinks
	run       *mirrorRun
	image     *image.Image
	forgotten []int32
}

var nodeTopic = core.TopicID{7}

func newNodeRig(t *testing.T) *nodeRig {
	r := &nodeRig{home: newHome(t)}
	r.run = newMirrorRun(New(Options{Node: 1, Destination: r, Links: r, Log: slog.New(slog.DiscardHandler)}), "dr")
	r.run.receive(mirror.FetchTopic{Topic: nodeTopic, Partitions: 4, Mode: mirror.FetchSync})
	r.run.brokers[1] = "unused"
	for i := range int32(4) {
		r.run.leaders[core.PartitionID{Topic: nodeTopic, Index: i}] = leadership{broker: 1, epoch: 3, since: time.Now().Add(-time.Hour)}
	}
	return r
}

func (r *nodeRig) Image() *image.Image { return r.image }

func (r *nodeRig) ForgetPartition(_ core.MirrorName, id core.PartitionID) {
	r.forgotten = append(r.forgotten, id.Index)
}

// elect returns the partitions that the node fetches under the given local leaders.
func (r *nodeRig) elect(controller core.ReplicaID, leaders ...core.ReplicaID) (fetched []assignment) {
	topic := &image.Topic{}
	for _, leader := range leaders {
		topic.Partitions = append(topic.Partitions, image.Partition{Leader: leader})
	}
	r.image = &image.Image{Controller: controller, Topics: map[core.TopicID]*image.Topic{nodeTopic: topic}}
	ledHere{}.follow(r.run)
	for _, a := range r.run.place(maps.Keys(r.run.changed))[1] {
		fetched = append(fetched, a)
	}
	clear(r.run.changed)
	slices.SortFunc(fetched, func(a, b assignment) int { return int(a.ID.Index - b.ID.Index) })
	return fetched
}

func TestNodeFetchesWhatItLeadsAtItsShareOfTheRate(t *testing.T) {
	r := newNodeRig(t)
	r.run.config.ThrottledRate = 1000
	if got := r.elect(2, 1, 2, 3, core.NoReplica); len(got) != 1 || got[0].ID.Index != 0 || r.run.throttledRate() != 250 {
		t.Fatalf("fetches %+v at %d B/s", got, r.run.throttledRate())
	}
	got := r.elect(1, 2, 1, 3, core.NoReplica)
	if len(got) != 2 || got[0].ID.Index != 1 || got[1].ID.Index != 3 || r.run.throttledRate() != 500 {
		t.Errorf("as the controller, fetches %+v at %d B/s", got, r.run.throttledRate())
	}
	if !slices.Equal(r.forgotten, []int32{0}) {
		t.Errorf("stopped repeating the floors of %v", r.forgotten)
	}
}

func TestNewLeaderDoesNotAlignWithADeposedSourceLeader(t *testing.T) {
	r := newNodeRig(t)
	r.elect(2, 2, 2, 2, 2)
	f, c := &fetcher{mirror: r.run}, newCursor(r.elect(2, 1, 2, 2, 2)[0])
	if !f.waitsForNewer(c, partition.View{Mirroring: true, Adopted: 4}, time.Now()) {
		t.Error("a log of source epoch 4 is compared with the leader of epoch 3")
	}
}

func TestMetadataComesFromEachBrokerInTurnPastOneThatHangs(t *testing.T) {
	hung, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	defer func() { _ = hung.Close() }()
	m, first, last := newNodeRig(t).run, startPeer(t, 1).addr(), startPeer(t, 1).addr()
	m.brokers, m.config = nil, Config{Bootstrap: first + "," + hung.Addr().String() + "," + last, ClientID: clientID, RequestTimeout: time.Minute}
	asked := map[string]bool{}
	for i := 0; i < 10 && len(asked) < 2; i++ {
		testenv.Must(t, m.tryBrokers(func(_ context.Context, c *Conn) error { asked[c.addr] = true; return nil }))
	}
	if !asked[first] || !asked[last] {
		t.Errorf("asked only %v", asked)
	}
}

func TestDoubtfulSourceLeaderLeadsToMetadataRequests(t *testing.T) {
	respond := func(sync bool, evidence ...messages.PartitionEvidence) func(*fetcher, time.Time) {
		return func(f *fetcher, now time.Time) {
			f.leader.heardAt = now
			for _, e := range evidence {
				f.leader.observe(&messages.FetchResponsePartition{Evidence: &e}, sync, now)
			}
		}
	}
	for name, row := range map[string]struct {
		step  func(*fetcher, time.Time)
		doubt bool
	}{
		"gating":                 {respond(true, messages.PartitionEvidence{Gating: true, TimeMs: 1}), false},
		"async, single-process":  {respond(false, messages.PartitionEvidence{}), false},
		"async, lost controller": {respond(false, messages.PartitionEvidence{TimeMs: 1}, messages.PartitionEvidence{}), true},
		"sync, lost controller":  {respond(true, messages.PartitionEvidence{}), true},
		"silent":                 {func(*fetcher, time.Time) {}, true},
		"unreachable":            {func(f *fetcher, _ time.Time) { f.stream, f.pause.last = nil, connectPace.most }, true},
	} {
		start := time.Now()
		f := &fetcher{mirror: newNodeRig(t).run, stream: &stream{}, leader: leaderWatch{heardAt: start, doubtedSince: start}}
		for now := start; now.Sub(start) < 5*time.Second; now = now.Add(watchEvery) {
			row.step(f, now)
			f.watchLeader(now)
		}
		if n := len(f.mirror.inbox.take()); row.doubt && (n < 5 || n > 20) || !row.doubt && n > 0 {
			t.Errorf("%s: %d metadata requests in 5 s", name, n)
		}
	}
}
