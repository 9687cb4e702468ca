package schemata

import (
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
)

const program = `package main

var calls int

func count() { calls++ }

func skipped() { calls++ }

func f(a, b int) (n int) {
	if a > 100 {
		panic("an assertion")
	}
	if a < b && b != 7 {
		return min(a+1, 9)
	}
	n = b
	count()
	return n
}

// The copy is equal to the original, and to delete it still has an effect.
func difference(original []int) int {
	own := original
	own = append([]int(nil), own...)
	own[0]++
	return own[0] - original[0]
}

func main() {
	println(f(1, 2), f(2, 2), f(1, 7), f(5, 3), calls, difference([]int{1}))
}
`

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

func TestEveryMutantRunsAndDiffers(t *testing.T) {
	in, out := t.TempDir(), t.TempDir()
	must(t, writeTree(in, map[string][]byte{
		"go.mod":  []byte("module example\n\ngo 1.21\n"),
		"main.go": []byte(program),
	}))
	mutated, err := Write(in, out, []string{"."}, Skips{
		Functions: regexp.MustCompile("^skipped$"),
		Calls:     regexp.MustCompile("^println$"),
		Asserts:   regexp.MustCompile("^panic$"),
	})
	must(t, err)
	if output, err := exec.Command("go", "-C", out, "build").CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, output)
	}
	play := func(environment []string) string {
		command := exec.Command(filepath.Join(out, "example"))
		command.Env = environment
		output, err := command.CombinedOutput()
		must(t, err)
		return string(output)
	}

	log := filepath.Join(out, "log")
	original := play(Original(log))
	if original != "2 2 7 3 3 1\n" {
		t.Errorf("the original prints %q", original)
	}
	reach, err := ReadLog(log)
	must(t, err)
	var operators []string
	for _, m := range mutated.Mutants {
		operators = append(operators, m.Operator)
		if output := play(Selecting(m.ID)); output == original || reach[m.ID] != Changed {
			t.Errorf("%v prints %q, and has the reach %d", m, output, reach[m.ID])
		}
	}
	slices.Sort(operators)
	want := "boundary delete-assignment delete-assignment delete-assignment delete-assignment delete-call " +
		"drop-one drop-return force-false force-true negate operand-true operand-true swap-min-max"
	if got := strings.Join(operators, " "); got != want {
		t.Errorf("the operators are %s", got)
	}
}

func TestASampleDependsOnItsSeedAndGrowsAtItsEnd(t *testing.T) {
	var c Copy
	for id := range 100 {
		c.Mutants = append(c.Mutants, Mutant{ID: id + 1})
	}
	if !slices.Equal(c.Sample(1, 5), c.Sample(1, 1000)[:5]) {
		t.Error("a larger sample starts with other mutants")
	}
	if slices.Equal(c.Sample(1, 5), c.Sample(2, 5)) {
		t.Error("two seeds give the same sample")
	}
}
