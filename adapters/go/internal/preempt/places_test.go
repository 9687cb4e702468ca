//go:build wavetank

package preempt

import (
	"encoding/json"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// closureName matches the name of a closure, which depends on the compiler.
var closureName = regexp.MustCompile(`\S*\.func\d+`)

// The places depend on the names of packages, so this test needs a module of its own.
func TestPlaces(t *testing.T) {
	program := filepath.Join(t.TempDir(), "app")
	build := exec.Command("../../../../wavetank-go", "build", "-o", program, ".")
	build.Dir = "testdata/app"
	if output, err := build.CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	tests := map[string]string{
		"go":                       "Work#1",
		"WaitGroup.Go":             "Work#1",
		"errgroup":                 "Work#1",
		"AfterFunc":                "Work#1",
		"context.AfterFunc":        "Work#1",
		"worker pool":              "Work#1",
		"inlined closure":          "closure#1",
		"go in the adapter":        "Work#1",
		"errgroup in the adapter":  "Work#1",
		"no goroutine":             "",
		"goroutine of the adapter": "",

		"RLock":               "operate#1",
		"RLocker":             "operate#1",
		"wrapped mutex":       "operate#1",
		"Cond":                "operate#1 operate#2",
		"select":              "operate#1",
		"select with default": "operate/trySend#try1 operate#1",
		"close":               "operate#close1",
		"reflect.Send":        "operate#1",
		"reflect.TrySend":     "operate#try1",
		"reflect.Select":      "operate#1",
		"reflect.Close":       "operate#close1",
		"logger":              "",
		"lock within reflect": "",
		"TryLock alone":       "",
		"timer":               "",

		"Once":                       "operate#1 operate#once1",
		"TryLock":                    "operate#1 operate#try1",
		"RWMutex.TryLock":            "operate#1 operate#try1",
		"TryRLock":                   "operate#1 operate#try1",
		"Unlock of an inner TryLock": "operate#1",
		"failed TryLock":             "operate#1 operate#2",
	}
	for name, want := range tests {
		run := exec.Command(program, name)
		run.Stdin = strings.NewReader(`{"server":1,"start":{"id":1,"voters":[1]}}` + "\n")
		answer, err := run.Output()
		var news News
		if err != nil || json.Unmarshal(answer, &news) != nil {
			t.Fatalf("%s: error %v, and the answer %s", name, err, answer)
		}
		if got := closureName.ReplaceAllString(strings.Join(news.Places, " "), "closure"); got != want {
			t.Errorf("%s: got the places %q, want %q", name, got, want)
		}
	}
}
