// Package overlay generates the files that `go build -overlay` needs to make bubbles deterministic:
// patched copies of a few files from the Go installation, and some new runtime files. The
// installation itself is never modified.
//
// The patches depend on Go internals, so only the versions in [Versions] are supported. It is an
// error if a patch does not match exactly the expected number of times.
package overlay

import (
	"crypto/sha256"
	_ "embed"
	"encoding/json"
	"fmt"
	"go/version"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"

	"wavetank/internal/durable"
)

// Versions lists the supported versions of Go. The script wavetank-go has the same list.
var Versions = []string{"go1.25", "go1.26", "go1.27"}

//go:embed runtime.go.txt
var runtimeFile string

//go:embed runtime_service.go.txt
var serviceRuntimeFile string

//go:embed runtime_linked.go.txt
var linkedRuntimeFile string

//go:embed coverage.go.txt
var coverageFile string

//go:embed syscall.go.txt
var syscallFile string

// A Toolchain describes a Go installation. Its fields come from `go env -json`.
type Toolchain struct {
	GOVERSION, GOROOT, GOMODCACHE string
}

// Check returns a descriptive error if the toolchain cannot be used.
func (t Toolchain) Check() error {
	_, err := t.patched()
	return err
}

// Release returns a version such as go1.26.3.
func (t Toolchain) Release() string {
	// Experiments and distributors append words to the version.
	release, _, _ := strings.Cut(t.GOVERSION, " ")
	release, _, _ = strings.Cut(release, "-")
	return release
}

// patched returns the files of the overlay, by their paths in the installed Go.
func (t Toolchain) patched() (map[string]string, error) {
	language := version.Lang(t.Release())
	if !slices.Contains(Versions, language) {
		return nil, fmt.Errorf("%s is not supported", t.GOVERSION)
	}
	if below, err := filepath.Rel(t.GOMODCACHE, t.GOROOT); err == nil && filepath.IsLocal(below) {
		return nil, fmt.Errorf("%s was downloaded by the go command, which refuses to overlay it", t.GOROOT)
	}
	source := filepath.Join(t.GOROOT, "src")
	texts := map[string]string{
		filepath.Join(source, "runtime", "wavetank.go"):             runtimeFile,
		filepath.Join(source, "runtime", "wavetank_service.go"):     serviceRuntimeFile,
		filepath.Join(source, "runtime", "wavetank_linked.go"):      linkedRuntimeFile,
		filepath.Join(source, "syscall", "wavetank_linux.go"):       syscallFile,
		filepath.Join(source, "runtime", "coverage", "wavetank.go"): coverageFile,
	}
	for _, p := range slices.Concat(patches, linkedPatches, servicePatches, gapPatches, patchesByVersion[language]) {
		if err := p.apply(source, texts); err != nil {
			return nil, fmt.Errorf("%s in %s is not supported: %w", t.GOVERSION, t.GOROOT, err)
		}
	}
	return texts, nil
}

// Patches reports whether the overlay changes this package of the standard library.
func (t Toolchain) Patches(importPath string) bool {
	texts, _ := t.patched() // Write reports the error.
	folder := filepath.Join(t.GOROOT, "src", importPath)
	return slices.ContainsFunc(slices.Collect(maps.Keys(texts)), func(file string) bool { return filepath.Dir(file) == folder })
}

// Write writes the overlay into the cache folder and returns the argument for -overlay. A given
// toolchain always gets the same files, so Go compiles its standard library only once.
//
// If usersOverlay is not empty, the files from that overlay are included as well.
func (t Toolchain) Write(cache, usersOverlay string) (string, error) {
	texts, err := t.patched()
	if err != nil {
		return "", err
	}
	source := filepath.Join(t.GOROOT, "src")
	texts[filepath.Join(source, "runtime", "wavetank_standard.go")], err = standardPackagesFile(source)
	if err != nil {
		return "", err
	}
	replace, err := t.read(usersOverlay)
	if err != nil {
		return "", fmt.Errorf("-overlay %s: %w", usersOverlay, err)
	}
	for _, path := range slices.Sorted(maps.Keys(texts)) {
		copied, err := writeByContent(cache, filepath.Base(path), []byte(texts[path]))
		if err != nil {
			return "", err
		}
		replace[path] = copied
	}
	list, err := json.Marshal(map[string]any{"Replace": replace})
	if err != nil {
		return "", err
	}
	return writeByContent(cache, "overlay.json", list)
}

// read returns the replacements in a user's overlay. Its relative paths stay valid, since they begin
// at the folder of the go command.
func (t Toolchain) read(path string) (map[string]string, error) {
	replace := map[string]string{}
	if path == "" {
		return replace, nil
	}
	text, err := os.ReadFile(path)
	if err != nil {
		return nil, err
	}
	var list struct{ Replace map[string]string }
	if err := json.Unmarshal(text, &list); err != nil {
		return nil, err
	}
	library := filepath.Dir(resolved(filepath.Join(t.GOROOT, "src", "runtime")))
	for file, replacement := range list.Replace {
		if below, err := filepath.Rel(library, resolved(filepath.Dir(file))); err == nil && filepath.IsLocal(below) {
			return nil, fmt.Errorf("%s is in Go's standard library, which wavetank overlays itself. Remove this entry", file)
		}
		replace[file] = replacement
	}
	return replace, nil
}

// resolved returns a path without symbolic links, or the same path if it does not exist.
func resolved(path string) string {
	if target, err := filepath.EvalSymlinks(path); err == nil {
		return target
	}
	return path
}

// apply changes texts, which holds the changed files by their paths.
func (p patch) apply(source string, texts map[string]string) error {
	paths, err := filepath.Glob(filepath.Join(source, p.files))
	if err != nil {
		return err
	}
	found := 0
	for _, path := range paths {
		if strings.HasSuffix(path, "_test.go") {
			continue
		}
		text, ok := texts[path]
		if !ok {
			data, err := os.ReadFile(path)
			if err != nil {
				return err
			}
			text = string(data)
		}
		if strings.Contains(text, p.old) {
			texts[path] = strings.ReplaceAll(text, p.old, strings.ReplaceAll(p.new, "$0", p.old))
			found += strings.Count(text, p.old)
		}
	}
	if found != p.times {
		return fmt.Errorf("%s contains %q %d times, expected %d", p.files, p.old, found, p.times)
	}
	return nil
}

// writeByContent writes a file whose path follows from its content, and returns the path. Builds
// that run at the same time never see half a file.
func writeByContent(cache, name string, content []byte) (string, error) {
	sum := sha256.Sum256(content)
	path := filepath.Join(cache, fmt.Sprintf("%x-%s", sum[:8], name))
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(cache, 0o777); err != nil {
		return "", err
	}
	unfinished := fmt.Sprintf("%s.%d", path, os.Getpid())
	if err := os.WriteFile(unfinished, content, 0o666); err != nil {
		return "", err
	}
	return path, durable.Rename(unfinished, path)
}
