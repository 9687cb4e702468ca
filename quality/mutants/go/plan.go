// This file reads a plan, which names a library, its adapter and the code to mutate.

package main

import (
	"bytes"
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"

	"mutants/schemata"
)

// A plan has the fields that ../README.md describes.
type plan struct {
	Library       string         `json:"library"`
	Adapter       string         `json:"adapter"`
	Builder       string         `json:"builder"`
	CostFlags     string         `json:"cost_flags"`
	Files         []string       `json:"files"`
	SkipFunctions *regexp.Regexp `json:"skip_functions"`
	SkipCalls     *regexp.Regexp `json:"skip_calls"`
	Asserts       *regexp.Regexp `json:"asserts"`
	LibraryTests  bool           `json:"library_tests"`
}

func readPlan(file string) (plan, error) {
	p := plan{
		SkipFunctions: regexp.MustCompile(`^(String|GoString|Describe\w*)$`),
		SkipCalls:     regexp.MustCompile(`(?i)(^|\.)((debug|info|warn|warning|error|print)(f|ln)?|trace\w*)$`),
		Asserts:       regexp.MustCompile(`(?i)(^|\.)(panic|fatal)(f|ln)?$`),
	}
	text, err := os.ReadFile(file)
	if err != nil {
		return p, err
	}
	decoder := json.NewDecoder(bytes.NewReader(text))
	// A misspelt pattern would silently change the population.
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&p); err != nil {
		return p, fmt.Errorf("%s: %w", file, err)
	}
	if p.Library == "" || p.Adapter == "" || len(p.Files) == 0 {
		return p, fmt.Errorf("%s needs the fields library, adapter and files", file)
	}

	folder, err := filepath.Abs(filepath.Dir(file))
	if err != nil {
		return p, err
	}
	p.Adapter = resolve(folder, p.Adapter)
	if p.Builder != "" {
		p.Builder = resolve(folder, p.Builder)
	}
	if isFolder(p.Library) {
		p.Library = resolve(folder, p.Library)
	}
	return p, nil
}

func (p plan) skips() schemata.Skips {
	return schemata.Skips{Functions: p.SkipFunctions, Calls: p.SkipCalls, Asserts: p.Asserts}
}

// isFolder tells a folder from a module path, as go.mod does.
func isFolder(library string) bool {
	return strings.HasPrefix(library, ".") || filepath.IsAbs(library)
}

func resolve(folder, path string) string {
	if filepath.IsAbs(path) {
		return path
	}
	return filepath.Join(folder, path)
}
