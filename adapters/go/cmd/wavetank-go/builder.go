package main

import (
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"

	"wavetank/internal/overlay"
)

// A builder runs the go command with the overlay.
type builder struct {
	// These are read from `go env`.
	overlay.Toolchain
	GO111MODULE, GOPATH, GOMOD, GOWORK, GOFLAGS, CGO_ENABLED, GOOS, GOARCH string

	command string // the go command
	module  string // the folder of the module wavetank
	cache   string
}

func newBuilder() (*builder, error) {
	b := &builder{
		command: os.Getenv("GO"),
		module:  os.Getenv("WAVETANK_GO_MODULE"),
		cache:   os.Getenv("WAVETANK_GO_CACHE"),
	}
	if b.command == "" || b.module == "" || b.cache == "" {
		return nil, errors.New("run this command through `wavetank go` or the wavetank-go script")
	}
	return b, b.ask(b, "env", "-json")
}

func (b *builder) goCommand(args ...string) *exec.Cmd { return exec.Command(b.command, args...) }

// ask runs the go command, and reads the JSON that it prints.
func (b *builder) ask(answer any, args ...string) error {
	command := b.goCommand(args...)
	command.Stderr = os.Stderr
	text, err := command.Output()
	if err == nil {
		err = json.Unmarshal(text, answer)
	}
	if err != nil {
		return fmt.Errorf("go %s: %w", strings.Join(args, " "), err)
	}
	return nil
}

func (b *builder) usesModules() bool { return b.GO111MODULE != "off" }

// withOverlay returns the command `go verb args`. Without modules, the folder gopath comes first in
// GOPATH, and gets a link to the module wavetank.
func (b *builder) withOverlay(gopath, verb string, args ...string) (*exec.Cmd, error) {
	for _, detector := range []string{"race", "msan", "asan"} {
		if b.isOn(args, detector) {
			return nil, fmt.Errorf("-%s does not work with wavetank's scheduler. "+
				"Remove it from the arguments and from GOFLAGS, and use it with plain `go test`", detector)
		}
	}
	tags, args := b.takeFlag(args, "tags")
	usersOverlay, args := b.takeFlag(args, "overlay")
	if err := b.checkCoverage(args, usersOverlay); err != nil {
		return nil, err
	}
	list, err := b.Write(b.cache, usersOverlay)
	if err != nil {
		return nil, err
	}
	own := []string{verb, "-overlay", list, "-tags", withTag(tags, "wavetank")}
	command := b.goCommand(append(own, withLastFlag(args, overlay.AssemblerFlag)...)...)
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	command.Env = append(command.Environ(), "CGO_ENABLED=0", "GOROOT="+b.GOROOT)
	if !b.usesModules() {
		if err := link(b.module, filepath.Join(gopath, "src", "wavetank")); err != nil {
			return nil, err
		}
		command.Env = append(command.Env, "GOPATH="+gopath+string(os.PathListSeparator)+b.GOPATH)
	}
	return command, nil
}

// link makes a symbolic link and its folder, unless the path exists.
func link(target, path string) error {
	if err := os.MkdirAll(filepath.Dir(path), 0o777); err != nil {
		return err
	}
	if err := os.Symlink(target, path); !errors.Is(err, fs.ErrExist) {
		return err
	}
	return nil
}
