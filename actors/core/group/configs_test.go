package group

import (
	"testing"

	"lockstep/protocol/perr"
)

func TestCopiedSettingIsNotHeldToLocalBounds(t *testing.T) {
	s := &State{settings: Settings{MinConsumerSessionMs: 45_000, MaxConsumerSessionMs: 60_000, HeartbeatMs: 5000, MaxShardBytes: 1 << 20}}
	set := map[string]string{SessionSetting: "120000"}
	for copied, want := range map[bool]perr.Code{false: perr.InvalidConfig, true: perr.None} {
		if code, text := s.judge(ConfigureGroup{Group: "billing", Set: set, Copied: copied}, set); code != want {
			t.Errorf("copied: %t; got %v (%s), want %v", copied, code, text, want)
		}
	}
}
