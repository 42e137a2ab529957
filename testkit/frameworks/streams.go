package frameworks

import (
	"context"
	"fmt"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/testkit/jvm"
)

const (
	linesIn      = "lines"
	countsOut    = "counts"
	wordsPerLine = 6
	vocabulary   = 300
)

// wordCount is a Kafka Streams program under exactly_once_v2. Each word's count is written at each change of it, so what is
// committed for a word must be 1, 2, 3 … up to how often it was fed: the last value shows what was lost, and the
// steps before it what was counted twice on the way.
type wordCount struct {
	input
	rng     *rand.Rand
	sent    map[string]int
	program *jvm.Program
	state   string
	log     string
	tally   *tally
	// numberLines starts each line with a unique word, so that reprocessed lines cannot make up for a missing one.
	numberLines bool
}

func (w *wordCount) start(r *run) {
	r.cluster.CreateTopic(r.job, linesIn, 3)
	r.cluster.CreateTopic(r.job, countsOut, 3)
	w.rng, w.sent = rand.New(rand.NewPCG(r.Seed, 2)), map[string]int{}
	dir := r.job.TempDir()
	w.state, w.log = filepath.Join(dir, r.cluster.Cluster), filepath.Join(dir, "streams.log")
	w.connect(r)
	w.launch(r)
	r.job.Cleanup(func() { w.program.Kill() })
}

// connect points the input producer and the output reader at r.cluster.
func (w *wordCount) connect(r *run) {
	w.open(r)
	w.tally = &tally{}
	w.tally.follow(r)
}

func (w *wordCount) launch(r *run) {
	p, err := r.home.StartWith(r.jvmOptions, w.log, "WordCount", strings.Join(r.cluster.Bootstrap(), ","), linesIn, countsOut, w.state)
	if err != nil {
		r.job.Fatal(err)
	}
	w.program = p
}

func (w *wordCount) feed(ctx context.Context, n int) error {
	words := make([]string, wordsPerLine)
	for i := range words {
		words[i] = fmt.Sprintf("word-%03d", w.rng.IntN(1+w.rng.IntN(vocabulary))) // some far more often than others
		if i == 0 && w.numberLines {
			words[i] = fmt.Sprint("line-", n)
		}
		w.sent[words[i]]++
	}
	return w.send(ctx, kgo.StringRecord(strings.Join(words, " ")))
}

func (w *wordCount) out() int { return w.tally.records() / wordsPerLine }

func (w *wordCount) kill(r *run) {
	w.program.Kill()
	w.launch(r)
}

func (w *wordCount) settle(r *run) result {
	w.flush(r)
	want := 0
	for _, n := range w.sent {
		want += n
	}
	r.awaitFrom(w.program, w.log, "every word is counted", func() (string, bool) {
		n := w.tally.records()
		return fmt.Sprintf("%d of %d counts", n, want), n >= want
	})
	w.tally.toTheEnd(r)
	w.tally.mu.Lock()
	made := w.tally.judge(w.sent)
	w.tally.mu.Unlock()
	text, err := os.ReadFile(w.log)
	if err != nil {
		r.job.Error(err)
	}
	made.Retaken = strings.Count(string(text), "a thread is replaced:")
	return made
}
