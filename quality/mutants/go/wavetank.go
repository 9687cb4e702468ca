// This file runs one command of wavetank, and reads its JSON lines and its exit code.

package main

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"strings"
)

// wavetank's exit codes.
const (
	exitPassed       = 0
	exitViolation    = 1
	exitInvalidInput = 2
	exitInconclusive = 3
)

// answerLimit detects an endless loop sooner than the default. Waiting for a processor does not count.
const answerLimit = "WAVETANK_ANSWER_SECONDS=2"

// A stage is one command of wavetank.
type stage struct {
	Name      string
	Arguments []string
}

type verdict string

const (
	pass         verdict = "pass"
	fail         verdict = "fail"
	inconclusive verdict = "inconclusive"
)

// An observation is what a stage has reported.
type observation struct {
	Verdict verdict
	// Cause explains any verdict other than pass.
	Cause    string
	Warnings []warning
	Costs    costs
	// Hash covers all events of the random runs.
	Hash    string
	Seconds float64

	// hasViolation is set by a failure that stands even if the time limit was exceeded.
	hasViolation    bool
	passedQuestions []question
	messages        string
}

type question struct{ name, chapter string }

type warning struct {
	Rule string
	// Question is empty for a random run or a workload.
	Question string
}

func (w warning) String() string {
	if w.Question == "" {
		return w.Rule
	}
	return w.Rule + " in " + w.Question
}

// An outputLine has the fields that are needed from any line of exam, explore or costs.
type outputLine struct {
	Verdict   verdict
	Violation *violation
	Warnings  []warning

	// A question:
	Question string
	Chapter  string
	Result   string

	// A random run that has not passed. wavetank prints no line for a known failure.
	SeedText string `json:"seed_text"`

	// The summary of the random runs. The line of a single run has a hash too.
	Hash string

	Workloads []workload
}

type violation struct{ Check string }

// observe runs a stage until its first failure.
func observe(ctx context.Context, b *build, s stage, environment []string, seconds int) (observation, error) {
	command := append([]string{b.path(wavetankFile)}, s.Arguments...)
	wavetank := process{
		folder:      b.folder,
		command:     append(command, "--json", "--threads", "1"),
		environment: append(environment, answerLimit),
		seconds:     seconds,
	}
	var o observation
	var invalid error
	exit, err := wavetank.run(ctx, func(text []byte) bool {
		var line outputLine
		if err := json.Unmarshal(text, &line); err != nil {
			invalid = fmt.Errorf("cannot read the output of wavetank %s: %w", s.Arguments[0], err)
			return false
		}
		o.add(line)
		// explore has no option to stop at the first failure.
		return o.Verdict != fail
	})
	if err := cmp.Or(err, invalid); err != nil {
		return o, err
	}
	o.conclude(exit)
	return o, nil
}

func (o *observation) add(line outputLine) {
	o.Warnings = append(o.Warnings, line.Warnings...)
	switch {
	case line.Question != "":
		o.addQuestion(line)
	case line.SeedText != "":
		if line.Verdict == fail {
			o.Verdict = fail
			o.Cause = line.Violation.in("seed " + line.SeedText)
			o.hasViolation = line.Violation.isOfRunningAdapter()
		}
	case line.Workloads != nil:
		o.addWorkloads(line.Workloads)
	default:
		o.Hash = line.Hash
	}
}

func (o *observation) addQuestion(line outputLine) {
	// The verdict of a known failure is also "fail", but its result is "known".
	isKnown := line.Result == "known"
	if line.Verdict == fail && !isKnown {
		o.Cause = cmp.Or(o.Cause, line.Violation.in(line.Question))
		o.hasViolation = o.hasViolation || line.Violation.isOfRunningAdapter()
	}
	if line.Verdict == pass {
		o.passedQuestions = append(o.passedQuestions, question{line.Question, line.Chapter})
	}
}

func (o *observation) addWorkloads(workloads []workload) {
	o.Costs = costsOf(workloads)
	for _, w := range workloads {
		if w.Failed != nil {
			o.Cause = cmp.Or(o.Cause, w.Failed.in(w.Workload))
		}
	}
}

// isOfRunningAdapter reports whether a limit that kills the adapter cannot have caused the violation.
func (v *violation) isOfRunningAdapter() bool {
	return v != nil && v.Check != "Panic"
}

func (v *violation) in(place string) string {
	if v == nil {
		return place
	}
	return v.Check + " in " + place
}

func (o *observation) conclude(e exit) {
	o.Seconds = e.seconds
	o.messages = strings.TrimSpace(e.messages)
	switch {
	case e.hasTimeout && !o.hasViolation:
		// If our limit has killed the adapter, wavetank reports a crash that is not the mutant's.
		o.Verdict, o.Cause = inconclusive, "the processor time limit"
	case o.Verdict == fail:
		// It was stopped at a failed run, so it has no exit code.
	case e.code == exitPassed:
		o.Verdict = pass
	case e.code == exitViolation:
		o.Verdict, o.Cause = fail, cmp.Or(o.Cause, "a missing feature, or the rate of a known failure")
	case e.code == exitInvalidInput:
		// The control has passed with the same arguments, so only the adapter can be invalid.
		o.Verdict, o.Cause = fail, "the adapter does not start"
	case e.code == exitInconclusive:
		o.Verdict, o.Cause = inconclusive, "no verdict"
	default:
		o.Verdict, o.Cause = inconclusive, fmt.Sprint("wavetank ended with code ", e.code)
	}
}
