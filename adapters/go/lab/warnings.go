package lab

import (
	"fmt"
	"os"
	"reflect"
	"slices"
	"strings"

	"wavetank/lab/internal/warning"
)

// printWarnings prints those of labgob's warnings that are new to this server. Traces show them.
// Servers handle their inputs one at a time, so all pending warnings are from this one.
func (n *node) printWarnings() {
	for _, text := range warning.Take() {
		if !slices.Contains(n.warnings, text) {
			n.warnings = append(n.warnings, text)
			fmt.Fprintln(os.Stderr, text)
		}
	}
}

// takeWarnings returns labgob's warnings about the trial, and about the RPCs that it does not send.
func (t *trial) takeWarnings() []string {
	raft := reflect.ValueOf(t.peers[0])
	for i := range raft.NumMethod() {
		handler := raft.Method(i).Type()
		if isLikelyHandler(handler, follow(raft).Type()) && t.typeOf(raft.Type().Method(i).Name, nil) == typeSnapshot {
			warning.CheckFields(handler.In(0))
			warning.CheckFields(handler.In(1))
		}
	}
	return warning.Take()
}

// isLikelyHandler reports whether a method of the Raft struct takes two structs of the solution and
// returns nothing. Helpers such as SendSnapshot(peer int, wg *sync.WaitGroup) also pass [isHandler].
func isLikelyHandler(method, raft reflect.Type) bool {
	isMessage := func(t reflect.Type) bool {
		if t.Kind() == reflect.Pointer {
			t = t.Elem()
		}
		return t.Kind() == reflect.Struct && moduleOf(t) == moduleOf(raft)
	}
	return isHandler(method) && method.NumOut() == 0 && isMessage(method.In(0)) && isMessage(method.In(1))
}

// describeWarnings returns lines that list labgob's warnings, if there are any.
func describeWarnings(warnings []string) string {
	if len(warnings) == 0 {
		return ""
	}
	return "\nThe course's labgob also prints these warnings:\n  " + strings.Join(warnings, "\n  ")
}
