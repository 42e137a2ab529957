package clients

import (
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
)

const (
	sharedName   = "kafka.test"
	siteBrokers  = 3
	pollInterval = 200 * time.Millisecond
)

// sitePair is two sites with a service listener, and the SYNC mirror dr between them.
type sitePair struct {
	FollowOptions
	job             *datacenter.Job
	active, standby *datacenter.Datacenter
	bootstrap       string
	clientPrefix    []string // goes before the command line of a client
}

func startPair(job *datacenter.Job, o FollowOptions, topics []string) *sitePair {
	p := &sitePair{FollowOptions: o, job: job}
	args := []string{"--failover-mirror", "dr", "--service-listener", "APPS", "--set", "listener.security.protocol.map=APPS:PLAINTEXT"}
	if o.Witness {
		args = append(args, "--witness-etcd", datacenter.StartEtcd(job, 1).Endpoints()[0])
	}
	port := datacenter.Ports(job, 2*siteBrokers)
	east, west := fmt.Sprint("127.0.0.1:", port), fmt.Sprint("127.0.0.1:", port+siteBrokers)
	p.bootstrap = west + "," + east
	if o.SharedNames {
		west, p.bootstrap = fmt.Sprint("127.0.0.2:", port), fmt.Sprint(sharedName, ":", port)
		args = append(args, "--advertise", "APPS://"+sharedName)
		p.resolveSharedName("127.0.0.1", "127.0.0.2")
	}
	start := func(name, address string) *datacenter.Datacenter {
		return datacenter.Start(job, process.Spec{Cluster: name, Brokers: siteBrokers, Args: slices.Concat(args, []string{"--kafka-listen", "APPS://" + address})})
	}
	p.active, p.standby = start("east", east), start("west", west)
	p.standby.CreateMirror(job, "dr", p.active)
	if o.Witness {
		p.active.CreateMirror(job, "dr", p.standby)
	}
	for _, topic := range topics {
		p.active.CreateTopic(job, topic, siteBrokers)
	}
	p.standby.Mirrors(job, "dr", "--start", "--topics", "app.*", "--sync", "--wait")
	p.settle()
	return p
}

// resolveSharedName gives each client a mount namespace with its own hosts file.
func (p *sitePair) resolveSharedName(addresses ...string) {
	hosts, text := filepath.Join(p.job.TempDir(), "hosts"), "127.0.0.1 localhost\n"
	for _, address := range addresses {
		text += address + " " + sharedName + "\n"
	}
	datacenter.Must(p.job, os.WriteFile(hosts, []byte(text), 0o600))
	// Without RESOLV_MULTI, glibc returns only the first address of a name in that file.
	p.clientPrefix = []string{"unshare", "--map-root-user", "--mount", "sh", "-c", `mount --bind "$0" /etc/hosts && RESOLV_MULTI=on exec "$@"`, hosts}
}

// silence freezes a site. The kernel would still complete new connections for it, so this also fills the accept queues of
// the service listener. Connection attempts then go unanswered, as when the site's network is lost.
func (p *sitePair) silence(site *datacenter.Datacenter) {
	site.Freeze(p.job)
	var filling sync.WaitGroup
	for _, address := range site.BootstrapOf("APPS") {
		filling.Go(func() {
			for {
				conn, err := net.DialTimeout("tcp", address, time.Second)
				if err != nil {
					return
				}
				_ = conn.Close()
			}
		})
	}
	filling.Wait()
}

func (p *sitePair) status(site *datacenter.Datacenter) (status admin.Status) {
	if _, body := site.Get(p.job, "/v1/status"); json.Unmarshal([]byte(body), &status) != nil {
		p.job.Fatalf("status of %s: %s", site.Cluster, body)
	}
	return status
}

func serves(status admin.Status) bool {
	return slices.ContainsFunc(status.ServicePorts, func(port admin.ServicePort) bool { return port.Open })
}

// awaitSwap waits until the standby has become the active site, and returns when its last port opened.
func (p *sitePair) awaitSwap() time.Time {
	var openedMs int64
	datacenter.Eventually(p.job, p.standby.Cluster+" opens its service listener", func() (string, bool) {
		time.Sleep(pollInterval)
		status := p.status(p.standby)
		for _, port := range status.ServicePorts {
			openedMs = max(openedMs, port.SinceMs)
		}
		return fmt.Sprintf("%+v", status), serves(status)
	})
	p.active, p.standby = p.standby, p.active
	return time.UnixMilli(openedMs)
}

// settle waits until the pair is ready for the next move, and the sessions of the members that left the standby have
// expired. No group may have live members at both sites meanwhile.
func (p *sitePair) settle() {
	client := p.standby.Client(p.job)
	defer client.Close()
	datacenter.Eventually(p.job, p.standby.Cluster+" is a SYNC standby without group members", func() (string, bool) {
		time.Sleep(time.Second)
		status := p.status(p.standby)
		if slices.ContainsFunc(status.Problems, func(problem admin.Problem) bool { return problem.Code == "group-at-two-sites" }) {
			p.job.Fatalf("a group has live members at both sites: %+v", status.Problems)
		}
		groups, listErr := kadm.NewClient(client).ListGroups(p.job.Context())
		busy := slices.DeleteFunc(groups.Groups(), func(name string) bool { return groups[name].State == "Empty" })
		automatic, askErr := p.standby.Admin.AutomaticFailover(p.job.Context())
		err := errors.Join(listErr, askErr)
		return fmt.Sprintf("groups with members: %v; %+v; %+v; error: %v", busy, automatic, status, err),
			err == nil && len(busy) == 0 && automatic.Ready == p.Witness && status.Verdict == admin.ProtectionFull && !serves(status) && serves(p.status(p.active))
	})
}
