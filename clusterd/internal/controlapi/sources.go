package controlapi

import (
	"cmp"
	"slices"
	"time"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/highwater"
	"lockstep/actors/core/image"
	"lockstep/actors/core/registration"
	"lockstep/clusterd/internal/outage"
	"lockstep/protocol/messages"
	"lockstep/protocol/wire"
)

// describeSources describes this cluster as a source: which mirrors gate its topics, and which took them over.
// Names are escaped, because release 0.3 stored any. CheckNames resolves them again.
func (h *Handlers) describeSources(d registration.Description) []messages.DescribeClusterMirrorsResponseSourceTopic {
	now := h.Cluster.Now().Mono
	gates, principals := h.gatesByMirror(), h.Cluster.Registrations().Principals
	lease := time.Duration(h.Cluster.Registrations().Lease) * time.Millisecond
	rows := map[core.TopicID]*messages.DescribeClusterMirrorsResponseSourceTopic{}
	row := func(id core.TopicID, name string) *messages.DescribeClusterMirrorsResponseSourceTopic {
		if rows[id] == nil {
			r := messages.NewDescribeClusterMirrorsResponseSourceTopic()
			r.TopicId, r.Standing = id, registration.TakesWrites.String()
			rows[id] = &r
		}
		if name != "" {
			rows[id].TopicName = name
		}
		return rows[id]
	}
	for _, r := range d.Registrations {
		at := row(r.Topic, r.Name)
		out := messages.NewDescribeClusterMirrorsResponseRegistration()
		out.ClusterId, out.MirrorName, out.Registered = wire.Escape(r.Key.Cluster), wire.Escape(r.Key.Mirror), r.Registered
		out.RegistrationEpoch, out.Generation, out.ReleaseNumber = int64(r.Epoch), int64(r.Generation), int64(r.Released)
		out.Leaving, out.Principal, out.DataIncarnation = r.Leaving, string(principals[r.Key]), r.Incarnation
		if r.LeaveBy != 0 {
			out.LeaveMs = max(0, r.LeaveBy-now) / 1e6
		}
		if g, gated := gates[registration.LedgerKey{Mirror: r.Key, Topic: r.Topic}]; gated && (r.Registered || r.Leaving) {
			out.SilentMs, out.HoldsMs = since(now, g.contact.HeardAt(lease)), since(now, g.holds)
			if out.HoldsMs >= 0 && outage.Of(h.Cluster.Newest(), r.Topic).Reason != "" {
				out.HoldsMs = -1 // tools would advise a release, which does not help while this cluster cannot commit
			}
		}
		at.Registrations = append(at.Registrations, out)
	}
	for _, s := range d.Successions {
		if s.Standing == registration.TakesWrites && s.Name == "" && s.Ignored == 0 && rows[s.Topic] == nil {
			continue // only its era is kept, and no mirror follows it
		}
		at := row(s.Topic, s.Name)
		at.Era, at.Standing, at.Planned = int64(s.Era), s.Standing.String(), s.Planned
		at.SuccessorCluster, at.SuccessorMirror, at.SuccessorEra = wire.Escape(s.By.Cluster), wire.Escape(s.By.Mirror), int64(s.Next)
		at.Text, at.IgnoredClaims = wire.Escape(s.Text), s.Ignored
	}
	img := h.Cluster.Newest()
	for id, t := range img.Topics {
		for _, key := range img.Awaited(id) {
			at := row(id, t.Name)
			at.Registrations = slices.DeleteFunc(at.Registrations, func(r messages.DescribeClusterMirrorsResponseRegistration) bool {
				return r.MirrorName == wire.Escape(key.Mirror)
			})
			out := messages.NewDescribeClusterMirrorsResponseRegistration()
			out.ClusterId, out.MirrorName, out.Awaited = wire.Escape(key.Cluster), wire.Escape(key.Mirror), true
			out.Principal = string(principals[key])
			at.Registrations = append(at.Registrations, out)
		}
	}
	list := make([]messages.DescribeClusterMirrorsResponseSourceTopic, 0, len(rows))
	for id, r := range rows {
		if m, copied := img.Mirrors[id]; copied && m.State != image.MirrorStopped && r.Standing == registration.TakesWrites.String() {
			r.Standing = "MIRROR" // it was writable here before a failback
		}
		list = append(list, *r)
	}
	slices.SortFunc(list, func(a, b messages.DescribeClusterMirrorsResponseSourceTopic) int {
		return cmp.Or(cmp.Compare(a.TopicName, b.TopicName), slices.Compare(a.TopicId[:], b.TopicId[:]))
	})
	return list
}

// sourcesFor keeps the mirrors that the caller may describe, their topics, and the other topics that the caller may
// describe.
func (call *Call) sourcesFor(all []messages.DescribeClusterMirrorsResponseSourceTopic) []messages.DescribeClusterMirrorsResponseSourceTopic {
	if !call.Access.On {
		return all
	}
	for i := range all {
		t := &all[i]
		t.Registrations = slices.DeleteFunc(t.Registrations, func(r messages.DescribeClusterMirrorsResponseRegistration) bool {
			return !call.seesMirror(r.MirrorName)
		})
		if t.SuccessorMirror != "" && !call.seesMirror(t.SuccessorMirror) {
			t.SuccessorCluster, t.SuccessorMirror, t.Text = "", "", ""
		}
	}
	return slices.DeleteFunc(all, func(t messages.DescribeClusterMirrorsResponseSourceTopic) bool {
		return len(t.Registrations) == 0 && t.SuccessorMirror == "" && !call.Sees(access.Describe, access.Topic, t.TopicName)
	})
}

// gateAge is what the leaders of a topic know of one mirror, over all its partitions.
type gateAge struct {
	contact highwater.Contact
	holds   int64 // mono ns since when the mirror holds some partition; 0: it holds none
}

func (h *Handlers) gatesByMirror() map[registration.LedgerKey]gateAge {
	ages := map[registration.LedgerKey]gateAge{}
	img := h.Cluster.Newest()
	for id, t := range img.Topics {
		if len(img.Sync[id].Gates) == 0 {
			continue
		}
		for index := range int32(len(t.Partitions)) {
			leader, known := h.Cluster.LeaderStatus(core.PartitionID{Topic: id, Index: index})
			if !known || !leader.View.IsLeader {
				continue
			}
			for _, g := range leader.Gates.Gates {
				k := registration.LedgerKey{Mirror: g.Key, Topic: id}
				age := ages[k]
				age.contact.Add(g)
				if g.HoldsSince != 0 && (age.holds == 0 || g.HoldsSince < age.holds) {
					age.holds = g.HoldsSince
				}
				ages[k] = age
			}
		}
	}
	return ages
}

// since returns milliseconds, or -1 for never.
func since(now, at int64) int64 {
	if at == 0 { // a time of another node is negative if it precedes the start of this one
		return -1
	}
	return max(0, now-at) / 1e6
}
