package pair

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	site "lockstep/testkit/datacenter"
	within "lockstep/testkit/eventually"
	"lockstep/testkit/testenv"
)

// pairedSites pairs two sites on orders.*, with one record in orders. Both have an authorizer, a SCRAM listener and a service listener.
func pairedSites(t *testing.T, witness bool, pairArgs ...string) (east, west loginSite) {
	t.Helper()
	east, west = sitesToPair(t, witness)
	pairSites(t, east, west, pairArgs...)
	return east, west
}

func sitesToPair(t *testing.T, witness bool) (east, west loginSite) {
	t.Helper()
	testenv.Long(t)
	t.Parallel()
	flags := slices.Clone(exportsUsers)
	if witness {
		flags = append(flags, "--witness-etcd", site.StartEtcd(t, 1).Endpoints()[0])
	}
	east = startLoginSite(t, "east", slices.Concat(flags, withServiceListener(site.Ports(t, 1)))...)
	west = startLoginSite(t, "west", slices.Concat(flags, withServiceListener(site.Ports(t, 1)))...)
	east.createTopic(t, "orders", 1)
	return east, west
}

func pairSites(t *testing.T, east, west loginSite, pairArgs ...string) {
	t.Helper()
	config := filepath.Join(t.TempDir(), "mirror.properties")
	noError(t, os.WriteFile(config, []byte("lockstep.failover.timeout.ms=4000\nlockstep.claim.lease.ms=3000\n"), 0o600))
	west.pairWith(t, east.datacenter, 0, append(pairArgs, "--mirror-config", config)...)
	east.writeOrders(t, -1, "first")
}

func plainAndWitnessed(t *testing.T, test func(t *testing.T, witness bool)) {
	t.Parallel()
	t.Run("plain", func(t *testing.T) { test(t, false) })
	t.Run("witness", func(t *testing.T) { test(t, true) })
}

// awaitAt waits for a condition, and shows the status of the sites if it does not come.
func awaitAt(t *testing.T, what string, look func() (string, bool), sites ...loginSite) {
	t.Helper()
	reached := false
	defer func() {
		if !reached {
			logStatus(t, sites...)
		}
	}()
	within.Within(t, 35*time.Second, 150*time.Millisecond, what, look)
	reached = true
}

// awaitHealed waits until both sites say PROTECTED, and only the writer serves applications.
func awaitHealed(t *testing.T, writer, standby loginSite) {
	t.Helper()
	awaitAt(t, "both sites are PROTECTED, and "+writer.Cluster+" writes", func() (string, bool) {
		for s, role := range map[loginSite]string{writer: takesWrites, standby: isStandby} {
			if out, _ := clusterctl(t, "status", "--json", "--http", s.HTTP); !hasAll(out, []string{`"verdict": "PROTECTED"`, role}) {
				return s.Cluster + " is not", false
			}
		}
		return "", true
	}, writer, standby)
}

// loseWriter kills the writer, and returns when the standby serves applications.
func loseWriter(t *testing.T, witness bool, writer, standby loginSite) {
	t.Helper()
	writer.Kill()
	if !witness {
		standby.runMirrors(t, 0, "--failover --mirror dr --wait")
	}
	awaitServing(t, standby)
}

func awaitServing(t *testing.T, s loginSite, others ...loginSite) {
	t.Helper()
	awaitAt(t, s.Cluster+" takes the writes", func() (string, bool) {
		out, _ := clusterctl(t, "status", "--json", "--http", s.HTTP)
		return "", strings.Contains(out, takesWrites)
	}, append(others, s)...)
}

// rejoinWriter makes the former writer the standby. With a witness that takes no command.
func rejoinWriter(t *testing.T, witness bool, writer, standby loginSite) {
	t.Helper()
	if !witness {
		writer.pairAgain(t, standby.datacenter, 0, "--timeout 35s")
	}
	awaitHealed(t, writer, standby)
}

func switchWriter(t *testing.T, witness bool, from, to loginSite) {
	t.Helper()
	to.runMirrors(t, 0, "--switchover --mirror dr --wait")
	rejoinWriter(t, witness, to, from)
}

// awaitNewerClaim waits until what was backed up before is some seconds old.
func awaitNewerClaim(t *testing.T, standby loginSite) {
	t.Helper()
	later := time.Now().Add(3 * time.Second).UnixMilli()
	standby.AwaitTopic(t, "dr", "orders", "a newer claim", func(d site.Described) bool { return d.ClaimTimeMs > later })
}

func (d *datacenter) wantStable(t *testing.T, topic string, want ...string) {
	t.Helper()
	if names := d.topicNames(t); !slices.Contains(names, topic) {
		t.Fatalf("%s lacks %s; it has %q", d.Cluster, topic, names)
	}
	if got := d.stable(t, topic); !slices.Equal(got, slices.Sorted(slices.Values(want))) {
		t.Errorf("%s has %q in %s, want %q", d.Cluster, got, topic, want)
	}
}

func (d *datacenter) writeEach(t *testing.T, topic string, values ...string) {
	t.Helper()
	for _, value := range values {
		d.produceOnceOpen(t, topic, value)
	}
}

// accessRules lists who may write orders, and the quotas.
func (d *datacenter) accessRules(t *testing.T) string {
	t.Helper()
	var got []string
	eventually(t, "ACLs and quotas are described", func() (string, bool) {
		got = nil
		acls, err := d.kadm().DescribeACLs(t.Context(), mayWriteOrders())
		if err != nil {
			return err.Error(), false
		}
		for _, r := range acls {
			for _, acl := range r.Described {
				got = append(got, acl.Principal)
			}
		}
		quotas, err := d.kadm().DescribeClientQuotas(t.Context(), false, nil)
		for _, q := range quotas {
			for _, v := range q.Values {
				got = append(got, fmt.Sprintf("%s=%v", v.Key, v.Value))
			}
		}
		return fmt.Sprint(err), err == nil
	})
	slices.Sort(got)
	return strings.Join(got, " ")
}

func (s loginSite) awaitAccessRules(t *testing.T, want string) {
	t.Helper()
	awaitAt(t, fmt.Sprintf("%s has the ACLs and quotas %q", s.Cluster, want), func() (string, bool) {
		got := s.accessRules(t)
		return got, got == want
	}, s)
}

func logStatus(t *testing.T, sites ...loginSite) {
	t.Helper()
	for _, s := range sites {
		out, _ := clusterctl(t, "status", "--http", s.HTTP)
		t.Logf("status of %s:\n%s", s.Cluster, out)
	}
}

func ordersSetting(t *testing.T, s loginSite, name string) string {
	t.Helper()
	configs, err := s.kadm().DescribeTopicConfigs(t.Context(), "orders")
	noError(t, err)
	for _, c := range configs[0].Configs {
		if c.Key == name {
			return c.MaybeValue()
		}
	}
	return ""
}
