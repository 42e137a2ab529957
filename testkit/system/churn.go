package system

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"time"

	"golang.org/x/sync/errgroup"

	"lockstep/clusterd/process"
	"lockstep/protocol/admin"
	"lockstep/testkit/binaries"
	dc "lockstep/testkit/datacenter"
)

type churn struct {
	For      time.Duration `default:"1h" help:"Length of the run. Slopes are taken over its second half."`
	Every    time.Duration `default:"30s" help:"Interval between samples."`
	Pace     time.Duration `default:"3s" help:"Interval between rounds. Each round uses a new topic, group, transactional id and client id."`
	Profiles string        `placeholder:"DIR" help:"Save each node's heap profile there, at half time and at the end."`
}

const (
	// churnRetention is the value of every retention and expiry setting. Group offsets cannot be kept for less.
	churnRetention = time.Minute
	// minSamples is the number of samples below which a slope says nothing.
	minSamples = 8
)

// churnSite is a three-node site with an etcd of its own.
type churnSite struct {
	*dc.Datacenter
	etcd    string
	samples []sample // of the second half
}

// Run fails if a measure of either site keeps growing. A round or a sample that fails is only logged, so that a busy
// machine does not end a long run.
func (c *churn) Run() error {
	if c.Pace <= 0 || c.Every <= 0 || c.For/2 < minSamples*c.Every {
		return fmt.Errorf("--for %s, --every %s, --pace %s: all must be positive, and --for at least %d times --every", c.For, c.Every, c.Pace, 2*minSamples)
	}
	if c.Profiles != "" {
		if err := os.MkdirAll(c.Profiles, 0o700); err != nil {
			return fmt.Errorf("--profiles: %w", err)
		}
	}
	return dc.Do("churn", func(j *dc.Job) {
		east, west := startChurnSite(j, "east"), startChurnSite(j, "west")
		west.CreateMirror(j, "dr", east.Datacenter, "lockstep.deleted.topic.retention.ms", milliseconds(churnRetention))
		east.CreateTopic(j, steadyTopic, 3)
		if _, err := west.Admin.StartTopics(j.Context(), "dr", []string{steadyTopic, churnPrefix + ".*"}, nil, admin.Sync); err != nil {
			j.Fatalf("start mirroring: %v", err)
		}
		west.AwaitSync(j, "dr", steadyTopic)

		load := startChurnLoad(j, east.Datacenter, c.Pace)
		sites, began := []*churnSite{east, west}, time.Now()
		c.watch(j, load, sites, began, c.For/2)
		c.saveProfiles(j, sites, "half")
		east.samples, west.samples = nil, nil
		before := load.completed.Load()
		c.watch(j, load, sites, began, c.For)
		c.saveProfiles(j, sites, "end")

		rounds, planned := load.completed.Load()-before, int64(c.For/2/c.Pace)
		j.Logf("second half: %d of %d planned rounds completed", rounds, planned)
		if rounds < planned/2 {
			j.Errorf("too few rounds completed for a verdict: see the errors above, or raise --pace on a busy machine")
		}
		for _, site := range sites {
			judgeSlopes(j, site.Cluster, site.samples)
		}
		west.AwaitSync(j, "dr", steadyTopic)
	})
}

func milliseconds(d time.Duration) string { return strconv.FormatInt(d.Milliseconds(), 10) }

func startChurnSite(j *dc.Job, name string) *churnSite {
	etcd, err := binaries.StartEtcd(binaries.EtcdOptions{Dir: j.TempDir(), Members: 1, Flags: []string{"--auto-compaction-retention", churnRetention.String()}})
	dc.Must(j, err)
	j.Cleanup(etcd.Close)
	// The long lease keeps a starved node from being fenced.
	args := []string{"--pprof", "--node-lease", "30s", "--segment-bytes", "1048576",
		"--set", fmt.Sprint("offsets.retention.minutes=", churnRetention.Minutes()), "--set", "group.initial.rebalance.delay.ms=0"}
	for _, setting := range []string{"log.retention.ms", "transactional.id.expiration.ms", "producer.id.expiration.ms",
		"lockstep.ledger.retention.ms", "lockstep.audit.retention.ms"} {
		args = append(args, "--set", setting+"="+milliseconds(churnRetention))
	}
	for _, setting := range []string{"log.roll.ms", "log.retention.check.interval.ms", "offsets.retention.check.interval.ms",
		"producer.id.expiration.check.interval.ms"} {
		args = append(args, "--set", setting+"="+milliseconds(churnRetention/4))
	}
	site := dc.StartNodes(j, process.Spec{Cluster: name, Args: args}, dc.NodeOptions{Etcd: etcd.Endpoints()})
	return &churnSite{Datacenter: site, etcd: etcd.Endpoints()[0]}
}

// watch samples the sites until the run is as old as until.
func (c *churn) watch(j *dc.Job, load *churnLoad, sites []*churnSite, began time.Time, until time.Duration) {
	for time.Since(began) < until {
		dc.Sleep(j.Context(), c.Every-time.Since(began)%c.Every)
		j.Logf("%s of %s: %d rounds completed, %d failed", time.Since(began).Round(time.Second), c.For, load.completed.Load(), load.failed.Load())
		for _, site := range sites {
			for _, n := range site.Nodes {
				if !n.Running() {
					j.Fatalf("node %d of %s has exited", n.ID, site.Cluster)
				}
			}
			s, err := site.sample(j.Context())
			if err != nil {
				j.Logf("  %s: no sample: %v", site.Cluster, err)
				continue
			}
			site.samples = append(site.samples, s)
			j.Logf("  %s: %s", site.Cluster, s)
		}
	}
}

func (c *churn) saveProfiles(j *dc.Job, sites []*churnSite, moment string) {
	if c.Profiles == "" {
		return
	}
	saving, ctx := errgroup.WithContext(j.Context())
	for _, site := range sites {
		for _, n := range site.Nodes {
			saving.Go(func() error { return c.saveProfile(ctx, n, moment) })
		}
	}
	if err := saving.Wait(); err != nil {
		j.Logf("heap profiles are incomplete: %v", err)
	}
}

func (c *churn) saveProfile(ctx context.Context, n *dc.Node, moment string) error {
	profile, err := download(ctx, "http://"+n.HTTP+"/debug/pprof/heap?gc=1")
	if err != nil {
		return err
	}
	return os.WriteFile(filepath.Join(c.Profiles, fmt.Sprintf("%s-%d-%s.pprof", n.Cluster, n.ID, moment)), []byte(profile), 0o600)
}
