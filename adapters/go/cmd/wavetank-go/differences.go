package main

// These checks find the cases in which `go build` would compile something else than wavetank can.

import (
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"go/version"
	"os"
	"os/exec"
	"slices"
	"strings"
)

// checkToolchain fails if the go command would switch to another version of Go. It follows the
// rules of https://go.dev/doc/toolchain, since asking the go command could start a download.
func (b *builder) checkToolchain() error {
	// The script has replaced the user's GOTOOLCHAIN by local.
	setting := cmp.Or(os.Getenv("WAVETANK_GO_TOOLCHAIN"), "local")
	first, mode, _ := strings.Cut(setting, "+")
	maySwitch := mode != "" || first == "auto" || first == "path"
	own := b.Release()
	chosen, reason := own, ""
	if version.IsValid(first) {
		chosen, reason = first, "GOTOOLCHAIN is "+setting
	}

	file := cmp.Or(b.workspace(), b.GOMOD)
	// In GOPATH mode there is no such file. The build reports other errors.
	text, _ := os.ReadFile(file)
	least := "go" + directive(text, "go")
	if version.Compare(least, own) > 0 {
		return fmt.Errorf("%s needs %s or later, but `%s` is %s.\n"+
			"Install that version and put it on PATH or set GO to its path, or lower the go line",
			file, least, b.command, own)
	}
	for _, wanted := range []string{directive(text, "toolchain"), least} {
		if maySwitch && version.Compare(wanted, chosen) > 0 {
			chosen, reason = wanted, file+" requires it"
		}
	}
	if version.Compare(chosen, own) != 0 {
		return fmt.Errorf("the go command would use %s, because %s, but `%s` is %s.\n"+
			"Install that version and put it on PATH or set GO to its path. "+
			"To build with %[4]s instead, set GOTOOLCHAIN=%[4]s", chosen, reason, b.command, own)
	}
	return nil
}

// directive returns the value of a line of a go.mod or a go.work, if it has that line. The go command
// also reads these two lines without a parser, and `go work edit -json` leaves out the toolchain.
func directive(text []byte, keyword string) string {
	for line := range strings.Lines(string(text)) {
		line, _, _ = strings.Cut(line, "//")
		if words := strings.Fields(line); len(words) == 2 && words[0] == keyword {
			return words[1]
		}
	}
	return ""
}

// A listedPackage has fields of `go list -json`.
type listedPackage struct {
	ImportPath, Dir, DefaultGODEBUG string
	Standard                        bool
	GoFiles, CgoFiles               []string
	Module                          *listedModule
	Error                           *struct{ Err string }
}

// A service's system calls are simulated with the numbers and structures of one platform.
const (
	servicePackage  = "wavetank/service"
	servicePlatform = "linux/amd64"
)

// checkPackages fails if this build leaves out files that `go build` would compile with cgo, or is a
// service for another platform. It also prints a note if the program's timers differ.
func (b *builder) checkPackages(build *exec.Cmd) error {
	built := listPackages(build, "0")
	for _, p := range built {
		if platform := b.GOOS + "/" + b.GOARCH; p.ImportPath == servicePackage && platform != servicePlatform {
			return fmt.Errorf("services run only on %s, but this build is for %s.\n"+
				"Build and test the service on that platform, for example in a container", servicePlatform, platform)
		}
		if slices.Contains(strings.Split(p.DefaultGODEBUG, ","), "asynctimerchan=1") {
			fmt.Fprintf(os.Stderr, "%s: note: `go build` gives %s the timer channels of Go 1.22, but wavetank "+
				"only supports those of Go 1.23 and later. To use the newer ones in both builds, put "+
				"`//go:debug asynctimerchan=0` before `package main`.\n", name, p.ImportPath)
		}
	}
	if b.CGO_ENABLED != "1" {
		return nil
	}
	files := map[string][]string{}
	for _, p := range built {
		files[p.ImportPath] = p.GoFiles
	}
	for _, p := range listPackages(build, "1") {
		// The SDK uses cgo only to reach Antithesis's own platform.
		if p.ImportPath == sdkOutput {
			continue
		}
		withoutCgo, isBuilt := files[p.ImportPath]
		// A package that only cgo brings in is imported by one that differs.
		if isBuilt && !p.Standard && (len(p.CgoFiles) > 0 || !slices.Equal(p.GoFiles, withoutCgo)) {
			return fmt.Errorf("`go build` compiles package %s with cgo, which wavetank cannot run.\n"+
				"To test its non-cgo code, set CGO_ENABLED=0. If it has none, replace the package",
				p.ImportPath)
		}
	}
	return nil
}

// listPackages returns the packages of a build with this value of CGO_ENABLED. It ignores errors,
// which the build then reports.
func listPackages(build *exec.Cmd, cgoEnabled string) []listedPackage {
	return listWith(build, cgoEnabled, "-json=ImportPath,Dir,DefaultGODEBUG,Standard,GoFiles,CgoFiles,Module")
}

// listWith runs go list on all packages of a build, with these further flags.
func listWith(build *exec.Cmd, cgoEnabled string, flags ...string) []listedPackage {
	_, args, _ := cutFlag(build.Args[2:], "o")
	args = slices.DeleteFunc(args, func(arg string) bool { return flagName(arg) == "json" })
	list := exec.Command(build.Path, slices.Concat([]string{"list", "-e", "-deps"}, flags, args)...)
	list.Env = append(build.Environ(), "CGO_ENABLED="+cgoEnabled)
	output, _ := list.Output()
	var packages []listedPackage
	for decoder := json.NewDecoder(bytes.NewReader(output)); ; {
		var p listedPackage
		if decoder.Decode(&p) != nil {
			return packages
		}
		packages = append(packages, p)
	}
}
