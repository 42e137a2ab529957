package pair

import (
	"context"
	"crypto/x509/pkix"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	"lockstep/testkit/authority"
	site "lockstep/testkit/datacenter"
	link "lockstep/testkit/wire"
)

func (d *datacenter) runOK(t *testing.T, args ...string) string {
	t.Helper()
	return site.MustClusterctl(t, append(args, "--bootstrap-server", d.Bootstrap()[0])...)
}

// awaitFinding runs doctor until a check has the status, and its detail the text.
func (d *datacenter) awaitFinding(t *testing.T, check, status, detail string) {
	t.Helper()
	eventually(t, fmt.Sprintf("doctor reports %s %s %q", status, check, detail), func() (string, bool) {
		out, code := clusterctl(t, "doctor", "--json", "--bootstrap-server", d.Bootstrap()[0])
		var findings []struct{ Check, Status, Detail, Remedy string }
		if err := json.NewDecoder(strings.NewReader(out)).Decode(&findings); err != nil {
			t.Fatalf("%v:\n%s", err, out)
		}
		found, wantCode := false, 0
		for _, f := range findings {
			found = found || f.Check == check && f.Status == status && strings.Contains(f.Detail, detail)
			if f.Status == "FAIL" {
				wantCode = 2
			}
			if f.Status != "OK" && f.Remedy == "" {
				t.Errorf("no remedy: %+v", f)
			}
		}
		if code != wantCode {
			t.Errorf("exit %d, want %d:\n%s", code, wantCode, out)
		}
		return out, found
	})
}

func (d *datacenter) awaitLink(t *testing.T, state string) {
	t.Helper()
	d.awaitMirrors(t, "--describe --json", `"link": "`+state+`"`)
}

func TestLinkToTheWrongNATSGoesInBand(t *testing.T) {
	t.Parallel()
	destination := start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1, Args: []string{"--nats-advertise", destination.NATS}})
	source.createTopic(t, "orders", 1)
	settings := "bootstrap.servers=" + source.Bootstrap()[0] + "\n"
	files := authority.New(t, "files")
	out, code := destination.cli(t, "--create", "--mirror", "dr", "--mirror-config", files.File("dr", settings, "lockstep.nats.url=nats://dr:"+mirrorPassword+"@"+nobody(t)))
	if code != 1 || !strings.Contains(out, "lockstep.nats.password") || strings.Contains(out+destination.Log(), mirrorPassword) {
		t.Errorf("a password in the URL: exit %d\n%s", code, out)
	}
	if out := destination.runOK(t, "mirrors", "--create", "--mirror", "dr", "--mirror-config", files.File("dr", settings)); !strings.Contains(out, "WARN  nats") {
		t.Errorf("--create does not warn:\n%s", out)
	}
	destination.startSync(t, "dr", "orders")
	destination.awaitSync(t, "dr", "orders")
	// From here on, an ack that had to wait for a parked fetch would time out.
	destination.runOK(t, "mirrors", "--alter", "--mirror", "dr", "--mirror-config", files.File("dr", settings, "fetch.wait.max.ms=600000\nrequest.timeout.ms=700000"))
	for range 20 {
		source.mustProduce(t, "orders", 0, "in band")
	}
	destination.awaitLink(t, "IN_BAND")
	destination.awaitFinding(t, "nats", "WARN", "cluster dc1 is not connected")
	if up := destination.metric(t, "lockstep_mirror_nats_up"); up != 0 {
		t.Errorf("lockstep_mirror_nats_up is %v", up)
	}
	destination.runOK(t, "mirrors", "--alter", "--mirror", "dr", "--mirror-config", files.File("dr", settings, "lockstep.nats.url="+fmt.Sprint("127.0.0.1:", source.NATSPort)))
	destination.awaitLink(t, "NATS_OPEN")
}

// Fetches that were sent while the link seemed up are parked for ten minutes. The floor must not wait for them.
func TestSilentNATSLinkGoesInBandAndRecovers(t *testing.T) {
	t.Parallel()
	source, destination := start(t, process.Spec{Cluster: "dc1", Brokers: 1}), start(t, process.Spec{Cluster: "dc2"})
	proxy, err := link.Listen(nobody(t), strings.TrimPrefix(source.NATS, "nats://"), nil)
	noError(t, err)
	defer proxy.End()
	source.createTopic(t, "orders", 1)
	destination.Protect(t, "dr", source.Datacenter, "orders", "lockstep.nats.url", proxy.Address())
	longWait := authority.New(t, "files").File("dr", "fetch.wait.max.ms=600000\nrequest.timeout.ms=700000")
	destination.runOK(t, "mirrors", "--alter", "--mirror", "dr", "--mirror-config", longWait)
	source.mustProduce(t, "orders", 0, "with the new settings")
	destination.awaitLink(t, "NATS_OPEN")
	proxy.Hold(link.Up, true)
	for range 20 {
		source.wantAnswer(t, "orders", 0, acksAll(20*time.Second, "in band"), perr.None)
	}
	destination.awaitLink(t, "IN_BAND")
	proxy.Hold(link.Up, false)
	destination.awaitLink(t, "NATS_OPEN")
}

func TestDoctorFindsAnAdvertisedAddressOfAnotherCluster(t *testing.T) {
	t.Parallel()
	destination := start(t, process.Spec{Cluster: "dc2", Brokers: 1})
	source, err := process.Start(t.Context(), process.Spec{Binary: products(t).Clusterd, Dir: t.TempDir(), Cluster: "dc1", Brokers: 1,
		Args: []string{"--advertise", destination.Bootstrap()[0]}})
	noError(t, err)
	defer source.Kill()
	if _, err := destination.admin.CreateMirror(t.Context(), "dr", map[string]string{"bootstrap.servers": source.Bootstrap()[0]}); err != nil {
		t.Fatal(err)
	}
	destination.awaitFinding(t, "advertised", "FAIL", "leads to cluster dc2")
	source.Kill()
	destination.awaitFinding(t, "bootstrap", "FAIL", "refused")
}

