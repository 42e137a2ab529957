// Package quota enforces client quotas (KIP-13, KIP-124). As in Kafka each broker counts on its own, and a response is
// sent at once and says for how long its connection is muted (KIP-219).
package quota

import (
	"maps"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
)

const (
	burstSeconds = 10
	// maxThrottle bounds one pause; the remaining debt delays later requests. Request time is an estimate, so as in Kafka
	// its pauses are shorter.
	maxThrottle        = 30 * time.Second
	maxRequestThrottle = time.Second
	maxBuckets         = 10_000 // further clients share one
	maxNameLength      = 249
	// sweepInterval keeps the clients beyond maxBuckets from causing a scan with every request.
	sweepInterval = time.Second
)

// Client is a user name and a client id.
type Client struct{ User, ID string }

// Manager tracks the usage of one broker's clients. The zero value is ready for concurrent use.
type Manager struct {
	mu        sync.Mutex
	buckets   map[bucketKey]*bucket
	lastSweep time.Time
}

// bucketKey leaves out the part of the client that its quota does not distinguish.
type bucketKey struct{ quota, user, clientID string }

// bucket is a token bucket that can go into debt. A rate.Limiter would not charge a request larger than its burst.
type bucket struct {
	rate, tokens float64
	updated      time.Time
}

func (b *bucket) tokensAt(now time.Time) float64 {
	return b.tokens + now.Sub(b.updated).Seconds()*b.rate
}

// Usage is the cost of one request.
type Usage struct {
	Key          int16
	RequestBytes int
	Busy         time.Duration
	Response     kmsg.Response // nil if none is sent
}

// Charge returns how long to mute the client's connection, and sets that as the response's throttle time.
func (m *Manager) Charge(img *image.Image, c Client, u Usage, now time.Time) time.Duration {
	throttle := min(maxRequestThrottle, m.take(img, controller.RequestPercentage, c, 100*u.Busy.Seconds(), now))
	if u.Key == messages.KeyProduce {
		throttle = max(throttle, m.take(img, controller.ProducerByteRate, c, float64(u.RequestBytes), now))
	} else if fetched, ok := u.Response.(*messages.FetchResponse); ok {
		throttle = max(throttle, m.take(img, controller.ConsumerByteRate, c, float64(recordBytes(fetched)), now))
	}
	ms := int32(throttle.Milliseconds())
	if ms == 0 {
		return 0
	}
	switch r := u.Response.(type) {
	case *messages.FetchResponse:
		r.ThrottleTimeMs = ms
	case *messages.CreateTopicsResponse:
		r.ThrottleTimeMs = ms
	case kmsg.SetThrottleResponse:
		r.SetThrottle(ms)
	}
	return throttle
}

// LimitFetch lowers the size limit of a fetch response to the client's burst.
func LimitFetch(img *image.Image, c Client, maxBytes int) int {
	if rate, _, ok := find(img, controller.ConsumerByteRate, c); ok {
		return int(min(float64(maxBytes), rate*burstSeconds))
	}
	return maxBytes
}

// HasOwnFetchQuota reports whether the consumer quota that applies to a client names its user or its id.
func HasOwnFetchQuota(img *image.Image, c Client) bool {
	entity, ok := applying(img, controller.ConsumerByteRate, c)
	return ok && (entity.User.Kind == image.QuotaNamed || entity.Client.Kind == image.QuotaNamed)
}

// applying returns the most specific entity that gives a client a quota, in Kafka's order of precedence.
func applying(img *image.Image, quota string, c Client) (entity image.QuotaEntity, ok bool) {
	if len(img.Quotas) == 0 {
		return entity, false
	}
	fallback, absent := image.QuotaName{Kind: image.QuotaDefault}, image.QuotaName{}
	for _, entity.User = range [...]image.QuotaName{{Kind: image.QuotaNamed, Name: c.User}, fallback, absent} {
		for _, entity.Client = range [...]image.QuotaName{{Kind: image.QuotaNamed, Name: c.ID}, fallback, absent} {
			if _, ok = img.Quotas[entity][quota]; ok && entity != (image.QuotaEntity{}) {
				return entity, true
			}
		}
	}
	return entity, false
}

// find returns a client's quota and the bucket that it draws on.
func find(img *image.Image, quota string, c Client) (rate float64, key bucketKey, ok bool) {
	entity, ok := applying(img, quota, c)
	if !ok {
		return 0, key, false
	}
	if key.quota = quota; entity.User != (image.QuotaName{}) {
		key.user = c.User[:min(len(c.User), maxNameLength)]
	}
	if entity.Client != (image.QuotaName{}) {
		key.clientID = c.ID[:min(len(c.ID), maxNameLength)]
	}
	return img.Quotas[entity][quota], key, true
}

// take charges n units and returns the time until the client is out of debt.
func (m *Manager) take(img *image.Image, quota string, c Client, n float64, now time.Time) time.Duration {
	rate, key, ok := find(img, quota, c)
	if !ok {
		return 0
	}
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.buckets[key] == nil && !m.makeRoom(now) {
		key = bucketKey{quota: quota}
	}
	b := m.buckets[key]
	if b == nil {
		b = &bucket{tokens: rate * burstSeconds, updated: now}
		m.buckets[key] = b
	}
	*b = bucket{rate: rate, tokens: min(b.tokensAt(now), rate*burstSeconds) - n, updated: now}
	if b.tokens >= 0 {
		return 0
	}
	return time.Duration(min(-b.tokens/rate, maxThrottle.Seconds()) * float64(time.Second))
}

// makeRoom reports whether another bucket fits. It may drop full buckets, which are the same as new ones.
func (m *Manager) makeRoom(now time.Time) bool {
	if m.buckets == nil {
		m.buckets = map[bucketKey]*bucket{}
	}
	if len(m.buckets) >= maxBuckets && now.Sub(m.lastSweep) >= sweepInterval {
		m.lastSweep = now
		maps.DeleteFunc(m.buckets, func(_ bucketKey, b *bucket) bool { return b.tokensAt(now) >= b.rate*burstSeconds })
	}
	return len(m.buckets) < maxBuckets
}

func recordBytes(r *messages.FetchResponse) (n int) {
	for _, t := range r.Responses {
		for i := range t.Partitions {
			n += len(t.Partitions[i].Records)
		}
	}
	return n
}
