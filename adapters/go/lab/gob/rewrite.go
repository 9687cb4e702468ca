package gob

import (
	"bytes"
	"errors"
	"math/bits"
	"slices"
)

// A rewriter turns a gob stream into an equivalent one that is the same in every process. The
// documentation of encoding/gob describes the format under "Encoding Details".
//
//   - Types are numbered in the order in which this stream mentions them.
//   - A type is named after its kind. Gob's name depends on where the process first saw the type,
//     and the decoder uses it only in error messages.
//   - The pairs of a map are sorted.
//   - The types in an interface are defined before the outermost value, instead of within it.
type rewriter struct {
	ids   []typeID // the original ids, in the order of the new ones
	types map[typeID]*wireType

	unread      []byte
	definitions []byte // the rewritten messages that define types
	err         error
}

type typeID int64

// The ids of gob's predefined types.
const (
	idBool typeID = iota + 1
	idInt
	idUint
	idFloat
	idBytes
	idString
	idComplex
	idInterface
)

// firstID is above the ids of any process. Gob would otherwise describe an unrelated type of the
// process in its error messages.
const firstID typeID = 10_000

// A kind is the number of a field in gob's struct wireType.
type kind uint64

const (
	kindArray kind = iota
	kindSlice
	kindStruct
	kindMap
	// The later kinds are types that encode themselves.
)

var kindNames = []string{"array", "slice", "struct", "map", "GobEncoder", "BinaryMarshaler", "TextMarshaler"}

// A wireType is a type that the stream has defined.
type wireType struct {
	kind kind
	// parts are the types of a struct's fields, of a map's key and element, or of an element.
	parts []typeID
}

// errIncomplete is the result for what gob has written during or after an error of its own.
var errIncomplete = errors.New("gob: the stream is incomplete after an earlier error")

// rewrite rewrites the output of one call of Encode. After an error, it returns only definitions.
func (r *rewriter) rewrite(original []byte) ([]byte, error) {
	r.unread, r.definitions, r.err = original, nil, nil
	r.uint() // the length of the first message
	id := r.typeSequence()
	value := appendInt(nil, int64(r.newID(id)))
	// For a pointer to a nil pointer, gob writes a type without a value.
	if len(r.unread) > 0 {
		value = r.standalone(value, id)
	}
	if r.err != nil {
		return r.definitions, r.err
	}
	return appendCounted(r.definitions, value), nil
}

// typeSequence reads the definitions before a value, and returns the value's type.
func (r *rewriter) typeSequence() typeID {
	id := r.id()
	for ; id < 0; id = r.id() {
		r.define(-id)
		r.uint() // the length of the next message
	}
	return id
}

// define rewrites the definition of a type. That is a struct with one field, which depends on the
// kind, and is itself a struct: first a CommonType, then the parts.
func (r *rewriter) define(id typeID) {
	t := &wireType{kind: kind(r.uint() - 1)}
	r.uint() // nextField
	r.skipCommonType()
	if r.err != nil {
		return
	}
	out := appendInt(nil, -int64(r.newID(id)))
	out = append(out, byte(t.kind)+1, nextField, nextField)
	out = append(appendCounted(out, []byte(kindNames[t.kind])), nextField)
	out = append(appendInt(out, int64(r.newID(id))), endOfStruct)

	part := func() {
		id := r.id()
		t.parts = append(t.parts, id)
		out = appendInt(out, int64(r.newID(id)))
	}
	for r.copyUint(&out) != endOfStruct {
		switch {
		case t.kind == kindStruct:
			for range r.copyUint(&out) {
				r.copyUint(&out) // nextField
				out = appendCounted(out, r.counted())
				r.copyUint(&out) // nextField
				part()
				r.copyUint(&out) // endOfStruct
			}
		case t.kind == kindArray && len(t.parts) > 0:
			r.copyUint(&out) // the length
		default:
			part()
		}
	}
	r.copyUint(&out) // endOfStruct

	if r.types == nil {
		r.types = map[typeID]*wireType{}
	}
	r.types[id] = t
	r.definitions = appendCounted(r.definitions, out)
}

// Each field of a struct begins with the distance from the previous field that is present.
const (
	endOfStruct = 0
	nextField   = 1
)

