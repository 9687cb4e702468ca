// This file puts everything that a measurement runs into one folder. The library, the adapter and
// wavetank are only read, and may change while the measurement runs.

package main

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"

	"mutants/schemata"
)

// The names in the folder of a build.
const (
	libraryFolder = "mutated-library"
	adapterFile   = "adapter"
	wavetankFile  = "wavetank"
	knownFile     = "known.ron"
	moduleFile    = "adapter.mod"
	checksumFile  = "adapter.sum"
	lockFile      = "mutants.lock"
)

type build struct {
	schemata.Copy
	plan   plan
	folder string
	// library names the module and its version, for the report.
	library  string
	hasKnown bool
	tests    []testBinary
	lock     *os.File
}

// A testBinary has the library's tests of one package.
type testBinary struct {
	// Package is the folder in the library.
	Package string
	File    string
}

func newBuild(ctx context.Context, p plan, wavetank, folder string) (*build, error) {
	folder, err := filepath.Abs(folder)
	if err != nil {
		return nil, err
	}
	b := &build{plan: p, folder: folder}
	if err := b.claimFolder(); err != nil {
		return nil, err
	}
	if err := b.fill(ctx, wavetank); err != nil {
		b.unlock()
		return nil, err
	}
	return b, nil
}

func (b *build) path(name string) string {
	return filepath.Join(b.folder, name)
}

// claimFolder makes sure that the build overwrites neither the user's files nor a running measurement.
func (b *build) claimFolder() error {
	if err := os.MkdirAll(b.folder, 0o755); err != nil {
		return err
	}
	entries, err := os.ReadDir(b.folder)
	if err != nil {
		return err
	}
	if _, err := os.Stat(b.path(lockFile)); err != nil && len(entries) != 0 {
		return fmt.Errorf("%s has other files: choose a new or empty folder", b.folder)
	}
	if b.lock, err = os.Create(b.path(lockFile)); err != nil {
		return err
	}
	if err := syscall.Flock(int(b.lock.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		b.unlock()
		return fmt.Errorf("another measurement is using %s: %w", b.folder, err)
	}
	return nil
}

func (b *build) unlock() {
	b.lock.Close()
}

func (b *build) fill(ctx context.Context, wavetank string) error {
	if err := b.copyInputs(wavetank); err != nil {
		return err
	}
	original, err := b.findLibrary(ctx)
	if err != nil {
		return err
	}
	mutated := b.path(libraryFolder)
	if err := os.RemoveAll(mutated); err != nil {
		return err
	}
	if b.Copy, err = schemata.Write(original, mutated, b.plan.Files, b.plan.skips()); err != nil {
		return err
	}
	if err := b.compileAdapter(ctx); err != nil {
		return err
	}
	if !b.plan.LibraryTests {
		return nil
	}
	return b.compileTests(ctx)
}

func (b *build) copyInputs(wavetank string) error {
	wavetank, err := exec.LookPath(wavetank)
	if err != nil {
		return fmt.Errorf("%w. Pass the path of wavetank with -wavetank", err)
	}
	if err := copyFile(wavetank, b.path(wavetankFile), 0o755); err != nil {
		return err
	}
	if err := copyFile(filepath.Join(b.plan.Adapter, "go.mod"), b.path(moduleFile), 0o644); err != nil {
		return err
	}
	if _, err := copyOptional(filepath.Join(b.plan.Adapter, "go.sum"), b.path(checksumFile)); err != nil {
		return err
	}
	b.hasKnown, err = copyOptional(filepath.Join(b.plan.Adapter, knownFile), b.path(knownFile))
	return err
}

// findLibrary returns the folder of the original library, which Go downloads if necessary.
func (b *build) findLibrary(ctx context.Context) (string, error) {
	if isFolder(b.plan.Library) {
		b.library = b.plan.Library
		return b.plan.Library, nil
	}
	// In the adapter's folder, a path without a version means the adapter's version.
	output, err := tool(ctx, b.plan.Adapter, goCommand(), "mod", "download", b.modfileFlag(), "-json", b.plan.Library)
	if err != nil {
		return "", err
	}
	var module struct{ Path, Version, Dir string }
	if err := json.Unmarshal(output, &module); err != nil {
		return "", fmt.Errorf("cannot find the module %s: %w", b.plan.Library, err)
	}
	b.library = module.Path + " " + module.Version
	return module.Dir, nil
}

func (b *build) compileAdapter(ctx context.Context) error {
	replacement := "-replace=" + b.Module + "=" + b.path(libraryFolder)
	if _, err := tool(ctx, b.folder, goCommand(), "mod", "edit", replacement, b.path(moduleFile)); err != nil {
		return err
	}
	builder := cmp.Or(b.plan.Builder, goCommand())
	_, err := tool(ctx, b.plan.Adapter, builder, "build", b.modfileFlag(),
		// Another version of the library may have other dependencies.
		"-mod=mod",
		// Otherwise every commit would change the executable, and invalidate the stored results.
		"-buildvcs=false",
		"-o", b.path(adapterFile), ".")
	return err
}

func (b *build) compileTests(ctx context.Context) error {
	const folderIfTested = `{{if or .TestGoFiles .XTestGoFiles}}.{{slice .ImportPath (len .Module.Path)}}{{end}}`
	library := b.path(libraryFolder)
	output, err := tool(ctx, library, goCommand(), "list", "-f", folderIfTested, "./...")
	if err != nil {
		return err
	}
	for number, folder := range strings.Fields(string(output)) {
		binary := testBinary{Package: folder, File: fmt.Sprintf("package-%d.test", number)}
		if _, err := tool(ctx, library, goCommand(), "test", "-c", "-vet=off", "-o", b.path(binary.File), folder); err != nil {
			return err
		}
		b.tests = append(b.tests, binary)
	}
	if len(b.tests) == 0 {
		return errors.New("the library has no tests: set library_tests to false")
	}
	return nil
}

// modfileFlag makes Go use the copies of the adapter's go.mod and go.sum.
func (b *build) modfileFlag() string {
	return "-modfile=" + b.path(moduleFile)
}

func goCommand() string {
	return cmp.Or(os.Getenv("GO"), "go")
}

// tool runs a build command, and returns its standard output.
func tool(ctx context.Context, folder, name string, arguments ...string) ([]byte, error) {
	command := exec.CommandContext(ctx, name, arguments...)
	command.Dir = folder
	// Go refuses -modfile in a workspace.
	command.Env = append(command.Environ(), "GOWORK=off")
	var messages bytes.Buffer
	command.Stderr = &messages
	output, err := command.Output()
	if err != nil {
		return nil, fmt.Errorf("%s: %w\n%s%s", command, err, output, &messages)
	}
	return output, nil
}

func copyFile(from, to string, mode fs.FileMode) error {
	content, err := os.ReadFile(from)
	if err != nil {
		return err
	}
	return os.WriteFile(to, content, mode)
}

// copyOptional reports whether the file exists.
func copyOptional(from, to string) (bool, error) {
	err := copyFile(from, to, 0o644)
	if errors.Is(err, fs.ErrNotExist) {
		return false, nil
	}
	return true, err
}
