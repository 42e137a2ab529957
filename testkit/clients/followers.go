package clients

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"time"

	"lockstep/testkit/fetched"
	"lockstep/testkit/jvm"
)

// follower is an application with a stock client that is never restarted. Its program takes BOOTSTRAP TOPIC NAME=VALUE…,
// writes the time in Unix ms to the topic four times a second, and reads the topic in a group of the same name. It prints
// "acked VALUE", "failed VALUE ERROR" and "read VALUE".
type follower struct {
	name    string
	install func(context.Context) (command []string, err error)
	group   []string // the settings that choose the group protocol
	tuned   []string // the settings that docs/clients.md recommends
	// needsSharedNames is set for a client that never returns to its bootstrap addresses.
	needsSharedNames bool
}

func followers(sharedNames bool) []follower {
	dialTimeout := "DialTimeout=2s"
	if sharedNames {
		dialTimeout = "DialTimeout=5s" // Go gives each address of a name at least 2 s of it
	}
	nextGen := []string{"group.protocol=consumer"}
	javaTimeouts := []string{"request.timeout.ms=10000", "socket.connection.setup.timeout.ms=3000", "socket.connection.setup.timeout.max.ms=3000"}
	java := append([]string{"metadata.recovery.rebootstrap.trigger.ms=10000"}, javaTimeouts...)
	rdkafka := []string{"metadata.recovery.rebootstrap.trigger.ms=10000", "socket.timeout.ms=10000", "socket.connection.setup.timeout.ms=3000"}
	franz := []string{dialTimeout, "RequestTimeoutOverhead=5s", "RetryBackoffFn=250ms", "MetadataMinAge=1s"}
	confluent := installPython(confluent(), "follow_confluent.py")
	return []follower{
		{name: "Java", install: installJava("4.4.0"), tuned: java},
		{name: "Java KIP-848", install: installJava("4.4.0"), group: nextGen, tuned: java},
		{name: "librdkafka", install: confluent, tuned: rdkafka},
		{name: "librdkafka KIP-848", install: confluent, group: nextGen, tuned: rdkafka},
		{name: "franz-go", install: installGo("franz"), tuned: franz},
		{name: "franz-go KIP-848", install: installGo("franz"), group: []string{"ServerSideBalancer"}, tuned: franz},
		{name: "Sarama", install: installGo("sarama"), tuned: []string{"Net." + dialTimeout, "Net.ReadTimeout=12s", "Consumer.Group.Rebalance.Timeout=10s", "Producer.Retry.Backoff=1s"}},
		{name: "Java 3.7", install: installJava("3.7.2"), tuned: javaTimeouts, needsSharedNames: true},
		{name: "kafka-python", install: installPython(python(), "follow_python.py"), needsSharedNames: true},
		{name: "aiokafka", install: installPython(pythons("aiokafka", "aiokafka==0.15.0", "follow_aiokafka.py"), "follow_aiokafka.py"),
			tuned: []string{"request_timeout_ms=10000"}, needsSharedNames: true},
	}
}

func installJava(version string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		home, err := jvm.Prepare(ctx, "follow-java-"+version, programs, "programs/Follow.java",
			"kafka-tools</artifactId><version>4.4.0", "kafka-clients</artifactId><version>"+version)
		return slices.Insert(home.Args("Follow"), 1, "-XX:TieredStopAtLevel=1", "-XX:+UseSerialGC"), err
	}
}

func installPython(s Stock, program string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		dir, err := fetched.Dir(s.Name)
		if err != nil {
			return nil, err
		}
		if err := s.Install(ctx, dir); err != nil {
			return nil, err
		}
		return []string{filepath.Join(dir, "venv", "bin", "python"), filepath.Join(dir, program)}, unpack(dir, program)
	}
}

const followModule = `module follow

go 1.27

require (
	github.com/IBM/sarama v1.63.0
	github.com/twmb/franz-go v1.22.6
)
`

func installGo(client string) func(context.Context) ([]string, error) {
	return func(ctx context.Context) ([]string, error) {
		dir, err := fetched.Dir("follow-go")
		if err != nil {
			return nil, err
		}
		return []string{filepath.Join(dir, "follow"), client}, buildGo(ctx, dir, "follow", followModule)
	}
}

// buildGo builds programs/NAME.go.txt into dir, in a module of its own.
func buildGo(ctx context.Context, dir, name, module string) error {
	if err := unpack(dir, name+".go.txt"); err != nil {
		return err
	}
	if err := os.Rename(filepath.Join(dir, name+".go.txt"), filepath.Join(dir, name+".go")); err != nil {
		return err
	}
	if err := os.WriteFile(filepath.Join(dir, "go.mod"), []byte(module), 0o644); err != nil {
		return err
	}
	return fetched.Run(ctx, "", "", "go", "-C", dir, "build", "-mod=mod", "-o", name, ".")
}

// runningFollower is a follower's process and what it has printed so far.
type runningFollower struct {
	follower
	log     string
	program *jvm.Program
	lost    bool     // it did not follow a move
	results []string // one for each move

	parsed      int            // bytes of the log
	acked, read map[int64]bool // by value
	newestRead  int64
	failed      int
}

// update takes in the lines that the program has completed.
func (r *runningFollower) update() error {
	text, err := os.ReadFile(r.log)
	if err != nil {
		return err
	}
	whole := bytes.LastIndexByte(text, '\n') + 1
	for line := range strings.Lines(string(text[r.parsed:whole])) {
		verb, rest, _ := strings.Cut(strings.TrimSpace(line), " ")
		value, _ := strconv.ParseInt(rest, 10, 64)
		switch verb {
		case "acked":
			r.acked[value] = true
		case "read":
			r.read[value], r.newestRead = true, max(r.newestRead, value)
		case "failed":
			r.failed++
		}
	}
	r.parsed = whole
	if err, ended := r.program.Ended(); ended {
		return errors.Join(fmt.Errorf("the program ended: %s", text[max(0, len(text)-1000):]), err)
	}
	return nil
}

// worksSince reports whether the consumer has read a record that was produced after an instant, and every record that
// was acknowledged before it.
func (r *runningFollower) worksSince(instant time.Time) bool {
	return r.newestRead > instant.UnixMilli() && r.unread(instant) == 0
}

func (r *runningFollower) unread(before time.Time) (n int) {
	for value := range r.acked {
		if value <= before.UnixMilli() && !r.read[value] {
			n++
		}
	}
	return n
}
