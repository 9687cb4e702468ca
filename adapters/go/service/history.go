package service

// This file has the service's own operations, and the history that they record.

import (
	"context"
	"encoding/json"
	"fmt"
	"math"
	"time"
)

// An Operation returns the same results as Put. The choice is a random number below 2³², from which
// it should derive all its arguments. It then does the same in a shrunk run.
type Operation func(ctx context.Context, choice uint64) error

// Never is the End of a call whose outcome is unknown, since it may take effect at any later time.
const Never = time.Duration(math.MaxInt64)

// A Call is one call of a function of the [Service]. A retry is another call.
type Call struct {
	// Name is that of an operation, or else Get, Put, Delete, Append, Setup or Final.
	Name   string
	Choice uint64
	// Key is the argument of Get, Put, Delete or Append, and Value is what it has written or read.
	Key, Value string
	// Client and Sequence are those of [RequestID].
	Client, Sequence uint64
	Server           int
	// Start and End count from the beginning of the run, on one clock that does not drift.
	Start, End time.Duration
	// Err is nil, [ErrRefused], or says why the outcome is unknown.
	Err     error `json:"-"`
	Records []Recorded
}

// String names a call as the trace does.
func (c Call) String() string {
	return fmt.Sprintf("c%d #%d (%s on %s)", c.Client, c.Sequence, c.Name, Host(c.Server))
}

// A Recorded is a value that was passed to [Record].
type Recorded struct {
	Time  time.Duration
	Value json.RawMessage
}

// sendRecord is set by the driver.
var sendRecord func(call uint64, value []byte)

// Record adds a value, as JSON, to the call with this context and to the trace. The value survives
// a crash. So record the arguments before a request, and the result after it.
func Record(ctx context.Context, value any) {
	call := callOf(ctx, "Record")
	text, err := json.Marshal(value)
	if err != nil {
		panic(fmt.Errorf("service.Record cannot encode its value: %w", err))
	}
	sendRecord(call, text)
}

// callOf returns the number of the call with this context, on behalf of an exported function.
func callOf(ctx context.Context, function string) uint64 {
	r, ok := ctx.Value(requestKey{}).(request)
	if !ok {
		panic("service." + function + " needs the context of a request, or one that is derived from it")
	}
	return r.Call
}

// Values decodes all records of a call. It panics if one does not fit the type.
func Values[T any](call Call) []T {
	values := make([]T, len(call.Records))
	for i, recorded := range call.Records {
		if err := json.Unmarshal(recorded.Value, &values[i]); err != nil {
			panic(fmt.Errorf("service.Values cannot decode a record of %v: %w", call, err))
		}
	}
	return values
}
