package daemon

import (
	"crypto/hmac"
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"time"

	"github.com/nats-io/nats.go"
	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/protocol/messages"
	"lockstep/testkit/testenv"
)

// natsRows must be called before mirror dr is registered, while the wrong principal can still get credentials for it.
func (s *securedSite) natsRows() []accessRow {
	links := map[string]*messages.OpenMirrorLinkResponse{anonymous: {LinkId: "none"}}
	for _, user := range []string{"dr", "wrong"} {
		resp, err := s.as(user).Kafka.Request(s.t.Context(), &messages.OpenMirrorLinkRequest{ClusterId: "west", MirrorName: "dr"})
		testenv.Must(s.t, err)
		links[user] = resp.(*messages.OpenMirrorLinkResponse)
	}
	metadata, err := kadm.NewClient(s.as("root").Kafka).BrokerMetadata(s.t.Context())
	testenv.Must(s.t, err)
	right, root := links["dr"], "lockstep.v1."+metadata.Cluster
	certificate, err := x509.ParseCertificate(right.Certificate)
	testenv.Must(s.t, err)
	trust := &tls.Config{RootCAs: x509.NewCertPool(), ServerName: certificate.DNSNames[0]}
	trust.RootCAs.AddCert(certificate)
	links["wrong password"] = &messages.OpenMirrorLinkResponse{LinkId: right.LinkId, Password: links["wrong"].Password}
	prefix := func(user string) string { return root + ".link." + links[user].LinkId }

	row := func(name string, use func(nc *nats.Conn, user string) error) accessRow {
		return accessRow{"NATS " + name, "dr", func(user string) (bool, string) {
			nc, err := nats.Connect(right.Url, nats.Secure(trust), nats.UserInfo(links[user].LinkId, links[user].Password), nats.Timeout(time.Minute),
				nats.CustomInboxPrefix(prefix(user)+".down"), nats.ErrorHandler(func(*nats.Conn, *nats.Subscription, error) {}))
			if err == nil {
				defer nc.Close()
				err = errors.Join(use(nc, user), nc.Flush(), nc.LastError())
			}
			return err == nil, fmt.Sprint(err)
		}}
	}
	publish := func(subject string) accessRow {
		return row("publish "+subject, func(nc *nats.Conn, _ string) error { return nc.Publish(subject, nil) })
	}
	subscribe := func(subject string) accessRow {
		return row("subscribe "+subject, func(nc *nats.Conn, _ string) error { _, err := nc.SubscribeSync(subject); return err })
	}
	up, down := prefix("dr")+".up", prefix("dr")+".down"
	for _, closed := range []accessRow{publish(root + ".floors.1"), publish(root + ".control"), publish(root + ".evidence.west"), publish(down),
		subscribe(root + ".evidence.west"), subscribe(up), subscribe(root + ".link.*.down"), subscribe("_INBOX.>"), subscribe(">")} {
		for user := range links {
			if allowed, _ := closed.try(user); allowed {
				s.t.Errorf("%s is open to %s", closed.name, user)
			}
		}
	}
	if allowed, _ := publish(up).try("wrong password"); allowed {
		s.t.Error("NATS accepts a wrong password")
	}
	return []accessRow{publish(up), subscribe(down), subscribe(down + ".reply"), row("signed probe on the user's own link", func(nc *nats.Conn, user string) error {
		const probe = 3
		signature, wait := hmac.New(sha256.New, []byte(links[user].SigningKey)), 200*time.Millisecond
		signature.Write([]byte{probe})
		if user == "dr" {
			wait = time.Minute
		}
		_, err := nc.Request(prefix(user)+".up", signature.Sum(nil), wait)
		return err
	})}
}
