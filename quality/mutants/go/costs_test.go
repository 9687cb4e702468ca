package main

import (
	"slices"
	"testing"
)

func TestOnlyLargeChangesOfCostsCount(t *testing.T) {
	original := costs{"a quarter": 4, "more": 4, "less": 4, "last digit": 0.2, "from zero": 0, "lost": 1}
	mutant := costs{"a quarter": 5, "more": 5.1, "less": 2.9, "last digit": 0.3, "from zero": 1}
	want := []string{"from zero: 0 → 1", "less: 4 → 2.9", "lost: 1 → no value", "more: 4 → 5.1"}
	if got := original.changesTo(mutant); !slices.Equal(got, want) {
		t.Errorf("the changes are %q", got)
	}
}
