package front

import (
	"errors"
	"fmt"
	"net"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/internal/routing"
	"lockstep/protocol/perr"
)

// ServeWhileActive serves the service listener in the background, whenever its port is open, until Close.
func (f *Front) ServeWhileActive(port *routing.Port, at Listener) {
	f.server.Go(func() { port.Run(serviceServer{f, at}, f.server.Done()) })
}

// serviceServer implements routing.Server.
type serviceServer struct {
	front *Front
	at    Listener
}

func (s serviceServer) Serve(socket net.Listener) {
	if err := s.front.Serve(socket, s.at); err != nil && !errors.Is(err, net.ErrClosed) {
		s.front.log.Error("Kafka listener failed", "listener", s.at.Name, "err", err)
	}
}

func (s serviceServer) Disconnect() { s.front.server.Disconnect(s.at.Name) }

// hidesID reports whether a topic id is that of a kept copy, and this is the service listener. An application that still
// has the id means the deleted topic, and must learn that it is gone. The listener may be nil.
func (l *Listener) hidesID(img *image.Image, id core.TopicID) bool {
	if l == nil || !l.Service {
		return false
	}
	t := img.Topics[id]
	return t != nil && core.IsOldCopy(t.Name) && img.Mirrors[id].State == image.MirrorMirroring
}

// takeHiddenIDs removes the ids of deleted topics from a DeleteTopics request, because the controller does not know the
// listener. It returns the items for the response.
func (l *Listener) takeHiddenIDs(img *image.Image, req kmsg.Request) (unknown []kmsg.DeleteTopicsResponseTopic) {
	if r, deletes := req.(*kmsg.DeleteTopicsRequest); deletes {
		r.Topics = slices.DeleteFunc(r.Topics, func(t kmsg.DeleteTopicsRequestTopic) bool {
			hidden := t.Topic == nil && l.hidesID(img, t.TopicID)
			if hidden {
				unknown = append(unknown, kmsg.DeleteTopicsResponseTopic{TopicID: t.TopicID, ErrorCode: int16(perr.UnknownTopicId), ErrorMessage: text(perr.UnknownTopicId.Message())})
			}
			return hidden
		})
	}
	return unknown
}

// shownID is the id that this listener's clients get for a topic.
func (l *Listener) shownID(img *image.Image, id core.TopicID) core.TopicID {
	if l.hidesID(img, id) {
		return handler.SecondID(id)
	}
	return id
}

// storedID undoes shownID.
func storedID(img *image.Image, id core.TopicID) core.TopicID {
	if t, code := handler.FindTopic(img, "", id, true); code == perr.None {
		return t.ID
	}
	return id
}

// refuses keeps mirrors and their commands off the service listener. It closes when the mirror is silent or the writes
// move, so a mirror that used it could never reopen it, and a failback would cut its own connections.
func (l *Listener) refuses(key int16) (perr.Code, string) {
	if !l.Service || key < firstMirrorKey {
		return perr.None, ""
	}
	return perr.InvalidRequest, fmt.Sprintf("listener %s is the service listener, which closes at the standby site: use another listener for mirrors and clusterctl", l.Name)
}
