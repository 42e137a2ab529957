package pair

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	within "lockstep/testkit/eventually"
)

func (d *datacenter) createAll(t *testing.T, topics []string) {
	t.Helper()
	created, err := d.kadm().CreateTopics(soon(t), 1, -1, nil, topics...)
	noError(t, err)
	noError(t, created.Error())
}

// writeAll writes one record to each topic, and returns the values.
func (d *datacenter) writeAll(t *testing.T, topics []string, label string) (values []string) {
	t.Helper()
	client := d.eagerClient(t, kgo.UnknownTopicRetries(-1), kgo.RecordDeliveryTimeout(30*time.Second))
	defer client.Close()
	var records []*kgo.Record
	for _, topic := range topics {
		values = append(values, label+"/"+topic)
		records = append(records, &kgo.Record{Topic: topic, Value: []byte(label + "/" + topic)})
	}
	noError(t, client.ProduceSync(soon(t), records...).FirstErr())
	return values
}

func (d *datacenter) wantAll(t *testing.T, topics []string, want ...[]string) {
	t.Helper()
	all := slices.Sorted(slices.Values(slices.Concat(want...)))
	if got := d.stable(t, topics...); !slices.Equal(got, all) {
		missing := slices.DeleteFunc(slices.Clone(all), func(v string) bool { return slices.Contains(got, v) })
		t.Fatalf("%s has %d records, want %d; it lacks %.40q", d.Cluster, len(got), len(all), missing)
	}
}

// awaitMoveBegun calls begin, and returns when the site's journal shows a topic that is opening or open.
func (d *datacenter) awaitMoveBegun(t *testing.T, begin func()) {
	t.Helper()
	before, err := d.standings()
	noError(t, err)
	begin()
	within.Within(t, 30*time.Second, 2*time.Millisecond, "a topic moves", func() (string, bool) {
		now, err := d.standings()
		return fmt.Sprint(err), err == nil && !maps.Equal(now, before)
	})
}

// beginSwitchover repeats the request while it is refused, as it is until every topic is confirmed.
func (d *datacenter) beginSwitchover(t *testing.T) {
	t.Helper()
	within.Within(t, 15*time.Second, 200*time.Millisecond, "the switchover is accepted", func() (string, bool) {
		results, err := d.admin.SwitchTopics(t.Context(), "dr", d.topicNames(t))
		noError(t, err)
		for _, r := range results {
			if r.Err != nil {
				t.Logf("refused: %s: %v", r.Topic, r.Err)
				return r.Err.Error(), false
			}
		}
		return "no topics", len(results) > 0
	})
}

func TestStandbyCrashesWhileItTakesOverManyTopics(t *testing.T) {
	east, west := pairedSites(t, true)
	topics := numbered("orders", 100)
	east.createAll(t, topics)
	before := east.writeAll(t, topics, "before")
	awaitHealed(t, east, west)
	west.awaitMoveBegun(t, east.Kill)
	west.Kill()
	west.restart(t)
	awaitServing(t, west)
	after := west.writeAll(t, topics, "after")
	east.restart(t)
	awaitHealed(t, west, east)
	east.wantAll(t, topics, before, after)
}

func TestWriterCrashesWhileItHandsOverManyTopics(t *testing.T) {
	east, west := pairedSites(t, true)
	topics := numbered("orders", 80)
	east.createAll(t, topics)
	before := east.writeAll(t, topics, "before")
	awaitHealed(t, east, west)
	west.beginSwitchover(t)
	east.Kill()
	east.restart(t)
	awaitHealed(t, west, east)
	after := west.writeAll(t, topics, "after")
	switchWriter(t, true, west, east)
	east.wantAll(t, topics, before, after)
}

// Idle partitions report in turns, so each of them is silent for longer than the lease.
func TestSourceOfManyIdlePartitionsStaysProtected(t *testing.T) {
	east, west := sitesToPair(t, false)
	east.createTopic(t, "orders-idle", 2000)
	west.pairWith(t, east.datacenter, 0)
	const fullTurn = 20 * time.Second // 128 partitions report in each tenth of the lease
	doubted := time.Now()
	within.Within(t, 3*fullTurn, 500*time.Millisecond, "east says Protected for a full turn", func() (string, bool) {
		out, code := clusterctl(t, "status", "--http", east.HTTP)
		if code != 0 || !strings.HasPrefix(out, "Protected") {
			doubted = time.Now()
		}
		return out, time.Since(doubted) > fullTurn
	})
}
