package fastjson

import (
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strconv"
	"unsafe"
)

// Append appends what [json.Marshal] returns for the value. Only a pointer is written quickly.
func (c *Codec) Append(text []byte, value any) ([]byte, error) {
	if v := reflect.ValueOf(value); v.Kind() == reflect.Pointer && !v.IsNil() {
		if p := c.planOf(v.Type()); p.form == formPointer {
			var e encoder
			if longer := e.value(text, p.element, v.UnsafePointer()); !e.failed {
				return longer, nil
			}
		}
	}
	whole, err := json.Marshal(value)
	return append(text, whole...), err
}

// An encoder appends values to a text.
type encoder struct {
	failed bool
}

func (e *encoder) value(text []byte, p *plan, at unsafe.Pointer) []byte {
	if p.form != formOther && p.isNil(at) {
		return append(text, "null"...)
	}
	switch p.form {
	case formBool:
		return strconv.AppendBool(text, *(*bool)(at))
	case formInt:
		return strconv.AppendInt(text, p.signed(at), 10)
	case formUint:
		return strconv.AppendUint(text, p.unsigned(at), 10)
	case formString:
		if s := *(*string)(at); plainLength(s) == len(s) {
			text = append(text, '"')
			text = append(text, s...)
			return append(text, '"')
		}
	case formBytes:
		text = append(text, '"')
		text = base64.StdEncoding.AppendEncode(text, *(*[]byte)(at))
		return append(text, '"')
	case formPointer:
		return e.value(text, p.element, *(*unsafe.Pointer)(at))
	case formSlice:
		return e.slice(text, p.element, (*slice)(at))
	case formStruct:
		return e.object(text, p, at)
	}
	other, err := json.Marshal(p.valueAt(at).Addr().Interface())
	e.failed = e.failed || err != nil
	return append(text, other...)
}

// A slice has the first two words of every slice.
type slice struct {
	first  unsafe.Pointer
	length int
}

func (e *encoder) slice(text []byte, element *plan, s *slice) []byte {
	text = append(text, '[')
	for i := range uintptr(s.length) {
		if i > 0 {
			text = append(text, ',')
		}
		text = e.value(text, element, unsafe.Add(s.first, i*element.size))
	}
	return append(text, ']')
}

func (e *encoder) object(text []byte, p *plan, at unsafe.Pointer) []byte {
	start := len(text)
	for i := range p.fields {
		f := &p.fields[i]
		if at := f.in(at); at != nil && !(f.omitEmpty && f.plan.isEmpty(at)) {
			text = e.value(append(text, f.key...), f.plan, at)
		}
	}
	if len(text) == start {
		return append(text, "{}"...)
	}
	// The first key needs no comma.
	text[start] = '{'
	return append(text, '}')
}

// isEmpty reports whether the option omitempty leaves a value out.
func (p *plan) isEmpty(at unsafe.Pointer) bool {
	switch p.form {
	case formBool:
		return !*(*bool)(at)
	case formInt, formUint:
		return p.unsigned(at) == 0
	case formString:
		return *(*string)(at) == ""
	case formBytes, formSlice:
		return (*slice)(at).length == 0
	case formPointer, formStruct:
		return p.isNil(at)
	}
	return p.isNil(at) || isEmpty(p.valueAt(at))
}

func isEmpty(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Array, reflect.Map, reflect.Slice, reflect.String:
		return v.Len() == 0
	case reflect.Struct, reflect.Chan, reflect.Func, reflect.Complex64, reflect.Complex128, reflect.UnsafePointer:
		return false
	}
	return v.IsZero()
}

func (p *plan) isNil(at unsafe.Pointer) bool { return p.mayBeNil && *(*unsafe.Pointer)(at) == nil }

func (p *plan) signed(at unsafe.Pointer) int64 {
	if p.size == 4 {
		return int64(*(*int32)(at))
	}
	return *(*int64)(at)
}

func (p *plan) unsigned(at unsafe.Pointer) uint64 {
	if p.size == 4 {
		return uint64(*(*uint32)(at))
	}
	return *(*uint64)(at)
}
