package metasync

import (
	"fmt"
	"regexp"
	"strings"

	"github.com/twmb/franz-go/pkg/kmsg"

	"lockstep/actors/core/access"
	"lockstep/actors/core/pattern"
)

const aclRuleForm = "resourceType;resourceName;operation;permissionType;principal"

// aclRule is one entry of acls.include. A zero field matches everything.
type aclRule struct {
	resource        kmsg.ACLResourceType
	operation       kmsg.ACLOperation
	permission      kmsg.ACLPermissionType
	name, principal *regexp.Regexp
}

func parseACLRules(value string) (rules []aclRule, err error) {
	for _, text := range pattern.SplitAtCommas(value) {
		rule, err := parseACLRule(text)
		if err != nil {
			return nil, fmt.Errorf("%s: rule %.80q: %w; write %s, * for all ACLs, or an empty value for none", ACLsInclude, text, err, aclRuleForm)
		}
		rules = append(rules, rule)
	}
	return rules, nil
}

func parseACLRule(text string) (rule aclRule, err error) {
	for i, field := range strings.Split(text, ";") {
		field = strings.TrimSpace(field)
		if field == "" || field == "*" {
			continue
		}
		switch i {
		case 0:
			rule.resource, err = kmsg.ParseACLResourceType(field)
		case 1:
			rule.name, err = compileNames(field)
		case 2:
			rule.operation, err = kmsg.ParseACLOperation(field)
		case 3:
			rule.permission, err = kmsg.ParseACLPermissionType(field)
		case 4:
			rule.principal, err = compileNames(field)
		default:
			return rule, fmt.Errorf("unexpected field %.80q", field)
		}
		if err != nil {
			return rule, fmt.Errorf("invalid %s: %w", strings.Split(aclRuleForm, ";")[i], err)
		}
	}
	return rule, nil
}

func (r aclRule) matches(b access.Binding) bool {
	return (r.resource <= kmsg.ACLResourceTypeAny || access.ResourceType(r.resource) == b.Pattern.Type) &&
		(r.operation <= kmsg.ACLOperationAny || access.Operation(r.operation) == b.Operation) &&
		(r.permission <= kmsg.ACLPermissionTypeAny || access.Permission(r.permission) == b.Permission) &&
		(r.name == nil || r.name.MatchString(b.Pattern.Name)) &&
		(r.principal == nil || r.principal.MatchString(string(b.Principal)))
}
