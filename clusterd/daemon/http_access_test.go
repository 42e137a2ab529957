package daemon

import (
	"crypto/x509/pkix"
	"net/http"
	"strings"
	"testing"

	"lockstep/clusterd/config"
	"lockstep/testkit/testenv"
)

func TestHTTPPasswordLogin(t *testing.T) {
	s := startSecured(t, func(*config.Config) {})
	s.grant("monitor", "DESCRIBE CLUSTER")
	for _, c := range []struct {
		user, password string
		want           int
	}{
		{"root", "root-secret", 200}, {"monitor", "monitor-secret", 200},
		{"root", "monitor-secret", 401}, {"monitor", "root-secret", 401}, {"nobody", "nobody-secret", 401},
	} {
		login := s.login(c.user)
		login["sasl.password"] = c.password
		if code, body := s.https(login, "GET /v1/brokers", ""); code != c.want {
			t.Errorf("%+v: %d %s", c, code, body)
		}
		if code, body := s.https(login, "GET /health/mirrors", ""); code != 200 || (body != "") != (c.want == 200) {
			t.Errorf("%+v: health %d %q", c, code, body)
		}
	}
	if code, body := s.https(s.login("monitor"), "POST /v1/brokers/1/stop", ""); code != 403 || !strings.Contains(body, "User:monitor needs ALTER") {
		t.Errorf("stop by a reader: %d %s", code, body)
	}
}

// The setting's listener name is in capitals: if that were ignored, no certificate would be required.
func TestHTTPClientCertificates(t *testing.T) {
	s := startSecured(t, func(c *config.Config) {
		c.HTTPListen, c.KafkaListen[0] = "EXTERNAL://127.0.0.1:0", "EXTERNAL://127.0.0.1:0"
		c.Set["listener.security.protocol.map"], c.Set["listener.name.EXTERNAL.ssl.client.auth"] = "EXTERNAL:SSL", "required"
	})
	for name, want := range map[string]int{"": 401, "other": 403, "root": 200} {
		login := s.login(anonymous)
		if name != "" {
			issued := s.ca.Issue(pkix.Name{CommonName: name}, nil)
			login["ssl.keystore.key"], login["ssl.keystore.certificate.chain"] = issued.Key, issued.Chain
		}
		probe, _ := s.https(login, "GET /readyz", "")
		if code, _ := s.https(login, "GET /metrics", ""); code != want || probe != 200 {
			t.Errorf("certificate %q: metrics %d, want %d; probe %d", name, code, want, probe)
		}
		if err := s.connect(login).Kafka.Ping(t.Context()); (err != nil) != (name == "") {
			t.Errorf("certificate %q on the Kafka listener: %v", name, err)
		}
	}
}

func TestPlaintextHTTPStaysOpenExceptToRebinding(t *testing.T) {
	s := startSecured(t, func(c *config.Config) { c.HTTPListen, c.HTTPHost = "127.0.0.1:0", []string{"proxy.example"} })
	for host, want := range map[string]int{"": 200, "proxy.example": 200, "other.example": 403} {
		for _, route := range []string{"GET /metrics", "GET /v1/brokers", "GET /health/mirrors", "POST /v1/brokers/1/start"} {
			method, path, _ := strings.Cut(route, " ")
			req, err := http.NewRequestWithContext(t.Context(), method, "http://"+s.ready["http"]+path, nil)
			testenv.Must(t, err)
			req.Host = host
			resp, err := http.DefaultClient.Do(req)
			testenv.Must(t, err)
			testenv.Must(t, resp.Body.Close())
			if resp.StatusCode != want {
				t.Errorf("%s with Host %q: %d, want %d", route, host, resp.StatusCode, want)
			}
		}
	}
}
