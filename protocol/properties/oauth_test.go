package properties

import (
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

func oauthClient(t *testing.T, endpoint, lines string) (Security, error) {
	kv, err := Parse("security.protocol=SASL_SSL\nsasl.mechanism=OAUTHBEARER\n" + tokenEndpoint + "=" + endpoint + "\n" + lines)
	testenv.Must(t, err)
	return ReadSecurity(kv, nil)
}

func TestOAuthSettings(t *testing.T) {
	endpoint, file := authority.NewProvider(t, time.Hour).URL+"/token", filepath.Join(t.TempDir(), "token")
	testenv.Must(t, os.WriteFile(file, []byte("eyJ.file\n"), 0o600))
	const jaas = "sasl.jaas.config=" + oauthModule + " required"
	for _, c := range []struct{ endpoint, lines, want string }{
		{endpoint, jaas + ` clientId="a" clientSecret="a-secret" extension_pool="p";` + "\n" + loginHandler + "=" + oauthPackage + "secured.OAuthBearerLoginCallbackHandler", "\x01pool=p"},
		{endpoint, jaas + ";\n" + oauthClientID + "=a\n" + oauthSecret + "=a-secret", "Bearer eyJ"},
		{endpoint, "sasl.oauthbearer.method=oidc\n" + rdClientID + "=a\n" + rdSecret + "=a-secret", "Bearer eyJ"},
		{"file://" + file, "", "Bearer eyJ.file\x01"},
		{endpoint, rdClientID + "=a\n" + rdSecret + "=b-secret", "invalid_client"},
		{endpoint, "", "needs " + oauthClientID},
		{"", "", "needs " + tokenEndpoint},
		{"http://idp.invalid/token", "", "unencrypted"},
		{endpoint, loginHandler + "=com.example.Handler", "Java plugins"},
	} {
		var got []byte
		s, err := oauthClient(t, c.endpoint, c.lines)
		if err == nil {
			_, got, err = s.Mechanism().Authenticate(t.Context(), "")
		}
		if err != nil {
			got = []byte(err.Error())
		}
		if !strings.Contains(string(got), c.want) || strings.Contains(string(got), "-secret") {
			t.Errorf("%s: got %q, want %q", c.lines, got, c.want)
		}
	}
	if Literal(map[string]string{"sasl.jaas.config": oauthModule + ` required clientSecret="s";`}) == "" {
		t.Error("a literal client secret would be journaled")
	}
}

func TestTokenIsSharedAndOutlivesAnOutage(t *testing.T) {
	p := authority.NewProvider(t, time.Hour)
	s, _ := oauthClient(t, p.URL+"/token", rdClientID+"=a\n"+rdSecret+"=a-secret")
	for range 3 {
		if _, err := s.bearer(t.Context()); err != nil || p.Issued.Load() != 1 {
			t.Fatalf("%d tokens issued: %v", p.Issued.Load(), err)
		}
	}
	for _, down := range []bool{true, false} {
		p.Down.Store(down)
		tokens.set(s, issuedToken{text: "due", expires: time.Now().Add(time.Hour)})
		if auth, err := s.bearer(t.Context()); err != nil || (auth.Token == "due") != down {
			t.Errorf("provider down %v: token %q, %v", down, auth.Token, err)
		}
	}
}
