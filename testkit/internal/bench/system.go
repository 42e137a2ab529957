package bench

import (
	"context"
	"fmt"
	"net"
	"os"
	"os/exec"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// cluster is what a client needs to reach clusterd or Kafka.
type cluster interface {
	Bootstrap() []string
	Dial(ctx context.Context, network, address string) (net.Conn, error)
}

// system is one side of a comparison: a cluster and how topics are set up on it.
type system struct {
	cluster
	name       string
	pids       []int
	replicas   []int32 // the leader first
	partitions int     // 0 means one
	flush      bool    // make Kafka fsync every append
}

func (s system) withFsync() system {
	s.name, s.flush = s.name+" with fsync", true
	return s
}

var topicsCreated atomic.Int64

func (r run) createTopic(s system) string {
	name := fmt.Sprint("bench-", topicsCreated.Add(1))
	r.createNamedTopic(s, name)
	return name
}

// createNamedTopic requires every replica to be in sync, because a smaller ISR would look fast.
func (r run) createNamedTopic(s system, name string) {
	topic := kmsg.CreateTopicsRequestTopic{
		Topic: name, NumPartitions: -1, ReplicationFactor: -1,
		Configs: []kmsg.CreateTopicsRequestTopicConfig{{Name: "min.insync.replicas", Value: new(fmt.Sprint(len(s.replicas)))}},
	}
	for i := range int32(max(1, s.partitions)) {
		topic.ReplicaAssignment = append(topic.ReplicaAssignment, kmsg.CreateTopicsRequestTopicReplicaAssignment{Partition: i, Replicas: s.replicas})
	}
	if s.flush {
		topic.Configs = append(topic.Configs, kmsg.CreateTopicsRequestTopicConfig{Name: "flush.messages", Value: new("1")})
	}
	req := kmsg.NewPtrCreateTopicsRequest()
	req.Topics = append(req.Topics, topic)
	client := r.client(s)
	defer client.Close()
	resp, err := req.RequestWith(r.job.Context(), client)
	r.check("create a topic on "+s.name, err)
	r.check("create a topic on "+s.name, kerr.ErrorForCode(resp.Topics[0].ErrorCode))
}

func (r run) deleteTopic(s system, topic string) {
	client := r.client(s)
	defer client.Close()
	_, err := kadm.NewClient(client).DeleteTopic(r.job.Context(), topic)
	r.check("delete a topic on "+s.name, err)
}

// settle keeps the background work and the dirty pages of one sample out of the next, which belongs to another system.
func (r run) settle(s system) {
	for deadline := time.Now().Add(r.Sample / 5); time.Now().Before(deadline); {
		before := r.cpuTime(s)
		time.Sleep(150 * time.Millisecond)
		if r.cpuTime(s)-before <= 20*time.Millisecond {
			break
		}
	}
	r.check("flush the page cache", exec.CommandContext(r.job.Context(), "sync", "-f", os.TempDir()).Run())
}

func (r run) cpuTime(s system) (total time.Duration) {
	for _, pid := range s.pids {
		stat, err := readStat(fmt.Sprint("/proc/", pid))
		r.check("read the CPU time of "+s.name+" (Linux only)", err)
		total += stat.cpu
	}
	return total
}

type procStat struct {
	name          string
	cpu           time.Duration
	residentBytes int
}

// readStat reads a process's or a thread's directory in /proc.
func readStat(dir string) (procStat, error) {
	const clockTick = 10 * time.Millisecond // USER_HZ
	text, err := os.ReadFile(dir + "/stat")
	if err != nil {
		return procStat{}, err
	}
	// The name may contain spaces and parentheses.
	_, rest, _ := strings.Cut(string(text), "(")
	end := strings.LastIndexByte(rest, ')')
	fields := strings.Fields(rest[end+1:])
	if end < 0 || len(fields) < 22 {
		return procStat{}, fmt.Errorf("%s/stat is incomplete: %q", dir, text)
	}
	var user, kernel, pages int
	_, err = fmt.Sscan(fields[11]+" "+fields[12]+" "+fields[21], &user, &kernel, &pages)
	return procStat{rest[:end], time.Duration(user+kernel) * clockTick, pages * os.Getpagesize()}, err
}
