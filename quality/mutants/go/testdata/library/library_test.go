package library

import "testing"

func TestGet(t *testing.T) {
	if b := Get(); !b.IsTested || !b.Answers {
		t.Fatal(b)
	}
}
