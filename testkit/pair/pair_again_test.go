package pair

import (
	"crypto/rand"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

// pairAgain runs --pair without --topics, and checks its exit code and output.
func (d *datacenter) pairAgain(t *testing.T, other *datacenter, exit int, args string, want ...string) {
	t.Helper()
	out, code := d.cli(t, append([]string{"--pair", "--source-server", strings.Join(other.Bootstrap(), ",")}, strings.Fields(args)...)...)
	if code != exit {
		t.Fatalf("--pair %s: exit code %d, want %d:\n%s", args, code, exit, out)
	}
	wantText(t, strings.Join(strings.Fields(out), " "), want...)
}

// wantPaired checks that both sites are PROTECTED, that a repeat changes nothing, and that the pattern and the filter are in force.
func wantPaired(t *testing.T, writer, standby *datacenter) {
	t.Helper()
	writer.writeOrders(t, -1, rand.Text())
	standby.sameLogAs(t, writer, "orders", 1)
	for _, d := range []*datacenter{writer, standby} {
		d.awaitStatus(t, `"verdict": "PROTECTED"`)
	}
	standby.runMirrors(t, 0, "--pair --json", `"changes": []`, `"protected": true`, `"source": "`+writer.Cluster)
	mirrors, err := standby.admin.Describe(t.Context(), "dr")
	if err != nil || !slices.Contains(mirrors[0].SyncPatterns, "orders.*") || len(mirrors[0].Filters) == 0 {
		t.Errorf("the mirror of %s lacks the pattern or the filter: %+v (%v)", standby.Cluster, mirrors, err)
	}
}

func (d *datacenter) wipe(t *testing.T) {
	t.Helper()
	d.Kill()
	noError(t, os.RemoveAll(d.Dir))
	d.restart(t)
}

// withAndWithoutWitness runs a test on two pairs that have one record in orders.
func withAndWithoutWitness(t *testing.T, test func(t *testing.T, east, west *datacenter)) {
	testenv.Long(t)
	t.Parallel()
	for _, kind := range []string{"plain", "witness"} {
		t.Run(kind, func(t *testing.T) {
			t.Parallel()
			var flags []string
			if kind == "witness" {
				flags = pairFlags(site.StartEtcd(t, 1).Endpoints())
			}
			east, west := start(t, process.Spec{Cluster: "east", Brokers: 1, Args: flags}), start(t, process.Spec{Cluster: "west", Brokers: 1, Args: flags})
			east.createTopic(t, "orders", 1)
			west.pairAgain(t, east, 1, "", "--topics")
			// No site decides by itself during the test.
			config := filepath.Join(t.TempDir(), "mirror.properties")
			noError(t, os.WriteFile(config, []byte("lockstep.failover.timeout.ms=600000\ngroups.exclude=local-.*\n"), 0o600))
			west.pairWith(t, east, 0, "--mirror-config", config)
			east.writeOrders(t, -1, "first")
			test(t, east, west)
		})
	}
}

func TestPairAfterAWipe(t *testing.T) {
	withAndWithoutWitness(t, func(t *testing.T, east, west *datacenter) {
		west.wipe(t)
		west.pairAgain(t, east, 0, "", "east takes the writes")
		wantPaired(t, east, west)

		west.runMirrors(t, 0, "--pause --mirror dr --wait")
		east.runMirrors(t, 0, "--release-sync --hold --force --mirror dr")
		west.wipe(t)
		east.pairAgain(t, west, 0, "", "Lifted the hold")
		wantPaired(t, east, west)

		east.wipe(t)
		west.awaitStatus(t, "orphaned")
		west.pairAgain(t, east, 1, "", "is ORPHANED", "--writer west")
		west.pairAgain(t, east, 0, "--writer east", "east takes the writes", "--confirm-settings --mirror dr at cluster east")
		east.runMirrors(t, 0, "--confirm-settings --mirror dr")
		wantPaired(t, east, west)
		if got := east.stable(t, "orders"); !slices.Contains(got, "first") {
			t.Errorf("east has %q, without the record that only west had", got)
		}
	})
}

func TestPairFreesTheStandbyFromAMirrorThatTheWriterHasLost(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.createMirror(t, "back", west)
	east.runMirrors(t, 0, "--start --mirror back --topics local-.* --sync --wait")
	east.wipe(t)
	west.awaitStatus(t, "orphaned")
	west.pairAgain(t, east, 0, "--writer east", "Cluster west no longer waits for mirror back")
	west.createTopic(t, "local-logs", 1)
	west.appendRecords(t, "local-logs", 1)
}

func TestPairAfterTwoWriters(t *testing.T) {
	withAndWithoutWitness(t, func(t *testing.T, east, west *datacenter) {
		west.pairAgain(t, east, 1, "--writer west", "nothing is in conflict", "--switchover")
		west.pairAgain(t, east, 1, "--writer north", "neither of the two sites")
		west.runMirrors(t, 0, "--stop --mirror dr --topics .* --wait")
		east.writeOrders(t, -1, "at east")
		west.writeOrders(t, -1, "at west")
		west.pairAgain(t, east, 1, "", "both sites accept writes", "--writer east")
		west.pairAgain(t, east, 1, "--writer west", "only cluster east has", "offsets 1 to 1", "--accept-source")
		east.writeOrders(t, -1, "after the list")
		west.pairAgain(t, east, 1, "--writer west --accept-source", "offsets 1 to 2", "more than the last list")
		east.expectQuarantine(t)
		west.pairAgain(t, east, 0, "--writer west --accept-source", "Moved to quarantine at east: topic orders partition 0 offsets 1 to 2")
		wantPaired(t, west, east)

		east.runMirrors(t, 0, "--stop --force --mirror dr --topics .* --wait")
		east.runMirrors(t, 0, "--delete --mirror dr")
		east.pairAgain(t, west, 0, "--writer west --accept-source", "Created mirror dr at cluster east")
		wantPaired(t, west, east)
	})
}

func TestPairAfterARestoreAndAFailover(t *testing.T) {
	withAndWithoutWitness(t, func(t *testing.T, east, west *datacenter) {
		backup := filepath.Join(t.TempDir(), "east")
		east.Kill()
		noError(t, os.CopyFS(backup, os.DirFS(east.Dir)))
		east.restart(t)
		east.writeOrders(t, -1, "after the backup")
		east.Kill()
		noError(t, os.RemoveAll(east.Dir))
		noError(t, os.Rename(backup, east.Dir))
		east.restart(t)
		west.awaitStatus(t, "diverged")
		west.pairAgain(t, east, 1, "", "is DIVERGED", "--writer west")
		west.pairAgain(t, east, 1, "--writer east", "partition 0", "--accept-source")
		west.pairAgain(t, east, 0, "--writer east --accept-source", "Moved to quarantine at west: topic orders partition 0 offsets 1 to 1")
		wantPaired(t, east, west)

		east.Kill()
		west.runMirrors(t, 0, "--failover --force --mirror dr --wait")
		east.restart(t)
		west.runMirrors(t, 0, "--pair", "west takes the writes")
		wantPaired(t, west, east)
	})
}

func TestPairListsBeforeTheStandbyTakesOver(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.writeOrders(t, -1, "first")
	backup := filepath.Join(t.TempDir(), "east")
	east.Kill()
	noError(t, os.CopyFS(backup, os.DirFS(east.Dir)))
	east.restart(t)
	east.writeOrders(t, -1, "after the backup")
	east.Kill()
	noError(t, os.RemoveAll(east.Dir))
	noError(t, os.Rename(backup, east.Dir))
	east.restart(t)
	west.awaitStatus(t, "diverged")
	east.runMirrors(t, 0, "--release-sync --force --mirror dr")
	east.writeOrders(t, -1, "after the restore")

	west.pairAgain(t, east, 1, "--writer west", "only cluster east has", "offsets 1 to 1", "--accept-source")
	west.runMirrors(t, 0, "--describe --mirror dr", "DIVERGED")
	west.pairAgain(t, east, 0, "--writer west --accept-source", "west takes the writes")
	east.sameLogAs(t, west, "orders", 1)
	east.expectQuarantine(t, "1-1")
}

func TestRetentionSparesTheRecordsThatPairHasListed(t *testing.T) {
	t.Parallel()
	spec := singleBroker("east")
	spec.Args = append(spec.Args, "--set", "log.retention.check.interval.ms=100", "--set", "segment.bytes=14")
	east := start(t, spec)
	west := splitBrain(t, east, "orders")
	east.writeOrders(t, -1, "at east")
	west.pairAgain(t, east, 1, "--writer west", "offsets 1 to 1")

	east.alterSetting(t, "orders", "retention.ms", "1", nil)
	// Retention has had its turn once it has emptied a topic that got the setting later.
	east.createTopic(t, "own", 1)
	east.produceBatches(t, "own", 1)
	east.alterSetting(t, "own", "retention.ms", "1", nil)
	east.awaitFirstOffset(t, "own", 3)
	west.pairAgain(t, east, 0, "--writer west --accept-source", "Moved to quarantine at east: topic orders partition 0 offsets 1 to 1")
}

func TestAdviceForARecreatedTopicWithoutAPatternWorks(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	west.runMirrors(t, 0, "--alter --mirror dr --drop-patterns orders")
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	east.awaitStatus(t, "MOVED")
	wantExit(t, 0, []string{"topics", "delete", "orders", "--bootstrap-server", west.Bootstrap()[0]})
	west.createTopic(t, "orders", 1)
	west.writeOrders(t, -1, "in the new topic")
	east.awaitStatus(t, "--pair --mirror dr --source-server")
	east.pairAgain(t, west, 0, "--mirror dr", "Moved topic orders aside at cluster east", "west takes the writes")
	east.sameLogAs(t, west, "orders", 1)
	for _, d := range []*datacenter{east, west} {
		d.awaitStatus(t, `"verdict": "PROTECTED"`)
	}
}

func TestPairKeepsATopicWhoseDeletionCameBackWithABackup(t *testing.T) { // C17
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	east.createTopic(t, "clicks", 1) // makes west the pair's writer
	west.runMirrors(t, 0, "--start --mirror dr --topics clicks --sync --wait")
	east.Kill()
	west.runMirrors(t, 0, "--failover --mirror dr --wait")
	wantExit(t, 0, []string{"topics", "delete", "orders", "--bootstrap-server", west.Bootstrap()[0]})
	backup := west.backUp(t)
	east.restart(t)
	west.runMirrors(t, 0, "--start --mirror dr --topics orders --sync --wait")
	east.writeOrders(t, -1, "after the deletion")
	west.restore(t, backup)

	west.pairAgain(t, east, 1, "--mirror dr --topics orders,clicks", `only the standby, cluster east, has topic "orders"`, "--writer west")
	west.pairAgain(t, east, 0, "--mirror dr --topics orders,clicks --writer west", "west takes the writes")
	if got := west.stable(t, "orders"); !slices.Equal(got, []string{"after the deletion"}) {
		t.Errorf("west has %q", got)
	}
}

func TestPairForgetsAMirrorThatTheStandbyHasLost(t *testing.T) {
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	west.wipe(t)
	west.pairAgain(t, east, 0, "--mirror second --topics orders", "no longer waits for mirror dr")
	east.writeOrders(t, -1, "acknowledged")

	west.runMirrors(t, 0, "--alter --mirror second --exclude orders --wait")
	west.awaitStatus(t, "--pair --mirror second --topics orders")
	west.pairAgain(t, east, 0, "--mirror second --topics orders --writer east --accept-source")
	west.awaitStatus(t, `"verdict": "PROTECTED"`)
}

func TestPairLeadsAThirdSiteToTheNewWriter(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.protect(t, "third", east, "orders")
	east.writeOrders(t, -1, "first")
	west.runMirrors(t, 0, "--switchover --mirror dr --wait")
	west.runMirrors(t, 0, "--pair --mirror dr")

	const args = "--mirror north-west --topics orders"
	north.pairAgain(t, east, 1, "--mirror third", "cluster east copies", "run --pair "+args)
	north.pairAgain(t, west, 1, args, "--writer west")
	north.pairAgain(t, west, 0, args+" --writer west", "west takes the writes")
	west.writeOrders(t, -1, "at west")
	north.sameLogAs(t, west, "orders", 1)
}

func TestPairListsWhatAThirdSiteLeftAtTheSourceBeforeAnyTakeover(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	east, west := mirroredPair(t, singleBroker("east"), singleBroker("west"), 1)
	north := start(t, singleBroker("north"))
	north.protect(t, "third", east, "orders")
	east.writeOrders(t, -1, "everywhere")
	west.runMirrors(t, 0, "--pause --mirror dr --topics orders")
	east.writeOrders(t, -1, "not at west")
	north.runMirrors(t, 0, "--switchover --mirror third --wait")

	west.pairAgain(t, east, 1, "--writer west", "only cluster east has", "offsets 1 to", "--accept-source")
	west.runMirrors(t, 0, "--describe --mirror dr", "PAUSED")
	west.pairAgain(t, east, 0, "--writer west --accept-source", "west takes the writes")
}
