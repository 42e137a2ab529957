package properties

import (
	"fmt"
	"net"
	"net/http"
)

// UsesTLS reports whether security.protocol is SSL or SASL_SSL.
func (s Security) UsesTLS() bool { return s.tls }

// Do sends a request to clusterd's HTTP listener with these certificates and credentials.
func (s Security) Do(req *http.Request) (*http.Response, error) {
	if s.sasl {
		// Unlike SCRAM, HTTP sends the password itself.
		if req.URL.Scheme != "https" && !loopbackHost(req.URL.Hostname()) {
			return nil, fmt.Errorf("refusing to send credentials to %s without TLS: use security.protocol=SASL_SSL", req.URL.Host)
		}
		if err := s.authorize(req); err != nil {
			return nil, err
		}
	}
	client, err := s.httpClient()
	if err != nil {
		return nil, err
	}
	resp, err := client.Do(req)
	return resp, TLSError(req.URL.Host, err)
}

func (s Security) authorize(req *http.Request) error {
	if s.mechanism == OAuthBearer {
		auth, err := s.bearer(req.Context())
		req.Header.Set("Authorization", "Bearer "+auth.Token)
		return err
	}
	user, password, err := s.credentials()
	req.SetBasicAuth(user, password)
	return err
}

// httpClient follows no redirects, which could carry credentials elsewhere.
func (s Security) httpClient() (*http.Client, error) {
	config, err := s.tlsConfig()
	if err != nil {
		return nil, err
	}
	return &http.Client{
		Transport:     &http.Transport{Proxy: http.ProxyFromEnvironment, TLSClientConfig: config, DisableKeepAlives: true},
		CheckRedirect: func(*http.Request, []*http.Request) error { return http.ErrUseLastResponse },
	}, nil
}

func loopbackHost(host string) bool { return host == "localhost" || net.ParseIP(host).IsLoopback() }
