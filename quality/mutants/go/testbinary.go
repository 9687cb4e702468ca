// This file runs the library's own tests.

package main

import (
	"context"
	"fmt"
	"path/filepath"
	"time"

	"mutants/schemata"
)

// A testBaseline is what the tests of one package did with the original code.
type testBaseline struct {
	testBinary
	Reach map[int]schemata.Reach
	// Seconds is the real time, because tests may sleep.
	Seconds float64
}

type testRun struct {
	exit
	wallSeconds float64
	output      tail
}

func (t testBinary) run(ctx context.Context, b *build, environment []string, seconds int) (testRun, error) {
	tests := process{
		// Tests read their data from the package's folder.
		folder: filepath.Join(b.path(libraryFolder), t.Package),
		// A deadlock uses no processor time, so it needs the timeout.
		command:     []string{b.path(t.File), "-test.failfast", fmt.Sprintf("-test.timeout=%ds", seconds)},
		environment: environment,
		seconds:     seconds,
	}
	var run testRun
	var err error
	started := time.Now()
	run.exit, err = tests.run(ctx, func(line []byte) bool {
		run.output.Write(line)
		return true
	})
	run.wallSeconds = time.Since(started).Seconds()
	return run, err
}

// kills reports whether these tests fail with a mutant, and the processor time that they took.
func (t testBaseline) kills(ctx context.Context, b *build, id int) (bool, float64, error) {
	// Unlike wavetank's runs, tests may be random. So a mutant that was only reached still runs.
	if t.Reach[id] == schemata.NeverReached {
		return false, 0, nil
	}
	// A test with real timers may fail once on a busy machine.
	const attempts = 2
	limit := mutantSeconds(t.Seconds)
	seconds := 0.0
	for range attempts {
		run, err := t.run(ctx, b, schemata.Selecting(id), limit)
		seconds += run.seconds
		if err != nil || run.code == 0 {
			return false, seconds, err
		}
		if run.hasTimeout || float64(limit) <= run.wallSeconds {
			break
		}
	}
	return true, seconds, nil
}
