package authority

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"sync/atomic"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// Provider is an OAuth identity provider on loopback. It serves /jwks, and /token to every client whose secret is its
// id followed by "-secret".
type Provider struct {
	URL              string
	Down             atomic.Bool
	Issued, KeyLoads atomic.Int64

	t        *testing.T
	lifetime time.Duration
	key      atomic.Pointer[jose.JSONWebKey]
}

// NewProvider starts a provider whose tokens have the audience "kafka".
func NewProvider(t *testing.T, lifetime time.Duration) *Provider {
	p := &Provider{t: t, lifetime: lifetime}
	p.Rotate(rand.Text())
	server := httptest.NewServer(http.HandlerFunc(p.serve))
	t.Cleanup(server.Close)
	p.URL = server.URL
	return p
}

// Rotate replaces the signing key.
func (p *Provider) Rotate(keyID string) {
	p.key.Store(&jose.JSONWebKey{Key: newKey(p.t), KeyID: keyID})
}

// Token signs a valid token for a user, after change, if any, has altered its claims.
func (p *Provider) Token(user string, change func(*jwt.Claims)) (token string) {
	// The exp claim is rounded down to whole seconds.
	claims := jwt.Claims{Subject: user, Issuer: p.URL, Audience: jwt.Audience{"kafka"}, Expiry: jwt.NewNumericDate(time.Now().Add(p.lifetime + time.Second))}
	if change != nil {
		change(&claims)
	}
	signer, err := jose.NewSigner(jose.SigningKey{Algorithm: jose.ES256, Key: p.key.Load()}, nil)
	if err == nil {
		token, err = jwt.Signed(signer).Claims(claims).Serialize()
	}
	if err != nil {
		p.t.Error(err)
	}
	return token
}

func (p *Provider) serve(w http.ResponseWriter, r *http.Request) {
	w.Header().Set("Content-Type", "application/json")
	switch id, secret, _ := r.BasicAuth(); {
	case p.Down.Load():
		w.WriteHeader(http.StatusServiceUnavailable)
	case r.URL.Path == "/jwks":
		p.KeyLoads.Add(1)
		key, _ := json.Marshal(p.key.Load().Public())
		_, _ = fmt.Fprintf(w, `{"keys":[{"kty":"unknown"},%s]}`, key)
	case secret != id+"-secret" || r.FormValue("grant_type") != "client_credentials":
		w.WriteHeader(http.StatusUnauthorized)
		_, _ = fmt.Fprintf(w, `{"error":"invalid_client","error_description":%q}`, secret+r.FormValue("client_secret"))
	default:
		p.Issued.Add(1)
		_, _ = fmt.Fprintf(w, `{"access_token":%q,"token_type":"Bearer","expires_in":%d}`, p.Token(id, nil), int(p.lifetime.Seconds()))
	}
}
