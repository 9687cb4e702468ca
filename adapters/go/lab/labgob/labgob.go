// Package labgob replaces the course's labgob package. Like the original, it wraps gob and warns
// about the two ways in which gob silently loses data.
package labgob

import (
	"io"
	"reflect"

	"wavetank/lab/gob"
	"wavetank/lab/internal/warning"
)

// An Encoder writes values.
type Encoder struct {
	gob *gob.Encoder
}

// A Decoder reads values.
type Decoder struct {
	gob *gob.Decoder
}

// LabEncoder is the course's name for [Encoder].
type LabEncoder = Encoder

// LabDecoder is the course's name for [Decoder].
type LabDecoder = Decoder

// NewEncoder returns an encoder that writes to w.
func NewEncoder(w io.Writer) *Encoder { return &Encoder{gob.NewEncoder(w)} }

// NewDecoder returns a decoder that reads from r.
func NewDecoder(r io.Reader) *Decoder { return &Decoder{gob.NewDecoder(r)} }

// Register records the type of value so that it can be encoded inside an interface.
func Register(value any) {
	warning.CheckFields(reflect.TypeOf(value))
	gob.Register(value)
}

// RegisterName is like [Register] but uses the given name for the type.
func RegisterName(name string, value any) {
	warning.CheckFields(reflect.TypeOf(value))
	gob.RegisterName(name, value)
}

// Encode writes a value.
func (e *Encoder) Encode(value any) error { return e.EncodeValue(reflect.ValueOf(value)) }

// EncodeValue writes the value that v holds.
func (e *Encoder) EncodeValue(v reflect.Value) error {
	// As in the course, nil causes a panic.
	warning.CheckFields(v.Type())
	return e.gob.EncodeValue(v)
}

// Decode reads the next value and stores it in the value that pointer points to.
func (d *Decoder) Decode(pointer any) error {
	v := reflect.ValueOf(pointer)
	warning.CheckFields(v.Type())
	warning.CheckTarget(v)
	return d.gob.Decode(pointer)
}
