package warning

// The warnings have the course's wording, so that students can look them up.

import (
	"cmp"
	"fmt"
	"reflect"
	"strings"
)

// lowerCaseByType caches the warnings about each type. Only one goroutine runs at a time.
var lowerCaseByType = map[reflect.Type][]string{}

// CheckFields warns about fields that gob does not send.
func CheckFields(t reflect.Type) {
	warnings, ok := lowerCaseByType[t]
	if !ok {
		warnings = lowerCaseWarnings(t, map[reflect.Type]bool{})
		lowerCaseByType[t] = warnings
	}
	for _, text := range warnings {
		add(text)
	}
}

func lowerCaseWarnings(t reflect.Type, seen map[reflect.Type]bool) (warnings []string) {
	if seen[t] {
		return nil
	}
	seen[t] = true
	switch t.Kind() {
	case reflect.Struct:
		for i := range t.NumField() {
			f := t.Field(i)
			if !f.IsExported() {
				const format = "labgob error: lower-case field %s of %s in RPC or persist/snapshot will break your Raft"
				warnings = append(warnings, fmt.Sprintf(format, f.Name, t.Name()))
			}
			warnings = append(warnings, lowerCaseWarnings(f.Type, seen)...)
		}
	case reflect.Map:
		warnings = append(lowerCaseWarnings(t.Elem(), seen), lowerCaseWarnings(t.Key(), seen)...)
	case reflect.Slice, reflect.Array, reflect.Pointer:
		warnings = lowerCaseWarnings(t.Elem(), seen)
	}
	return warnings
}

// CheckTarget warns about decoding into a non-zero variable. Gob omits zero-valued fields, so the
// variable would keep its old value.
func CheckTarget(pointer reflect.Value) {
	// The course looks at a pointer, a struct, and its fields.
	const depth = 3
	warnOfNonDefault(pointer, "", depth)
}

func warnOfNonDefault(v reflect.Value, name string, depth int) {
	if depth == 0 {
		return
	}
	switch kind := v.Kind(); {
	case kind == reflect.Pointer:
		warnOfNonDefault(v.Elem(), name, depth-1)
	case kind == reflect.Struct:
		for i := range v.NumField() {
			fieldName := strings.TrimPrefix(name+"."+v.Type().Field(i).Name, ".")
			warnOfNonDefault(v.Field(i), fieldName, depth-1)
		}
	case kind == reflect.Bool, kind == reflect.String, v.CanInt(), v.CanUint(), v.CanFloat():
		if !v.IsZero() {
			const format = "labgob warning: Decoding into a non-default variable/field %s may not work"
			add(fmt.Sprintf(format, cmp.Or(name, v.Type().Name())))
		}
	}
}
