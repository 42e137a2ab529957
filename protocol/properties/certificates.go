package properties

import (
	"bytes"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"os"
	"slices"
	"sync/atomic"
)

// Certificates are the key store and the trust store of one use of TLS. Either may be empty.
type Certificates struct {
	Own     []tls.Certificate
	CAs     []*x509.Certificate
	Pool    *x509.CertPool // of CAs
	Skipped []error        // entries of the trust store that cannot be parsed
}

// ClientConfig trusts the system's CAs if there is no trust store.
func (c Certificates) ClientConfig() *tls.Config {
	config := &tls.Config{MinVersion: tls.VersionTLS12, Certificates: c.Own, RootCAs: c.Pool}
	if c.Pool == nil {
		config.RootCAs = systemPool()
	}
	return config
}

// SystemCAs reads the file that SSL_CERT_FILE names, if any.
func SystemCAs() (c Certificates, err error) {
	path := os.Getenv("SSL_CERT_FILE")
	if path == "" {
		return c, nil
	}
	data, err := readSmall(path)
	if err != nil {
		return c, fmt.Errorf("SSL_CERT_FILE: %w", err)
	}
	last := lastSystemCAs.Load()
	if last == nil || !bytes.Equal(last.data, data) {
		if err := c.Trust(data, ""); err != nil {
			return c, fmt.Errorf("SSL_CERT_FILE: %w", err)
		}
		last = &parsedCAs{data, c}
		lastSystemCAs.Store(last)
	}
	return Certificates{CAs: slices.Clone(last.CAs), Pool: last.Pool.Clone(), Skipped: slices.Clone(last.Skipped)}, nil
}

type parsedCAs struct {
	data []byte
	Certificates
}

// lastSystemCAs saves each metrics scrape from parsing a bundle that has not changed.
var lastSystemCAs atomic.Pointer[parsedCAs]

// systemPool adds the current content of SSL_CERT_FILE, which Go reads only once. Nil stands for Go's own pool.
func systemPool() *x509.CertPool {
	current, err := SystemCAs()
	if err != nil || current.Pool == nil {
		return nil
	}
	pool, err := x509.SystemCertPool()
	if err != nil {
		return current.Pool
	}
	for _, ca := range current.CAs {
		pool.AddCert(ca)
	}
	return pool
}

// Certificates reads the files as they are now.
func (n NATS) Certificates() (c Certificates, err error) {
	if n.CAFile != "" {
		data, err := readSmall(n.CAFile)
		if err == nil {
			err = c.Trust(data, "")
		}
		if err != nil {
			return c, fmt.Errorf("NATS CA file %s: %w", n.CAFile, err)
		}
	}
	if n.CertFile == "" {
		return c, nil
	}
	key, keyErr := readSmall(n.KeyFile)
	chain, chainErr := readSmall(n.CertFile)
	if err := errors.Join(keyErr, chainErr); err != nil {
		return c, err
	}
	pair, err := ParseKeyPair(chain, key)
	if err != nil {
		return c, fmt.Errorf("NATS certificate %s and key %s: %w", n.CertFile, n.KeyFile, err)
	}
	c.Own = []tls.Certificate{pair}
	return c, nil
}

// ParseKeyPair reads an unencrypted key and its chain from two files, which may be the same or differ in their encoding.
func ParseKeyPair(chain, key []byte) (tls.Certificate, error) {
	if slices.Equal(chain, key) {
		return ParseKeyStore(key, "", "")
	}
	return ParseKeyStore([]byte(decodeBOM(key)+"\n"+decodeBOM(chain)), "", "")
}

// AdviseSAN adds the remedy if err is about a certificate that names its host only in the CN, which Java accepts.
func AdviseSAN(err error) error {
	wrong, ok := errors.AsType[x509.HostnameError](err)
	if !ok || !lacksSAN(err) {
		return err
	}
	kind := "DNS"
	if net.ParseIP(wrong.Host) != nil {
		kind = "IP"
	}
	return fmt.Errorf("%w; the certificate has only a CN, which is not matched: add a SAN by issuing it again with subjectAltName=%s:%s", err, kind, wrong.Host)
}

func lacksSAN(err error) bool {
	wrong, ok := errors.AsType[x509.HostnameError](err)
	return ok && wrong.Certificate != nil && len(wrong.Certificate.DNSNames)+len(wrong.Certificate.IPAddresses) == 0
}
