package properties

import (
	"maps"
	"strings"
)

// olderPrefix gives most settings of a mirror a second name.
const olderPrefix = "mirror."

// MirrorSetting finds a mirror's setting under its current name or its older, prefixed one.
func MirrorSetting(settings map[string]string, name string) (value string, given bool) {
	if value, given = settings[name]; !given {
		value, given = settings[olderPrefix+name]
	}
	return strings.TrimSpace(value), given
}

// AlterMirrorSettings returns a changed copy of a mirror's settings. A change under either name of a setting replaces
// its value under the other, which would otherwise stay in force.
func AlterMirrorSettings(settings, set map[string]string, deleted []string) map[string]string {
	altered := map[string]string{}
	maps.Copy(altered, settings)
	for _, name := range deleted {
		current := strings.TrimPrefix(name, olderPrefix)
		delete(altered, current)
		delete(altered, olderPrefix+current)
	}
	for name, value := range set {
		current := strings.TrimPrefix(name, olderPrefix)
		if _, overridden := set[current]; overridden && name != current {
			continue
		}
		if _, stored := altered[current]; stored {
			name = current
		}
		delete(altered, olderPrefix+current)
		altered[name] = value
	}
	return altered
}
