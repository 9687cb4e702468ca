// This file stores each result, so that an interrupted measurement resumes.

package main

import (
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
)

// storeVersion must increase whenever the same inputs would give another stored result.
const storeVersion = 1

// A store is a folder. Its name has a fingerprint of all inputs, so it never has an outdated result.
type store string

func openStore(b *build, seeds int) (store, error) {
	inputs := []string{wavetankFile, adapterFile}
	if b.hasKnown {
		inputs = append(inputs, knownFile)
	}
	for _, binary := range b.tests {
		inputs = append(inputs, binary.File)
	}
	fingerprint := sha256.New()
	fmt.Fprintln(fingerprint, storeVersion, seeds, b.plan.CostFlags, b.Mutants)
	for _, name := range inputs {
		content, err := os.ReadFile(b.path(name))
		if err != nil {
			return "", err
		}
		fmt.Fprintln(fingerprint, name, sha256.Sum256(content))
	}
	folder := b.path(fmt.Sprintf("results-%.6x", fingerprint.Sum(nil)))
	return store(folder), os.MkdirAll(folder, 0o755)
}

// loadOrCompute returns the stored value of this name, or else computes and stores it.
func loadOrCompute[T any](s store, name string, compute func() (T, error)) (value T, err error) {
	file := filepath.Join(string(s), name+".json")
	text, err := os.ReadFile(file)
	if err == nil {
		if err := json.Unmarshal(text, &value); err != nil {
			return value, fmt.Errorf("%s is invalid, so remove it: %w", file, err)
		}
		return value, nil
	}
	if !errors.Is(err, fs.ErrNotExist) {
		return value, err
	}

	if value, err = compute(); err != nil {
		return value, err
	}
	if text, err = json.MarshalIndent(value, "", "  "); err != nil {
		return value, err
	}
	// An interruption must not leave half a result.
	temporary := file + ".new"
	if err := os.WriteFile(temporary, text, 0o644); err != nil {
		return value, err
	}
	return value, os.Rename(temporary, file)
}
