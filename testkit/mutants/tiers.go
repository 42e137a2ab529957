package mutants

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"lockstep/testkit/model"
	"lockstep/testkit/rules"
)

// Tier is one kind of proof that can notice a rule that is off. A tier that builds something does so at
// its first use.
type Tier interface {
	Name() string
	// Knows reports whether this tier has something to say about the rule: an absent rule that it knows and
	// does not notice has survived.
	Knows(rules.Rule) bool
	// Kill runs the tier with the rule off. by names what noticed, "" if nothing did; took does not count builds.
	// A *rules.BrokenError says that this tier can tell nothing of the rule now.
	Kill(rules.Rule) (by string, took time.Duration, err error)
	Close()
}

// Tiers are the kinds of proof, the cheapest first. A new one is added here.
func Tiers(root string) []Tier {
	hunt := &lazy[*model.Hunt]{root: root, build: model.NewHunt}
	return []Tier{&unit{lazy[*rules.Trial]{root: root, build: rules.NewTrial}}, &explored{hunt}, &simulated{hunt}}
}

// unit is the tests of the package that carries the rule.
type unit struct{ lazy[*rules.Trial] }

func (*unit) Name() string { return "unit" }

func (*unit) Knows(rules.Rule) bool { return true }

func (u *unit) Kill(r rules.Rule) (string, time.Duration, error) {
	trial, err := u.get()
	if err != nil {
		return "", 0, err
	}
	return trial.Try(r)
}

// lazy is built when a tier first needs it.
type lazy[T interface{ Close() }] struct {
	root  string
	build func(root string) (T, error)
	value T
	built bool
}

func (l *lazy[T]) get() (_ T, err error) {
	if !l.built {
		l.value, err = l.build(l.root)
		l.built = err == nil
	}
	return l.value, err
}

func (l *lazy[T]) Close() {
	if l.built {
		l.value.Close()
	}
}

// explored is the search through every schedule of a small mirrored partition and of its registration.
type explored struct{ *lazy[*model.Hunt] }

func (*explored) Name() string { return "model" }

func (*explored) Knows(r rules.Rule) bool { return model.Counterexamples[r.Switch] != "" }

func (e *explored) Kill(r rules.Rule) (string, time.Duration, error) {
	hunt, err := e.get()
	if err != nil {
		return "", 0, err
	}
	began := time.Now()
	by, _, err := hunt.Without(r.Switch, model.Counterexamples[r.Switch])
	return by, time.Since(began), err
}

// simulated is whole clusters under one seed.
type simulated struct{ *lazy[*model.Hunt] }

// bySeeds are rules that the first seeds of the simulation notice when they are off.
var bySeeds = []string{
	"confirmPastLastOffset", "duplicateWaitsForOriginal", "freezeUnderMinISR", "removalCountsWhenCommitted", "reportOnlyDurable",
	"requireExactSourceEpoch", "syncFetchWhileGated", "unknownBlocks",
	"effectsWaitForFsync", "reconcileAfterGap", "rejoinAfterReconnect", "passAcksAll", "streamReportsDurableFloor", "busSendsFloorUnchanged",
	"copyBeforeOpening", "limitOffsetsToCopy",
}

func (*simulated) Name() string { return "sim" }

func (*simulated) Knows(r rules.Rule) bool {
	return slices.Contains(bySeeds, r.Switch) || byScenario[r.Switch] != ""
}

func (s *simulated) Kill(r rules.Rule) (string, time.Duration, error) {
	hunt, err := s.get()
	if err != nil {
		return "", 0, err
	}
	began := time.Now()
	out, err := hunt.Run("sim", "smoke", "--off", r.Switch, "--scenario="+byScenario[r.Switch], "--for", "2m")
	by := strings.TrimSpace(string(out))
	if _, noticed, ok := strings.Cut(by, "noticed by "); ok && err == nil {
		return noticed, time.Since(began), nil
	}
	if strings.Contains(by, "seeds noticed in") {
		return "", time.Since(began), nil
	}
	return "", 0, fmt.Errorf("simulate without %s: %w\n%s", r.Switch, err, out)
}
