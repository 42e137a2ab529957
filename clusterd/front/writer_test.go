package front

import "testing"

func TestFinishedResponseIsNotHeldBehindALongPoll(t *testing.T) {
	h := newHouse(t, 1)
	c := dial(t, h.addrs[0])
	poll := fetchRequest(1<<20, ask{topic: h.fill("idle", 0, 0)})
	woken := fetchRequest(1<<20, ask{topic: h.fill("t", 0, 0)})
	poll.MaxWaitMs, woken.MaxWaitMs = 600_000, 600_000
	sendRequest(t, c, 1, woken, 13)
	sendRequest(t, c, 2, poll, 13)
	waitFor(t, "both requests to arrive", func() bool { return h.fronts[0].inFlight() == 2 })
	h.produce("t", values("v", 1))
	if got, _ := readResponse(t, c); got != 1 {
		t.Fatalf("got response %d, want 1", got)
	}
}
