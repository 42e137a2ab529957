// Package admin asks a cluster to do what operators of mirrors want, over its Kafka port: the Admin interface of the KIPs for
// Go programs. createClusterMirror is CreateMirror; addTopicsToMirror AddTopics, or StartTopics with patterns;
// registerMirrorSyncTopics RegisterSyncTopics; unregisterMirrorSyncTopics UnregisterSyncTopics; alterMirrorTopicType
// AlterTypes; recoverMirrorTopics RecoverTopics; stopMirrorTopics StopTopics; listClusterMirrors List and
// describeClusterMirrors Describe. Release, SwitchTopics, FailTopics, Sources and AcceptLoss are ours. Results are per
// topic; the error beside them is of the request as a whole. Refusals are of type *Error.
package admin

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"
	"github.com/twmb/franz-go/pkg/kversion"

	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// Client talks to one cluster. Methods may be called from any goroutine.
type Client struct {
	Kafka *kgo.Client
	seeds []string // as the operator gave them
	sent  sentRequests

	over     kmsg.Requestor // replaces Kafka if set
	sleep    func(context.Context, time.Duration) error
	commands int64 // counted instead of drawn, if over is set
}

// Versions are the ones we send: Kafka's stable ones and every API of our own at its newest. kgo refuses
// keys it does not find here.
func Versions() *kversion.Versions {
	v := kversion.Stable()
	for _, a := range messages.APIs() {
		if a.Own {
			v.SetMaxKeyVersion(a.Key, a.Max)
		}
	}
	return v
}

// New connects lazily; an unreachable cluster shows at the first call.
func New(seeds []string, opts ...kgo.Opt) (*Client, error) {
	c := &Client{seeds: seeds}
	base := []kgo.Opt{kgo.SeedBrokers(seeds...), kgo.MaxVersions(Versions()), kgo.DialTimeout(3 * time.Second),
		kgo.RetryTimeout(10 * time.Second), kgo.ClientID("lockstep-admin"), kgo.WithHooks(&c.sent)}
	var err error
	if c.Kafka, err = kgo.NewClient(append(base, opts...)...); err != nil {
		return nil, fmt.Errorf("create client for %v: %w", seeds, err)
	}
	return c, nil
}

// Over returns a client that sends through r and waits with sleep, as a simulation needs. r must choose versions and
// route requests as franz-go does, and stays the caller's to close. The client's Kafka field is nil.
func Over(r kmsg.Requestor, sleep func(context.Context, time.Duration) error) *Client {
	return &Client{over: r, sleep: sleep}
}

func (c *Client) requestor() kmsg.Requestor { return cmp.Or[kmsg.Requestor](c.over, c.Kafka) }

// Request implements kmsg.Requestor, for requests that have no method of their own.
func (c *Client) Request(ctx context.Context, req kmsg.Request) (kmsg.Response, error) {
	return c.requestor().Request(ctx, req)
}

func (c *Client) pause(ctx context.Context, d time.Duration) error {
	if c.sleep != nil {
		return c.sleep(ctx, d)
	}
	select {
	case <-time.After(d):
	case <-ctx.Done():
	}
	return ctx.Err()
}

// Close drops the connections.
func (c *Client) Close() {
	if c.Kafka != nil {
		c.Kafka.Close()
	}
}

// Error is a refusal by the cluster.
type Error struct {
	Code perr.Code
	Text string
}

func (e *Error) Error() string {
	if e.Text == "" {
		return e.Code.Name() + ": " + e.Code.Message()
	}
	return e.Code.Name() + ": " + e.Text
}

// Refusal returns the *Error for the error code and message of a response, or nil for code 0.
func Refusal(code int16, message *string) error { return refusal(code, message) }

// refusal is nil for code 0.
func refusal(code int16, text *string) error {
	if code == 0 {
		return nil
	}
	e := &Error{Code: perr.Code(code)}
	if text != nil {
		e.Text = *text
	}
	return e
}

// unanswered says which cluster it was, and what to look at when no connection came about.
func (c *Client) unanswered(err error) error {
	if errors.Is(err, kerr.SaslAuthenticationFailed) || errors.Is(err, kerr.UnsupportedSaslMechanism) || errors.Is(err, kerr.IllegalSaslState) {
		return fmt.Errorf("authentication to the cluster at %s failed: %w; check sasl.mechanism and sasl.jaas.config", strings.Join(c.seeds, ","), err)
	}
	if isNetworkError(err) {
		return fmt.Errorf("no broker is reachable at %s: %w; check that the cluster is running and that this is its Kafka listener", strings.Join(c.seeds, ","), err)
	}
	var ended *kgo.ErrFirstReadEOF
	if errors.As(err, &ended) {
		return fmt.Errorf("a broker at %s closed the connection: check that security.protocol matches, that this is its Kafka listener, and "+
			"that the broker is not shutting down (see its log)", strings.Join(c.seeds, ","))
	}
	// The client's error for a first answer that is no frame has no type; it is what any other listener of ours causes.
	if strings.Contains(err.Error(), "invalid large response size") {
		return fmt.Errorf("%s is not a plaintext Kafka listener: %w; check the address and security.protocol", strings.Join(c.seeds, ","), err)
	}
	return fmt.Errorf("request to the cluster at %s: %w", strings.Join(c.seeds, ","), err)
}

// ask sends req and returns the answer as its own type.
func ask[R kmsg.Response](ctx context.Context, c *Client, req kmsg.Request) (R, error) {
	var none R
	sent := c.sent.of(req.Key())
	before := sent.Load()
	res, err := c.requestor().Request(ctx, req)
	if isNetworkError(err) && sent.Load() != before {
		return none, fmt.Errorf("the connection to %s ended before the response: %w; a change may have taken effect, so check the status when the cluster is back",
			strings.Join(c.seeds, ","), err)
	}
	if err != nil {
		return none, c.unanswered(err)
	}
	typed, ok := res.(R)
	if !ok {
		return none, fmt.Errorf("the response to API key %d has unexpected type %T", req.Key(), res)
	}
	return typed, nil
}

// TopicResult is what became of one topic. Warning may stand beside success.
type TopicResult struct {
	Topic   string
	Err     error
	Warning string
}

func text(s *string) string {
	if s == nil {
		return ""
	}
	return *s
}
