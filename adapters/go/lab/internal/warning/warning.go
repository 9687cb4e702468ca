// Package warning implements the checks in the course's labgob and collects warnings for package lab.
//
// The course prints each warning once per process. Here, one process hosts many servers from many
// runs, so package lab decides which server prints it.
package warning

import "slices"

var pending []string

func add(text string) {
	if !slices.Contains(pending, text) {
		pending = append(pending, text)
	}
}

// Take returns the warnings raised since the previous call.
func Take() []string {
	taken := pending
	pending = nil
	return taken
}
