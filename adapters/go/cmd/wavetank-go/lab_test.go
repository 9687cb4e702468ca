package main

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"
)

func TestRemoveOld(t *testing.T) {
	tests := []struct {
		name   string
		apart  time.Duration
		remain int
	}{
		{"builds of today", time.Minute, 30},
		{"builds of a year", 10 * 24 * time.Hour, keptBuilds},
	}
	for _, test := range tests {
		labs, now := t.TempDir(), time.Now()
		for i := range 30 {
			build := filepath.Join(labs, fmt.Sprint(i))
			used := now.Add(-time.Duration(i) * test.apart)
			if os.Mkdir(build, 0o777) != nil || os.Chtimes(build, used, used) != nil {
				t.Fatal("cannot make", build)
			}
		}
		removeOld(labs, now)
		entries, _ := os.ReadDir(labs)
		if _, err := os.Stat(filepath.Join(labs, "0")); err != nil || len(entries) != test.remain {
			t.Errorf("%s: %d remain, and the last one has error %v", test.name, len(entries), err)
		}
	}
}
