package metasync

import (
	"strings"
	"testing"

	"lockstep/actors/core/access"
	"lockstep/actors/core/controller"
	"lockstep/testkit/testenv"
)

func mustParse(t *testing.T, settings map[string]string) Config {
	t.Helper()
	c, err := ParseConfig(settings)
	testenv.Must(t, err)
	return c
}

func readACL(resource access.ResourceType, name string, who access.Principal) access.Binding {
	return access.Binding{Pattern: access.Pattern{Type: resource, Name: name, Kind: access.Literal}, Principal: who, Host: "*", Operation: access.Read, Permission: access.Allow}
}

func TestMirrorOfAnOlderReleaseSyncsOffsetsAndSettingsOnly(t *testing.T) {
	c := mustParse(t, nil)
	for _, task := range tasks {
		if want := task == taskOffsets || task == taskSettings; c.enabled(task) != want {
			t.Errorf("%s enabled: %t", task, !want)
		}
	}
}

func TestGroupFilters(t *testing.T) {
	c := mustParse(t, map[string]string{groupsInclude: `app-\d{1,2}, billing,`, "mirror." + groupsExclude: "app-13"})
	for name, want := range map[string]bool{"app-1": true, "app-13": false, "app-100": false, "billing": true, "billing2": false} {
		if c.followsGroup(name) != want {
			t.Errorf("follows %s: %t", name, !want)
		}
	}
}

func TestDotMatchesEveryCharacterOfAName(t *testing.T) {
	if c := mustParse(t, nil); !c.followsGroup("a\nb") {
		t.Error("a group whose name has a line feed is not copied by default")
	}
}

func TestACLRules(t *testing.T) {
	key := controller.PolicyKey{Kind: controller.PolicyACL, ACL: readACL(access.Topic, "orders", "User:CN=app,O=shop")}
	for rules, want := range map[string]bool{
		"*": true, "": false, "topic": true, "GROUP": false, "GROUP, TOPIC;ord.*": true, "TOPIC;ord": false,
		"*;*;READ;ALLOW": true, "*;*;WRITE": false, "*;*;*;DENY": false, `*;*;*;*;User:CN=app\,O=shop`: true, "*;*;*;*;User:x": false,
	} {
		if got := mustParse(t, map[string]string{ACLsInclude: rules}).excludes(key) == ""; got != want {
			t.Errorf("%q selects the ACL: %t", rules, got)
		}
	}
	key.ACL.Pattern.Type = access.ClusterMirror
	if mustParse(t, map[string]string{ACLsInclude: "*"}).excludes(key) == "" {
		t.Error("an ACL on a mirror is selected")
	}
}

func TestInvalidSettingsAreNamed(t *testing.T) {
	for key, value := range map[string]string{groupsInclude: "*", settingsExclude: "(", ACLsInclude: "TOPIC;x;REED", SyncQuotas: "yes"} {
		if _, err := ParseConfig(map[string]string{key: value}); err == nil || !strings.Contains(err.Error(), key) || !strings.Contains(err.Error(), value) {
			t.Errorf("%s=%s: %v", key, value, err)
		}
	}
}

func FuzzACLRules(f *testing.F) {
	for _, seed := range []string{"*", `TOPIC;a{1,2};READ;ALLOW;User:a\,b,GROUP`, ";;;;;;x", `\`} {
		f.Add(seed)
	}
	f.Fuzz(func(t *testing.T, value string) {
		if c, err := ParseConfig(map[string]string{ACLsInclude: value}); err != nil && c.CopiesAccess() {
			t.Errorf("invalid rules %q select ACLs", value)
		}
	})
}
