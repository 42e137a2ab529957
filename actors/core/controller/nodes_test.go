package controller

import (
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
)

// nodeWorld is a world of nodes, with topic "t" of one partition on nodes 1, 2 and 3.
type nodeWorld struct {
	*world
	members map[core.ReplicaID]int64
	disks   map[core.ReplicaID]disk
	racks   map[core.ReplicaID]string
	leases  int64

	unreached []core.ReplicaID // by the next node that registers
	weakAcks  bool             // leaders hold acks=1 records above their high watermarks
}

// disk is a value, so a test can keep a copy and put it back.
type disk struct {
	volume byte
	boots  []Boot
	leo    core.Offset
}

func emptySite(t *testing.T, racks ...string) *nodeWorld {
	s := &nodeWorld{world: newWorld(t), members: map[core.ReplicaID]int64{}, disks: map[core.ReplicaID]disk{}, racks: map[core.ReplicaID]string{}}
	s.do(BeginTerm{Cluster: "east", Controller: 1})
	for i, rack := range racks {
		s.racks[core.ReplicaID(i+1)] = rack
		s.start(core.ReplicaID(i + 1))
	}
	return s
}

func newSite(t *testing.T) *nodeWorld {
	s := emptySite(t, "", "", "")
	s.create(CreateTopic{Name: "t", Fresh: part.Topic, Partitions: 1, Replication: -1}, 0)
	return s
}

func (s *nodeWorld) boot(id core.ReplicaID) Boot { return s.disks[id].boots[len(s.disks[id].boots)-1] }

func (s *nodeWorld) start(id core.ReplicaID) Done {
	s.leases++
	d := s.disks[id]
	d.boots = append(slices.Clone(d.boots), Boot{ID: core.Incarnation{byte(s.leases)}})
	s.disks[id], s.members[id] = d, s.leases
	return s.register(id, false)
}

func (s *nodeWorld) register(id core.ReplicaID, leaving bool) Done {
	return find[Done](s.t, s.do(RegisterNode{Broker: image.Broker{ID: id, Live: true}, Boots: s.disks[id].boots, Node: image.Node{
		Epoch: s.members[id], Boot: s.boot(id).ID, Volume: core.Incarnation{1, s.disks[id].volume}, Rack: s.racks[id], Leaving: leaving, Unreached: s.unreached,
		Listeners: map[string]string{"PLAINTEXT": fmt.Sprintf("node-%d:9092", id)},
	}}))
}

func (s *nodeWorld) kill(ids ...core.ReplicaID) {
	for _, id := range ids {
		delete(s.members, id)
	}
	s.do(FenceNodes{Members: s.members})
}

func (s *nodeWorld) mark(id core.ReplicaID, closed bool) {
	d, boot := s.disks[id], s.boot(id)
	boot.Mark, boot.Closed = boot.Mark+1, closed
	d.boots = append(slices.Clone(d.boots[:len(d.boots)-1]), boot)
	if s.disks[id] = d; !closed {
		s.do(NoteVolumeMark{Broker: id, Boot: boot})
	}
}

func (s *nodeWorld) shutDown(ids ...core.ReplicaID) {
	for _, id := range ids {
		s.mark(id, true)
	}
	s.kill(ids...)
}

func (s *nodeWorld) write(leo core.Offset, ids ...core.ReplicaID) {
	for _, id := range ids {
		d := s.disks[id]
		d.leo = leo
		s.disks[id] = d
	}
}

func (s *nodeWorld) logEnd(id core.ReplicaID) ReportLogEnds {
	return ReportLogEnds{Boot: s.boot(id).ID, Logs: []FinalLog{{log(id, 0, s.disks[id].leo, false), s.p().LeaderEpoch}}}
}

func (s *nodeWorld) restart(ids ...core.ReplicaID) {
	for _, id := range ids {
		s.start(id)
		s.do(s.logEnd(id))
	}
}

func proposal(p PartitionRecord, isr ...core.ReplicaID) ChangeISR {
	return ChangeISR{ID: p.id(), Leader: p.Leader, Epoch: p.LeaderEpoch, PartitionEpoch: p.PartitionEpoch, ISR: isr}
}

func (s *nodeWorld) yield(p PartitionRecord) {
	if told, _ := s.img.Partition(p.id()); told.Yield {
		s.do(YieldLeadership{Broker: told.Leader, Partitions: []Leadership{{p.id(), told.LeaderEpoch, !s.weakAcks}}})
	}
}

