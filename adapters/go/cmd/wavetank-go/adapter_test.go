//go:build wavetank

package main

import (
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"runtime"
	"strings"
	"testing"
)

// A project is an adapter in the folder app, which prints a constant of a library. Each test changes
// some of its files.
var project = map[string]string{
	"app/go.mod": goMod("go 1.25"),
	"app/main.go": `package main
		import ("example.test/lib"; _ "wavetank")
		func main() { print(lib.Which) }`,
	"lib/go.mod": "module example.test/lib\ngo 1.19",
	"lib/lib.go": library("", "original"),
}

func goMod(versions string) string {
	return "module app\n" + versions + "\nrequire example.test/lib v0.0.0\nreplace example.test/lib => ../lib\n"
}

func library(constraint, which string) string {
	if constraint != "" {
		constraint = "//go:build " + constraint + "\n\n"
	}
	return constraint + "package lib\nconst Which = `" + which + "`\n"
}

type files = map[string]string

// build writes the project with these changes, and runs the script in the folder app. It returns what
// the script and then the program have printed.
func build(t *testing.T, changes files, env []string, args ...string) (string, error) {
	script, err := filepath.Abs("../../wavetank-go")
	if err != nil {
		t.Fatal(err)
	}
	root := t.TempDir()
	for _, texts := range []files{project, changes} {
		for name, text := range texts {
			path := filepath.Join(root, name)
			if os.MkdirAll(filepath.Dir(path), 0o777) != nil || os.WriteFile(path, []byte(text), 0o777) != nil {
				t.Fatal("cannot write", path)
			}
		}
	}
	program := filepath.Join(root, "program")
	command := exec.Command(script, args...)
	if args[0] == "build" {
		command.Args = append(command.Args, "-o", program, ".")
	}
	command.Dir = filepath.Join(root, "app")
	command.Env = append(command.Environ(), "GOPROXY=off", "GOTOOLCHAIN=auto", "GOFLAGS=")
	command.Env = append(command.Env, env...)
	output, err := command.CombinedOutput()
	if err == nil && args[0] == "build" {
		var printed []byte
		printed, err = exec.Command(program).CombinedOutput()
		output = append(output, printed...)
	}
	return string(output), err
}

var (
	vendored = files{
		"app/vendor/modules.txt": "# example.test/lib v0.0.0 => ../lib\n## explicit; go 1.19\nexample.test/lib\n" +
			"# example.test/lib => ../lib\n",
		"app/vendor/example.test/lib/lib.go": library("", "vendored"),
	}
	tagged  = files{"lib/lib.go": library("!(a && b)", "original"), "lib/tagged.go": library("a && b", "tagged")}
	withCgo = files{"lib/lib.go": library("!cgo", "original"), "lib/cgo.go": library("cgo", "with cgo")}
	// laterGo is a release of the same language as the Go that runs the test.
	laterGo = runtime.Version()[:len("go1.25")] + ".99"
)

func TestBuildsWhatGoBuilds(t *testing.T) {
	other := files{"other/go.mod": project["lib/go.mod"], "other/lib.go": library("", "other")}
	other["app/other.mod"] = strings.Replace(project["app/go.mod"], "../lib", "../other", 1)
	other["app/overlay.json"] = `{"Replace": {"../lib/lib.go": "../other/lib.go"}}`
	workspace := files{"go.work": "go 1.25\nuse ./app\nreplace example.test/lib => ./other\n"}
	maps.Copy(workspace, other)
	panicNil := `package main
		import _ "wavetank"
		func main() { defer func() { print(recover() == nil) }(); panic(nil) }`
	tests := []struct {
		name      string
		changes   files
		env, args string
		want      string
	}{
		{"vendor", vendored, "", "", "vendored"},
		{"-mod", vendored, "", "-mod=mod", "original"},
		{"go.work", workspace, "", "", "other"},
		{"-modfile", other, "", "-modfile other.mod", "other"},
		{"-overlay", other, "", "-overlay overlay.json", "other"},
		{"-overlay in GOFLAGS", other, "GOFLAGS=-overlay=overlay.json", "", "other"},
		{"-tags in GOFLAGS", tagged, "GOFLAGS='-tags=a b'", "", "tagged"},
		{"-tags over GOFLAGS", tagged, "GOFLAGS=-tags=c", "--tags=a,b", "tagged"},
		{"-C", files{"app/sub/main.go": "package main\nfunc main() { print(`sub`) }"}, "", "-C sub", "sub"},
		{"godebug", files{"app/go.mod": goMod("go 1.25\ngodebug panicnil=1"), "app/main.go": panicNil}, "", "", "true"},
		{"no cgo", withCgo, "CGO_ENABLED=0", "", "original"},
		{"unused cgo", nil, "CGO_ENABLED=1", "", "original"},
		{"a toolchain that is switched off", files{"app/go.mod": goMod("go 1.25\ntoolchain " + laterGo)},
			"GOTOOLCHAIN=local", "", "original"},
		{"own module wavetank", files{
			"app/go.mod": goMod("go 1.25") + "require wavetank v0.0.0\nreplace wavetank => ../own\n",
			"own/go.mod": "module wavetank\ngo 1.25", "own/own.go": "package wavetank\nfunc init() { print(`own `) }",
		}, "", "", "own original"},
	}
	for _, test := range tests {
		args := append([]string{"build"}, strings.Fields(test.args)...)
		if got, err := build(t, test.changes, []string{test.env}, args...); err != nil || got != test.want {
			t.Errorf("%s: got %q and error %v, want %q", test.name, got, err, test.want)
		}
	}
}

