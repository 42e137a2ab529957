package config

import (
	"fmt"
	"maps"
	"reflect"
	"slices"
	"strings"

	"lockstep/actors/core/controller"
	"lockstep/protocol/properties"
)

// nearest is the remedy for a misspelt setting: the known one that differs least, if it is close.
func nearest(name string) string {
	for _, field := range reflect.VisibleFields(reflect.TypeFor[Config]()) {
		if flag := field.Tag.Get("name"); flag != "" && flag == strings.ReplaceAll(name, ".", "-") {
			return fmt.Sprintf("did you mean the flag --%s, which is %s in a file?", flag, flag)
		}
	}
	if meant := properties.Nearest(name, settingNames(), 3); meant != "" {
		return "did you mean " + meant + "?"
	}
	return "remove it, or look up its name with kafka-configs --entity-type brokers --describe --all"
}

func settingNames() []string {
	var names []string
	for _, s := range controller.Settings {
		names = append(names, s.Name)
	}
	return slices.Concat(names, flagSettings, noEffectNames, slices.Sorted(maps.Keys(safeguards)))
}
