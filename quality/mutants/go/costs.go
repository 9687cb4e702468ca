// This file compares two cost profiles. See docs/costs.md.

package main

import (
	"fmt"
	"maps"
	"math"
	"slices"
)

// A workload is an element of the output of `wavetank costs`.
type workload struct {
	Workload string
	Figures  []struct {
		Name  string
		Value *float64
	}
	Failed *violation
}

// costs maps a workload and figure to its value. A figure without a value is left out.
type costs map[string]float64

func costsOf(workloads []workload) costs {
	c := costs{}
	for _, w := range workloads {
		for _, figure := range w.Figures {
			if figure.Value != nil {
				c[w.Workload+", "+figure.Name] = *figure.Value
			}
		}
	}
	return c
}

// changesTo describes the figures that differ in a mutant's profile.
func (c costs) changesTo(mutant costs) []string {
	var changes []string
	for _, name := range slices.Sorted(maps.Keys(c)) {
		value, hasValue := mutant[name]
		if !hasValue {
			changes = append(changes, fmt.Sprintf("%s: %v → no value", name, c[name]))
		} else if hasChanged(c[name], value) {
			changes = append(changes, fmt.Sprintf("%s: %v → %v", name, c[name], value))
		}
	}
	return changes
}

// hasChanged has the threshold of `wavetank diff`: more than a quarter, and more than the last digit.
func hasChanged(before, after float64) bool {
	tenths := func(value float64) float64 { return math.Round(10 * value) }
	difference := math.Abs(tenths(after) - tenths(before))
	return 1 < difference && tenths(before) < 4*difference
}
