package codec

import (
	"encoding"
	"errors"
	"fmt"
	"reflect"
	"strings"
	"sync"

	"github.com/fxamacker/cbor/v2"
)

// MustCarry panics if a value of type T could lose a part on its way. Like encoding/json, the library would skip
// unexported and hidden fields without an error.
func MustCarry[T any]() {
	if err := shapeOf(reflect.TypeFor[T]()).loss; err != nil {
		panic(fmt.Sprintf("codec: cannot carry %s: %v", reflect.TypeFor[T](), err))
	}
}

// shape is what the codec knows of a type and of all that it contains.
type shape struct {
	loss            error
	hasInterface    bool
	interfaceFields []int // of a struct: the fields that contain an interface
}

var shapes sync.Map // reflect.Type to *shape

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	s := inspect(t)
	if s.hasInterface && t.Kind() == reflect.Struct {
		for f := range t.Fields() {
			if inspect(f.Type).hasInterface {
				s.interfaceFields = append(s.interfaceFields, f.Index[0])
			}
		}
	}
	shapes.Store(t, s)
	return s
}

func inspect(t reflect.Type) *shape {
	s := new(shape)
	s.visit(t, map[reflect.Type]bool{})
	return s
}

func (s *shape) visit(t reflect.Type, seen map[reflect.Type]bool) {
	if seen[t] {
		return
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Interface:
		if s.hasInterface = true; t == reflect.TypeFor[error]() {
			s.lose("an error must be sent as a code or as text")
		}
	case reflect.Map:
		s.visit(t.Key(), seen)
		s.visit(t.Elem(), seen)
	case reflect.Pointer, reflect.Slice, reflect.Array:
		s.visit(t.Elem(), seen)
	case reflect.Struct:
		s.visitFields(t, seen, map[string]bool{})
	case reflect.Func, reflect.Chan, reflect.UnsafePointer, reflect.Uintptr, reflect.Complex64, reflect.Complex128:
		s.lose("%s has no encoding", t)
	default:
	}
}

// visitFields collects in names the keys of t and of the structs that it embeds.
func (s *shape) visitFields(t reflect.Type, seen map[reflect.Type]bool, names map[string]bool) {
	for f := range t.Fields() {
		switch {
		case f.Anonymous && (marshalsItself(f.Type) || f.Type.Kind() == reflect.Pointer):
			s.lose("%s must not embed %s", t, f.Type)
		case marshalsItself(t):
		case f.Anonymous && f.Type.Kind() == reflect.Struct:
			s.visitFields(f.Type, seen, names)
		case !f.IsExported():
			s.lose("%s.%s is unexported", t, f.Name)
		case names[f.Name] || strings.Contains(string(f.Tag), `:"-"`):
			s.lose("%s.%s is hidden by a tag or by another field", t, f.Name)
		default:
			names[f.Name] = true
			s.visit(f.Type, seen)
		}
	}
}

func (s *shape) lose(format string, args ...any) {
	s.loss = errors.Join(s.loss, fmt.Errorf(format, args...))
}

func marshalsItself(t reflect.Type) bool {
	p := reflect.PointerTo(t)
	return p.Implements(reflect.TypeFor[cbor.Marshaler]()) || p.Implements(reflect.TypeFor[encoding.BinaryMarshaler]())
}
