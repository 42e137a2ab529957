package controller

import "lockstep/actors/core/access"

const (
	denyMissing = "withheld while a DENY of the source is missing here"
	denyLeftOut = "it restricts a selected ALLOW; add the rule *;*;*;DENY to acls.include, or narrow the other rules"
)

// missingDenies are the DENYs that the source has and this cluster lacks.
type missingDenies struct {
	// restricting make a mirror withdraw the ALLOWs that they would restrict. A DENY that an operator deleted here is not
	// among them, because the operator meant those ALLOWs to apply.
	restricting access.Denials
	selected    bool // one of them is selected by the mirror's filter, which stops every new ALLOW
}

// copyACLs settles the DENYs first, and then keeps only the ALLOWs that grant no more than they do at the source.
func (p *policyPlan) copyACLs(present, echoed []SourcePolicy) {
	var denies, held, others []SourcePolicy
	for _, offered := range present {
		switch local := p.state.policy(offered.Key); {
		case offered.Key.ACL.Permission != access.Allow: // an unknown permission may be a denial
			denies = append(denies, offered)
		case local.Exists && !p.foreign(local) && !p.command.OpenUnlessNamed:
			held = append(held, offered)
		default:
			others = append(others, offered)
		}
	}
	// At the limit, a DENY takes the place of a copied ALLOW.
	p.room += len(held)
	missing := p.copyDenies(denies, echoed)
	for _, allow := range held {
		p.room--
		reason := p.restricted(allow, missing)
		if reason == "" && p.room < 0 {
			reason = limitReached
		}
		if reason == "" {
			p.copy(allow, "")
			continue
		}
		p.remove(p.state.policy(allow.Key), nil)
		p.fail(allow.Key, reason)
	}
	for _, allow := range others {
		if allow.Excluded {
			continue
		}
		reason := p.restricted(allow, missing)
		if missing.selected {
			reason = denyMissing
		}
		p.copy(allow, reason)
	}
}

func (p *policyPlan) copyDenies(denies, echoed []SourcePolicy) missingDenies {
	missing := missingDenies{restricting: access.Denials{}, selected: p.skippedDeny}
	for _, deny := range denies {
		p.copy(deny, "")
		switch key := deny.Key; {
		case deny.Excluded && !p.state.acls.Has(key.ACL):
			missing.restricting.Add(key.ACL)
		case p.answer.Failed[key]:
			missing.restricting.Add(key.ACL)
			missing.selected = true
		case p.answer.Skipped[key] != "":
			p.answer.Failed[key], missing.selected = true, true
		}
	}
	// A DENY that came from here and was deleted here is never copied back.
	for _, offered := range echoed {
		local := p.state.policy(offered.Key)
		gone := !local.Exists || local.copiedFrom() == p.command.Source
		if gone && offered.Key.ACL.Permission != access.Allow && !offered.Excluded {
			p.fail(offered.Key, deletedHere)
			missing.selected = true
		}
	}
	return missing
}

// restricted returns why an ALLOW must not be here, or "". It reports the DENY too, if only the filter left that out.
func (p *policyPlan) restricted(allow SourcePolicy, missing missingDenies) string {
	deny, found := missing.restricting.Restricting(allow.Key.ACL)
	if !found {
		return ""
	}
	if key := (PolicyKey{Kind: PolicyACL, ACL: deny}); !p.answer.Failed[key] {
		p.fail(key, denyLeftOut)
	}
	return denyMissing
}
