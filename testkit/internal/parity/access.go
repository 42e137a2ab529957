package parity

import "github.com/twmb/franz-go/pkg/kmsg"

func (g *generator) acl() kmsg.CreateACLsRequestCreation {
	acl := kmsg.CreateACLsRequestCreation{ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: g.topic(), Principal: "User:" + g.user(), Host: "*",
		ResourcePatternType: pick(g, kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLResourcePatternTypePrefixed),
		Operation:           pick(g, kmsg.ACLOperationRead, kmsg.ACLOperationAll), PermissionType: pick(g, kmsg.ACLPermissionTypeAllow, kmsg.ACLPermissionTypeDeny)}
	if g.rarely() {
		acl.ResourceType, acl.ResourceName = kmsg.ACLResourceTypeGroup, g.group()
	}
	return acl
}

func (g *generator) createACL() (string, func(*session) string) {
	req := &kmsg.CreateACLsRequest{Version: g.version(1, 3), Creations: []kmsg.CreateACLsRequestCreation{g.acl()}}
	return show(req), func(s *session) string { return show(send[*kmsg.CreateACLsResponse](s, req)) }
}

func (g *generator) deleteACLs() (string, func(*session) string) {
	acl := g.acl()
	req := &kmsg.DeleteACLsRequest{Version: g.version(1, 3), Filters: []kmsg.DeleteACLsRequestFilter{{ResourceType: kmsg.ACLResourceTypeAny, Principal: &acl.Principal,
		ResourceName: pick(g, nil, &acl.ResourceName), ResourcePatternType: pick(g, acl.ResourcePatternType, kmsg.ACLResourcePatternTypeMatch),
		Operation: kmsg.ACLOperationAny, PermissionType: pick(g, acl.PermissionType, kmsg.ACLPermissionTypeAny)}}}
	return show(req), func(s *session) string { return show(send[*kmsg.DeleteACLsResponse](s, req)) }
}

func (g *generator) describeACLs() (string, func(*session) string) {
	req := &kmsg.DescribeACLsRequest{Version: g.version(1, 3), ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny,
		Principal: new("User:" + g.user()), Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny}
	return *req.Principal, func(s *session) string { return show(send[*kmsg.DescribeACLsResponse](s, req)) }
}

func (g *generator) alterQuota() (string, func(*session) string) {
	entry := kmsg.AlterClientQuotasRequestEntry{Entity: []kmsg.AlterClientQuotasRequestEntryEntity{{Type: "user", Name: new(g.user())}},
		Ops: []kmsg.AlterClientQuotasRequestEntryOp{{Key: pick(g, "producer_byte_rate", "consumer_byte_rate", "request_percentage"),
			Value: pick(g, 1000, 2000, 3000, 12.5, -1), Remove: g.rng.IntN(3) == 0}}}
	if g.rarely() {
		entry.Entity = append(entry.Entity, kmsg.AlterClientQuotasRequestEntryEntity{Type: "client-id", Name: pick(g, nil, new("app"))})
	}
	if g.rarely() {
		entry.Ops = append(entry.Ops, kmsg.AlterClientQuotasRequestEntryOp{Key: "controller_mutation_rate", Remove: true})
	}
	req := &kmsg.AlterClientQuotasRequest{Version: g.version(0, 1), Entries: []kmsg.AlterClientQuotasRequestEntry{entry}, ValidateOnly: g.rarely()}
	return show(req), func(s *session) string { return show(send[*kmsg.AlterClientQuotasResponse](s, req)) }
}

func (g *generator) describeQuotas() (string, func(*session) string) {
	req := &kmsg.DescribeClientQuotasRequest{Version: g.version(0, 1), Strict: g.rarely(),
		Components: []kmsg.DescribeClientQuotasRequestComponent{{EntityType: "user", Match: new(g.user())}}}
	return show(req), func(s *session) string { return show(send[*kmsg.DescribeClientQuotasResponse](s, req)) }
}

func (g *generator) alterUser() (string, func(*session) string) {
	user, mechanism, iterations := g.user(), pick[int8](g, 1, 1, 2), pick[int32](g, 4096, 4096, 8192, 100)
	req := &kmsg.AlterUserSCRAMCredentialsRequest{}
	if g.rng.IntN(3) == 0 {
		req.Deletions = []kmsg.AlterUserSCRAMCredentialsRequestDeletion{{Name: user, Mechanism: mechanism}}
	} else {
		req.Upsertions = []kmsg.AlterUserSCRAMCredentialsRequestUpsertion{{Name: user, Mechanism: mechanism, Iterations: iterations,
			Salt: []byte("salt and pepper!"), SaltedPassword: make([]byte, 32*int(mechanism))}}
	}
	return words(user, "mechanism", mechanism, "iterations", iterations, "delete", req.Deletions != nil), func(s *session) string {
		return show(send[*kmsg.AlterUserSCRAMCredentialsResponse](s, req))
	}
}

func (g *generator) describeUser() (string, func(*session) string) {
	req := &kmsg.DescribeUserSCRAMCredentialsRequest{Users: []kmsg.DescribeUserSCRAMCredentialsRequestUser{{Name: g.user()}}}
	return req.Users[0].Name, func(s *session) string { return show(send[*kmsg.DescribeUserSCRAMCredentialsResponse](s, req)) }
}
