package migration

import (
	_ "embed"
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"strconv"

	"lockstep/testkit/datacenter"
	"lockstep/testkit/jvm"
	"lockstep/testkit/suites"
)

//go:embed zookeeper-kafka.xml
var pomTemplate string

type release struct{ scala, version string }

// zooKeeperReleases can also still write message formats v0 and v1.
var zooKeeperReleases = map[string]release{"2.8": {"2.13", "2.8.2"}, "2.1": {"2.12", "2.1.1"}}

var brokerSettings = map[string]string{
	"group.initial.rebalance.delay.ms": "0",
	"log.cleaner.backoff.ms":           "200",
	"log.cleaner.dedupe.buffer.size":   "4194304",
}

// startKafka starts one broker for the duration of the job and returns its address.
func (m *migration) startKafka() string {
	if r, ok := zooKeeperReleases[m.result.Kafka]; ok {
		return m.startWithZooKeeper(r)
	}
	bootstrap, stop, err := suites.StartKafka(m.ctx, m.job.TempDir(), brokerSettings)
	m.must("start Kafka", err)
	m.job.Cleanup(func() { m.must("stop Kafka", stop()) })
	return bootstrap[0]
}

func (m *migration) startWithZooKeeper(r release) string {
	home, err := jvm.At("Kafka-" + r.version)
	m.must("find the download cache", err)
	m.must("download Kafka", home.Install(m.ctx, fmt.Appendf(nil, pomTemplate, r.scala, r.version)))
	port := datacenter.Ports(m.job, 2)
	address := fmt.Sprint("127.0.0.1:", port+1)
	m.startJava(home, "org.apache.zookeeper.server.ZooKeeperServerMain", map[string]string{
		"dataDir": m.job.TempDir(), "clientPortAddress": "127.0.0.1", "clientPort": strconv.Itoa(port), "admin.enableServer": "false",
	})
	settings := map[string]string{
		"broker.id": "1", "listeners": "PLAINTEXT://" + address, "log.dirs": m.job.TempDir(),
		"zookeeper.connect": fmt.Sprint("127.0.0.1:", port), "zookeeper.session.timeout.ms": "60000",
		"offsets.topic.replication.factor": "1", "offsets.topic.num.partitions": "1",
		"transaction.state.log.replication.factor": "1", "transaction.state.log.min.isr": "1", "transaction.state.log.num.partitions": "1",
	}
	maps.Copy(settings, brokerSettings)
	m.startJava(home, "kafka.Kafka", settings)
	return address
}

func (m *migration) startJava(home jvm.Home, class string, settings map[string]string) {
	file := m.writeProperties(settings)
	program, err := home.Start(filepath.Join(filepath.Dir(file), class+".log"), class, file)
	m.must("start "+class, err)
	m.job.Cleanup(program.Kill)
}

func (m *migration) writeProperties(settings map[string]string) (path string) {
	var text []byte
	for key, value := range settings {
		text = fmt.Appendf(text, "%s=%s\n", key, value)
	}
	path = filepath.Join(m.job.TempDir(), "config.properties")
	m.must("write "+path, os.WriteFile(path, text, 0o600))
	return path
}
