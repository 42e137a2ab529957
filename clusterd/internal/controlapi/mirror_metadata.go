package controlapi

import (
	"fmt"
	"maps"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/core/mirror"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/perr"
	"lockstep/protocol/properties"
)

const noMetadataSync = "this cluster runs without metadata sync"

// metadataSync is nil in a program that embeds the brokers without the daemon.
func (h *Handlers) metadataSync() *metasync.Service { return metasync.Of(h.Cluster) }

// siteRole tells the controller whether a change of an ACL, a quota or a user is made for a pair or for this site.
func (h *Handlers) siteRole() controller.SiteRole {
	sync := h.metadataSync()
	return roleIn(h.Cluster.Newest(), sync != nil && sync.HoldsChanges())
}

func roleIn(img *image.Image, holdsChanges bool) controller.SiteRole {
	role := controller.SiteAlone
	var hasCopies, tookOver bool
	for id := range img.Topics {
		m, mirrored := img.Mirrors[id]
		switch sync := img.Sync[id]; {
		case mirrored && m.State != image.MirrorStopped && !m.Opening && !m.Deleted:
			hasCopies = true
		case !sync.Fence.Moved && (len(sync.Gates)+len(sync.Released) > 0 || m.Era > 0 || sync.Era > 0): // the era outlasts the mirror
			role, tookOver = controller.SiteWriter, tookOver || m.Era > 0 && !m.Deleted && !m.Standby
		case sync.Fence.Moved && role == controller.SiteAlone:
			role = controller.SiteFormerWriter
		}
	}
	switch {
	case hasCopies && tookOver:
		return controller.SitePartialWriter
	case hasCopies:
		return controller.SiteStandby
	case holdsChanges:
		return controller.SiteWaitingWriter
	}
	return role
}

// defaultACLSync turns ACL sync on in the settings of a new mirror. The default is written into them because its
// absence marks the mirrors of older releases, which must not start to copy ACLs after an upgrade.
func (call *Call) defaultACLSync(config map[string]string) {
	if _, given := properties.MirrorSetting(config, metasync.ACLsInclude); !given && call.Access.On && call.SeesCluster(access.Alter) {
		config[metasync.ACLsInclude] = "*"
	}
}

// checkMetadataSync validates the metadata settings of a mirror. Whoever chooses a mirror's source chooses the ACLs,
// users and quotas it copies, so that takes the permission to change them directly.
func (call *Call) checkMetadataSync(img *image.Image, before, config map[string]string) (perr.Code, string) {
	c, err := metasync.ParseConfig(config)
	_, optional := properties.MirrorSetting(config, metasync.CopyIfAllowed)
	switch {
	case err != nil:
		return perr.InvalidConfig, err.Error()
	case optional && !img.Supports(image.FeatureLevel3):
		return perr.InvalidConfig, metasync.CopyIfAllowed + " needs release 0.4 on every node: upgrade them first"
	case maps.Equal(policySettings(before), policySettings(config)):
	case c.CopiesAccess() && !call.MayCluster(access.Alter):
		return perr.ClusterAuthorizationFailed, fmt.Sprintf("the mirror copies ACLs or users (%s, %s): %s",
			metasync.ACLsInclude, metasync.UsersInclude, call.ClusterDenial(access.Alter))
	case c.CopiesQuotas() && !call.MayCluster(access.AlterConfigs):
		return perr.ClusterAuthorizationFailed, fmt.Sprintf("the mirror copies quotas (%s): %s",
			metasync.SyncQuotas, call.ClusterDenial(access.AlterConfigs))
	}
	return perr.None, ""
}

// policySettings picks the mirror settings that decide which policies are copied, and from whom.
func policySettings(config map[string]string) map[string]string {
	prefixes := []string{bootstrapServers, "security.", "ssl.", "sasl.", metasync.ACLsInclude, metasync.UsersInclude, metasync.SyncQuotas, metasync.CopyIfAllowed}
	return settingsWithPrefix(config, prefixes)
}

// setUnlessMirrored is setTopic for a client. It refuses to change a setting that a copy takes from its source.
func (h *Handlers) setUnlessMirrored(change controller.AlterTopic, answer func(perr.Code, string)) {
	img := h.Cluster.Newest()
	m, mirrored := img.Mirrors[change.ID]
	topic, exists := img.Topic(change.ID)
	if !exists || !mirrored || m.State == image.MirrorStopped {
		h.setOwnTopic(change, answer)
		return
	}
	h.withMirror(m.Mirror, answer, func(d mirror.Description) {
		config, _ := metasync.ParseConfig(d.Config) // what is invalid excludes nothing, here as in the sync
		if why := config.RefuseAlter(m.Mirror, topic, change); why != "" {
			answer(perr.PolicyViolation, why)
			return
		}
		h.setTopic(change, answer)
	})
}

func (h *Handlers) setOwnTopic(change controller.AlterTopic, answer func(perr.Code, string)) {
	h.setTopic(change, func(code perr.Code, why string) {
		sync := h.metadataSync()
		if code != perr.None || change.DryRun || sync == nil {
			answer(code, why)
			return
		}
		sync.TopicAltered(change, func(err error) {
			if err != nil {
				code, why = perr.RequestTimedOut, "the settings changed, but are not recorded as confirmed, so retention and compaction may still be suspended; retry: "+err.Error()
			}
			answer(code, why)
		})
	})
}
