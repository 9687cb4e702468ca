package preempt

import (
	"fmt"
	"testing"
)

const draws = 1000

// chosen counts how often each folder gets the hold of a class.
func chosen(class Class, places ...*visited) map[string]int {
	counts := map[string]int{}
	for seed := range draws {
		g := &Goroutines{order: places, wanted: map[string]bool{}}
		g.HoldIn(class, uint64(seed))
		for _, place := range places {
			if g.wanted[place.name] || g.lottery.wins(place) {
				counts[place.folder]++
			}
		}
	}
	return counts
}

func TestClasses(t *testing.T) {
	places := []*visited{
		{name: "apply", folder: "store", visits: 50, isStorage: true},
		{name: "restore", folder: "snapshots", visits: 1, isStorage: true},
	}
	for i := range 99 {
		places = append(places, &visited{name: fmt.Sprint("send", i), folder: "transport", visits: 50})
	}
	if counts := chosen(Storage, places...); counts["store"] != draws {
		t.Errorf("Storage chose %v", counts)
	}
	if counts := chosen(Any, places...); counts["store"] < draws/3 || counts["transport"] < draws/3 {
		t.Errorf("Any does not treat packages equally: %v", counts)
	}
	if counts := chosen(Soon, places...); counts["snapshots"] < 4*counts["store"] || counts["store"] == 0 {
		t.Errorf("Soon does not prefer the rare place: %v", counts)
	}
	if counts := chosen(RareStorage, places[1], &visited{name: "dial", folder: "transport"}); len(counts) != 1 {
		t.Errorf("RareStorage chose %v", counts)
	}
	if counts := chosen(Rare, places...); len(counts) != 1 || counts["snapshots"] == 0 {
		t.Errorf("Rare chose %v", counts)
	}
}
