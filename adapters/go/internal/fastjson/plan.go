// Package fastjson reads and writes the same JSON as encoding/json, in a fraction of its time.
//
// It only knows what the lines of the protocol usually contain: structs, pointers, slices, integers,
// booleans and strings without escapes. It leaves all else to encoding/json, including every error.
// So the two packages always agree, which the fuzz tests check.
//
// It reaches fields by their offsets, since reflect would take as long again. Invariant: an
// unsafe.Pointer that comes with a [plan] points to a value of that plan's type.
package fastjson

import (
	"cmp"
	"encoding"
	"encoding/json"
	"reflect"
	"regexp"
	"slices"
	"strings"
	"unsafe"
)

// A Codec remembers the types that it has seen. Its zero value is ready for use by one goroutine.
type Codec struct {
	plans []*plan // so few that a map would be slower
}

// A plan describes the JSON form of a type.
type plan struct {
	form     form
	mayBeNil bool // and then its first word is nil
	size     uintptr
	typ      reflect.Type
	element  *plan   // of a pointer or a slice
	fields   []field // of a struct
}

type form byte

const (
	formOther form = iota // left to encoding/json
	formBool
	formInt
	formUint
	formString
	formBytes
	formPointer
	formSlice
	formStruct
)

type field struct {
	name      string
	lowerName string
	key       string // a comma, the quoted name and a colon
	place
	omitEmpty bool
	plan      *plan
}

// A place is where a field lies in a struct, or in one that it embeds.
type place struct {
	pointers []uintptr // the offsets of the embedded pointers to follow first
	offset   uintptr
	depth    int // the number of embedded structs around it
}

// in returns the address within this struct, or nil if an embedded pointer on the way is nil.
func (p *place) in(at unsafe.Pointer) unsafe.Pointer {
	for _, offset := range p.pointers {
		if at = *(*unsafe.Pointer)(unsafe.Add(at, offset)); at == nil {
			return nil
		}
	}
	return unsafe.Add(at, p.offset)
}

// valueAt is for the cases that are too rare to be worth unsafe code.
func (p *plan) valueAt(at unsafe.Pointer) reflect.Value { return reflect.NewAt(p.typ, at).Elem() }

func (c *Codec) planOf(t reflect.Type) *plan {
	for _, p := range c.plans {
		if p.typ == t {
			return p
		}
	}
	p := newPlan(t, nil)
	c.plans = append(c.plans, p)
	return p
}

// newPlan describes a type that occurs within the outer ones.
func newPlan(t reflect.Type, outer []reflect.Type) *plan {
	p := &plan{form: formOther, size: t.Size(), typ: t}
	p.mayBeNil = slices.Contains([]reflect.Kind{reflect.Interface, reflect.Map, reflect.Pointer, reflect.Slice}, t.Kind())
	// A value of a recursive type may have a cycle, which encoding/json detects.
	if hasOwnForm(t) || slices.Contains(outer, t) {
		return p
	}
	outer = append(outer, t)
	switch t.Kind() {
	case reflect.Bool:
		p.form = formBool
	case reflect.Int, reflect.Int32, reflect.Int64:
		p.form = formInt
	case reflect.Uint, reflect.Uint32, reflect.Uint64:
		p.form = formUint
	case reflect.String:
		p.form = formString
	case reflect.Pointer:
		// A pointer type with a name hides the methods of its element.
		if t.Name() == "" {
			p.form = formPointer
			p.element = newPlan(t.Elem(), outer)
		}
	case reflect.Slice:
		// For other kinds of bytes, the methods decide between a list and base64.
		if t.Elem() == reflect.TypeFor[byte]() {
			p.form = formBytes
		} else if t.Elem().Kind() != reflect.Uint8 {
			p.form = formSlice
			p.element = newPlan(t.Elem(), outer)
		}
	case reflect.Struct:
		if fields, ok := fieldsOf(t, outer); ok {
			p.form = formStruct
			p.fields = fields
		}
	}
	return p
}

var marshalers = []reflect.Type{
	reflect.TypeFor[json.Marshaler](),
	reflect.TypeFor[json.Unmarshaler](),
	reflect.TypeFor[encoding.TextMarshaler](),
	reflect.TypeFor[encoding.TextUnmarshaler](),
}

// hasOwnForm reports whether the JSON form of a type may differ from that of its kind.
func hasOwnForm(t reflect.Type) bool {
	return t == reflect.TypeFor[json.Number]() ||
		slices.ContainsFunc(marshalers, t.Implements) ||
		slices.ContainsFunc(marshalers, reflect.PointerTo(t).Implements)
}

var plainName = regexp.MustCompile(`^\w+$`)

// fieldsOf returns the fields of a struct in the order in which they are written. It fails if they
// need one of the rarer rules of encoding/json.
func fieldsOf(t reflect.Type, outer []reflect.Type) (fields []field, ok bool) {
	all, ok := flatten(t, place{}, outer)
	if !ok {
		return nil, false
	}
	for _, f := range all {
		hides := func(other field) bool { return other.name == f.name && other.depth < f.depth }
		if slices.ContainsFunc(all, hides) {
			continue
		}
		// Keys match in any case, so no key may fit two fields.
		if slices.ContainsFunc(fields, func(other field) bool { return strings.EqualFold(other.name, f.name) }) {
			return nil, false
		}
		fields = append(fields, f)
	}
	return fields, true
}

// flatten lists the fields of the struct at this place, and of the structs that it embeds.
func flatten(t reflect.Type, start place, outer []reflect.Type) (fields []field, ok bool) {
	for i := range t.NumField() {
		f := t.Field(i)
		tag := f.Tag.Get("json")
		if tag == "-" || !f.IsExported() && !f.Anonymous {
			continue
		}
		at := start
		at.offset += f.Offset
		if f.Anonymous {
			inner, ok := flattenEmbedded(f.Type, at, outer)
			if !ok || tag != "" {
				return nil, false
			}
			fields = append(fields, inner...)
			continue
		}
		name, omitEmpty := strings.CutSuffix(tag, ",omitempty")
		name = cmp.Or(name, f.Name)
		// This also refuses all other options of a tag.
		if !plainName.MatchString(name) {
			return nil, false
		}
		fields = append(fields, field{
			name:      name,
			lowerName: strings.ToLower(name),
			key:       `,"` + name + `":`,
			place:     at,
			omitEmpty: omitEmpty,
			plan:      newPlan(f.Type, outer),
		})
	}
	return fields, true
}

func flattenEmbedded(t reflect.Type, at place, outer []reflect.Type) (fields []field, ok bool) {
	at.depth++
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
		at.pointers = append(slices.Clone(at.pointers), at.offset)
		at.offset = 0
	}
	if t.Kind() != reflect.Struct || slices.Contains(outer, t) {
		return nil, false
	}
	return flatten(t, at, append(outer, t))
}

// isPlain has the bytes that encoding/json writes into a string without escapes.
var isPlain = func() (table [256]bool) {
	for c := ' '; c <= '~'; c++ {
		table[c] = !strings.ContainsRune(`"\<>&`, c)
	}
	return table
}()

// plainLength returns the number of plain bytes with which a text begins.
func plainLength[Text string | []byte](text Text) int {
	for i := range len(text) {
		if !isPlain[text[i]] {
			return i
		}
	}
	return len(text)
}