func (s *nodeWorld) want(leader core.ReplicaID, isr ...core.ReplicaID) {
	s.t.Helper()
	if p := s.p(); p.Leader != leader || !slices.Equal(p.ISR, isr) {
		s.t.Fatalf("want leader %d and ISR %v, got %+v", leader, isr, p)
	}
	s.replay()
}

func TestNewTermKeepsHealthyLeaders(t *testing.T) {
	s := newSite(t)
	delete(s.members, 3)
	s.do(BeginTerm{Cluster: "east", Controller: 2, Members: s.members})
	s.want(1, 1, 2)
	if s.p().LeaderEpoch != 0 || s.img.Term != 2 || s.img.Controller != 2 || s.img.ShardOwner(0) != 2 {
		t.Fatalf("%s; image %+v", s.state(), s.img)
	}
	events := len(s.entries)
	s.kill()
	if s.register(1, false); len(s.entries) != events {
		t.Fatal("repeated commands were journaled")
	}
	s.start(1) // before the controller has seen the old lease end
	s.want(2, 2)
}

func TestRollbackIsDetected(t *testing.T) {
	for name, backup := range map[string]func(*nodeWorld) disk{
		"to a cleanly closed copy": func(s *nodeWorld) disk {
			s.shutDown(1)
			defer func() {
				s.start(1)
				s.do(proposal(s.p(), 1, 2, 3))
			}()
			return s.disks[1]
		},
		"past a mark": func(s *nodeWorld) disk {
			defer s.mark(1, false)
			return s.disks[1]
		},
		"to an empty disk": func(*nodeWorld) disk { return disk{volume: 1} },
	} {
		t.Run(name, func(t *testing.T) {
			s := newSite(t)
			old := backup(s)
			s.shutDown(1, 2, 3)
			s.disks[1] = old
			s.restart(1)
			if s.want(core.NoReplica, 1, 2, 3); !s.img.Brokers[1].Lossy {
				t.Fatal("node 1 is not LOSSY")
			}
			s.start(2) // a clean shutdown needs no comparison
			s.want(2, 2)
		})
	}
}

func TestOutageComparesTwoLogs(t *testing.T) {
	s := newSite(t)
	s.write(10, 2, 3) // node 1 is rolled back
	s.kill(1, 2, 3)
	s.restart(1)
	s.want(core.NoReplica, 1, 2, 3)
	s.restart(3)
	if s.want(3, 3); s.p().LastUnclean != core.NoEpoch {
		t.Fatal("the election counts as unclean")
	}
	if p := s.p(); p.LastUnverified != p.LeaderEpoch {
		t.Errorf("the last epoch after a crash of all replicas is %d, want %d", p.LastUnverified, p.LeaderEpoch)
	}
}

func TestLastISRMemberIsComparedToo(t *testing.T) {
	s := newSite(t)
	s.kill(3)
	s.write(10, 2) // node 1 is rolled back
	s.kill(2)
	s.kill(1)
	s.restart(1, 3)
	if s.want(core.NoReplica, 1); !strings.Contains(s.p().Text, "start node 2") {
		t.Fatal(s.p().Text)
	}
	s.restart(2)
	s.want(2, 2)
}

func TestLowerMinISREndsEligibility(t *testing.T) {
	s := newSite(t)
	s.kill(2, 3)
	for _, minISR := range []string{"1", "2"} {
		s.do(AlterTopic{ID: part.Topic, Set: map[string]string{"min.insync.replicas": minISR}})
	}
	s.kill(1)
	s.restart(2, 3)
	s.disks[1] = disk{volume: 1}
	if done := s.start(1); !strings.Contains(done.Text, "only complete copy of t/0") {
		t.Fatalf("an empty disk in place of the last copy: %+v", done)
	}
	s.plan(PlanNode{Broker: 1, Action: ReplaceNode}, "--force")
	s.do(AcceptLoss{ID: part})
	s.plan(PlanNode{Broker: 1, Action: ReplaceNode, Force: true}, "")
	s.restart(1)
	s.want(core.NoReplica, 1)
	s.write(5, 3)
	s.restart(3)
	s.do(AcceptLoss{ID: part})
	if s.want(3, 3); s.p().LastUnclean != s.p().LeaderEpoch {
		t.Fatal("the loss is not stated")
	}
}

func TestUncleanElectionUsesReportedEnds(t *testing.T) {
	s := newSite(t)
	s.write(5, 3)
	s.kill(2, 3)
	s.kill(1)
	s.restart(2, 3)
	s.want(core.NoReplica, 1)
	s.do(AlterTopic{ID: part.Topic, Set: map[string]string{uncleanSetting: "true"}})
	s.want(3, 3)
}

