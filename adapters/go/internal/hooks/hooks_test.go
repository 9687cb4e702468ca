package hooks

// The real libraries need a download, so .ci/test_hooks tests those.

import (
	"go/parser"
	"go/token"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// outline has only the declarations that the hooks for etcd's library look for.
var outline = map[string]string{
	"log.go": `package raft
type raftLog struct {
}
func (l *raftLog) append() {
}
func (l *raftLog) restore() {
}
func (l *raftLog) appliedTo() {
}`,
	"raft.go": `package raft
func newRaft() *raft {
}
func (r *raft) Step() {
}
func (r *raft) send() {
}
func (r *raft) switchToConfig() {
	cs := r.prs.ConfState()
}
func (r *raft) appendEntry() {
	r.prs.Progress[r.id].MaybeUpdate(li)
}
func (r *raft) advance(rd Ready) {
}`,
}

// hookOutline hooks the outline after this replacement.
func hookOutline(t *testing.T, old, new string) (map[string]string, error) {
	folder := t.TempDir()
	for name, text := range outline {
		if err := os.WriteFile(filepath.Join(folder, name), []byte(strings.ReplaceAll(text, old, new)), 0o666); err != nil {
			t.Fatal(err)
		}
	}
	return etcd.Files("example.test/raft", folder)
}

func TestHooksKeepLineNumbers(t *testing.T) {
	for _, lineEnd := range []string{"\n", "\r\n"} {
		files, err := hookOutline(t, "\n", lineEnd)
		if err != nil {
			t.Fatal(err)
		}
		for name, original := range outline {
			if got := files[name]; got == original || strings.Count(got, "\n") != strings.Count(original, "\n") {
				t.Errorf("with the line end %q, %s became:\n%s", lineEnd, name, got)
			}
		}
		for name, text := range files {
			if _, err := parser.ParseFile(token.NewFileSet(), name, text, 0); err != nil {
				t.Error(err)
			}
		}
		if !strings.Contains(files[addedFile], `"example.test/raft/raftpb"`) {
			t.Errorf("%s does not use the library's import path", addedFile)
		}
	}
}

func TestALibraryWithOtherLinesIsRefused(t *testing.T) {
	_, err := hookOutline(t, "send", "transmit")
	if err == nil || !strings.Contains(err.Error(), "raft.go differs from the supported versions") {
		t.Errorf("got the error %v", err)
	}
}

func TestALeaderMustPromiseItsEntriesInAKnownWay(t *testing.T) {
	const count = "r.prs.Progress[r.id].MaybeUpdate(li)"
	for _, test := range []struct {
		name, line      string
		fits, atAdvance bool
	}{
		{"it counts them directly", count, true, true},
		{"it sends itself a message", "_ = r." + ownMessages, true, false},
		{"it does something else", "r.count(li)", false, false},
	} {
		files, err := hookOutline(t, count, test.line)
		if atAdvance := strings.Contains(files["raft.go"], "advancing"); (err == nil) != test.fits || atAdvance != test.atAdvance {
			t.Errorf("%s: got the error %v, and a hook at Advance: %t", test.name, err, atAdvance)
		}
	}
}
