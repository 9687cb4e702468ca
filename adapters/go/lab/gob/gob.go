// Package gob replaces encoding/gob in a solution of the lab.
//
// encoding/gob does all the encoding and decoding, so a solution gets its results, its losses and
// its errors. But its bytes depend on which types the process has encoded before, and wavetank needs
// the same bytes from every process. The [Encoder] therefore rewrites them: see [rewriter].
package gob

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"io"
	"reflect"
	"sync"
)

// These types are those of encoding/gob.
type (
	Decoder    = gob.Decoder
	GobEncoder = gob.GobEncoder
	GobDecoder = gob.GobDecoder
	CommonType = gob.CommonType
)

// NewDecoder returns a decoder that reads from r.
func NewDecoder(r io.Reader) *Decoder { return gob.NewDecoder(r) }

// Register lets interfaces hold values of this value's type.
func Register(value any) { gob.Register(value) }

// RegisterName is [Register] with a name for the type.
func RegisterName(name string, value any) { gob.RegisterName(name, value) }

// An Encoder writes a gob stream that depends only on the values that it is given.
type Encoder struct {
	mutex    sync.Mutex
	to       io.Writer
	original bytes.Buffer // the output of encoder for one value
	encoder  *gob.Encoder
	rewriter rewriter
}

// NewEncoder returns an encoder that writes to w.
func NewEncoder(w io.Writer) *Encoder {
	e := &Encoder{to: w}
	e.encoder = gob.NewEncoder(&e.original)
	return e
}

// Encode writes a value.
func (e *Encoder) Encode(value any) error { return e.EncodeValue(reflect.ValueOf(value)) }

// EncodeValue writes the value that v holds.
func (e *Encoder) EncodeValue(v reflect.Value) error {
	e.mutex.Lock()
	defer e.mutex.Unlock()
	e.original.Reset()
	encodeErr := e.encoder.EncodeValue(v)
	// Even after an error, gob may have defined types that later values refer to.
	rewritten, rewriteErr := e.rewriter.rewrite(e.original.Bytes())
	_, writeErr := e.to.Write(rewritten)
	return cmp.Or(encodeErr, rewriteErr, writeErr)
}
