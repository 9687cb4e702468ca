package fastjson

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"math"
	"reflect"
	"strings"
	"unsafe"
)

// Unmarshal sets the value behind the pointer to zero, and then does what [json.Unmarshal] does.
// The value keeps no reference to the text.
func (c *Codec) Unmarshal(text []byte, pointer any) error {
	v := reflect.ValueOf(pointer).Elem()
	if c.decode(text, v) {
		return nil
	}
	v.SetZero()
	return json.Unmarshal(text, pointer)
}

// decode fails if the text is invalid or unusual.
func (c *Codec) decode(text []byte, v reflect.Value) (ok bool) {
	v.SetZero()
	d := decoder{text: text}
	return d.value(c.planOf(v.Type()), unsafe.Pointer(v.UnsafeAddr())) && d.next == len(text)
}

// A decoder reads JSON without white space. Each method reports whether it has understood its part.
type decoder struct {
	text []byte
	next int // the index of the first byte that is not read yet
}

func (d *decoder) value(p *plan, at unsafe.Pointer) bool {
	if p.form == formOther {
		return d.other(p.valueAt(at))
	}
	if d.word("null") {
		// For the other types, null changes nothing.
		if p.mayBeNil {
			p.valueAt(at).SetZero()
		}
		return true
	}
	switch p.form {
	case formBool:
		isTrue := d.word("true")
		*(*bool)(at) = isTrue
		return isTrue || d.word("false")
	case formInt, formUint:
		return d.integer(p, at)
	case formString:
		text, ok := d.plainString()
		*(*string)(at) = string(text)
		return ok
	case formBytes:
		return d.bytes((*[]byte)(at))
	case formPointer:
		pointer := (*unsafe.Pointer)(at)
		if *pointer == nil {
			*pointer = reflect.New(p.element.typ).UnsafePointer()
		}
		return d.value(p.element, *pointer)
	case formSlice:
		return d.slice(p.element, p.valueAt(at))
	default:
		return d.object(p, at)
	}
}

// integer reads a number that is not negative, as all are in the protocol.
func (d *decoder) integer(p *plan, at unsafe.Pointer) bool {
	number, ok := d.digits()
	largest := uint64(math.MaxUint64) >> (64 - 8*p.size)
	if p.form == formInt {
		largest /= 2
	}
	if p.size == 4 {
		*(*uint32)(at) = uint32(number)
	} else {
		*(*uint64)(at) = number
	}
	return ok && number <= largest
}

func (d *decoder) bytes(data *[]byte) bool {
	if !d.sign('"') {
		return false
	}
	text, _, _ := bytes.Cut(d.text[d.next:], []byte(`"`))
	d.next += len(text)
	decoded := make([]byte, base64.StdEncoding.DecodedLen(len(text)))
	length, err := base64.StdEncoding.Decode(decoded, text)
	*data = decoded[:length]
	// The length reveals a line break, which base64 allows and JSON does not.
	return err == nil && base64.StdEncoding.EncodedLen(length) == len(text) && d.sign('"')
}

func (d *decoder) slice(element *plan, v reflect.Value) bool {
	// If a key is repeated, encoding/json merges the elements.
	if !v.IsNil() || !d.sign('[') {
		return false
	}
	if d.sign(']') {
		v.Set(reflect.MakeSlice(v.Type(), 0, 0))
		return true
	}
	for i := 0; i == 0 || d.sign(','); i++ {
		v.Grow(1)
		v.SetLen(i + 1)
		if !d.value(element, unsafe.Pointer(v.Index(i).UnsafeAddr())) {
			return false
		}
	}
	return d.sign(']')
}

func (d *decoder) object(p *plan, at unsafe.Pointer) bool {
	if !d.sign('{') {
		return false
	}
	if d.sign('}') {
		return true
	}
	for first := true; first || d.sign(','); first = false {
		key, ok := d.plainString()
		if !ok || !d.sign(':') || !d.field(p, at, key) {
			return false
		}
	}
	return d.sign('}')
}

