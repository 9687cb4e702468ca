// This file writes the progress lines, and the report in Markdown.

package main

import (
	"cmp"
	"fmt"
	"slices"
	"strings"
)

const (
	maxCodeLength = 80
	maxFindings   = 3
)

func progressLine(r result) string {
	m := r.Mutant
	line := fmt.Sprintf("mutant %d, %s:%d, %s: %s", m.ID, m.File, m.Line, m.Operator, r.outcome())
	if details := details(r); details != "" {
		line += " (" + details + ")"
	}
	if r.KilledByTests {
		line += "; the library's tests kill it"
	}
	return fmt.Sprintf("%s; %.1f s", line, r.TestSeconds+r.WavetankSeconds)
}

func report(method string, hasTests bool, results []result) string {
	groups := map[outcome][]result{}
	var testSeconds, wavetankSeconds float64
	for _, r := range results {
		groups[r.outcome()] = append(groups[r.outcome()], r)
		testSeconds += r.TestSeconds
		wavetankSeconds += r.WavetankSeconds
	}
	times := fmt.Sprintf("Processor time without the control: %.0f s for wavetank", wavetankSeconds)
	if hasTests {
		times += fmt.Sprintf(", %.0f s for the library's tests", testSeconds)
	}
	sections := []string{method + "\n", totals(hasTests, groups, results), times + ".\n"}
	// The survivors need the most reading, so they come first.
	for _, o := range []outcome{neverReached, noEffect, unnoticed, undecided, costChanged, warned, failed} {
		if len(groups[o]) != 0 {
			heading := "## " + strings.ToUpper(string(o[:1])) + string(o[1:]) + "\n"
			sections = append(sections, heading, list(hasTests, groups[o]))
		}
	}
	return strings.Join(sections, "\n")
}

func totals(hasTests bool, groups map[outcome][]result, all []result) string {
	counts := func(name string, results []result) string {
		share := fmt.Sprintf("%d (%.0f %%)", len(results), 100*float64(len(results))/float64(len(all)))
		if !hasTests {
			return row(name, share)
		}
		killed := 0
		for _, r := range results {
			if r.KilledByTests {
				killed++
			}
		}
		return row(name, fmt.Sprint(killed), fmt.Sprint(len(results)-killed), share)
	}
	table := row("wavetank", "mutants") + "|---|--:|\n"
	if hasTests {
		table = row("wavetank", "the library's tests kill", "they miss", "mutants") + "|---|--:|--:|--:|\n"
	}
	for _, o := range outcomes {
		table += counts(string(o), groups[o])
	}
	noticed := slices.Concat(groups[failed], groups[warned], groups[costChanged])
	return table + counts("**noticed (the first three rows)**", noticed) + counts("**total**", all)
}

func list(hasTests bool, results []result) string {
	columns := []string{"mutant", "place", "function", "change", "wavetank"}
	if hasTests {
		columns = append(columns, "the library's tests")
	}
	table := row(columns...) + "|" + strings.Repeat("---|", len(columns)) + "\n"
	byNumber := func(a, b result) int { return cmp.Compare(a.Mutant.ID, b.Mutant.ID) }
	for _, r := range slices.SortedFunc(slices.Values(results), byNumber) {
		m := r.Mutant
		place := fmt.Sprintf("%s:%d", m.File, m.Line)
		cells := []string{fmt.Sprint(m.ID), place, m.Function, m.Operator + ": " + codeSpan(m.Code), details(r)}
		switch {
		case r.KilledByTests:
			cells = append(cells, "kill")
		case hasTests:
			cells = append(cells, "miss")
		}
		table += row(cells...)
	}
	return table
}

func details(r result) string {
	switch r.outcome() {
	case failed:
		return r.Failure
	case unnoticed:
		if r.RunsDiffer {
			return "the random runs differ"
		}
		return "the random runs are the same"
	}
	findings := slices.Concat(r.NewWarnings, r.ChangedCosts, r.Inconclusive)
	if more := len(findings) - maxFindings; 0 < more {
		findings = append(findings[:maxFindings], fmt.Sprint(more, " more"))
	}
	return strings.Join(findings, "; ")
}

// codeSpan shortens code to a part of one line.
func codeSpan(code string) string {
	line := []rune(strings.Join(strings.Fields(code), " "))
	if maxCodeLength < len(line) {
		line = append(line[:maxCodeLength], '…')
	}
	return "`" + strings.ReplaceAll(string(line), "`", "'") + "`"
}

func row(cells ...string) string {
	line := "|"
	for _, cell := range cells {
		line += " " + strings.ReplaceAll(cell, "|", `\|`) + " |"
	}
	return line + "\n"
}
