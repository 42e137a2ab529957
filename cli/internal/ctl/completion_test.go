package ctl

import (
	"strings"
	"testing"
)

func TestCompletionOffersCommandsFlagsAndValues(t *testing.T) {
	for line, want := range map[string]string{
		"clusterctl mir":                      "mirrors\n",
		"clusterctl journal ver":              "verify\n",
		"clusterctl mirrors --mirror dr --sw": "--switchover\n",
		"clusterctl completion z":             "zsh\n",
	} {
		t.Setenv("COMP_LINE", line)
		var out strings.Builder
		if code := run([]string{"clusterctl"}, &out, &out); code != 0 || out.String() != want {
			t.Errorf("%q: exit code %d, output %q, want %q", line, code, &out, want)
		}
	}
}

func TestVersionNeedsNoOtherArguments(t *testing.T) {
	for _, name := range []string{"clusterctl", "kafka-cluster-mirrors.sh"} {
		var out strings.Builder
		code := run([]string{name, "--version"}, &out, &out)
		if code != 0 || !strings.HasPrefix(out.String(), "clusterctl ") || strings.Count(out.String(), "\n") != 1 {
			t.Errorf("%s: exit code %d, output %q", name, code, &out)
		}
	}
}
