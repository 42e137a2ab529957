package codec

import (
	"cmp"
	"flag"
	"maps"
	"os"
	"reflect"
	"slices"
	"strings"
	"testing"

	"lockstep/testkit/testenv"
)

var update = flag.Bool("update", false, "add the current names to testdata/names.txt")

// addFields lists the keys that the fields of t have on the wire, at any depth.
func addFields(names map[string]bool, path string, t reflect.Type, outer []reflect.Type) {
	if slices.Contains(outer, t) || marshalsItself(t) {
		return
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Map:
		addFields(names, path, t.Key(), outer)
		addFields(names, path, t.Elem(), outer)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		addFields(names, path, t.Elem(), outer)
	case reflect.Struct:
		for f := range t.Fields() {
			inner := path
			key, _, _ := strings.Cut(cmp.Or(f.Tag.Get("cbor"), f.Tag.Get("json")), ",")
			if key != "" || !f.Anonymous || f.Type.Kind() != reflect.Struct {
				inner += "." + cmp.Or(key, f.Name)
				names[inner] = true
			}
			addFields(names, inner, f.Type, outer)
		}
	default:
	}
}

func TestWireNamesAreKept(t *testing.T) {
	const golden = "testdata/names.txt"
	names := map[string]bool{"seam": true}
	addFields(names, "seam", reflect.TypeFor[seamValues](), nil)
	for concrete, name := range registry() {
		names[name] = true
		addFields(names, name, concrete, nil)
	}
	known, err := os.ReadFile(golden)
	testenv.Must(t, err)
	for name := range strings.FieldsSeq(string(known)) {
		if !names[name] {
			t.Errorf("%s is gone, but nodes of an older release send and expect it. If you renamed a type, list it under `renamed` "+
				"in gen/main.go and regenerate; if a field, give it the tag `cbor:\"OldName\"`. If no release had it, delete it from %s", name, golden)
		}
	}
	if !*update || t.Failed() {
		return
	}
	text, root := "", ""
	for _, name := range slices.Sorted(maps.Keys(names)) {
		if strings.HasPrefix(name, root+".") {
			text += " " + name
		} else {
			text, root = text+"\n"+name, name // one line for each type
		}
	}
	testenv.Must(t, os.WriteFile(golden, []byte(text[1:]+"\n"), 0o644))
}
