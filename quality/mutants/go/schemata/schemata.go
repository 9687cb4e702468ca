// Package schemata copies a Go module, and compiles all mutants of some of its files into the copy.
//
// One build then serves all mutants, and the package mutant selects one of them at run time.
// Without a selection, the copy behaves like the original. Line numbers stay as they are.
package schemata

import (
	_ "embed"
	"errors"
	"fmt"
	"io/fs"
	"math/rand/v2"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

//go:embed mutant/mutant.go
var runtimeSource string

// runtimeFolder is the package that is added to the copy.
const runtimeFolder = "mutant"

var moduleLine = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)

// A Mutant is one change of the module.
type Mutant struct {
	// ID counts from 1, in the order of the source.
	ID       int
	File     string
	Line     int
	Function string
	Operator string
	// Code is the expression or statement that the operator changes.
	Code string
}

// Skips selects the code that is not mutated. A nil pattern selects nothing.
type Skips struct {
	// Functions matches the names of declared functions.
	Functions *regexp.Regexp
	// Calls matches callees that only log or trace.
	Calls *regexp.Regexp
	// Asserts matches callees that end the process.
	Asserts *regexp.Regexp
}

// A Copy is a module with its mutants.
type Copy struct {
	Module  string
	Mutants []Mutant
}

// Write copies the module in the folder `in` to the folder `out`. A target is a file to mutate,
// or a folder without its subfolders.
func Write(in, out string, targets []string, skips Skips) (Copy, error) {
	files, err := readTree(in)
	if err != nil {
		return Copy{}, err
	}
	module := moduleLine.FindSubmatch(files["go.mod"])
	if module == nil {
		return Copy{}, fmt.Errorf("%s has no go.mod that names a module", in)
	}
	if _, err := os.Stat(filepath.Join(in, runtimeFolder)); err == nil {
		return Copy{}, fmt.Errorf("%s already has a folder %s", in, runtimeFolder)
	}
	names, err := sources(files, targets)
	if err != nil {
		return Copy{}, err
	}

	modulePath := string(module[1])
	r := rewriter{skips: skips, runtimePath: path.Join(modulePath, runtimeFolder)}
	for _, name := range names {
		if files[name], err = r.rewrite(name, files[name]); err != nil {
			return Copy{}, err
		}
	}
	count := fmt.Sprint("const count = ", len(r.mutants))
	runtime := strings.Replace(runtimeSource, "const count = 0", count, 1)
	files[path.Join(runtimeFolder, "mutant.go")] = []byte(runtime)
	return Copy{Module: modulePath, Mutants: r.mutants}, writeTree(out, files)
}

// Sample draws mutants uniformly. A larger sample with the same seed starts with the smaller one.
func (c Copy) Sample(seed uint64, size int) []Mutant {
	order := rand.New(rand.NewPCG(seed, 0)).Perm(len(c.Mutants))
	var sample []Mutant
	for _, index := range order[:min(size, len(order))] {
		sample = append(sample, c.Mutants[index])
	}
	return sample
}

// sources lists the files that the targets name, without tests.
func sources(files map[string][]byte, targets []string) ([]string, error) {
	var names []string
	for _, target := range targets {
		target = path.Clean(target)
		before := len(names)
		for name := range files {
			isSource := strings.HasSuffix(name, ".go") && !strings.HasSuffix(name, "_test.go")
			if isSource && (name == target || path.Dir(name) == target) {
				names = append(names, name)
			}
		}
		if len(names) == before {
			return nil, fmt.Errorf("the library has no Go source in %s", target)
		}
	}
	// The numbers of the mutants must not depend on the order of a map or of the targets.
	slices.Sort(names)
	return slices.Compact(names), nil
}

func readTree(root string) (map[string][]byte, error) {
	if _, err := os.Stat(root); err != nil {
		return nil, err
	}
	files := map[string][]byte{}
	tree := os.DirFS(root)
	err := fs.WalkDir(tree, ".", func(name string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil:
			return err
		case entry.IsDir() && entry.Name() == ".git":
			return fs.SkipDir
		case entry.Type().IsRegular():
			files[name], err = fs.ReadFile(tree, name)
		}
		return err
	})
	return files, err
}

func writeTree(root string, files map[string][]byte) error {
	for name, content := range files {
		file := filepath.Join(root, name)
		err := errors.Join(os.MkdirAll(filepath.Dir(file), 0o755), os.WriteFile(file, content, 0o644))
		if err != nil {
			return err
		}
	}
	return nil
}
