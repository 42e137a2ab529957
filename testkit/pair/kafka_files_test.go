package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	"lockstep/protocol/batch"
	sites "lockstep/testkit/datacenter"
)

// The listener reads JKS, clusterctl and the mirror read PKCS12, and every properties file is saved as Notepad would.
func TestKafkaFilesRunAMirrorOverMutualTLS(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		noError(t, os.WriteFile(path, []byte("\ufeff"+strings.ReplaceAll(text, "\n", "\r\n")), 0o600))
		return path
	}
	stores, err := filepath.Abs("../../protocol/properties/testdata/stores")
	noError(t, err)
	server := write("server.properties", fmt.Sprintf(`process.roles=broker,controller
node.id=1
ssl.client.auth: required
ssl.keystore.location=%[1]s/key.jks
ssl.keystore.password=store-pass
ssl.key.password=key-pass
ssl.truststore.location=%[1]s/trust.jks
`, stores))
	source := sites.Start(t, process.Spec{Cluster: "east", Args: []string{"--config", server, "--kafka-listen", "SSL://127.0.0.1:0"}})
	// The destination's own codec must not touch mirrored batches.
	destination := sites.Start(t, process.Spec{Cluster: "west", Args: []string{"--mirror-secrets", dir + ", " + stores, "--set", "compression.type=gzip"}})
	bootstrap := "SSL://" + strings.Join(source.BootstrapOf("SSL"), ", ") + ","
	client := fmt.Sprintf(`bootstrap.servers=%[3]s
security.protocol=PLAINTEXT
security.protocol SSL
ssl.keystore.location=%[1]s/openssl.p12
ssl.keystore.password=${file:%[2]s:store}
ssl.truststore.location=%[1]s/trust.p12
ssl.truststore.password=${file:%[2]s:store}
`, stores, write("secrets.properties", "store: store-pass\n"), bootstrap)

	wantExit(t, 0, []string{"mirrors", "--list", "--bootstrap-server", bootstrap, "--command-config", write("app.properties", client+"session.timeout.ms=45000\n")},
		"does not use: session.timeout.ms", "line 3: security.protocol overrides line 2")
	destination.Mirrors(t, "dr", "--create", "--mirror-config", write("dr.properties", client+"topic.properties.exclude=min.insync.replicas, compression.type\n"))
	source.CreateTopicWith(t, "orders", 1, 3, map[string]string{"compression.type": "zstd"})
	destination.StartSync(t, "dr", "orders")
	destination.AwaitSync(t, "dr", "orders")
	source.MustProduce(t, "orders", 0, "sent uncompressed")
	destination.SameLogAs(t, source, "orders", 1)
	if b, _, err := batch.Parse(destination.Consume(t, "orders", 0).Bytes); err != nil || b.Codec() != batch.Zstd {
		t.Errorf("mirrored as %s, %v", b.Codec(), err)
	}
	if log := source.Log(); !strings.Contains(log, "settings=node.id,process.roles") || strings.Contains(log, "-pass") {
		t.Errorf("source log:\n%s", log)
	}
}
