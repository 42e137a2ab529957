package bus

import (
	"crypto/tls"
	"crypto/x509/pkix"
	"net"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/nats-io/jwt/v2"
	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nkeys"

	"lockstep/actors/bus/facts"
	"lockstep/protocol/properties"
	"lockstep/testkit/authority"
	"lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

func externalServer(t *testing.T, configure func(*server.Options)) *server.Server {
	o := &server.Options{Host: "127.0.0.1", Port: server.RANDOM_PORT, NoSigs: true}
	if configure != nil {
		configure(o)
	}
	s, err := server.NewServer(o)
	testenv.Must(t, err)
	s.Start()
	t.Cleanup(s.Shutdown)
	if !s.ReadyForConnections(10 * time.Second) {
		t.Fatal("the NATS server did not start")
	}
	return s
}

func TestLinkIsUpOnlyWhileTheSourceResponds(t *testing.T) {
	t.Parallel()
	w, url := newWorld(t), externalServer(t, nil).ClientURL()
	dst := w.openWith(Options{Cluster: "dst", URL: url})
	dst.Source("dr", "src", url)
	dst.PublishFloor(id(1), floorAt(1, 100))
	awaitDown(t, dst, "cluster src is not connected")
	src := w.openWith(Options{Cluster: "src", URL: url})
	w.await("the floor", func() bool { return w.newest[id(1)].Floor == 100 })
	src.Close()
	awaitDown(t, dst, "cluster src is not connected")
}

func TestWildcardOfAnOlderSourceMeansItsKafkaHost(t *testing.T) {
	w := newWorld(t)
	src, dst := w.pair(time.Hour)
	wildcard := strings.Replace(src.URL(), "127.0.0.1", "[::]", 1)
	if status := dst.CheckLink(t.Context(), facts.Source{Cluster: "src", Broker: "127.0.0.1:9092", NATSURL: wildcard}); status.Err != nil || status.URL != src.URL() {
		t.Errorf("got %+v, want a link to %s", status, src.URL())
	}
}

type authFunc func(server.ClientAuthentication) bool

func (f authFunc) Check(c server.ClientAuthentication) bool { return f(c) }

func TestLinkRecoversFromErrorsThatStopTheClient(t *testing.T) {
	testenv.Waits(t)
	t.Parallel()
	var logins atomic.Int32
	var mayLogIn atomic.Bool
	var admitted sync.Map
	shared := externalServer(t, func(o *server.Options) {
		o.CustomClientAuthentication = authFunc(func(c server.ClientAuthentication) bool {
			if logins.Add(1); !mayLogIn.Load() {
				return false
			}
			// The first connection of each site may not subscribe.
			if _, again := admitted.LoadOrStore(c.GetOpts().Name, true); !again {
				c.RegisterUser(&server.User{Permissions: &server.Permissions{Subscribe: &server.SubjectPermission{Deny: []string{">"}}}})
			}
			return true
		})
	})
	p := newSecuredPair(t, Options{URL: shared.ClientURL()}, nil)
	eventually.True(t, "repeated failed logins", func() bool { return logins.Load() >= 10 })
	awaitDown(t, p.dst, "authorization")
	mayLogIn.Store(true)
	p.carries(1)

	// The server answers an overlong subject with an error, and the client closes for good.
	nc := p.src.Load().inlet.link.conn.(*natsConn).conn.Load()
	testenv.Must(t, nc.Publish(strings.Repeat("x", 8192), nil))
	eventually.True(t, "the client has given up", nc.IsClosed)
	p.carries(2)
}

func TestExternalServerWithClientCertificatesAndACredsFile(t *testing.T) {
	t.Parallel()
	key := func(pair nkeys.KeyPair, err error) (nkeys.KeyPair, string) {
		testenv.Must(t, err)
		public, err := pair.PublicKey()
		testenv.Must(t, err)
		return pair, public
	}
	operator, operatorID := key(nkeys.CreateOperator())
	account, accountID := key(nkeys.CreateAccount())
	user, userID := key(nkeys.CreateUser())
	accountJWT, err := jwt.NewAccountClaims(accountID).Encode(operator)
	testenv.Must(t, err)
	claims := jwt.NewUserClaims(userID)
	claims.Pub.Allow.Add("lockstep.v1.>") // as docs/network.md states
	claims.Sub.Allow.Add("lockstep.v1.>")
	userJWT, err := claims.Encode(account)
	testenv.Must(t, err)
	seed, err := user.Seed()
	testenv.Must(t, err)
	creds, err := jwt.FormatUserConfig(userJWT, seed)
	testenv.Must(t, err)

	ca := authority.New(t, "nats")
	issued := ca.Issue(pkix.Name{CommonName: "site"}, nil)
	shared := externalServer(t, func(o *server.Options) {
		o.TrustedKeys, o.AccountResolver = []string{operatorID}, &server.MemAccResolver{}
		testenv.Must(t, o.AccountResolver.Store(accountID, accountJWT))
		o.TLSConfig = &tls.Config{Certificates: []tls.Certificate{issued.Pair(t)}, ClientCAs: ca.Pool(), ClientAuth: tls.RequireAndVerifyClientCert}
	})
	login := properties.NATS{CAFile: ca.File("ca", ca.PEM), CertFile: ca.File("cert", issued.Chain), KeyFile: ca.File("key", issued.Key), CredsFile: ca.File("creds", string(creds))}
	p := newSecuredPair(t, Options{URL: shared.ClientURL(), Login: login}, map[string]string{
		"lockstep.nats.url": shared.ClientURL(), "lockstep.nats.ca.file": ca.File("mirror-ca", authority.New(t, "other").PEM),
		"lockstep.nats.cert.file": login.CertFile, "lockstep.nats.key.file": login.KeyFile, "lockstep.nats.creds.file": login.CredsFile})
	awaitDown(t, p.dst, "unknown authority")
	ca.File("mirror-ca", ca.PEM)
	p.carries(1)
}

func TestExternalServerWithAReplacedPassword(t *testing.T) {
	t.Parallel()
	address := externalServer(t, func(o *server.Options) { o.Username, o.Password = "site", "new" }).Addr().(*net.TCPAddr).String()
	files := authority.New(t, "files")
	p := newSecuredPair(t, Options{URL: "nats://site:new@" + address, Advertise: address}, map[string]string{
		"lockstep.nats.url": address, "lockstep.nats.user": "site", "lockstep.nats.password": "${file:" + files.File("nats", "password=old") + ":password}"})
	awaitDown(t, p.dst, "authorization")
	files.File("nats", "password=new")
	p.carries(1)
}
