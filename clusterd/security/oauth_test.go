package security

import (
	"encoding/base64"
	"errors"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/go-jose/go-jose/v4/jwt"

	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

func verifierOf(t *testing.T, p *authority.Provider) *TokenVerifier {
	source, _ := url.Parse(p.URL + "/jwks")
	keys, err := NewKeySet(source, time.Hour)
	testenv.Must(t, err)
	return &TokenVerifier{Keys: keys, Issuer: p.URL, Audiences: []string{"kafka"}, UserClaim: "sub"}
}

func TestOnlyValidTokensLogIn(t *testing.T) {
	p := authority.NewProvider(t, time.Hour)
	p.Rotate("k")
	foreign := p.Token("app", nil)
	p.Rotate("k")
	v, valid := verifierOf(t, p), p.Token("app", nil)
	login := func(header, token string) (Exchange, error) {
		e := NewExchange(OAuthBearer, Users{Tokens: v})
		_, _, err := e.Next([]byte(header + "\x01auth=Bearer " + token + "\x01trace=1\x01\x01"))
		return e, err
	}
	withAlgorithm := func(name string) string {
		return base64.RawURLEncoding.EncodeToString([]byte(`{"alg":"`+name+`"}`)) + "." + strings.Split(valid, ".")[1] + "."
	}
	for name, token := range map[string]string{
		"other key": foreign, "unsigned": withAlgorithm("none"), "no signature": withAlgorithm("ES256"), "empty": "",
		"no user": p.Token("", nil), "anonymous": p.Token("ANONYMOUS", nil),
		"expired":        p.Token("app", func(c *jwt.Claims) { c.Expiry = jwt.NewNumericDate(time.Now().Add(-time.Second)) }),
		"no expiry":      p.Token("app", func(c *jwt.Claims) { c.Expiry = nil }),
		"not yet valid":  p.Token("app", func(c *jwt.Claims) { c.NotBefore = c.Expiry }),
		"other issuer":   p.Token("app", func(c *jwt.Claims) { c.Issuer = "other" }),
		"other audience": p.Token("app", func(c *jwt.Claims) { c.Audience[0] = "other" }),
		"no audience":    p.Token("app", func(c *jwt.Claims) { c.Audience = nil }),
	} {
		if _, err := login("n,,", token); !errors.Is(err, ErrInvalidToken) || strings.Contains(err.Error(), "eyJ") {
			t.Errorf("%s: %v", name, err)
		}
	}
	if _, err := login("n,a=root,", valid); err == nil {
		t.Error("accepted another user's authorization id")
	}
	e, err := login("n,a=app,", valid)
	if err != nil || e.User() != "app" {
		t.Fatalf("user %q: %v", e.User(), err)
	}
	for configured, want := range map[time.Duration]time.Duration{0: time.Hour, 10 * time.Minute: 10 * time.Minute, 2 * time.Hour: time.Hour} {
		if got := SessionLifetime(e, configured); got.Round(10*time.Minute) != want {
			t.Errorf("session with a limit of %s: %s", configured, got)
		}
	}
	v.Audiences = nil
	if _, err := login("n,,", valid); err == nil {
		t.Error("accepted a token with an audience, although none is configured")
	}
}

func TestKeySetFollowsRotationAndSurvivesAnOutage(t *testing.T) {
	p := authority.NewProvider(t, time.Hour)
	v, first := verifierOf(t, p), p.Token("app", nil)
	expect := func(what, token string, valid bool, loads int64) {
		t.Helper()
		if _, _, err := v.Verify(token); (err == nil) != valid || p.KeyLoads.Load() != loads {
			t.Fatalf("%s: %v after %d loads", what, err, p.KeyLoads.Load())
		}
	}
	expire := func() { v.Keys.tried, v.Keys.loaded = time.Time{}, time.Time{} }
	expect("first login", first, true, 1)
	p.Rotate("second")
	second := p.Token("app", nil)
	v.Keys.tried = time.Now().Add(time.Hour)
	expect("unknown key during the pause", second, false, 1)
	v.Keys.tried = time.Time{}
	expect("unknown key after the pause", second, true, 2)
	p.Rotate("third")
	expire()
	expect("withdrawn key", second, false, 3)
	p.Down.Store(true)
	expire()
	expect("outage", p.Token("app", nil), true, 3)
}

func FuzzBearerMessage(f *testing.F) {
	f.Add("n,a=u=2C,\x01auth=Bearer a.b.c\x01k=v\x01\x01")
	f.Fuzz(func(t *testing.T, message string) {
		if _, token := parseBearerMessage(message); !strings.Contains(message, token) || strings.Contains(token, "\x01") {
			t.Errorf("token %q from %q", token, message)
		}
	})
}
