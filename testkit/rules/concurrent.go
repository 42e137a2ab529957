package rules

import (
	"iter"
	"sync"
	"time"
)

type verdict struct {
	noticedBy string
	took      time.Duration
	err       error
}

// tryAll tries several rules at once, each in its own process, and yields the verdicts in order.
// Many tests notice a missing rule by a timeout, so more workers than cores still help.
func (t *Trial) tryAll(rules []Rule, workers int) iter.Seq2[Rule, verdict] {
	return func(yield func(Rule, verdict) bool) {
		pending := make(chan int, len(rules))
		verdicts := make([]chan verdict, len(rules))
		for i, rule := range rules {
			t.suite(rule.Package) // one build at a time, since they share dependencies
			verdicts[i] = make(chan verdict, 1)
			pending <- i
		}
		close(pending)
		var running sync.WaitGroup
		defer running.Wait()
		for range workers {
			running.Go(func() {
				for i := range pending {
					noticedBy, took, err := t.Try(rules[i])
					verdicts[i] <- verdict{noticedBy, took, err}
				}
			})
		}
		for i, rule := range rules {
			if !yield(rule, <-verdicts[i]) {
				break
			}
		}
		for range pending { // after an early exit, leave the workers nothing to start
		}
	}
}
