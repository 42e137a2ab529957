package properties

import (
	"errors"
	"fmt"
	"slices"
	"strings"
)

// account is who logs in, with references as they were written.
type account struct {
	module, user, password, scope string
	extensions                    map[string]string
}

var loginModules = map[string][]string{
	"org.apache.kafka.common.security.plain.PlainLoginModule": {Plain},
	"org.apache.kafka.common.security.scram.ScramLoginModule": {ScramSHA256, ScramSHA512},
	oauthModule: {OAuthBearer},
}

// parseJAAS reads who a client logs in as. Its errors never show a value.
func parseJAAS(text string) (account, error) {
	module, options, err := ParseLogin(text)
	if err != nil {
		return account{}, err
	}
	if module == oauthModule {
		return parseOAuthOptions(options)
	}
	a := account{module: module}
	if _, known := loginModules[a.module]; !known {
		return account{}, errors.New("unsupported login module: use org.apache.kafka.common.security.plain.PlainLoginModule, org.apache.kafka.common.security.scram.ScramLoginModule or " + oauthModule)
	}
	for _, o := range options {
		switch o.Name {
		case "username":
			a.user = o.Value
		case "password":
			a.password = o.Value
		case "serviceName": // only Kerberos uses it
		default:
			return account{}, fmt.Errorf("unsupported login module option %.40q; use only username and password", o.Name)
		}
	}
	if a.user == "" || a.password == "" {
		return account{}, errors.New("username or password is missing")
	}
	return a, nil
}

// LoginOption is one option of a login module.
type LoginOption struct{ Name, Value string }

// ParseLogin reads the form of sasl.jaas.config, `MODULE required username="…" password="…";`. Its errors never show a
// value.
func ParseLogin(text string) (module string, options []LoginOption, err error) {
	tokens, err := jaasTokens(text)
	if err != nil {
		return "", nil, err
	}
	if len(tokens) < 3 || tokens[len(tokens)-1] != ";" {
		return "", nil, errors.New(`expected MODULE required username="…" password="…"; ending in a semicolon (end a line with \ to continue it)`)
	}
	if !slices.Contains([]string{"required", "requisite", "sufficient", "optional"}, strings.ToLower(tokens[1])) {
		return "", nil, errors.New("expected the control flag required after the login module")
	}
	for rest := tokens[2 : len(tokens)-1]; len(rest) > 0; rest = rest[3:] {
		if rest[0] == ";" {
			return "", nil, errors.New("only one login module is supported")
		}
		if len(rest) < 3 || rest[1] != "=" {
			return "", nil, errors.New("an option is not of the form name=\"value\"")
		}
		options = append(options, LoginOption{rest[0], rest[2]})
	}
	return tokens[0], options, nil
}

// jaasTokens splits into words, quoted texts without their quotes, = and ;.
func jaasTokens(text string) (tokens []string, err error) {
	for i := 0; i < len(text); {
		switch c := text[i]; {
		case strings.ContainsRune(" \t\r\n", rune(c)):
			i++
		case c == '=' || c == ';':
			tokens = append(tokens, string(c))
			i++
		case c == '"' || c == '\'':
			var b strings.Builder
			for i++; i < len(text) && text[i] != c; i++ {
				if text[i] == '\\' && i+1 < len(text) {
					i++
				}
				b.WriteByte(text[i])
			}
			if i == len(text) {
				return nil, errors.New("missing closing quote")
			}
			tokens = append(tokens, b.String())
			i++
		default:
			end := i
			for end < len(text) && !strings.ContainsRune(" \t\r\n=;\"'", rune(text[end])) {
				end++
			}
			if strings.HasPrefix(text[i:], "“") || strings.HasPrefix(text[i:], "‘") {
				return nil, errors.New(`found typographic quotes; use straight quotes (")`)
			}
			tokens = append(tokens, text[i:end])
			i = end
		}
	}
	return tokens, nil
}
