// Package codec encodes Go values following the rules of encoding/gob, but in its own format.
//
// The output of encoding/gob depends on which types the process has already encoded, but wavetank
// needs identical output from every process. This package keeps the rules that callers can observe:
//
//   - Only exported fields are encoded, and fields are matched by name.
//   - A field with a zero value or an empty slice is left out, so decoding does not overwrite it.
//   - Pointers are followed, and all sizes of integers fit each other.
//   - The type of a value in an interface must be registered.
//
// A value is a tag, followed by a number and whatever the number counts.
package codec

import (
	"reflect"
	"sync"
)

type tag byte

const (
	tagNil       tag = iota // a nil interface
	tagBool                 // 0 or 1
	tagInt                  // with the sign in the lowest bit
	tagUint                 //
	tagFloat                // its bits
	tagBytes                // a length, and the bytes
	tagList                 // a count, and the elements
	tagMap                  // a count, and as many keys and values
	tagStruct               // a count, and as many names and values
	tagInterface            // 1, the name of a type and a value
)

var (
	registered sync.Map // types by their names
	fieldCache sync.Map // the result of fieldsOf by type
)

func init() {
	basic := []any{
		false, "", []byte{}, []string{}, []int{}, 0.0, float32(0),
		0, int8(0), int16(0), int32(0), int64(0),
		uint(0), uint8(0), uint16(0), uint32(0), uint64(0),
	}
	for _, value := range basic {
		Register(value)
	}
}

// Register records the type of value so that it can be encoded inside an interface.
func Register(value any) {
	t := reflect.TypeOf(value)
	registered.Store(typeName(t), t)
}

// typeName is the same for a type and for pointers to it.
func typeName(t reflect.Type) string {
	for t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t.String()
}

type field struct {
	name  string
	index int
}

// fieldsOf returns the fields of a struct that are encoded.
func fieldsOf(t reflect.Type) []field {
	if known, ok := fieldCache.Load(t); ok {
		return known.([]field)
	}
	var fields []field
	for i := range t.NumField() {
		f := t.Field(i)
		if kind := f.Type.Kind(); f.IsExported() && kind != reflect.Chan && kind != reflect.Func {
			fields = append(fields, field{f.Name, i})
		}
	}
	fieldCache.Store(t, fields)
	return fields
}
