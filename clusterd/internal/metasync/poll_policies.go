package metasync

import (
	"context"
	"errors"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/actors/core/image"
	"lockstep/protocol/messages"
	"lockstep/protocol/perr"
)

// principalsInterval is how often ACLs and users are listed when only the preview needs them.
const principalsInterval = time.Minute

var errNoCredentialExport = errors.New("only a current clusterd can export SCRAM credentials; create the users here and remove " + UsersInclude)

func (r *reader) pollPolicies(ctx context.Context, u *update) {
	principalsDue := r.env.Since(r.principalsAt) >= principalsInterval
	if principalsDue || r.config.enabled(taskACLs) {
		u.errs[taskACLs] = r.pollACLs(ctx, u)
	}
	if r.config.enabled(taskQuotas) {
		u.errs[taskQuotas] = r.pollQuotas(ctx, u)
	}
	if principalsDue {
		r.principalsAt = r.env.Now()
		r.pollUserNames(ctx, u)
	}
	u.errs[taskUsers] = errNoCredentialExport
}

func (r *reader) pollACLs(ctx context.Context, u *update) error {
	req := kmsg.NewPtrDescribeACLsRequest()
	if !r.versions.HasKey(req.Key()) {
		u.note(taskACLs, "all ACLs", "the source does not support DescribeAcls")
		return nil
	}
	req.ResourceType, req.ResourcePatternType = kmsg.ACLResourceTypeAny, kmsg.ACLResourcePatternTypeAny
	req.Operation, req.PermissionType = kmsg.ACLOperationAny, kmsg.ACLPermissionTypeAny
	resp, err := req.RequestWith(ctx, r.client)
	switch {
	case err != nil:
		return err
	case perr.Code(resp.ErrorCode) == perr.SecurityDisabled:
		u.note(taskACLs, "all ACLs", "the source has no authorizer")
		return nil
	case perr.Code(resp.ErrorCode) == perr.ClusterAuthorizationFailed:
		return errACLsDenied
	case resp.ErrorCode != 0:
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	acls := policySet{}
	for _, resource := range resp.Resources {
		pattern := access.Pattern{Type: access.ResourceType(resource.ResourceType), Name: resource.ResourceName, Kind: access.PatternType(resource.ResourcePatternType)}
		for _, a := range resource.ACLs {
			key := controller.PolicyKey{Kind: controller.PolicyACL, ACL: access.Binding{Pattern: pattern,
				Principal: access.Principal(a.Principal), Host: a.Host, Operation: access.Operation(a.Operation), Permission: access.Permission(a.PermissionType)}}
			acls[key] = controller.Policy{Key: key, Exists: true}
		}
	}
	u.policies[taskACLs] = acls
	return nil
}

func (r *reader) pollQuotas(ctx context.Context, u *update) error {
	if !r.versions.HasKey(messages.KeyDescribeClientQuotas) {
		return errors.New("the source does not support DescribeClientQuotas, which needs Kafka 2.6; set the quotas here and remove " + SyncQuotas)
	}
	resp, err := kmsg.NewPtrDescribeClientQuotasRequest().RequestWith(ctx, r.client)
	switch {
	case err != nil:
		return err
	case perr.Code(resp.ErrorCode) == perr.ClusterAuthorizationFailed:
		return errQuotasDenied
	case resp.ErrorCode != 0:
		return responseError(resp.ErrorCode, resp.ErrorMessage)
	}
	u.policies[taskQuotas] = policySet{}
	for _, entry := range resp.Entries {
		u.addPolledQuota(entry)
	}
	return nil
}

func (u *update) addPolledQuota(entry kmsg.DescribeClientQuotasResponseEntry) {
	key := controller.PolicyKey{Kind: controller.PolicyQuota}
	for _, part := range entry.Entity {
		name := image.QuotaName{Kind: image.QuotaDefault}
		if part.Name != nil {
			name = image.QuotaName{Kind: image.QuotaNamed, Name: *part.Name}
		}
		switch part.Type {
		case "user":
			key.Quota.User = name
		case "client-id":
			key.Quota.Client = name
		default:
			u.note(taskQuotas, "quotas by "+part.Type, "clusterd has quotas by user and client-id only")
			return
		}
	}
	limits := map[string]float64{}
	for _, v := range entry.Values {
		switch v.Key {
		case controller.ProducerByteRate, controller.ConsumerByteRate, controller.RequestPercentage:
			limits[v.Key] = v.Value
		default:
			u.note(taskQuotas, v.Key, "clusterd does not have this limit")
		}
	}
	u.policies[taskQuotas][key] = controller.Policy{Key: key, Exists: len(limits) > 0, Limits: limits}
}

// pollUserNames serves the preview only, which says so when the users could not be listed.
func (r *reader) pollUserNames(ctx context.Context, u *update) {
	if !r.versions.HasKey(messages.KeyDescribeUserScramCredentials) {
		return
	}
	resp, err := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest().RequestWith(ctx, r.client)
	if err != nil || resp.ErrorCode != 0 {
		return
	}
	users := policySet{}
	for _, user := range resp.Results {
		for _, info := range user.CredentialInfos {
			key := userKey(user.User, info.Mechanism)
			users[key] = controller.Policy{Key: key, Exists: true}
		}
	}
	u.policies[taskUsers] = users
}
