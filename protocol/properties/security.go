package properties

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
)

// The mechanisms that are served, by their names in SASL.
const (
	Plain       = "PLAIN"
	ScramSHA256 = "SCRAM-SHA-256"
	ScramSHA512 = "SCRAM-SHA-512"
)

// Security is how a client proves who it is, and whom it trusts. The zero value is PLAINTEXT. Values are kept as they were
// written, references unresolved: two are equal if they say the same, and printing one shows no secret that was named.
type Security struct {
	places *Places

	tls, sasl bool
	mechanism string
	login     string // sasl.jaas.config, if given
	user      string // sasl.username and sasl.password, which are not Kafka's, if given
	password  string

	tokenURL, scope string // of OAUTHBEARER, whose client id and secret are user and password

	trustFile, trust    string // ssl.truststore.location or .certificates
	keyFile, key, chain string // ssl.keystore.location, or .key and .certificate.chain
	chainFile           string // librdkafka's ssl.certificate.location

	trustPassword, storePassword, keyPassword string

	anyName              bool   // ssl.endpoint.identification.algorithm is empty
	oldestTLS, newestTLS uint16 // 0: Go's
}

// securityNames are the settings that ReadSecurity follows.
var securityNames = []string{
	"security.protocol", "sasl.mechanism", "sasl.jaas.config", "sasl.username", "sasl.password",
	"ssl.truststore.type", "ssl.truststore.location", "ssl.truststore.certificates",
	"ssl.keystore.type", "ssl.keystore.location", "ssl.keystore.key", "ssl.keystore.certificate.chain",
	"ssl.endpoint.identification.algorithm", "ssl.enabled.protocols", "ssl.protocol",
	"ssl.truststore.password", "ssl.keystore.password", "ssl.key.password",
	"sasl.mechanisms", "ssl.ca.location", "ssl.certificate.location", "ssl.key.location", // librdkafka's names
	loginHandler, tokenEndpoint, oauthClientID, oauthSecret, oauthScope, rdClientID, rdSecret,
	"config.providers", "config.providers.file.class", "config.providers.env.class", "config.providers.directory.class",
}

var providerClasses = map[string]string{
	"file":      "org.apache.kafka.common.config.provider.FileConfigProvider",
	"env":       "org.apache.kafka.common.config.provider.EnvVarConfigProvider",
	"directory": "org.apache.kafka.common.config.provider.DirectoryConfigProvider",
}

// Follows tells whether ReadSecurity reads the setting.
func Follows(name string) bool { return slices.Contains(securityNames, name) }

// ReadSecurity reads the settings about security from client properties, and leaves the others alone. One that is about
// security and cannot be followed is an error that names it: to ignore it would be to speak in the clear, or to trust
// whom one should not. Errors never show the value of a secret.
func ReadSecurity(kv map[string]string, places *Places) (Security, error) {
	s := Security{places: places}
	var errs []error
	for _, name := range slices.Sorted(maps.Keys(kv)) {
		if !about(name) || Follows(name) || jvmTuning(name) || kv[name] == "" {
			continue
		}
		remedy := "remove it"
		if meant := Nearest(name, securityNames, 2); meant != "" {
			remedy = "did you mean " + meant + "?"
		}
		errs = append(errs, fmt.Errorf("unsupported security setting %s; %s", DisplayKey(name), remedy))
	}
	for _, names := range [][2]string{{"sasl.mechanism", "sasl.mechanisms"}, {"ssl.truststore.location", "ssl.ca.location"}, {"ssl.keystore.location", "ssl.key.location"}} {
		if java, alias := kv[names[0]], kv[names[1]]; java != "" && alias != "" && java != alias {
			errs = append(errs, fmt.Errorf("%s and %s differ: keep one of them", names[0], names[1]))
		}
	}
	for _, step := range []func(map[string]string) error{s.readProviders, s.readProtocol, s.readLogin, s.checkLoginHandler, s.readStores, s.readVersions} {
		errs = append(errs, step(kv))
	}
	if err := errors.Join(errs...); err != nil {
		return Security{}, err
	}
	return s, nil
}

func about(name string) bool {
	return strings.HasPrefix(name, "ssl.") || strings.HasPrefix(name, "sasl.") || strings.HasPrefix(name, "security.") ||
		strings.HasPrefix(name, "config.providers")
}

