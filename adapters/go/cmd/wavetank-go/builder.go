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
	GO111MODULE, GOPATH, GOMOD, GOWORK, GOFLAGS string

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
		return nil, errors.New("start this command through `wavetank go`, or the script wavetank-go")
	}
	return b, b.ask(b, "env", "-json")
}

// ask runs the go command, and reads the JSON that it prints.
func (b *builder) ask(answer any, args ...string) error {
	command := exec.Command(b.command, args...)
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
	list, err := b.Write(b.cache)
	if err != nil {
		return nil, err
	}
	command := exec.Command(b.command, verb, "-overlay", list)
	command.Stdout = os.Stdout
	command.Stderr = os.Stderr
	command.Env = append(command.Environ(), "CGO_ENABLED=0")
	if !b.usesModules() {
		// Without modules, Go finds packages only in GOPATH, and uses the timers of Go 1.20.
		if err := os.MkdirAll(filepath.Join(gopath, "src"), 0o777); err != nil {
			return nil, err
		}
		err := os.Symlink(b.module, filepath.Join(gopath, "src", "wavetank"))
		if err != nil && !errors.Is(err, fs.ErrExist) {
			return nil, err
		}
		command.Env = append(command.Env, "GOPATH="+gopath+string(os.PathListSeparator)+b.GOPATH)
		command.Args = append(command.Args, "-ldflags=-X=runtime.godebugDefault=")
	}
	command.Args = append(command.Args, withTag(args, "wavetank")...)
	return command, nil
}

// withTag adds a build tag to the arguments of the go command, which heeds only the last -tags.
func withTag(args []string, tag string) []string {
	tagged := append([]string{"-tags", tag}, args...)
	for i := 2; i < len(tagged); i++ {
		name, _, _ := strings.Cut(tagged[i], "=")
		isTags := name == "-tags" || name == "--tags"
		if isTags && name != tagged[i] {
			tagged[i] += "," + tag
		} else if isTags && i+1 < len(tagged) {
			tagged[i+1] += "," + tag
		}
	}
	return tagged
}
