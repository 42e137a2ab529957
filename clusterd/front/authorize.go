package front

import (
	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/clusterd/internal/handler"
	"lockstep/clusterd/security"
	"lockstep/protocol/perr"
)

// caller returns a client as the authorizer sees it.
func (f *Front) caller(from Client) handler.Caller {
	c := handler.Caller{Principal: from.Principal, Addr: from.Addr, Host: from.Host, Access: f.access, Broker: f.broker, Denials: f.denials}
	if from.access != nil {
		c.Access = *from.access
	}
	return c
}

func (f *Front) may(from Client, op access.Operation, t access.ResourceType, name string) bool {
	return f.caller(from).May(op, t, name)
}

func (f *Front) asker(from Client) access.Asker { return f.caller(from).Asker() }

func (f *Front) topicFor(from Client, op access.Operation, img *image.Image, name string, id core.TopicID, byID bool) (*image.Topic, perr.Code) {
	if byID && from.at.hidesID(img, id) {
		return nil, perr.UnknownTopicId
	}
	return f.caller(from).Topic(op, img, name, id, byID)
}

func denial(from Client, op access.Operation, t access.ResourceType, name string) string {
	return handler.Caller{Principal: from.Principal}.Denial(op, t, name)
}

// clusterOperations are those of the cluster. Who may not describe it may not do anything with it, as far as they are told.
func (f *Front) clusterOperations(from Client, asked bool) int32 {
	if asked && !f.caller(from).SeesCluster(access.Describe) {
		return 0
	}
	return f.caller(from).Operations(access.Cluster, access.ClusterName, asked)
}

// credential is what a user of this cluster authenticates with.
func (f *Front) credential(mechanism, user string) (c security.Credential, ok bool) {
	c.Salt, c.StoredKey, c.ServerKey, c.Iterations, ok = f.image().Credential(mechanism, user)
	return c, ok
}
