package mesh

import (
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"testing"

	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

func withCertificate(t *testing.T, trusted, issuer *authority.Authority, change func(*x509.Certificate)) func(*Config) {
	config := &tls.Config{RootCAs: trusted.Pool()}
	if issuer != nil {
		config.Certificates = []tls.Certificate{issuer.Issue(pkix.Name{CommonName: "node"}, change).Pair(t)}
	}
	return func(c *Config) { c.TLS = func() *tls.Config { return config } }
}

func mutualTLS(t *testing.T) func(*Config) {
	ca := authority.New(t, "peers")
	return withCertificate(t, ca, ca, nil)
}

func TestHandshakeRefusesTheWrongPeer(t *testing.T) {
	ca := authority.New(t, "peers")
	valid := withCertificate(t, ca, ca, nil)
	upgraded := func(c *Config) { c.Level, c.MinLevel = 3, 2 }
	for name, test := range map[string]struct {
		dialer, listener func(*Config)
		want             string
	}{
		"other cluster":   {func(c *Config) { c.Cluster = "west" }, nil, "belongs to cluster"},
		"other node":      {nil, func(c *Config) { c.Node = 3 }, "address of node 2 leads to node 3"},
		"old dialer":      {nil, upgraded, "feature levels"},
		"old listener":    {upgraded, nil, "feature levels"},
		"plain dialer":    {nil, valid, "--peer-cert"},
		"plain listener":  {valid, nil, "matching TLS settings"},
		"no certificate":  {withCertificate(t, ca, nil, nil), valid, "didn't provide a certificate"},
		"other authority": {withCertificate(t, ca, authority.New(t, "peers"), nil), valid, "unknown authority"},
		"other host":      {withCertificate(t, ca, ca, func(c *x509.Certificate) { c.IPAddresses = nil }), valid, "must name that host"},
	} {
		t.Run(name, func(t *testing.T) {
			one, two := startNode(t, 1, test.dialer), startNode(t, 2, test.listener)
			two.SetPeer(1, one.address())
			one.SetPeer(2, two.address())
			two.expectRefusal(t, test.want)
		})
	}
}

func TestDialerVerifiesTheListener(t *testing.T) {
	testenv.Waits(t)
	ca := authority.New(t, "peers")
	one, two := startNode(t, 1, withCertificate(t, ca, ca, nil)), startNode(t, 2, withCertificate(t, ca, authority.New(t, "other"), nil))
	two.SetPeer(1, one.address())
	one.SetPeer(2, two.address())
	one.expectRefusal(t, "unknown authority")
}

func TestSecondProcessWaitsForTheFirstToEnd(t *testing.T) {
	one, two, _ := connect(t, nil)
	duplicate := startNode(t, 1, nil)
	duplicate.SetPeer(2, two.address())
	two.expectRefusal(t, "another process with node id 1")
	one.Close()
	awaitUp(t, duplicate, two)
}
