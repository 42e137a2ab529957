package httpauth

import (
	"crypto/tls"
	"errors"
	"fmt"
	"net/http"

	"lockstep/actors/core/access"
	"lockstep/clusterd/security"
)

// TLSConfig follows the listener's certificates as they rotate. A required client certificate is enforced per route
// instead of in the handshake, because probes have none.
func (g *Guard) TLSConfig() *tls.Config {
	config := g.Policy.Certificates.Config()
	current := config.GetConfigForClient
	config.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		c, err := current(hello)
		if err == nil && g.needsCertificate() {
			c = c.Clone()
			c.ClientAuth = tls.VerifyClientCertIfGiven
		}
		return c, err
	}
	return config
}

func (g *Guard) needsCertificate() bool {
	return g.Policy.Protocol.TLS() && g.Policy.Certificates.RequiredOfClients()
}

func (g *Guard) authenticate(r *http.Request) (access.Principal, error) {
	certified := r.TLS != nil && len(r.TLS.VerifiedChains) > 0
	switch {
	case g.needsCertificate() && !certified:
		return "", errors.New("no client certificate")
	case g.Policy.Protocol.SASL():
		user, err := g.login(r)
		return access.UserNamed(user), err
	case certified:
		subject, err := security.Subject(r.TLS.PeerCertificates[0])
		if err != nil {
			return "", err
		}
		user, err := g.Policy.Names.User(subject)
		return access.UserNamed(user), err
	default:
		return access.Anonymous, nil
	}
}

func (g *Guard) login(r *http.Request) (string, error) {
	if token := security.BearerToken(r.Header.Get("Authorization")); token != "" && g.Policy.Tokens != nil {
		user, _, err := g.Policy.Tokens.Verify(token)
		return user, err
	}
	user, password, ok := r.BasicAuth()
	if !ok {
		return "", errors.New("no usable Authorization header")
	}
	select {
	case g.hashing <- struct{}{}:
		defer func() { <-g.hashing }()
	case <-r.Context().Done():
		return "", r.Context().Err()
	}
	users := security.Users{Plain: g.Policy.Plain, Scram: func(mechanism, user string) (c security.Credential, ok bool) {
		c.Salt, c.StoredKey, c.ServerKey, c.Iterations, ok = g.Image().Credential(mechanism, user)
		return c, ok
	}}
	if !users.CheckPassword(g.Policy.Mechanisms, user, password) {
		return "", fmt.Errorf("user %.80q: %w", user, security.ErrNotAuthenticated)
	}
	return user, nil
}

func (g *Guard) challenge(w http.ResponseWriter) {
	needed := "a client certificate"
	if g.Policy.Protocol.SASL() {
		w.Header().Add("WWW-Authenticate", `Basic realm="clusterd", charset="UTF-8"`)
		if needed = "the credentials of a Kafka user"; g.needsCertificate() {
			needed += " and a client certificate"
		}
	}
	if g.Policy.Tokens != nil {
		w.Header().Add("WWW-Authenticate", `Bearer realm="clusterd"`)
	}
	http.Error(w, "missing or invalid credentials: send "+needed+" (clusterctl: --command-config)", http.StatusUnauthorized)
}
