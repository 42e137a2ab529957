package audit

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"

	"lockstep/actors/core"
	disk "lockstep/journal/audit"
)

// kindOpen makes a node take a new view of its volume and describe it.
const kindOpen Kind = "open"

// ExportRequest asks one volume for its part of the evidence. The asking side has resolved and authorized the topic.
type ExportRequest struct {
	Query
	Of     Topic   `json:"of"`
	Speaks []int32 `json:"speaks,omitempty"` // the partitions whose logs this volume stands for
	Verify bool    `json:"verify,omitempty"` // the view checks every byte
}

// Export is what one volume contributes to a site's Evidence.
type Export struct {
	Evidence
	Ledgers  map[int32][]Range     `json:"ledgers,omitempty"`
	Ends     map[int32]core.Offset `json:"ends,omitempty"` // of the ledgers
	Replicas map[int32]ReplicaLog  `json:"replicas,omitempty"`
	Contacts []Contact             `json:"contacts,omitempty"`
}

// Contact is when a running node last heard from a mirror that it gates on.
type Contact struct {
	Mirror core.MirrorKey `json:"mirror"`
	TimeMs int64          `json:"timeMs"`
}

// Node is one broker's volume, on this machine or another.
type Node struct {
	Broker core.ReplicaID
	Export func(context.Context, ExportRequest) (Export, error)
}

func localNode(r *disk.Reader) Node {
	return Node{r.Meta.Broker, func(ctx context.Context, q ExportRequest) (x Export, err error) {
		x.Site = r.Meta.Cluster
		switch q.Kind {
		case KindAck:
			err = exportAck(r, q, &x.Evidence)
		case KindCoverage:
			x.Ledgers, err = exportLedgers(ctx, r, q.Of)
		case KindLogs:
			err = exportLogs(ctx, r, q, &x)
		case KindDigest:
			x.Digest, x.Marks, err = digestOf(r, q.Of, q.Query)
		case KindRecords:
			x.Records, err = fingerprints(r, q.Of, q.Query)
		case KindTable:
			x.Table, err = exportTable(ctx, r, q.Of, q.Query)
		case KindReplay:
			err = exportReplay(r, q, &x.Evidence)
		case KindHeads:
			x.Heads, err = exportHeads(ctx, r, q.Heads)
		default:
			err = fmt.Errorf("cannot export %q: upgrade this node", q.Kind)
		}
		if err != nil {
			return x, fmt.Errorf("%s: %w", r.Path, err)
		}
		return x, nil
	}}
}

// Export answers another node of a multi-node site from this node's only directory.
func (s *Site) Export(ctx context.Context, q ExportRequest) (Export, error) {
	if q.Kind == kindOpen || s.view == nil {
		s.Close()
		r, err := disk.Open(ctx, s.Dirs[0], disk.ReadOptions{Verify: q.Verify && q.Kind == kindOpen})
		if err != nil {
			return Export{}, err
		}
		s.view = &view{volumes: []*disk.Reader{r}}
	}
	r := s.view.volumes[0]
	if q.Kind == kindOpen {
		return Export{Problems: r.Problems}, nil
	}
	x, err := localNode(r).Export(ctx, q)
	if q.Kind == KindCoverage && s.Heard != nil {
		if s.view.contacts == nil {
			s.view.contacts = s.Heard()
		}
		for mirror, ms := range s.view.contacts {
			x.Contacts = append(x.Contacts, Contact{mirror, ms})
		}
	}
	return x, err
}

// openPeers adds the other nodes to the view, and returns why each unreachable one is absent.
func (v *view) openPeers(ctx context.Context, peers []Node) map[core.ReplicaID]error {
	absent := map[core.ReplicaID]error{}
	for _, peer := range peers {
		n := Node{peer.Broker, func(ctx context.Context, q ExportRequest) (Export, error) {
			q.Verify = v.verified
			x, err := peer.Export(ctx, q)
			if err != nil {
				return x, fmt.Errorf("node %d: %w", peer.Broker, err)
			}
			return x, nil
		}}
		x, err := n.Export(ctx, ExportRequest{Kind: kindOpen})
		if err != nil {
			absent[n.Broker] = err
			continue
		}
		for _, problem := range x.Problems {
			v.damage = append(v.damage, fmt.Sprintf("node %d: %s", n.Broker, problem))
		}
		v.nodes = append(v.nodes, n)
	}
	slices.SortFunc(v.nodes, func(a, b Node) int { return int(a.Broker - b.Broker) })
	return absent
}

func (v *view) node(broker core.ReplicaID) *Node {
	if i := slices.IndexFunc(v.nodes, func(n Node) bool { return n.Broker == broker }); i >= 0 {
		return &v.nodes[i]
	}
	return nil
}

// exportTopic merges the exports of all nodes. Each partition's ranges are in the order of their leader epochs.
func (v *view) exportTopic(ctx context.Context, kind Kind, t Topic, speaks map[core.ReplicaID][]int32) (Export, error) {
	all := Export{Ledgers: map[int32][]Range{}, Ends: map[int32]core.Offset{}, Replicas: map[int32]ReplicaLog{}}
	for _, n := range v.nodes {
		x, err := n.Export(ctx, ExportRequest{Kind: kind, Of: t, Speaks: speaks[n.Broker]})
		if err != nil {
			return all, err
		}
		for index, ranges := range x.Ledgers {
			for i := range ranges {
				ranges[i].copyEndMs = v.olderCopies[n.Broker]
			}
			all.Ledgers[index], all.Ends[index] = append(all.Ledgers[index], ranges...), max(all.Ends[index], x.Ends[index])
		}
		maps.Copy(all.Replicas, x.Replicas)
		all.Contacts = append(all.Contacts, x.Contacts...)
	}
	for _, ranges := range all.Ledgers {
		slices.SortStableFunc(ranges, func(a, b Range) int { return cmp.Compare(a.Epoch, b.Epoch) })
	}
	return all, nil
}
