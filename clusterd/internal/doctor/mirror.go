package doctor

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/bus"
	"lockstep/actors/bus/facts"
	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/actors/fetcher"
	"lockstep/protocol/client"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
	"lockstep/protocol/standing"
)

const (
	slowRoundTrip    = 100 * time.Millisecond
	roundTripSamples = 3
	maxClockSkew     = time.Second
)

// Mirror is a mirror to check, at its destination.
type Mirror struct {
	Cluster  core.ClusterID // the destination
	Name     core.MirrorName
	Settings map[string]string
	Config   fetcher.Config
	Topics   []string
	Sync     bool     // some topic or pattern is meant to be SYNC
	Gaps     []string // why source topics that match a pattern are not protected
	Bus      *bus.Bus
	Paired   bool // the mirror has a witness
}

// InvalidSettings is the finding for a mirror whose settings cannot be read.
func InvalidSettings(err error) Finding {
	return checkBootstrap.problem(Fail, err.Error(), "correct the settings with clusterctl mirrors --alter --mirror-config")
}

// Unconfirmed reports the SYNC topics whose protection the source has not confirmed within their lease.
func Unconfirmed(topics []mirror.TopicDescription) []Finding {
	var names []string
	for _, t := range topics {
		if t.Phase == mirror.Sync && !standing.Of(t.Copy()).Confirmed() {
			names = append(names, t.Name)
		}
	}
	if len(names) == 0 {
		return nil
	}
	return []Finding{checkConfirmed.problem(Fail, fmt.Sprintf("the source is not confirming %d SYNC topic(s): %.300s", len(names), strings.Join(names, ", ")),
		"a restart at either site causes this briefly; if it lasts, check the source, and its etcd if it is multi-node; clusterctl mirrors --describe shows until when each topic was protected")}
}

// Check tests the connection to the source, and with host also the source's disks and limits.
func (m Mirror) Check(ctx context.Context, host bool) (findings []Finding) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	seeds := m.connectAll(ctx, m.Config.Addresses(), checkBootstrap, "check bootstrap.servers, the firewall and that the source is running")
	reached := slices.IndexFunc(seeds, func(b broker) bool { return b.failure == nil })
	for _, b := range seeds {
		if b.failure != nil {
			if reached >= 0 {
				b.failure.Status = Warn
			}
			findings = append(findings, *b.failure)
		}
	}
	if reached < 0 {
		return findings
	}
	seed := seeds[reached]
	findings = append(findings, checkBootstrap.ok("%s is cluster %s", seed.address, m.Config.SourceCluster),
		encryption(seed, time.Now()), checkLogin.ok("accepted over %s", m.Config.Security.Protocol()))
	findings = slices.Concat(findings, timing(ctx, seed.conn), m.rights(ctx, seed.conn))
	for _, gap := range m.Gaps {
		findings = append(findings, checkPatterns.problem(Fail, gap, "fix the cause; the mirror retries by itself, and new topics are protected once this finding is gone"))
	}

	// Behind a firewall that drops packets, each of these runs into a timeout.
	var advertised, link, pair, sourceHost []Finding
	var running sync.WaitGroup
	running.Go(func() { advertised = m.advertised(ctx, seed) })
	running.Go(func() { link = []Finding{judgeLink(m.link(ctx, seed), seed.loopback)} })
	if host && m.Paired {
		running.Go(func() { pair = m.pair(ctx, seed.conn) })
	}
	if host {
		sourceHost = remoteHost(ctx, seed.conn)
	}
	running.Wait()
	return slices.Concat(findings, advertised, link, pair, sourceHost)
}

func serves(conn *client.Conn, key int16) bool {
	_, _, ok := conn.Versions(key)
	return ok
}

