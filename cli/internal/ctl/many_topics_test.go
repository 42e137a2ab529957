package ctl

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"lockstep/protocol/admin"
)

func TestManyTopicsWithOneWarningOrErrorAreSummarized(t *testing.T) {
	refused := errors.New("refused")
	results := []admin.TopicResult{{Topic: "odd", Warning: "is different"}}
	for i := range 1000 {
		name := fmt.Sprintf("t%03d", i)
		results = append(results, admin.TopicResult{Topic: name, Warning: fmt.Sprintf("topic %q may lose records", name)},
			admin.TopicResult{Topic: "x" + name, Err: fmt.Errorf("%q was %w", "x"+name, refused)})
	}
	var w strings.Builder
	done, err := report(&w, results)
	if want := "Warning: topic odd: is different\nWarning: topic t000: may lose records\n" +
		"The same applies to 999 other topics: t001, t002, t003, t004, t005 and 994 more\n"; w.String() != want || len(done) != 1001 {
		t.Errorf("%d topics went well, and the output is\n%s", len(done), w.String())
	}
	if want := "topic xt000: \"xt000\" was refused\nThe same applies to 999 other topics: xt001, xt002, xt003, xt004, xt005 and 994 more"; !errors.Is(err, refused) || err.Error() != want {
		t.Errorf("the error is %v", err)
	}
}

func TestTheProgressBarIsFullOnlyAtTheEnd(t *testing.T) {
	for want, waiting := range map[string]map[string]int{
		"[#####...............] 250 of 1000 topics; waiting for 700 STOPPING, 50 SYNC": {"SYNC": 50, "STOPPING": 700},
		"[###################.] 999 of 1000 topics; waiting for 1 not listed yet":      {"": 1},
		"[####################] 1000 of 1000 topics":                                   nil,
	} {
		if got := progressBar(1000, waiting); got != want {
			t.Errorf("got %q, want %q", got, want)
		}
	}
}
