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
		if isHandler(handler) && t.typeOf(raft.Type().Method(i).Name, nil) == typeSnapshot {
			warning.CheckFields(handler.In(0))
			warning.CheckFields(handler.In(1))
		}
	}
	return warning.Take()
}

// describeWarnings returns lines that list labgob's warnings, if there are any.
func describeWarnings(warnings []string) string {
	if len(warnings) == 0 {
		return ""
	}
	return "\nThe course's labgob also prints these warnings:\n  " + strings.Join(warnings, "\n  ")
}
