//go:build wavetank

package facts

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"wavetank/internal/factsink"
)

func linesOf(report func()) (lines []string) {
	factsink.Send = func(line []byte) { lines = append(lines, string(line)) }
	defer func() { factsink.Send = nil }()
	report()
	return lines
}

func TestFactsAreLinesOfJSON(t *testing.T) {
	got := linesOf(func() {
		g := Group("g")
		g.Started(Start{ID: ID(7), Term: 2, Entries: []Entry{{1, 1, 0}, {2, 2, math.MaxUint64}}, InMemory: true})
		g.Arrived("8", Promise{Term: 2, Holds: 10})
		g.Members(Members{Voters: []string{"7", "8"}, Learners: []string{"9"}})
	})
	want := []string{
		`{"group":"g","fact":"started","id":"7","term":2,"vote":"","snapshot":{"index":0,"term":0},"in_memory":true,` +
			`"entries":[{"index":1,"term":1,"digest":0},{"index":2,"term":2,"digest":18446744073709551615}]}`,
		`{"group":"g","fact":"arrived","from":"8","promise":{"term":2,"vote":"","holds":10}}`,
		`{"group":"g","fact":"members","voters":["7","8"],"outgoing":[],"learners":["9"]}`,
	}
	if !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestAnyNameStaysText(t *testing.T) {
	for name, want := range map[Group]string{"a\"\\\n}": "a\"\\\n}", "größe": "größe", "\xff\xfe": "ÿþ"} {
		var fact struct{ Group string }
		if err := json.Unmarshal([]byte(linesOf(name.Deleted)[0]), &fact); err != nil || fact.Group != want {
			t.Errorf("%q became %q: %v", name, fact.Group, err)
		}
	}
}
