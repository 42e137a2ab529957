package security

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"fmt"
	"log/slog"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"

	"lockstep/protocol/properties"
	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

func TestKeysThatKafkaAcceptsAreUsedAndOthersLogged(t *testing.T) {
	ca := authority.New(t, "ca")
	leaf := ca.Issue(pkix.Name{CommonName: "idp"}, func(c *x509.Certificate) { c.SerialNumber.SetInt64(0x7abbccdd) }).Pair(t).Leaf
	negative := strings.Replace(string(leaf.Raw), "\x7a\xbb\xcc\xdd", "\xfa\xbb\xcc\xdd", 1)
	public, err := jose.JSONWebKey{Key: leaf.PublicKey}.MarshalJSON()
	testenv.Must(t, err)
	key := func(id, more string) string { return fmt.Sprintf(`{"kid":%q,%s,%s`, id, more, public[1:]) }
	path := ca.File("jwks.json", "\ufeff", `{"keys":[`, strings.Join([]string{
		key("serial", `"x5c":["`+base64.StdEncoding.EncodeToString([]byte(negative))+`"]`),
		key("thumbprint", `"x5t":"`+base64.URLEncoding.EncodeToString(make([]byte, 20))+`"`),
		strings.Replace(key("padded", `"use":"sig"`), `"}`, `="}`, 1),
		key("encryption", `"use":"enc"`), `{"kid":"odd","kty":"unknown"}`,
	}, ","), "]}")
	var log strings.Builder
	keys := &KeySet{source: &url.URL{Scheme: "file", Path: path}, refresh: time.Hour}
	keys.LogTo(slog.New(slog.NewTextHandler(&log, nil)))
	for id, usable := range map[string]bool{"serial": true, "thumbprint": true, "padded": true, "encryption": false, "odd": false} {
		_, err := keys.find(jose.Header{KeyID: id, Algorithm: "ES256"})
		if logged := strings.Contains(log.String(), `\"`+id+`\"`); (err == nil) != usable || logged == usable {
			t.Errorf("key %s: %v\n%s", id, err, &log)
		}
	}
}

func TestACertificateWithOnlyACNIsToldToAddASAN(t *testing.T) {
	leaf := authority.New(t, "ca").Issue(pkix.Name{CommonName: "east"}, func(c *x509.Certificate) { c.IPAddresses = nil }).Pair(t).Leaf
	for host, want := range map[string]string{"east": "subjectAltName=DNS:east", "127.0.0.1": "subjectAltName=IP:127.0.0.1"} {
		err := properties.TLSError(host, &tls.CertificateVerificationError{Err: leaf.VerifyHostname(host)})
		if !strings.Contains(err.Error(), "add a SAN") || !strings.Contains(err.Error(), want) {
			t.Error(err)
		}
	}
}
