package overlay

import (
	"fmt"
	"io/fs"
	"os"
	"path"
	"slices"
	"strings"
)

// standardPackagesFile returns a file of package runtime that lists the standard library in this folder.
// An executable cannot tell that from the paths of its sources, which depend on how it was built.
func standardPackagesFile(source string) (string, error) {
	packages, err := packagesBelow(os.DirFS(source), ".")
	return fmt.Sprintf("package runtime\n\nvar WavetankStandardPackages = %#v\n", packages), err
}

// packagesBelow follows symbolic links, unlike fs.WalkDir, because a build's GOROOT may consist of them.
func packagesBelow(source fs.FS, folder string) (packages []string, err error) {
	// Such a GOROOT also has a link to this module.
	if folder == "wavetank" || folder == "cmd" || path.Base(folder) == "testdata" {
		return nil, nil
	}
	entries, err := fs.ReadDir(source, folder)
	if err != nil {
		return nil, err
	}
	isSource := func(entry fs.DirEntry) bool { return strings.HasSuffix(entry.Name(), ".go") }
	if slices.ContainsFunc(entries, isSource) {
		packages = append(packages, folder)
	}
	for _, entry := range slices.DeleteFunc(entries, isSource) {
		name := path.Join(folder, entry.Name())
		if info, err := fs.Stat(source, name); err != nil || !info.IsDir() {
			continue
		}
		below, err := packagesBelow(source, name)
		if err != nil {
			return nil, err
		}
		packages = append(packages, below...)
	}
	return packages, nil
}
