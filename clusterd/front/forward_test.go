package front

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/broker"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/group"
	"lockstep/actors/core/partition"
	"lockstep/actors/shell"
	"lockstep/clusterd/internal/controlapi"
	"lockstep/journal"
	"lockstep/journal/memory"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/testkit/decoding"
	"lockstep/testkit/testenv"
)

// An API without a case in controlapi.ErrorResponse would report success for a request that never ran.
func TestEveryForwardedVersionCanReportAnError(t *testing.T) {
	for _, a := range messages.APIs() {
		for version := a.Min; version <= a.Max; version++ {
			forwarded, reported := false, false
			for seed := range uint64(20) { // some requests come out empty
				req, _ := messages.NewRequest(a.Key, version)
				decoding.Fill(rand.New(rand.NewPCG(seed, 0)), req)
				if req.SetVersion(version); routeOf(req) == routeLocal {
					continue
				}
				resp := req.ResponseKind()
				if err := resp.ReadFrom(controlapi.ErrorResponse(req, perr.NotController, "why").AppendTo(nil)); err != nil {
					t.Fatalf("%s v%d: %v", a.Name, version, err)
				}
				forwarded, reported = true, reported || strings.Contains(fmt.Sprintf("%+v", resp), "ErrorCode:41")
			}
			if forwarded && !reported {
				t.Errorf("%s v%d carries no error", a.Name, version)
			}
		}
	}
}

// leaseSpy remembers the newest lease, and can refuse new ones.
type leaseSpy struct {
	journal.Coordinator
	newest atomic.Int64
	refuse atomic.Bool
}

func (s *leaseSpy) Grant(ctx context.Context, ttl time.Duration) (journal.LeaseID, error) {
	if s.refuse.Load() {
		return 0, errors.New("unavailable")
	}
	id, err := s.Coordinator.Grant(ctx, ttl)
	s.newest.Store(int64(id))
	return id, err
}

// joinAlone starts a site of one node. depose ends its lease for good.
func joinAlone(t *testing.T) (_ *broker.Cluster, depose func()) {
	etcd, clock := &leaseSpy{Coordinator: memory.NewCoordinator(shell.Env{})}, shell.NewRealClock()
	t.Cleanup(clock.Close)
	peers, err := net.Listen("tcp", "127.0.0.1:0")
	testenv.Must(t, err)
	cluster, err := broker.Join(patient(t), broker.Options{Cluster: "east", Clock: clock, Logger: testLogger(), Groups: group.DefaultSettings(),
		Volumes: []broker.Volume{{ID: 1, Store: memory.New(memory.Options{}), Dir: t.TempDir(), Host: "127.0.0.1", Port: 1}},
		Site:    &broker.Site{Coordinator: etcd, Listener: peers, Address: peers.Addr().String(), VolumeID: [16]byte{1}, LeaseTTL: time.Minute}})
	testenv.Must(t, err)
	t.Cleanup(cluster.Close)
	return cluster, func() {
		etcd.refuse.Store(true)
		if err := etcd.Revoke(t.Context(), journal.LeaseID(etcd.newest.Load())); err != nil {
			t.Error(err)
		}
	}
}

func TestDeposedLeaderGivesNoEndOfALaterEpoch(t *testing.T) {
	cluster, depose := joinAlone(t)
	f := New(Config{Cluster: cluster, Broker: cluster.Brokers()[0], Limits: DefaultLimits(), Log: testLogger()})
	defer f.Close()
	if _, err := shell.Call(patient(t), shell.Env{}, cluster.ToController(), controller.CreateTopic{Name: "t", Partitions: 1, Replication: 1}); err != nil {
		t.Fatal(err)
	}
	ask := func(epoch int32) perr.Code {
		slot := NewSlot()
		f.offsetForLeaderEpoch(&kmsg.OffsetForLeaderEpochRequest{Topics: []kmsg.OffsetForLeaderEpochRequestTopic{
			{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{LeaderEpoch: epoch}}},
		}}, Client{}, slot)
		resp, _ := slot.Wait(nil)
		return perr.Code(resp.(*kmsg.OffsetForLeaderEpochResponse).Topics[0].Partitions[0].ErrorCode)
	}
	waitFor(t, "the leader to respond", func() bool { return ask(1) == perr.None })
	depose()
	waitFor(t, "the lease to end", func() bool { return !cluster.LeaseValid() })
	if own, later := ask(0), ask(1); own != perr.None || later != perr.NotLeaderOrFollower {
		t.Errorf("its own epoch: %s; a later one: %s", own, later)
	}
	mirror := partition.View{Role: partition.Mirroring, Epoch: 14, Epochs: []partition.EpochStart{{Epoch: 3}, {Epoch: 4, Start: 9}}}
	if successorMayExtend(mirror, 3) || !successorMayExtend(mirror, 4) {
		t.Error("only the last source epoch of a mirror is open")
	}
}

func TestDeposedControllerGivesOnlyRetriableErrors(t *testing.T) {
	cluster, depose := joinAlone(t)
	duringRequest := func(kmsg.Request, Client) func(kmsg.Response) {
		depose()
		return nil
	}
	f := New(Config{Cluster: cluster, Broker: cluster.Brokers()[0], Limits: DefaultLimits(), Log: testLogger(), Audit: duringRequest})
	defer f.Close()

	// A successor may have created the mirror, so "no such mirror" would be wrong.
	req := &messages.DeleteClusterMirrorRequest{MirrorName: "dr"}
	wantError := func(wait time.Duration, want perr.Code) {
		t.Helper()
		resp, err := f.forwarder.call(patient(t), req, Client{}, wait)
		if code, why := f.forwarder.explain(req, err); err == nil || code != want {
			t.Fatalf("response %+v, error %s: %s; want %s", resp, code, why, want)
		}
	}
	wantError(time.Minute, perr.CoordinatorNotAvailable)
	wantError(time.Millisecond, perr.NotController)

	waitFor(t, "the term to end", func() bool { return !cluster.Connected() })
	slot := NewSlot()
	f.listGroups(kmsg.NewPtrListGroupsRequest(), Client{}, slot)
	if resp, _ := slot.Wait(nil); resp.(*kmsg.ListGroupsResponse).ErrorCode != int16(perr.CoordinatorLoadInProgress) {
		t.Errorf("ListGroups: %+v", resp)
	}
}
