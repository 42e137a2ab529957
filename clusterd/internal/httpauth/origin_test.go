package httpauth

import (
	"log/slog"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"

	"lockstep/clusterd/security"
)

func TestPagesOfOtherOriginsAreRefused(t *testing.T) {
	for _, c := range []struct {
		name, method, host, headers string
		strict, lenient             int
	}{
		{"curl", "POST", "127.0.0.1:8080", "", 200, 200},
		{"IPv6", "GET", "[::1]:8080", "User-Agent=Mozilla/5.0", 200, 200},
		{"own page", "GET", "localhost:8080", "Sec-Fetch-Site=same-origin", 200, 200},
		{"configured name", "GET", "East.example.:8080", "Origin=http://east.example.:8080", 200, 200},
		{"link", "GET", "localhost", "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", 200, 200},
		{"form", "POST", "localhost", "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=document", 403, 403},
		{"script tag", "GET", "localhost", "Sec-Fetch-Site=cross-site Sec-Fetch-Dest=script", 403, 403},
		{"other port", "GET", "localhost:8080", "Sec-Fetch-Site=same-site", 403, 403},
		{"other port, old browser", "GET", "localhost:8080", "Origin=http://localhost:3000", 403, 403},
		{"sandboxed frame", "POST", "localhost", "Origin=null", 403, 403},
		{"rebinding", "GET", "other.example", "User-Agent=Mozilla/5.0", 403, 403},
		{"rebinding with blanked headers", "GET", "localhost.other.example", "Accept-Language=", 403, 403},
		{"rebinding POST", "POST", "other.example", "Origin=http://other.example", 403, 403},
		{"scraper with an unlisted name", "GET", "kafka.example", "User-Agent=Prometheus/3", 403, 200},
	} {
		for strict, want := range map[bool]int{true: c.strict, false: c.lenient} {
			g := New(Options{Policy: security.Policy{Protocol: security.Plaintext}, Hosts: []string{"east.example"}, StrictHosts: strict, Log: slog.New(slog.DiscardHandler)})
			r, w := httptest.NewRequest(c.method, "/", nil), httptest.NewRecorder()
			r.Host = c.host
			for header := range strings.FieldsSeq(c.headers) {
				name, value, _ := strings.Cut(header, "=")
				r.Header.Set(name, value)
			}
			g.SameOrigin(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {})).ServeHTTP(w, r)
			if w.Code != want {
				t.Errorf("%s, strict %v: %d, want %d", c.name, strict, w.Code, want)
			}
		}
	}
}
