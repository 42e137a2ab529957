package monitoring

import (
	"bufio"
	"os"
	"os/exec"
	"regexp"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
)

func TestDemoKeepsALoadedPair(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	demo := exec.CommandContext(t.Context(), datacenter.Products(t).Clusterd, "demo", "--keep", "--partitions=1", "--rate=10", "--dir", dir)
	demo.Stderr = t.Output()
	output, err := demo.StdoutPipe()
	datacenter.Must(t, err)
	startChild(t, demo)
	var sites []site
	var kafka string
	addresses := regexp.MustCompile(`console http://(\S+)/ +Kafka (\S+)`)
	for lines := bufio.NewScanner(output); len(sites) < 2; {
		if !lines.Scan() {
			t.Fatalf("the demo ended without printing two addresses: %v", demo.Wait())
		}
		if found := addresses.FindStringSubmatch(lines.Text()); found != nil {
			sites = append(sites, site{&datacenter.Datacenter{Process: &process.Process{HTTP: found[1]}}})
			kafka = found[2]
		}
	}
	awaitLoad := func(s site) {
		datacenter.Eventually(t, "the group consumes at "+s.HTTP, func() (string, bool) {
			_, body := s.Get(t, "/v1/topics/orders")
			return body, strings.Contains(body, `"group":"billing","active":true`)
		})
	}
	awaitLoad(sites[0])
	sites[1].await(t, admin.ProtectionFull)
	paste(t, "clusterctl mirrors --switchover --mirror dr --wait --bootstrap-server "+kafka)
	awaitLoad(sites[1])

	datacenter.Must(t, demo.Process.Signal(os.Interrupt))
	datacenter.Must(t, demo.Wait())
	if left, err := os.ReadDir(dir); err != nil || len(left) > 0 {
		t.Errorf("the demo left %v behind (%v)", left, err)
	}
}
