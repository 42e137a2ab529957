package ctl

import (
	"context"
	"fmt"
	"io"
	"net/http"
	"strings"
	"time"

	"lockstep/protocol/properties"
)

// httpAddress holds the flags of commands that use clusterd's HTTP listener.
type httpAddress struct {
	HTTP          string `name:"http" default:"127.0.0.1:8080" help:"HTTP address of the clusterd (--http-listen), as HOST:PORT or a URL." env:"LOCKSTEP_HTTP"`
	CommandConfig string `name:"command-config" type:"existingfile" placeholder:"FILE" help:"Client properties file with TLS and SASL settings."`
}

func (a httpAddress) security() (s properties.Security, err error) {
	if a.CommandConfig == "" {
		return s, nil
	}
	config, err := propertiesOf("--command-config", a.CommandConfig)
	if err != nil {
		return s, err
	}
	if s, err = properties.ReadSecurity(config, nil); err != nil {
		return s, fmt.Errorf("--command-config %s: %w", a.CommandConfig, err)
	}
	return s, nil
}

// send logs in and returns the response, whatever its status.
func (a httpAddress) send(ctx context.Context, method, path string, body io.Reader) (*http.Response, error) {
	security, err := a.security()
	if err != nil {
		return nil, err
	}
	base := strings.TrimSuffix(a.HTTP, "/")
	switch {
	case strings.Contains(base, "://"):
	case security.UsesTLS():
		base = "https://" + base
	default:
		base = "http://" + base
	}
	req, err := http.NewRequestWithContext(ctx, method, base+path, body)
	if err != nil {
		return nil, fmt.Errorf("--http %q is not an address: %w", a.HTTP, err)
	}
	res, err := security.Do(req)
	if err != nil {
		return nil, fmt.Errorf("cannot reach clusterd at --http %s: %w; check that it is running with this --http-listen address and protocol", a.HTTP, err)
	}
	return res, nil
}

func (a httpAddress) call(method, path string) ([]byte, error) {
	ctx, cancel := context.WithTimeout(context.Background(), 30*time.Second)
	defer cancel()
	res, err := a.send(ctx, method, path, nil)
	if err != nil {
		return nil, err
	}
	defer func() { _ = res.Body.Close() }()
	body, err := io.ReadAll(io.LimitReader(res.Body, 1<<20))
	switch {
	case res.StatusCode == http.StatusBadRequest && strings.Contains(string(body), "HTTPS server"):
		return nil, fmt.Errorf("--http %s uses TLS: pass --command-config with security.protocol=SASL_SSL or SSL", a.HTTP)
	case err != nil:
		return nil, fmt.Errorf("read response from %s: %w", a.HTTP, err)
	case res.StatusCode >= 300:
		return nil, fmt.Errorf("%s %s: %s: %s", method, path, res.Status, strings.TrimSpace(string(body)))
	}
	return body, nil
}
