package solution

import (
	"bytes"
	"cmp"
	"fmt"
	"go/ast"
	"go/build"
	"go/parser"
	"go/token"
	"os"
	"path"
	"path/filepath"
	"regexp"
	"slices"
	"strconv"
	"strings"
)

// A file is a source file of the student.
type file struct {
	path   string
	text   []byte
	syntax *ast.File
	// dropped are the declarations and imports that the copy lacks.
	dropped map[ast.Node]bool
	// edits are the other changes that are known before [file.rewrite].
	edits []edit
}

func parse(name string) (*file, error) {
	text, err := os.ReadFile(name)
	if err != nil {
		return nil, err
	}
	// A byte order mark may stand only at the very beginning, where the copy gets a comment.
	text = bytes.TrimPrefix(text, []byte("\uFEFF"))
	syntax, err := parser.ParseFile(token.NewFileSet(), name, text, 0)
	if err != nil {
		return nil, err
	}
	return &file{path: name, text: text, syntax: syntax, dropped: map[ast.Node]bool{}}, nil
}

func parsePackage(folder string) ([]*file, error) {
	found, err := build.ImportDir(folder, 0)
	if err != nil {
		return nil, fmt.Errorf("reading %s: %w", folder, err)
	}
	var files []*file
	for _, name := range found.GoFiles {
		f, err := parse(filepath.Join(folder, name))
		if err != nil {
			return nil, err
		}
		files = append(files, f)
	}
	return files, nil
}

func (f *file) declares(name string) bool {
	return f.syntax.Scope.Lookup(name) != nil
}

// selects reports whether the file uses a method or a field of this name.
func (f *file) selects(name string) bool {
	for node := range ast.Preorder(f.syntax) {
		if selector, ok := node.(*ast.SelectorExpr); ok && selector.Sel.Name == name {
			return true
		}
	}
	return false
}

// isTester reports whether the file is the course's. Names of files do not tell: students have a
// config.go or a server.go of their own.
func (f *file) isTester() bool {
	importsTesting := slices.ContainsFunc(f.syntax.Imports, func(spec *ast.ImportSpec) bool {
		return pathOf(spec) == "testing"
	})
	isCourses := importsTesting || f.declares("Persister") || f.declares("rfsrv") || f.declares("Rfproxy")
	return isCourses && !f.declares("Make")
}

func pathOf(spec *ast.ImportSpec) string {
	importPath, _ := strconv.Unquote(spec.Path.Value) // the parser has checked it
	return importPath
}

// majorVersion matches the end of paths such as math/rand/v2 and gopkg.in/yaml.v3.
var majorVersion = regexp.MustCompile(`[/.]v\d+$`)

// nameOf returns the name by which a file refers to a package that it imports.
func nameOf(spec *ast.ImportSpec) string {
	if spec.Name != nil {
		return spec.Name.Name
	}
	// The folder tester1 has the package tester.
	return path.Base(cmp.Or(replacements[path.Base(pathOf(spec))], majorVersion.ReplaceAllString(pathOf(spec), "")))
}

// member returns the key of a method or a field in a set of names, where it must differ from a
// function of the same name.
func member(name string) string { return "." + name }

func isMember(key string) bool { return strings.HasPrefix(key, ".") }

// dropUnused drops the course's declarations from a package, except those that have a used name or
// that the solution uses. Students add helpers to the tester, and use its constants. The copy gets
// the replaced names from elsewhere.
func dropUnused(files []*file, isCourses func(*file) bool, used, replaced map[string]bool) {
	for _, f := range files {
		for _, declaration := range f.syntax.Decls {
			if isImport(declaration) {
				continue
			}
			if isCourses(f) {
				f.dropped[declaration] = true
			} else {
				f.addUses(declaration, used)
			}
		}
	}
	isMissing := func(name string) bool { return used[name] && !replaced[name] }
	isNeeded := func(f *file, declaration ast.Node) bool {
		function, ok := declaration.(*ast.FuncDecl)
		switch {
		case ok && isPersisterMethod(function):
			return isMissing(member(function.Name.Name))
		case ok && function.Recv == nil && function.Name.Name == "init":
			return f.mentionsKeptVariable(function, files)
		}
		return slices.ContainsFunc(namesOf(declaration), isMissing)
	}
	for again := true; again; {
		again = false
		for _, f := range files {
			for node := range f.dropped {
				if isNeeded(f, node) {
					delete(f.dropped, node)
					f.addUses(node, used)
					f.blankNames(node, replaced)
					again = true
				}
			}
		}
	}
	for _, f := range files {
		if isCourses(f) {
			f.dropUnusedImports()
		}
	}
}

// mentionsKeptVariable reports whether a function, or one that it calls, mentions a package variable
// that the copy has.
func (f *file) mentionsKeptVariable(function *ast.FuncDecl, files []*file) bool {
	mentioned := map[string]bool{}
	f.addUses(function.Body, mentioned)
	isMentioned := func(name string) bool { return mentioned[name] }
	for known := 0; known < len(mentioned); {
		known = len(mentioned)
		for _, other := range files {
			for _, declaration := range other.syntax.Decls {
				if !slices.ContainsFunc(namesOf(declaration), isMentioned) {
					continue
				}
				switch declaration := declaration.(type) {
				case *ast.FuncDecl:
					other.addUses(declaration, mentioned)
				case *ast.GenDecl:
					if declaration.Tok == token.VAR && !other.dropped[declaration] {
						return true
					}
				}
			}
		}
	}
	return false
}

