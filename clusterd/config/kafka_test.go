package config

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

// kraftSettings has every key of the server.properties that Kafka 4 ships.
const kraftSettings = `advertised.listeners=PLAINTEXT://localhost:9092,CONTROLLER://localhost:9093
listeners=PLAINTEXT://:9092,CONTROLLER://:9093
listener.security.protocol.map=CONTROLLER:PLAINTEXT,PLAINTEXT:PLAINTEXT,SSL:SSL,SASL_PLAINTEXT:SASL_PLAINTEXT,SASL_SSL:SASL_SSL
controller.listener.names=CONTROLLER
controller.quorum.bootstrap.servers=localhost:9093
inter.broker.listener.name=PLAINTEXT
log.dirs=kraft-logs
log.retention.check.interval.ms=300000
log.retention.hours=168
log.segment.bytes=1073741824
node.id=1
num.io.threads=8
num.network.threads=3
num.partitions=1
num.recovery.threads.per.data.dir=1
offsets.topic.replication.factor=1
process.roles=broker,controller
share.coordinator.state.topic.min.isr=1
share.coordinator.state.topic.replication.factor=1
socket.receive.buffer.bytes=102400
socket.request.max.bytes=104857600
socket.send.buffer.bytes=102400
transaction.state.log.min.isr=1
transaction.state.log.replication.factor=1
`

// wantListener checks where the only listener of broker 1 binds, and what it advertises.
func wantListener(t *testing.T, c Config, want string) {
	t.Helper()
	list, err := c.Listeners()
	if err != nil || len(list) != 1 {
		t.Fatal(list, err)
	}
	host, port := list[0].Advertised(0, list[0].port)
	if got := fmt.Sprintf("%s as %s:%d", list[0].Address(0), host, port); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
}

func TestStockKRaftSettings(t *testing.T) {
	_, err := loadText(t, kraftSettings)
	wantInOrder(t, fmt.Sprint(err), "line 2: listeners", "--insecure-listen")

	c, log := mustLoad(t, kraftSettings, "--insecure-listen")
	wantListener(t, c, ":9092 as localhost:9092")
	if c.Dirs()[2] != "kraft-logs/broker-3" || strings.Count(log, "\n") != 1 || strings.Contains(log, "log.retention") {
		t.Error(c.Dirs(), log)
	}
	wantInOrder(t, log, "no effect", "node.id", "num.io.threads", "process.roles", "transaction.state.log.min.isr")

	_, log = mustLoad(t, kraftSettings, "--kafka-listen", "127.0.0.1:19092")
	wantInOrder(t, log, "overridden by --kafka-listen", "sends clients to localhost:9092")

	hostname, err := os.Hostname()
	testenv.Must(t, err)
	c, _ = mustLoad(t, "listeners=PLAINTEXT://:9092", "--insecure-listen")
	wantListener(t, c, ":9092 as "+hostname+":9092")
}

func TestKafkaDataDirectoryIsRefusedUntouched(t *testing.T) {
	for _, name := range []string{"meta.properties", "orders-0/00000000000000000000.log"} {
		dir := t.TempDir()
		writeFile(t, filepath.Join(dir, name), "")
		for _, key := range []string{"log.dirs", "data-dir"} {
			_, err := loadText(t, key+"="+dir)
			wantInOrder(t, fmt.Sprint(err), "line 1: "+key, "Apache Kafka data", name)
		}
		if entries, err := os.ReadDir(dir); err != nil || len(entries) != 1 {
			t.Error(entries, err)
		}
	}
}

func TestKafkaVariablesRankBelowFlagsAndFiles(t *testing.T) {
	for name, value := range map[string]string{
		"KAFKA_LOG_RETENTION_HOURS": "24", "KAFKA_ADVERTISED_LISTENERS": "PLAINTEXT://localhost:19092", "KAFKA_SSL_KEY_PASSWORD": "hush",
		"KAFKA_HEAP_OPTS": "-Xmx1G", "KAFKA_PORT": "tcp://kafka:9092", "KAFKA_RETENTION_MS": "1", "KAFKA_API_TOKEN": "hush", "KAFKA_NUM_PARTITIONS": "",
	} {
		t.Setenv(name, value)
	}
	c, log := mustLoad(t, "")
	if fmt.Sprint(c.Set) != "map[log.retention.hours:24 ssl.key.password:hush]" || strings.Contains(log, "hush") {
		t.Error(c.Set, log)
	}
	wantListener(t, c, "localhost:19092 as localhost:19092")
	wantInOrder(t, log, "applied", "KAFKA_ADVERTISED_LISTENERS=", "KAFKA_LOG_RETENTION_HOURS=24", "ignored", "KAFKA_HEAP_OPTS")
	c, _ = mustLoad(t, "", "--insecure-listen")
	wantListener(t, c, "0.0.0.0:19092 as localhost:19092")

	t.Setenv("KAFKA_LOG_RETENTION_MS", "1")
	c, log = mustLoad(t, "log.retention.hours=48", "--advertise", "flag")
	if c.Set["log.retention.hours"] != "48" || c.Set["log.retention.ms"] != "" {
		t.Error(c.Set)
	}
	wantListener(t, c, "127.0.0.1:9092 as flag:9092")
	wantInOrder(t, log, "KAFKA_LOG_RETENTION_MS is overridden by log.retention.hours")

	t.Setenv("KAFKA_NUM_PARTITIONS", "many")
	_, err := load(t)
	wantInOrder(t, fmt.Sprint(err), "KAFKA_NUM_PARTITIONS", "many")
}

func TestKafkaVariableNames(t *testing.T) {
	for suffix, want := range map[string]string{
		"LISTENER_NAME_SASL__SSL_SCRAM___SHA___256_SASL_JAAS_CONFIG": "listener.name.sasl_ssl.scram-sha-256.sasl.jaas.config=x",
		"SSL_KEYSTORE_FILENAME": "ssl.keystore.location=/etc/kafka/secrets/x",
		"SSL_KEY_CREDENTIALS":   "ssl.key.password=${directory:/etc/kafka/secrets/:x}",
	} {
		if name, value := envSetting(suffix, "x"); name+"="+value != want {
			t.Errorf("%s: %s=%s", suffix, name, value)
		}
	}
}

func TestKafkaVariableDoesNotAbandonExistingData(t *testing.T) {
	t.Chdir(t.TempDir())
	t.Setenv("KAFKA_LOG_DIRS", "elsewhere")
	if c, _ := mustLoad(t, ""); c.DataDir[0] != "elsewhere" {
		t.Error(c.DataDir)
	}
	writeFile(t, "data/broker-1/log/meta", "")
	_, err := load(t)
	wantInOrder(t, fmt.Sprint(err), "KAFKA_LOG_DIRS", "empty cluster", "--data-dir")
}

func TestListenerReadsInlineEncryptedPEM(t *testing.T) {
	text := "listeners=SSL://127.0.0.1:0\nssl.client.auth=required\n"
	for setting, name := range map[string]string{"keystore.key": "key-aes", "keystore.certificate.chain": "cert", "truststore.certificates": "ca"} {
		data, err := os.ReadFile("../../protocol/properties/testdata/stores/" + name + ".pem")
		testenv.Must(t, err)
		text += "ssl." + setting + "=" + strings.ReplaceAll(string(data), "\n", "\\\n") + "\n"
	}
	mustLoad(t, "listener.name.ssl.ssl.key.password=key-pass\n"+text)
	_, err := loadText(t, "ssl.key.password=wrong\n"+text)
	wantInOrder(t, fmt.Sprint(err), "line 1", "check ssl.key.password")
}
