package pair

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"lockstep/clusterd/process"
	"lockstep/protocol/perr"
	"lockstep/testkit/authority"
	"lockstep/testkit/peer"
	"lockstep/testkit/testenv"
)

func (d *datacenter) acls(t *testing.T, args string) string {
	t.Helper()
	return d.runOK(t, strings.Fields("acls "+args)...)
}

// aclCounts returns the number of ALLOW and of DENY ACLs of each principal.
func (d *datacenter) aclCounts(t *testing.T) (allows, denies map[string]int) {
	t.Helper()
	resp, err := (&kmsg.DescribeACLsRequest{ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}).RequestWith(t.Context(), d.admin.Kafka)
	if err != nil || resp.ErrorCode != 0 {
		t.Fatalf("describe ACLs: %+v, %v", resp, err)
	}
	allows, denies = map[string]int{}, map[string]int{}
	for _, resource := range resp.Resources {
		for _, a := range resource.ACLs {
			if a.PermissionType == kmsg.ACLPermissionTypeAllow {
				allows[a.Principal]++
			} else {
				denies[a.Principal]++
			}
		}
	}
	return allows, denies
}

// awaitACLTask waits until every surface agrees on whether the ACL task of mirror dr is FAILING.
func (d *datacenter) awaitACLTask(t *testing.T, failing bool) {
	t.Helper()
	ctl := func(args string) func() string {
		return func() string { out, _ := clusterctl(t, strings.Fields(args)...); return out }
	}
	get := func(path string) func() string {
		return func() string { _, body := d.Get(t, path); return body }
	}
	at := " --bootstrap-server " + d.Bootstrap()[0]
	for _, surface := range []struct {
		name, sign string
		read       func() string
	}{
		{"--describe", "FAILING", ctl("mirrors --describe" + at)},
		{"the preview", "FAILING", ctl("mirrors --failover --preview --mirror dr" + at)},
		{"status", "acls is FAILING", ctl("status --http " + d.HTTP)},
		{"doctor", "acls is FAILING", ctl("doctor --json" + at)},
		{"health", `"task":"acls","state":"FAILING"`, get("/health/mirrors")},
		{"metrics", `task_failing{mirror="dr",task="acls"} 1`, get("/metrics")},
	} {
		eventually(t, fmt.Sprintf("%s shows FAILING: %t", surface.name, failing), func() (string, bool) {
			out := surface.read()
			return out, strings.Contains(out, surface.sign) == failing
		})
	}
}

func TestDenyForAnAddressRangeAppliesAtBothSites(t *testing.T) {
	t.Parallel()
	eastListener, eastAddress := scramListener(t, "SASL_PLAINTEXT")
	westListener, westAddress := scramListener(t, "SASL_PLAINTEXT")
	east, west := mirroredPair(t, process.Spec{Cluster: "dc1", Args: slices.Concat(withAuthorizer, eastListener)},
		process.Spec{Cluster: "dc2", Args: slices.Concat(withAuthorizer, westListener)}, 1)
	east.setPassword(t, "app", "app-password")
	west.setPassword(t, "app", "app-password")
	expect := func(want perr.Code) {
		t.Helper()
		for _, address := range []string{eastAddress, westAddress} {
			client, err := kgo.NewClient(kgo.SeedBrokers(address), kgo.SASL(scram.Auth{User: "app", Pass: "app-password"}.AsSha512Mechanism()))
			noError(t, err)
			eventually(t, "orders is described with "+want.Name(), func() (string, bool) {
				resp, err := (&kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: new("orders")}}}).RequestWith(t.Context(), client)
				return fmt.Sprint(resp, err), err == nil && perr.Code(resp.Topics[0].ErrorCode) == want
			})
			client.Close()
		}
	}
	const acl = " User:app --topic orders --operation all --host "
	out := east.acls(t, "add --deny"+acl+"10.0.0.0/8") + east.acls(t, "add --deny"+acl+"::/0") + east.acls(t, "add"+acl+"127.0.0.0/24")
	expect(perr.None)
	out += east.acls(t, "add --deny"+acl+"127.0.0.0/8")
	expect(perr.TopicAuthorizationFailed)
	if strings.Contains(out, "Warning") {
		t.Errorf("valid ranges get a warning:\n%s", out)
	}

	const warning = `the DENY for host "app.example.org" denies nothing`
	wantText(t, east.acls(t, "add --deny"+acl+"app.example.org"), warning)
	eventually(t, "the source logs it and the destination reports its copy", func() (string, bool) {
		doctor, _ := clusterctl(t, "doctor", "--bootstrap-server", west.Bootstrap()[0])
		list := west.acls(t, "list")
		return list + doctor, strings.Contains(list, warning) && strings.Contains(doctor, "whose host can never match: 1") && strings.Contains(east.Log(), "has no effect")
	})
}

