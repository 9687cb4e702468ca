package main

// A service's Raft library is compiled with hooks, without changing any of its files. If they do not fit, the
// service is built without them and declares why, unless the user has asked for them with -raft-facts.
//
// An overlay replaces the files of a library that is vendored or local. Go refuses that for its module cache.
// Such a library is copied to wavetank's cache instead, and the overlay adds a `replace` to go.mod.

import (
	"cmp"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"wavetank/internal/durable"
	"wavetank/internal/hooks"
)

const (
	factsFlag = "raft-facts"
	// sinkPackage has the constant that says why the hooks are missing.
	sinkPackage = "wavetank/internal/factsink"
)

// A listedModule has fields of `go list -json`.
type listedModule struct {
	Path, Version, Dir string
	Replace            *listedModule
}

// version is empty for a folder of the user's.
func (m *listedModule) version() string {
	if m == nil {
		return ""
	}
	return cmp.Or(m.Replace, m).Version
}

// cutFactsFlag returns the last spelling of the flag, or "", and the other arguments.
func cutFactsFlag(args []string) (flag string, rest []string) {
	for _, arg := range args {
		if flagName(arg) == factsFlag {
			flag = arg
		} else {
			rest = append(rest, arg)
		}
	}
	return flag, rest
}

// chooseFacts adds the hooks to the build of a service, unless the flag turns them off. Other commands need the flag.
func (b *builder) chooseFacts(command *exec.Cmd, flag, scratch string) error {
	isRequired := b.isOn([]string{flag}, factsFlag)
	if !isRequired && (flag != "" || command.Args[1] != "build") {
		return nil
	}
	packages := listPackages(command, "0")
	_, isService := findPackage(packages, servicePackage)
	sink, _ := findPackage(packages, sinkPackage)
	libraries := slices.DeleteFunc(packages, func(p listedPackage) bool { return hooks.Libraries[p.ImportPath] == nil })
	isLoaded := isService && len(libraries) > 0 && libraries[0].Dir != ""
	switch {
	// If a package is missing, the build reports that.
	case !isLoaded && !isRequired:
		return nil
	case !isLoaded && !canLoad(command):
		return errors.New("cannot load the packages of this build")
	case !isService:
		return fmt.Errorf("-%s is for services, but this build does not import %s", factsFlag, servicePackage)
	case len(libraries) == 0:
		return fmt.Errorf("-%s needs etcd's or HashiCorp's Raft library, but this build imports neither. "+
			"For another Raft, report its facts with the package wavetank/facts", factsFlag)
	}
	plain, err := readOverlay(*overlayPath(command))
	if err != nil {
		return err
	}
	misfit := b.addHooks(command, libraries, maps.Clone(plain), scratch)
	if misfit == nil {
		return nil
	}
	if isRequired {
		return fmt.Errorf("-%s: %w", factsFlag, misfit)
	}
	// The lines after the first are the compiler's.
	reason, _, _ := strings.Cut(misfit.Error(), "\n")
	fmt.Fprintf(os.Stderr, "%s: note: Raft's own rules will not be checked, because %s. "+
		"To hide this note, add -%s=false.\n", name, reason, factsFlag)
	return declareMissingHooks(command, sink, reason, plain, scratch)
}

// declareMissingHooks gives the command its overlay without hooks, and makes the service declare the reason.
func declareMissingHooks(command *exec.Cmd, sink listedPackage, reason string, overlay map[string]string, scratch string) error {
	file := filepath.Join(scratch, "missing.go")
	text := fmt.Appendf(nil, "package factsink\n\nconst MissingHooks = %q\n", reason)
	if err := os.WriteFile(file, text, 0o666); err != nil {
		return err
	}
	overlay[filepath.Join(sink.Dir, "missing.go")] = file
	return writeOverlay(command, overlay, scratch)
}

// canLoad reports whether Go finds all packages of a build. Otherwise Go prints the reason.
func canLoad(build *exec.Cmd) bool {
	_, args, _ := cutFlag(build.Args[2:], "o")
	list := exec.Command(build.Path, append([]string{"list", "-deps"}, args...)...)
	list.Env, list.Stderr = build.Env, os.Stderr
	return list.Run() == nil
}

// addHooks gives the command this overlay with the hooks. It returns why they do not fit, if they do not.
func (b *builder) addHooks(command *exec.Cmd, libraries []listedPackage, overlay map[string]string, scratch string) error {
	for _, p := range libraries {
		files, err := hooks.Libraries[p.ImportPath].Files(p.ImportPath, p.Dir)
		if err == nil {
			err = b.hook(p, files, command.Args, overlay, scratch)
		}
		if err == nil {
			err = writeOverlay(command, overlay, scratch)
		}
		if err == nil {
			err = compile(command, p)
		}
		if err != nil {
			library := strings.TrimSpace(p.ImportPath + " " + p.Module.version())
			return fmt.Errorf("the hooks do not fit %s: %w", library, err)
		}
	}
	return nil
}

