package pair

import (
	"fmt"
	"strings"
	"testing"

	"lockstep/clusterd/process"
	site "lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestCopiedDefaultDoesNotComeBackAsAnOverride(t *testing.T) {
	east, west := pairedSites(t, true)
	east.alterBrokers(t, "message.max.bytes", "3000000")
	east.alterBrokers(t, "log.retention.ms", "3600000")
	awaitHealed(t, east, west)
	switchWriter(t, true, east, west)
	west.alterSetting(t, "orders", "retention.ms", "3600000", nil) // the same value, which is now the topic's own
	switchWriter(t, true, west, east)
	east.alterBrokers(t, "log.retention.ms", "60000")
	east.alterBrokers(t, "message.max.bytes", "8000000")
	for _, s := range []loginSite{east, west} {
		awaitAt(t, "orders follows one default at "+s.Cluster, func() (string, bool) {
			size, retention := ordersSetting(t, s, "max.message.bytes"), ordersSetting(t, s, "retention.ms")
			return fmt.Sprint(size, " bytes, ", retention, " ms"), size == "8000000" && retention == "3600000"
		})
	}
}

func TestNewDefaultAtTheNewWriterReplacesTheCopiedOne(t *testing.T) {
	east, west := pairedSites(t, true)
	west.alterBrokers(t, "log.retention.ms", "60000")
	east.alterBrokers(t, "log.retention.ms", "3600000")
	loseWriter(t, true, east, west)
	west.alterBrokers(t, "log.retention.ms", "60000")
	if got := ordersSetting(t, west, "retention.ms"); got != "3600000" {
		t.Errorf("repeating west's own default has changed retention.ms to %s", got)
	}
	west.alterBrokers(t, "log.retention.ms", "-1")
	east.restart(t)
	awaitHealed(t, west, east)
	for _, s := range []loginSite{west, east} {
		awaitAt(t, "orders has the new default at "+s.Cluster, func() (string, bool) {
			got := ordersSetting(t, s, "retention.ms")
			return got, got == "-1"
		})
	}
}

func TestStandbyNamesADefaultThatNewTopicsWouldLose(t *testing.T) {
	east, west := pairedSites(t, false)
	east.alterBrokers(t, "log.retention.ms", "2592000000")
	west.awaitStatus(t, "defaults-differ", `retention.ms: \"2592000000\" at the source`)
	east.alterBrokers(t, "message.max.bytes", "5000000")
	west.awaitStatus(t, "defaults-differ", `max.message.bytes: \"5000000\" at the source`)
	west.alterBrokers(t, "message.max.bytes", "5000000")
	west.alterBrokers(t, "log.retention.ms", "2592000000")
	awaitAt(t, "the notice ends", func() (string, bool) {
		out, _ := clusterctl(t, "status", "--json", "--http", west.HTTP)
		return out, strings.Contains(out, isStandby) && !strings.Contains(out, "defaults-differ")
	})
}

func TestStandbyNamesALimitThatClientsWouldMeetAfterAMove(t *testing.T) {
	t.Parallel()
	strict := singleBroker("west")
	strict.Args = append(strict.Args, "--set", "transaction.max.timeout.ms=2000", "--set", "allow.everyone.if.no.acl.found=true")
	_, west := mirroredPair(t, singleBroker("east"), strict, 1)
	west.awaitStatus(t, `"code": "limits-differ"`, "2 broker settings", `transaction.max.timeout.ms: \"900000\" at the source, \"2000\" here`, "allow.everyone.if.no.acl.found")
}

func TestPairWithAStricterStandbyIsNotReadyButFailsOver(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	witness := site.StartEtcd(t, 1).Endpoints()
	east := startPairSite(t, "east", witness)
	west := start(t, process.Spec{Cluster: "west", Brokers: 1, Args: append(pairFlags(witness), "--set", "transaction.max.timeout.ms=2000")})
	east.createTopic(t, "orders", 1)
	wantText(t, west.pairWith(t, east, 2, "--mirror-config", shortTimeout(t)), "transaction.max.timeout.ms")
	for _, d := range []*datacenter{east, west} {
		d.awaitStatus(t, `"ready": false`, "cluster west would take over, but clients could fail there", "transaction.max.timeout.ms")
	}
	east.Kill()
	west.produceOnceOpen(t, "orders", "after the failover")
	east.restart(t)
	site.AwaitPairReady(t, west.Datacenter, east.Datacenter) // the new standby accepts more than its writer
}
