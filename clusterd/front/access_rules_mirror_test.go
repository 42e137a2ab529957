package front

import (
	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// mirrorRules are those of the mirroring KIPs' keys, and of a fetch that reports floors (docs/reference/permissions.md, F47).
var mirrorRules = []accessRule{
	{key: messages.KeyFetch, from: 20, below: 21, needs: "CLUSTER_ACTION CLUSTER, READ TOPIC:" + secretGated, denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(id core.TopicID, _ int16) kmsg.Request {
		r := fetchRequest(1<<20, ask{topic: id})
		r.MirrorReplicaInfo.MirrorName = secretMirror
		t := messages.NewFetchRequestMirroredTopics()
		t.TopicId, t.Partitions = id, []messages.FetchRequestMirroredTopicPartition{messages.NewFetchRequestMirroredTopicPartition()}
		r.MirrorReplicaInfo.Topics = append(r.MirrorReplicaInfo.Topics, t)
		return r
	}},
	{key: messages.KeyAddTopicsToMirror, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(_ core.TopicID, version int16) kmsg.Request {
		r := messages.NewPtrAddTopicsToMirrorRequest()
		t := messages.NewAddTopicsToMirrorRequestTopicState()
		t.TopicName = "far"
		if r.MirrorName = secretMirror; version == 0 {
			t.MirrorName = text(secretMirror)
		}
		r.Topics = append(r.Topics, t)
		return r
	}},
	{key: messages.KeyStopMirrorTopics, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrStopMirrorTopicsRequest()
		r.MirrorName, r.Patterns = secretMirror, []string{".*"}
		return r
	}},
	{key: messages.KeyPauseMirrorTopics, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.PauseMirrorTopicsRequest{MirrorName: secretMirror}
	}},
	{key: messages.KeyResumeMirrorTopics, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.ResumeMirrorTopicsRequest{MirrorName: secretMirror}
	}},
	{key: messages.KeyDeleteClusterMirror, needs: "DELETE CLUSTER_MIRROR:gone", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.DeleteClusterMirrorRequest{MirrorName: "gone"}
	}},
	{key: messages.KeyRegisterMirrorPatterns, needs: "CLUSTER_ACTION CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.RegisterMirrorPatternsRequest{MirrorName: secretMirror, ClusterId: "other"}
	}},
	{key: messages.KeyMirrorHeartbeat, needs: "CLUSTER_ACTION CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.MirrorHeartbeatRequest{MirrorName: secretMirror, ClusterId: "other", Run: [16]byte{1}}
	}},
	{key: messages.KeyAlterMirrorPatterns, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.AlterMirrorPatternsRequest{MirrorName: secretMirror}
	}},
	{key: messages.KeyRebindMirror, needs: "ALTER CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.RebindMirrorRequest{MirrorName: "m", Principal: string(stranger)}
	}},
	{key: messages.KeyListClusterMirrors, needs: "DESCRIBE CLUSTER_MIRROR", ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrListClusterMirrorsRequest()
		r.IncludeTopicNames = true
		return r
	}},
	{key: messages.KeyDescribeClusterMirrors, needs: "DESCRIBE CLUSTER_MIRROR", denied: "Mirrors", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrDescribeClusterMirrorsRequest()
		r.MirrorNames, r.IncludeAuthorizedOperations = []string{secretMirror}, true
		return r
	}},
	{key: messages.KeyDescribeClusterMirrors, needs: "DESCRIBE CLUSTER_MIRROR", ask: func(core.TopicID, int16) kmsg.Request {
		return messages.NewPtrDescribeClusterMirrorsRequest()
	}},
	{key: messages.KeyCreateClusterMirror, needs: "CREATE CLUSTER_MIRROR:new", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrCreateClusterMirrorRequest()
		r.MirrorName = "new"
		for name, value := range farSource {
			c := messages.NewCreateClusterMirrorRequestConfig()
			c.Name, c.Value = name, &value
			r.Configs = append(r.Configs, c)
		}
		return r
	}},
	{key: messages.KeyRegisterMirrorSyncTopic, needs: "CLUSTER_ACTION CLUSTER, READ TOPIC:" + secretGated, denied: "Topics", code: perr.ClusterAuthorizationFailed, ask: func(id core.TopicID, _ int16) kmsg.Request {
		r := messages.NewPtrRegisterMirrorSyncTopicRequest()
		r.MirrorName, r.ClusterId = "new", "dc9"
		t := messages.NewRegisterMirrorSyncTopicRequestTopicState()
		t.TopicId, t.TopicName, t.Generation, t.MinIsr, t.DataIncarnation, t.Path = id, secretGated, 1, 1, [16]byte{9}, []string{"dc9"}
		r.Topics = append(r.Topics, t)
		return r
	}},
	{key: messages.KeyUnregisterMirrorSyncTopic, needs: "CLUSTER_ACTION CLUSTER", denied: "-, Topics", code: perr.ClusterAuthorizationFailed, ask: unregisterSecret(modeDemote)},
	{key: messages.KeyUnregisterMirrorSyncTopic, needs: "ALTER CLUSTER_MIRROR:m", denied: "-, Topics", code: perr.ClusterMirrorAuthorizationFailed, ask: unregisterSecret(modeRelease)},
	{key: messages.KeyAlterMirrorTopicType, needs: "ALTER CLUSTER_MIRROR", denied: "Topics", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrAlterMirrorTopicTypeRequest()
		t := messages.NewAlterMirrorTopicTypeRequestAlterMirrorTopic()
		t.TopicName = "far"
		r.MirrorName, r.Topics = secretMirror, append(r.Topics, t)
		return r
	}},
	{key: messages.KeyRecoverMirrorTopics, needs: "ALTER CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		r := messages.NewPtrRecoverMirrorTopicsRequest()
		t := messages.NewRecoverMirrorTopicsRequestTopicState()
		t.TopicName = "far"
		r.MirrorName, r.Topics = secretMirror, append(r.Topics, t)
		return r
	}},
	{key: messages.KeyFetchMirrorMetadata, needs: "DESCRIBE TOPIC", ask: func(core.TopicID, int16) kmsg.Request {
		return messages.NewPtrFetchMirrorMetadataRequest()
	}},
	{key: messages.KeyDescribeMirrorMetadata, needs: "DESCRIBE CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.DescribeMirrorMetadataRequest{MirrorName: secretMirror, Preview: true}
	}},
	{key: messages.KeyOpenMirrorLink, needs: "CLUSTER_ACTION CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.OpenMirrorLinkRequest{ClusterId: "dc2", MirrorName: "unbound"}
	}},
	{key: messages.KeyDiagnoseMirror, needs: "DESCRIBE CLUSTER_MIRROR", denied: "-", code: perr.ClusterMirrorAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.DiagnoseMirrorRequest{MirrorName: secretMirror}
	}},
	{key: messages.KeyDiagnoseMirror, needs: "DESCRIBE CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(core.TopicID, int16) kmsg.Request {
		return &messages.DiagnoseMirrorRequest{Host: true}
	}},
	{key: messages.KeySupersedeMirrorTopics, needs: "CLUSTER_ACTION CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(id core.TopicID, _ int16) kmsg.Request {
		r := messages.NewPtrSupersedeMirrorTopicsRequest()
		t := messages.NewSupersedeMirrorTopicsRequestTopicState()
		t.TopicId, t.TopicName, t.Generation, t.Era = id, secretGated, 1, 1
		r.MirrorName, r.ClusterId, r.Mode, r.Topics = "m", "dc2", 4, append(r.Topics, t)
		return r
	}},
	{key: messages.KeySupersedeMirrorTopics, needs: "ALTER CLUSTER", denied: "-", code: perr.ClusterAuthorizationFailed, ask: func(id core.TopicID, _ int16) kmsg.Request {
		return &messages.SupersedeMirrorTopicsRequest{MirrorName: "m", ClusterId: "dc2", Mode: 4, ByOperator: true,
			Topics: []messages.SupersedeMirrorTopicsRequestTopicState{{TopicId: id, TopicName: secretGated, Era: 1}}}
	}},
}

func unregisterSecret(mode int8) func(core.TopicID, int16) kmsg.Request {
	return func(id core.TopicID, _ int16) kmsg.Request {
		r := messages.NewPtrUnregisterMirrorSyncTopicRequest()
		t := messages.NewUnregisterMirrorSyncTopicRequestTopicState()
		t.TopicId, t.TopicName, t.Generation = id, secretGated, 99
		r.MirrorName, r.ClusterId, r.Mode, r.Topics = "m", "dc2", mode, append(r.Topics, t)
		return r
	}
}