// field reads the value of this key into its field of a struct, if it has one.
func (d *decoder) field(p *plan, at unsafe.Pointer, key []byte) bool {
	// The two cases of a letter differ in this bit.
	const caseBit = 'a' - 'A'
	for i := range p.fields {
		f := &p.fields[i]
		if len(f.name) != len(key) || f.name[0]|caseBit != key[0]|caseBit {
			continue
		}
		// The keys of the protocol are in lower case, and that comparison is faster.
		if f.lowerName == string(key) || strings.EqualFold(f.name, string(key)) {
			at = f.in(at)
			return at != nil && d.value(f.plan, at)
		}
	}
	return d.skip(maxDepth)
}

// other passes one value to encoding/json, so that the rest of the line is still read quickly.
func (d *decoder) other(v reflect.Value) bool {
	start := d.next
	// As a field, a struct without a name is read without the methods that it embeds.
	if v.Kind() == reflect.Struct && v.Type().Name() == "" || !d.skip(maxDepth) {
		return false
	}
	text := d.text[start:d.next]
	pointer := v.Addr().Interface()
	if own, ok := pointer.(json.Unmarshaler); ok {
		return own.UnmarshalJSON(text) == nil
	}
	return json.Unmarshal(text, pointer) == nil
}

// maxDepth is far below the limit of encoding/json, which therefore decides about deeper values.
const maxDepth = 64

// skip passes over any valid value that is nested at most this deeply.
func (d *decoder) skip(depth int) bool {
	var end byte
	switch {
	case depth == 0:
		return false
	case d.sign('{'):
		end = '}'
	case d.sign('['):
		end = ']'
	default:
		return d.skipScalar()
	}
	if d.sign(end) {
		return true
	}
	for first := true; first || d.sign(','); first = false {
		if end == '}' && !(d.skipString() && d.sign(':')) || !d.skip(depth-1) {
			return false
		}
	}
	return d.sign(end)
}

func (d *decoder) skipScalar() bool {
	start := d.next
	if start < len(d.text) && d.text[start] == '"' {
		return d.skipString()
	}
	if d.word("true") || d.word("false") || d.word("null") {
		return true
	}
	_, isInteger := d.digits()
	for d.next < len(d.text) && isInNumber(d.text[d.next]) {
		d.next++
		isInteger = false
	}
	return isInteger || json.Valid(d.text[start:d.next])
}

func isInNumber(c byte) bool {
	return '0' <= c && c <= '9' || c == '-' || c == '+' || c == '.' || c == 'e' || c == 'E'
}

func (d *decoder) skipString() bool {
	start := d.next
	if _, ok := d.plainString(); ok || d.next == start {
		return ok
	}
	for ; d.next < len(d.text); d.next++ {
		if d.sign('"') {
			return json.Valid(d.text[start:d.next])
		}
		// What follows a backslash does not end the string.
		d.sign('\\')
	}
	return false
}

// plainString reads a string of plain bytes, and returns it without its quotes.
func (d *decoder) plainString() (text []byte, ok bool) {
	if !d.sign('"') {
		return nil, false
	}
	text = d.text[d.next:]
	text = text[:plainLength(text)]
	d.next += len(text)
	return text, d.sign('"')
}

// digits reads a number up to its fraction or exponent. It fails if that does not fit 64 bits.
func (d *decoder) digits() (number uint64, ok bool) {
	// No digit may follow a leading zero. The caller stumbles over it.
	if d.sign('0') {
		return 0, true
	}
	start := d.next
	for ; d.next < len(d.text); d.next++ {
		digit := uint64(d.text[d.next] - '0')
		if digit > 9 {
			break
		}
		if number > (math.MaxUint64-digit)/10 {
			return 0, false
		}
		number = 10*number + digit
	}
	return number, d.next > start
}

// sign passes over this byte, if it is next.
func (d *decoder) sign(c byte) bool {
	if d.next >= len(d.text) || d.text[d.next] != c {
		return false
	}
	d.next++
	return true
}

// word passes over this literal, if it is next.
func (d *decoder) word(word string) bool {
	end := d.next + len(word)
	if end > len(d.text) || string(d.text[d.next:end]) != word {
		return false
	}
	d.next = end
	return true
}
