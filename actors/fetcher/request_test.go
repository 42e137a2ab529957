package fetcher

import (
	"fmt"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol"
	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// accepted returns the partitions that a request asks for, after checking that a source would decode it.
func (r *streamRig) accepted(req *messages.FetchRequest) (ids []core.PartitionID) {
	r.Helper()
	req.SetVersion(syncFetchVersion)
	header, body, err := protocol.ParseHeader(protocol.AppendRequest(nil, 1, nil, req)[4:])
	if err == nil {
		_, err = protocol.DecodeRequest(header, body)
	}
	if err != nil {
		r.Fatal(err)
	}
	for _, t := range req.Topics {
		for _, p := range t.Partitions {
			ids = append(ids, core.PartitionID{Topic: t.TopicId, Index: p.Partition})
		}
	}
	return ids
}

func TestLargeFetcherKeepsItsRequestsWithinTheSourcesLimit(t *testing.T) {
	const partitions = 15_000
	for _, perTopic := range []int{1, partitions} {
		r := newStreamRig(t, 0)
		for i := range partitions {
			topic := i / perTopic
			id := core.PartitionID{Topic: core.TopicID{byte(topic >> 8), byte(topic)}, Index: int32(i % perTopic)}
			r.addCursor(id).Topic = fmt.Sprintf("%0249d", topic)
		}
		subscribed := 0
		for _, req := range r.requests() {
			subscribed += len(r.accepted(req))
		}
		floors := 0
		for id := range r.f.cursors {
			r.f.floorMoved(id, r.now)
		}
		for _, req := range r.requests() {
			r.accepted(req)
			floors += len(req.Stream.Updates)
		}
		if subscribed != partitions || floors != partitions {
			t.Fatalf("%d per topic: the stream subscribed %d and sent %d floors, want %d", perTopic, subscribed, floors, partitions)
		}

		r.f.closeStream()
		fetched := map[core.PartitionID]bool{}
		for range 12 {
			req, flight := r.f.buildFetch(r.now)
			for _, id := range r.accepted(req) {
				fetched[id] = true
			}
			if r.f.landed(flight); flight.parks {
				t.Fatal("a fetch that lacks partitions waits at the source")
			}
		}
		if len(fetched) != partitions {
			t.Fatalf("%d per topic: ordinary fetches reached %d of %d partitions", perTopic, len(fetched), partitions)
		}

		for _, c := range r.f.cursors {
			c.restart()
		}
		if first, second := len(r.f.dueChecks(r.now)), len(r.f.dueChecks(r.now)); first != maxChecks || second != maxChecks {
			t.Fatalf("checks of %d and %d partitions, want %d each", first, second, maxChecks)
		}
	}
}

func TestSettingsOfManyTopicsAreReadInPages(t *testing.T) {
	source := startPeer(t, 1)
	config, err := ParseConfig(map[string]string{"bootstrap.servers": source.addr()}, nil)
	testenv.Must(t, err)
	conn, err := Dial(t.Context(), config, source.addr())
	testenv.Must(t, err)
	defer conn.Close()
	topics := make([]mirror.SourceTopic, 5000)
	for i := range topics {
		topics[i].Name = fmt.Sprintf("%0249d", i)
	}
	_, err = copySettings(t.Context(), conn, config, topics)
	testenv.Must(t, err)
	for i, topic := range topics {
		if topic.Config["retention.ms"] != "1000" {
			t.Fatalf("topic %d has the settings %v", i, topic.Config)
		}
	}
}
