package datacenter

import (
	"context"
	"fmt"
	"net"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"lockstep/protocol/admin"
	"lockstep/protocol/perr"
)

// WitnessFlags turn on automatic failover for mirror dr.
func WitnessFlags(witness []string) []string {
	return []string{"--failover-mirror", "dr", "--witness-etcd", strings.Join(witness, ",")}
}

// ServiceFlags make APPS the service listener. The site also needs --kafka-listen APPS://ADDRESS and --failover-mirror.
func ServiceFlags() []string {
	return []string{"--set", "listener.security.protocol.map=APPS:PLAINTEXT", "--service-listener", "APPS"}
}

// ServiceAddresses are those of the listener APPS. A multi-node site lists only its running nodes.
func (d *Datacenter) ServiceAddresses() (list []string) {
	if d.Nodes == nil {
		return d.BootstrapOf("APPS")
	}
	for _, n := range d.running() {
		list = append(list, n.BootstrapOf("APPS")...)
	}
	return list
}

// AwaitServiceListener waits until every port of the service listener is open, or refuses connections.
func (d *Datacenter) AwaitServiceListener(t T, open bool) {
	t.Helper()
	for _, address := range d.ServiceAddresses() {
		Eventually(t, fmt.Sprintf("service listener of %s at %s is open: %t", d.Cluster, address, open), func() (string, bool) {
			conn, err := net.Dial("tcp", address)
			if err == nil {
				_ = conn.Close()
			}
			return fmt.Sprint(err), open == (err == nil)
		})
	}
}

// ProduceToPair starts two producers that know only the service listeners: one with acks=all on topic orders, and one with
// acks=1, at half the rate, on topic orders-weak.
func ProduceToPair(t T, rate int, source, standby *Datacenter) (strong, weak *Load) {
	t.Helper()
	seeds := kgo.SeedBrokers(slices.Concat(standby.ServiceAddresses(), source.ServiceAddresses())...)
	return source.ProduceAt(t, rate, "orders", seeds),
		source.ProduceAt(t, rate/2, "orders-weak", seeds, kgo.RequiredAcks(kgo.LeaderAck()), kgo.DisableIdempotentWrite())
}

// AwaitFailover waits until the site describes its automatic failover as wanted, and returns that description.
func (d *Datacenter) AwaitFailover(t T, what string, wanted func(admin.AutomaticFailover) bool) (status admin.AutomaticFailover) {
	t.Helper()
	Eventually(t, d.Cluster+": "+what, func() (string, bool) {
		ctx, cancel := context.WithTimeout(t.Context(), 2*time.Second)
		defer cancel()
		var err error
		status, err = d.Admin.AutomaticFailover(ctx)
		return fmt.Sprintf("%+v, %v", status, err), err == nil && wanted(status)
	})
	return status
}

// AwaitPairReady waits until both sites say that automatic failover is ready, with these roles.
func AwaitPairReady(t T, source, standby *Datacenter) {
	t.Helper()
	for _, d := range []*Datacenter{standby, source} {
		d.AwaitFailover(t, "ready, with the source "+source.Cluster, func(a admin.AutomaticFailover) bool { return a.Ready && a.Source == source.Cluster })
	}
}

// StaysBlocked fails unless a write to the topic waits for the mirror for the whole period. Like a client, it retries
// while a site that has just started rules out a restore.
func (d *Datacenter) StaysBlocked(t T, topic string, period time.Duration) {
	t.Helper()
	Eventually(t, "a write waits for the mirror", func() (string, bool) {
		answer := d.Produce(t, topic, 0, AcksAll(period, "probe"))
		if answer.Code != perr.MirrorSyncReplicationTimeout && answer.Code != perr.NotLeaderOrFollower {
			t.Fatalf("%s responded %s", d.Cluster, answer)
		}
		return answer.String(), answer.Code == perr.MirrorSyncReplicationTimeout
	})
}

// StaysStandby fails if the site takes the topic over within the period.
func (d *Datacenter) StaysStandby(t T, mirror, topic string, period time.Duration) {
	t.Helper()
	end := time.Now().Add(period)
	d.AwaitTopic(t, mirror, topic, "still a copy after "+period.String(), func(now Described) bool {
		if strings.HasPrefix(now.Phase, "STOP") {
			t.Fatalf("%s has taken over: %s", d.Cluster, now.State)
		}
		return time.Now().After(end)
	})
}
