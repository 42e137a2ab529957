package datacenter

import (
	"flag"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

const insideVariable = "TESTKIT_IN_NAMESPACE"

// Network is a bridge with one network namespace for each place. The test itself reaches all of them.
type Network struct{ Places []Place }

// Place is a network namespace with one address.
type Place struct {
	Host  string
	Under []string // runs a program there
	n     int
}

// Link is the state of the link between two places. Its value selects the hardware address that their frames are sent to.
type Link int

const (
	LinkUp     Link = iota
	LinkResets      // a twin with the same address and no listeners gets the frames, and resets every connection
	LinkSilent      // nobody gets them
)

func (l Link) String() string { return []string{"up", "resets", "silent"}[l] }

// InNamespaces runs the test again in a child process with a network of its own, so that nothing touches the machine's.
// It returns the network in that child, and nil in the parent once the child has ended.
func InNamespaces(t *testing.T, places int) *Network {
	t.Helper()
	if os.Getenv(insideVariable) == "" {
		runInside(t)
		return nil
	}
	script := "mount -t tmpfs tmpfs /run; ip link set lo up; ip link add switch address 02:00:00:00:00:ff type bridge; ip address add 192.0.2.100/24 dev switch; ip link set switch up\n"
	network := &Network{}
	for n := 1; n <= places; n++ {
		p := Place{Host: fmt.Sprint("192.0.2.", n), n: n}
		p.Under = []string{testenv.Tool(t, "ip"), "netns", "exec", p.namespace(LinkUp)}
		network.Places = append(network.Places, p)
	}
	for _, p := range network.Places {
		for _, role := range []Link{LinkUp, LinkResets} {
			script += fmt.Sprintf("ip netns add %[1]s; ip link add %[1]s type veth peer name eth0 address %[2]s netns %[1]s; ip link set %[1]s master switch up\n"+
				"ip -n %[1]s address add %[3]s/24 dev eth0; ip -n %[1]s link set eth0 up; ip -n %[1]s link set lo up\n", p.namespace(role), p.mac(role), p.Host)
			for _, other := range network.Places {
				script += neighbour(p.namespace(role), other, LinkUp)
			}
		}
		script += fmt.Sprintf("ip neighbour replace %s lladdr %s dev switch nud permanent\n", p.Host, p.mac(LinkUp))
	}
	shell(t, script)
	return network
}

func runInside(t *testing.T) {
	testenv.Long(t)
	testenv.Tool(t, "ip")
	unshare := []string{testenv.Tool(t, "unshare"), "--net", "--mount"}
	probe := "mount -t tmpfs tmpfs /run; ip netns add site; ip netns exec site true; ip link add type bridge; ip link add type veth"
	if output, err := exec.Command(unshare[0], slices.Concat(unshare[1:], []string{"sh", "-ec", probe})...).CombinedOutput(); err != nil {
		testenv.Lacks(t, "needs the privilege to create network namespaces: %v: %s", err, output)
	}
	_, err := binaries.Etcd() // the child has no network from which to download it
	Must(t, err)
	args := append(unshare[1:], os.Args[0], "-test.v", "-test.run", "^"+strings.ReplaceAll(regexp.QuoteMeta(t.Name()), "/", "$/^")+"$")
	flag.Visit(func(f *flag.Flag) {
		if !strings.HasPrefix(f.Name, "test.") || f.Name == "test.timeout" {
			args = append(args, fmt.Sprintf("-%s=%s", f.Name, f.Value))
		}
	})
	child := exec.CommandContext(t.Context(), unshare[0], args...)
	child.Env = append(os.Environ(), insideVariable+"=1", "TESTKIT_BINARIES="+filepath.Dir(Products(t).Clusterd))
	output, err := child.CombinedOutput()
	t.Logf("%s", output)
	Must(t, err)
}

func (p Place) namespace(role Link) string { return fmt.Sprintf("%s%d", role, p.n) }
func (p Place) mac(role Link) string       { return fmt.Sprintf("02:00:00:00:%02d:%02d", int(role), p.n) }

func neighbour(namespace string, to Place, state Link) string {
	return fmt.Sprintf("ip -n %s neighbour replace %s lladdr %s dev eth0 nud permanent\n", namespace, to.Host, to.mac(state))
}

// Set changes the link between two places, in both directions.
func (*Network) Set(t T, a, b Place, state Link) {
	t.Helper()
	shell(t, neighbour(a.namespace(LinkUp), b, state)+neighbour(b.namespace(LinkUp), a, state))
}

func shell(t T, script string) {
	t.Helper()
	if output, code := Command(t, "sh", "-ec", script); code != 0 {
		t.Fatalf("set up the network: %s", output)
	}
}
