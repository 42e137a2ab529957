package bus

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/protocol/messages"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

var rightPeer = Peer{Key: core.MirrorKey{Cluster: "dst", Mirror: "dr"}, Principal: "User:mirror"}

// securedPair is a source that requires grants and a destination that asks for them.
type securedPair struct {
	*world
	src     atomic.Pointer[Bus]
	dst     *Bus
	revoked atomic.Bool
	senders []Peer // of the commands that the source ran; guarded by world.mu
}

func newSecuredPair(t *testing.T, source Options, config map[string]string) *securedPair {
	p := &securedPair{world: newWorld(t)}
	p.startSource(source)
	p.dst = p.openWith(Options{Cluster: "dst", Listen: "127.0.0.1:0", Ask: func(ctx context.Context, _ map[string]string, req kmsg.Request) (kmsg.Response, error) {
		if open, ok := req.(*messages.OpenMirrorLinkRequest); ok {
			return p.src.Load().Grant(rightPeer, open.LinkId, "")
		}
		return p.ask(ctx, config, req)
	}})
	p.dst.Connect("dr", facts.Source{Cluster: "src", Grants: true, Config: config})
	return p
}

func (w *world) openWith(o Options) *Bus {
	o.Lease, o.Source, o.Home, o.Log = time.Hour, w, w, slog.New(slog.DiscardHandler)
	b, err := Open(o)
	testenv.Must(w.t, err)
	w.t.Cleanup(b.Close)
	return b
}

func (p *securedPair) startSource(o Options) {
	o.Cluster, o.Secured = "src", true
	o.Permits = func(peer Peer) bool { return !p.revoked.Load() && (peer.Key != rightPeer.Key || peer == rightPeer) }
	o.HandleAs = func(peer Peer, req kmsg.Request, reply func(kmsg.Response)) {
		p.change(func() { p.senders = append(p.senders, peer) })
		p.Handle(req, reply)
	}
	p.src.Store(p.openWith(o))
}

// carries checks that a floor reaches the source and a notice the destination.
func (p *securedPair) carries(floor core.Offset) {
	p.t.Helper()
	p.dst.Placed("dr", id(1), 1, true)
	p.dst.PublishFloor(id(1), floorAt(int64(floor), floor))
	p.await("the floor", func() bool { return p.newest[id(1)].Floor == floor })
	p.change(func() { p.told = nil })
	p.src.Load().Released(rightPeer.Key, 1, nil)
	p.await("the notice", func() bool { return len(p.told) > 0 })
}

func awaitDown(t *testing.T, b *Bus, reason string) {
	t.Helper()
	eventually.True(t, "the link is down: "+reason, func() bool {
		status, _ := b.Status("dr")
		return status.Err != nil && strings.Contains(strings.ToLower(status.Err.Error()), reason) && !b.Connected("dr")
	})
}

// The server here checks nothing, so only the signatures protect the mirror.
func TestAFloorCountsOnlyForTheMirrorThatSignedIt(t *testing.T) {
	shared := externalServer(t, nil)
	p := newSecuredPair(t, Options{URL: shared.ClientURL()}, nil)
	p.carries(1)
	src := p.src.Load()
	issue := func(peer Peer) grant {
		g, err := src.grants.issue("src", peer, "", time.Now())
		testenv.Must(t, err)
		return g
	}
	right := src.grants.ofMirror(rightPeer.Key, time.Now())[0]
	otherMirror := issue(Peer{Key: core.MirrorKey{Cluster: "dst", Mirror: "other"}, Principal: rightPeer.Principal})
	otherUser := issue(Peer{Key: rightPeer.Key, Principal: "User:other"})
	unknown := channel{source: "src", id: src.grants.prefix + "unknown"}
	m := &messages.ReplicaFloors{DestinationCluster: "dst", MirrorName: "dr"}
	facts.AddFloor(m, id(2), floorAt(1, 99))
	floors := messages.EncodeBus(m)
	notice := messages.EncodeBus(&messages.ReleasedNotice{SourceCluster: "src", DestinationCluster: "dst", MirrorName: "dr", ReleaseNumber: 9})

	nc, err := nats.Connect(shared.ClientURL())
	testenv.Must(t, err)
	defer nc.Close()
	denied := func() int64 { return src.Counts().Denied + p.dst.Counts().Denied }
	for name, message := range map[string]*nats.Msg{
		"unsigned floors":          {Subject: floorsSubject("src", 1), Data: floors},
		"a command":                {Subject: controlSubject("src"), Reply: "reply"},
		"no signature":             {Subject: right.upSubject(), Data: floors},
		"an empty message":         {Subject: right.upSubject()},
		"another link's key":       {Subject: right.upSubject(), Data: otherMirror.sign(kindFloors, floors)},
		"a reflected message":      {Subject: right.upSubject(), Data: right.sign(kindResponse, floors)},
		"another mirror's link":    {Subject: otherMirror.upSubject(), Data: otherMirror.sign(kindFloors, floors)},
		"another principal's link": {Subject: otherUser.upSubject(), Data: otherUser.sign(kindFloors, floors)},
		"no grant":                 {Subject: unknown.upSubject(), Data: unknown.sign(kindFloors, floors)},
		"a foreign reply subject":  {Subject: otherMirror.upSubject(), Reply: right.downSubject(), Data: otherMirror.sign(kindRequest, notice)},
		"a wrongly signed notice":  {Subject: right.downSubject(), Data: otherMirror.sign(kindEvidence, notice)},
	} {
		before := denied()
		testenv.Must(t, nc.PublishMsg(message))
		eventually.True(t, name+" is denied", func() bool { return denied() > before })
	}
	p.change(func() {
		if _, counted := p.newest[id(2)]; counted || len(p.told) != 1 {
			t.Errorf("denied messages had an effect: floors %v, commands %v", p.newest, p.told)
		}
	})
	testenv.Must(t, nc.Publish(right.upSubject(), right.sign(kindFloors, floors)))
	p.await("the same floor, properly signed", func() bool { return p.newest[id(2)].Floor == 99 })
}

