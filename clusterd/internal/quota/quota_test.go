package quota

import (
	"fmt"
	"maps"
	"slices"
	"testing"
	"time"

	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
)

// TestTheBestNameDecides: Kafka's order of precedence, and who shares a limit.
func TestTheBestNameDecides(t *testing.T) {
	n := func(s string) image.QuotaName { return image.QuotaName{Kind: image.QuotaNamed, Name: s} }
	rest, none := image.QuotaName{Kind: image.QuotaDefault}, image.QuotaName{}
	order := []image.QuotaEntity{{User: n("alice"), Client: n("a")}, {User: n("alice"), Client: rest}, {User: n("alice"), Client: none},
		{User: rest, Client: n("a")}, {User: rest, Client: rest}, {User: rest, Client: none}, {User: none, Client: n("a")}, {User: none, Client: rest}}
	img := image.Empty()
	img.Quotas[image.QuotaEntity{Client: n("b")}] = map[string]float64{controller.ProducerByteRate: 99}
	img.Quotas[order[0]] = map[string]float64{controller.ConsumerByteRate: 98}
	for i, o := range slices.Backward(order) {
		limits := map[string]float64{controller.ProducerByteRate: float64(i)}
		maps.Copy(limits, img.Quotas[o])
		img.Quotas[o] = limits
		value, key, _ := find(img, controller.ProducerByteRate, Client{"alice", "a"})
		if want := (bucketKey{controller.ProducerByteRate, map[bool]string{true: "alice"}[o.User != none], map[bool]string{true: "a"}[o.Client != none]}); value != float64(i) || key != want {
			t.Errorf("%+v decides %g, shared by %+v", o, value, key)
		}
	}
	if _, _, set := find(img, controller.RequestPercentage, Client{"alice", "a"}); set {
		t.Error("a limit that nobody set")
	}
	if value, _, _ := find(image.Empty(), controller.ProducerByteRate, Client{"alice", "a"}); value != 0 {
		t.Error("no quotas, and one found")
	}
}

// TestDebtIsPaidWithTime.
func TestDebtIsPaidWithTime(t *testing.T) {
	img := image.Empty()
	rest := image.QuotaEntity{Client: image.QuotaName{Kind: image.QuotaDefault}}
	img.Quotas[rest] = map[string]float64{controller.ProducerByteRate: 100}
	q, now := &Manager{}, time.Unix(1000, 0)
	take := func(client string, n float64) time.Duration {
		return q.take(img, controller.ProducerByteRate, Client{"alice", client}, n, now)
	}
	for i, want := range []time.Duration{0, 0, time.Second, 11 * time.Second, maxThrottle} {
		if got := take("a", []float64{400, 600, 100, 1000, 1e9}[i]); got != want {
			t.Errorf("step %d waits %s, want %s", i, got, want)
		}
	}
	if got := take("b", 1000); got != 0 {
		t.Errorf("another client waits %s", got)
	}
	now = now.Add(5 * time.Second)
	if got := take("b", 500); got != 0 {
		t.Errorf("after five seconds it waits %s", got)
	}
	img.Quotas[rest] = map[string]float64{controller.ProducerByteRate: 1000}
	if got := take("b", 10_000); got != 10*time.Second {
		t.Errorf("under a new limit it waits %s", got)
	}
	for i := range maxBuckets + 100 {
		take(fmt.Sprint(i), 1)
	}
	if n := len(q.buckets); n > maxBuckets+1 {
		t.Errorf("%d clients are told apart", n)
	}
	now = now.Add(sweepInterval / 2) // most buckets are full again
	if take("early", 1); len(q.buckets) < maxBuckets {
		t.Error("the buckets were scanned twice within the sweep interval")
	}
	now = now.Add(time.Hour * 24 * 365)
	take("c", 1)
	if n := len(q.buckets); n > 3 {
		t.Errorf("%d clients are remembered that took nothing for long", n)
	}
}

func TestOnlyAQuotaThatNamesAClientIsItsOwn(t *testing.T) {
	named := func(name string) image.QuotaName { return image.QuotaName{Kind: image.QuotaNamed, Name: name} }
	fallback := image.QuotaName{Kind: image.QuotaDefault}
	for entity, want := range map[image.QuotaEntity]bool{
		{User: fallback}: false, {Client: fallback}: false, {User: named("shop")}: false, {User: named("mirror"), Client: named("other")}: false,
		{User: named("mirror")}: true, {Client: named("dr")}: true, {User: fallback, Client: named("dr")}: true,
	} {
		img := image.Empty()
		img.Quotas = map[image.QuotaEntity]map[string]float64{entity: {controller.ConsumerByteRate: 1}}
		if got := HasOwnFetchQuota(img, Client{User: "mirror", ID: "dr"}); got != want {
			t.Errorf("%+v: got %t", entity, got)
		}
	}
}

func TestNamedQuotaThatADefaultOverridesIsNotAClientsOwn(t *testing.T) {
	img, limit := image.Empty(), map[string]float64{controller.ConsumerByteRate: 1}
	img.Quotas = map[image.QuotaEntity]map[string]float64{
		{User: image.QuotaName{Kind: image.QuotaDefault}}: limit, {Client: image.QuotaName{Kind: image.QuotaNamed, Name: "dr"}}: limit,
	}
	if HasOwnFetchQuota(img, Client{User: "mirror", ID: "dr"}) {
		t.Error("the default for users applies, and counts as the client's own")
	}
}
