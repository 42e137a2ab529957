package config

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"net"
	"net/url"
	"regexp"
	"slices"
	"strings"
	"sync"

	"lockstep/clusterd/internal/certs"
	"lockstep/clusterd/internal/etcdstore"
)

const (
	defaultEtcdPrefix = "/lockstep/default"
	defaultEtcdPort   = "2379"
)

// EtcdFlags say how to reach a site's keys in etcd.
type EtcdFlags struct {
	Etcd             []string `name:"etcd" group:"Multi-node" placeholder:"URL" help:"Client endpoints of etcd, repeated or comma-separated. Makes this process one node of a multi-node site."`
	EtcdPrefix       string   `name:"etcd-prefix" group:"Multi-node" placeholder:"PATH" help:"Key prefix of this site (default /lockstep/default). Sites that share an etcd need different prefixes."`
	EtcdCA           string   `name:"etcd-ca" group:"Multi-node" placeholder:"FILE" help:"PEM file with the CAs of etcd (default: those of the system)."`
	EtcdCert         string   `name:"etcd-cert" group:"Multi-node" placeholder:"FILE" help:"PEM client certificate for etcd. A renewed file is used without a restart."`
	EtcdKey          string   `name:"etcd-key" group:"Multi-node" placeholder:"FILE" help:"PEM key of --etcd-cert."`
	EtcdUser         string   `name:"etcd-user" group:"Multi-node" placeholder:"NAME" help:"User name for etcd."`
	EtcdPasswordFile string   `name:"etcd-password-file" group:"Multi-node" placeholder:"FILE" help:"File with the password of --etcd-user."`
}

// OpenEtcd checks the flags and returns a client, without waiting for etcd. insecure allows plaintext beyond loopback.
func (f EtcdFlags) OpenEtcd(insecure bool, log *slog.Logger) (*etcdstore.Store, error) {
	return f.OpenWatchedEtcd(insecure, log, func(*certs.Reloader) {})
}

// OpenWatchedEtcd is OpenEtcd, and passes the certificates, if any, to loaded.
func (f EtcdFlags) OpenWatchedEtcd(insecure bool, log *slog.Logger, loaded func(*certs.Reloader)) (*etcdstore.Store, error) {
	c := Config{EtcdFlags: f, InsecureListen: insecure}
	if c.trimEtcd(); !c.MultiNode() {
		return nil, errors.New("--etcd is required: list the client endpoints of etcd")
	}
	return c.siteEtcd().open(log, loaded)
}

// etcdClient is one set of etcd flags: those of the site's own etcd, or those of the witness.
type etcdClient struct {
	*EtcdFlags
	config        *Config
	name          string // of the flag with the endpoints, which begins the names of the others
	defaultPrefix string
	exposed       string // what is at risk without TLS
}

func (c *Config) siteEtcd() etcdClient {
	return etcdClient{&c.EtcdFlags, c, "--etcd", defaultEtcdPrefix, "ACLs and credentials"}
}

func (e etcdClient) open(log *slog.Logger, loaded func(*certs.Reloader)) (*etcdstore.Store, error) {
	if err := e.validate(); err != nil {
		return nil, err
	}
	reloader, tlsErr := e.tls(log)
	password, loginErr := e.password()
	if err := errors.Join(tlsErr, loginErr); err != nil {
		return nil, err
	}
	o := etcdstore.Options{Endpoints: e.Etcd, Prefix: e.EtcdPrefix, Username: e.EtcdUser, CurrentPassword: e.reloadPassword(password, log), Flag: e.name}
	if reloader != nil {
		o.TLS, o.CurrentTLS = reloader.ClientConfig(), reloader.ClientConfig
		loaded(reloader)
	}
	return etcdstore.Open(o)
}

// reloadPassword returns a function that reads the password file again, and keeps the last good password if that fails.
func (e etcdClient) reloadPassword(current string, log *slog.Logger) func() string {
	var mu sync.Mutex
	var failing bool
	return func() string {
		mu.Lock()
		defer mu.Unlock()
		password, err := e.password()
		if err == nil {
			current = password
		} else if !failing {
			log.Warn("etcd password reload failed; keeping the previous password", "err", err)
		}
		failing = err != nil
		return current
	}
}

var etcdPrefix = regexp.MustCompile(`^(/[A-Za-z0-9._-]+)+$`)

