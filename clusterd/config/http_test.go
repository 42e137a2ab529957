package config

import (
	"fmt"
	"strings"
	"testing"
)

func TestOpenOrIncompleteSecurityIsReported(t *testing.T) {
	const oauth = "sasl.enabled.mechanisms=OAUTHBEARER "
	for _, row := range []struct {
		listen, settings, secrets string
		insecure                  bool
		err, warning              string
	}{
		{listen: "127.0.0.1:0"},
		{listen: "127.0.0.1:0", settings: "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", warning: "is open"},
		{listen: "0.0.0.0:0", insecure: true, warning: "is open"},
		{listen: "SSL://0.0.0.0:0", err: "needs TLS and authentication"},
		{listen: "SASL_PLAINTEXT://0.0.0.0:0", err: "needs TLS and authentication"},
		{listen: "SSL://127.0.0.1:0", err: "ssl.keystore.location"},
		{listen: "https://127.0.0.1:0", err: "SASL_SSL"},
		{listen: "SASL_PLAINTEXT://127.0.0.1:0", settings: oauth, err: "needs " + jwksURL},
		{listen: "SASL_PLAINTEXT://127.0.0.1:0", settings: oauth + jwksURL + "=http://idp.invalid/keys", err: "use https://"},
		{listen: "SASL_PLAINTEXT://127.0.0.1:0", settings: oauth + jwksURL + "=file://" + t.TempDir() + "/missing", err: "no such file"},
		{listen: "127.0.0.1:0", secrets: t.TempDir(), warning: "append =HOST"},
		{listen: "127.0.0.1:0", secrets: t.TempDir() + "=east.example:9092"},
		{listen: "127.0.0.1:0", secrets: t.TempDir() + "=https://east.example", err: "HOST or HOST:PORT"},
	} {
		c := Config{DataDir: []string{t.TempDir()}, KafkaListen: []string{"127.0.0.1:0"}, SegmentBytes: 1 << 20, Set: map[string]string{},
			HTTPListen: row.listen, InsecureListen: row.insecure, MirrorSecrets: []string{row.secrets}}
		for setting := range strings.FieldsSeq(row.settings) {
			name, value, _ := strings.Cut(setting, "=")
			c.Set[name] = value
		}
		err := c.Check()
		warnings := strings.Join(c.report.warnings, "\n")
		if (err == nil) != (row.err == "") || !strings.Contains(fmt.Sprint(err), row.err) || (warnings == "") != (row.warning == "") || !strings.Contains(warnings, row.warning) {
			t.Errorf("%+v: error %v, warnings %q", row, err, warnings)
		}
	}
}
