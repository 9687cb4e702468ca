package lab

import (
	"encoding"
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"

	"wavetank/lab/gob"
)

// A field is a field of a struct, or of the structs within it.
type field struct {
	path  []int
	name  string // with the names of the outer fields: log.entries
	tag   string // the value of the key wavetank
	value reflect.Value
	// isLost says that gob does not send the field, because its name or an outer one is lower-case.
	isLost bool
	// isSelfEncoded says that an outer struct has its own encoding, which may send any field.
	isSelfEncoded bool
}

// maxDepth bounds the search for fields.
const maxDepth = 3

// fieldsOf lists the fields of a struct, outer ones first. It follows pointers and interfaces, and
// enters each type of the struct's own module once.
func fieldsOf(root reflect.Value) []field {
	root = follow(root)
	if root.Kind() != reflect.Struct {
		return nil
	}
	var found []field
	entered := []reflect.Type{root.Type()}
	for queue := []field{{value: root}}; len(queue) > 0; queue = queue[1:] {
		outer := queue[0]
		isSelfEncoded := outer.isSelfEncoded || encodesItself(outer.value.Type())
		for i := range outer.value.NumField() {
			declared := outer.value.Type().Field(i)
			f := field{
				path:  append(slices.Clip(outer.path), i),
				name:  strings.TrimPrefix(outer.name+"."+declared.Name, "."),
				tag:   declared.Tag.Get("wavetank"),
				value: outer.value.Field(i),

				isLost:        outer.isLost || !declared.IsExported() && !isSelfEncoded,
				isSelfEncoded: isSelfEncoded,
			}
			found = append(found, f)
			f.value = follow(f.value)
			if f.value.Kind() != reflect.Struct || len(f.path) == maxDepth {
				continue
			}
			t := f.value.Type()
			isOwn := t.PkgPath() == "" || moduleOf(t) == moduleOf(root.Type())
			if isOwn && !slices.Contains(entered, t) {
				entered = append(entered, t)
				queue = append(queue, f)
			}
		}
	}
	return found
}

// checkTags refuses a misspelt tag, which would otherwise seem to apply.
func checkTags(fields []field) error {
	known := []string{
		soughtTerm.tag, soughtVote.tag, soughtCommit.tag, soughtLog.tag, soughtCommand.tag,
		tagSuccess, tagMatch, tagNext,
	}
	for _, f := range fields {
		if f.tag != "" && !slices.Contains(known, f.tag) {
			return fmt.Errorf("the field %s has the unknown tag `wavetank:%q`. Use one of: %s",
				f.name, f.tag, strings.Join(known, ", "))
		}
	}
	return nil
}

// sentFields lists the fields of a message that reach the receiver.
func sentFields(message reflect.Value) []field {
	return slices.DeleteFunc(fieldsOf(message), func(f field) bool { return f.isLost })
}

func encodesItself(t reflect.Type) bool {
	pointer := reflect.PointerTo(t)
	return pointer.Implements(reflect.TypeFor[gob.GobEncoder]()) ||
		pointer.Implements(reflect.TypeFor[encoding.BinaryMarshaler]())
}

func moduleOf(t reflect.Type) string {
	module, _, _ := strings.Cut(t.PkgPath(), "/")
	return module
}

// follow returns the value behind pointers and interfaces. It is invalid if one of them is nil.
func follow(v reflect.Value) reflect.Value {
	for v.Kind() == reflect.Pointer || v.Kind() == reflect.Interface {
		v = v.Elem()
	}
	return v
}

// in returns this field of another struct of the same type. It is invalid behind a nil pointer.
func (f field) in(v reflect.Value) reflect.Value {
	for _, i := range f.path {
		if v = follow(v); v.Kind() != reflect.Struct || v.NumField() <= i {
			return reflect.Value{}
		}
		v = v.Field(i)
	}
	return v
}

// lastName returns the field's own name in lower case, without underscores.
func (f field) lastName() string {
	name := f.name[strings.LastIndex(f.name, ".")+1:]
	return strings.ToLower(strings.ReplaceAll(name, "_", ""))
}

// integer reads an integer of any type, also behind a pointer or in a type of sync/atomic.
func integer(v reflect.Value) (n int64, ok bool) {
	switch v = follow(v); {
	case v.CanInt():
		return v.Int(), true
	case v.CanUint():
		return int64(v.Uint()), true
	case v.Kind() == reflect.Struct && v.Type().PkgPath() == "sync/atomic":
		return integer(v.FieldByName("v"))
	}
	return 0, false
}

// isInteger also accepts a nil pointer to an integer, which some solutions use for "no vote".
func isInteger(v reflect.Value) bool {
	if v.Kind() == reflect.Pointer && v.IsNil() {
		v = reflect.Zero(v.Type().Elem())
	}
	_, ok := integer(v)
	return ok
}

// A sought says how to recognise one of the fields that package lab reads.
type sought struct {
	tag      string
	usual    *regexp.Regexp // names that are enough by themselves
	possible *regexp.Regexp // names that are enough if the field behaves as expected
}

