package bus

import (
	"cmp"
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"net"
	"strings"

	"github.com/nats-io/nats.go"

	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

var (
	// ErrNoNATS means that the source has no NATS to connect to, as with Apache Kafka.
	ErrNoNATS = errors.New("the source advertises no NATS server")
	// ErrNoGrant means that the source did not issue credentials.
	ErrNoGrant = errors.New("cannot get NATS credentials from the source")
)

// route is everything needed to connect to a source's NATS. A link is replaced when its route changes.
type route struct {
	channel     // id and key are empty on an unsigned link
	server      properties.NATS
	certificate string // of an embedded server
}

func (r route) signed() bool { return r.id != "" }

// resolve finds a mirror's route, and asks the source for credentials if it requires them.
func (b *Bus) resolve(ctx context.Context, name core.MirrorName, source facts.Source, renew string) (r route, err error) {
	if r.server, err = properties.ReadNATS(source.Config, b.options.Secrets); err != nil {
		return route{}, err
	}
	advertised := source.NATSURL
	if advertised == "" && source.Grants {
		ctx, cancel := b.env.WithTimeout(ctx, attemptTimeout)
		defer cancel()
		req := &messages.OpenMirrorLinkRequest{ClusterId: string(b.options.Cluster), MirrorName: string(name), LinkId: renew, NodeId: int32(b.options.Node)}
		answer, err := checked(ctx, b.options.Ask, source.Config, req)
		if err != nil {
			return route{}, fmt.Errorf("%w: %w", ErrNoGrant, err)
		}
		resp := answer.(*messages.OpenMirrorLinkResponse)
		if resp.ErrorCode != 0 {
			return route{}, fmt.Errorf("%w: %s", ErrNoGrant, cmp.Or(text(resp.ErrorMessage), perr.Code(resp.ErrorCode).Name()))
		}
		if _, err := token(core.ClusterID(resp.LinkId)); err != nil {
			return route{}, fmt.Errorf("%w: invalid link id %.80q", ErrNoGrant, resp.LinkId)
		}
		advertised, r.id, r.key, r.certificate = resp.Url, resp.LinkId, resp.SigningKey, string(resp.Certificate)
		if r.certificate != "" {
			r.server = properties.NATS{URL: properties.RedactURL(r.server.URL), User: resp.LinkId, Password: resp.Password}
		}
	}
	if r.server.URL = cmp.Or(r.server.URL, replaceWildcard(advertised, source.Broker)); r.server.URL == "" {
		return route{}, ErrNoNATS
	}
	r.source, err = token(source.Cluster)
	return r, err
}

// replaceWildcard corrects the URL of an older source, which advertises its listen address even if that is 0.0.0.0.
func replaceWildcard(url, broker string) string {
	host, port, err := net.SplitHostPort(strings.TrimPrefix(url, "nats://"))
	if err != nil || !net.ParseIP(host).IsUnspecified() {
		return url
	}
	if host, _, err = net.SplitHostPort(broker); err != nil {
		return url
	}
	return "nats://" + net.JoinHostPort(host, port)
}

// loginOptions read their files again at every connect, so that the files can be replaced.
func loginOptions(n properties.NATS) (options []nats.Option) {
	if n.User != "" {
		options = append(options, nats.UserInfo(n.User, n.Password))
	} else if n.Password != "" {
		options = append(options, nats.Token(n.Password))
	}
	if n.CAFile != "" || n.CertFile != "" {
		options = append(options, nats.ClientTLSConfig(func() (tls.Certificate, error) {
			c, err := n.Certificates()
			if len(c.Own) == 0 {
				return tls.Certificate{}, err
			}
			return c.Own[0], err
		}, func() (*x509.CertPool, error) {
			c, err := n.Certificates()
			return c.ClientConfig().RootCAs, err
		}))
	}
	if n.CredsFile != "" {
		options = append(options, nats.UserCredentials(n.CredsFile))
	}
	return options
}

func (l *link) publishFloors(broker core.ReplicaID, payload []byte) {
	if r := &l.route; r.signed() {
		l.publish(r.upSubject(), r.sign(kindFloors, payload))
	} else {
		l.publish(floorsSubject(r.source, broker), payload)
	}
}

func (l *link) listenForEvidence(self core.ClusterID, handle func(payload []byte)) error {
	if !l.route.signed() {
		return l.listen(evidenceSubject(l.route.source, string(self)), func(m Message) { handle(m.Data) })
	}
	return l.listen(l.route.downSubject(), func(m Message) {
		if payload, ok := l.route.verify(kindEvidence, m.Data); ok {
			handle(payload)
		} else {
			l.count.denied.Add(1)
		}
	})
}
