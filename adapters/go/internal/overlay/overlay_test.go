package overlay

import (
	"go/build"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
)

func TestCheck(t *testing.T) {
	tests := []struct{ version, root, want string }{
		{runtime.Version(), build.Default.GOROOT, ""},
		{runtime.Version() + " X:nodwarf5", build.Default.GOROOT, ""},
		{runtime.Version() + "-X:nodwarf5", build.Default.GOROOT, ""},
		{"go1.26.3", t.TempDir(), "0 times, expected 1"},
		{"go1.24.9", "/usr/local/go", "go1.24.9 is not supported"},
		{"go1.28rc1", "/usr/local/go", "go1.28rc1 is not supported"},
		{"go1.26.3", "/mod/golang.org/toolchain", "refuses to overlay"},
	}
	for _, test := range tests {
		err := Toolchain{test.version, test.root, "/mod"}.Check()
		if (err == nil) != (test.want == "") || err != nil && !strings.Contains(err.Error(), test.want) {
			t.Errorf("%s in %s: got %v, want %q", test.version, test.root, err, test.want)
		}
	}
}

func TestPatchMustFindExactlyItsPlaces(t *testing.T) {
	source := t.TempDir()
	path := filepath.Join(source, "a.go")
	if err := os.WriteFile(path, []byte("f() f()"), 0o666); err != nil {
		t.Fatal(err)
	}
	texts := map[string]string{}
	if err := (patch{"*.go", 2, "f()", "$0;"}).apply(source, texts); err != nil || texts[path] != "f(); f();" {
		t.Errorf("got %q and error %v", texts[path], err)
	}
	for _, p := range []patch{{"*.go", 1, "g()", ""}, {"*.go", 1, "f()", ""}, {"*.go", 3, "f()", ""}} {
		if err := p.apply(source, map[string]string{}); err == nil {
			t.Errorf("%v was accepted", p)
		}
	}
}
