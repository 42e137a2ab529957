package compat

import (
	"slices"
	"testing"
)

func TestHelpParsingIgnoresDescriptions(t *testing.T) {
	const help = `Flags:
  -h, --help          Show help.
      --data-dir=DIR  Unlike
                      --removed, this is a flag.

Commands:
  brokers stop <id> [flags]
    stop a broker
  mirrors --bootstrap-server=HOST [flags]
`
	if got := captures(flagLine, help); !slices.Equal(got, []string{"--help", "--data-dir"}) {
		t.Errorf("flags: %q", got)
	}
	if got := captures(commandLine, help); !slices.Equal(got, []string{"brokers stop", "mirrors"}) {
		t.Errorf("commands: %q", got)
	}
}

func TestOnlyTestkitMayBreakItsAPI(t *testing.T) {
	got := outsideTestkit(`- ./testkit/rules.Find: removed
- ./journal/log.Open: removed
- package lockstep/testkit/jvm: removed
- package lockstep/journal/vfs: removed
`)
	if want := []string{"./journal/log.Open: removed", "package lockstep/journal/vfs: removed"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
