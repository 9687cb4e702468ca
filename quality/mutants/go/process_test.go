package main

import (
	"context"
	"errors"
	"strconv"
	"strings"
	"testing"
)

func shell(script string) process {
	return process{command: []string{"sh", "-c", script}, seconds: 1}
}

func TestAChildThatExceedsTheTimeLimitIsNotAFailure(t *testing.T) {
	// Like wavetank, the parent reports that its child has died.
	exit, err := shell(`sh -c 'while :; do :; done'; exit 1`).run(t.Context(), nil)
	must(t, err)
	var o observation
	o.conclude(exit)
	if exit.code != exitViolation || o.Verdict != inconclusive {
		t.Errorf("%+v has the verdict %s", exit, o.Verdict)
	}
}

func TestMemoryIsLimitedAndSettingsAreRemoved(t *testing.T) {
	t.Setenv("WAVETANK_ACCEPT", "1")
	var output string
	_, err := shell(`echo "$(ulimit -d)$WAVETANK_ACCEPT"`).run(t.Context(), func(line []byte) bool {
		output += string(line)
		return true
	})
	must(t, err)
	if strings.TrimSpace(output) != strconv.Itoa(memoryLimitKiB) {
		t.Errorf("the process printed %q", output)
	}
}

func TestAnInterruptedProcessHasNoResult(t *testing.T) {
	ctx, interrupt := context.WithCancel(t.Context())
	_, err := shell("echo started; exec sleep 600").run(ctx, func([]byte) bool {
		interrupt()
		return true
	})
	if !errors.Is(err, context.Canceled) {
		t.Errorf("the error is %v", err)
	}
}
