package config

import (
	"errors"
	"fmt"
	"slices"

	"lockstep/actors/core/access"
	"lockstep/clusterd/security"
)

// HTTPListener parses --http-listen. Its name selects TLS and SASL settings exactly as a Kafka listener's name does.
func (c *Config) HTTPListener() (Listener, error) {
	protocols, _ := c.protocols() // Listeners reports the error
	l, err := parseListener(c.HTTPListen, protocols)
	if l.Name == string(security.Plaintext) {
		l.Protocol = security.Plaintext // an address without a name stays open even if the map redefines PLAINTEXT
	}
	return l, err
}

// Loopback reports whether only this machine can reach the listener.
func (l Listener) Loopback() bool { return loopback(l.host) }

func (c *Config) validateHTTP() error {
	var errs []error
	for _, host := range c.HTTPHost {
		if !hostName.MatchString(host) {
			errs = append(errs, fmt.Errorf("%s %q: use a host name without scheme, port or wildcard", c.flag("--http-host", host), host))
		}
	}
	l, err := c.HTTPListener()
	if err == nil {
		err = c.checkHTTPExposure(l)
	}
	if err != nil {
		errs = append(errs, fmt.Errorf("%s %q: %w", c.flag("--http-listen", ""), c.HTTPListen, err))
	}
	return errors.Join(errs...)
}

func (c *Config) checkHTTPExposure(l Listener) error {
	clientAuth, _ := c.of(l, "", "ssl.client.auth")
	restricted := l.Protocol.SASL() || l.Protocol.TLS() && (clientAuth == "required" || !c.opensToAll())
	exposed := !l.Loopback() && (!restricted || !l.Protocol.TLS())
	kafka, _ := c.Listeners()
	secured := c.Set[access.AuthorizerClass] != "" || slices.ContainsFunc(kafka, func(k Listener) bool { return k.Protocol != security.Plaintext })
	switch {
	case exposed && !c.InsecureListen:
		return errors.New("a non-loopback address needs TLS and authentication; use SASL_SSL://HOST:PORT or a loopback address, or add --insecure-listen")
	case !restricted && (exposed || secured):
		c.report.warn("--http-listen %s is open: anyone who reaches it can read metrics, and local users can stop brokers; use SASL_SSL://HOST:PORT", c.HTTPListen)
	case exposed:
		c.report.warn("--http-listen %s receives passwords unencrypted; use SASL_SSL://HOST:PORT", c.HTTPListen)
	}
	return nil
}

// withHTTPListener adds the HTTP listener, unless it shares the settings of a Kafka listener.
func (c *Config) withHTTPListener(kafka []Listener) []Listener {
	l, err := c.HTTPListener()
	if err != nil || l.Protocol == security.Plaintext || slices.ContainsFunc(kafka, func(k Listener) bool { return k.Name == l.Name }) {
		return kafka
	}
	return append(kafka, l)
}
