// This file has the environment variables of the package mutant, and reads its log.

package schemata

import (
	"errors"
	"fmt"
	"io/fs"
	"os"
	"strings"
)

// Reach is how far a run of the original code gets with a mutant. A greater value includes the others.
type Reach int

const (
	NeverReached Reach = iota
	// Reached means that the mutant would always have given the original value.
	Reached
	// Changed means that the mutant would have given another value at least once.
	Changed
)

var reachOfWord = map[string]Reach{"reached": Reached, "changed": Changed}

// Selecting returns the environment that runs a mutant.
func Selecting(id int) []string {
	return []string{fmt.Sprint("MUTANT=", id), "MUTANT_LOG="}
}

// Original returns the environment that runs the original code. An empty name turns the log off.
func Original(logFile string) []string {
	return []string{"MUTANT=", "MUTANT_LOG=" + logFile}
}

// ReadLog returns the reach of each mutant. Several processes may have written to the file.
func ReadLog(file string) (map[int]Reach, error) {
	text, err := os.ReadFile(file)
	// An executable without mutated code writes no log.
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	reach := map[int]Reach{}
	for line := range strings.Lines(string(text)) {
		var word string
		var id int
		if _, err := fmt.Sscan(line, &word, &id); err != nil {
			return nil, fmt.Errorf("%s has the invalid line %q", file, line)
		}
		reach[id] = max(reach[id], reachOfWord[word])
	}
	return reach, nil
}
