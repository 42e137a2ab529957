package console

import (
	"fmt"
	"slices"

	"lockstep/actors/core/mirror"
	"lockstep/protocol/admin"
)

const (
	throttleSetting       = "replication.throttled.rate"
	brokerThrottleSetting = "mirror." + throttleSetting
)

var liftThrottle = step{"The mirror is throttled, and never catches up if producers write faster. If its lag does not fall, raise or remove the limit.",
	mirrorsHere + "--alter {--mirror} --delete-config " + throttleSetting}

var throttledSync = &condition{code: "throttled", severity: info, title: "Mirror {mirror} is throttled, which also limits the producers of its SYNC topics",
	detail:   "Their acks=all writes wait for the mirror, and time out if they are faster than its limit.",
	remedies: []step{{"If the limit was meant only for catching up, remove it.", liftThrottle.command}}}

var throttledBrokers = &condition{code: "brokers-throttled", severity: info, title: "The brokers of {site} throttle mirror {mirror}, which also limits the producers of its SYNC topics",
	detail:   throttledSync.detail,
	remedies: []step{{text: "If the limit was meant only for catching up, restart {site} without " + brokerThrottleSetting + "."}}}

// throttles are the limits that producers at the source meet. No record is at risk, so they change no verdict.
func (v view) throttles() (list []admin.Problem) {
	add := func(c *condition, m mirrorFacts, reason string) {
		p := v.problem(&finding{condition: c, route: v.routeOf(m)})
		p.Reason = reason
		list = append(list, p)
	}
	for _, m := range v.mirrors {
		if !slices.ContainsFunc(m.Topics, func(t mirror.TopicDescription) bool { return t.Phase == mirror.Sync }) {
			continue
		}
		if rate := admin.ThrottledRate(m.Config); rate != "" {
			add(throttledSync, m, fmt.Sprintf("%s is %s bytes per second", throttleSetting, rate))
		}
		if v.brokerThrottle > 0 {
			add(throttledBrokers, m, fmt.Sprintf("%s is %d bytes per second", brokerThrottleSetting, v.brokerThrottle))
		}
	}
	return list
}