// timing uses the fastest of a few requests, which is the one least distorted by queueing.
func timing(ctx context.Context, conn *client.Conn) []Finding {
	var req kmsg.Request = kmsg.NewPtrApiVersionsRequest()
	if serves(conn, messages.KeyDiagnoseMirror) {
		req = &messages.DiagnoseMirrorRequest{}
	}
	clock := checkClock.problem(Skip, "the source does not report its time", "check that both sites use NTP")
	var fastest time.Duration
	for i := range roundTripSamples {
		sent := time.Now()
		resp, err := conn.Do(ctx, req)
		if err != nil {
			return []Finding{checkRoundTrip.problem(Fail, err.Error(), "check the network and the source's log")}
		}
		if took := time.Since(sent); i == 0 || took < fastest {
			fastest = took
			if r, ok := resp.(*messages.DiagnoseMirrorResponse); ok {
				clock = judgeClock(time.UnixMilli(r.TimeMs).Sub(sent.Add(took/2)), took)
			}
		}
	}
	if fastest > slowRoundTrip {
		return []Finding{checkRoundTrip.problem(Warn, milliseconds(fastest),
			"every acks=all write to a SYNC topic waits at least this long: use larger batches, or ASYNC where latency matters more"), clock}
	}
	return []Finding{checkRoundTrip.ok("%s", milliseconds(fastest)), clock}
}

func judgeClock(skew, roundTrip time.Duration) Finding {
	detail := fmt.Sprintf("the source's clock differs by %+d ms", skew.Milliseconds())
	if skew.Abs()-roundTrip/2 > maxClockSkew {
		return checkClock.problem(Warn, detail, "run NTP at both sites: retention and the times in --describe depend on the clocks")
	}
	return checkClock.ok("%s", detail)
}

func (m Mirror) rights(ctx context.Context, conn *client.Conn) (findings []Finding) {
	const manually = "check that the mirror's user has READ and DESCRIBE_CONFIGS on the topics"
	md, err := describe(ctx, conn, m.Topics)
	if err != nil {
		return []Finding{checkACLs.problem(Skip, err.Error(), manually)}
	}
	if md.Version < 8 {
		return []Finding{checkACLs.problem(Skip, "the source is too old to report permissions", manually)}
	}
	allows := func(operations int32, op kmsg.ACLOperation) bool { return operations&(1<<op) != 0 }
	var denied []string
	for _, t := range md.Topics {
		readable := allows(t.AuthorizedOperations, kmsg.ACLOperationRead) && allows(t.AuthorizedOperations, kmsg.ACLOperationDescribeConfigs)
		if t.Topic != nil && (t.ErrorCode == int16(perr.TopicAuthorizationFailed) || t.ErrorCode == 0 && !readable) {
			denied = append(denied, *t.Topic)
		}
	}
	if len(denied) > 0 {
		findings = append(findings, checkACLs.problem(Fail, fmt.Sprintf("the mirror's user cannot copy %d topic(s): %.300s", len(denied), strings.Join(denied, ", ")),
			"at the source, allow it READ and DESCRIBE_CONFIGS on these topics with clusterctl acls add"))
	}
	if acls, _ := properties.MirrorSetting(m.Settings, "acls.include"); acls != "" && !allows(md.AuthorizedOperations, kmsg.ACLOperationDescribe) {
		findings = append(findings, checkACLs.problem(Warn, "the mirror's user cannot copy ACLs",
			"at the source, allow it DESCRIBE on the cluster, or set acls.include to an empty value"))
	}
	if m.deniedSync(ctx, conn) {
		status := Warn
		if m.Sync {
			status = Fail
		}
		findings = append(findings, checkACLs.problem(status, "the mirror's user cannot mirror synchronously",
			"at the source, allow it CLUSTER_ACTION on the cluster; if the mirror was registered by another user, rebind it there"))
	}
	if len(findings) == 0 {
		return []Finding{checkACLs.ok("sufficient for %d mirrored topic(s); group offsets also need DESCRIBE on the groups, which cannot be checked from here", len(m.Topics))}
	}
	return findings
}

