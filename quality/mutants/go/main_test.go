// These tests measure the library in testdata, with a stand-in for wavetank.

package main

import (
	"fmt"
	"io"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// standIn notes each call, and lets the adapter print wavetank's output.
const standIn = `#!/bin/sh
echo "${MUTANT:-control}:$1" >> "$CALLS"
exec $2 "$1"
`

type fixture struct {
	options
	t         *testing.T
	callsFile string
}

func newFixture(t *testing.T) *fixture {
	folder := t.TempDir()
	f := &fixture{t: t, callsFile: filepath.Join(folder, "calls")}
	f.options = options{
		planFile:   "testdata/plan.json",
		wavetank:   filepath.Join(folder, "stand-in"),
		folder:     filepath.Join(folder, "out"),
		sampleSize: 100,
		seeds:      40,
	}
	f.setWavetank(standIn)
	t.Setenv("CALLS", f.callsFile)
	return f
}

func (f *fixture) setWavetank(script string) {
	must(f.t, os.WriteFile(f.wavetank, []byte(script), 0o755))
}

// measure returns the report, and the calls of wavetank.
func (f *fixture) measure() (report, calls string) {
	must(f.t, os.WriteFile(f.callsFile, nil, 0o644))
	var output strings.Builder
	must(f.t, run(f.t.Context(), f.options, &output, io.Discard))
	return output.String(), read(f.t, f.callsFile)
}

func (f *fixture) expectError(text string) {
	f.t.Helper()
	err := run(f.t.Context(), f.options, io.Discard, io.Discard)
	if err == nil || !strings.Contains(err.Error(), text) {
		f.t.Errorf("the error is %v, which lacks %q", err, text)
	}
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func read(t *testing.T, file string) string {
	text, err := os.ReadFile(file)
	must(t, err)
	return string(text)
}

func TestEachMutantGetsItsOutcomeWithTheFewestRuns(t *testing.T) {
	f := newFixture(t)
	moduleBefore := read(t, "testdata/adapter/go.mod")
	report, calls := f.measure()

	varying := regexp.MustCompile(`(?m)^(Mutants of|Processor time) .*\n\n`)
	if got := varying.ReplaceAllString(report, ""); got != read(t, "testdata/report.md") {
		t.Errorf("the report is:\n%s", got)
	}
	// The third fails in the seeds, the seventh survives, and the last two never change a value.
	for id, want := range map[int]int{1: 1, 2: 1, 3: 3, 7: 4, 8: 0, 9: 0} {
		if got := strings.Count(calls, fmt.Sprint(id, ":")); got != want {
			t.Errorf("mutant %d ran %d stages instead of %d", id, got, want)
		}
	}
	if read(t, "testdata/adapter/go.mod") != moduleBefore {
		t.Error("the adapter's go.mod has changed")
	}
}

func TestAMeasurementResumesUnlessAnInputHasChanged(t *testing.T) {
	f := newFixture(t)
	f.only = []int{1}
	f.measure()

	f.only = []int{1, 2}
	report, calls := f.measure()
	if calls != "2:exam\n" || !strings.Contains(report, "the adapter does not start") {
		t.Errorf("the resumed measurement ran %q, and reported:\n%s", calls, report)
	}

	f.setWavetank(standIn + "# another version\n")
	if _, calls := f.measure(); !strings.Contains(calls, "control:") || !strings.Contains(calls, "1:") {
		t.Errorf("with another wavetank, the measurement only ran %q", calls)
	}
}

func TestAnInvalidControlStopsTheMeasurement(t *testing.T) {
	f := newFixture(t)
	f.setWavetank("#!/bin/sh\nexit 1\n")
	f.expectError("the unmutated library does not pass the questions")

	f.setWavetank("#!/bin/sh\nexit 0\n")
	f.expectError("the questions reach no mutant")

	f.setWavetank(standIn)
	t.Setenv("IS_RANDOM", "1")
	f.expectError("does not repeat its runs")
}

func TestAFolderInUseIsRefused(t *testing.T) {
	f := newFixture(t)
	running := &build{folder: f.folder}
	must(t, running.claimFolder())
	defer running.unlock()
	f.expectError("another measurement is using")

	f.folder = filepath.Dir(f.wavetank)
	f.expectError("has other files")
}

func TestThePlansAreValid(t *testing.T) {
	files, err := filepath.Glob("*.json")
	if err != nil || len(files) == 0 {
		t.Fatal("there are no plans", err)
	}
	for _, file := range files {
		p, err := readPlan(file)
		must(t, err)
		if !strings.Contains(read(t, filepath.Join(p.Adapter, "go.mod")), p.Library+" v") {
			t.Errorf("the adapter of %s does not require %s", file, p.Library)
		}
	}
}