func TestStaleLogEndsAreIgnored(t *testing.T) {
	s := newSite(t)
	s.write(10, 1, 2, 3)
	s.kill(1, 2, 3)
	s.restart(1)
	ofEarlierProcess := s.logEnd(1)
	s.write(0, 1)
	s.start(1)
	ofEarlierEpoch := s.logEnd(1)
	ofEarlierEpoch.Logs[0].Epoch--
	s.do(ofEarlierProcess)
	s.do(ofEarlierEpoch)
	s.restart(2)
	s.want(core.NoReplica, 1, 2, 3)
	s.do(s.logEnd(1))
	s.want(2, 2)
}

func TestRestartVoidsISRProposals(t *testing.T) {
	s := newSite(t)
	s.do(proposal(s.p(), 1, 2))
	inFlight := proposal(s.p(), 1, 2, 3)
	s.start(3)
	s.do(inFlight)
	s.want(1, 1, 2)
}

func TestLeadershipMovesOnlyWhenYielded(t *testing.T) {
	s := newSite(t)
	s.register(1, true)
	s.want(1, 1, 2, 3)
	s.yield(s.p())
	s.want(2, 2, 3)
	s.shutDown(1)
	s.start(1)
	s.do(proposal(s.p(), 1, 2, 3))
	s.yield(s.p())
	s.want(1, 1, 2, 3)

	s.do(EvictFull{Brokers: []core.ReplicaID{1}})
	s.do(AlterReassignments{Entries: []ReassignmentAlteration{{part, []core.ReplicaID{3, 2, 1}}}})
	s.do(ElectPreferred{ID: part})
	s.want(1, 1, 2, 3)
	s.yield(s.p())
	s.want(3, 1, 2, 3)
	s.do(YieldLeadership{Broker: 3, Partitions: []Leadership{{ID: part, Epoch: s.p().LeaderEpoch}}, Full: []core.ReplicaID{3}})
	s.do(EvictFull{Brokers: []core.ReplicaID{3}})
	s.want(2, 1, 2)
}

func TestNoLeaderLacksAnAckAfterOneRollback(t *testing.T) {
	all := []core.ReplicaID{1, 2, 3}
	for seed := range uint64(200) {
		s, random := newSite(t), rand.New(rand.NewPCG(seed, 0))
		acked, rolledBack, backups := core.Offset(0), false, map[core.ReplicaID][]disk{}
		check := func() {
			if p := s.p(); p.Leader != core.NoReplica && slices.ContainsFunc(p.ISR, func(id core.ReplicaID) bool { return s.disks[id].leo < acked }) {
				t.Fatalf("seed %d: acknowledged up to %d; %+v; disks %+v", seed, acked, p, s.disks)
			}
		}
		for range 60 {
			id, p, step := all[random.IntN(3)], s.p(), random.IntN(12)
			backups[id] = append(backups[id], s.disks[id])
			switch {
			case s.members[id] == 0:
				if old := backups[id][random.IntN(len(backups[id]))]; !rolledBack && old.leo < s.disks[id].leo {
					s.disks[id], rolledBack = old, true
				}
				s.start(id)
			case step == 0:
				s.kill(all...)
			case step == 1:
				s.kill(id)
			case step == 2:
				s.register(id, true)
				s.yield(p)
				s.shutDown(id)
			case p.Leader == core.NoReplica:
				s.do(s.logEnd(id))
			case step == 3:
				s.do(proposal(p, without(p.ISR, id)...))
			case !slices.Contains(p.ISR, id):
				s.write(acked, id)
				s.do(proposal(p, including(p.ISR, id)...))
			case len(p.ISR) >= 2:
				acked++
				s.write(acked, p.ISR...)
				s.yield(p)
			}
			check()
		}
		s.kill(all...)
		s.restart(all...)
		if check(); s.p().Leader == core.NoReplica {
			t.Fatalf("seed %d: offline with all nodes up: %+v", seed, s.p())
		}
	}
}

func TestFenceRecordsTheEndOfAProcessThatTheControllerHasMet(t *testing.T) { // R11
	s := newSite(t)
	met, unmet := s.boot(2).ID, s.boot(3).ID
	s.do(FenceNodes{Members: map[core.ReplicaID]int64{1: s.members[1]}, Met: []core.Incarnation{met}})
	if !s.img.SawEnd(met) || s.img.SawEnd(unmet) {
		t.Errorf("the nodes are %+v", s.img.Nodes)
	}
}
