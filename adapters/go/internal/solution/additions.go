package solution

// Students add helpers to the course's packages, such as a logger in tester1 or a method of the
// persister. The copy replaces these packages, and keeps the additions that the solution uses.

import (
	"fmt"
	"go/ast"
	"go/token"
	"maps"
	"os"
	"path"
	"path/filepath"
	"slices"
	"strings"
)

// additionsPrefix begins the name under which a file imports the additions to a package.
const additionsPrefix = "wavetankadded"

// redirectAdditions makes a file take from the student's version of a replaced package the names
// that the replacement lacks.
func (c *copier) redirectAdditions(f *file) error {
	for _, spec := range f.syntax.Imports {
		replacement, isReplaced := replacements[path.Base(pathOf(spec))]
		folder, isOwn := c.folderOf(pathOf(spec), filepath.Dir(f.path))
		if !isReplaced || !isOwn || f.dropped[spec] {
			continue
		}
		// Without the student's version, the compiler reports the names that are missing.
		if _, err := os.Stat(folder); err != nil {
			continue
		}
		provided, err := c.namesIn(replacement)
		if err != nil {
			return err
		}
		name := path.Base(replacement)
		if spec.Name != nil {
			name = spec.Name.Name
		}
		uses := f.usesOf(name)
		added := slices.DeleteFunc(slices.Clone(uses), func(use *ast.SelectorExpr) bool { return provided[use.Sel.Name] })
		if len(added) == 0 {
			continue
		}
		if c.additions[folder] == nil {
			c.additions[folder] = map[string]bool{}
		}
		for _, use := range added {
			c.additions[folder][use.Sel.Name] = true
			f.edits = append(f.edits, edit{use.Pos(), use.Pos(), additionsPrefix})
		}
		f.addImport(additionsPrefix+name, Module+"/"+additionsTarget(folder))
		f.dropped[spec] = len(added) == len(uses)
	}
	return nil
}

func additionsTarget(folder string) string { return "added/" + filepath.Base(folder) }

// usesOf returns the places in the copy of a file that use an imported package.
func (f *file) usesOf(packageName string) []*ast.SelectorExpr {
	var uses []*ast.SelectorExpr
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		if selector, ok := node.(*ast.SelectorExpr); ok {
			if name, ok := selector.X.(*ast.Ident); ok && name.Name == packageName && name.Obj == nil {
				uses = append(uses, selector)
			}
		}
		return !f.dropped[node]
	})
	return uses
}

// namesIn returns the names of the declarations and methods in a package of this module.
func (c *copier) namesIn(importPath string) (map[string]bool, error) {
	files, err := parsePackage(filepath.Join(c.wavetank, strings.TrimPrefix(importPath, "wavetank/")))
	names := map[string]bool{}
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
	return names, err
}

// copyAdditions copies the declarations that [copier.redirectAdditions] has asked for.
func (c *copier) copyAdditions() error {
	for _, folder := range slices.Sorted(maps.Keys(c.additions)) {
		files, err := parsePackage(folder)
		if err != nil {
			return err
		}
		dropUnused(files, func(*file, ast.Node) bool { return true }, c.additions[folder])
		for _, f := range files {
			if err := c.writeFile(f, additionsTarget(folder)); err != nil {
				return err
			}
		}
	}
	return nil
}

// keepPersisterMethods returns the methods of the persister that the student has added and uses.
// They write to its fields, so each one gets a call that reports a change.
func (c *copier) keepPersisterMethods(files []*file) (map[ast.Node]bool, error) {
	provided, err := c.namesIn(replacements["tester1"])
	kept := map[ast.Node]bool{}
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			method, ok := declaration.(*ast.FuncDecl)
			if !ok || !slices.Contains(namesOf(method), "Persister") || provided[method.Name.Name] {
				continue
			}
			isUsed := slices.ContainsFunc(files, func(f *file) bool { return !f.isTester() && f.selects(method.Name.Name) })
			if receiver := method.Recv.List[0].Names; isUsed && len(receiver) > 0 {
				kept[method] = true
				start := method.Body.Lbrace + token.Pos(len("{"))
				f.edits = append(f.edits, edit{start, start, fmt.Sprintf(" defer %s.watch()();", receiver[0])})
			}
		}
	}
	return kept, err
}
