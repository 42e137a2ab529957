package monitoring

import (
	"testing"

	"lockstep/protocol/admin"
	"lockstep/testkit/datacenter"
	"lockstep/testkit/testenv"
)

func TestConsoleInChromium(t *testing.T) {
	testenv.Long(t)
	t.Parallel()
	b := startBrowser(t)
	east, west := startPair(t, 3, "orders", "payments", "shipments")
	groups := []string{"<script>", `<img src=x onerror="throw 1">`}
	for _, group := range groups {
		east.commit(t, group, "orders")
	}
	wantGroupsAsText := func() {
		t.Helper()
		if b.await("main", groups...); b.eval("document.querySelectorAll('main script, main img').length") != "0" {
			t.Error("a group name became markup")
		}
	}

	t.Log("healthy")
	b.open(west, "failover")
	b.await("main", "Ready: a failover now keeps every record")
	wantGroupsAsText()
	b.inspect("readiness")
	b.open(east, "")
	for range 20 {
		east.MustProduce(t, "payments", 0, "record")
	}
	b.await("main", "Protected: every topic", "west", "RPO now\n0\n", "p99 ≤")
	b.inspect("healthy")
	b.eval("document.querySelectorAll('nav a')[1].click()")
	b.await("tbody", "orders", "payments")
	b.inspect("topics")
	b.eval("document.querySelector('#search').focus()")
	b.call("Input.insertText", `{"text": "SHIP"}`)
	if b.await("tbody tr:only-child", "shipments"); b.eval("document.activeElement.value") != "SHIP" {
		t.Error("the search field lost its focus or its text")
	}
	b.open(east, "topics/nothing")
	b.await("main", `topic "nothing" does not exist`)

	t.Log("destination down")
	b.open(east, "")
	west.Kill()
	waiting := east.Producing(t, "orders", 0, datacenter.AcksAll(datacenter.Patience, "held"))
	b.await("main", "Writes are blocked: west is not responding")
	b.await("tbody tr:nth-child(3)", "Mirror dr", "1 partition")
	b.inspect("destination-down")

	t.Log("released")
	paste(t, b.awaitAny("[data-code=destination-silent] code", "--release-sync"))
	if response := datacenter.Await(t, "the held write", waiting); response.Code != 0 || response.Err != nil {
		t.Fatalf("the held write after the release: %s", response)
	}
	b.await("main", "Not protected: mirror dr was released", "unbounded")
	b.inspect("released")
	west.Restart(t)
	bothProtected(t, east, west)
	east.MustProduce(t, "orders", 0, "protected again")
	b.open(east, "topics/orders")
	wantGroupsAsText()
	b.await("[aria-label=intervals]", "Protected", "Unprotected", "released")
	b.inspect("topic")

	t.Log("stale")
	b.open(east, "")
	b.await("h1", "Protected: every topic")
	east.Kill()
	b.await("body", "Stale: east is not responding", "now out of date")
	b.inspect("stale")

	t.Log("failed over")
	b.open(west, "")
	b.await("h1", "Protection is not confirmed")
	b.inspect("source-down")
	paste(t, b.await("[data-code=unconfirmed] .remedy:last-child code", "--failover"))
	b.await("main", "Not protected: 3 topics failed over to west", "Takes the writes", "--pair")
	b.inspect("failed-over")

	west.StopBroker(t, 1)
	west.fix(t, admin.ProtectionLost, "cleanup-suspended") // the command must name a live broker
	west.fix(t, admin.ProtectionLost, "broker-down")
}