var (
	soughtTerm = sought{"term",
		regexp.MustCompile(`^(cur|curr|current)?term(id|num|number)?$`), regexp.MustCompile(``)}
	soughtVote = sought{"vote",
		regexp.MustCompile(`^voted?(for|to)(id|peer|server)?$`), regexp.MustCompile(`vot|ballot`)}
	soughtLog = sought{"log",
		regexp.MustCompile(`^(raft)?(logs?|(log)?entries|(log)?entrys?)$`), regexp.MustCompile(``)}
	soughtCommit = sought{"commit",
		regexp.MustCompile(`^(last)?commit(t?ed)?(index|idx|id)?$`), regexp.MustCompile(`comm?it|cmt`)}
	soughtEntryTerm = sought{"term",
		regexp.MustCompile(`^(log|entry)?term$`), regexp.MustCompile(`term|epoch`)}
	soughtCommand = sought{"command",
		regexp.MustCompile(`^(command|cmd)$`), regexp.MustCompile(``)}
)

// among returns the best of the fields that fit. A tag beats behaviour, which beats a usual name,
// except for the vote.
func (s sought) among(fields []field, fits, behaves func(field) bool) (best field, ok bool) {
	usualScore := 2
	if s.tag == soughtVote.tag {
		// A counter of votes may equal the leader's number by chance, while a bug has cleared the
		// vote itself.
		usualScore = 6
	}
	bestScore := 0
	for _, f := range fields {
		if !fits(f) {
			continue
		}
		score := 0
		if f.tag == s.tag {
			score += 16
		}
		isUsual := s.usual.MatchString(f.lastName())
		if (isUsual || s.possible.MatchString(f.lastName())) && behaves(f) {
			score += 4
		}
		if isUsual {
			score += usualScore
		}
		if score > 0 && strings.Contains(f.lastName(), s.tag) {
			score++
		}
		if bestScore < score {
			best = f
			bestScore = score
		}
	}
	return best, bestScore > 0
}

// An entryShape says where a solution's entries have their term and their command.
type entryShape struct {
	term, command field
}

// entryType returns the type of the elements of a slice or a map, if they are structs or pointers
// to structs.
func entryType(v reflect.Value) (reflect.Type, bool) {
	if v = follow(v); v.Kind() != reflect.Slice && v.Kind() != reflect.Map {
		return nil, false
	}
	t := v.Type().Elem()
	if t.Kind() == reflect.Pointer {
		t = t.Elem()
	}
	return t, t.Kind() == reflect.Struct
}

// shapeOf finds the term and the command of an entry. The error says what to do about a missing one.
func shapeOf(t reflect.Type) (entryShape, error) {
	fields := fieldsOf(reflect.Zero(t))
	always := func(field) bool { return true }
	isInterface := func(f field) bool { return f.value.Kind() == reflect.Interface }
	term, ok := soughtEntryTerm.among(fields, holdsInteger, always)
	if !ok {
		return entryShape{}, fmt.Errorf("the term field of its entries was not recognised. "+
			"In the struct %s, add a tag to that integer, as in: Term int `wavetank:\"term\"`", t)
	}
	command, ok := soughtCommand.among(fields, isInterface, always)
	if !ok {
		return entryShape{}, fmt.Errorf("the command field of its entries was not recognised. "+
			"The struct %s needs a field of type any to hold the command", t)
	}
	return entryShape{term, command}, nil
}

// entriesIn reports whether a value is a slice or a map of entries.
func entriesIn(v reflect.Value) (entryShape, bool) {
	t, ok := entryType(v)
	if !ok {
		return entryShape{}, false
	}
	shape, err := shapeOf(t)
	return shape, err == nil
}

func holdsInteger(f field) bool { return isInteger(f.value) }

// whyMissing says what to do about a field that was not found. The example declares such a field.
func (s sought) whyMissing(fields []field, example string) string {
	// A field with the tag or the usual name was passed over because of its type.
	anyType := func(field) bool { return true }
	never := func(field) bool { return false }
	f, ok := s.among(fields, anyType, never)
	if t, isList := entryType(f.value); isList && s.tag == soughtLog.tag {
		_, err := shapeOf(t)
		return fmt.Sprintf("%s: %v", f.name, err)
	}
	if ok && f.tag == s.tag {
		return fmt.Sprintf("%s has the tag, but needs a type like this: %s", f.name, example)
	}
	return fmt.Sprintf("add a tag, as in: %s `wavetank:%q`", example, s.tag)
}

// elements returns those of a slice, or those of a map in the order of its keys.
func elements(v reflect.Value) []reflect.Value {
	var all []reflect.Value
	switch v = follow(v); v.Kind() {
	case reflect.Slice:
		for i := range v.Len() {
			all = append(all, v.Index(i))
		}
	case reflect.Map:
		keys := v.MapKeys()
		slices.SortFunc(keys, func(a, b reflect.Value) int {
			first, _ := integer(a)
			second, _ := integer(b)
			return int(first - second)
		})
		for _, key := range keys {
			all = append(all, v.MapIndex(key))
		}
	}
	return all
}
