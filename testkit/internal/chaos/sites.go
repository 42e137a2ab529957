// Package chaos runs multi-node sites of real processes, each with a three-member etcd, and injects faults into them.
// It serves the storm, checker and availability commands.
package chaos

import (
	"context"
	"fmt"
	"path/filepath"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

const (
	// Mirror is the name of the SYNC mirror from the source to the destination.
	Mirror = "dr"
	// probeTopic has one partition, so one stale leader is enough to keep a false claim alive.
	probeTopic  = "probe"
	replicas    = 3
	etcdMembers = 3
)

// Options describe the sites.
type Options struct {
	Dir        string
	Nodes      int // per site
	Mirrored   bool
	Topics     []string
	Partitions int32
	Args       []string
}

// Site is a multi-node site with a proxy on every link. The clients of a test bypass the proxies through Dial.
type Site struct {
	*dc.Datacenter
	etcd *binaries.EtcdCluster
}

// Sites is a source and, with Options.Mirrored, its destination.
type Sites struct {
	Source, Destination *Site
	// Acks must be a hook of every producer that writes to the source.
	Acks *Acks

	t      dc.T
	all    []*Site
	topics map[string]int32
	probe  *dc.Load
	claims *claimWatcher
}

// Start returns once the topics exist and are SYNC.
func Start(t dc.T, o Options) *Sites {
	if o.Nodes < replicas {
		t.Fatalf("--nodes %d: a site needs at least %d nodes to survive the faults", o.Nodes, replicas)
	}
	s := &Sites{t: t, Acks: &Acks{}, topics: map[string]int32{probeTopic: 1}}
	for _, topic := range o.Topics {
		s.topics[topic] = o.Partitions
	}
	s.Source = s.startSite("east", o)
	for topic, partitions := range s.topics {
		if _, err := kadm.NewClient(s.Source.Admin.Kafka).CreateTopic(t.Context(), partitions, replicas, nil, topic); err != nil {
			t.Fatalf("create topic %s: %v", topic, err)
		}
	}
	if o.Mirrored {
		s.Destination = s.startSite("west", o)
		var proxies []string
		for _, n := range s.Source.Nodes {
			proxies = append(proxies, n.KafkaWire.Address())
		}
		s.Destination.CreateMirror(t, Mirror, s.Source.Datacenter, "bootstrap.servers", strings.Join(proxies, ","))
		for topic := range s.topics {
			s.Destination.StartSync(t, Mirror, topic)
		}
		s.awaitSync()
		s.claims = watchClaims(t, s.Destination.Bootstrap(), s.Acks)
	}
	s.probe = s.Source.ProduceAt(t, 10, probeTopic, kgo.WithHooks(s.Acks))
	return s
}

func (s *Sites) startSite(name string, o Options) *Site {
	dc.Products(s.t)
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: filepath.Join(o.Dir, name+"-etcd"), Members: etcdMembers, Proxied: true})
	if err != nil {
		s.t.Fatal(err)
	}
	s.t.Cleanup(etcd.Close)
	// With this setting the destination makes its strongest claim, RPO 0.
	args := append([]string{"--set", "lockstep.release.after.lease=true"}, o.Args...)
	spec := process.Spec{Cluster: name, Dir: filepath.Join(o.Dir, name), Brokers: o.Nodes, Args: args}
	site := &Site{dc.StartNodes(s.t, spec, dc.NodeOptions{Etcd: etcd.Endpoints(), Proxied: true}), etcd}
	s.t.Cleanup(func() {
		for _, n := range site.Nodes {
			if s.t.Failed() && n.Resume() == nil && n.Signal(syscall.SIGQUIT) == nil { // writes the goroutines to the node's log
				<-n.Done()
			}
		}
	})
	s.all = append(s.all, site)
	return site
}

// AwaitHealthy waits for full ISRs, for SYNC, and for a new ack in every partition.
func (s *Sites) AwaitHealthy() {
	for _, site := range s.all {
		dc.Eventually(s.t, "all replicas of "+site.Cluster+" are in sync", func() (string, bool) {
			err := s.checkReplicas(site)
			if err != nil {
				time.Sleep(200 * time.Millisecond) // each attempt opens many connections
			}
			return fmt.Sprint(err), err == nil
		})
	}
	if s.Destination != nil {
		s.awaitSync()
	}
	s.awaitAcks(s.topics)
}

// checkReplicas asks every node, because one that was cut off still shows the state before the fault.
func (s *Sites) checkReplicas(site *Site) error {
	ctx, cancel := context.WithTimeout(s.t.Context(), 5*time.Second)
	defer cancel()
	for _, n := range site.Nodes {
		if !n.Running() {
			s.t.Fatalf("node %d of %s exited by itself", n.ID, n.Cluster)
		}
		for topic := range s.topics {
			partitions, err := n.Metadata(ctx, topic)
			if err != nil {
				return fmt.Errorf("node %d: %w", n.ID, err)
			}
			for index, p := range partitions {
				if len(p.ISR) < replicas {
					return fmt.Errorf("node %d: %s/%d has leader %d and ISR %v", n.ID, topic, index, p.Leader, p.ISR)
				}
			}
		}
	}
	return nil
}

func (s *Sites) awaitSync() {
	for topic := range s.topics {
		s.Destination.AwaitTopic(s.t, Mirror, topic, "SYNC with RPO 0", func(d dc.Described) bool { return dc.InSync(d) && d.ZeroRpo })
	}
}

// awaitAcks waits until each partition has acknowledged a record that was produced after the call.
func (s *Sites) awaitAcks(topics map[string]int32) {
	since := time.Now()
	for topic, partitions := range topics {
		for index := range partitions {
			dc.Eventually(s.t, fmt.Sprintf("%s/%d acknowledges new records", topic, index), func() (string, bool) {
				last := s.Acks.before(partition{topic, index}, time.Now())
				return "an ack at " + last.received.Format(time.TimeOnly), last.produced.After(since)
			})
		}
	}
}

// Finish stops checking claims and returns their counts. Call it before the destination takes over.
func (s *Sites) Finish() Claims {
	s.probe.End()
	if s.claims == nil {
		return Claims{}
	}
	claims := s.claims.stop()
	if claims.Checked == 0 {
		s.t.Error("no claim of SYNC could be checked")
	}
	return claims
}
