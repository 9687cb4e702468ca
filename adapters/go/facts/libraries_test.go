//go:build wavetank

package facts

import (
	"slices"
	"testing"
)

func TestOfLibrary(t *testing.T) {
	const warning = `{"group":"","fact":"unnamed_groups"}`
	byStore := func(_, store any) string { return store.(string) }
	tests := []struct {
		name                   string
		nameOfGroup            func(config, store any) string
		stores, checked, lines []string
	}{
		{"one unnamed group", nil, []string{"a"}, []string{""}, nil},
		{"two unnamed groups", nil, []string{"a", "b"}, []string{""}, []string{warning}},
		{"named groups and a restart", byStore, []string{"a", "b", "a"}, []string{"a", "b", "a"}, nil},
		{"an empty name", byStore, []string{"", "b"}, []string{"b"}, nil},
	}
	for _, test := range tests {
		NameGroups(test.nameOfGroup)
		var checked []string
		lines := linesOf(func() {
			for _, store := range test.stores {
				if group, isChecked := OfLibrary(nil, store); isChecked {
					checked = append(checked, string(group))
				}
			}
		})
		nameOfGroup, unnamedMembers = nil, 0
		if !slices.Equal(checked, test.checked) || !slices.Equal(lines, test.lines) {
			t.Errorf("%s: checks %q and reports %q, want %q and %q", test.name, checked, lines, test.checked, test.lines)
		}
	}
}
