package witness

import (
	"errors"
	"testing"
)

func TestWriterWarnsThatItCouldNotRejoin(t *testing.T) {
	run(t, func(t *testing.T, p *pair) {
		for _, problem := range []string{"", "invalid password", ""} {
			p.after(0, func() {
				if p.east.loginErr = nil; problem != "" {
					p.east.loginErr = errors.New(problem)
				}
			})
			p.after((wayBackInterval+2)*timeout, func() {})
			if status, _ := p.east.Status(); !status.Ready || status.NoWayBack != problem {
				t.Errorf("with the problem %q: %+v", problem, status)
			}
		}
	})
}
