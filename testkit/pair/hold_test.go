package pair

import (
	"strings"
	"testing"
	"time"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	site "lockstep/testkit/datacenter"
)

// cli runs the KIP's tool against this datacenter.
func (d *datacenter) cli(t *testing.T, args ...string) (string, int) {
	t.Helper()
	return clusterctl(t, d.mirrors(args...)...)
}

func (d *datacenter) mustCLI(t *testing.T, args ...string) string {
	t.Helper()
	return site.MustClusterctl(t, d.mirrors(args...)...)
}

// A held release stays in force however willing the destination is, and ends with the operator's word; a forgotten
// mirror's name is free for another cluster, and before that it is not.
func TestAHeldReleaseWaitsForTheOperatorAndAForgottenNameIsFree(t *testing.T) {
	t.Parallel()
	source := start(t, process.Spec{Cluster: "dc1"})
	destination := start(t, process.Spec{Cluster: "dc2"})
	source.createTopic(t, "orders", 1)
	source.createTopic(t, "other", 1)
	destination.Protect(t, "dr", source.Datacenter, "orders")

	source.runMirrors(t, 0, "--release-sync --mirror dr --dry-run", "Would release 1 topic(s) of mirror dr of cluster dc2: [orders]")
	source.runMirrors(t, 1, "--release-sync --mirror dr --topics nothing.*", "nothing was released")
	source.runMirrors(t, 0, "--release-sync --mirror dr --topics ord.* --hold", "--unhold")
	destination.awaitTopic(t, "dr", "orders", "held", func(now described) bool {
		return now.Phase == "CATCHING_UP" && now.RecoveryPending && now.RetryAttempt > 1 && now.ErrorMessage != nil && strings.Contains(*now.ErrorMessage, "--unhold")
	})
	source.mustProduce(t, "orders", 0, "acknowledged without the destination")
	source.mustCLI(t, "--release-sync", "--mirror", "dr", "--unhold")
	destination.awaitSync(t, "dr", "orders")

	third := start(t, process.Spec{Cluster: "dc3"})
	third.createMirror(t, "dr", source)
	third.startSync(t, "dr", "other")
	third.awaitTopic(t, "dr", "other", "refused for its name", func(now described) bool {
		return now.ErrorMessage != nil && strings.Contains(*now.ErrorMessage, perr.MirrorNameInUse.Name()) && strings.Contains(*now.ErrorMessage, "--forget")
	})
	destination.pause(t)
	source.wantAnswer(t, "orders", 0, acksAll(time.Second, "waits for dc2"), perr.MirrorSyncReplicationTimeout)
	source.mustCLI(t, "--release-sync", "--mirror", "dr", "--forget")
	third.awaitSync(t, "dr", "other")
	source.mustProduce(t, "other", 0, "on dc3")
}
