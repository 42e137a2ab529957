package config

import (
	"errors"
	"fmt"
	"net/url"
	"strconv"
	"strings"
	"time"

	"lockstep/clusterd/security"
	"lockstep/protocol/properties"
)

const (
	jwksURL        = "sasl.oauthbearer.jwks.endpoint.url"
	jwksRefresh    = "sasl.oauthbearer.jwks.endpoint.refresh.ms"
	tokenAudience  = "sasl.oauthbearer.expected.audience"
	tokenIssuer    = "sasl.oauthbearer.expected.issuer"
	tokenUserClaim = "sasl.oauthbearer.sub.claim.name"
	tokenClockSkew = "sasl.oauthbearer.clock.skew.seconds"
)

// isKafkaTokenValidator recognizes the setting that turns on JWKS validation in Kafka. Here it is always on.
func isKafkaTokenValidator(setting, class string) bool {
	return setting == "sasl.server.callback.handler.class" &&
		strings.Replace(class, ".secured.", ".", 1) == "org.apache.kafka.common.security.oauthbearer.OAuthBearerValidatorCallbackHandler"
}

func (c *Config) tokenVerifier(l Listener) (*security.TokenVerifier, error) {
	get := func(name string) string {
		value, _ := c.of(l, security.OAuthBearer, name)
		return value
	}
	source, err := url.Parse(get(jwksURL))
	switch {
	case err == nil && source.Scheme == "file" && source.Host == "" && source.Path != "":
	case err != nil || source.Host == "" || source.User != nil || source.Scheme != "https" && source.Scheme != "http":
		return nil, fmt.Errorf("OAUTHBEARER on listener %s needs %s: an https:// URL without credentials, or file:///PATH", l.Name, jwksURL)
	case source.Scheme == "http" && !loopback(source.Hostname()) && !c.InsecureListen:
		return nil, fmt.Errorf("%s=%s: anyone on the network could replace the keys; use https://, or add --insecure-listen", jwksURL, source)
	}
	refresh, refreshErr := strconv.Atoi(get(jwksRefresh))
	skew, skewErr := strconv.Atoi(get(tokenClockSkew))
	keys, err := security.NewKeySet(source, time.Duration(refresh)*time.Millisecond)
	if err := errors.Join(refreshErr, skewErr, err); err != nil {
		return nil, fmt.Errorf("%s=%s of listener %s: %w", jwksURL, source, l.Name, err)
	}
	return &security.TokenVerifier{Keys: keys, Issuer: get(tokenIssuer), Audiences: properties.List(get(tokenAudience)),
		UserClaim: get(tokenUserClaim), ClockSkew: time.Duration(skew) * time.Second}, nil
}