// deniedSync sends a registration that the source authorizes and then rejects, because it names no topic id. Metadata
// would report the rights on the cluster only to a user with DESCRIBE on it, and never the registration's principal.
func (m Mirror) deniedSync(ctx context.Context, conn *client.Conn) bool {
	if !serves(conn, messages.KeyRegisterMirrorSyncTopic) {
		return false
	}
	req := messages.NewPtrRegisterMirrorSyncTopicRequest()
	req.ClusterId, req.MirrorName = string(m.Cluster), string(m.Name)
	req.Topics = append(req.Topics, messages.NewRegisterMirrorSyncTopicRequestTopicState())
	resp, err := ask[*messages.RegisterMirrorSyncTopicResponse](ctx, conn, req)
	return err == nil && len(resp.Topics) == 1 && resp.Topics[0].ErrorCode == int16(perr.ClusterAuthorizationFailed)
}

func (m Mirror) link(ctx context.Context, seed broker) bus.LinkStatus {
	if status, known := m.Bus.Status(m.Name); known && status.Err == nil {
		return status
	}
	config := m.Config
	config.Bootstrap = seed.address
	source, err := fetcher.Discover(ctx, config, func(string) bool { return false })
	if err != nil {
		return bus.LinkStatus{Err: err}
	}
	return m.Bus.CheckLink(ctx, facts.Source{Cluster: source.Cluster, Broker: seed.address, NATSURL: source.NATSURL,
		Grants: serves(seed.conn, messages.KeyOpenMirrorLink), Config: m.Settings})
}

func judgeLink(link bus.LinkStatus, loopback bool) Finding {
	const meanwhile = "; until then, mirroring uses the Kafka port alone"
	switch {
	case errors.Is(link.Err, bus.ErrNoNATS):
		return checkNATS.ok("not used: %v", link.Err)
	case errors.Is(link.Err, bus.ErrNoGrant):
		return checkNATS.problem(Warn, link.Err.Error(), "correct the login and the ACLs of the mirror's user"+meanwhile)
	case link.PayloadLimit > 0 && link.PayloadLimit < bus.MaxChunk:
		detail := fmt.Sprintf("%s has a max_payload of %d bytes, so reports are split and large commands use the Kafka port", link.URL, link.PayloadLimit)
		if link.Err != nil {
			detail = link.URL + ": " + link.Err.Error()
		}
		return checkNATS.problem(Warn, detail, "set max_payload of that NATS server to 1MB or more")
	case link.Err != nil:
		return checkNATS.problem(Warn, strings.TrimPrefix(link.URL+": ", ": ")+link.Err.Error(),
			"open the NATS port, and check --nats-listen and --nats-advertise at the source and lockstep.nats.* in the mirror"+meanwhile)
	case link.Signed:
		return checkNATS.ok("the source responds on %s, authenticated", link.URL)
	case !loopback:
		return checkNATS.problem(Warn, link.URL+" accepts unsigned replication progress", "upgrade the source, and enable TLS or SASL on its Kafka listener")
	}
	return checkNATS.ok("the source responds on %s", link.URL)
}

func remoteHost(ctx context.Context, conn *client.Conn) []Finding {
	if !serves(conn, messages.KeyDiagnoseMirror) {
		return []Finding{checkHost.problem(Skip, "the source cannot check its disks and limits", "check them on its hosts")}
	}
	resp, err := ask[*messages.DiagnoseMirrorResponse](ctx, conn, &messages.DiagnoseMirrorRequest{Host: true})
	if err == nil && resp.ErrorCode != 0 {
		err = errors.New(perr.Code(resp.ErrorCode).Name())
	}
	if err != nil {
		return []Finding{checkHost.problem(Skip, "the source's disks and limits: "+err.Error(),
			"run clusterctl doctor against the source, or allow the mirror's user DESCRIBE on that cluster")}
	}
	return resp.Findings
}
