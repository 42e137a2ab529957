package evidence

import (
	"cmp"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/time/rate"

	"lockstep/actors/audit"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// causes lists the requests that enter the history, with the decisions that each can lead to.
var causes = map[int16][]string{
	messages.KeyCreateTopics:                {"TopicCreated"},
	messages.KeyDeleteTopics:                {"TopicDeleted"},
	messages.KeyCreatePartitions:            {"PartitionsAdded"},
	messages.KeyAlterConfigs:                {"TopicConfigured", "BrokerConfigured", "MirrorConfigured"},
	messages.KeyIncrementalAlterConfigs:     {"TopicConfigured", "BrokerConfigured", "MirrorConfigured"},
	messages.KeyCreateAcls:                  {"ACLsAltered"},
	messages.KeyDeleteAcls:                  {"ACLsAltered"},
	messages.KeyAlterClientQuotas:           {"QuotaAltered"},
	messages.KeyAlterUserScramCredentials:   {"CredentialAltered"},
	messages.KeyUpdateFeatures:              {"FeaturesUpdated"},
	messages.KeyElectLeaders:                {"UncleanElection"},
	messages.KeyAlterPartitionReassignments: {"ReassignmentChanged"},
	messages.KeyDeleteRecords:               nil,
	messages.KeyDeleteGroups:                nil,
	messages.KeyOffsetDelete:                nil,
	messages.KeyWriteTxnMarkers:             nil,
	messages.KeyCreateClusterMirror:         {"MirrorCreated"},
	messages.KeyDeleteClusterMirror:         {"MirrorDeleted"},
	messages.KeyAddTopicsToMirror:           {"TopicAdded", "PatternStateChanged", "DesiredTypeChanged"},
	messages.KeyAlterMirrorPatterns:         {"PatternStateChanged", "DesiredTypeChanged", "TopicUnclaimed", "TopicStopping"},
	messages.KeyAlterMirrorTopicType:        {"DesiredTypeChanged", "TopicUnclaimed"},
	messages.KeyStopMirrorTopics:            {"TopicStopping", "TopicFailingOver", "SwitchoverIssued", "PatternStateChanged"},
	messages.KeyPauseMirrorTopics:           {"TopicPaused", "TopicUnclaimed"},
	messages.KeyResumeMirrorTopics:          {"TopicPaused"},
	messages.KeyRecoverMirrorTopics:         {"TopicRecovered", "SourceAccepted"},
	messages.KeyRebindMirror:                {"MirrorBound"},
	messages.KeyRegisterMirrorSyncTopic:     {"TopicRegistered", "MirrorBound"},
	messages.KeyUnregisterMirrorSyncTopic:   {"TopicUnregistered"},
	messages.KeySupersedeMirrorTopics:       {"TopicFenced", "TopicSuperseded", "FailoverContested"},
}

const (
	maxNames     = 20
	maxNameBytes = 256
	resultOK     = "OK"
	// Anyone can send requests that change nothing, so those enter the history at a limited rate.
	idleRequestBurst = 100
	idleRequestEvery = 10 * time.Minute
)

// request is one that has not been answered yet.
type request struct {
	audit.Record
	causes   []string
	topics   map[string]bool // empty if it may concern any
	decided  bool
	mayProbe bool // mirrors also send it just to learn the source's state
}

type limitKey struct{ action, result string }

type limit struct {
	*rate.Limiter
	omitted int
}

// Kafka starts the record of an administrative request, and returns nil for any other. Settings and error messages are
// left out, because they can contain secrets.
func (r *Recorder) Kafka(req kmsg.Request, principal, address, clientID string) func(kmsg.Response) {
	decisions, administrative := causes[req.Key()]
	if !administrative {
		return nil
	}
	api, _ := messages.APIOf(req.Key())
	p := &request{Action: api.Name, Principal: principal, Client: address + " " + clip(clientID), causes: decisions, topics: map[string]bool{}}
	if dryRun := p.describe(req); dryRun {
		return nil
	}
	finish := r.begin(p)
	return func(resp kmsg.Response) { finish(resultOf(resp)) }
}

// Broker starts the record of a request to stop or start a broker.
func (r *Recorder) Broker(path, principal, address string) func(error) {
	finish := r.begin(&request{Action: "AlterBroker", Principal: principal, Client: address, Detail: clip(path), causes: []string{"BrokerChanged", "NodeChanged", "NodeRemoved", "ReassignmentChanged"}})
	return func(err error) {
		if err != nil {
			finish("FAILED")
			return
		}
		finish(resultOK)
	}
}

func (p *request) describe(req kmsg.Request) (dryRun bool) {
	var details []string
	byPattern := false
	eachField("", reflect.ValueOf(req), func(name string, v reflect.Value) {
		switch {
		case v.IsZero():
		case name == "ValidateOnly" || name == "DryRun":
			dryRun = true
		case name == "MirrorName":
			p.Mirror = cmp.Or(p.Mirror, clip(v.String()))
		case name == "Topic" || name == "TopicName" || name == "TopicNames":
			p.addTopic(audit.Topic{Name: clip(v.String())})
			p.topics[v.String()] = true
		case len(details) >= maxNames:
		case v.Kind() == reflect.Bool:
			details = append(details, name)
		case slices.Contains([]string{"Patterns", "IncludePatterns", "ResourceName", "Group", "Groups", "Principal", "Offset"}, name):
			details, byPattern = append(details, name+"="+clip(fmt.Sprint(v))), byPattern || strings.HasSuffix(name, "Patterns")
		}
	})
	if p.Detail = strings.Join(details, " "); byPattern {
		clear(p.topics)
	}
	const modeRelease, liftHold = 2, 2
	switch req := req.(type) {
	case *messages.CreateTopicsRequest:
		for _, t := range req.Topics {
			p.addTopic(audit.Topic{Name: clip(t.Name)})
			p.topics[t.Name] = true
		}
	case *messages.StopMirrorTopicsRequest:
		p.Action = cmp.Or(map[int8]string{1: "Switchover", 2: "Failover"}[req.Verb], p.Action)
	case *messages.UnregisterMirrorSyncTopicRequest:
		if req.Mode == modeRelease {
			p.Action, p.causes = "ReleaseSync", []string{"MirrorReleased", "SuccessionEnded"}
		}
		if req.Mode == modeRelease && req.Hold == liftHold {
			p.Action, p.causes = "LiftHold", []string{"HoldLifted"}
		}
	case *messages.RegisterMirrorSyncTopicRequest:
		p.mayProbe = true
	}
	return dryRun
}

func (p *request) addTopic(t audit.Topic) {
	if len(p.Topics) < maxNames && !slices.ContainsFunc(p.Topics, func(old audit.Topic) bool { return old.Name == t.Name }) {
		p.Topics = append(p.Topics, t)
	}
}

// eachField visits the scalar fields of a message at any depth.
func eachField(name string, v reflect.Value, visit func(string, reflect.Value)) {
	switch v = reflect.Indirect(v); {
	case !v.IsValid():
	case v.Kind() == reflect.Struct:
		for field, value := range v.Fields() {
			if field.IsExported() {
				eachField(field.Name, value, visit)
			}
		}
	case v.Kind() == reflect.Slice:
		for i := 0; i < v.Len() && v.Type().Elem().Kind() != reflect.Uint8; i++ {
			eachField(name, v.Index(i), visit)
		}
	default:
		visit(name, v)
	}
}

// resultOf names the first error in a response.
func resultOf(resp kmsg.Response) string {
	if resp == nil {
		return string(audit.Unknown)
	}
	result := resultOK
	eachField("", reflect.ValueOf(resp), func(name string, v reflect.Value) {
		if name == "ErrorCode" && result == resultOK && !v.IsZero() {
			result = perr.Code(v.Int()).Name()
		}
	})
	return result
}

func (r *Recorder) begin(p *request) (finish func(result string)) {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.inFlight[p] = true
	return func(result string) {
		r.mu.Lock()
		defer r.mu.Unlock()
		if !r.inFlight[p] {
			return
		}
		delete(r.inFlight, p)
		if p.mayProbe && !p.decided && (result == resultOK || result == perr.UnknownTopicId.Name()) {
			return
		}
		key := limitKey{p.Action, result}
		if r.limits[key] == nil {
			r.limits[key] = &limit{Limiter: rate.NewLimiter(rate.Every(idleRequestEvery), idleRequestBurst)}
		}
		l := r.limits[key]
		if !p.decided && !l.AllowN(r.now(), 1) {
			l.omitted++
			return
		}
		p.TimeMs, p.Result, p.Omitted, l.omitted = r.now().UnixMilli(), result, l.omitted, 0
		if r.relay == nil || !r.relay(p.Record) {
			r.write(nil, p.Record)
		}
	}
}

// attribute names the sender of the request in flight that asks for a decision. If several do, it names them all.
func (r *Recorder) attribute(d audit.Record) audit.Record {
	if d.Principal != "" { // an automatic decision, whatever else is in flight
		return d
	}
	var principals []string
	for p := range r.inFlight {
		sameTopic := len(p.topics) == 0 || len(d.Topics) == 0 || slices.ContainsFunc(d.Topics, func(t audit.Topic) bool { return p.topics[t.Name] })
		if slices.Contains(p.causes, d.Action) && sameTopic && (p.Mirror == "" || d.Mirror == "" || p.Mirror == d.Mirror) {
			principals, d.Client, p.decided = append(principals, p.Principal), p.Client, true
			for _, t := range d.Topics {
				p.addTopic(t)
			}
		}
	}
	if len(principals) > 1 {
		d.Client = ""
	}
	slices.Sort(principals)
	d.Principal = strings.Join(slices.Compact(principals), " or ")
	return d
}

func clip(text string) string { return strings.ToValidUTF8(text[:min(len(text), maxNameBytes)], "") }
