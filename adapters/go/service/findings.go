package service

// This file lets an operation judge what it has seen, without waiting for Check.

import (
	"context"
	"fmt"
	"strconv"
	"unicode/utf8"
)

// sendFinding is set by the driver. The JSON of a finding is that of a binary's client.
var sendFinding func(call uint64, finding any)

// Fail fails the run, and returns. The kind identifies the failure, so it should be the same in every
// run. The details are formatted as by [fmt.Sprintf].
func Fail(ctx context.Context, kind, format string, details ...any) {
	fields := map[string]string{"kind": kind, "details": fmt.Sprintf(format, details...)}
	sendFinding(callOf(ctx, "Fail"), map[string]any{"fail": fields})
}

// Agree fails the run if any call, on any server, states another value of this subject at the same
// index, such as a revision. Indexes and values are compared as [fmt.Sprint] prints them, so they must
// contain no pointers. The subject identifies the failure.
func Agree(ctx context.Context, subject string, index, value any) {
	fields := map[string]string{"subject": subject, "index": exactText(index), "value": exactText(value)}
	sendFinding(callOf(ctx, "Agree"), map[string]any{"agree": fields})
}

// exactText escapes invalid UTF-8, all of which JSON would turn into the same character.
func exactText(value any) string {
	text := fmt.Sprint(value)
	if !utf8.ValidString(text) {
		return strconv.Quote(text)
	}
	return text
}
