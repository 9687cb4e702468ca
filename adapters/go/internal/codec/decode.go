package codec

import (
	"bytes"
	"encoding"
	"encoding/binary"
	"fmt"
	"io"
	"math"
	"reflect"
)

// Read decodes the first value in data into pointer and returns the remaining bytes. It returns
// [io.EOF] if data contains no value.
func Read(data []byte, pointer any) (rest []byte, err error) {
	v := reflect.ValueOf(pointer)
	if v.Kind() != reflect.Pointer || v.IsNil() {
		return data, fmt.Errorf("cannot decode into %T, which is not a pointer to a value", pointer)
	}
	if len(data) == 0 {
		return nil, io.EOF
	}
	d := decoder{data: data}
	d.value(v.Elem())
	return d.data, d.err
}

// A decoder keeps its first error, and reads only zeros after it.
type decoder struct {
	data []byte
	err  error
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.err = err
	}
	d.data = nil
}

func (d *decoder) head() (tag, uint64) {
	if len(d.data) > 0 {
		t := tag(d.data[0])
		number, size := binary.Uvarint(d.data[1:])
		d.data = d.data[1+max(0, size):]
		// Whatever is counted takes at least a byte.
		if size > 0 && (t < tagBytes || number <= uint64(len(d.data))) {
			return t, number
		}
	}
	d.fail(io.ErrUnexpectedEOF)
	return tagNil, 0
}

func (d *decoder) take(length uint64) []byte {
	taken := d.data[:length]
	d.data = d.data[length:]
	return taken
}

func (d *decoder) name() []byte {
	t, length := d.head()
	if t != tagBytes {
		d.fail(io.ErrUnexpectedEOF)
		return nil
	}
	return d.take(length)
}

func (d *decoder) value(v reflect.Value) {
	for v.Kind() == reflect.Pointer {
		if v.IsNil() {
			v.Set(reflect.New(v.Type().Elem()))
		}
		v = v.Elem()
	}
	t, number := d.head()
	switch kind := v.Kind(); {
	case t == tagNil && kind == reflect.Interface:
		v.SetZero()
	case t == tagBool && kind == reflect.Bool:
		v.SetBool(number == 1)
	case t == tagInt && v.CanInt():
		v.SetInt(int64(number>>1) ^ -int64(number&1))
	case t == tagUint && v.CanUint():
		v.SetUint(number)
	case t == tagFloat && v.CanFloat():
		v.SetFloat(math.Float64frombits(number))
	case t == tagBytes:
		d.bytes(v, d.take(number))
	case t == tagList && (kind == reflect.Slice || kind == reflect.Array && v.Len() == int(number)):
		d.elements(v, int(number))
	case t == tagMap && kind == reflect.Map:
		d.pairs(v, number)
	case t == tagStruct && kind == reflect.Struct:
		d.fields(v, number)
	case t == tagInterface && kind == reflect.Interface:
		d.boxed(v)
	default:
		d.mismatch(v)
	}
}

func (d *decoder) mismatch(v reflect.Value) {
	d.fail(fmt.Errorf("the encoded value is not of type %s", v.Type()))
}

func (d *decoder) bytes(v reflect.Value, data []byte) {
	if v.Kind() == reflect.String {
		v.SetString(string(data))
	} else if v.Kind() == reflect.Slice && v.Type().Elem().Kind() == reflect.Uint8 {
		v.SetBytes(bytes.Clone(data))
	} else if unmarshaler, ok := v.Addr().Interface().(encoding.BinaryUnmarshaler); !ok {
		d.mismatch(v)
	} else if err := unmarshaler.UnmarshalBinary(data); err != nil {
		d.fail(err)
	}
}

func (d *decoder) elements(v reflect.Value, count int) {
	if v.Kind() == reflect.Slice && (count > 0 || v.Len() > 0) {
		v.Set(reflect.MakeSlice(v.Type(), count, count))
	}
	for i := range count {
		d.value(v.Index(i))
	}
}

func (d *decoder) pairs(v reflect.Value, count uint64) {
	if v.IsNil() {
		v.Set(reflect.MakeMap(v.Type()))
	}
	for range count {
		key := reflect.New(v.Type().Key()).Elem()
		value := reflect.New(v.Type().Elem()).Elem()
		d.value(key)
		d.value(value)
		v.SetMapIndex(key, value)
	}
}

func (d *decoder) fields(v reflect.Value, count uint64) {
	fields := fieldsOf(v.Type())
next:
	for range count {
		name := d.name()
		for _, f := range fields {
			if f.name == string(name) {
				d.value(v.Field(f.index))
				continue next
			}
		}
		d.skip()
	}
}

func (d *decoder) boxed(v reflect.Value) {
	name := string(d.name())
	t, ok := registered.Load(name)
	if !ok || !t.(reflect.Type).AssignableTo(v.Type()) {
		d.fail(fmt.Errorf("type not registered for %s: %s", v.Type(), name))
		return
	}
	value := reflect.New(t.(reflect.Type)).Elem()
	d.value(value)
	v.Set(value)
}

// skip passes over the value of a field that the receiver lacks.
func (d *decoder) skip() {
	switch t, number := d.head(); t {
	case tagBytes:
		d.take(number)
	case tagList:
		for range number {
			d.skip()
		}
	case tagMap, tagStruct, tagInterface:
		for range 2 * number {
			d.skip()
		}
	}
}
