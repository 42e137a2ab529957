package config

import (
	"crypto/x509"
	"crypto/x509/pkix"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

const asNode = "--etcd 127.0.0.1 --node-id 7 "

func wantRefusal(t *testing.T, args, want string) {
	t.Helper()
	if _, err := load(t, strings.Fields(args)...); err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "hunter2") {
		t.Errorf("%s: got %v, want %q", args, err, want)
	}
}

func TestNodeFromAKafkaFile(t *testing.T) {
	password := writeFile(t, filepath.Join(t.TempDir(), "password"), "\ufeffpass word\r\n")
	c, log := mustLoad(t, "etcd=HTTPS://localhost:1/, [::1],\netcd-prefix=sites/east/\nnode.id=7\nbroker.rack=eu-1a\netcd-user=east\netcd-password-file="+password)
	if !slices.Equal(c.Etcd, []string{"https://localhost:1", "https://[::1]:2379"}) || c.EtcdPrefix != "/sites/east" ||
		c.FirstBroker() != 7 || c.Rack != "eu-1a" || !slices.Equal(c.Dirs(), []string{"./data"}) || c.PeerAddress(5) != "127.0.0.1:5" || log != "" {
		t.Errorf("%+v\n%s", c, log)
	}
	if got, err := c.siteEtcd().password(); got != "pass word" {
		t.Errorf("password %q: %v", got, err)
	}
	c, log = mustLoad(t, "node.id=2", strings.Fields(asNode)...)
	if wantInOrder(t, log, "node.id is overridden by --node-id"); c.NodeID != 7 {
		t.Errorf("node id %d", c.NodeID)
	}
}

func TestNodeFlagMistakes(t *testing.T) {
	single, node := t.TempDir(), t.TempDir()
	writeFile(t, filepath.Join(single, "broker-1/log/meta"), "")
	writeFile(t, filepath.Join(node, "log/meta"), "")
	writeFile(t, filepath.Join(node, NodeMarker), "")
	for args, want := range map[string]string{
		"--etcd 127.0.0.1":                                         "needs --node-id",
		"--etcd 127.0.0.1 --node-id 0":                             "from 1",
		"--etcd 127.0.0.1 --set node.id=0":                         "from 1",
		"--node-id 1":                                              "set --etcd",
		"--etcd= --set node.id=1":                                  "--etcd is empty",
		"--data-dir " + node:                                       "start it with --etcd",
		asNode + "--data-dir " + single:                            "single-process site",
		asNode + "--data-dir " + single + "/broker-1":              "single-process site",
		asNode + "--data-dir a,b":                                  "a node has one",
		asNode + "--node-lease 0":                                  "whole seconds",
		asNode + "--etcd-prefix=":                                  "use a path",
		asNode + "--set etcd.prefix=/east":                         "the flag --etcd-prefix",
		asNode + "--brokers 3":                                     "one broker",
		asNode + "--rack 'a'":                                      "--rack",
		asNode + "--node-lease 2500ms":                             "whole seconds",
		asNode + "--shutdown-timeout 0":                            "positive",
		asNode + "--etcd etcd.invalid":                             "unencrypted",
		asNode + "--etcd localhost:99999":                          "host:port",
		asNode + "--etcd localhost:1;localhost:2":                  "commas",
		asNode + "--etcd localhost/east":                           "--etcd-prefix",
		asNode + "--etcd root:hunter2@localhost":                   "--etcd-user",
		asNode + "--etcd https://localhost,http://localhost":       "every endpoint",
		asNode + "--etcd-prefix /":                                 "--etcd-prefix",
		asNode + "--etcd-user root":                                "together",
		asNode + "--etcd-user root:hunter2 --etcd-password-file p": "name alone",
		asNode + "--etcd-ca missing.pem":                           "no such file",
		asNode + "--peer-listen :1":                                "set --peer-advertise",
		asNode + "--peer-listen :1 --peer-advertise localhost":     "--peer-cert",
		asNode + "--peer-advertise 0.0.0.0":                        "other nodes reach",
		asNode + "--peer-advertise localhost:port":                 "other nodes reach",
		asNode + "--peer-cert a.pem":                               "together",
	} {
		wantRefusal(t, args, want)
	}
}

func TestPeerCertificateIsCheckedAndRenewed(t *testing.T) {
	ca, dir := authority.New(t, "nodes"), t.TempDir()
	cert, key := filepath.Join(dir, "cert"), filepath.Join(dir, "key")
	install := func(ca *authority.Authority, name string, change func(*x509.Certificate)) {
		issued := ca.Issue(pkix.Name{CommonName: name}, change)
		writeFile(t, cert, issued.Chain)
		writeFile(t, key, issued.Key)
	}
	args := asNode + "--peer-ca " + ca.File("ca", ca.PEM) + " --peer-cert " + cert + " --peer-key " + key
	install(ca, "first", nil)
	wantRefusal(t, args+" --peer-advertise other.invalid", "certificate for other.invalid")
	c, _ := mustLoad(t, "", strings.Fields(args)...)
	var log strings.Builder
	config, err := c.PeerTLS(slog.New(slog.NewTextHandler(&log, nil)))
	testenv.Must(t, err)
	wantInUse := func(name string, wantFailures int) {
		t.Helper()
		if pair, failures := config().Certificates[0], strings.Count(log.String(), "reload failed"); pair.Leaf.Subject.CommonName != name || failures != wantFailures {
			t.Errorf("certificate %s after %d failures, want %s after %d", pair.Leaf.Subject, failures, name, wantFailures)
		}
	}
	install(authority.New(t, "other"), "foreign", nil)
	wantRefusal(t, args, "unknown authority")
	wantInUse("first", 1)
	install(ca, "server only", func(c *x509.Certificate) { c.ExtKeyUsage = []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth} })
	wantRefusal(t, args, "key usage")
	install(ca, "renewed", nil)
	wantInUse("renewed", 1)
	testenv.Must(t, os.Chmod(key, 0o644))
	wantRefusal(t, args, "chmod 600")
}
