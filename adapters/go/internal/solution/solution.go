// Package solution copies a student's Raft lab solution into a module that package lab can run. The
// student's folder is never modified.
//
// The copy differs from the original in three ways: it omits the course's tester, it imports the
// wavetank/lab packages instead of the course's, and its loops call package busy. File names and line
// numbers are preserved, so errors and stack traces point to the student's files.
package solution

import (
	"errors"
	"fmt"
	"go/build"
	"go/version"
	"io/fs"
	"maps"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
)

// Module is the module path of the copy.
const Module = "solution"

// replacements are the packages that take the place of the course's, by the last part of the path.
var replacements = map[string]string{
	"labrpc":  "wavetank/lab/labrpc",
	"labgob":  "wavetank/lab/labgob",
	"tester1": Module + "/" + testerTarget,
}

// Copy finds the solution in or below from and copies it into the new folder to. The wavetank
// argument is this module's folder. Copy returns the `go build` arguments for building the copy.
func Copy(from, to, wavetank string) (buildArgs []string, err error) {
	folder, err := find(from)
	if err != nil {
		return nil, err
	}
	c := &copier{to: to, wavetank: wavetank, copied: map[string]string{}}
	c.additions = additions{used: map[string]bool{}}
	if err := c.readModule(folder); err != nil {
		return nil, err
	}
	raft, err := c.copyPackage(folder)
	if err != nil {
		return nil, err
	}
	if err := c.copyTester(); err != nil {
		return nil, err
	}
	// Without a tester, a solution that has the method is taken to need it.
	conditional := c.testerInstalls || !c.hasTester
	if err := c.write("main.go", fmt.Sprintf(mainFile, raft, conditional)); err != nil {
		return nil, err
	}
	if err := c.writeModule(); err != nil {
		return nil, err
	}
	// Before Go 1.22, all rounds of a loop share its variables. That can be the bug.
	if version.Compare(c.goVersion, "go1.22") < 0 {
		buildArgs = append(buildArgs, "-gcflags="+Module+"/...=-lang=go1.21")
	}
	return append(buildArgs, "-buildvcs=false", "."), nil
}

const mainFile = `package main

import (
	raft %q

	"wavetank/lab"
)

func main() {
	lab.Main(lab.Solution{Make: raft.Make, CondInstallSnapshot: %t})
}
`

var declaresMake = regexp.MustCompile(`(?m)^func\s+Make\s*\([^)]*\.ClientEnd\b`)

// find returns the folder of the package that defines the lab's Make function.
func find(root string) (string, error) {
	root, err := filepath.Abs(root)
	if err != nil {
		return "", err
	}
	var folders []string
	// The separator makes the walk follow a root that is a symbolic link.
	top := root + string(filepath.Separator)
	err = filepath.WalkDir(top, func(file string, entry fs.DirEntry, err error) error {
		if err != nil || file == top {
			return err
		}
		if isHidden(entry) && entry.IsDir() {
			return fs.SkipDir
		}
		if isHidden(entry) || entry.IsDir() || filepath.Ext(file) != ".go" {
			return nil
		}
		text, err := os.ReadFile(file)
		if declaresMake.Match(text) && !slices.Contains(folders, filepath.Dir(file)) {
			folders = append(folders, filepath.Dir(file))
		}
		return err
	})
	switch {
	case err != nil:
		return "", fmt.Errorf("looking for a solution: %w", err)
	case len(folders) == 0:
		return "", fmt.Errorf("no file below %s defines the lab's Make function. Only the Raft is tested, "+
			"not the later labs. Pass the folder src/raft or src/raft1. "+
			"For any other Raft in Go, run `wavetank go build`, and pass the executable", root)
	case len(folders) > 1:
		return "", fmt.Errorf("found several solutions. Pass one of them:\n  %s", strings.Join(folders, "\n  "))
	}
	return folders[0], nil
}

// laterLab matches the course's folders for the services on top of Raft, in all years.
var laterLab = regexp.MustCompile(`^(kvraft|shard(kv|ctrler|master))\d*$`)

// LaterLabs returns the names of the folders below root that belong to the labs after Raft. These are
// not included in the copy.
func LaterLabs(root string) []string {
	var names []string
	// Copy reports a folder that cannot be read.
	_ = fs.WalkDir(os.DirFS(root), ".", func(_ string, entry fs.DirEntry, err error) error {
		switch {
		case err != nil || !entry.IsDir() || entry.Name() == ".":
			return nil
		case isHidden(entry):
			return fs.SkipDir
		case laterLab.MatchString(entry.Name()):
			names = append(names, entry.Name())
			return fs.SkipDir
		}
		return nil
	})
	slices.Sort(names)
	return slices.Compact(names)
}

// isHidden reports whether Go ignores this name. Editors keep old versions and locks under such names.
func isHidden(entry fs.DirEntry) bool {
	return strings.HasPrefix(entry.Name(), ".") || strings.HasPrefix(entry.Name(), "_")
}

type copier struct {
	to, wavetank string

	// The student's module.
	root, modulePath, goVersion, goMod string

	copied         map[string]string // import paths in the copy, by the student's folders
	additions      additions
	hasTester      bool
	testerInstalls bool // whether the tester calls CondInstallSnapshot
	hasDependency  bool // on a module that is neither the student's nor the standard library
}

