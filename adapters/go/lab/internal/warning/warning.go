// Package warning has the checks of the course's labgob, and keeps their warnings for package lab.
//
// The course prints each warning once per process. Here a process runs many servers of many runs,
// so package lab decides which of them prints it.
package warning

import "slices"

var pending []string

func add(text string) {
	if !slices.Contains(pending, text) {
		pending = append(pending, text)
	}
}

// Take returns the warnings that have come up since the last call.
func Take() []string {
	taken := pending
	pending = nil
	return taken
}
