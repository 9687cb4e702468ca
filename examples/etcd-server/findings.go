//go:build wavetank

package main

// Many operations need no check of their own. They report a wrong response themselves.

import (
	"context"

	"wavetank/service"
)

// expect fails the run unless the condition holds.
func expect(ctx context.Context, holds bool, kind, format string, details ...any) {
	if !holds {
		service.Fail(ctx, kind, format, details...)
	}
}
