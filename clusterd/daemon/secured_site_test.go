package daemon

import (
	"crypto/x509/pkix"
	"io"
	"net/http"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/clusterd/config"
	"lockstep/protocol/admin"
	"lockstep/protocol/properties"
	"lockstep/testkit/authority"
	"lockstep/testkit/testenv"
)

const anonymous = "ANONYMOUS"

// securedSite has an authorizer, the super user root, and SCRAM users whose password is their name and "-secret".
type securedSite struct {
	*process
	ca      *authority.Authority
	clients map[string]*admin.Client
}

func startSecured(t *testing.T, change func(*config.Config)) *securedSite {
	ca := authority.New(t, "ca")
	server, c := ca.Issue(pkix.Name{CommonName: "server"}, nil), testConfig(t)
	c.Brokers, c.KafkaListen, c.HTTPListen = 1, []string{"SSL://127.0.0.1:0", "SASL_SSL://127.0.0.1:0"}, "SASL_SSL://127.0.0.1:0"
	c.Set = map[string]string{
		access.AuthorizerClass: access.StandardAuthorizer, access.SuperUsers: "User:root;User:CN=root",
		"ssl.keystore.location": ca.File("server.pem", server.Chain, server.Key), "ssl.truststore.certificates": ca.PEM,
		"sasl.enabled.mechanisms": "PLAIN,SCRAM-SHA-256", "connection.failed.authentication.delay.ms": "0",
		"listener.name.SASL_SSL.plain.sasl.jaas.config": `org.apache.kafka.common.security.plain.PlainLoginModule required user_root="root-secret";`,
	}
	change(&c)
	return &securedSite{process: start(t, c), ca: ca, clients: map[string]*admin.Client{}}
}

// startNorth starts an open site of one broker, which a secured one can mirror.
func startNorth(t *testing.T) *process {
	c := testConfig(t)
	c.ClusterID, c.Brokers = "north", 1
	return start(t, c)
}

// login returns the client properties of a user.
func (s *securedSite) login(user string) map[string]string {
	kv := map[string]string{"bootstrap.servers": s.ready["kafka"], "security.protocol": "SSL", "ssl.truststore.certificates": s.ca.PEM}
	if user != anonymous {
		kv["bootstrap.servers"], kv["security.protocol"] = s.ready["kafka.SASL_SSL"], "SASL_SSL"
		kv["sasl.mechanism"], kv["sasl.username"], kv["sasl.password"] = "SCRAM-SHA-256", user, user+"-secret"
	}
	if user == "root" {
		kv["sasl.mechanism"] = "PLAIN"
	}
	return kv
}

func (s *securedSite) connect(kv map[string]string) *admin.Client {
	options, err := properties.Kgo(kv)
	testenv.Must(s.t, err)
	client, err := admin.New([]string{kv["bootstrap.servers"]}, options...)
	testenv.Must(s.t, err)
	s.t.Cleanup(client.Close)
	return client
}

func (s *securedSite) as(user string) *admin.Client {
	if s.clients[user] == nil {
		s.clients[user] = s.connect(s.login(user))
	}
	return s.clients[user]
}

// grant creates a user with rights such as "READ TOPIC orders".
func (s *securedSite) grant(user string, rights ...string) {
	s.t.Helper()
	root := s.as("root").Kafka
	altered, err := kadm.NewClient(root).AlterUserSCRAMs(s.t.Context(), nil, []kadm.UpsertSCRAM{{User: user, Mechanism: kadm.ScramSha256, Iterations: 4096, Password: user + "-secret"}})
	testenv.Must(s.t, err)
	testenv.Must(s.t, altered.Error())
	kinds := map[string]access.ResourceType{"TOPIC": access.Topic, "GROUP": access.Group, "CLUSTER": access.Cluster, "MIRROR": access.ClusterMirror}
	req := kmsg.NewPtrCreateACLsRequest()
	for _, right := range rights {
		words := append(strings.Fields(right), access.ClusterName)
		op, err := kmsg.ParseACLOperation(words[0])
		testenv.Must(s.t, err)
		req.Creations = append(req.Creations, kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceType(kinds[words[1]]), ResourceName: words[2],
			ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral, Principal: "User:" + user, Host: "*", Operation: op, PermissionType: kmsg.ACLPermissionTypeAllow})
	}
	resp, err := req.RequestWith(s.t.Context(), root)
	testenv.Must(s.t, err)
	for i, result := range resp.Results {
		if result.ErrorCode != 0 {
			s.t.Fatalf("grant %s: error %d", rights[i], result.ErrorCode)
		}
	}
}

// https requests a route such as "GET /livez".
func (s *securedSite) https(login map[string]string, route, origin string) (int, string) {
	s.t.Helper()
	method, path, _ := strings.Cut(route, " ")
	req, err := http.NewRequestWithContext(s.t.Context(), method, "https://"+s.ready["http"]+path, nil)
	testenv.Must(s.t, err)
	if origin != "" {
		req.Header.Set("Origin", origin)
	}
	return s.send(login, req)
}

func (s *securedSite) send(login map[string]string, req *http.Request) (int, string) {
	s.t.Helper()
	security, err := properties.ReadSecurity(login, nil)
	testenv.Must(s.t, err)
	resp, err := security.Do(req)
	testenv.Must(s.t, err)
	body, err := io.ReadAll(resp.Body)
	testenv.Must(s.t, err)
	testenv.Must(s.t, resp.Body.Close())
	return resp.StatusCode, string(body)
}
