package main

// An adapter is built from the same files, modules and flags as by `go build`, or not at all.
//
// It imports wavetank, which its go.mod need not mention. A workspace or a changed copy of go.mod
// would add that module, but also switch off the vendor folder, and change the language version or
// the defaults of GODEBUG. So wavetank is added to the standard library instead.

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"os"
	"path/filepath"
)

// adapter runs `go verb args` in the current folder.
func (b *builder) adapter(verb string, args []string) error {
	if b.usesModules() && b.workspace() == "" && (b.GOMOD == "" || b.GOMOD == os.DevNull) {
		return errors.New("this folder is not in a Go module. Change to the adapter's folder, or run: go mod init my-raft")
	}
	facts, args := cutFactsFlag(args)
	if err := b.checkToolchain(); err != nil {
		return err
	}
	if b.usesModules() && !b.findsWavetank(args) {
		if err := b.addWavetankToGOROOT(); err != nil {
			return err
		}
	}
	scratch, err := os.MkdirTemp("", "wavetank-go")
	if err != nil {
		return err
	}
	defer os.RemoveAll(scratch)
	command, err := b.withOverlay(scratch, verb, args...)
	if err != nil {
		return err
	}
	if verb == "build" {
		if err := chooseAssertions(command); err != nil {
			return err
		}
		if err := b.checkPackages(command); err != nil {
			return err
		}
	}
	if err := b.chooseFacts(command, facts, scratch); err != nil {
		return err
	}
	if err := command.Run(); err != nil {
		return fmt.Errorf("go %s: %w", verb, err)
	}
	return nil
}

// workspace returns the path of the go.work that is in use, if there is one.
func (b *builder) workspace() string {
	if b.GOWORK == "off" {
		return ""
	}
	return b.GOWORK
}

// findsWavetank reports whether the user's own files say where the module wavetank is.
func (b *builder) findsWavetank(args []string) bool {
	list := []string{"list", "-find"}
	for _, name := range []string{"mod", "modfile", "overlay"} {
		if value, _, ok := cutFlag(args, name); ok {
			list = append(list, "-"+name+"="+value)
		}
	}
	// If something else is wrong, the build reports it.
	return b.goCommand(append(list, "wavetank")...).Run() == nil
}

// addWavetankToGOROOT changes GOROOT to a folder of the cache, which has links to everything in the
// installed Go and to the module wavetank. An overlay would not do: go vet needs real folders.
func (b *builder) addWavetankToGOROOT() error {
	sum := sha256.Sum256(fmt.Appendln(nil, b.GOROOT, b.GOVERSION, b.module))
	root := filepath.Join(b.cache, fmt.Sprintf("goroot-%x", sum[:8]))
	if err := link(b.module, filepath.Join(root, "src", "wavetank")); err != nil {
		return err
	}
	for _, folder := range []string{"src", "."} {
		entries, err := os.ReadDir(filepath.Join(b.GOROOT, folder))
		if err != nil {
			return err
		}
		for _, entry := range entries {
			name := filepath.Join(folder, entry.Name())
			if err := link(filepath.Join(b.GOROOT, name), filepath.Join(root, name)); err != nil {
				return err
			}
		}
	}
	b.GOROOT = root
	return nil
}
