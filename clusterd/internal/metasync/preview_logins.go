package metasync

import (
	"crypto/tls"
	"slices"

	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/clusterd/security"
	"lockstep/protocol/messages"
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
	img, allowed := r.Cluster.Newest(), map[access.Principal]bool{}
	img.ACLs.Each(func(b access.Binding) bool {
		allowed[b.Principal] = allowed[b.Principal] || b.Permission == access.Allow
		return true
	})
	names := slices.Concat(inACLs.Names, scram.Names)
	slices.Sort(names)
	for _, name := range slices.Compact(names) {
		who := access.Principal(name)
		_, usesSCRAM := slices.BinarySearch(scram.Names, name)
		_, hasACLs := slices.BinarySearch(inACLs.Names, name)
		var reason string
		switch known := slices.ContainsFunc(r.Listeners, func(l security.Policy) bool { return knowsUser(l, img, who) }); {
		case !known && (usesSCRAM || !slices.ContainsFunc(r.Listeners, asksForCertificate)):
			reason = "no listener here has a credential for it"
		case hasACLs && asker.Settings.On && !asker.Settings.Super[who] && !allowed[who]:
			reason = "it has ACLs at the source and none here"
		case !known:
			resp.Unknown = append(resp.Unknown, "whether "+name+" has a client certificate that this cluster trusts")
		}
		if reason != "" {
			resp.Principals = append(resp.Principals, messages.DescribeMirrorMetadataResponsePrincipal{Principal: name, Reason: reason})
		}
	}
}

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
