// This file runs a process with limits, because some mutants loop or allocate for ever.

package main

import (
	"bufio"
	"context"
	"fmt"
	"math"
	"os"
	"os/exec"
	"slices"
	"strings"
	"syscall"
)

const (
	memoryLimitKiB = 2 << 20
	// controlSeconds limits the processor time of the original code.
	controlSeconds = 1800
	// A mutant may take this many times as long as the original code, and spareSeconds more.
	slowdown     = 10
	spareSeconds = 10
)

// A process is a command with limits. Each of its children gets the same limits.
type process struct {
	folder      string
	command     []string
	environment []string
	// seconds limits the processor time.
	seconds int
}

type exit struct {
	// code is -1 if a signal ended the process.
	code int
	// seconds is the processor time, including that of the children that the process waited for.
	seconds    float64
	hasTimeout bool
	// messages is the end of the standard error, for people to read.
	messages string
}

// mutantSeconds returns the time limit of a mutant, from the time that the original code took.
func mutantSeconds(original float64) int {
	return int(math.Ceil(slowdown*original)) + spareSeconds
}

// run passes each line of the standard output to onLine, and kills the process if that returns false.
func (p process) run(ctx context.Context, onLine func(line []byte) bool) (exit, error) {
	// On a busy machine, the kernel kills a process well before its reported time reaches the limit.
	// With this margin, a killed process is always recognised.
	killSeconds := 2 * p.seconds
	// The limit is on data and not on address space, of which Go reserves far more than it uses.
	script := fmt.Sprintf(`ulimit -c 0; ulimit -t %d; ulimit -d %d; exec "$@"`, killSeconds, memoryLimitKiB)
	command := exec.CommandContext(ctx, "sh", append([]string{"-c", script, "sh"}, p.command...)...)
	command.Dir = p.folder
	// The user's settings of wavetank would change the results, without being part of their fingerprint.
	isSetting := func(variable string) bool { return strings.HasPrefix(variable, "WAVETANK") }
	command.Env = append(slices.DeleteFunc(os.Environ(), isSetting), p.environment...)
	// Ctrl-C must only reach this process. Otherwise an interrupted run could be stored as a result.
	command.SysProcAttr = &syscall.SysProcAttr{Setpgid: true}
	var messages tail
	command.Stderr = &messages
	output, err := command.StdoutPipe()
	if err != nil {
		return exit{}, err
	}
	if err := command.Start(); err != nil {
		return exit{}, err
	}

	lines := bufio.NewReader(output)
	for {
		line, err := lines.ReadBytes('\n')
		if err != nil {
			break
		}
		if !onLine(line) {
			// wavetank's guard then ends the adapter.
			command.Process.Kill()
			break
		}
	}
	err = command.Wait()
	if ctx.Err() != nil {
		return exit{}, ctx.Err()
	}
	state := command.ProcessState
	if state == nil {
		return exit{}, err
	}
	seconds := (state.UserTime() + state.SystemTime()).Seconds()
	hasTimeout := float64(p.seconds) <= seconds
	return exit{code: state.ExitCode(), seconds: seconds, hasTimeout: hasTimeout, messages: string(messages)}, nil
}

// A tail keeps the end of what is written to it. A mutant may print without end.
type tail []byte

func (t *tail) Write(text []byte) (int, error) {
	const kept = 4096
	*t = append(*t, text...)
	*t = (*t)[max(0, len(*t)-kept):]
	return len(text), nil
}