// trimEtcd refuses a list that was given but is empty, as an unset variable in a script leaves it.
func (c *Config) trimEtcd() {
	given := len(c.Etcd) > 0 || c.given("--etcd")
	if c.Etcd = trimItems(c.Etcd); given && !c.MultiNode() {
		c.report.fail("%s is empty: list the endpoints, or remove it to run a single-process site", c.flag("--etcd", ""))
	}
}

func (e etcdClient) validate() error {
	var errs []error
	if !e.config.given(e.name + "-prefix") {
		e.EtcdPrefix = cmp.Or(e.EtcdPrefix, e.defaultPrefix)
	}
	// Spellings that differ only in their outer slashes must not found separate clusters.
	if prefix := "/" + strings.Trim(e.EtcdPrefix, "/"); etcdPrefix.MatchString(prefix) {
		e.EtcdPrefix = prefix
	} else {
		errs = append(errs, fmt.Errorf("%s %q: use a path of A-Z a-z 0-9 . _ -, such as /lockstep/east", e.config.flag(e.name+"-prefix", ""), e.EtcdPrefix))
	}
	for i, text := range e.Etcd {
		if strings.Contains(text, "@") {
			errs = append(errs, fmt.Errorf("%s: an endpoint contains credentials; use %s-user and %[2]s-password-file", e.config.flag(e.name, text), e.name))
		} else if endpoint, err := e.endpoint(text); err != nil {
			errs = append(errs, fmt.Errorf("%s %q: %w", e.config.flag(e.name, text), text, err))
		} else {
			e.Etcd[i] = endpoint
		}
	}
	_, tlsErr := e.tls(slog.Default())
	_, loginErr := e.password()
	return errors.Join(append(errs, tlsErr, loginErr)...)
}

// endpoint completes an endpoint to scheme://host:port.
func (e etcdClient) endpoint(text string) (string, error) {
	scheme := "http"
	if e.usesTLS() {
		scheme = "https"
	}
	if !strings.Contains(text, "://") {
		text = scheme + "://" + text
	}
	malformed := errors.New("use https://host:port or http://host:port, separated by commas")
	u, err := url.Parse(text)
	if err != nil || u.Scheme != "http" && u.Scheme != "https" || undialable(u.Hostname()) != "" || u.RawQuery+u.Fragment != "" {
		return "", malformed
	}
	address := net.JoinHostPort(u.Hostname(), cmp.Or(u.Port(), defaultEtcdPort))
	switch _, port, _ := splitPort(address); {
	case port == 0:
		return "", malformed
	case strings.Trim(u.Path, "/") != "":
		return "", fmt.Errorf("an endpoint has no path; set the key prefix with %s-prefix", e.name)
	case u.Scheme != scheme:
		return "", errors.New("other endpoints or flags ask for TLS; use https:// for every endpoint")
	case scheme == "http" && !loopback(u.Hostname()) && !e.config.InsecureListen:
		return "", fmt.Errorf("%s would cross the network unencrypted; use https://, or add --insecure-listen", e.exposed)
	}
	return scheme + "://" + address, nil
}

func (e etcdClient) usesTLS() bool {
	return e.EtcdCA+e.EtcdCert+e.EtcdKey != "" ||
		slices.ContainsFunc(e.Etcd, func(text string) bool { return strings.HasPrefix(strings.ToLower(text), "https://") })
}

func (c *Config) etcdIsRemote() bool {
	return slices.ContainsFunc(c.Etcd, func(text string) bool {
		u, err := url.Parse(text)
		return err == nil && !loopback(u.Hostname())
	})
}

// password reads the password of the user. It is empty without a user.
func (e etcdClient) password() (string, error) {
	if (e.EtcdUser == "") != (e.EtcdPasswordFile == "") {
		return "", fmt.Errorf("%s-user and %[1]s-password-file must be set together", e.name)
	}
	if e.EtcdUser == "" {
		return "", nil
	}
	if strings.ContainsAny(e.EtcdUser, ":\"'“ \t") {
		return "", fmt.Errorf("%s: give the user name alone, without a password, quotes or a comment", e.config.flag(e.name+"-user", ""))
	}
	file := e.config.file(e.name+"-password-file", e.EtcdPasswordFile)
	text, err := file.readSecret()
	if err != nil {
		return "", err
	}
	password := strings.Trim(strings.TrimPrefix(string(text), "\ufeff"), "\r\n")
	if password == "" || strings.ContainsAny(password, "\r\n\x00") {
		return "", fmt.Errorf("%s: write the password alone, as one line of UTF-8", file)
	}
	return password, nil
}
