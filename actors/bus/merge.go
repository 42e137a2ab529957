package bus

import (
	"maps"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/protocol/messages"
)

const (
	// maxMerged bounds the topics of one request. Its response waits for the slowest of them, about a second at most.
	maxMerged = 128
	// maxTopicsAsked bounds those of all requests in flight, so that a busy source responds before they time out.
	maxTopicsAsked = 512
)

// mergesWith reports whether two commands can share a request. Thousands of topics would otherwise take a connection
// and several round trips each, while their producers wait.
func (c command) mergesWith(other command) bool {
	return c.repeated && other.repeated && c.about.mirror == other.about.mirror &&
		c.via == other.via && headerOf(c.request) == headerOf(other.request) && maps.Equal(c.config, other.config)
}

// header is what can differ between the requests of one mirror, apart from their topics.
type header struct {
	key    int16
	mode   int8
	prefix int32
}

func headerOf(req kmsg.Request) header {
	h := header{key: req.Key()}
	switch r := req.(type) {
	case *messages.RegisterMirrorSyncTopicRequest:
		h.prefix = r.ProducerIdPrefix
	case *messages.UnregisterMirrorSyncTopicRequest:
		h.mode = r.Mode
	case *messages.SupersedeMirrorTopicsRequest:
		h.mode = r.Mode
	}
	return h
}

// merge adds the topics of all commands to the request of the first.
func merge(commands []command) kmsg.Request {
	first := commands[0].request
	for _, c := range commands[1:] {
		switch r := first.(type) {
		case *messages.RegisterMirrorSyncTopicRequest:
			r.Topics = append(r.Topics, c.request.(*messages.RegisterMirrorSyncTopicRequest).Topics...)
		case *messages.UnregisterMirrorSyncTopicRequest:
			r.Topics = append(r.Topics, c.request.(*messages.UnregisterMirrorSyncTopicRequest).Topics...)
		case *messages.SupersedeMirrorTopicsRequest:
			r.Topics = append(r.Topics, c.request.(*messages.SupersedeMirrorTopicsRequest).Topics...)
		}
	}
	return first
}
