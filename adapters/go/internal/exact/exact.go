// Package exact prints values so that equal texts mean equal content.
//
// Two processes can only compare texts. Those of package fmt do not suffice: it prints 1 like "1", {"a b"}
// like {"a", "b"}, a pointer as its address, and whatever a String method selects.
//
// Types are left out, since they may change between two versions of a service. So int32(1) equals 1.0.
package exact

import (
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"strings"
)

// methodPanicked is what package fmt prints in place of a method's result.
const methodPanicked = "%!v(PANIC="

// Text returns the text of a value, or the reason why it has none.
func Text(value any) (string, error) {
	v, isReflected := value.(reflect.Value)
	if !isReflected {
		v = reflect.ValueOf(value)
	}
	var p printer
	text := p.print(v)
	return text, p.err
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
	if v.Kind() == reflect.Interface {
		return p.print(v.Elem())
	}
	if value, ok := selfDescribing(v); ok {
		return p.describe(value)
	}
	switch v.Kind() {
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if !p.enter(v) {
			return ""
		}
		defer p.leave()
	}
	return p.content(v)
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
		return strconv.FormatFloat(v.Float(), 'g', -1, v.Type().Bits())
	case v.CanComplex():
		return strconv.FormatComplex(v.Complex(), 'g', -1, v.Type().Bits())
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

// describe returns what the method of a value prints.
func (p *printer) describe(value any) string {
	text := fmt.Sprint(value)
	if strings.Contains(text, methodPanicked) {
		p.err = errors.New("a method panics: " + text)
	}
	// A big.Int equals the same number of another type.
	if digits := strings.TrimPrefix(text, "-"); digits != "" && strings.Trim(digits, "0123456789") == "" {
		return text
	}
	return strconv.Quote(text)
}

// selfDescribing returns a value whose method must be trusted. Equal values of such a type may have different
// representations, as errors, time.Time, big.Int and net.IP do.
func selfDescribing(v reflect.Value) (value any, ok bool) {
	// Package reflect calls no method of an unexported field, but its pointer can be used.
	if !v.CanInterface() && v.Kind() == reflect.Pointer {
		v = reflect.NewAt(v.Type().Elem(), v.UnsafePointer())
	}
	if !v.CanInterface() || v.NumMethod() == 0 {
		return nil, false
	}
	switch value := v.Interface().(type) {
	case error:
		return value, true
	case fmt.Stringer, fmt.Formatter:
		return value, hidesRepresentation(reflect.Indirect(v).Type())
	}
	return nil, false
}

func hidesRepresentation(t reflect.Type) bool {
	if t.Kind() != reflect.Struct {
		return hasReferences(t)
	}
	return hasField(t, func(field reflect.StructField) bool { return !field.IsExported() && hasReferences(field.Type) })
}

func hasReferences(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Pointer, reflect.UnsafePointer, reflect.Slice, reflect.Map, reflect.Interface, reflect.Func, reflect.Chan:
		return true
	case reflect.Array:
		return hasReferences(t.Elem())
	case reflect.Struct:
		return hasField(t, func(field reflect.StructField) bool { return hasReferences(field.Type) })
	}
	return false
}

func hasField(t reflect.Type, isMeant func(reflect.StructField) bool) bool {
	for i := range t.NumField() {
		if isMeant(t.Field(i)) {
			return true
		}
	}
	return false
}
