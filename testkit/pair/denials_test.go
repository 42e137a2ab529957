package pair

import (
	"strings"
	"testing"
	"time"

	"lockstep/protocol/perr"
)

func (d *datacenter) changeACLs(t *testing.T, args string) {
	t.Helper()
	if out, exit := clusterctl(t, strings.Fields("acls "+args+" --bootstrap-server "+d.Bootstrap()[0])...); exit != 0 {
		t.Fatal(out)
	}
}

func TestDeniedUnregisterIsReportedUntilTheRightIsGranted(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	o.mirror(source, destination, "orders")
	source.changeACLs(t, "remove User:dr --operation cluster-action --cluster")
	destination.onMirror(t, 2, "CLUSTER_ACTION", "--alter", "--topics", "orders", "--async", "--wait", "--timeout", "1s")
	destination.onMirror(t, 2, "producers may be blocked", "--alter", "--topics", "orders", "--async")
	destination.awaitStatus(t, "unregister-denied")
	source.wantAnswer(t, "orders", 0, acksAll(time.Second, "held"), perr.MirrorSyncReplicationTimeout)
	source.changeACLs(t, "add User:dr --operation cluster-action --cluster")
	destination.onMirror(t, 0, "", "--alter", "--topics", "orders", "--async", "--wait")
	destination.Kill()
	source.mustProduce(t, "orders", 0, "free")
}

func TestFailbackNamesTheMirrorThatACLsHide(t *testing.T) {
	t.Parallel()
	o := newOAuthSites(t)
	source, destination := o.start("dc1"), o.start("dc2")
	o.mirror(source, destination, "orders")
	source.mustProduce(t, "orders", 0, "first")
	destination.onMirror(t, 0, "", "--switchover", "--wait")
	destination.mustProduce(t, "orders", 0, "switched over")
	failback := func(operator string) []string {
		return []string{"--failback", "--source-config", o.login(source, operator), "--mirror-config", o.login(destination, "root")}
	}
	destination.onMirror(t, 1, "give it DESCRIBE on mirror dr-failback", failback("root")...)
	destination.onMirror(t, 1, "User:dr needs DESCRIBE", failback("dr")...)
	source.changeACLs(t, "add User:dr --operation describe --mirror dr-failback")
	destination.onMirror(t, 0, "Failback complete", failback("root")...)
	source.mustProduce(t, "orders", 0, "home")
}
