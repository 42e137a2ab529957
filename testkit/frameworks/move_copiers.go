package frameworks

import (
	"context"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	dc "lockstep/testkit/datacenter"
	"lockstep/testkit/fetched"
	"lockstep/testkit/jvm"
)

// copier is a program that copies each line of one topic to another.
type copier struct {
	input
	group   string // in which it reports its progress
	exec    func(log, bootstrap string) (*jvm.Program, error)
	program *jvm.Program
	log     string
	output  *lineCount
}

// flinkCopier keeps its checkpoints in one directory, which stands for storage that survives a site.
func flinkCopier(r *run, naming string) *copier {
	home, err := installJava("flink", "programs/flink/FlinkCopier.java")
	dc.Must(r.job, err)
	checkpoints := r.job.TempDir()
	options := append([]string{"-Djava.io.tmpdir=" + r.job.TempDir()}, r.jvmOptions...) // a killed Flink leaves files behind
	return &copier{group: "flink", exec: func(log, bootstrap string) (*jvm.Program, error) {
		return home.StartWith(options, log, "FlinkCopier", bootstrap, linesIn, copied, checkpoints, naming)
	}}
}

func librdkafkaCopier(r *run) *copier {
	dir, err := fetched.Dir("confluent-kafka")
	dc.Must(r.job, err)
	python, err := fetched.Venv(r.job.Context(), dir, "confluent-kafka==2.16.2")
	dc.Must(r.job, err)
	source, err := programs.ReadFile("programs/copier.py")
	dc.Must(r.job, err)
	return &copier{group: "copier", exec: func(log, bootstrap string) (*jvm.Program, error) {
		return jvm.StartCommand(log, python, "-c", string(source), bootstrap, linesIn, copied)
	}}
}

func (c *copier) start(r *run) {
	r.cluster.CreateTopic(r.job, linesIn, 3)
	r.cluster.CreateTopic(r.job, copied, 3)
	c.log = filepath.Join(r.job.TempDir(), r.name+".log")
	c.relocate(r)
	r.job.Cleanup(func() { c.program.Kill() })
}

func (c *copier) relocate(r *run) {
	c.open(r)
	c.output = countLines(r)
	program, err := c.exec(c.log, strings.Join(r.cluster.Bootstrap(), ","))
	dc.Must(r.job, err)
	c.program = program
}

func (c *copier) feed(ctx context.Context, n int) error {
	return c.send(ctx, kgo.KeyStringRecord(line(n), line(n)))
}

func (c *copier) out() int { return c.output.distinct() }

func (c *copier) running() (*jvm.Program, string) { return c.program, c.log }

func (c *copier) shutDown() {
	c.program.Kill()
	c.producer.Close()
	c.output.close()
}

func (c *copier) account(r *run) accounting {
	r.awaitConsumed(c.group, linesIn)
	return c.output.account(r)
}

// lineCount follows how often each line is committed in the output topic.
type lineCount struct {
	*reader
	seen map[string]int
}

func countLines(r *run) *lineCount {
	c := &lineCount{seen: map[string]int{}}
	c.reader = follow(r, copied, func(record *kgo.Record) { c.seen[string(record.Value)]++ })
	return c
}

func (c *lineCount) distinct() int {
	c.mu.Lock()
	defer c.mu.Unlock()
	return len(c.seen)
}

func (c *lineCount) has(line string) bool {
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.seen[line] > 0
}

// judge reads the topic to its end, and holds it against what was fed.
func (c *lineCount) judge(r *run) result {
	c.toTheEnd(r)
	c.mu.Lock()
	defer c.mu.Unlock()
	return judgeLines(c.seen, r.fed)
}

func (c *lineCount) account(r *run) accounting {
	judged := c.judge(r)
	if judged.Wrong > 0 {
		r.job.Errorf("%d lines in %s were never fed", judged.Wrong, c.topic)
	}
	return accounting{Input: r.fed, Missing: judged.Missing, Reprocessed: judged.Twice}
}
