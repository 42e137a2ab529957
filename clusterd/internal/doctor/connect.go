package doctor

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"syscall"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sync/errgroup"

	"lockstep/protocol"
	"lockstep/protocol/client"
	"lockstep/protocol/properties"
)

const (
	connectTimeout = 4 * time.Second
	expiryWarning  = 14 * 24 * time.Hour
	// metadataVersion is the last one that reports the caller's rights on the cluster.
	metadataVersion = 10
)

// broker is the result of connecting to one address of the source.
type broker struct {
	address  string
	loopback bool
	chain    []*x509.Certificate
	conn     *client.Conn
	metadata *kmsg.MetadataResponse
	failure  *Finding
}

// connectAll closes its connections when ctx ends.
func (m Mirror) connectAll(ctx context.Context, addresses []string, kind check, remedy string) []broker {
	brokers := make([]broker, len(addresses))
	var group errgroup.Group
	group.SetLimit(16)
	for i, address := range addresses {
		group.Go(func() error {
			b := &brokers[i]
			b.address = address
			if b.failure = m.connect(ctx, b, kind, remedy); b.conn != nil {
				context.AfterFunc(ctx, func() { _ = b.conn.Close() })
			}
			return nil
		})
	}
	_ = group.Wait() // failures are findings
	return brokers
}

// connect takes TCP, TLS and the login one at a time, to tell which of them fails.
func (m Mirror) connect(ctx context.Context, b *broker, kind check, remedy string) *Finding {
	ctx, cancel := context.WithTimeout(ctx, connectTimeout)
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", b.address)
	if err != nil {
		return new(kind.problem(Fail, err.Error(), remedy))
	}
	b.loopback = socket.RemoteAddr().(*net.TCPAddr).IP.IsLoopback()
	if socket, err = m.Config.Security.Secure(ctx, socket, b.address); err != nil {
		return new(checkTLS.problem(Fail, fmt.Sprintf("%s: %v", b.address, err),
			orConnectionLimit(err, "the listener must use TLS, with a current certificate for this host from a CA in the mirror's ssl.truststore.location")))
	}
	if secured, ok := socket.(*tls.Conn); ok {
		b.chain = secured.ConnectionState().PeerCertificates
	}
	_ = socket.Close()
	if b.conn, err = client.Dial(ctx, b.address, client.Options{ClientID: m.Config.ClientID, Security: m.Config.Security}); err == nil {
		b.metadata, err = describe(ctx, b.conn, nil)
	}
	if _, refused := errors.AsType[*properties.Refused](err); refused {
		return new(checkLogin.problem(Fail, err.Error(), "correct the mirror's password file, or set the password at the source with clusterctl users set"))
	}
	if err != nil {
		return new(checkLogin.problem(Fail, err.Error(),
			orConnectionLimit(err, "check that the mirror's security.protocol, client certificate and secrets match this listener")))
	}
	if id := b.metadata.ClusterID; id != nil && *id != m.Config.SourceCluster {
		return new(kind.problem(Fail, fmt.Sprintf("%s leads to cluster %s, not to %s", b.address, *id, m.Config.SourceCluster), remedy))
	}
	return nil
}

// orConnectionLimit extends a remedy, because a source at its connection limit closes the socket just as it does
// for the wrong protocol.
func orConnectionLimit(err error, remedy string) string {
	if errors.Is(err, io.EOF) || errors.Is(err, syscall.ECONNRESET) || errors.Is(err, syscall.EPIPE) {
		return "the source closed the connection: look for a connection limit in its log; otherwise " + remedy
	}
	return remedy
}

func describe(ctx context.Context, conn *client.Conn, topics []string) (md *kmsg.MetadataResponse, err error) {
	if len(topics) == 0 {
		return describePage(ctx, conn, nil)
	}
	var all []kmsg.MetadataResponseTopic
	for page := range slices.Chunk(topics, protocol.TopicsPerRequest) {
		if md, err = describePage(ctx, conn, page); err != nil {
			return nil, err
		}
		all = append(all, md.Topics...)
	}
	md.Topics = all
	return md, nil
}

func describePage(ctx context.Context, conn *client.Conn, topics []string) (_ *kmsg.MetadataResponse, err error) {
	req := &kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{}, IncludeClusterAuthorizedOperations: true, IncludeTopicAuthorizedOperations: true}
	for _, topic := range topics {
		req.Topics = append(req.Topics, kmsg.MetadataRequestTopic{Topic: &topic})
	}
	if req.Version, err = conn.Pick(req.Key(), metadataVersion); err != nil {
		return nil, err
	}
	return ask[*kmsg.MetadataResponse](ctx, conn, req)
}

func ask[R kmsg.Response](ctx context.Context, conn *client.Conn, req kmsg.Request) (none R, err error) {
	resp, err := conn.Do(ctx, req)
	if err != nil {
		return none, err
	}
	return resp.(R), nil
}

func (m Mirror) advertised(ctx context.Context, seed broker) (findings []Finding) {
	var addresses []string
	for _, b := range seed.metadata.Brokers {
		addresses = append(addresses, net.JoinHostPort(b.Host, strconv.Itoa(int(b.Port))))
	}
	const remedy = "at the source, set --advertise (advertised.listeners) to an address that this site can reach, and open the port of every broker"
	for _, b := range m.connectAll(ctx, addresses, checkAdvertised, remedy) {
		if b.failure != nil {
			b.failure.Detail = fmt.Sprintf("the source advertises %s: %s", b.address, b.failure.Detail)
			b.failure.Check, b.failure.Remedy = string(checkAdvertised), remedy
			findings = append(findings, *b.failure)
		}
	}
	if len(findings) == 0 {
		return []Finding{checkAdvertised.ok("reached %s", strings.Join(addresses, ", "))}
	}
	return findings
}

func encryption(b broker, now time.Time) Finding {
	if len(b.chain) == 0 && b.loopback {
		return checkTLS.ok("not used on loopback")
	}
	if len(b.chain) == 0 {
		return checkTLS.problem(Warn, "records cross the network unencrypted", "give the source a SASL_SSL listener, and set security.protocol=SASL_SSL in the mirror")
	}
	expires := b.chain[0].NotAfter
	for _, certificate := range b.chain {
		if certificate.NotAfter.Before(expires) {
			expires = certificate.NotAfter
		}
	}
	detail := "the source's certificate is valid until " + expires.UTC().Format(time.RFC3339)
	if expires.Sub(now) < expiryWarning {
		return checkTLS.problem(Warn, detail, "replace the file in the source's ssl.keystore.location; clusterd reloads it without a restart")
	}
	return checkTLS.ok("%s", detail)
}