func TestTooManyACLsAreCopiedDenyFirst(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	const users, perUser = 100, 250
	var acls []kmsg.CreateACLsRequestCreation
	for i := range users * perUser {
		a := kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: fmt.Sprint("topic-", i), ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
			Principal: fmt.Sprint("User:", i%users), Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow}
		if i < users {
			a.ResourceName = "*"
		} else if i >= users*(perUser-1) {
			a.PermissionType = kmsg.ACLPermissionTypeDeny
		}
		acls = append(acls, a)
	}
	source, err := peer.StartSource("plain", "orders", 17)
	noError(t, err)
	t.Cleanup(source.Drop)
	source.SetACLs(acls)
	west := start(t, process.Spec{Cluster: "dc2", Args: withAuthorizer})
	if _, err := west.admin.CreateMirror(t.Context(), "dr", map[string]string{"bootstrap.servers": source.Addr(), "acls.include": "*", "metadata.refresh.interval.ms": "1000"}); err != nil {
		t.Fatal(err)
	}
	west.mustCLI(t, "--start", "--mirror", "dr", "--topics", "orders")
	eventually(t, "ACLs are copied", func() (string, bool) {
		allows, denies := west.aclCounts(t)
		if len(allows) > 0 && len(denies) != users {
			t.Fatalf("%d users have an ALLOW, but only %d have their DENY", len(allows), len(denies))
		}
		return "none", len(allows) > 0
	})
	west.awaitMetadata(t, "acls FAILING", "has reached its limit")

	source.SetACLs(acls[len(acls)-2*users:])
	west.awaitMetadata(t, "acls OK")
	if allows, denies := west.aclCounts(t); len(allows) != users || len(denies) != users {
		t.Errorf("below the limit, %d users have an ALLOW and %d a DENY", len(allows), len(denies))
	}
}

func TestAllowIsWithdrawnWhileTheFilterLeavesOutItsDeny(t *testing.T) {
	t.Parallel()
	inBothModes(t, process.Spec{Cluster: "dc2", Args: withAuthorizer}, func(t *testing.T, west *datacenter) {
		east := start(t, process.Spec{Cluster: "dc1", Args: withAuthorizer})
		east.createTopic(t, "orders", 1)
		east.allowWriters(t, "User:other", "User:shop")
		west.createMirror(t, "dr", east, "acls.include", "TOPIC;orders;*;ALLOW")
		west.startSync(t, "dr", "orders")
		west.awaitWriters(t, "User:other", "User:shop")
		if west.Nodes != nil {
			west.HTTP = west.Controller(t).HTTP // only the controller has the metrics of mirror tasks
		}

		east.acls(t, "add User:shop --deny --topic orders --operation write --host 10.0.0.0/8")
		west.awaitWriters(t, "User:other")
		west.awaitACLTask(t, true)
		west.awaitMetadata(t, "add the rule *;*;*;DENY")

		west.mustCLI(t, "--alter", "--mirror", "dr", "--mirror-config", authority.New(t, "files").File("dr.properties", "acls.include=TOPIC;orders;*;ALLOW,*;*;*;DENY\n"))
		west.awaitWriters(t, "User:other", "User:shop")
		// Another node may respond, and lag. What matters is that no response has the ALLOW alone.
		if allows, denies := west.aclCounts(t); allows["User:shop"] > denies["User:shop"] {
			t.Errorf("the ALLOW is back without its DENY: %v", denies)
		}
		west.awaitACLTask(t, false)
	})
}

func TestFailbackToAnEmptySiteKeepsItsACLs(t *testing.T) {
	t.Parallel()
	east, west := start(t, process.Spec{Cluster: "dc1", Args: withAuthorizer}), start(t, process.Spec{Cluster: "dc2", Args: withAuthorizer})
	east.createTopic(t, "orders", 1)
	east.acls(t, "add User:shop --deny --topic orders --operation write --host 10.0.0.0/8")
	east.allowWriters(t, "User:shop")
	west.Protect(t, "dr", east.Datacenter, "orders", "acls.include", "*")
	west.awaitWriters(t, "User:shop")
	east.Kill()
	west.mustCLI(t, "--failover", "--mirror", "dr", "--wait")
	noError(t, os.RemoveAll(east.Dir))
	east.restart(t)
	west.mustCLI(t, "--failback", "--mirror", "dr")

	east.allowWriters(t, "User:later")
	for _, site := range []*datacenter{east, west} {
		site.awaitWriters(t, "User:later", "User:shop")
		if _, denies := site.aclCounts(t); denies["User:shop"] != 1 {
			t.Errorf("%s has lost the DENY: %v", site.Cluster, denies)
		}
	}
	east.revokeWriters(t, "User:shop")
	west.awaitWriters(t, "User:later")
}
