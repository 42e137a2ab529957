package console

import (
	"fmt"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/clusterd/internal/metasync"
	"lockstep/protocol/admin"
)

// entriesNamed bounds the principals and policies that one problem names.
const entriesNamed = 8

// These concern what clients meet after a failover. Every record is as safe as without them, so they are notices.
// Those that end the readiness of a pair are also its ClientObstacle.
var (
	lockedOut = &condition{code: "locked-out", severity: info, title: "After a failover, {subject} of {source} could not log in or write",
		detail: "{site} lacks their users, their SASL mechanism or their ACLs.",
		remedies: []step{{text: "Create them at {site}, or let the mirror copy them with its settings acls.include and lockstep.scram.users.include."},
			{"List them all.", mirrorsHere + "--failover {--mirror} --preview"}}}
	accessDiffers = &condition{code: "access-differs", severity: info, title: "{site} and {source} differ in {subject}",
		detail: "The mirror does not overwrite these. A failover would change who may log in, what they may do, or their quotas.",
		remedies: []step{{text: "If {site} is right, make the same change at {source}. Otherwise set or delete the entry at {site} as {source} has it."},
			{text: "A password that was changed at {site} follows again once you delete the user there and set it at {source}."}}}
	defaultsDiffer = &condition{code: "defaults-differ", severity: info, title: "{site} and {source} differ in {subject}",
		detail:   "Mirrored topics keep the values of {source}. A topic that is created at {site} after a move would get the defaults of {site}.",
		remedies: []step{{text: "Give the brokers of both sites the same defaults."}}}
	limitsDiffer = &condition{code: "limits-differ", severity: info, title: "{site} and {source} differ in {subject}",
		detail:   "These are not copied. After a move, a login or request that succeeds at one site can fail at the other.",
		remedies: []step{{text: "Give the brokers of both sites the same values."}}}
)

// clientProblems are what clients would meet after a failover. They name principals and policies only to a client that may describe the cluster.
func (v view) clientProblems() (list []admin.Problem) {
	add := func(c *condition, m mirrorFacts, noun string, entries []string) {
		if len(entries) == 0 {
			return
		}
		p := v.problem(&finding{condition: c, route: v.routeOf(m), subject: count(len(entries), noun)})
		p.Reason = "you need DESCRIBE on the cluster to see the names"
		if v.asker.May(access.Describe, access.Cluster, access.ClusterName) {
			p.Reason = strings.Join(entries[:min(len(entries), entriesNamed)], "; ")
			if more := len(entries) - entriesNamed; more > 0 {
				p.Reason += fmt.Sprintf("; and %d more", more)
			}
		}
		list = append(list, p)
	}
	for _, m := range v.mirrors {
		var principals, policies, defaults, limits []string
		for _, p := range m.metadata.Principals {
			principals = append(principals, p.Principal+": "+p.Reason)
		}
		for _, d := range m.metadata.Differences {
			if noun, isPolicy := policyNouns[d.Kind]; isPolicy {
				policies = append(policies, noun+" "+d.Name+": "+d.Text)
			} else if d.Kind == metasync.KindBrokerLimit {
				limits = append(limits, d.Name+": "+d.Text)
			} else {
				defaults = append(defaults, d.Name+": "+d.Text)
			}
		}
		add(lockedOut, m, "principal", principals)
		add(accessDiffers, m, "access rule", policies)
		add(defaultsDiffer, m, "topic default", defaults)
		add(limitsDiffer, m, "broker setting", limits)
	}
	return list
}

var policyNouns = map[string]string{"acls": "ACL", "scram_users": "user", "quotas": "quota"}
