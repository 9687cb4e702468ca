// Package exact prints values so that equal texts mean equal content.
//
// Two processes can only compare texts. Those of package fmt do not suffice: it prints 1 like "1", {"a b"}
// like {"a", "b"}, a pointer as its address, and whatever a String method selects.
//
// Types are left out, since they may change between two versions of a service. So int32(1) equals 1.0.
// Only a struct in a nested interface has its name, which may be all that tells two commands apart.
package exact

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// Text returns the text of a value, or the reason why it has none.
func Text(value any) (string, error) {
	var p printer
	text := p.print(valueOf(value))
	return text, p.err
}

// valueOf looks into a reflect.Value, as package fmt does.
func valueOf(value any) reflect.Value {
	v, isReflected := value.(reflect.Value)
	if !isReflected {
		return reflect.ValueOf(value)
	}
	if v.Kind() == reflect.Interface {
		return v.Elem()
	}
	return v
}

// addressable returns a value or a copy of it, whose address and unexported fields can be used.
func addressable(v reflect.Value) reflect.Value {
	if v.CanAddr() {
		return reflect.NewAt(v.Type(), v.Addr().UnsafePointer()).Elem()
	}
	copied := reflect.New(v.Type()).Elem()
	copied.Set(v)
	return copied
}

// A reference identifies a pointer, a map or a slice.
type reference struct {
	address uintptr
	length  int
	of      reflect.Type
}

type printer struct {
	// path has the references that lead to the current value.
	path []reference
	err  error
}

func (p *printer) print(v reflect.Value) string {
	if !v.IsValid() || p.err != nil || isNil(v) {
		return "<nil>"
	}
	if !v.CanAddr() && !v.CanInterface() {
		p.err = fmt.Errorf("a reflect.Value of an unexported %s cannot be read", v.Type())
		return ""
	}
	v = addressable(v)
	switch v.Kind() {
	case reflect.Interface:
		return structName(v.Elem()) + p.print(v.Elem())
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if !p.enter(v) {
			return ""
		}
		defer p.leave()
	}
	if text, ok := known(v); ok {
		return text
	}
	if err, ok := v.Interface().(error); ok {
		return p.printError(v, err)
	}
	return p.content(v)
}

// unqualified removes the packages from the type arguments in a name.
func unqualified(name string) (text string) {
	for {
		before, after, isQualified := strings.Cut(name, ".")
		if !isQualified {
			return text + name
		}
		text, name = text+before[:strings.LastIndexAny(before, "[](,* ")+1], after
	}
}

// structName returns the unqualified name of a struct, also behind pointers, and nothing for other values.
func structName(v reflect.Value) string {
	if !v.IsValid() {
		return ""
	}
	t := v.Type()
	for t.Kind() == reflect.Pointer && t.Name() == "" {
		t = t.Elem()
	}
	if _, isKnown := known(reflect.Zero(t)); t.Kind() != reflect.Struct || isKnown || isStandardError(v.Type()) {
		return ""
	}
	return unqualified(t.Name())
}

// printError returns the message of an error, and the content that the message may omit. The content alone
// would not suffice, since errors of two types often have none.
func (p *printer) printError(v reflect.Value, err error) string {
	var content string
	if isStandardError(v.Type()) {
		content = p.causes(err)
	} else {
		content = p.content(v)
	}
	if p.err != nil {
		return "" // The message of a cycle may never end.
	}
	return "error(" + strconv.Quote(fmt.Sprint(err)) + ")" + content
}

// causes returns the errors of other types that a standard error wraps.
func (p *printer) causes(err error) (text string) {
	var causes []error
	switch err := err.(type) {
	case interface{ Unwrap() error }:
		causes = []error{err.Unwrap()}
	case interface{ Unwrap() []error }:
		causes = err.Unwrap()
	}
	for _, cause := range causes {
		switch v := reflect.ValueOf(cause); {
		case cause == nil || isNil(v):
		case !isStandardError(v.Type()):
			text += p.print(v)
		case v.Kind() == reflect.Pointer && p.enter(v):
			text += p.causes(cause)
			p.leave()
		}
	}
	return text
}

// isNil is false for maps and slices, which equal empty ones.
func isNil(v reflect.Value) bool {
	switch v.Kind() {
	case reflect.Pointer, reflect.UnsafePointer, reflect.Func, reflect.Chan:
		return v.IsNil()
	}
	return false
}

// enter reports whether a reference is new on the path.
func (p *printer) enter(v reflect.Value) bool {
	entered := reference{address: v.Pointer(), of: v.Type()}
	if v.Kind() == reflect.Slice {
		entered.length = v.Len()
	}
	if slices.Contains(p.path, entered) {
		p.err = fmt.Errorf("a %s contains itself", v.Type())
		return false
	}
	p.path = append(p.path, entered)
	return true
}

func (p *printer) leave() { p.path = p.path[:len(p.path)-1] }

func (p *printer) content(v reflect.Value) string {
	var parts []string
	switch {
	case v.CanInt():
		return strconv.FormatInt(v.Int(), 10)
	case v.CanUint():
		return strconv.FormatUint(v.Uint(), 10)
	case v.CanFloat():
		return float(v.Float(), v.Type().Bits())
	case v.CanComplex():
		c, bits := v.Complex(), v.Type().Bits()/2
		return "(" + float(real(c), bits) + " " + float(imag(c), bits) + "i)"
	}
	switch v.Kind() {
	case reflect.Bool:
		return strconv.FormatBool(v.Bool())
	case reflect.String:
		return strconv.Quote(v.String())
	case reflect.Pointer:
		return "&" + p.print(v.Elem())
	case reflect.Array, reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, p.print(v.Index(i)))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case reflect.Struct:
		if isMessage(v.Type()) {
			return p.message(v)
		}
		for i := range v.NumField() {
			parts = append(parts, p.print(v.Field(i)))
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			parts = append(parts, p.print(entries.Key())+":"+p.print(entries.Value()))
		}
		slices.Sort(parts)
		return "map[" + strings.Join(parts, " ") + "]"
	}
	p.err = fmt.Errorf("a %s has no content to compare", v.Type())
	return ""
}

// float prints a whole number as an integer.
func float(f float64, bits int) string {
	switch f {
	case 0:
		return "0"
	case math.Trunc(f):
		return strconv.FormatFloat(f, 'f', 0, 64)
	}
	return strconv.FormatFloat(f, 'f', -1, bits)
}
