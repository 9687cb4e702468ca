package service

// This file lets an operation judge what it has seen, without waiting for Check.

import (
	"cmp"
	"context"
	"fmt"
	"strconv"
	"unicode/utf8"

	"wavetank/internal/exact"
)

// sendFinding is set by the driver. The JSON of a finding is that of a binary's client.
var sendFinding func(call uint64, finding any)

// Fail fails the run, and returns. The kind identifies the failure, so it should be the same in every
// run. The details are formatted as by [fmt.Sprintf].
func Fail(ctx context.Context, kind, format string, details ...any) {
	report(ctx, "Fail", func() any { return failure(kind, fmt.Sprintf(format, details...)) })
}

// Agree fails the run if any call, on any server, states another value of this subject at the same
// index, such as a revision. The subject identifies the failure.
//
// Values are compared by their content, including unexported fields and what pointers lead to, whatever a
// String method prints. Their types do not count, apart from the name of a struct in a nested interface, but 1
// differs from "1". A [time.Time] is compared by its instant, and an error also by its message.
// Numbers, also those of math/big, are compared by their value, network addresses by their text, and protobuf
// messages by the fields that are set. A mutex is ignored. The content of your own or a third party's error
// includes any stack trace.
// A value that contains a function, a channel or itself cannot be compared, which also fails the run.
//
// Two indexes are the same if [fmt.Sprint] prints them alike. Pointers are followed, and times are in UTC.
func Agree(ctx context.Context, subject string, index, value any) {
	report(ctx, "Agree", func() any {
		indexText, indexErr := exact.Index(index)
		valueText, valueErr := exact.Text(value)
		if err := cmp.Or(indexErr, valueErr); err != nil {
			return failure("Agree cannot compare "+subject, err.Error())
		}
		return map[string]any{"agree": map[string]any{"subject": escaped(subject), "index": escaped(indexText), "value": valueText}}
	})
}

func failure(kind, details string) any {
	return map[string]any{"fail": map[string]string{"kind": escaped(kind), "details": escaped(details)}}
}

// report sends a finding, or else ends the process.
func report(ctx context.Context, function string, finding func() any) {
	isSent := false
	defer func() {
		// The caller may recover from the panic that is in progress, but not from one in another goroutine.
		if !isSent {
			go panic("service." + function + " has panicked. It needs the context of a request")
		}
	}()
	sendFinding(callOf(ctx, function), finding())
	isSent = true
}

// escaped quotes invalid UTF-8, all of which JSON would turn into the same character.
func escaped(text string) string {
	if !utf8.ValidString(text) {
		return strconv.Quote(text)
	}
	return text
}
