package main

// An adapter imports wavetank, which its go.mod need not mention. A temporary workspace adds that
// module. A changed copy of go.mod would need a later `go` line, which changes what loops mean.

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// adapter runs `go verb args` in the current folder.
func (b *builder) adapter(verb string, args []string) error {
	scratch, err := os.MkdirTemp("", "wavetank-go")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	command, err := b.withOverlay(scratch, verb, args...)
	if err != nil {
		return err
	}
	// With -modfile, the user's go.mod says nothing, and Go allows no workspace.
	if b.usesModules() && !slices.ContainsFunc(slices.Concat(args, strings.Fields(b.GOFLAGS)), isModfile) {
		workspace, err := b.workspace()
		if err != nil {
			return err
		}
		if workspace != "" {
			file := filepath.Join(scratch, "go.work")
			if err := os.WriteFile(file, []byte(workspace), 0o666); err != nil {
				return err
			}
			command.Env = append(command.Env, "GOWORK="+file)
		}
	}
	if err := command.Run(); err != nil {
		return fmt.Errorf("go %s: %w", verb, err)
	}
	return nil
}

func isModfile(arg string) bool {
	return strings.HasPrefix(arg, "-modfile") || strings.HasPrefix(arg, "--modfile")
}

// A manifest is a go.mod or a go.work, as `go mod edit -json` and `go work edit -json` print them.
type manifest struct {
	Module  moduleVersion
	Use     []struct{ DiskPath string }
	Replace []replacement
}

type replacement struct{ Old, New moduleVersion }

// A moduleVersion without a version is a folder, or stands for all versions.
type moduleVersion struct{ Path, Version string }

// hasWavetank reports whether the file says where the module wavetank is.
func (m manifest) hasWavetank() bool {
	isWavetank := func(r replacement) bool { return r.Old.Path == "wavetank" }
	return m.Module.Path == "wavetank" || slices.ContainsFunc(m.Replace, isWavetank)
}

// workspace returns the text of a go.work with the user's modules and wavetank. It is empty if the
// user's own files say where wavetank is.
func (b *builder) workspace() (string, error) {
	var work manifest
	var folder string // that of relative paths
	switch {
	case b.GOWORK != "" && b.GOWORK != "off":
		folder = filepath.Dir(b.GOWORK)
		if err := b.ask(&work, "work", "edit", "-json"); err != nil || work.hasWavetank() {
			return "", err
		}
	case b.GOMOD != "" && b.GOMOD != os.DevNull:
		folder = filepath.Dir(b.GOMOD)
		work.Use = append(work.Use, struct{ DiskPath string }{"."})
	default:
		return "", errors.New("this folder is in no module. Go to the adapter's folder, or run: go mod init my-raft")
	}
	whole := func(path string) string {
		if filepath.IsAbs(path) {
			return path
		}
		return filepath.Join(folder, path)
	}

	// A workspace needs at least the version of each of its modules.
	text := fmt.Sprintf("go %s\nuse %q\n", strings.TrimPrefix(b.Release(), "go"), b.module)
	for _, use := range work.Use {
		var module manifest
		err := b.ask(&module, "mod", "edit", "-json", filepath.Join(whole(use.DiskPath), "go.mod"))
		if err != nil || module.hasWavetank() {
			return "", err
		}
		text += fmt.Sprintf("use %q\n", whole(use.DiskPath))
	}
	for _, r := range work.Replace {
		if r.New.Version == "" {
			r.New.Path = whole(r.New.Path)
		}
		text += fmt.Sprintf("replace %q %s => %q %s\n", r.Old.Path, r.Old.Version, r.New.Path, r.New.Version)
	}
	return text, nil
}
