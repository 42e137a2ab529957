package pair

import (
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"fmt"
	"path/filepath"
	"regexp"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/testkit/authority"
	"lockstep/testkit/binaries"
	site "lockstep/testkit/datacenter"
)

func TestCertificatesAreWatchedAndRenewedWithoutARestart(t *testing.T) {
	t.Parallel()
	site.Products(t)
	ca, ports := authority.New(t, "first-ca"), site.Ports(t, 4)
	caFile, etcdCA := ca.File("ca", ca.PEM), ca.File("etcd-ca", ca.PEM)
	issue := func(by *authority.Authority, file string, life time.Duration) string {
		issued := by.Issue(pkix.Name{CommonName: file}, func(c *x509.Certificate) { c.NotAfter = time.Now().Add(life) })
		return ca.File(file, issued.Key, issued.Chain)
	}
	own, server := issue(ca, "own", time.Hour), issue(ca, "server", time.Hour)
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: t.TempDir(), Members: 1, CA: caFile, Cert: server, Key: server})
	noError(t, err)
	t.Cleanup(etcd.Close)
	stores := []string{"--set", "ssl.keystore.location=" + own, "--set", "ssl.truststore.location=" + caFile}
	listen := func(i int) []string { return []string{"--kafka-listen", fmt.Sprint("SSL://127.0.0.1:", ports+i)} }
	east := site.Start(t, process.Spec{Cluster: "east", Brokers: 1, Args: append(listen(0), stores...)})
	west := site.StartNodes(t, process.Spec{Cluster: "west", Args: append(stores, "--mirror-secrets", filepath.Dir(own), "--node-lease", "10s",
		"--peer-ca", caFile, "--peer-cert", own, "--peer-key", own, "--etcd-ca", etcdCA, "--etcd-cert", own, "--etcd-key", own,
	)}, site.NodeOptions{Etcd: etcd.Endpoints(), Args: func(id int32) []string { return listen(int(id)) }})
	settings := ca.File("dr.properties", "bootstrap.servers=", east.BootstrapOf("SSL")[0], "\nsecurity.protocol=SSL\nssl.keystore.location=", own, "\nssl.truststore.location=", caFile)
	west.Mirrors(t, "dr", "--create", "--mirror-config", settings)

	uses := []string{"peer", "etcd", "listener SSL", "mirror dr"}
	awaitMetric := func(least, most float64, name string, labels ...string) {
		t.Helper()
		for _, n := range west.Nodes {
			for _, use := range uses {
				site.Eventually(t, fmt.Sprint(name, labels, " of ", use, " on node ", n.ID), func() (string, bool) {
					value, shown := n.Metrics(t).Sum(name, append(labels, "use", use)...)
					return fmt.Sprint(value, shown), shown && value >= least && value <= most
				})
			}
		}
	}
	wantDoctor := func(status, detail string) {
		t.Helper()
		output, _ := site.Clusterctl(t, "doctor", "--bootstrap-server", west.Bootstrap()[0])
		for _, use := range uses {
			if !regexp.MustCompile(status + `\s+certificates\s+` + use + ": " + detail).MatchString(output) {
				t.Errorf("no %s for %s: %s\n%s", status, use, detail, output)
			}
		}
	}
	const expires, failed, day = "kafka_server_certificate_expires_seconds", "kafka_server_certificate_reload_failed", 86400
	awaitMetric(1, 3600, expires, "kind", "certificate", "subject", "CN=own")
	awaitMetric(1, 3600, expires, "kind", "ca", "subject", "CN=first-ca")
	wantDoctor("WARN", `certificate "CN=own" expires`)

	ca.File("own", "half a renewal")
	awaitMetric(1, 1, failed)
	wantDoctor("FAIL", "")
	issue(ca, "own", 90*24*time.Hour)
	awaitMetric(89*day, 90*day, expires, "kind", "certificate")
	awaitMetric(0, 0, failed)

	next := authority.New(t, "next-ca")
	ca.File("etcd-ca", next.PEM)
	issue(next, "server", time.Hour)
	etcd.Kill(0)
	noError(t, etcd.Restart(0))
	site.Eventually(t, "the site writes to an etcd with another CA", func() (string, bool) {
		created, err := kadm.NewClient(west.Admin.Kafka).CreateTopic(t.Context(), 1, 1, nil, rand.Text())
		return fmt.Sprint(created, err), err == nil
	})
}
