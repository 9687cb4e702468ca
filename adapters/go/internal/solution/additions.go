package solution

// Students add helpers to the course's code, such as a logger in tester1 or a method of the
// persister. So the copy has a package tester of its own, with the files of wavetank/lab/tester and
// the additions that the solution uses.

import (
	"fmt"
	"go/ast"
	"go/token"
	"path"
	"path/filepath"
	"slices"
)

// testerTarget is the folder of the copy's package tester.
const testerTarget = "tester"

// additions says what a solution uses of the course's code.
type additions struct {
	folder string          // the student's tester1, if the solution imports it
	used   map[string]bool // the names that it takes from there, and each [member] that it uses
}

// noteUses records what the copy of a file uses.
func (c *copier) noteUses(f *file) {
	var tester string
	for _, spec := range f.syntax.Imports {
		folder, isOwn := c.folderOf(pathOf(spec), filepath.Dir(f.path))
		if isOwn && path.Base(pathOf(spec)) == "tester1" {
			c.additions.folder = folder
			tester = nameOf(spec)
		}
	}
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			c.additions.used[member(selector.Sel.Name)] = true
			if name, ok := selector.X.(*ast.Ident); ok && name.Name == tester {
				c.additions.used[selector.Sel.Name] = true
			}
		}
		return !f.dropped[node]
	})
}

// ownTester returns the files of wavetank/lab/tester, and the names that they declare.
func (c *copier) ownTester() (files []*file, names map[string]bool, err error) {
	files, err = parsePackage(filepath.Join(c.wavetank, "lab", "tester"))
	names = map[string]bool{}
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			if function, ok := declaration.(*ast.FuncDecl); ok && function.Recv != nil {
				names[member(function.Name.Name)] = true
			}
			for _, name := range namesOf(declaration) {
				names[name] = true
			}
		}
	}
	return files, names, err
}

// copyTester writes the copy's package tester, once all uses are known.
func (c *copier) copyTester() error {
	own, provided, err := c.ownTester()
	if err != nil {
		return err
	}
	for _, f := range own {
		if err := c.write(path.Join(testerTarget, "wavetank_"+filepath.Base(f.path)), string(f.text)); err != nil {
			return err
		}
	}
	if c.additions.folder == "" {
		return nil
	}
	// Most solutions need nothing from there. For the others, the compiler names what is missing.
	files, _ := parsePackage(c.additions.folder)
	dropUnused(files, func(*file) bool { return true }, c.additions.used, provided)
	watchPersisterMethods(files)
	for _, f := range files {
		if !f.keepsAnything() {
			continue
		}
		if err := c.writeFile(f, testerTarget); err != nil {
			return err
		}
	}
	return nil
}

func isPersisterMethod(function *ast.FuncDecl) bool {
	return function.Recv != nil && slices.Contains(namesOf(function), "Persister")
}

// watchPersisterMethods adds a call that reports a change to each method of the persister that the
// copy keeps. The student has added these methods, and they write to its fields.
func watchPersisterMethods(files []*file) {
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			method, ok := declaration.(*ast.FuncDecl)
			if !ok || !isPersisterMethod(method) || f.dropped[method] {
				continue
			}
			if receiver := method.Recv.List[0].Names; len(receiver) > 0 && receiver[0].Name != "_" {
				start := method.Body.Lbrace + token.Pos(len("{"))
				f.edits = append(f.edits, edit{start, start, fmt.Sprintf(" defer %s.watch()();", receiver[0])})
			}
		}
	}
}