func TestSecuredLinkFollowsRestartsAndRevocation(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	p := newSecuredPair(t, Options{Listen: "127.0.0.1:0"}, nil)
	p.carries(1)
	if url := p.src.Load().AnonymousURL(); url != "" {
		t.Errorf("older destinations are sent to %s, which refuses them", url)
	}
	p.src.Load().Close()
	p.startSource(Options{Listen: "127.0.0.1:0"})
	p.carries(2)
	p.revoked.Store(true)
	awaitDown(t, p.dst, "did not respond")
	p.revoked.Store(false)
	p.carries(3)
}

func TestGrantsAreRenewedReplacedAndBounded(t *testing.T) {
	var table grants
	now := time.Now()
	issue := func(peer Peer, renew string) grant {
		g, err := table.issue("src", peer, renew, now)
		testenv.Must(t, err)
		return g
	}
	valid := func(g grant) bool { _, ok := table.find(g.id, now); return ok }
	first := issue(rightPeer, "")
	if g := issue(Peer{Key: rightPeer.Key, Principal: "User:other"}, first.id); g.key == first.key || !valid(first) {
		t.Error("another principal took over the grant")
	}
	for range 10 {
		if now = now.Add(renewEvery); issue(rightPeer, first.id).channel != first.channel {
			t.Fatal("a renewal changed the credentials")
		}
	}
	second := issue(rightPeer, "")
	if valid(first) || !valid(second) {
		t.Error("a new grant did not replace the old one")
	}
	if now = now.Add(grantLifetime); valid(second) || len(table.ofMirror(rightPeer.Key, now)) > 0 {
		t.Error("the grant did not expire")
	}
	for i := range maxGrants {
		issue(Peer{Key: core.MirrorKey{Mirror: core.MirrorName(fmt.Sprint(i))}}, "")
	}
	if _, err := table.issue("src", Peer{}, "", now); err == nil {
		t.Error("a principal exceeded its limit")
	}
	issue(rightPeer, "")
}

func TestAdvertisedCredentialsGoOnlyIntoGrants(t *testing.T) {
	const url = "nats://mirror:hunter2@127.0.0.1:4222"
	b := newWorld(t).openWith(Options{Cluster: "src", Listen: "127.0.0.1:0", Advertise: url})
	granted, err := b.Grant(rightPeer, "", "")
	testenv.Must(t, err)
	malformed := b.CheckLink(t.Context(), facts.Source{Cluster: "src", NATSURL: "nats://mirror:hunter2@[bad"})
	if shown := fmt.Sprint(b.URL(), b.AnonymousURL(), malformed); strings.Contains(shown, "hunter2") || malformed.Err == nil || granted.Url != url {
		t.Errorf("shown %s, granted %s", shown, granted.Url)
	}
	if status := b.CheckLink(t.Context(), facts.Source{Cluster: "kafka"}); !errors.Is(status.Err, ErrNoNATS) {
		t.Errorf("a source without NATS: %v", status.Err)
	}
}
