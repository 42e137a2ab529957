package properties

import (
	"encoding/pem"
	"os"
	"strings"
	"testing"

	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

const storeDir = "testdata/stores/"

func storeFile(t *testing.T, name string) string {
	t.Helper()
	data, err := os.ReadFile(storeDir + name)
	testenv.Must(t, err)
	return string(data)
}

func TestStoreFormatsCompleteMutualTLS(t *testing.T) {
	address := greeter(t, storeFile(t, "cert.pem"), storeFile(t, "key.pem"), &authority.Authority{PEM: storeFile(t, "ca.pem")}).String()
	inline := func(setting, name string) string {
		return setting + "=" + strings.ReplaceAll(strings.TrimSpace(storeFile(t, name)), "\n", " \\\r\n    ") + "\n"
	}
	store := func(kind, name, password string) string {
		return "ssl." + kind + ".location=" + storeDir + name + "\nssl." + kind + ".password=" + password + "\n"
	}
	key, trust := store("keystore", "openssl.p12", "store-pass"), inline("ssl.truststore.certificates", "ca.pem")
	type testCase struct{ name, text, wantErr string }
	cases := []testCase{
		{"PKCS12", key + store("truststore", "trust.p12", "store-pass"), ""},
		{"PKCS12 declared as JKS", key + trust + "ssl.keystore.type=jks", ""},
		{"legacy PKCS12", store("keystore", "legacy.p12", "store-pass") + trust, ""},
		{"one file for both", store("keystore", "key-and-trust.p12", "store-pass") + store("truststore", "key-and-trust.p12", "store-pass"), ""},
		{"CA imported into the key store", store("keystore", "key-then-ca.p12", "store-pass") + store("truststore", "key-then-ca.p12", "store-pass"), ""},
		{"JKS", store("keystore", "key.jks", "store-pass") + store("truststore", "trust.jks", "store-pass") + "ssl.key.password=key-pass", ""},
		{"JKS trust store without password", key + store("truststore", "trust.jks", ""), ""},
		{"librdkafka", "ssl.ca.location=" + storeDir + "ca.pem\nssl.key.location=" + storeDir + "key.pem\nssl.certificate.location=" + storeDir + "cert.pem", ""},
		{"wrong PKCS12 password", store("keystore", "openssl.p12", secret), "ssl.keystore.password"},
		{"wrong JKS password", store("keystore", "key.jks", secret), "ssl.keystore.password"},
		{"missing JKS key password", store("keystore", "key.jks", "store-pass"), "ssl.key.password"},
		{"wrong JKS trust password", store("truststore", "trust.jks", secret), "ssl.truststore.password"},
		{"wrong PKCS12 trust password", store("truststore", "trust.p12", secret), "ssl.truststore.password"},
		{"trust store as key store", store("keystore", "trust.jks", "store-pass"), "0 private keys"},
	}
	for _, name := range []string{"key-aes.pem", "key-des3.pem", "key-pbe.pem", "key-traditional.pem"} {
		text := trust + inline("ssl.keystore.key", name) + inline("ssl.keystore.certificate.chain", "cert.pem")
		cases = append(cases, testCase{name, text + "ssl.key.password=key-pass", ""},
			testCase{name + " without password", text, "set ssl.key.password"},
			testCase{name + " with wrong password", text + "ssl.key.password=" + secret, "check ssl.key.password"})
	}
	for _, c := range cases {
		kv, err := Parse("security.protocol=SSL\n" + c.text)
		if err != nil {
			t.Fatal(c.name, err)
		}
		s, err := ReadSecurity(kv, nil)
		if err == nil {
			err = hello(t.Context(), s, address)
		}
		if (err == nil) != (c.wantErr == "") || err != nil && (!strings.Contains(err.Error(), c.wantErr) || strings.Contains(err.Error(), secret)) {
			t.Errorf("%s: %v, want %q", c.name, err, c.wantErr)
		}
	}
}

func TestIssuersOfAKeyEntryAreNotTrusted(t *testing.T) {
	leaf, ca := storeFile(t, "cert.pem"), storeFile(t, "ca.pem")
	for name, trusted := range map[string]string{"key.jks": leaf, "openssl.p12": leaf, "key-and-trust.p12": leaf + ca, "key-then-ca.p12": leaf + ca} {
		want, err := ParseTrustStore([]byte(trusted), "")
		testenv.Must(t, err)
		if got, err := ParseTrustStore([]byte(storeFile(t, name)), "store-pass"); err != nil || !got.Equal(want) {
			t.Errorf("%s trusts other certificates: %v", name, err)
		}
	}
}

func TestTruncatedStoresAreRefused(t *testing.T) {
	for _, name := range []string{"key.jks", "openssl.p12", "trust.jks"} {
		data := []byte(storeFile(t, name))
		for n := range data {
			_, keyErr := ParseKeyStore(data[:n], "store-pass", "key-pass")
			if _, trustErr := ParseTrustStore(data[:n], ""); keyErr == nil || trustErr == nil {
				t.Fatalf("%s cut to %d bytes: %v, %v", name, n, keyErr, trustErr)
			}
		}
	}
}

func FuzzPEMWithoutLineBreaks(f *testing.F) {
	f.Add([]byte("-----BEGIN X-----Proc-Type: 4,ENCRYPTED-----END X-----"))
	f.Fuzz(func(t *testing.T, data []byte) {
		pemBlocks(data)
		text := string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: data}))
		for _, lineBreak := range []string{"", " ", "\r", `\n`} {
			if got := pemBlocks([]byte(strings.ReplaceAll(text, "\n", lineBreak))); len(got) != 1 || string(got[0].Bytes) != string(data) {
				t.Errorf("line break %q: %v", lineBreak, got)
			}
		}
	})
}
