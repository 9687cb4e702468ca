package overlay

import (
	"fmt"
	"io/fs"
	"maps"
	"os"
	"path"
	"slices"
	"strings"
)

// standardPackagesFile returns a file of package runtime that lists the standard library in this folder.
// An executable cannot tell that from the paths of its sources, which depend on how it was built.
func standardPackagesFile(source string) (string, error) {
	packages := map[string]bool{}
	err := fs.WalkDir(os.DirFS(source), ".", func(name string, _ fs.DirEntry, err error) error {
		if name == "cmd" || path.Base(name) == "testdata" {
			return fs.SkipDir
		}
		if strings.HasSuffix(name, ".go") {
			packages[path.Dir(name)] = true
		}
		return err
	})
	const format = "package runtime\n\nvar WavetankStandardPackages = %#v\n"
	return fmt.Sprintf(format, slices.Sorted(maps.Keys(packages))), err
}
