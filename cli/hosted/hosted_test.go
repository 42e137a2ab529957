package hosted_test

import (
	"context"
	"errors"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/cli/hosted"
	"lockstep/protocol/admin"
)

var errOffline = errors.New("offline")

type offline struct{}

func (offline) Request(context.Context, kmsg.Request) (kmsg.Response, error) { return nil, errOffline }

func TestCommandsUseTheHostsNetwork(t *testing.T) {
	for _, command := range []string{"mirrors --list", "targets"} {
		var dialed []string
		host := hosted.Host{Connect: func(seeds []string) *admin.Client {
			dialed = seeds
			return admin.Over(offline{}, nil)
		}}
		var out strings.Builder
		code, err := host.Run(strings.Fields("clusterctl "+command+" --bootstrap-server 127.0.0.1:1"), &out, &out)
		if code != 1 || !errors.Is(err, errOffline) || !slices.Equal(dialed, []string{"127.0.0.1:1"}) {
			t.Errorf("%s: exit code %d and error %v after dialing %q: %s", command, code, err, dialed, &out)
		}
	}
}
