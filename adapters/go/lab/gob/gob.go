// Package gob replaces encoding/gob in lab solutions.
//
// All encoding and decoding is delegated to encoding/gob, so a solution sees the same results, data loss
// and errors. However, gob's output depends on which types the process has already encoded, and wavetank
// needs identical output from every process. The [Encoder] therefore rewrites it; see [rewriter].
package gob

import (
	"bytes"
	"cmp"
	"encoding/gob"
	"io"
	"reflect"
	"sync"
)

// These types are the same as in encoding/gob.
type (
	Decoder    = gob.Decoder
	GobEncoder = gob.GobEncoder
	GobDecoder = gob.GobDecoder
	CommonType = gob.CommonType
)

// NewDecoder returns a decoder that reads from r.
func NewDecoder(r io.Reader) *Decoder { return gob.NewDecoder(r) }

// Register records the type of value so that it can be encoded inside an interface.
func Register(value any) { gob.Register(value) }

// RegisterName is like [Register] but uses the given name for the type.
func RegisterName(name string, value any) { gob.RegisterName(name, value) }

// An Encoder writes a gob stream that depends only on the values being encoded.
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
