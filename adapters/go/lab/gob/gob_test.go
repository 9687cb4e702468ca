package gob

import (
	"bytes"
	"encoding/gob"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"reflect"
	"strconv"
	"testing"
	"time"
)

// selfEncoded has its methods on the pointer, so only an addressable one can be encoded.
type selfEncoded struct{ n int }

func (s *selfEncoded) GobEncode() ([]byte, error) { return []byte(strconv.Itoa(s.n)), nil }

func (s *selfEncoded) GobDecode(data []byte) (err error) {
	s.n, err = strconv.Atoi(string(data))
	return err
}

// marshaled has an exported field, and loses part of it.
type marshaled struct{ N int }

func (m marshaled) MarshalBinary() ([]byte, error) { return []byte{byte(m.N)}, nil }

func (m *marshaled) UnmarshalBinary(data []byte) error {
	m.N = int(data[0])
	return nil
}

type (
	tree struct {
		A     []*tree
		B     map[string]any
		lower int
	}
	embedding struct {
		Embedded
		B any
	}
	Embedded     struct{ A int }
	onlyLower    struct{ lower int }
	unregistered struct{ A int }
)

var boxable = []any{0, "", []byte{}, []string{}, tree{}, &embedding{}, marshaled{}, &selfEncoded{}, [][2]any{}}

func init() {
	for _, value := range boxable {
		Register(value)
	}
}

var leaves = []any{
	false, 0, int8(0), int64(0), uint(0), uint8(0), uint16(0), float32(0), 0.0, 0i, "", []byte{},
	selfEncoded{}, marshaled{}, time.Time{}, tree{}, embedding{}, onlyLower{}, struct{}{}, make(chan int),
}

// A generator makes types and values from a seed.
type generator struct{ *rand.Rand }

// types returns a type to encode, and a similar one to decode into.
func (g generator) types(depth int) (from, into reflect.Type) {
	leaf := func() reflect.Type { return reflect.TypeOf(leaves[g.IntN(len(leaves))]) }
	if depth == 0 {
		switch from = leaf(); g.IntN(8) {
		case 0:
			return from, leaf()
		case 1:
			return reflect.TypeFor[int](), reflect.TypeFor[int8]()
		case 2, 3:
			return reflect.TypeFor[any](), reflect.TypeFor[any]()
		}
		return from, from
	}
	from, into = g.types(g.IntN(depth))
	switch g.IntN(8) {
	case 0:
		return reflect.SliceOf(from), reflect.SliceOf(into)
	case 1:
		length := g.IntN(3)
		return reflect.ArrayOf(length, from), reflect.ArrayOf(length, into)
	case 2:
		key := reflect.TypeFor[int]()
		return reflect.MapOf(key, from), reflect.MapOf(key, into)
	case 3:
		return reflect.PointerTo(from), into
	case 4:
		return from, reflect.PointerTo(into)
	}
	var sent, received []reflect.StructField
	for _, name := range []string{"A", "B", "C"} {
		from, into = g.types(g.IntN(depth))
		sent = append(sent, reflect.StructField{Name: name, Type: from})
		// Gob cannot skip all interfaces that it has written, so tests could not compare with it.
		if g.IntN(6) == 0 && from.Kind() <= reflect.Complex128 {
			name += "Renamed"
		}
		received = append([]reflect.StructField{{Name: name, Type: into}}, received...)
	}
	return reflect.StructOf(sent), reflect.StructOf(received)
}

// value returns an addressable value. Many of its parts are zero, nil or empty.
func (g generator) value(t reflect.Type, depth int) reflect.Value {
	v := reflect.New(t).Elem()
	if depth == 0 || g.IntN(5) == 0 {
		return v
	}
	number := g.Int64() >> g.IntN(64)
	switch t {
	case reflect.TypeFor[selfEncoded]():
		v.Set(reflect.ValueOf(selfEncoded{int(number)}))
		return v
	case reflect.TypeFor[time.Time]():
		v.Set(reflect.ValueOf(time.Unix(number%1000, 0).UTC()))
		return v
	}
	switch kind := t.Kind(); {
	case kind == reflect.Bool:
		v.SetBool(true)
	case v.CanInt():
		v.SetInt(number - 3)
	case v.CanUint():
		v.SetUint(uint64(number))
	case v.CanFloat():
		v.SetFloat(float64(number) / 4)
	case v.CanComplex():
		v.SetComplex(complex(1, float64(number)))
	case kind == reflect.String:
		v.SetString(fmt.Sprintf("%*d", g.IntN(200), number))
	case kind == reflect.Pointer:
		v.Set(g.value(t.Elem(), depth).Addr())
	case kind == reflect.Interface && g.IntN(20) == 0:
		v.Set(reflect.ValueOf(unregistered{1}))
	case kind == reflect.Interface:
		v.Set(g.value(reflect.TypeOf(boxable[g.IntN(len(boxable))]), depth-1))
	case kind == reflect.Slice, kind == reflect.Array:
		if length := g.IntN(3); kind == reflect.Slice {
			v.Set(reflect.MakeSlice(t, length, length))
		}
		for i := range v.Len() {
			v.Index(i).Set(g.value(t.Elem(), depth-1))
		}
	case kind == reflect.Map:
		v.Set(reflect.MakeMap(t))
		for range g.IntN(3) {
			v.SetMapIndex(g.value(t.Key(), 1), g.value(t.Elem(), depth-1))
		}
	case kind == reflect.Struct:
		for i := range t.NumField() {
			if field := v.Field(i); field.CanSet() {
				field.Set(g.value(field.Type(), depth-1))
			}
		}
	}
	return v
}

