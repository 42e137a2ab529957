package main

import (
	_ "embed"
	"os/exec"
	"testing"

	"lockstep/testkit/testenv"
)

//go:embed testdata/hosts.sh
var hosts string

// TestTwoSites follows the page with each site, and the client, in a network namespace of its own.
func TestTwoSites(t *testing.T) {
	testenv.Long(t)
	testenv.Tool(t, "unshare")
	testenv.Tool(t, "ip")
	if exec.Command("sh", "-c", "openssl req -help 2>&1 | grep -q CAkey").Run() != nil {
		testenv.Missing(t, "OpenSSL 3")
	}
	const page = "docs/two-sites.md"
	const requirements = `test -d /srv; mount -t tmpfs tmpfs /run
		ip netns add site; ip netns exec site true; ip link add type bridge; ip link add type veth; ip rule add ipproto tcp sport 1 blackhole`
	if output, err := exec.Command("unshare", "--net", "--mount", "sh", "-ec", requirements).CombinedOutput(); err != nil {
		testenv.Lacks(t, "needs the privilege to create namespaces: %v: %s", err, output)
	}
	for name, setUp := range map[string]string{
		"all_ports":   "NATS_FINDING=OK LINK='NATS at nats://192.0.2.1:4222, authenticated'\n",
		"kafka_ports": "NATS_FINDING=WARN LINK='in band, over the Kafka port .nats://192.0.2.1:4222'\nopen_only_kafka_ports\n",
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			output, err := runScript(t, hosts+setUp+pageScript(t, page, read(t, page)), "unshare", "--net", "--mount")
			t.Log(output)
			testenv.Must(t, err)
		})
	}
}
