package shell

import (
	"cmp"
	"iter"
	"maps"
	"reflect"
	"slices"
)

// Entries iterates over m: in Go's random order in a real process, and in key order in a simulation, which must be repeatable.
// Keys are integers, strings, booleans, or arrays and structs of those.
func Entries[K comparable, V any](e Env, m map[K]V) iter.Seq2[K, V] {
	return func(yield func(K, V) bool) {
		if e.sim == nil {
			maps.All(m)(yield)
			return
		}
		for _, key := range sortedKeys(m) {
			if value, ok := m[key]; ok && !yield(key, value) {
				return
			}
		}
	}
}

func sortedKeys[K comparable, V any](m map[K]V) []K {
	keys := slices.AppendSeq(make([]K, 0, len(m)), maps.Keys(m))
	slices.SortFunc(keys, func(a, b K) int { return compareKeys(reflect.ValueOf(a), reflect.ValueOf(b)) })
	return keys
}

func compareKeys(a, b reflect.Value) (order int) {
	switch {
	case a.CanInt():
		return cmp.Compare(a.Int(), b.Int())
	case a.CanUint():
		return cmp.Compare(a.Uint(), b.Uint())
	case a.Kind() == reflect.String:
		return cmp.Compare(a.String(), b.String())
	case a.Kind() == reflect.Array:
		for i := 0; i < a.Len() && order == 0; i++ {
			order = compareKeys(a.Index(i), b.Index(i))
		}
	case a.Kind() == reflect.Struct:
		for i := 0; i < a.NumField() && order == 0; i++ {
			order = compareKeys(a.Field(i), b.Field(i))
		}
	case a.Kind() != reflect.Bool:
		panic("shell: map keys of type " + a.Type().String() + " have no repeatable order")
	case a.Bool() && !b.Bool():
		return 1
	case b.Bool() && !a.Bool():
		return -1
	}
	return order
}