type encoder interface{ Encode(any) error }

// An outcome is what a solution can see of a stream, up to its first error.
type outcome struct {
	decoded []any
	failed  string
}

// roundTrip encodes some values into one stream, and decodes them into values that are not zero.
func roundTrip(seed uint64, newEncoder func(io.Writer) encoder) (o outcome) {
	const values, typeDepth, valueDepth = 3, 3, 6
	g := generator{rand.New(rand.NewPCG(seed, 0))}
	var stream bytes.Buffer
	e, d := newEncoder(&stream), NewDecoder(&stream)
	defer func() {
		if recover() != nil {
			o.failed = "panic"
		}
	}()
	for range values {
		from, into := g.types(g.IntN(typeDepth + 1))
		value := g.value(from, valueDepth)
		if g.IntN(2) == 0 {
			value = value.Addr()
		}
		if e.Encode(value.Interface()) != nil {
			o.failed = "Encode"
			return o
		}
		target := g.value(into, g.IntN(valueDepth))
		if d.Decode(target.Addr().Interface()) != nil {
			o.failed = "Decode"
			return o
		}
		o.decoded = append(o.decoded, target.Interface())
	}
	return o
}

func TestGeneratedValuesAgreeWithGob(t *testing.T) {
	const seeds = 2000
	failures := map[string]int{}
	for seed := range uint64(seeds) {
		want := roundTrip(seed, func(w io.Writer) encoder { return gob.NewEncoder(w) })
		got := roundTrip(seed, func(w io.Writer) encoder { return NewEncoder(w) })
		if !reflect.DeepEqual(got, want) {
			t.Fatalf("seed %d:\n got %#v\nwant %#v", seed, got, want)
		}
		failures[want.failed]++
	}
	for _, failed := range []string{"", "Encode", "Decode"} {
		if failures[failed] < seeds/20 {
			t.Errorf("the generator has too few streams that fail at %q: %v", failed, failures)
		}
	}
}

func encode(t *testing.T, values ...any) []byte {
	t.Helper()
	var stream bytes.Buffer
	e := NewEncoder(&stream)
	for _, value := range values {
		if err := e.Encode(value); err != nil {
			t.Fatal(err)
		}
	}
	return stream.Bytes()
}

func TestBytesDoNotDependOnEarlierStreams(t *testing.T) {
	// Two sets of equal types stand for two processes, which see their types in different orders.
	type entry1 struct{ Command any }
	type entry2 struct{ Command any }
	type state1 struct{ Log []entry1 }
	type state2 struct{ Log []entry2 }
	encode(t, map[int]entry2{})
	command := tree{B: map[string]any{}}
	for i := range 50 {
		command.B[strconv.Itoa(i)] = i
	}
	first := encode(t, state1{[]entry1{{command}}}, entry1{})
	second := encode(t, state2{[]entry2{{command}}}, entry2{})
	if !bytes.Equal(first, second) {
		t.Errorf("the streams differ:\n%q\n%q", first, second)
	}
}

// Most solutions ignore the errors of Encode.
func TestStreamContinuesAfterAnError(t *testing.T) {
	var stream bytes.Buffer
	e := NewEncoder(&stream)
	if e.Encode(embedding{B: unregistered{}}) == nil {
		t.Error("an unregistered type was encoded")
	}
	want := embedding{Embedded{1}, "text"}
	var got embedding
	d := NewDecoder(&stream)
	if err := errors.Join(e.Encode(want), d.Decode(&got)); err != nil || got != want {
		t.Errorf("got %v and error %v", got, err)
	}
	if err := d.Decode(&got); err != io.EOF {
		t.Errorf("at the end of the stream: got %v", err)
	}
}
