package controlapi

import (
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/actors/shell"
	"lockstep/protocol/perr"
)

// The upgrade types of v1.
const (
	upgradeOnly     int8 = 1
	downgradeSafe   int8 = 2
	downgradeUnsafe int8 = 3
)

// UpdateFeatures v0–2 finalizes feature levels, and level 0 turns a feature off. v1 adds the upgrade type and dry runs. From
// v2 a success lists no features.
func (h *Handlers) UpdateFeatures(r *kmsg.UpdateFeaturesRequest, call *Call) {
	resp := r.ResponseKind().(*kmsg.UpdateFeaturesResponse)
	if !call.requireCluster(access.Alter) {
		return
	}
	cmd := controller.UpdateFeatures{DryRun: r.ValidateOnly}
	named := map[string]bool{}
	for _, u := range r.FeatureUpdates {
		down := u.AllowDowngrade
		if r.Version >= 1 {
			down = u.UpgradeType == downgradeSafe || u.UpgradeType == downgradeUnsafe
			if u.UpgradeType < upgradeOnly || u.UpgradeType > downgradeUnsafe {
				call.Fail(perr.InvalidRequest, fmt.Sprintf("feature %s: invalid update type %d; use 1 (upgrade), 2 (safe downgrade) or 3 (unsafe downgrade)", u.Feature, u.UpgradeType))
				return
			}
		}
		known := slices.ContainsFunc(controller.Features, func(f controller.Feature) bool { return f.Name == u.Feature })
		if s, some := controller.FindSetting(u.Feature); known && some && u.MaxVersionLevel > 0 && h.brokerSetting(s).value == "0" {
			call.Fail(perr.FeatureUpdateFailed, fmt.Sprintf("clusterd was started with %s=0: start it without that setting first", u.Feature))
			return
		}
		cmd.Updates = append(cmd.Updates, controller.FeatureUpdate{Feature: u.Feature, Level: u.MaxVersionLevel, Downgrade: down})
		if named[u.Feature] || !known {
			break // this update fails the request, so the rest need not be sent
		}
		named[u.Feature] = true
	}
	shell.Ask(h.Cluster.ToController(), cmd, func(e controller.FeaturesAnswered, failed *shell.Failed) {
		if failed != nil {
			call.Fail(perr.RequestTimedOut, failed.Text)
			return
		}
		for _, result := range e.Results {
			if result.Code != perr.None {
				// As in Kafka, one error fails all features and the response lists none.
				call.Fail(result.Code, "The update failed for all features since the following feature had an error: "+result.Text)
				return
			}
			if r.Version < 2 {
				resp.Results = append(resp.Results, kmsg.UpdateFeaturesResponseResult{Feature: result.Feature, ErrorMessage: text(result.Text)})
			}
		}
		// Clients look at another broker's ApiVersions at once.
		h.whenFeatures(cmd, func() { call.Reply(resp) })
	})
}

// whenFeatures calls done when this broker's image has the levels of cmd, or after a second.
func (h *Handlers) whenFeatures(cmd controller.UpdateFeatures, done func()) {
	h.whenSeen(func(img *image.Image) bool {
		return cmd.DryRun || !slices.ContainsFunc(cmd.Updates, func(u controller.FeatureUpdate) bool { return img.Feature(u.Feature) != u.Level })
	}, done)
}
