package front

import (
	"net"
	"testing"

	"lockstep/protocol/batch"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// streamClient is the destination's end of a stream to broker 1.
type streamClient struct {
	t        *testing.T
	conn     net.Conn
	settings messages.FetchRequestStream
}

func (h *house) openStream() *streamClient {
	return &streamClient{h.t, dial(h.t, h.addrs[0]), messages.FetchRequestStream{Window: 8, SyncLimit: 1 << 30, AsyncLimit: 1 << 30}}
}

// subscribe sends r with its partitions numbered from first on, each with the given byte limit.
func (c *streamClient) subscribe(r *messages.FetchRequest, first, limit int64) {
	var updates []messages.FetchRequestStreamUpdate
	for i, t := range r.Topics {
		t.Partitions[0].Subscription = first + int64(i)
		updates = append(updates, messages.FetchRequestStreamUpdate{Subscription: first + int64(i), Limit: limit})
	}
	c.send(r, updates)
}

func (c *streamClient) poll(updates ...messages.FetchRequestStreamUpdate) {
	c.send(fetchRequest(1<<20), updates)
}

func (c *streamClient) send(r *messages.FetchRequest, updates []messages.FetchRequestStreamUpdate) {
	c.settings.Updates = updates
	r.Stream, r.MaxWaitMs = &c.settings, 600_000
	if r.MirrorReplicaInfo.Floors == nil {
		r.MirrorReplicaInfo.Floors = &messages.ReplicaFloors{DestinationCluster: "dc2", MirrorName: "m"}
	}
	sendRequest(c.t, c.conn, 0, r, 20)
}

func (c *streamClient) read() *messages.FetchResponse {
	c.t.Helper()
	_, body := readResponse(c.t, c.conn)
	return decodeStrictly(c.t, &messages.FetchRequest{Version: 20}, body).(*messages.FetchResponse)
}

// expect reads a response that lists one subscription, with one batch at offset, or with none if offset is -1.
func (c *streamClient) expect(subscription, offset int64) messages.FetchResponsePartition {
	c.t.Helper()
	resp := c.read()
	if len(resp.Responses) != 1 || len(resp.Responses[0].Partitions) != 1 {
		c.t.Fatalf("want one partition, got %+v", resp)
	}
	p, got := resp.Responses[0].Partitions[0], int64(-1)
	b, rest, err := batch.Parse(p.Records)
	if err == nil {
		got = b.BaseOffset
	}
	if p.ErrorCode != 0 || p.Subscription != subscription || got != offset || len(rest) > 0 {
		c.t.Fatalf("want subscription %d at offset %d, got offset %d in %+v", subscription, offset, got, p)
	}
	return p
}

func TestStreamSendsOnlyChangesAndAcksOnlyFloors(t *testing.T) {
	h, m, id, epoch := gatedHouse(t, 1)
	c := h.openStream()
	c.subscribe(fetchRequest(1<<20, ask{topic: h.fill("idle", 0, 0)}), 1, 1<<20)
	c.expect(1, -1)
	c.subscribe(m.request(id, epoch, 1, 1, 0), 2, 1<<20)
	c.expect(2, -1)
	for range 4 {
		c.poll()
	}
	first := h.waiting("first")
	c.expect(2, 1)
	second := h.waiting("second")
	c.expect(2, 2)
	c.poll(messages.FetchRequestStreamUpdate{Subscription: 2, Limit: 1 << 20, Refresh: true})
	if p := c.expect(2, -1); p.HighWatermark != 1 || !p.Evidence.Gating || len(first) > 0 {
		t.Fatalf("records that were only sent count as durable: %+v", p)
	}
	floor := m.request(id, epoch, 0, 3, 0)
	floor.Topics = nil
	c.send(floor, nil) // behind two waiting requests
	if a, b := <-first, <-second; a.ErrorCode != 0 || b.ErrorCode != 0 {
		t.Fatalf("after the floor: %+v, %+v", a, b)
	}
}

func TestStreamKeepsToItsLimits(t *testing.T) {
	h := newHouse(t, 1)
	c := h.openStream()
	c.subscribe(fetchRequest(1<<20, ask{topic: h.fill("t", 3, 100), maxBytes: 1}), 1, 1)
	c.expect(1, 0)
	c.poll(messages.FetchRequestStreamUpdate{Subscription: 1, Limit: 1, Refresh: true})
	c.expect(1, -1)
	c.settings.AsyncLimit = 1
	c.poll(messages.FetchRequestStreamUpdate{Subscription: 1, Limit: 1 << 20, Refresh: true})
	c.expect(1, -1)
	c.settings.AsyncLimit = 1 << 20
	for offset := int64(1); offset < 3; offset++ {
		c.poll()
		c.expect(1, offset)
	}
	for range c.settings.Window + 1 {
		c.poll()
	}
	if resp := c.read(); len(resp.Responses) != 0 {
		t.Fatalf("a request beyond the window should push out an empty response, got %+v", resp)
	}
}

func TestStreamRefusesReplicaLists(t *testing.T) {
	h := newHouse(t, 1)
	r := fetchRequest(1<<20, ask{topic: h.fill("t", 1, 10)})
	r.Stream = &messages.FetchRequestStream{}
	if code := perr.Code(h.raw(1, r, 20).(*messages.FetchResponse).ErrorCode); code != perr.InvalidRequest {
		t.Fatalf("a stream without floors got %s", code)
	}
}

func TestStreamEndsWhenTheMirrorIsRebound(t *testing.T) {
	h, m, id, epoch := gatedHouse(t, 1)
	c := h.openStream()
	c.subscribe(m.request(id, epoch, 1, 1, 0), 1, 1<<20)
	c.expect(1, -1)
	h.rebind(stranger)
	c.poll(messages.FetchRequestStreamUpdate{Subscription: 1, Refresh: true})
	if code := perr.Code(c.read().ErrorCode); code != perr.ClusterAuthorizationFailed {
		t.Fatalf("the previous principal got %s", code)
	}
}
