package controlapi

import (
	"strconv"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/testkit/testenv"
)

type op = kmsg.IncrementalAlterConfigsRequestResourceConfig

func set(name, value string) op { return op{Name: name, Value: &value} }

// Each setting was compared with all before it, and each item of a list: megabytes of short names took minutes.
func TestManySettingsAreReadInOnePass(t *testing.T) {
	testenv.Long(t)
	const many = 500_000
	names := make([]string, many)
	ops := make([]op, many)
	for i := range names {
		names[i] = strconv.Itoa(i)
		ops[i] = set(names[i], "")
	}
	list := strings.Join(names, ",")
	// At this size, quadratic code runs into the test binary's timeout.
	if set, _, why := altered(nil, ops); len(set) != many {
		t.Errorf("%d of %d settings were read: %s", len(set), many, why)
	}
	if listed("", list, true) != list || listed(list, list, false) != "" {
		t.Error("a long list was not added or removed in full")
	}
	if got := listed("a,b", "b,c,c", true); got != "a,b,c" {
		t.Errorf("added: %q", got)
	}
	if got := listed("a,,b", ",c,", true) + " " + listed("a", "", true) + " " + listed("", "", true); got != "a,b,c a " {
		t.Errorf("nothing between commas: %q", got)
	}
	if got := listed("a,b,c", "a,c,x", false); got != "b" {
		t.Errorf("removed: %q", got)
	}
	if _, _, why := altered(nil, []op{set("a", "1"), set("b", "1"), set("a", "2")}); why != "a is named twice" {
		t.Errorf("twice: %q", why)
	}
}
