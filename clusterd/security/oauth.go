package security

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/go-jose/go-jose/v4"
	"github.com/go-jose/go-jose/v4/jwt"
)

// OAuthBearer is the SASL mechanism of RFC 7628.
const OAuthBearer = "OAUTHBEARER"

// ErrInvalidToken is what a client is told about a refused token. The reason goes to the log.
var ErrInvalidToken = errors.New("invalid or expired token")

// Only public-key algorithms: with HMAC, anybody who can read the key set could sign.
var tokenAlgorithms = []jose.SignatureAlgorithm{
	jose.RS256, jose.RS384, jose.RS512, jose.PS256, jose.PS384, jose.PS512, jose.ES256, jose.ES384, jose.ES512, jose.EdDSA,
}

// TokenVerifier checks signed JWTs. It is safe for concurrent use.
type TokenVerifier struct {
	Keys      *KeySet
	Issuer    string   // empty accepts any
	Audiences []string // a token must name one of them, or none if there are none
	UserClaim string
	ClockSkew time.Duration
}

// Verify returns a token's user and the time from which the token is refused.
func (v *TokenVerifier) Verify(token string) (user string, expires time.Time, err error) {
	var claims jwt.Claims
	var all map[string]json.RawMessage
	if err = v.decode(token, &claims, &all); err == nil {
		err = claims.ValidateWithLeeway(jwt.Expected{Issuer: v.Issuer, AnyAudience: v.Audiences}, v.ClockSkew)
	}
	switch {
	case err != nil:
	case claims.Expiry == nil:
		err = errors.New("the token has no exp claim")
	case len(v.Audiences) == 0 && len(claims.Audience) > 0:
		err = fmt.Errorf("the token is for audience %.80q: set sasl.oauthbearer.expected.audience", claims.Audience[0])
	case json.Unmarshal(all[v.UserClaim], &user) != nil || strings.TrimSpace(user) == "" || user == "ANONYMOUS":
		err = fmt.Errorf("claim %q does not name a user: see sasl.oauthbearer.sub.claim.name", v.UserClaim)
	default:
		return user, claims.Expiry.Time().Add(v.ClockSkew), nil
	}
	return "", time.Time{}, fmt.Errorf("%w: %w", ErrInvalidToken, err)
}

func (v *TokenVerifier) decode(token string, claims *jwt.Claims, all *map[string]json.RawMessage) error {
	parsed, err := jwt.ParseSigned(token, tokenAlgorithms)
	if err != nil {
		return errors.New("not a JWT signed with RSA, ECDSA or Ed25519")
	}
	keys, err := v.Keys.find(parsed.Headers[0])
	for _, key := range keys {
		if err = parsed.Claims(key, claims, all); err == nil {
			break
		}
	}
	return err
}

// bearerServer fails at once, without the error challenge of RFC 7628: SaslAuthenticate has its own error field.
type bearerServer struct {
	verifier *TokenVerifier
	user     string
	expires  time.Time
	over     bool
}

func (b *bearerServer) User() string { return b.user }

func (b *bearerServer) Next(message []byte) (answer []byte, done bool, err error) {
	if b.over {
		return nil, false, errOver
	}
	b.over = true
	authorizationID, token := parseBearerMessage(string(message))
	if token == "" || b.verifier == nil {
		return nil, false, fmt.Errorf("%w: malformed OAUTHBEARER message", ErrInvalidToken)
	}
	if b.user, b.expires, err = b.verifier.Verify(token); err != nil {
		return nil, false, err
	}
	if authorizationID != "" && authorizationID != b.user {
		return nil, false, fmt.Errorf("%w: the authorization id %.80q is not the token's user", ErrInvalidToken, authorizationID)
	}
	return []byte{}, true, nil
}

// parseBearerMessage returns an empty token for a malformed message. SASL extensions are ignored.
func parseBearerMessage(message string) (authorizationID, token string) {
	header, pairs, _ := strings.Cut(message, ",\x01")
	id, named := strings.CutPrefix(header, "n,a=")
	if named {
		authorizationID = strings.NewReplacer("=2C", ",", "=3D", "=").Replace(id)
	}
	if !named && header != "n," || !strings.HasSuffix(pairs, "\x01\x01") {
		return "", ""
	}
	for pair := range strings.SplitSeq(pairs, "\x01") {
		if value, ok := strings.CutPrefix(pair, "auth="); ok {
			token = BearerToken(value)
		}
	}
	return authorizationID, token
}

// BearerToken extracts the token from "Bearer TOKEN", or returns "".
func BearerToken(authorization string) string {
	if scheme, token, _ := strings.Cut(authorization, " "); strings.EqualFold(scheme, "Bearer") {
		return strings.TrimSpace(token)
	}
	return ""
}

// SessionLifetime limits the configured lifetime, where 0 is unlimited, to that of the exchange's token.
func SessionLifetime(e Exchange, configured time.Duration) time.Duration {
	if b, ok := e.(*bearerServer); ok && (configured <= 0 || time.Until(b.expires) < configured) {
		return max(time.Until(b.expires), time.Millisecond)
	}
	return configured
}
