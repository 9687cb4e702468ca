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
		"go":                       "Work+0",
		"WaitGroup.Go":             "Work+0",
		"errgroup":                 "Work+0",
		"AfterFunc":                "Work+0",
		"context.AfterFunc":        "Work+0",
		"worker pool":              "Work+0",
		"inlined closure":          "closure+0",
		"go in the adapter":        "Work+0",
		"errgroup in the adapter":  "Work+0",
		"wrapped loop":             "Run+2/Work+0",
		"loop of the adapter":      "",
		"no goroutine":             "",
		"goroutine of the adapter": "",

		"RLock":               "operate+6",
		"RLocker":             "operate+8",
		"wrapped mutex":       "operate+10",
		"Cond":                "operate+12 operate+15",
		"select":              "operate+17",
		"select with default": "operate+22/trySend+2 operate+24",
		"close":               "operate+26",
		"reflect.Send":        "operate+28",
		"reflect.TrySend":     "operate+30",
		"reflect.Select":      "operate+32",
		"reflect.Close":       "operate+34",
		"logger":              "",
		"lock within reflect": "",
		"TryLock alone":       "",
		"timer":               "",

		"Once":                       "operate+48 operate+49",
		"TryLock":                    "operate+51 operate+52",
		"RWMutex.TryLock":            "operate+55 operate+56",
		"TryRLock":                   "operate+59 operate+60",
		"Unlock of an inner TryLock": "operate+63",
		"failed TryLock":             "operate+68 operate+71",
		"Unlock by another":          "operate+73 operate+76",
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
