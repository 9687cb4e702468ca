package solution

import (
	"io/fs"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/fstest"
)

var student = fstest.MapFS{
	"src/go.mod": {Data: []byte("module 6.824\n\ngo 1.15\n\nrequire example.com/checker v1.0.0\n")},
	"src/raft/raft.go": {Data: []byte(`package raft
import ("encoding/gob"; "6.824/labrpc"; "6.824/notes")
func Make(peers []*labrpc.ClientEnd, p *Persister) { config := larger(1); for config > 0 { } }`)},
	"src/raft/config.go": {Data: []byte(`package raft
import "testing"
import "math"
type config struct { t *testing.T }
func (c *config) apply() { c.raft.CondInstallSnapshot() }
func larger(n int) int { return math.MaxInt }`)},
	"src/raft/persister.go": {Data: []byte("package raft\ntype Persister struct{}\nfunc (p *Persister) Save() {}")},
	"src/notes/notes.go":    {Data: []byte("package notes")},
}

func TestCopy(t *testing.T) {
	from, to := t.TempDir(), t.TempDir()
	if err := os.CopyFS(from, student); err != nil {
		t.Fatal(err)
	}
	args, err := Copy(from, to, "../..")
	if err != nil {
		t.Fatal(err)
	}
	if !slices.Contains(args, "-gcflags=solution/...=-lang=go1.21") {
		t.Errorf("the arguments %v do not keep the old meaning of loops", args)
	}
	tests := []struct{ file, has, lacks string }{
		{"0/raft/raft.go", `("wavetank/lab/gob"; "wavetank/lab/labrpc"; "solution/1/notes"`, "6.824"},
		{"0/raft/raft.go", "for config > 0 { wavetankbusy.Round();", "encoding/gob"},
		{"0/raft/config.go", "import \"math\"\n\n\nfunc larger", "testing"},
		{"0/raft/persister.go", "//line " + filepath.Join(from, "src/raft/persister.go"), "Persister"},
		{"0/raft/wavetank_persister.go", "package raft", "package tester"},
		{"main.go", "CondInstallSnapshot: true", "false"},
		{"go.mod", "module solution", "checker"},
	}
	for _, test := range tests {
		data, err := os.ReadFile(filepath.Join(to, test.file))
		if text := string(data); err != nil || !strings.Contains(text, test.has) || strings.Contains(text, test.lacks) {
			t.Errorf("%s should have %q and lack %q. Error %v, text:\n%s", test.file, test.has, test.lacks, err, text)
		}
	}
}

func TestCopyKeepsWhatAdditionsNeed(t *testing.T) {
	const persister = `
type Persister struct{}
func (ps *Persister) Outer() { ps.inner() }
func (ps *Persister) inner() { ps.Save(nil, nil) }
func (ps *Persister) Save(state, snapshot []byte) {}`
	from, to := t.TempDir(), t.TempDir()
	err := os.CopyFS(from, fstest.MapFS{
		"go.mod": {Data: []byte("module 6.5840")},
		"raft/raft.go": {Data: []byte(`package raft
import "6.5840/tester1"
func Make(peers []*labrpc.ClientEnd) { tester.Debug(tester.COLOR_MINE); tester.Copy(); p.Outer() }`)},
		"raft/persister.go":    {Data: []byte("package raft" + persister)},
		"tester1/persister.go": {Data: []byte("package tester" + persister)},
		"tester1/util.go": {Data: []byte(`package tester
import ("log"; "math/rand/v2")
const (COLOR_INFO = "a"; COLOR_MINE = "b")
var l *log.Logger
var limit int
var unused int
func init() { l = log.Default() }
func init() { setUp() }
func init() { unused = 1 }
func setUp() { limit = 5 }
func Copy() {}
func Debug(string) { l.Print(rand.N(limit)) }`)},
	})
	if err != nil {
		t.Fatal(err)
	}
	if _, err := Copy(from, to, "../.."); err != nil {
		t.Fatal(err)
	}
	tests := []struct{ file, has, lacks string }{
		{"tester/util.go", "func init() { l = log.Default() }", "unused"},
		{"tester/util.go", "func init() { setUp() }", "unused"},
		{"tester/util.go", `"math/rand/v2"`, "unused"},
		{"tester/util.go", "func Copy()", "unused"},
		{"tester/util.go", `COLOR_MINE = "b"`, "COLOR_INFO"},
		{"tester/persister.go", "inner() { defer ps.watch()();", "Save(state"},
		{"0/raft/persister.go", "inner() { defer ps.watch()();", "Save(state"},
	}
	for _, test := range tests {
		data, err := os.ReadFile(filepath.Join(to, test.file))
		if text := string(data); err != nil || !strings.Contains(text, test.has) || strings.Contains(text, test.lacks) {
			t.Errorf("%s should have %q and lack %q. Error %v, text:\n%s", test.file, test.has, test.lacks, err, text)
		}
	}
}

func TestFindIgnoresFilesOfEditors(t *testing.T) {
	root := filepath.Join(t.TempDir(), ".hidden")
	files := maps.Clone(student)
	files[".history/src/raft/raft_1.go"] = student["src/raft/raft.go"]
	files["src/raft/.#raft.go"] = &fstest.MapFile{Mode: fs.ModeSymlink, Data: []byte("nowhere")}
	files["src/folder.go/notes"] = &fstest.MapFile{}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	if got, err := find(root); got != filepath.Join(root, "src/raft") {
		t.Errorf("got %q and error %v", got, err)
	}
}

func TestFindAcceptsAnyFormOfMake(t *testing.T) {
	for _, declaration := range []string{
		"func Make (peers [] *labrpc.ClientEnd, me int)",
		"func Make( // the ends\n\tpeers []*rpc.ClientEnd, options ...func(*Raft))",
	} {
		root := t.TempDir()
		if err := os.WriteFile(filepath.Join(root, "raft.go"), []byte(declaration), 0o666); err != nil {
			t.Fatal(err)
		}
		if _, err := find(root); err != nil {
			t.Errorf("%s: %v", declaration, err)
		}
	}
}

func TestLaterLabs(t *testing.T) {
	root := t.TempDir()
	files := maps.Clone(student)
	for _, folder := range []string{"src/kvraft1/rsm", "src/shardkv1/shardctrler", "src/kvsrv1", ".old/kvraft"} {
		files[folder+"/server.go"] = &fstest.MapFile{}
	}
	if err := os.CopyFS(root, files); err != nil {
		t.Fatal(err)
	}
	if got := LaterLabs(root); !slices.Equal(got, []string{"kvraft1", "shardkv1"}) {
		t.Errorf("in the checkout: got %v", got)
	}
	if got := LaterLabs(filepath.Join(root, "src/raft")); got != nil {
		t.Errorf("in the folder of the Raft: got %v", got)
	}
}

func TestCopyWithoutSolution(t *testing.T) {
	if _, err := Copy(t.TempDir(), t.TempDir(), "../.."); err == nil || !strings.Contains(err.Error(), "Pass the folder") {
		t.Errorf("got %v", err)
	}
}
