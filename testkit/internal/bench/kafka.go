package bench

import (
	"context"
	_ "embed"
	"fmt"
	"net"
	"path/filepath"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
	"golang.org/x/sync/errgroup"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/jvm"
	"lockstep/testkit/suites"
	"lockstep/testkit/wire"
)

//go:embed peers.xml
var peersPOM []byte

// jvmOptions are the defaults of kafka-server-start.sh and kafka-run-class.sh.
var jvmOptions = []string{"-Xms1g", "-Xmx1g", "-XX:+UseG1GC", "-XX:MaxGCPauseMillis=20", "-XX:InitiatingHeapOccupancyPercent=35",
	"-XX:+ExplicitGCInvokesConcurrent", "-XX:MaxInlineLevel=15"}

// peers are the Kafka clusters that the cases share, because a JVM takes minutes to warm up.
type peers struct {
	// Followers reach broker 3 of replicated through the delay, and the other brokers directly.
	// So a partition is stretched if broker 3 leads it, and local otherwise.
	replicated *kafkaCluster
	// single advertises its client address behind the delay, which only MirrorMaker does not bypass.
	single *kafkaCluster
}

type kafkaCluster struct {
	home      jvm.Home
	bootstrap []string
	configs   []string // server.properties of each broker
	brokers   []*jvm.Program
	proxy     *wire.Wire
	proxied   string // the address behind proxy
}

func (r run) startPeers() *peers {
	r.job.Log("starting Apache Kafka")
	home, err := jvm.At("bench-peers")
	r.check("find the download cache", err)
	r.check("download Kafka (install Java 17 and Maven, or pass --no-peers)", home.Install(r.job.Context(), peersPOM))
	p := &peers{replicated: r.startKafka(home, 3)}
	if r.selected("local", "mirrormaker") {
		p.single = r.startKafka(home, 1)
		r.awaitKafka(p.single)
	}
	r.awaitKafka(p.replicated)
	return p
}

func (r run) startKafka(home jvm.Home, brokers int) *kafkaCluster {
	k := &kafkaCluster{home: home, configs: make([]string, brokers)}
	r.job.Cleanup(k.kill)
	basePort := dc.Ports(r.job, 2*brokers+1)
	var formatting errgroup.Group
	for i := range brokers {
		broker := suites.KafkaBroker{ID: i + 1, Brokers: brokers, BasePort: basePort, Dir: r.job.TempDir()}
		client, internal := broker.Addresses()
		k.bootstrap = append(k.bootstrap, client)
		if brokers == 1 {
			client = r.delay(k, client)
		} else if broker.ID == brokers {
			internal = r.delay(k, internal)
		}
		broker.Settings = map[string]string{
			"advertised.listeners": "PLAINTEXT://" + client + ",INTERNAL://" + internal,
			// Kafka's default buffer and fetch sizes would limit its throughput, most of all across the delay.
			"socket.send.buffer.bytes": "-1", "socket.receive.buffer.bytes": "-1", "replica.socket.receive.buffer.bytes": "-1",
			"replica.fetch.max.bytes": "10485760",
			// These shorten the pauses between samples.
			"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "0", "replica.fetch.backoff.ms": "50",
			"group.initial.rebalance.delay.ms": "0",
		}
		formatting.Go(func() (err error) {
			k.configs[i], err = broker.Format(r.job.Context(), home)
			return err
		})
	}
	r.check("format Kafka's storage", formatting.Wait())
	r.check("start Kafka", k.start())
	return k
}

// delay puts the cluster's proxy in front of an address and returns the address to advertise.
func (r run) delay(k *kafkaCluster, address string) string {
	proxy, err := wire.New(address)
	r.check("start a proxy", err)
	r.job.Cleanup(proxy.End)
	setRTT(proxy, r.RTT)
	k.proxy, k.proxied = proxy, address
	return proxy.Address()
}

func (r run) awaitKafka(k *kafkaCluster) {
	for i, address := range k.bootstrap {
		dc.Eventually(r.job, "Kafka at "+address+" serves clients", func() (string, bool) {
			if err, ended := k.brokers[i].Ended(); ended {
				r.job.Fatalf("Kafka exited (%v): see kafka.log in %s", err, filepath.Dir(k.configs[i]))
			}
			client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.Dialer(k.Dial), kgo.RequestRetries(0))
			r.check("create a client", err)
			defer client.Close()
			metadata, err := kadm.NewClient(client).BrokerMetadata(r.job.Context())
			return fmt.Sprintf("%d brokers, error %v", len(metadata.Brokers), err), len(metadata.Brokers) == len(k.brokers)
		})
	}
}

func (k *kafkaCluster) start() error {
	for _, config := range k.configs {
		broker, err := k.home.StartWith(jvmOptions, filepath.Join(filepath.Dir(config), "kafka.log"), "kafka.Kafka", config)
		if err != nil {
			return err
		}
		k.brokers = append(k.brokers, broker)
	}
	return nil
}

func (k *kafkaCluster) kill() {
	for _, broker := range k.brokers {
		broker.Kill()
	}
	k.brokers = nil
}

func (k *kafkaCluster) Bootstrap() []string { return k.bootstrap }

// Dial bypasses the proxy.
func (k *kafkaCluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	if address == k.proxy.Address() {
		address = k.proxied
	}
	return (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, network, address)
}

func (k *kafkaCluster) system(name string, replicas ...int32) system {
	s := system{cluster: k, name: name, replicas: replicas}
	for _, broker := range k.brokers {
		s.pids = append(s.pids, broker.PID())
	}
	return s
}

// stretched has the leader at the producer's site and both followers at the other.
func (p *peers) stretched() system { return p.replicated.system("stretched Kafka", 3, 1, 2) }
