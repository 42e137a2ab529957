package properties

import (
	"errors"
	"fmt"
	"net"
	"net/url"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
)

// NATSURLSetting is a source's advertised NATS address, and the mirror setting that overrides it.
const NATSURLSetting = "lockstep.nats.url"

// NATS says how to connect to an external NATS server. The files are PEM, except CredsFile.
type NATS struct {
	URL                                  string
	User, Password                       string // a password without a user is a token
	CAFile, CertFile, KeyFile, CredsFile string
}

type natsField struct {
	setting string
	value   *string
}

func (n *NATS) fields() []natsField {
	return []natsField{
		{"lockstep.nats.user", &n.User}, {"lockstep.nats.password", &n.Password}, {"lockstep.nats.ca.file", &n.CAFile},
		{"lockstep.nats.cert.file", &n.CertFile}, {"lockstep.nats.key.file", &n.KeyFile}, {"lockstep.nats.creds.file", &n.CredsFile},
	}
}

// IsNATSSetting reports whether ReadNATS reads a setting.
func IsNATSSetting(name string) bool {
	return name == NATSURLSetting || slices.ContainsFunc(new(NATS).fields(), func(f natsField) bool { return f.setting == name })
}

// ReadNATS reads a mirror's NATS settings, resolves the password and checks that the mirror may read the files.
func ReadNATS(kv map[string]string, places *Places) (NATS, error) {
	places = places.For(kv)
	get := func(name string) string {
		value, _ := MirrorSetting(kv, name)
		return value
	}
	n := NATS{URL: get(NATSURLSetting)}
	for _, f := range n.fields() {
		var err error
		switch *f.value = get(f.setting); {
		case *f.value == "":
		case n.URL == "" && f.value != &n.CAFile:
			// Otherwise the source would choose where this site's credentials are sent.
			err = fmt.Errorf("set %s to the server that it is for", NATSURLSetting)
		case strings.HasSuffix(f.setting, ".file"):
			*f.value = filepath.Clean(*f.value) // the NATS client must open the path that was checked
			_, err = places.read(*f.value)
		default:
			*f.value, err = places.Resolve(*f.value)
		}
		if err != nil {
			return NATS{}, fmt.Errorf("%s: %w", f.setting, err)
		}
	}
	if (n.CertFile == "") != (n.KeyFile == "") {
		return NATS{}, errors.New("lockstep.nats.cert.file and lockstep.nats.key.file must be set together")
	}
	return n, nil
}

// CheckNATS validates NATS settings that are about to be stored. ReadNATS is more lenient, because it must accept what
// earlier releases stored.
func CheckNATS(kv map[string]string, places *Places) error {
	for _, name := range []string{NATSURLSetting, "mirror." + NATSURLSetting} {
		value := strings.TrimSpace(kv[name])
		if strings.Contains(value, "@") {
			return fmt.Errorf("%s contains credentials, which would be stored in the journal: remove them, and set lockstep.nats.user and "+
				"lockstep.nats.password=${file:PATH:KEY}", name)
		}
		if _, err := NATSServers(value); err != nil {
			return fmt.Errorf("%s=%.200q: %w; use nats://host:port, separated by commas", name, value, err)
		}
	}
	_, err := ReadNATS(kv, places)
	return err
}

// RedactURL hides the credentials in a URL or a list of URLs. It cuts up to the last "@" without parsing, because a
// malformed URL can still hold a valid password.
func RedactURL(urls string) string {
	at := strings.LastIndex(urls, "@")
	if at < 0 {
		return urls
	}
	if scheme, _, found := strings.Cut(urls[:at], "://"); found && natsPorts[scheme] != "" {
		return scheme + "://" + urls[at+1:]
	}
	return urls[at+1:]
}

var natsPorts = map[string]string{"nats": "4222", "tls": "4222", "ws": "80", "wss": "443"}

// NATSServers parses a comma-separated list of NATS URLs and fills in default ports. Errors never show credentials.
func NATSServers(list string) (servers []*url.URL, err error) {
	if list == "" {
		return nil, nil
	}
	for item := range strings.SplitSeq(list, ",") {
		server, err := parseNATSURL(strings.TrimSpace(item))
		if err != nil && strings.Contains(list, "@") {
			return nil, errors.New("invalid URL (special characters in credentials must be percent-encoded)")
		}
		if err != nil {
			return nil, err
		}
		servers = append(servers, server)
	}
	return servers, nil
}

func parseNATSURL(server string) (*url.URL, error) {
	if !strings.Contains(server, "://") {
		server = "nats://" + server
	}
	u, err := url.Parse(server)
	switch {
	case err != nil:
		return nil, errors.New("invalid URL")
	case natsPorts[u.Scheme] == "":
		return nil, fmt.Errorf("scheme %q is not one of nats, tls, ws, wss", u.Scheme)
	case u.Hostname() == "" || strings.Count(u.Host, ":") > 1 && u.Host[0] != '[':
		return nil, errors.New("the URL has no host")
	case u.Path != "" && u.Path != "/" || u.RawQuery != "" || u.Fragment != "":
		return nil, fmt.Errorf("unexpected %q after the address", strings.TrimPrefix(server, u.Scheme+"://"+u.Host))
	case u.Port() == "":
		u.Host = net.JoinHostPort(u.Hostname(), natsPorts[u.Scheme])
	}
	if port, err := strconv.ParseUint(u.Port(), 10, 16); err != nil || port == 0 {
		return nil, fmt.Errorf("port %q is not a number from 1 to 65535", u.Port())
	}
	return u, nil
}
