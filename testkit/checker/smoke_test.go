package checker

import (
	"math/rand/v2"
	"testing"
	"time"

	"lockstep/testkit/binaries"
	"lockstep/testkit/internal/chaos"
	"lockstep/testkit/testenv"
)

func TestMain(m *testing.M) {
	defer binaries.Remove()
	m.Run()
}

func TestAShortHistoryOfAClusterKeepsEveryPromise(t *testing.T) {
	testenv.Long(t)
	c := &Command{Rate: 20, Every: 500 * time.Millisecond, Minutes: 4.0 / 60}
	h := c.play(t, chaos.Start(t, rand.New(rand.NewPCG(1, 0)), c.topology()), newRecorder())
	v := Judge(h)
	for _, broken := range v.Violations {
		t.Errorf("%s: %s", broken.Rule, broken.Text)
	}
	if out := summary(h, v); out.Acked == 0 || out.Polled == 0 || out.Commits == 0 || out.Register == 0 || out.Ends == 0 || out.Txns[Committed] == 0 || len(out.Faults) == 0 {
		t.Errorf("little was done: %+v", out)
	}
	if t.Failed() {
		if path, err := c.file(); err == nil {
			t.Logf("the history is in %s (%v)", path, h.Save(path))
		}
	}
}