// blankNames renames the given names to _ where a group of declarations declares them. Removing
// their lines instead would change the value of iota.
func (f *file) blankNames(declaration ast.Node, names map[string]bool) {
	group, ok := declaration.(*ast.GenDecl)
	if !ok {
		return
	}
	for _, name := range declaredBy(group) {
		if names[name.Name] {
			f.edits = append(f.edits, edit{name.Pos(), name.End(), "_"})
		}
	}
}

func isImport(declaration ast.Decl) bool {
	general, ok := declaration.(*ast.GenDecl)
	return ok && general.Tok == token.IMPORT
}

// keeps reports whether the copy of a file has this declaration. Imports do not count.
func (f *file) keeps(declaration ast.Decl) bool {
	return !isImport(declaration) && !f.dropped[declaration]
}

// keepsAnything reports whether the copy of a file would have a declaration.
func (f *file) keepsAnything() bool {
	return slices.ContainsFunc(f.syntax.Decls, f.keeps)
}

func (f *file) dropUnusedImports() {
	used := map[string]bool{}
	for _, declaration := range f.syntax.Decls {
		if f.keeps(declaration) {
			f.addUses(declaration, used)
		}
	}
	for _, spec := range f.syntax.Imports {
		f.dropped[spec] = !used[nameOf(spec)]
	}
}

// addUses adds the names in a declaration that are not local to it.
func (f *file) addUses(declaration ast.Node, used map[string]bool) {
	var visit func(ast.Node) bool
	visit = func(node ast.Node) bool {
		switch node := node.(type) {
		case *ast.SelectorExpr:
			used[member(node.Sel.Name)] = true
			ast.Inspect(node.X, visit)
			return false
		case *ast.KeyValueExpr:
			ast.Inspect(node.Value, visit)
			return false
		case *ast.Ident:
			if node.Obj == nil || node.Obj == f.syntax.Scope.Lookup(node.Name) {
				used[node.Name] = true
			}
		}
		return true
	}
	ast.Inspect(declaration, visit)
}

// namesOf returns the names that a declaration declares. A method counts as part of its type.
func namesOf(declaration ast.Node) []string {
	var names []string
	switch declaration := declaration.(type) {
	case *ast.FuncDecl:
		if declaration.Recv == nil {
			return []string{declaration.Name.Name}
		}
		for node := range ast.Preorder(declaration.Recv.List[0].Type) {
			if name, ok := node.(*ast.Ident); ok {
				return []string{name.Name}
			}
		}
	case *ast.GenDecl:
		for _, name := range declaredBy(declaration) {
			names = append(names, name.Name)
		}
	}
	return slices.DeleteFunc(names, func(name string) bool { return name == "_" })
}

func declaredBy(group *ast.GenDecl) []*ast.Ident {
	var names []*ast.Ident
	for _, spec := range group.Specs {
		switch spec := spec.(type) {
		case *ast.TypeSpec:
			names = append(names, spec.Name)
		case *ast.ValueSpec:
			names = append(names, spec.Names...)
		}
	}
	return names
}

// An edit replaces the text between two positions.
type edit struct {
	from, to token.Pos
	text     string
}

// rewrite returns the text of the copy. The function resolve maps import paths.
func (f *file) rewrite(resolve func(string) (string, error)) (string, error) {
	var failure error
	hasLoops := false
	ast.Inspect(f.syntax, func(node ast.Node) bool {
		if f.dropped[node] {
			f.edits = append(f.edits, f.blank(node))
			return false
		}
		switch node := node.(type) {
		case *ast.GenDecl:
			// The keyword cannot stay without its only import.
			if node.Tok == token.IMPORT && !node.Lparen.IsValid() && f.dropped[node.Specs[0]] {
				f.edits = append(f.edits, f.blank(node))
				return false
			}
		case *ast.ImportSpec:
			resolved, err := resolve(pathOf(node))
			failure = cmp.Or(failure, err)
			f.edits = append(f.edits, edit{node.Path.Pos(), node.Path.End(), strconv.Quote(resolved)})
		case *ast.ForStmt:
			if node.Post == nil {
				f.edits = append(f.edits, edit{node.Body.Lbrace, node.Body.Lbrace + 1, "{ wavetankbusy.Round();"})
				hasLoops = true
			}
		}
		return true
	})
	if hasLoops {
		f.addImport("wavetankbusy", "wavetank/lab/busy")
	}
	return f.apply(f.edits), failure
}

// addImport adds an import to the line of the package clause.
func (f *file) addImport(name, importPath string) {
	end := f.syntax.Name.End()
	f.edits = append(f.edits, edit{end, end, fmt.Sprintf("; import %s %q", name, importPath)})
}

// blank removes a node, and keeps the numbers of the lines after it.
func (f *file) blank(node ast.Node) edit {
	lines := bytes.Count(f.text[f.offset(node.Pos()):f.offset(node.End())], []byte("\n"))
	return edit{node.Pos(), node.End(), strings.Repeat("\n", lines)}
}

func (f *file) offset(position token.Pos) int {
	return int(position - f.syntax.FileStart)
}

func (f *file) apply(edits []edit) string {
	slices.SortStableFunc(edits, func(a, b edit) int { return cmp.Compare(a.from, b.from) })
	var text strings.Builder
	fmt.Fprintf(&text, "//line %s:1\n", f.path)
	copied := 0
	for _, e := range edits {
		text.Write(f.text[copied:f.offset(e.from)])
		text.WriteString(e.text)
		copied = f.offset(e.to)
	}
	text.Write(f.text[copied:])
	return text.String()
}
