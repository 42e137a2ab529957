package metasync

import (
	"crypto/tls"
	"maps"
	"slices"
	"strings"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/clusterd/security"
	"lockstep/protocol/messages"
	"lockstep/protocol/properties"
)

func (r *runner) previewPrincipals(asker access.Asker, resp *report) {
	if !asker.May(access.Describe, access.Cluster, access.ClusterName) {
		resp.Unknown = append(resp.Unknown, "principals: you need DESCRIBE on this cluster to see them")
		return
	}
	inACLs, scram := r.store.get(namesKey(r.name, taskACLs)), r.store.get(namesKey(r.name, taskUsers))
	if !inACLs.Listed || !scram.Listed {
		resp.Unknown = append(resp.Unknown, "principals: the source did not list its ACLs or its SCRAM users; the mirror's principal may lack DESCRIBE on that cluster")
	}
	r.findLockedOut(asker.Settings, resp)
}

// findLockedOut lists the source's principals that could not log in here, or would lack access.
func (r *runner) findLockedOut(settings access.Settings, resp *report) {
	inACLs, scram := r.store.get(namesKey(r.name, taskACLs)), r.store.get(namesKey(r.name, taskUsers))
	img, allowed := r.Cluster.Newest(), map[access.Principal]bool{}
	img.ACLs.Each(func(b access.Binding) bool {
		allowed[b.Principal] = allowed[b.Principal] || b.Permission == access.Allow
		return true
	})
	refused := r.refusedTopics(img, settings)
	names := slices.Concat(inACLs.Names, scram.Names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		who := access.Principal(name)
		_, usesSCRAM := slices.BinarySearch(scram.Names, name)
		_, hasACLs := slices.BinarySearch(inACLs.Names, name)
		var reason string
		switch known := r.hasCredential(img, who); {
		case r.logsInAs(who):
		case !known && (usesSCRAM || !slices.ContainsFunc(r.Listeners, trustsAnIssuer)):
			reason = "no listener here has a credential for it"
		case hasACLs && settings.On && !settings.Super[who] && !allowed[who]:
			reason = "it has ACLs at the source and none here"
		case refused[who] != "":
			reason = "it may write or read topic " + refused[who] + " at the source and not here"
		case !known && slices.ContainsFunc(r.Listeners, asksForCertificate):
			resp.Unknown = append(resp.Unknown, "whether "+name+" has a client certificate that this cluster trusts")
		case !known:
			resp.Unknown = append(resp.Unknown, "whether "+name+" has a token that this cluster accepts")
		}
		if reason != "" {
			resp.Principals = append(resp.Principals, messages.DescribeMirrorMetadataResponsePrincipal{Principal: name, Reason: reason})
		}
	}
}

// lacksUser reports whether the mirror copies no users, and one of the source's could not log in here. If the source has
// ACLs, a user without any is no application. A filter that leaves a user out is the operator's choice.
func (r *runner) lacksUser() bool {
	if r.config.enabled(taskUsers) || !slices.ContainsFunc(r.Listeners, func(l security.Policy) bool { return l.Protocol.SASL() }) {
		return false
	}
	img, inACLs := r.Cluster.Newest(), r.sourceNames(taskACLs)
	return slices.ContainsFunc(r.sourceNames(taskUsers), func(name string) bool {
		_, hasACLs := slices.BinarySearch(inACLs, name)
		return (hasACLs || len(inACLs) == 0) && !r.logsInAs(access.Principal(name)) && !r.hasCredential(img, access.Principal(name))
	})
}

// lacksACL is lacksUser for the ACLs that open a mirrored topic.
func (r *runner) lacksACL() bool {
	if r.config.enabled(taskACLs) {
		return false
	}
	refused := slices.Collect(maps.Keys(r.refusedTopics(r.Cluster.Newest(), r.Access)))
	return slices.ContainsFunc(refused, func(who access.Principal) bool { return !r.logsInAs(who) })
}

func (r *runner) hasCredential(img *image.Image, who access.Principal) bool {
	return slices.ContainsFunc(r.Listeners, func(l security.Policy) bool { return knowsUser(l, img, who) })
}

// logsInAs reports whether the principal is the mirror's own, which has no use for this cluster.
func (r *runner) logsInAs(who access.Principal) bool {
	user, _ := properties.MirrorSetting(r.mirror.Config, "sasl.username")
	return user != "" && who == access.UserNamed(user)
}

// refusedTopics finds, for each principal, a mirrored topic that an ACL of the source opens to it and none here does.
func (r *runner) refusedTopics(img *image.Image, settings access.Settings) map[access.Principal]string {
	refused := map[access.Principal]string{}
	var topics []string
	for key := range r.source.policies[taskACLs] {
		b := key.ACL
		if b.Pattern.Type != access.Topic || b.Permission != access.Allow || b.Host != "*" || img.ACLs.Has(b) {
			continue
		}
		if topics == nil {
			topics = slices.Sorted(maps.Keys(r.topics))
		}
		first, _ := slices.BinarySearch(topics, strings.TrimSuffix(b.Pattern.Name, access.Wildcard))
		if first == len(topics) || !b.Pattern.Matches(access.Topic, topics[first]) {
			continue
		}
		for _, op := range []access.Operation{access.Write, access.Read} {
			if topic := topics[first]; (b.Operation == op || b.Operation == access.All) && !img.ACLs.Allowed(settings, b.Principal, b.Host, op, access.Topic, topic) {
				refused[b.Principal] = max(refused[b.Principal], topic)
			}
		}
	}
	return refused
}

// trustsAnIssuer reports whether a listener admits principals for which this cluster has no credential.
func trustsAnIssuer(l security.Policy) bool { return l.Tokens != nil || asksForCertificate(l) }

func knowsUser(l security.Policy, img *image.Image, who access.Principal) bool {
	if !l.Protocol.SASL() {
		return who == access.Anonymous
	}
	return slices.ContainsFunc(l.Mechanisms, func(mechanism string) bool {
		_, plain := l.Plain[who.Name()]
		_, _, _, _, scram := img.Credential(mechanism, who.Name())
		return scram || plain && mechanism == "PLAIN"
	})
}

func asksForCertificate(l security.Policy) bool {
	if l.Protocol != security.SSL {
		return false
	}
	config := l.Certificates.Config()
	if config.GetConfigForClient != nil {
		if current, err := config.GetConfigForClient(&tls.ClientHelloInfo{}); err == nil && current != nil {
			config = current
		}
	}
	return config.ClientAuth != tls.NoClientCert
}
