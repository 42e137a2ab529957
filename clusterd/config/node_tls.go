package config

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"slices"
	"sync"

	"lockstep/clusterd/security"
	"lockstep/protocol/properties"
)

// etcdTLS is nil for plaintext endpoints.
func (c *Config) etcdTLS(log *slog.Logger) (config *tls.Config, err error) {
	if !c.etcdUsesTLS() {
		return nil, nil
	}
	if (c.EtcdCert == "") != (c.EtcdKey == "") {
		return nil, errors.New("--etcd-cert and --etcd-key must be set together")
	}
	config = &tls.Config{MinVersion: tls.VersionTLS12}
	if c.EtcdCA != "" {
		if config.RootCAs, err = c.file("--etcd-ca", c.EtcdCA).readCAs(); err != nil {
			return nil, err
		}
	}
	if c.EtcdCert == "" {
		return config, nil
	}
	cert, key := c.file("--etcd-cert", c.EtcdCert), c.file("--etcd-key", c.EtcdKey)
	current, err := reloading(log, func() (tls.Certificate, error) { return readKeyPair(cert, key) })
	if err != nil {
		return nil, err
	}
	config.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) { return new(current()), nil }
	return config, nil
}

// PeerTLS returns a function that gives the node's current certificate and CAs, or nil for plaintext.
func (c *Config) PeerTLS(log *slog.Logger) (func() *tls.Config, error) {
	if c.PeerCA+c.PeerCert+c.PeerKey == "" {
		return nil, nil
	}
	if c.PeerCA == "" || c.PeerCert == "" || c.PeerKey == "" {
		return nil, errors.New("--peer-ca, --peer-cert and --peer-key must be set together")
	}
	host, _, _ := splitPort(c.PeerAddress(0))
	ca, cert, key := c.file("--peer-ca", c.PeerCA), c.file("--peer-cert", c.PeerCert), c.file("--peer-key", c.PeerKey)
	return reloading(log, func() (*tls.Config, error) {
		roots, caErr := ca.readCAs()
		pair, pairErr := readKeyPair(cert, key)
		if err := errors.Join(caErr, pairErr); err != nil {
			return nil, err
		}
		if err := verifyAsPeer(pair, roots, host); err != nil {
			return nil, fmt.Errorf("%s: %w; use a certificate for %s from --peer-ca that allows both server and client authentication", cert, err, host)
		}
		return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, Certificates: []tls.Certificate{pair}}, nil
	})
}

// verifyAsPeer makes the checks that other nodes will make, so that a mistake is reported on the node that has it.
func verifyAsPeer(pair tls.Certificate, roots *x509.CertPool, host string) error {
	chain, err := x509.ParseCertificates(slices.Concat(pair.Certificate...))
	if err != nil {
		return err
	}
	options := x509.VerifyOptions{DNSName: host, Roots: roots, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := chain[0].Verify(options); err != nil {
			return err
		}
	}
	return nil
}

// reloading reads certificates again for every handshake, because these connections are few and long-lived. While the
// files are unusable, as in the middle of a renewal, the previous result stays in use.
func reloading[T any](log *slog.Logger, load func() (T, error)) (func() T, error) {
	current, err := load()
	if err != nil {
		return nil, err
	}
	var mu sync.Mutex
	failing := false
	return func() T {
		mu.Lock()
		defer mu.Unlock()
		renewed, err := load()
		if err == nil {
			current = renewed
		} else if !failing {
			log.Error("TLS certificate reload failed; keeping the previous certificates", "err", err)
		}
		failing = err != nil
		return current
	}, nil
}

func readKeyPair(cert, key flagFile) (tls.Certificate, error) {
	chain, certErr := cert.read()
	secret, keyErr := key.readSecret()
	if err := errors.Join(certErr, keyErr); err != nil {
		return tls.Certificate{}, err
	}
	if cert.path == key.path {
		chain = nil
	}
	pair, err := properties.ParseKeyStore(slices.Concat(secret, []byte("\n"), chain), "", "")
	if err != nil {
		return pair, fmt.Errorf("%s and %s must be a PEM certificate and its unencrypted key: %w", cert, key, err)
	}
	return pair, nil
}

// flagFile is a file that a flag names.
type flagFile struct{ flag, path string }

func (c *Config) file(flag, path string) flagFile { return flagFile{c.flag(flag, ""), path} }

func (f flagFile) String() string { return f.flag + " " + f.path }

func (f flagFile) read() ([]byte, error) {
	const maxBytes = 1 << 20
	if info, err := os.Stat(f.path); err == nil && (!info.Mode().IsRegular() || info.Size() > maxBytes) {
		return nil, fmt.Errorf("%s is not a regular file of at most %d bytes", f, maxBytes)
	}
	text, err := os.ReadFile(f.path)
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f.flag, err)
	}
	return text, nil
}

func (f flagFile) readSecret() ([]byte, error) {
	if info, err := os.Stat(f.path); err == nil && info.Mode().IsRegular() && security.Exposed(info.Mode()) {
		return nil, fmt.Errorf("%s holds a secret and is accessible to other users: restrict it with chmod 600", f)
	}
	return f.read()
}

func (f flagFile) readCAs() (*x509.CertPool, error) {
	text, err := f.read()
	if err != nil {
		return nil, err
	}
	pool, err := properties.ParseTrustStore(text, "")
	if err != nil {
		return nil, fmt.Errorf("%s: %w", f, err)
	}
	return pool, nil
}
