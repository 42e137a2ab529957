package properties

import (
	"maps"
	"testing"
)

func TestChangeUnderEitherNameOfAMirrorSettingTakesEffect(t *testing.T) {
	type settings = map[string]string
	const current, older = "groups.exclude", "mirror.groups.exclude"
	for _, test := range []struct {
		stored, set settings
		deleted     []string
		want        settings
	}{
		{settings{older: "a"}, nil, []string{current}, settings{}},
		{settings{current: "a"}, nil, []string{older}, settings{}},
		{settings{older: "a"}, settings{current: "b"}, nil, settings{current: "b"}},
		{settings{current: "a"}, settings{older: "b"}, nil, settings{current: "b"}},
		{settings{older: "a"}, settings{older: "b"}, nil, settings{older: "b"}},
		{settings{older: "a"}, settings{current: "b"}, []string{older}, settings{current: "b"}},
		{nil, settings{older: "a", current: "b"}, nil, settings{current: "b"}},
	} {
		if got := AlterMirrorSettings(test.stored, test.set, test.deleted); !maps.Equal(got, test.want) {
			t.Errorf("%+v: got %v", test, got)
		}
	}
}
