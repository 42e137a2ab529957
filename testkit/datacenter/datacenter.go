// Package datacenter runs real clusterd processes for tests and for testkit's long proofs: started, killed,
// frozen and restarted, written to, read from and asked as their users do it. A failure ends the test. Nothing
// here waits by the clock: every wait is for something that an operator or a client can see.
package datacenter

import (
	"context"
	"fmt"
	"net/http"
	"path/filepath"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/binaries"
	"lockstep/testkit/testenv"
)

// Patience bounds every wait. It is long because the machine that runs the tests may be busy; nothing
// ever waits it out but a failing test.
const Patience = 100 * time.Second

// Datacenter is a site with its admin client: one clusterd process, or several Nodes.
type Datacenter struct {
	*process.Process
	Admin *admin.Client
	past  map[string]string // from an address it tells clients to the one that is really there
	pid   atomic.Int64      // of the newest process

	Nodes []*Node // by id, from 1; nil for a single-process site
	Lanes []*Lane // of a site behind wires
	site  *site

	distance *Distance // of a site that runs at one of its places
}

// Products are the binaries, built once per process. It skips a test that testenv.Processes leaves out.
func Products(t T) binaries.Paths {
	t.Helper()
	if test, ok := t.(*testing.T); ok {
		testenv.Processes(test)
	}
	bin, err := binaries.Build()
	Must(t, err)
	return bin
}

// Start runs a new cluster in its own directory until the end of the test.
func Start(t T, s process.Spec) *Datacenter { t.Helper(); return new(Datacenter).start(t, s) }

func withDefaults(t T, s process.Spec) process.Spec {
	t.Helper()
	if s.Binary == "" {
		s.Binary = Products(t).Clusterd
	}
	if s.Dir == "" {
		s.Dir = filepath.Join(t.TempDir(), s.Cluster)
	}
	return s
}

func (d *Datacenter) start(t T, s process.Spec) *Datacenter {
	t.Helper()
	s = withDefaults(t, s)
	s.Args = append([]string{"--segment-bytes", "4194304"}, s.Args...)
	d.run(t, s)
	cl, err := admin.New(d.Bootstrap(), kgo.Dialer(d.Dial))
	Must(t, err)
	d.Admin = cl
	t.Cleanup(func() {
		d.Admin.Close()
		d.Kill()
		if t.Failed() {
			t.Logf("log of %s ends with:\n%s", d.Cluster, d.Log())
		}
	})
	return d
}

func (d *Datacenter) run(t T, s process.Spec) {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), Patience)
	defer cancel()
	p, err := process.Start(ctx, s)
	Must(t, err)
	d.Process = p
	d.pid.Store(int64(p.PID))
}

// Restart starts the same data again, on the same ports, after a Kill or a Stop.
func (d *Datacenter) Restart(t T) {
	t.Helper()
	if d.Nodes != nil {
		d.startNodes(t)
		return
	}
	d.run(t, d.Spec)
}

// Freeze is SIGSTOP: the process is there and says nothing.
func (d *Datacenter) Freeze(t T) {
	t.Helper()
	if err := d.Pause(); err != nil {
		t.Fatalf("pause %s: %v", d.Cluster, err)
	}
}

// Thaw ends a Freeze.
func (d *Datacenter) Thaw(t T) {
	t.Helper()
	if err := d.Resume(); err != nil {
		t.Fatalf("resume %s: %v", d.Cluster, err)
	}
}

// StopBroker is what clusterctl brokers stop asks for.
func (d *Datacenter) StopBroker(t T, id int32) { t.Helper(); d.changeBroker(t, id, "stop") }

// StartBroker is what clusterctl brokers start asks for.
func (d *Datacenter) StartBroker(t T, id int32) { t.Helper(); d.changeBroker(t, id, "start") }

func (d *Datacenter) changeBroker(t T, id int32, verb string) {
	t.Helper()
	if code, body := d.request(t, http.MethodPost, fmt.Sprintf("/v1/brokers/%d/%s", id, verb)); code >= 300 {
		t.Fatalf("%s broker %d of %s: status %d: %s", verb, id, d.Cluster, code, body)
	}
}