// skipCommonType skips a type's name, which may be absent, and its id.
func (r *rewriter) skipCommonType() {
	const nameField = 1
	field := uint64(0)
	for delta := r.uint(); delta != endOfStruct; delta = r.uint() {
		if field += delta; field == nameField {
			r.counted()
		} else {
			r.uint()
		}
	}
}

func (r *rewriter) newID(original typeID) typeID {
	if original <= idInterface {
		return original
	}
	if !slices.Contains(r.ids, original) {
		r.ids = append(r.ids, original)
	}
	return firstID + typeID(slices.Index(r.ids, original))
}

// standalone rewrites a value that is outermost, or in an interface.
func (r *rewriter) standalone(out []byte, id typeID) []byte {
	// Any other value is sent like the only field of a struct.
	if t := r.types[id]; t == nil || t.kind != kindStruct {
		r.copyUint(&out)
	}
	return r.value(out, id)
}

// value rewrites a value of this type, and appends it to out.
func (r *rewriter) value(out []byte, id typeID) []byte {
	switch id {
	case idBool, idInt, idUint, idFloat:
		return appendUint(out, r.uint())
	case idComplex:
		return appendUint(appendUint(out, r.uint()), r.uint())
	case idBytes, idString:
		return appendCounted(out, r.counted())
	case idInterface:
		return r.boxed(out)
	}
	t := r.types[id]
	if t == nil {
		r.fail()
		return out
	}
	switch t.kind {
	case kindArray, kindSlice:
		for range r.copyUint(&out) {
			out = r.value(out, t.parts[0])
		}
	case kindStruct:
		field := uint64(0)
		for delta := r.copyUint(&out); delta != endOfStruct; delta = r.copyUint(&out) {
			field += delta
			out = r.value(out, t.parts[field-1])
		}
	case kindMap:
		var pairs [][]byte
		for range r.copyUint(&out) {
			pairs = append(pairs, r.value(r.value(nil, t.parts[0]), t.parts[1]))
		}
		slices.SortFunc(pairs, bytes.Compare)
		out = append(out, slices.Concat(pairs...)...)
	default:
		out = appendCounted(out, r.counted())
	}
	return out
}

// boxed rewrites an interface: the registered name, which is empty for nil, the type and the value.
func (r *rewriter) boxed(out []byte) []byte {
	name := r.counted()
	out = appendCounted(out, name)
	if len(name) == 0 {
		return out
	}
	id := r.typeSequence()
	r.uint() // the length of the value
	return appendCounted(appendInt(out, int64(r.newID(id))), r.standalone(nil, id))
}

// fail makes all later reads return zero, which ends every loop.
func (r *rewriter) fail() {
	r.unread, r.err = nil, errIncomplete
}

func (r *rewriter) take(length uint64) []byte {
	if uint64(len(r.unread)) < length {
		r.fail()
		return nil
	}
	taken := r.unread[:length]
	r.unread = r.unread[length:]
	return taken
}

// maxSmallUint is the largest number that takes one byte. A larger one has its negated length in
// that byte, and then its bytes in big-endian order.
const maxSmallUint = 0x7f

func (r *rewriter) uint() uint64 {
	first := r.take(1)
	if first == nil {
		return 0
	}
	if first[0] <= maxSmallUint {
		return uint64(first[0])
	}
	var n uint64
	for _, b := range r.take(uint64(-first[0])) {
		n = n<<8 | uint64(b)
	}
	return n
}

func appendUint(out []byte, n uint64) []byte {
	if n <= maxSmallUint {
		return append(out, byte(n))
	}
	length := (bits.Len64(n) + 7) / 8
	out = append(out, byte(-length))
	for i := length - 1; i >= 0; i-- {
		out = append(out, byte(n>>(8*i)))
	}
	return out
}

func (r *rewriter) copyUint(out *[]byte) uint64 {
	n := r.uint()
	*out = appendUint(*out, n)
	return n
}

// id reads a signed number, which has its sign in the lowest bit.
func (r *rewriter) id() typeID {
	n := r.uint()
	return typeID(n>>1) ^ -typeID(n&1)
}

func appendInt(out []byte, n int64) []byte { return appendUint(out, uint64(n<<1^n>>63)) }

// counted reads a length, and as many bytes.
func (r *rewriter) counted() []byte { return r.take(r.uint()) }

func appendCounted(out, data []byte) []byte {
	return append(appendUint(out, uint64(len(data))), data...)
}
