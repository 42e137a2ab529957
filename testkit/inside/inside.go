// Package inside runs a whole clusterd in the test's process. It is apart from datacenter, so that the tests that start
// real processes do not link the daemon.
package inside

import (
	"bufio"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"sync"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/actors/broker"
	"lockstep/clusterd/config"
	"lockstep/clusterd/daemon"
	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
)

const anyPort = "127.0.0.1:0"

// Site is a clusterd in this process. It cannot be killed or frozen; the rest of the harness works on it.
type Site struct {
	*datacenter.Datacenter
	Inner    *broker.Cluster // lets a test hold a broker back, with HoldImage
	ShutDown func() error    // returns the error with which the site ended
}

// Start runs a site until the end of the test.
func Start(t datacenter.T, cluster string, brokers int, set map[string]string) *Site {
	t.Helper()
	dir := filepath.Join(t.TempDir(), cluster)
	conf := config.Config{ClusterID: cluster, DataDir: []string{dir}, Brokers: config.Count(brokers), KafkaListen: []string{anyPort}, NATSListen: anyPort,
		HTTPListen: anyPort, Durability: "fsync", SegmentBytes: 4 << 20, Set: set}
	datacenter.Must(t, conf.Check())
	d := &Site{Datacenter: &datacenter.Datacenter{}}
	machine := daemon.Machine{Opened: func(c *broker.Cluster) { d.Inner = c }}
	ctx, stop := context.WithCancel(context.Background())
	ended := make(chan error, 1)
	r, w := io.Pipe()
	go func() {
		err := daemon.RunOn(ctx, machine, conf, slog.New(slog.DiscardHandler), w)
		w.CloseWithError(fmt.Errorf("%s ended: %w", cluster, err))
		ended <- err
	}()
	d.ShutDown = sync.OnceValue(func() error {
		if d.Admin != nil {
			d.Admin.Close()
		}
		stop()
		return <-ended
	})
	t.Cleanup(func() { _ = d.ShutDown() })
	if _, err := bufio.NewReader(r).ReadString('\n'); err != nil {
		t.Fatal(err)
	}
	go func() { _, _ = io.Copy(io.Discard, r) }()
	var at process.Addresses
	raw, err := os.ReadFile(filepath.Join(dir, "run.json"))
	if err == nil {
		err = json.Unmarshal(raw, &at)
	}
	datacenter.Must(t, err)
	d.Process = &process.Process{Cluster: cluster, Dir: dir, Brokers: brokers, Addresses: at}
	if d.Admin, err = admin.New(d.Bootstrap(), kgo.Dialer(d.Dial)); err != nil {
		t.Fatal(err)
	}
	return d
}
