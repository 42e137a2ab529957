package console

import (
	"cmp"
	"fmt"
	"slices"

	"lockstep/actors/core"
	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

// route identifies a mirror between two sites.
type route struct{ source, destination, mirror string }

// leg is the condition of one topic on one route. A topic without a mirror has a leg with the zero route.
type leg struct {
	route
	*condition
	reason       string
	subject      string // see findingKey
	lag          int64  // records that the destination lacks; -1: unknown
	contactAgeMs int64  // -1: no contact
}

func newLeg(r route, c *condition) leg { return leg{route: r, condition: c, lag: -1, contactAgeMs: -1} }

// rpo is "0" only where that is guaranteed. A copy that happens to have caught up gets other words.
func (l leg) rpo() string {
	switch {
	case l.state == admin.ProtectionFull:
		return "0"
	case l.state == admin.ProtectionDeleted:
		return "-"
	case l.state == admin.ProtectionUnproven:
		return "unproven"
	case l.state == admin.ProtectionBlocked, l.state == admin.ProtectionUnknown, l.state == admin.ProtectionMoved:
		return "unknown"
	case l.lag >= 0:
		return fmt.Sprintf("unbounded, lag %d", l.lag)
	default:
		return "unbounded"
	}
}

type topic struct {
	id       core.TopicID // zero if the topic exists only at a source
	name     string
	legs     []leg
	decisive leg // the one that gives the topic its state
	// copied is set if a mirror of this site copies the topic or once did, on the route inbound.
	copied   *mirror.TopicDescription
	inbound  route
	readOnly bool
	sync     bool // an operator wants it mirrored synchronously
}

// findingKey groups topics into one problem. subject is the broker, application or task that the problem is about.
type findingKey struct {
	*condition
	route
	subject string
}

type finding struct {
	findingKey
	topics  []*topic
	reasons map[*topic]string // under nil if the finding is not about topics
}

// assessment is immutable once assess has returned it.
type assessment struct {
	*facts
	site     string
	topics   []*topic // worst first
	deleted  []*topic // copies of deleted topics; not among topics
	byName   map[string]*topic
	findings map[findingKey]*finding
	links    []admin.Link
	stages   []admin.AckStage
}

func assess(f *facts) *assessment {
	a := &assessment{facts: f, site: string(f.image.Cluster), byName: map[string]*topic{}, findings: map[findingKey]*finding{}}
	a.addLocalTopics()
	a.assessCopies()
	a.assessSources()
	for _, t := range a.topics {
		a.decide(t)
	}
	slices.SortFunc(a.topics, func(x, y *topic) int { return cmp.Or(worseLeg(x.decisive, y.decisive), cmp.Compare(x.name, y.name)) })
	a.assessReleasedPatterns()
	a.assessFailover()
	a.assessUnmirrored()
	a.assessBrokers()
	a.assessApplications()
	a.assessClients()
	for _, part := range f.unreadable {
		a.report(findingKey{condition: unreadable, subject: part}, nil, "")
	}
	for _, found := range a.findings {
		slices.SortFunc(found.topics, func(x, y *topic) int { return cmp.Compare(x.name, y.name) })
	}
	a.links = a.summarizeLinks()
	a.stages = a.summarizeStages()
	return a
}

func (a *assessment) add(t *topic) *topic {
	a.topics = append(a.topics, t)
	if a.byName[t.name] == nil {
		a.byName[t.name] = t
	}
	return t
}

func (a *assessment) report(key findingKey, t *topic, reason string) {
	found := a.findings[key]
	if found == nil {
		found = &finding{findingKey: key, reasons: map[*topic]string{}}
		a.findings[key] = found
	}
	if _, repeated := found.reasons[t]; !repeated && t != nil {
		found.topics = append(found.topics, t)
	}
	found.reasons[t] = reason
}

func (a *assessment) assessBrokers() {
	for id, b := range a.image.Brokers {
		key := findingKey{subject: fmt.Sprint(int32(id))}
		switch {
		case !b.Live && a.image.MultiNode():
			key.condition = nodeDown
		case !b.Live:
			key.condition = brokerDown
		case slices.Contains(a.fullVolumes, id):
			key.condition = volumeFull
		case b.Lossy:
			key.condition = brokerLossy
		default:
			continue
		}
		a.report(key, nil, b.Text)
	}
}

func count(n int, noun string) string {
	if n != 1 {
		noun += "s"
	}
	return fmt.Sprintf("%d %s", n, noun)
}

// addLag keeps a sum unknown if any part is.
func addLag(sum, lag int64) int64 {
	if sum < 0 || lag < 0 {
		return -1
	}
	return sum + lag
}
