package fetcher

import (
	"errors"
	"maps"
	"net"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"lockstep/protocol/properties"
	"lockstep/testkit/testenv"
)

// secretTree returns a directory whose subdirectories open and pinned are allowed, the latter for two servers.
func secretTree(t *testing.T) (string, *properties.Places) {
	root := t.TempDir()
	at := func(name string) string { return filepath.Join(root, name) }
	places, err := properties.ParsePlaces([]string{at("open"), at("pinned") + "=East.example", at("pinned") + "=127.0.0.1:9092", "env:PINNED=east.example"})
	t.Setenv("PINNED", "hunter2")
	for _, dir := range []string{"open/..data", "pinned", "outside"} {
		err = errors.Join(err, os.MkdirAll(at(dir), 0o700), os.WriteFile(at(dir+"/key"), []byte("hunter2"), 0o600))
	}
	for link, target := range map[string]string{"key": "..data/key", "file-out": at("outside/key"), "dir-out": "../outside", "to-pinned": "../pinned/key"} {
		err = errors.Join(err, os.Symlink(target, at("open/"+link)))
	}
	testenv.Must(t, err)
	return root, places
}

func TestSecretsStayWithinTheirPlacesAndServers(t *testing.T) {
	root, places := secretTree(t)
	file := func(dir, name string) string { return "${directory:" + root + "/" + dir + ":" + name + "}" }
	for _, c := range []struct{ password, servers, extra, want string }{
		{file("open", "key"), "other.example:1", "", ""},
		{file("open", "file-out"), "east.example:1", "", "symbolic link"},
		{file("open/dir-out", "key"), "east.example:1", "", "symbolic link"},
		{file("open/../outside", "key"), "east.example:1", "", "may not read"},
		{file("open", "to-pinned"), "other.example:1", "", "symbolic link"},
		{file("pinned", "key"), "east.example:1, 127.0.0.1:9092", "", ""},
		{file("pinned", "key"), "127.0.0.1:9093", "", "pins"},
		{file("pinned", "key"), "east.example:1,other.example:1", "", "pins"},
		{file("pinned", "key"), "east.example:1", "mirror.lockstep.nats.url=nats://other.example:1", "pins"},
		{file("pinned", "key"), "east.example:1", "sasl.oauthbearer.token.endpoint.url=https://other.example/east.example", "pins"},
		{"${env:PINNED}", "east.example:1", "", ""},
		{"${env:PINNED}", "east.example.other.example:1", "", "pins"},
	} {
		key, value, _ := strings.Cut(c.extra, "=")
		kv := map[string]string{"bootstrap.servers": c.servers, "security.protocol": "SASL_SSL", "sasl.mechanism": "PLAIN", "sasl.username": "u", "sasl.password": c.password, key: value}
		config, err := ParseConfig(kv, places)
		if again, _ := ParseConfig(maps.Clone(kv), places); err != nil || again.Security != config.Security {
			t.Fatalf("%+v: %v, or equal settings differ", c, err)
		}
		// This only builds the first SASL message; nothing is dialed.
		_, message, err := config.Security.Mechanism().Authenticate(t.Context(), "")
		if sent := strings.Contains(string(message), "hunter2"); sent != (c.want == "") || !sent && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%+v: sent %v, error %v", c, sent, err)
		}
	}
}

func TestStoresStayWithinTheirPlaces(t *testing.T) {
	root, places := secretTree(t)
	for _, setting := range []string{"ssl.truststore.location", "mirror.ssl.ca.location", "ssl.keystore.location"} {
		for _, path := range []string{root + "/outside/key", root + "/open/file-out", root + "/pinned/key", "${directory:" + root + "/open:key}"} {
			kv := map[string]string{"bootstrap.servers": "127.0.0.1:1", "security.protocol": "SSL", setting: path}
			err := CheckConfig(kv, places)
			if err == nil {
				config, _ := ParseConfig(kv, places)
				conn, _ := net.Pipe()
				_, err = config.Security.Secure(t.Context(), conn, "127.0.0.1:1")
			}
			if err == nil || !strings.Contains(err.Error(), "--mirror-secrets") || strings.Contains(err.Error(), "hunter2") {
				t.Errorf("%s=%s: %v", setting, path, err)
			}
		}
	}
}

func TestStoredTrustStoreOutsideThePlacesIsStillRead(t *testing.T) {
	root, places := secretTree(t)
	config, err := ParseConfig(map[string]string{"bootstrap.servers": "127.0.0.1:1", "security.protocol": "SSL", "ssl.truststore.location": root + "/outside/key"}, places)
	if err == nil {
		conn, _ := net.Pipe()
		_, err = config.Security.Secure(t.Context(), conn, "127.0.0.1:1")
	}
	testenv.ErrorContains(t, err, "found no certificate")
}