// compile checks that a hooked library compiles. The build then finds all packages in Go's cache.
func compile(build *exec.Cmd, library listedPackage) error {
	for _, p := range listWith(build, "0", "-export", "-json=ImportPath,Error") {
		if p.ImportPath == library.ImportPath && p.Error != nil {
			versions := hooks.Libraries[library.ImportPath].Versions
			return fmt.Errorf("it does not compile with them. The supported versions are %s\n%s", versions, p.Error.Err)
		}
	}
	return nil
}

func overlayPath(command *exec.Cmd) *string {
	return &command.Args[slices.Index(command.Args, "-overlay")+1]
}

func writeOverlay(command *exec.Cmd, overlay map[string]string, scratch string) error {
	list, _ := json.Marshal(map[string]any{"Replace": overlay})
	*overlayPath(command) = filepath.Join(scratch, "overlay.json")
	return os.WriteFile(*overlayPath(command), list, 0o666)
}

// readOverlay returns the replacements by the absolute paths of the replaced files.
func readOverlay(path string) (map[string]string, error) {
	var list struct{ Replace map[string]string }
	text, err := os.ReadFile(path)
	if err == nil {
		err = json.Unmarshal(text, &list)
	}
	overlay := map[string]string{}
	for file, replacement := range list.Replace {
		absolute, _ := filepath.Abs(file)
		overlay[absolute] = replacement
	}
	return overlay, err
}

// hook adds to the overlay what gives one library these files.
func (b *builder) hook(p listedPackage, files map[string]string, args []string, overlay map[string]string, scratch string) error {
	if below, err := filepath.Rel(b.GOMODCACHE, p.Dir); err == nil && filepath.IsLocal(below) {
		// The copy takes the place of the whole module.
		if p.ImportPath != p.Module.Path {
			return fmt.Errorf("it is a part of the module %s, which can only be hooked in a vendor folder", p.Module.Path)
		}
		folder, err := b.copyWith(p, files)
		if err != nil {
			return err
		}
		return b.replaceModule(p.Module, folder, args, overlay, scratch)
	}
	if b.isCovered(args) {
		return fmt.Errorf("with -cover, Go would compile the original files in %s. "+
			"Build without it, or use the library from the module cache, as with -mod=mod", p.Dir)
	}
	folder, err := os.MkdirTemp(scratch, "hooked")
	for name, text := range files {
		original := filepath.Join(p.Dir, name)
		if _, ok := overlay[original]; ok {
			return fmt.Errorf("your -overlay also replaces %s. Apply that change to a copy of the library instead", original)
		}
		overlay[original] = filepath.Join(folder, name)
		err = errors.Join(err, os.WriteFile(overlay[original], []byte(text), 0o666))
	}
	return err
}

// copyWith returns a copy of the library's module with these files. The same copy serves the next build.
func (b *builder) copyWith(p listedPackage, files map[string]string) (string, error) {
	sum := sha256.Sum256(fmt.Appendln(nil, p.Dir, files))
	// Stacks show this name.
	folder := filepath.Join(b.cache, fmt.Sprintf("raft-%s-hooked-%x", p.Module.version(), sum[:8]))
	if _, err := os.Stat(folder); err == nil {
		return folder, nil
	}
	// Builds that run at the same time must never see half a copy.
	unfinished := fmt.Sprintf("%s.%d", folder, os.Getpid())
	defer os.RemoveAll(unfinished)
	err := os.CopyFS(unfinished, os.DirFS(p.Dir))
	for name, text := range files {
		err = errors.Join(err, os.WriteFile(filepath.Join(unfinished, name), []byte(text), 0o666))
	}
	if err == nil {
		err = durable.Rename(unfinished, folder)
	}
	if errors.Is(err, os.ErrExist) {
		return folder, nil
	}
	return folder, err
}

// replaceModule overlays go.mod or go.work with a copy that takes the module from this folder.
func (b *builder) replaceModule(m *listedModule, folder string, args []string, overlay map[string]string, scratch string) error {
	modfile, _ := b.takeFlag(args, "modfile")
	original, _ := filepath.Abs(cmp.Or(b.workspace(), modfile, b.GOMOD))
	kind := "mod"
	if b.workspace() != "" {
		kind = "work"
	}
	text, err := os.ReadFile(cmp.Or(overlay[original], original))
	if err != nil {
		return err
	}
	overlay[original] = filepath.Join(scratch, "replaced."+kind)
	if err := os.WriteFile(overlay[original], text, 0o666); err != nil {
		return err
	}
	edit := b.goCommand(kind, "edit", fmt.Sprintf("-replace=%s@%s=%s", m.Path, m.Version, folder), overlay[original])
	edit.Env = append(edit.Environ(), "GOFLAGS=")
	edit.Stderr = os.Stderr
	return edit.Run()
}