var (
	moduleLine  = regexp.MustCompile(`(?m)^module\s+"?([^\s"]+)`)
	goLine      = regexp.MustCompile(`(?m)^go\s+(\S+)`)
	requireLine = regexp.MustCompile(`(?m)^\s*(?:require\s+)?(\S+\.\S+ v\d\S*)`)
)

// readModule reads the nearest go.mod. Without one, the folder above the solution's is the root.
func (c *copier) readModule(folder string) error {
	c.root = filepath.Dir(folder)
	c.goVersion = "go1.22"
	for ; folder != filepath.Dir(folder); folder = filepath.Dir(folder) {
		text, err := os.ReadFile(filepath.Join(folder, "go.mod"))
		if errors.Is(err, fs.ErrNotExist) {
			continue
		}
		if err != nil {
			return err
		}
		c.root = folder
		c.goMod = string(text)
		if match := moduleLine.FindStringSubmatch(c.goMod); match != nil {
			c.modulePath = match[1]
		}
		if match := goLine.FindStringSubmatch(c.goMod); match != nil {
			c.goVersion = "go" + match[1]
		}
		break
	}
	return nil
}

// writeModule keeps the student's requirements only if the solution needs one. Those of the tester
// would have to be downloaded.
func (c *copier) writeModule() error {
	text := fmt.Sprintf("module %s\n\ngo 1.25\n\nrequire wavetank v0.0.0\n\nreplace wavetank => %q\n", Module, c.wavetank)
	if c.hasDependency {
		for _, match := range requireLine.FindAllStringSubmatch(c.goMod, -1) {
			text += "require " + match[1] + "\n"
		}
		if sums, err := os.ReadFile(filepath.Join(c.root, "go.sum")); err == nil {
			if err := c.write("go.sum", string(sums)); err != nil {
				return err
			}
		}
	}
	return c.write("go.mod", text)
}

// copyPackage copies a package and those that it imports, and returns the copy's import path.
func (c *copier) copyPackage(folder string) (string, error) {
	if importPath, ok := c.copied[folder]; ok {
		return importPath, nil
	}
	// The number keeps packages of one name apart.
	target := fmt.Sprintf("%d/%s", len(c.copied), filepath.Base(folder))
	c.copied[folder] = Module + "/" + target

	files, err := parsePackage(folder)
	if err != nil {
		return "", err
	}
	_, provided, err := c.ownTester()
	if err != nil {
		return "", err
	}
	// Only the persister is replaced in the solution's own package.
	maps.DeleteFunc(provided, func(name string, _ bool) bool {
		return !isMember(name) && name != "Persister" && name != "MakePersister"
	})
	dropUnused(files, (*file).isTester, map[string]bool{}, provided)
	watchPersisterMethods(files)
	for _, f := range files {
		if err := c.copyFile(f, target); err != nil {
			return "", err
		}
	}
	return c.copied[folder], nil
}

func (c *copier) copyFile(f *file, target string) error {
	if f.declares("Persister") {
		persister, err := os.ReadFile(filepath.Join(c.wavetank, "lab", "tester", "persister.go"))
		if err != nil {
			return err
		}
		text := strings.Replace(string(persister), "package tester", "package "+f.syntax.Name.Name, 1)
		if err := c.write(path.Join(target, "wavetank_persister.go"), text); err != nil {
			return err
		}
	} else if f.isTester() {
		c.hasTester = true
		c.testerInstalls = c.testerInstalls || f.selects("CondInstallSnapshot")
	}
	c.noteUses(f)
	return c.writeFile(f, target)
}

func (c *copier) writeFile(f *file, target string) error {
	text, err := f.rewrite(func(importPath string) (string, error) {
		return c.resolve(importPath, filepath.Dir(f.path))
	})
	if err != nil {
		return err
	}
	return c.write(path.Join(target, filepath.Base(f.path)), text)
}

// resolve returns what the copy imports in the place of a path that a file in a folder imports.
func (c *copier) resolve(importPath, folder string) (string, error) {
	if importPath == "encoding/gob" {
		return "wavetank/lab/gob", nil
	}
	if replacement, ok := replacements[path.Base(importPath)]; ok {
		return replacement, nil
	}
	if own, ok := c.folderOf(importPath, folder); ok {
		return c.copyPackage(own)
	}
	first, _, _ := strings.Cut(importPath, "/")
	c.hasDependency = c.hasDependency || strings.Contains(first, ".")
	return importPath, nil
}

// folderOf returns the student's folder for a path that a file in a folder imports, if there is one.
func (c *copier) folderOf(importPath, folder string) (string, bool) {
	if build.IsLocalImport(importPath) {
		return filepath.Join(folder, importPath), true
	}
	if inModule, ok := strings.CutPrefix(importPath, c.modulePath+"/"); ok {
		return filepath.Join(c.root, inModule), true
	}
	first, rest, _ := strings.Cut(importPath, "/")
	return filepath.Join(c.root, rest), c.modulePath == "" && (first == "6.824" || first == "6.5840")
}

func (c *copier) write(name, text string) error {
	target := filepath.Join(c.to, name)
	if err := os.MkdirAll(filepath.Dir(target), 0o777); err != nil {
		return err
	}
	return os.WriteFile(target, []byte(text), 0o666)
}
