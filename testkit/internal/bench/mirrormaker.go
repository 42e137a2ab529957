package bench

import (
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/admin"
	dc "lockstep/testkit/datacenter"
)

const (
	mirrorMakerName = "MirrorMaker 2"
	// mirroredRate is the arrival rate for lag and loss, in records per second.
	mirroredRate = 1000
)

// mirrorMakerConfig copies one topic with as little delay as possible, and does nothing else.
const mirrorMakerConfig = `clusters=east,west
east.bootstrap.servers=%s
west.bootstrap.servers=%s
east->west.enabled=true
east->west.topics=%s
replication.policy.class=org.apache.kafka.connect.mirror.IdentityReplicationPolicy
plugin.discovery=service_load
west.plugin.discovery=service_load
west.producer.linger.ms=0
west.producer.batch.size=262144
east.consumer.receive.buffer.bytes=-1
west.offset.storage.partitions=1
west.status.storage.partitions=1
emit.offset-syncs.enabled=false
emit.heartbeats.enabled=false
emit.checkpoints.enabled=false
sync.topic.acls.enabled=false
sync.topic.configs.enabled=false
`

// mirroredTopic is a topic that is being copied across the delay.
type mirroredTopic struct {
	source, destination cluster
	topic               string
	killSource          func()
	// failOver returns when everything that reached the destination can be read there.
	failOver func()
	// restore returns a working copy again after killSource.
	restore func() mirroredTopic
}

// mirrorMaker compares lag, and the acknowledged records that a kill of the source loses.
func (r run) mirrorMaker() {
	names := []string{"SYNC", "ASYNC", mirrorMakerName}
	topics := []mirroredTopic{r.mirrorWithClusterd(admin.Sync), r.mirrorWithClusterd(admin.Async)}
	if r.peers != nil {
		topics = append(topics, r.mirrorWithMirrorMaker())
	}
	report := func(group, what, unit string, results []samples) {
		for i, s := range results {
			result := newRow(group, fmt.Sprintf("RTT %s, %d records/s: %s", r.RTT, mirroredRate, what), unit, s).of(names[i])
			result.Peer = names[i] == mirrorMakerName
			r.add(result)
		}
	}
	p50, p99, lost := make([]samples, len(topics)), make([]samples, len(topics)), make([]samples, len(topics))
	r.interleave(len(topics), func(i int) {
		t := r.track(topics[i])
		defer t.close()
		lags, err := atRate(t.send, mirroredRate, during(r.Sample/2, mirroredRate))
		r.check("copy with "+names[i], err)
		p50[i], p99[i] = append(p50[i], lags.median()), append(p99[i], lags.quantile(0.99))
	})
	report("lag", "lag p50", "ms", p50)
	report("lag", "lag p99", "ms", p99)
	r.interleave(len(topics), func(i int) {
		if len(lost[i]) > 0 {
			if r.Quick {
				return
			}
			topics[i] = topics[i].restore()
		}
		lost[i] = append(lost[i], float64(r.lostOnKill(topics[i])))
		r.job.Logf("killed the source of %s", names[i])
	})
	report("loss", "lost on a kill", "records", lost)
	if lost[0].quantile(1) > 0 {
		r.job.Errorf("SYNC lost acknowledged records: %v", lost[0])
	}
}

// lostOnKill kills the source under load, at a random point of the fetch cycle.
func (r run) lostOnKill(m mirroredTopic) int {
	t := r.track(m)
	defer t.close()
	killed := make(chan struct{})
	time.AfterFunc(r.Sample/5+4*r.RTT+rand.N(r.RTT), func() { m.killSource(); close(killed) })
	_, err := atRate(func(done func(error)) { t.send(func(error) {}); done(nil) }, mirroredRate, func(int) bool {
		select {
		case <-killed:
			return false
		default:
			return true
		}
	})
	r.check("produce", err)
	time.Sleep(2 * r.RTT) // what the source had already sent still arrives
	m.failOver()
	return r.missing(t)
}

func (r run) mirrorWithClusterd(mirrorType int8) mirroredTopic {
	const topic = "orders"
	p := r.startPair(r.RTT)
	if mirrorType == admin.Sync {
		r.createSyncTopic(p, topic)
	} else {
		p.source.CreateTopic(r.job, topic, 1)
		r.startMirroring(p, topic, mirrorType)
		p.source.MustProduce(r.job, topic, 0, "first")
		r.awaitCopy(p, topic, 1)
	}
	return mirroredTopic{source: p.source, destination: p.destination, topic: topic, killSource: func() { p.source.Kill() },
		failOver: func() {
			r.checkTopics(p.destination.Admin.FailTopics(r.job.Context(), mirrorName, []string{topic}))
			p.destination.AwaitTopic(r.job, mirrorName, topic, "STOPPED", dc.Stopped)
		},
		restore: func() mirroredTopic { p.destination.Kill(); return r.mirrorWithClusterd(mirrorType) },
	}
}

// mirrorWithMirrorMaker runs MirrorMaker at the destination's site, as Kafka's documentation advises.
func (r run) mirrorWithMirrorMaker() mirroredTopic {
	r.job.Log("starting", mirrorMakerName)
	source, destination := r.peers.single, r.peers.replicated
	topic := r.createTopic(source.system("Kafka", 1))
	r.createNamedTopic(destination.system("Kafka", 1, 2, 3), topic)
	destination.setRTT(0) // broker 3 may lead MirrorMaker's internal topics
	defer destination.setRTT(r.RTT)
	source.setRTT(0)
	defer source.setRTT(r.RTT)
	dir := r.job.TempDir()
	config := filepath.Join(dir, "mm2.properties")
	text := fmt.Sprintf(mirrorMakerConfig, source.delayed, strings.Join(destination.bootstrap, ","), topic)
	r.check("configure MirrorMaker", os.WriteFile(config, []byte(text), 0o644))
	worker, err := source.home.StartWith(jvmOptions, filepath.Join(dir, "mm2.log"), "org.apache.kafka.connect.mirror.MirrorMaker", config, "--clusters", "west")
	r.check("start MirrorMaker", err)
	r.job.Cleanup(worker.Kill)
	m := mirroredTopic{source: source, destination: destination, topic: topic, killSource: source.kill,
		failOver: func() { time.Sleep(time.Second) }, // MirrorMaker survives and writes what it has fetched
	}
	m.restore = func() mirroredTopic {
		r.check("restart Kafka", source.start())
		r.awaitKafka(source)
		r.floodRate(r.Sample/2, r.producer(source, topic, 1, kgo.MaxBufferedRecords(1)))
		return m
	}
	t := r.track(m)
	defer t.close()
	pids := slices.Concat([]int{worker.PID()}, source.system("").pids, destination.system("").pids)
	r.warm(mirrorMakerName, pids, r.WarmUp/2, func() float64 {
		start, records := time.Now(), 0
		for time.Since(start) < r.Sample/2 {
			records += r.flood(dc.Patience, 20, t.send) // few records per request, because the topic cannot be deleted yet
		}
		return megabytesPerSecond(records, start)
	})
	return m
}