func TestDoctorAtTheSourceNamesTheMirrorThatHoldsAcks(t *testing.T) {
	t.Parallel()
	source, destination := mirroredPair(t, process.Spec{Cluster: "dc1", Brokers: 1}, process.Spec{Cluster: "dc2", Brokers: 1}, 1)
	destination.Kill()
	source.produce(t, "orders", 0, acksAll(3*time.Second, "held"))
	source.awaitFinding(t, "acks", "FAIL", "mirror dr of cluster dc2")
}

// The mirror must log in again every second, so it cannot get through on its old sessions. The producer never retries.
func TestCertificatesAndPasswordRotateUnderLoad(t *testing.T) {
	t.Parallel()
	secrets := t.TempDir()
	replace := func(name, content string) string {
		path := filepath.Join(secrets, name)
		noError(t, errors.Join(os.WriteFile(path+".new", []byte(content), 0o600), os.Rename(path+".new", path)))
		return path
	}
	certify := func(ca *authority.Authority) string {
		issued := ca.Issue(pkix.Name{CommonName: "dc1"}, nil)
		return replace("kafka.pem", issued.Chain+issued.Key)
	}
	oldCA, newCA := authority.New(t, "old"), authority.New(t, "new")
	source := start(t, process.Spec{Cluster: "dc1", Brokers: 1, Args: []string{"--kafka-listen", "SASL_SSL://127.0.0.1:0",
		"--set", "ssl.keystore.location=" + certify(oldCA), "--set", "sasl.enabled.mechanisms=SCRAM-SHA-512", "--set", "connections.max.reauth.ms=1000",
		"--set", "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "--set", "super.users=User:ANONYMOUS"}})
	destination := start(t, process.Spec{Cluster: "dc2", Brokers: 1, Args: []string{"--mirror-secrets", secrets}})
	source.createTopic(t, "orders", 1)
	source.runOK(t, "users", "set", "dr", "--password-file", replace("password", mirrorPassword+"\n"))
	source.runOK(t, "acls", "add", "User:dr", "--operation", "read,describe-configs", "--topic", "orders")
	destination.createMirror(t, "dr", source, "bootstrap.servers", source.BootstrapOf("SASL_SSL")[0], "security.protocol", "SASL_SSL",
		"ssl.truststore.location", replace("ca.pem", oldCA.PEM), "sasl.mechanism", "SCRAM-SHA-512", "sasl.username", "dr",
		"sasl.password", "${directory:"+secrets+":password}", "metadata.refresh.interval.ms", "500")
	destination.awaitFinding(t, "acls", "WARN", "cannot mirror synchronously")
	source.runOK(t, "acls", "add", "User:dr", "--operation", "cluster-action", "--cluster")
	destination.startSync(t, "dr", "orders")
	destination.awaitSync(t, "dr", "orders")
	destination.awaitLink(t, "NATS")

	var acked atomic.Int64
	var producer sync.WaitGroup
	ctx, stop := context.WithCancel(t.Context())
	defer func() { stop(); producer.Wait() }()
	producer.Go(func() {
		for ; ctx.Err() == nil; acked.Add(1) {
			if a := source.produce(t, "orders", 0, acksAll(patience, "during the rotation")); a.err != nil || a.code != perr.None {
				t.Errorf("produce %d failed: %s", acked.Load(), a)
				return
			}
		}
	})
	keepsProducing := func() {
		target := acked.Load() + 20
		eventually(t, "more acks", func() (string, bool) { return fmt.Sprint(acked.Load()), acked.Load() >= target })
	}
	// Each rotation is done in the wrong order first, which also proves that the source has switched.
	keepsProducing()
	certify(newCA)
	destination.awaitFinding(t, "tls", "FAIL", "unknown authority")
	replace("ca.pem", newCA.PEM)
	keepsProducing()
	source.runOK(t, "users", "set", "dr", "--password-file", replace("next", newPassword))
	destination.awaitFinding(t, "login", "FAIL", "SASL_AUTHENTICATION_FAILED")
	replace("password", newPassword)
	for oldSessionsEnd := time.Now().Add(time.Second); time.Now().Before(oldSessionsEnd); {
		keepsProducing()
	}
	keepsProducing()
	stop()
	producer.Wait()
	destination.awaitSync(t, "dr", "orders")
	destination.awaitLink(t, "NATS")
	source.sameLogAs(t, destination, "orders", 1)

	source.runOK(t, "acls", "remove", "User:dr", "--operation", "read", "--topic", "orders")
	destination.awaitFinding(t, "acls", "FAIL", "orders")
	source.runOK(t, "acls", "add", "User:ops", "--operation", "alter", "--mirror", "dr")
	if out := source.runOK(t, "acls", "list"); !strings.Contains(out, "CLUSTER_MIRROR") || strings.Contains(out, "READ") {
		t.Errorf("acls list:\n%s", out)
	}
	before := source.runOK(t, "users", "list")
	source.runOK(t, "users", "delete", "dr")
	if after := source.runOK(t, "users", "list"); !strings.Contains(before, "dr") || strings.Contains(after, "dr") {
		t.Errorf("users before and after the deletion:\n%s%s", before, after)
	}
}