func TestRefusesWhatItCannotBuildAlike(t *testing.T) {
	root, err := exec.Command(os.Getenv("GO"), "env", "GOROOT").Output()
	if err != nil {
		t.Fatal(err)
	}
	inLibrary := filepath.Join(strings.TrimSpace(string(root)), "src/log/log.go")
	tests := []struct {
		changes   files
		env, want string
	}{
		{withCgo, "CGO_ENABLED=1", "compiles package example.test/lib with cgo"},
		{nil, "GOFLAGS=-coverpkg=all", "-coverpkg=all includes"},
		{nil, "GOFLAGS=-coverpkg=./...,os/...", "-coverpkg=os/... includes"},
		{files{"app/o.json": "{}"}, "GOFLAGS=-cover -overlay=o.json", "the original files"},
		{files{"app/o.json": "{}"}, "GOFLAGS=-covermode=set -overlay=o.json", "the original files"},
		{nil, "GOFLAGS=-race", "-race does not work"},
		{files{"app/go.mod": goMod("go " + laterGo[2:])}, "", "go.mod needs " + laterGo},
		{files{"app/go.mod": goMod("go 1.25\ntoolchain " + laterGo)}, "", "would use " + laterGo},
		{files{"go.work": "go 1.25\ntoolchain " + laterGo + "\nuse ./app"}, "", "go.work requires it"},
		{nil, "GOTOOLCHAIN=" + laterGo, "because GOTOOLCHAIN is " + laterGo},
		{files{"app/o.json": `{"Replace": {"` + inLibrary + `": ""}}`}, "GOFLAGS=-overlay=o.json", "standard library"},
	}
	for _, test := range tests {
		if got, err := build(t, test.changes, []string{test.env}, "build"); err == nil || !strings.Contains(got, test.want) {
			t.Errorf("got %q and error %v, want a refusal with %q", got, err, test.want)
		}
	}
}

func TestAssertionsAreNeverTurnedOffUnasked(t *testing.T) {
	const sdk = "github.com/antithesishq/antithesis-sdk-go"
	changes := files{
		"app/go.mod":           goMod("go 1.25") + "require " + sdk + " v0.4.0\nreplace " + sdk + " => ../sdk\n",
		"app/main.go":          `package main; import (_ "wavetank/service"; _ "` + sdk + `/assert"); func main() {}`,
		"sdk/go.mod":           "module " + sdk + "\ngo 1.20",
		"sdk/assert/assert.go": "//go:build !" + sdkOff + "\n\npackage assert\nimport _ `" + sdkOutput + "`",
		"sdk/assert/off.go":    "package assert",
		"sdk/internal/emit.go": "package internal\nimport \"C\"",
		"sdk/internal/rest.go": "package internal",
	}
	if runtime.GOOS+"/"+runtime.GOARCH != servicePlatform {
		t.Skip("services need " + servicePlatform)
	}
	if got, err := build(t, changes, nil, "build"); err == nil || !strings.Contains(got, "v0.5.0 or later") {
		t.Errorf("got %q and error %v, want a refusal", got, err)
	}
	// Outside the simulator, a service cannot start, so only the message counts.
	if got, _ := build(t, changes, nil, "build", "-tags", sdkOff); strings.Contains(got, "wavetank-go:") {
		t.Errorf("got %q", got)
	}
}

// A bubble needs the new timers, and a seed for the global generator would reach all servers.
func TestAnOldGoLineKeepsTheNewTimersAndGenerators(t *testing.T) {
	got, err := build(t, files{"app/go.mod": goMod("go 1.19"), "app/main.go": `package main
		import ("math/rand"; "time"; _ "wavetank")
		func main() {
			first := rand.Int()
			rand.Seed(1)
			seeded := rand.New(rand.NewSource(1)).Int()
			print(cap(time.After(0)), first == seeded, rand.Int() == seeded)
		}`}, nil, "build")
	if err != nil || !strings.HasSuffix(got, "0falsefalse") {
		t.Errorf("got %q and error %v", got, err)
	}
	// Go 1.27 has no old timers.
	if hasOldTimers := laterGo < "go1.27"; strings.Contains(got, "the timer channels of Go 1.22") != hasOldTimers {
		t.Errorf("the note about timers is wrong in %q", got)
	}
}

func TestVetSeesWavetankAndTheVendorFolder(t *testing.T) {
	changes := files{"lib/lib.go": "not Go"}
	maps.Copy(changes, vendored)
	if got, err := build(t, changes, nil, "vet", "."); err != nil {
		t.Errorf("%v: %s", err, got)
	}
}

// A report names the caller of log.Fatal by this stack.
func TestAnExitOfAServerPrintsItsStack(t *testing.T) {
	got, _ := build(t, files{"app/main.go": `package main
		import ("log"; "os"; "wavetank")
		func start(*wavetank.Server) (wavetank.Raft, error) { log.Fatal("no entry"); return nil, nil }
		func main() {
			reader, writer, _ := os.Pipe()
			os.Stdin = reader
			writer.WriteString("{\"server\":1,\"start\":{\"id\":1}}\n")
			wavetank.Main(wavetank.Program{Start: start})
		}`}, nil, "build")
	if !regexp.MustCompile(`(?s)no entry\s+goroutine .*\nos.Exit\(.*/main.go:3`).MatchString(got) {
		t.Errorf("got %q", got)
	}
}

func TestGoMayBeARelativePath(t *testing.T) {
	command, err := exec.LookPath(os.Getenv("GO"))
	if err != nil {
		t.Fatal(err)
	}
	changes := files{
		"app/my-go":       "#!/bin/sh\nexec '" + command + "' \"$@\"\n",
		"app/sub/main.go": "package main\nfunc main() {}",
	}
	if got, err := build(t, changes, []string{"GO=./my-go"}, "build", "-C", "sub"); err != nil {
		t.Errorf("%v: %s", err, got)
	}
}
