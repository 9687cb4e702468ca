// This file runs the original code. It must pass, and it shows which mutants each stage can notice.

package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"os"
	"strconv"
	"strings"

	"mutants/schemata"
)

const (
	logFile = "reach.log"
	// questionsPerChapter sizes the first stage, which spares most killed mutants the whole exam.
	questionsPerChapter = 3
	// repeatedSeeds is the number of runs that are checked for determinism.
	repeatedSeeds = 3
)

type control struct {
	Tests []testBaseline
	// Stages is in the order in which a mutant runs them.
	Stages []baseline
}

// A baseline is what a stage did with the original code.
type baseline struct {
	Stage    stage
	Original observation
	Reach    map[int]schemata.Reach
}

type controlRunner struct {
	*build
	progress io.Writer
}

func runControl(ctx context.Context, b *build, seeds int, progress io.Writer) (control, error) {
	runner := controlRunner{b, progress}
	var c control
	for _, binary := range b.tests {
		tests, err := runner.runTests(ctx, binary)
		if err != nil {
			return c, err
		}
		c.Tests = append(c.Tests, tests)
	}

	exam, err := runner.runStage(ctx, b.search("questions", "exam", "--until", "0"))
	if err != nil {
		return c, err
	}
	if len(exam.Reach) == 0 {
		return c, errors.New("the questions reach no mutant: check that the adapter uses the plan's library and files")
	}
	first, err := runner.runStage(ctx, b.firstQuestions(exam.Original.passedQuestions))
	if err != nil {
		return c, err
	}
	random, err := runner.runStage(ctx, b.randomRuns("seeds", seeds))
	if err != nil {
		return c, err
	}
	profile, err := runner.runStage(ctx, b.costProfile())
	if err != nil {
		return c, err
	}
	c.Stages = []baseline{first, exam, random, profile}
	return c, runner.checkDeterminism(ctx, min(seeds, repeatedSeeds))
}

// search returns a stage that excuses the adapter's known failures.
func (b *build) search(name, subcommand string, options ...string) stage {
	arguments := []string{subcommand, "./" + adapterFile, "--shrink", "0"}
	if b.hasKnown {
		arguments = append(arguments, "--known", knownFile)
	}
	return stage{name, append(arguments, options...)}
}

func (b *build) firstQuestions(passed []question) stage {
	var options []string
	chosen := map[string]int{}
	for _, q := range passed {
		if chosen[q.chapter] < questionsPerChapter {
			chosen[q.chapter]++
			options = append(options, "--only", q.name)
		}
	}
	return b.search("first questions", "exam", options...)
}

func (b *build) randomRuns(name string, seeds int) stage {
	return b.search(name, "explore", "--seeds", strconv.Itoa(seeds))
}

func (b *build) costProfile() stage {
	implementation := strings.TrimSpace("./" + adapterFile + " " + b.plan.CostFlags)
	return stage{"costs", []string{"costs", implementation}}
}

func (r controlRunner) runTests(ctx context.Context, binary testBinary) (testBaseline, error) {
	fmt.Fprintln(r.progress, "control: the library's tests in", binary.Package)
	environment, err := r.newLog()
	if err != nil {
		return testBaseline{}, err
	}
	run, err := binary.run(ctx, r.build, environment, controlSeconds)
	if err != nil {
		return testBaseline{}, err
	}
	if run.code != 0 {
		const message = "the unmutated library fails its own tests in %s:\n%s%s"
		return testBaseline{}, fmt.Errorf(message, binary.Package, run.output, run.messages)
	}
	reach, err := schemata.ReadLog(r.path(logFile))
	return testBaseline{testBinary: binary, Reach: reach, Seconds: run.wallSeconds}, err
}

func (r controlRunner) runStage(ctx context.Context, s stage) (baseline, error) {
	fmt.Fprintln(r.progress, "control:", s.Name)
	environment, err := r.newLog()
	if err != nil {
		return baseline{}, err
	}
	original, err := observe(ctx, r.build, s, environment, controlSeconds)
	if err != nil {
		return baseline{}, err
	}
	if original.Verdict != pass {
		const message = "the unmutated library does not pass the %s (%s: %s). To see why, run in %s:\n  ./%s %s\n%s"
		return baseline{}, fmt.Errorf(message, s.Name, original.Verdict, original.Cause, r.folder,
			wavetankFile, shellWords(s.Arguments), original.messages)
	}
	reach, err := schemata.ReadLog(r.path(logFile))
	return baseline{Stage: s, Original: original, Reach: reach}, err
}

// checkDeterminism tests what allows stages to be skipped: a run without the log equals one with it.
func (r controlRunner) checkDeterminism(ctx context.Context, seeds int) error {
	s := r.randomRuns("repeated seeds", seeds)
	fmt.Fprintln(r.progress, "control:", s.Name)
	var hashes []string
	for _, log := range []string{r.path(logFile), ""} {
		o, err := observe(ctx, r.build, s, schemata.Original(log), controlSeconds)
		if err != nil {
			return err
		}
		hashes = append(hashes, o.Hash)
	}
	if hashes[0] == "" || hashes[0] != hashes[1] {
		return fmt.Errorf("the unmutated library does not repeat its runs: their hashes are %q", hashes)
	}
	return nil
}

// newLog removes the log of the previous run, and returns the environment that writes a new one.
func (r controlRunner) newLog() ([]string, error) {
	return schemata.Original(r.path(logFile)), os.RemoveAll(r.path(logFile))
}

func shellWords(arguments []string) string {
	var words []string
	for _, argument := range arguments {
		if strings.Contains(argument, " ") {
			argument = "'" + argument + "'"
		}
		words = append(words, argument)
	}
	return strings.Join(words, " ")
}
