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
	folder   string          // the student's tester1, if the solution imports it
	used     map[string]bool // the names that it takes from there
	selected map[string]bool // the names of all methods and fields that it uses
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
			c.additions.selected[selector.Sel.Name] = true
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
			if function, ok := declaration.(*ast.FuncDecl); ok {
				names[function.Name.Name] = true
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
	kept := keepPersisterMethods(files, func(name string) bool { return c.additions.selected[name] && !provided[name] })
	dropUnused(files, func(_ *file, node ast.Node) bool { return !kept[node] }, c.additions.used, provided)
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

// keepPersisterMethods returns the methods of the persister that the student has added. They write
// to its fields, so each one gets a call that reports a change.
func keepPersisterMethods(files []*file, isAdded func(name string) bool) map[ast.Node]bool {
	kept := map[ast.Node]bool{}
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			method, ok := declaration.(*ast.FuncDecl)
			if !ok || !slices.Contains(namesOf(method), "Persister") || !isAdded(method.Name.Name) {
				continue
			}
			kept[method] = true
			if receiver := method.Recv.List[0].Names; len(receiver) > 0 {
				start := method.Body.Lbrace + token.Pos(len("{"))
				f.edits = append(f.edits, edit{start, start, fmt.Sprintf(" defer %s.watch()();", receiver[0])})
			}
		}
	}
	return kept
}
