//go:build wavetank

package main

import (
	"context"
	"sync/atomic"
)

type step = func(context.Context) error

// resumable takes the steps in turn. After an error, the next call continues with the step that has failed,
// because on a slow network they may never all fit into the time limit of one call.
func resumable(steps ...step) step {
	var done atomic.Int64
	return func(ctx context.Context) error {
		for i := done.Load(); i < int64(len(steps)); i++ {
			if err := steps[i](ctx); err != nil {
				return err
			}
			done.Store(i + 1)
		}
		done.Store(0)
		return nil
	}
}

// ifAuth skips a step in the other workloads.
func ifAuth(run step) step {
	return func(ctx context.Context) error {
		if workload() != "auth" {
			return nil
		}
		return run(ctx)
	}
}
