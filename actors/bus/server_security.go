package bus

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/subtle"
	"crypto/tls"
	"crypto/x509"
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// embeddedName is the name in the embedded server's certificate. Destinations receive that certificate over the Kafka
// connection and trust no other, so it works under any address, and there is nothing to configure or renew.
const embeddedName = "nats.lockstep.invalid"

// secureServer makes the embedded server require TLS and a grant. It returns the login of this process's own connection.
func (b *Bus) secureServer(o *server.Options) (nats.Option, error) {
	public, private, err := ed25519.GenerateKey(rand.Reader)
	if err != nil {
		return nil, fmt.Errorf("generate the NATS server's key: %w", err)
	}
	// The key ends with the process. A validity period would only make the link depend on the clocks.
	template := &x509.Certificate{DNSNames: []string{embeddedName}, NotBefore: time.Unix(0, 0), NotAfter: time.Date(9999, 1, 1, 0, 0, 0, 0, time.UTC)}
	if b.certificate, err = x509.CreateCertificate(rand.Reader, template, template, public, private); err != nil {
		return nil, fmt.Errorf("create the NATS server's certificate: %w", err)
	}
	auth := authenticator{bus: b, ownToken: rand.Text()}
	o.TLSConfig = &tls.Config{MinVersion: tls.VersionTLS13, Certificates: []tls.Certificate{{Certificate: [][]byte{b.certificate}, PrivateKey: private}}}
	o.CustomClientAuthentication, o.MaxSubs = auth, 16
	return nats.Token(auth.ownToken), nil
}

// pinned trusts one embedded server.
func pinned(der []byte) (*tls.Config, error) {
	certificate, err := x509.ParseCertificate(der)
	if err != nil {
		return nil, fmt.Errorf("the source sent an invalid NATS certificate: %w", err)
	}
	roots := x509.NewCertPool()
	roots.AddCert(certificate)
	return &tls.Config{MinVersion: tls.VersionTLS13, RootCAs: roots, ServerName: embeddedName}, nil
}

type authenticator struct {
	bus      *Bus
	ownToken string
}

// Check implements server.Authentication. It confines each link to its own subjects.
func (a authenticator) Check(c server.ClientAuthentication) bool {
	login := c.GetOpts()
	if subtle.ConstantTimeCompare([]byte(login.Token), []byte(a.ownToken)) == 1 {
		return true
	}
	g, ok := a.bus.grants.find(login.Username, time.Now())
	if !ok || subtle.ConstantTimeCompare([]byte(login.Password), []byte(g.password)) != 1 {
		a.bus.count.denied.Add(1)
		return false
	}
	c.RegisterUser(&server.User{Username: g.id, Permissions: &server.Permissions{
		Publish:   &server.SubjectPermission{Allow: []string{g.upSubject()}},
		Subscribe: &server.SubjectPermission{Allow: []string{g.downSubject(), g.downSubject() + ".>"}},
	}})
	return true
}
