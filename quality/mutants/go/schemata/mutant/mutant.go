// Package mutant selects one of the compiled-in mutants when the process starts.
//
// MUTANT is the number of the mutant. Without it, the original code runs. If MUTANT_LOG names a file,
// "reached N" is appended to it when the site of mutant N is first evaluated, and "changed N" when
// that mutant would first give another value there.
//
// This file is copied into the mutated module, so it may only use the language of Go 1.20. It takes
// no lock, because wavetank may preempt a goroutine at a lock, which would change the run.
package mutant

import (
	"cmp"
	"fmt"
	"os"
	"reflect"
	"strconv"
	"sync/atomic"
	"syscall"
)

// count is the highest number of a mutant. The rewriter sets it.
const count = 0

var (
	selected         int
	hasLog           bool
	logDescriptor    int
	reached, changed [count + 1]atomic.Bool
)

func init() {
	var err error
	selected, err = strconv.Atoi(cmp.Or(os.Getenv("MUTANT"), "0"))
	if err != nil || selected < 0 || count < selected {
		panic(fmt.Sprintf("MUTANT must be a number from 0 to %d", count))
	}
	if name := os.Getenv("MUTANT_LOG"); name != "" {
		hasLog = true
		logDescriptor, err = syscall.Open(name, syscall.O_WRONLY|syscall.O_CREAT|syscall.O_APPEND, 0o644)
		if err != nil {
			panic(err)
		}
	}
}

// isWatched reports whether the log may still lack a line about this mutant.
func isWatched(id int) bool {
	return hasLog && !changed[id].Load()
}

func record(id int, differs bool) {
	if !reached[id].Swap(true) {
		writeLine("reached", id)
	}
	if differs && !changed[id].Swap(true) {
		writeLine("changed", id)
	}
}

// writeLine has no buffer, because wavetank ends a process by killing it.
func writeLine(word string, id int) {
	line := word + " " + strconv.Itoa(id) + "\n"
	if _, err := syscall.Write(logDescriptor, []byte(line)); err != nil {
		panic(err)
	}
}

func pick[T comparable](id int, original, mutated T) T {
	if isWatched(id) {
		record(id, original != mutated)
	}
	if id == selected {
		return mutated
	}
	return original
}

func Negate[T ~bool](id int, value T) T { return pick(id, value, !value) }
func True[T ~bool](id int, value T) T   { return pick(id, value, true) }
func False[T ~bool](id int, value T) T  { return pick(id, value, false) }

func Less[T cmp.Ordered](id int, a, b T) bool    { return pick(id, a < b, a <= b) }
func AtMost[T cmp.Ordered](id int, a, b T) bool  { return pick(id, a <= b, a < b) }
func Greater[T cmp.Ordered](id int, a, b T) bool { return pick(id, a > b, a >= b) }
func AtLeast[T cmp.Ordered](id int, a, b T) bool { return pick(id, a >= b, a > b) }

// Min and Max avoid the built-in functions, which older modules lack.

func Min[T cmp.Ordered](id int, a, b T) T {
	if b < a {
		return pick(id, b, a)
	}
	return pick(id, a, b)
}

func Max[T cmp.Ordered](id int, a, b T) T {
	if b > a {
		return pick(id, b, a)
	}
	return pick(id, a, b)
}

type numeric interface {
	~int | ~int8 | ~int16 | ~int32 | ~int64 | ~float32 | ~float64 |
		~uint | ~uint8 | ~uint16 | ~uint32 | ~uint64 | ~uintptr
}

func Plus[T numeric](id int, a, b T) T  { return pick(id, a+b, a) }
func Minus[T numeric](id int, a, b T) T { return pick(id, a-b, a) }

// Runs reports whether a statement is still there.
func Runs(id int) bool { return pick(id, true, false) }

// A Variable is the value that an assignment is about to overwrite.
type Variable[T any] struct{ old T }

func Old[T any](value T) Variable[T] { return Variable[T]{value} }

// Or returns the assigned value, or the old one if the assignment is deleted.
func (v Variable[T]) Or(id int, assigned T) T {
	if isWatched(id) {
		record(id, !isSame(v.old, assigned))
	}
	if id == selected {
		return v.old
	}
	return assigned
}

// isSame is a function of its own, so that only a watched assignment moves its values to the heap.
func isSame[T any](a, b T) bool {
	return isIdentical(reflect.ValueOf(&a).Elem(), reflect.ValueOf(&b).Elem())
}

// isIdentical reports whether no code could tell two values of one type apart. reflect.DeepEqual
// would overlook a deleted copy, whose original is overwritten later.
func isIdentical(a, b reflect.Value) bool {
	switch a.Kind() {
	case reflect.Slice:
		return a.Pointer() == b.Pointer() && a.Len() == b.Len() && a.Cap() == b.Cap()
	case reflect.Map:
		return a.Pointer() == b.Pointer()
	case reflect.Struct:
		for field := 0; field < a.NumField(); field++ {
			if !isIdentical(a.Field(field), b.Field(field)) {
				return false
			}
		}
		return true
	case reflect.Func:
		return a.IsNil() && b.IsNil()
	default:
		return a.Comparable() && a.Equal(b)
	}
}
