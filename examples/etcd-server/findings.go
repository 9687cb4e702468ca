//go:build wavetank

package main

// Many operations need no check of their own. They report a wrong response themselves, or record what they
// have seen of something that must be the same for all clients.

import (
	"context"
	"encoding/json"
	"fmt"

	"wavetank/service"
)

type finding struct {
	Problem, Subject, At, Seen string `json:",omitempty"`
}

// expect fails the run unless the condition holds.
func expect(ctx context.Context, holds bool, format string, details ...any) {
	if !holds {
		service.Record(ctx, finding{Problem: fmt.Sprintf(format, details...)})
	}
}

// observe fails the run if any call sees something else of this subject at the same point, such as a revision.
func observe(ctx context.Context, subject, at string, seen any) {
	service.Record(ctx, finding{Subject: subject, At: at, Seen: fmt.Sprint(seen)})
}

func checkFindings(history []service.Call) error {
	type witness struct {
		call service.Call
		seen string
	}
	witnesses := map[[2]string]witness{}
	for _, call := range history {
		for _, record := range call.Records {
			var f finding
			if json.Unmarshal(record.Value, &f) != nil || f == (finding{}) {
				continue // The record is for another check.
			}
			if f.Problem != "" {
				return fmt.Errorf("%s, in %v", f.Problem, call)
			}
			point := [2]string{f.Subject, f.At}
			if other, ok := witnesses[point]; ok && other.seen != f.Seen {
				return fmt.Errorf("clients see different %s: at %s, %v sees %s, and %v sees %s",
					f.Subject, f.At, other.call, other.seen, call, f.Seen)
			}
			witnesses[point] = witness{call, f.Seen}
		}
	}
	return nil
}
