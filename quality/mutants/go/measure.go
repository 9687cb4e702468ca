// This file runs one mutant, and compares it with the control.

package main

import (
	"context"
	"slices"

	"mutants/schemata"
)

// A result is everything that was seen of one mutant. The stages after a failure do not run.
type result struct {
	Mutant        schemata.Mutant
	KilledByTests bool
	// Reach is the greatest in any stage of the control.
	Reach        schemata.Reach
	Failure      string
	NewWarnings  []string
	ChangedCosts []string
	Inconclusive []string
	// RunsDiffer means that the mutant has changed an event of a random run.
	RunsDiffer bool

	// Processor time:
	TestSeconds     float64
	WavetankSeconds float64
}

// An outcome is the one row of the report in which a mutant counts.
type outcome string

const (
	failed       outcome = "failure"
	warned       outcome = "new warning"
	costChanged  outcome = "changed cost"
	undecided    outcome = "inconclusive"
	unnoticed    outcome = "survived: an effect that no check noticed"
	noEffect     outcome = "survived: reached without effect"
	neverReached outcome = "survived: never reached"
)

// outcomes is in the order of precedence.
var outcomes = []outcome{failed, warned, costChanged, undecided, unnoticed, noEffect, neverReached}

func (r result) outcome() outcome {
	switch {
	case r.Failure != "":
		return failed
	case len(r.NewWarnings) != 0:
		return warned
	case len(r.ChangedCosts) != 0:
		return costChanged
	case len(r.Inconclusive) != 0:
		return undecided
	case r.Reach == schemata.Changed:
		return unnoticed
	case r.Reach == schemata.Reached:
		return noEffect
	default:
		return neverReached
	}
}

func (c control) measure(ctx context.Context, b *build, mutant schemata.Mutant) (result, error) {
	r := result{Mutant: mutant}
	for _, tests := range c.Tests {
		killed, seconds, err := tests.kills(ctx, b, mutant.ID)
		if err != nil {
			return r, err
		}
		r.TestSeconds += seconds
		if killed {
			r.KilledByTests = true
			break
		}
	}

	for _, base := range c.Stages {
		reach := base.Reach[mutant.ID]
		r.Reach = max(r.Reach, reach)
		// Runs are deterministic, so without a changed value this stage would repeat the control.
		if reach != schemata.Changed {
			continue
		}
		limit := mutantSeconds(base.Original.Seconds)
		observed, err := observe(ctx, b, base.Stage, schemata.Selecting(mutant.ID), limit)
		if err != nil {
			return r, err
		}
		c.compare(&r, base, observed)
		if r.Failure != "" {
			break
		}
	}
	return r, nil
}

// compare adds to a result how a stage differs from the control.
func (c control) compare(r *result, base baseline, observed observation) {
	r.WavetankSeconds += observed.Seconds
	for _, w := range observed.Warnings {
		if !c.hasWarning(w) && !slices.Contains(r.NewWarnings, w.String()) {
			r.NewWarnings = append(r.NewWarnings, w.String())
		}
	}
	switch observed.Verdict {
	case fail:
		r.Failure = observed.Cause
	case inconclusive:
		// Its figures are incomplete, so they are not compared.
		r.Inconclusive = append(r.Inconclusive, base.Stage.Name+": "+observed.Cause)
	case pass:
		r.ChangedCosts = append(r.ChangedCosts, base.Original.Costs.changesTo(observed.Costs)...)
		r.RunsDiffer = r.RunsDiffer || observed.Hash != base.Original.Hash
	}
}

// hasWarning reports whether the original code gets this warning too. A harmless mutant may shift
// the random runs, so there any warning of the control about the same rule counts.
func (c control) hasWarning(w warning) bool {
	isSame := func(original warning) bool {
		return original.Rule == w.Rule && (w.Question == "" || original.Question == w.Question)
	}
	return slices.ContainsFunc(c.Stages, func(base baseline) bool {
		return slices.ContainsFunc(base.Original.Warnings, isSame)
	})
}
