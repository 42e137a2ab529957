package security

import (
	"crypto/tls"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"sync"
	"time"

	"lockstep/protocol/properties"
)

// Stores are where certificates and keys are: a PEM, PKCS12 or JKS file of each kind, or PEM text.
type Stores struct {
	KeyFile        string // a chain and its key
	Key, Chain     string
	TrustFile      string
	Trust          string
	ClientAuth     tls.ClientAuthType
	Oldest, Newest uint16 // versions of TLS, inclusive

	StorePassword, KeyPassword, TrustPassword string
}

// Certificates are those of a listener. Files that change are read anew, for connections that begin then. Methods may be
// called from any goroutine.
type Certificates struct {
	stores Stores
	broken func(error) // told when changed files cannot be used

	mu     sync.Mutex
	looked time.Time
	seen   [2]stamp
	config *tls.Config
	ends   time.Time
}

// stamp tells whether a file has changed.
type stamp struct {
	modified time.Time
	size     int64
}

const (
	lookEvery    = time.Second
	maxStoreFile = 1 << 20
)

// ReadCertificates reads the stores. Errors name Kafka's setting. broken is told of changed files that cannot be used: what
// was read before stays.
func ReadCertificates(s Stores, broken func(error)) (*Certificates, error) {
	c := &Certificates{stores: s, broken: broken, looked: time.Now()}
	c.seen = c.stamps()
	if err := c.read(); err != nil {
		return nil, err
	}
	return c, nil
}

// Config is what a listener that uses them listens with.
func (c *Certificates) Config() *tls.Config {
	return &tls.Config{MinVersion: tls.VersionTLS12, GetConfigForClient: func(*tls.ClientHelloInfo) (*tls.Config, error) { return c.now(), nil }}
}

// Ends is when the certificate that is shown to clients expires.
func (c *Certificates) Ends() time.Time {
	c.now()
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.ends
}

func (c *Certificates) now() *tls.Config {
	c.mu.Lock()
	defer c.mu.Unlock()
	if now := time.Now(); now.Sub(c.looked) >= lookEvery {
		c.looked = now
		if seen := c.stamps(); seen != c.seen {
			c.seen = seen
			if err := c.read(); err != nil {
				c.broken(err)
			}
		}
	}
	return c.config
}

func (c *Certificates) stamps() (seen [2]stamp) {
	for i, path := range []string{c.stores.KeyFile, c.stores.TrustFile} {
		if path == "" {
			continue
		}
		if info, err := os.Stat(path); err == nil {
			seen[i] = stamp{info.ModTime(), info.Size()}
		}
	}
	return seen
}

// read makes the config anew, or leaves it. c.mu is held, or nobody else knows c.
func (c *Certificates) read() error {
	s := c.stores
	pair, err := s.keyPair()
	if err != nil {
		return err
	}
	// No tickets: a session that is taken up again would stand on a certificate of before.
	config := &tls.Config{MinVersion: s.Oldest, MaxVersion: s.Newest, Certificates: []tls.Certificate{pair}, ClientAuth: s.ClientAuth, SessionTicketsDisabled: true}
	trustSetting, trust := "ssl.truststore.certificates", []byte(s.Trust)
	if s.TrustFile != "" {
		trustSetting = "ssl.truststore.location " + s.TrustFile
		if trust, _, err = readStore("ssl.truststore.location", s.TrustFile); err != nil {
			return err
		}
	}
	if len(trust) > 0 {
		if config.ClientCAs, err = properties.ParseTrustStore(trust, s.TrustPassword); err != nil {
			return fmt.Errorf("%s: %w", trustSetting, err)
		}
	}
	if s.ClientAuth != tls.NoClientCert && config.ClientCAs == nil {
		return errors.New("ssl.client.auth needs a trust store: set ssl.truststore.location to the CAs that sign client certificates")
	}
	c.config, c.ends = config, pair.Leaf.NotAfter
	return nil
}

func (s Stores) keyPair() (pair tls.Certificate, err error) {
	setting, store, mode := "ssl.keystore.key", []byte(s.Key+s.Chain), fs.FileMode(0)
	if s.KeyFile != "" {
		setting = "ssl.keystore.location " + s.KeyFile
		if store, mode, err = readStore("ssl.keystore.location", s.KeyFile); err != nil {
			return pair, err
		}
	}
	if pair, err = properties.ParseKeyStore(store, s.StorePassword, s.KeyPassword); err != nil {
		return pair, fmt.Errorf("%s: %w", setting, err)
	}
	// keytool creates world-readable stores. That is acceptable as long as the key needs a password.
	if Exposed(mode) {
		if _, err := properties.ParseKeyStore(store, "", ""); err == nil || mode&0o002 != 0 {
			return tls.Certificate{}, fmt.Errorf("%s contains a private key and is accessible to other users: chmod 600 %s", setting, s.KeyFile)
		}
	}
	return pair, nil
}

func readStore(setting, path string) ([]byte, fs.FileMode, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, 0, fmt.Errorf("%s: %w", setting, err)
	case !info.Mode().IsRegular() || info.Size() > maxStoreFile:
		return nil, 0, fmt.Errorf("%s %s is not a regular file of at most %d bytes", setting, path, maxStoreFile)
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, 0, fmt.Errorf("%s: %w", setting, err)
	}
	return text, info.Mode(), nil
}

// Exposed is whether a file with a secret in it may be read, or written, by more than its owner and group; writing is the
// owner's alone.
func Exposed(mode fs.FileMode) bool { return mode.Perm()&0o027 != 0 }
