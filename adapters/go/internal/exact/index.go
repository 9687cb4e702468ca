package exact

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"
)

// Index returns the text of an index, or the reason why it has none.
//
// If one index had two texts, its values would never be compared. So this returns what fmt.Sprint does,
// apart from what varies between processes: addresses, time zones and monotonic readings.
func Index(index any) (string, error) {
	var p indexPrinter
	text := p.index(valueOf(index), true)
	if p.err == nil && !p.varies {
		text = fmt.Sprint(index)
	}
	return text, p.err
}

type indexPrinter struct {
	printer
	// varies is set if package fmt may print an equal index differently.
	varies bool
	// isNested is set once the outermost value has been entered.
	isNested bool
}

// index imitates package fmt, which calls no methods within unexported fields.
func (p *indexPrinter) index(v reflect.Value, isExported bool) string {
	if !v.IsValid() || p.err != nil || isNil(v) {
		return "<nil>"
	}
	if !v.CanAddr() && !v.CanInterface() {
		return fmt.Sprint(v)
	}
	v = addressable(v)
	if v.Kind() == reflect.Interface {
		return p.index(v.Elem(), isExported)
	}
	target := reflect.Indirect(v)
	if target.Type() == timeType {
		p.varies = true
		instant := target.Interface().(time.Time).UTC()
		if isExported {
			return instant.String()
		}
		return withoutMethods(instant)
	}
	// The String method of these messages deliberately varies between executables.
	if hasMessageState(target.Type()) {
		return p.exact(v)
	}
	switch value := v.Interface().(type) {
	case error, fmt.Stringer, fmt.Formatter:
		if isExported {
			return fmt.Sprint(value)
		}
	}
	switch v.Kind() {
	case reflect.Func, reflect.Chan, reflect.UnsafePointer:
		return p.exact(v)
	case reflect.Pointer, reflect.Map, reflect.Slice:
		if v.Kind() == reflect.Pointer && (p.isNested || !slices.Contains(composites, target.Kind())) {
			return p.exact(v)
		}
		if !p.enter(v) {
			return ""
		}
		defer p.leave()
	}
	p.isNested = true
	return p.parts(v, isExported)
}

// composites are what package fmt prints in place of an address, for the outermost pointer.
var composites = []reflect.Kind{reflect.Array, reflect.Slice, reflect.Struct, reflect.Map}

func (p *indexPrinter) exact(v reflect.Value) string {
	p.varies = true
	return p.print(v)
}

func (p *indexPrinter) parts(v reflect.Value, isExported bool) string {
	var parts []string
	switch v.Kind() {
	case reflect.Pointer:
		return "&" + p.index(v.Elem(), isExported)
	case reflect.Array, reflect.Slice:
		for i := range v.Len() {
			parts = append(parts, p.index(v.Index(i), isExported))
		}
		return "[" + strings.Join(parts, " ") + "]"
	case reflect.Struct:
		for i := range v.NumField() {
			parts = append(parts, p.index(v.Field(i), isExported && v.Type().Field(i).IsExported()))
		}
		return "{" + strings.Join(parts, " ") + "}"
	case reflect.Map:
		for entries := v.MapRange(); entries.Next(); {
			parts = append(parts, p.index(entries.Key(), isExported)+":"+p.index(entries.Value(), isExported))
		}
		slices.Sort(parts)
		return "map[" + strings.Join(parts, " ") + "]"
	}
	return withoutMethods(v.Interface())
}

// withoutMethods prints a value as package fmt prints an unexported field.
func withoutMethods(value any) string {
	text := fmt.Sprint(struct{ value any }{value})
	return text[1 : len(text)-1]
}
