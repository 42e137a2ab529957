package front

import (
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestTopicSettingsAreStoredInCanonicalForm(t *testing.T) {
	h := newHouse(t, 1)
	created := h.create("t", 1, 1, map[string]*string{"cleanup.policy": new(" compact, delete,"), "preallocate": new("TRUE"), "retention.ms": new("5 ")})
	for name, want := range map[string]string{"cleanup.policy": "compact,delete", "preallocate": "true", "retention.ms": "5"} {
		if got := created.Configs[name]; got.MaybeValue() != want {
			t.Errorf("%s=%q, want %q", name, got.MaybeValue(), want)
		}
	}
	changes := []kadm.AlterConfig{{Op: kadm.SubtractConfig, Name: "cleanup.policy", Value: new(" delete")}, {Name: "preallocate", Value: new("False")}}
	if results, err := kadm.NewClient(h.client()).AlterTopicConfigs(patient(t), changes, "t"); err != nil || results[0].Err != nil {
		t.Fatal(results, err)
	}
	topic, _ := h.fronts[0].broker.Image().Topic([16]byte(created.ID))
	if topic.Config["cleanup.policy"] != "compact" || topic.Config["preallocate"] != "false" {
		t.Error(topic.Config)
	}
}
