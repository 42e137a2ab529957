package bench

import (
	"context"
	_ "embed"
	"fmt"
	"maps"
	"net"
	"path/filepath"
	"slices"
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
	dial      func(ctx context.Context, network, address string) (net.Conn, error) // bypasses the delay
	setRTT    func(time.Duration)
	delayed   string           // the address that is advertised behind a proxy
	under     map[int][]string // by index, the command that runs a broker in its network namespace
	configs   []string         // server.properties of each broker
	brokers   []*jvm.Program
}

// kafkaSettings apply to every broker.
var kafkaSettings = map[string]string{
	// Kafka's default buffer and fetch sizes would limit its throughput, most of all across the delay.
	"socket.send.buffer.bytes": "-1", "socket.receive.buffer.bytes": "-1", "replica.socket.receive.buffer.bytes": "-1",
	"replica.fetch.max.bytes": "10485760",
	// These shorten the pauses between samples.
	"log.segment.delete.delay.ms": "100", "log.initial.task.delay.ms": "0", "replica.fetch.backoff.ms": "50",
	"group.initial.rebalance.delay.ms": "0",
}

func (r run) installKafka() jvm.Home {
	home, err := jvm.At("bench-peers")
	r.check("find the download cache", err)
	r.check("download Kafka (install Java 25 and Maven 3.10, or pass --no-peers)", home.Install(r.job.Context(), peersPOM))
	return home
}

func (r run) startPeers() *peers {
	home := r.installKafka()
	p := &peers{replicated: r.startKafka(home, 3)}
	if r.selected("local", "mirrormaker") {
		p.single = r.startKafka(home, 1)
		r.awaitKafka(p.single)
	}
	r.awaitKafka(p.replicated)
	return p
}

func (r run) startKafka(home jvm.Home, n int) *kafkaCluster {
	k := &kafkaCluster{home: home}
	basePort := dc.Ports(r.job, 2*n+1)
	var brokers []suites.KafkaBroker
	for i := range n {
		broker := suites.KafkaBroker{ID: i + 1, Brokers: n, BasePort: basePort, Dir: r.job.TempDir()}
		client, internal := broker.Addresses()
		k.bootstrap = append(k.bootstrap, client)
		if n == 1 {
			client = r.delay(k, client)
		} else if broker.ID == n {
			internal = r.delay(k, internal)
		}
		broker.Settings = map[string]string{"advertised.listeners": "PLAINTEXT://" + client + ",INTERNAL://" + internal}
		brokers = append(brokers, broker)
	}
	r.launchKafka(k, brokers)
	return k
}

// launchKafka formats and starts the brokers, and does not wait for them.
func (r run) launchKafka(k *kafkaCluster, brokers []suites.KafkaBroker) {
	r.job.Log("starting Apache Kafka")
	r.job.Cleanup(k.kill)
	k.configs = make([]string, len(brokers))
	var formatting errgroup.Group
	for i, broker := range brokers {
		maps.Copy(broker.Settings, kafkaSettings)
		formatting.Go(func() (err error) {
			k.configs[i], err = broker.Format(r.job.Context(), k.home)
			return err
		})
	}
	r.check("format Kafka's storage", formatting.Wait())
	r.check("start Kafka", k.start())
}

// delay puts a proxy in front of one of the cluster's addresses and returns the address to advertise.
func (r run) delay(k *kafkaCluster, direct string) string {
	proxy, err := wire.New(direct)
	r.check("start a proxy", err)
	r.job.Cleanup(proxy.End)
	k.delayed = proxy.Address()
	k.setRTT = func(rtt time.Duration) { setRTT(proxy, rtt) }
	k.setRTT(r.RTT)
	k.dial = func(ctx context.Context, network, address string) (net.Conn, error) {
		if address == k.delayed {
			address = direct
		}
		return (&net.Dialer{Timeout: 3 * time.Second}).DialContext(ctx, network, address)
	}
	return k.delayed
}

func (r run) awaitKafka(k *kafkaCluster) {
	for i, address := range k.bootstrap {
		dc.Eventually(r.job, "Kafka at "+address+" serves clients", func() (string, bool) {
			if err, ended := k.brokers[i].Ended(); ended {
				r.job.Fatalf("Kafka exited (%v): see kafka.log in %s", err, filepath.Dir(k.configs[i]))
			}
			client, err := kgo.NewClient(append([]kgo.Opt{kgo.SeedBrokers(address), kgo.Dialer(k.Dial), kgo.RequestRetries(0)}, r.login...)...)
			r.check("create a client", err)
			defer client.Close()
			metadata, err := kadm.NewClient(client).BrokerMetadata(r.job.Context())
			return fmt.Sprintf("%d brokers, error %v", len(metadata.Brokers), err), len(metadata.Brokers) == len(k.brokers)
		})
	}
}

func (k *kafkaCluster) start() error {
	for i, config := range k.configs {
		line := slices.Concat(k.under[i], k.home.ArgsWith(jvmOptions, "kafka.Kafka", config))
		broker, err := jvm.StartCommand(filepath.Join(filepath.Dir(config), "kafka.log"), line...)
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

func (k *kafkaCluster) Dial(ctx context.Context, network, address string) (net.Conn, error) {
	return k.dial(ctx, network, address)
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
