package properties

import (
	"fmt"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"unicode/utf16"

	"golang.org/x/text/encoding/unicode"

	"lockstep/protocol/perr"
	"lockstep/testkit/testenv"
)

func TestSpellingsOfClientAndSecretFiles(t *testing.T) {
	const text = "# café\nclient.id=é\\\n  x\nretries=3\n"
	want := map[string]string{"client.id": "éx", "retries": "3"}
	wide, err := unicode.UTF16(unicode.LittleEndian, unicode.UseBOM).NewEncoder().String(text)
	testenv.Must(t, err)
	for name, spelling := range map[string]string{
		"BOM":              "\ufeff" + text,
		"concatenated BOM": "\n\ufeff" + text,
		"UTF-16":           wide,
		"Latin-1":          strings.ReplaceAll(text, "é", "\xe9"),
		"Latin-1 comment":  strings.Replace(text, "é", "\xe9", 1),
		"CR":               strings.ReplaceAll(text, "\n", "\r"),
		"CRLF":             strings.ReplaceAll(text, "\n", "\r\n"),
		"trailing spaces":  strings.ReplaceAll(text, "\n", " \t\n"),
		"no-break spaces":  strings.ReplaceAll(text, "=", "\u00a0=\u00a0"),
	} {
		if got, err := Parse(spelling); err != nil || !maps.Equal(got, want) {
			t.Errorf("%s: %q, %v", name, got, err)
		}
		path := filepath.Join(t.TempDir(), "secrets")
		testenv.Must(t, os.WriteFile(path, []byte(spelling), 0o600))
		if got, err := (*Places)(nil).Resolve("${file:" + path + ":client.id}"); err != nil || got != "éx" {
			t.Errorf("%s as a secrets file: %q, %v", name, got, err)
		}
	}
	if _, err := Parse(wide[2:]); err == nil || !strings.Contains(err.Error(), "UTF-16") {
		t.Errorf("UTF-16 without a mark: %v", err)
	}
}

func TestApplicationClientFileWorks(t *testing.T) {
	kv, err := Parse(`bootstrap.servers=broker:9092
security.protocol=SASL_SSL
sasl.mechanisms=plain
sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required serviceName="kafka" username='app' password='p';
ssl.enabled.protocols=TLSv1.2, TLSv1.1, TLSv1,
session.timeout.ms=45000
acks=all
schema.registry.ssl.truststore.location=/x
`)
	testenv.Must(t, err)
	if _, err := Kgo(kv); err != nil {
		t.Error(err)
	}
	if got := Unused(kv); !slices.Equal(got, []string{"acks", "schema.registry.ssl.truststore.location", "session.timeout.ms"}) {
		t.Errorf("unused: %q", got)
	}
}

func TestMisspeltProtocolDoesNotFallBackToPlaintext(t *testing.T) {
	for _, key := range []string{"securty.protocol", "SECURITY_PROTOCOL", "consumer.security.protocol", `"security.protocol"`} {
		if _, err := Kgo(map[string]string{key: "SSL"}); err == nil || !strings.Contains(err.Error(), " security.protocol") {
			t.Errorf("%s: %v", key, err)
		}
	}
}

func TestErrorsPointOutQuotedValues(t *testing.T) {
	quoted := `"` + secret + `"`
	_, protocolErr := Kgo(map[string]string{"security.protocol": `"SSL"`})
	_, storeErr := ParseKeyStore([]byte(storeFile(t, "key.jks")), quoted, "")
	loginErr := Security{user: "app", password: quoted}.refused("broker:9092", perr.SaslAuthenticationFailed, nil)
	for _, err := range []error{protocolErr, storeErr, loginErr} {
		if err == nil || !strings.Contains(err.Error(), "in quotes") || strings.Contains(err.Error(), secret) {
			t.Error(err)
		}
	}
}

// Whatever was read comes back the same when it is written out with every character escaped.
func FuzzReadRoundTrips(f *testing.F) {
	for text := range javaCases {
		f.Add([]byte(text))
	}
	escaped := func(text string) (out []byte) {
		for _, unit := range utf16.Encode([]rune(text)) {
			out = fmt.Appendf(out, `\u%04x`, unit)
		}
		return out
	}
	f.Fuzz(func(t *testing.T, data []byte) {
		want, _ := Read(data).Values()
		var text []byte
		for key, value := range want {
			text = fmt.Appendf(text, "%s=%s\n", escaped(key), escaped(value))
		}
		if got, err := Parse(string(text)); err != nil || !maps.Equal(got, want) {
			t.Errorf("got %q, %v; want %q", got, err, want)
		}
	})
}
