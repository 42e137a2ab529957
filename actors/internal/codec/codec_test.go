package codec

import (
	"math/rand/v2"
	"reflect"
	"slices"
	"testing"

	"lockstep/actors/core"
	"lockstep/actors/core/access"
	"lockstep/actors/core/image"
	"lockstep/actors/core/partition"
	"lockstep/actors/core/pattern"
	"lockstep/actors/core/registration"
	"lockstep/actors/internal/seam"
	"lockstep/testkit/testenv"
)

// filler sets every field of a value, unexported ones too. With sparse it mixes in zero, nil and empty values.
type filler struct {
	*rand.Rand
	sparse bool
}

func (f filler) make(t reflect.Type) reflect.Value {
	v := reflect.New(t).Elem()
	size := 2
	if f.sparse {
		if size = f.IntN(4) - 1; size < 0 {
			return v
		}
	}
	switch kind := t.Kind(); {
	case t == reflect.TypeFor[access.Rules]():
		binding := f.make(reflect.TypeFor[access.Binding]()).Interface().(access.Binding)
		prefixed := binding
		binding.Pattern.Kind, prefixed.Pattern.Kind = access.Literal, access.Prefixed
		return reflect.ValueOf(access.NewRules([]access.Binding{binding, prefixed}))
	case t == reflect.TypeFor[pattern.Selector]():
		return reflect.ValueOf(f.make(reflect.TypeFor[pattern.Selection]()).Interface().(pattern.Selection).Compile())
	case v.CanInt():
		v.SetInt(int64(f.Uint64() | 1))
	case v.CanUint():
		v.SetUint(f.Uint64() | 1)
	case v.CanFloat():
		v.SetFloat(f.NormFloat64())
	case kind == reflect.Bool:
		v.SetBool(true)
	case kind == reflect.String:
		v.SetString(string([]byte{byte(f.Uint32()), byte(f.Uint32())}))
	case kind == reflect.Pointer:
		v.Set(reflect.New(t.Elem()))
		v.Elem().Set(f.make(t.Elem()))
	case kind == reflect.Slice || kind == reflect.Array:
		if kind == reflect.Slice {
			v.Set(reflect.MakeSlice(t, size, size))
		}
		for i := range v.Len() {
			v.Index(i).Set(f.make(t.Elem()))
		}
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range size {
			v.SetMapIndex(f.make(t.Key()), f.make(t.Elem()))
		}
	case kind == reflect.Struct:
		for field, value := range v.Fields() {
			reflect.NewAt(field.Type, value.Addr().UnsafePointer()).Elem().Set(f.make(field.Type))
		}
	case kind == reflect.Interface:
		fitting := slices.DeleteFunc(slices.Concat(partitionTypes, imageTypes), func(c wireType) bool { return !c.Implements(t) })
		if len(fitting) > 0 {
			v.Set(f.make(fitting[f.IntN(len(fitting))].Type))
		}
	}
	return v
}

// roundTrip sends random values of the concrete type as a T.
func roundTrip[T any](t *testing.T, concrete reflect.Type) {
	t.Helper()
	if err := shapeOf(concrete).loss; err != nil {
		t.Errorf("%s: %v", concrete, err)
		return
	}
	for seed := range uint64(40) {
		want := filler{rand.New(rand.NewPCG(seed, 0)), seed > 0}.make(concrete).Interface().(T)
		data, err := Encode(want)
		if err != nil {
			t.Fatalf("%s: %v", concrete, err)
		}
		got, err := Decode[T](data)
		if clear(data); err != nil || !reflect.DeepEqual(got, want) {
			t.Errorf("%s, seed %d: %v\n got %#v\nwant %#v", concrete, seed, err, got, want)
			return
		}
	}
}

func TestEveryRegisteredTypeSurvives(t *testing.T) {
	for concrete := range registry() {
		roundTrip[any](t, concrete)
	}
}

type seamValues struct {
	Update   seam.ImageUpdate
	Message  seam.Message
	Status   seam.Status
	Ledger   registration.Ledger
	Secret   core.Secret
	Commands map[core.PartitionID]partition.Command
}

func TestSeamValuesSurvive(t *testing.T) {
	roundTrip[seamValues](t, reflect.TypeFor[seamValues]())
	roundTrip[partition.Command](t, reflect.TypeFor[partition.Replicate]())
}

func TestFieldsMayBeAdded(t *testing.T) {
	type older struct{ Kept int }
	type newer struct {
		Added []image.Fact
		Kept  int
	}
	data, _ := Encode(newer{Added: []image.Fact{reflect.Zero(imageTypes[0].Type).Interface().(image.Fact)}, Kept: 7})
	if got, err := Decode[older](data); err != nil || got.Kept != 7 {
		t.Errorf("an older node got %+v, %v", got, err)
	}
	data, _ = Encode(older{Kept: 7})
	if got, err := Decode[newer](data); err != nil || got.Kept != 7 || got.Added != nil {
		t.Errorf("a newer node got %+v, %v", got, err)
	}
}

func TestLossyTypesAreRejected(t *testing.T) {
	type shadowing struct {
		core.Now
		Wall string
	}
	type tagged struct {
		Skipped int `json:"-"`
	}
	for want, lossy := range map[string]reflect.Type{
		"ended is unexported": reflect.TypeFor[[]*partition.Transactions](),
		"has no encoding":     reflect.TypeFor[map[int]func()](),
		"an error":            reflect.TypeFor[struct{ Err error }](),
		"must not embed":      reflect.TypeFor[struct{ partition.View }](),
		"Wall is hidden":      reflect.TypeFor[shadowing](),
		"Skipped is hidden":   reflect.TypeFor[tagged](),
	} {
		testenv.ErrorContains(t, shapeOf(lossy).loss, want)
	}
}

func TestUnregisteredTypesAreErrors(t *testing.T) {
	for _, value := range []any{core.Now{}, &partition.Tick{}} {
		if _, err := Encode([]any{value}); err == nil {
			t.Errorf("encoded a %T", value)
		}
	}
	unknownTag := []byte{0xda, 0x80, 0, 0, 1, 0xa0}
	if got, err := Decode[any](unknownTag); err == nil {
		t.Errorf("decoded a reply of a newer release as %#v", got)
	}
	if got, err := Decode[partition.Command](unknownTag); err == nil {
		t.Errorf("decoded a command of a newer release as %#v", got)
	}
}