func (s *Security) readProviders(kv map[string]string) error {
	for _, name := range List(kv["config.providers"]) {
		class, known := providerClasses[name]
		if given := kv["config.providers."+name+".class"]; !known || given != "" && given != class {
			return fmt.Errorf("config.providers=%s: unsupported provider %q; use the names file, env and directory with Kafka's own classes", kv["config.providers"], name)
		}
	}
	return nil
}

func (s *Security) readProtocol(kv map[string]string) error {
	switch p := strings.ToUpper(kv["security.protocol"]); p {
	case "", "PLAINTEXT":
	case "SSL":
		s.tls = true
	case "SASL_PLAINTEXT":
		s.sasl = true
	case "SASL_SSL":
		s.tls, s.sasl = true, true
	default:
		return fmt.Errorf("security.protocol=%s: use PLAINTEXT, SSL, SASL_PLAINTEXT or SASL_SSL%s", p, quoteHint(p))
	}
	for _, name := range slices.Sorted(maps.Keys(kv)) {
		idle := strings.HasPrefix(name, "sasl.") && !s.sasl || strings.HasPrefix(name, "ssl.") && !s.tls
		if idle && kv[name] != "" && !harmless[name] && !jvmTuning(name) {
			return fmt.Errorf("%s has no effect with security.protocol=%s: change the protocol to %s, or remove the setting", name, s.Protocol(), wanting(name, s.tls || strings.HasPrefix(name, "ssl."), s.sasl))
		}
	}
	return nil
}

// harmless under a protocol that does not use them: no one is left to believe in a protection that is not there.
var harmless = map[string]bool{"ssl.endpoint.identification.algorithm": true, "ssl.protocol": true, "ssl.enabled.protocols": true,
	"ssl.keystore.type": true, "ssl.truststore.type": true}

func wanting(name string, tls, sasl bool) string {
	return Security{tls: tls, sasl: sasl || strings.HasPrefix(name, "sasl.")}.Protocol()
}

// Protocol is the security.protocol.
func (s Security) Protocol() string {
	switch {
	case s.sasl && s.tls:
		return "SASL_SSL"
	case s.sasl:
		return "SASL_PLAINTEXT"
	case s.tls:
		return "SSL"
	default:
		return "PLAINTEXT"
	}
}

func (s *Security) readLogin(kv map[string]string) error {
	if !s.sasl {
		return nil
	}
	s.mechanism, s.login, s.user, s.password = strings.ToUpper(cmp.Or(kv["sasl.mechanism"], kv["sasl.mechanisms"])), kv["sasl.jaas.config"], kv["sasl.username"], kv["sasl.password"]
	if s.mechanism == OAuthBearer {
		return s.readOAuth(kv)
	}
	if !slices.Contains([]string{Plain, ScramSHA256, ScramSHA512}, s.mechanism) {
		return fmt.Errorf("sasl.mechanism=%s: use PLAIN, SCRAM-SHA-256, SCRAM-SHA-512 or OAUTHBEARER%s", s.mechanism, quoteHint(s.mechanism))
	}
	switch {
	case s.login != "" && (s.user != "" || s.password != ""):
		return errors.New("sasl.jaas.config and sasl.username are both set: keep one of them")
	case s.login == "" && (s.user == "" || s.password == ""):
		return fmt.Errorf("security.protocol=%s needs sasl.jaas.config, or sasl.username and sasl.password", s.Protocol())
	case s.login == "" || named(s.login): // it is read where it is used
		return nil
	}
	_, err := s.account(s.login)
	return err
}

// account reads a JAAS text whose module fits the mechanism.
func (s Security) account(text string) (account, error) {
	a, err := parseJAAS(text)
	if err != nil {
		return account{}, fmt.Errorf("sasl.jaas.config: %w", err)
	}
	if !slices.Contains(loginModules[a.module], s.mechanism) {
		return account{}, fmt.Errorf("sasl.jaas.config: %s does not match sasl.mechanism=%s", a.module, s.mechanism)
	}
	return a, nil
}

// Literal names the first setting that holds a secret itself, where a reference could stand; "" if none does. Where
// properties are kept or shown, such a one is to be refused.
func Literal(kv map[string]string) string {
	for _, name := range slices.Sorted(maps.Keys(kv)) {
		value := kv[name]
		if !Secret(name) || value == "" || named(value) {
			continue
		}
		if strings.HasSuffix(name, "sasl.jaas.config") {
			if a, err := parseJAAS(value); err == nil && (a.password == "" || named(a.password)) {
				continue
			}
		}
		return name
	}
	return ""
}
