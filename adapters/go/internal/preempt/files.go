package preempt

// A file operation of a service is a place too. Any of them may be slow, so a goroutine is held there
// even if it has locks.

import (
	"fmt"
	"runtime"
	"slices"
	"strings"

	"wavetank/internal/bubble"
)

// A fileCall records enough stack frames to reach past the kernel and package os.
type fileCall struct {
	operation string
	calls     [24]uintptr
}

// A fileKey determines a fileCall, and is much quicker to obtain.
type fileKey struct {
	operation string
	returns   bubble.DeepReturns
}

var fileSites = map[fileKey]*site{}

// BeforeFileOperation is called by a goroutine that is about to change a file or a folder.
func (g *Goroutines) BeforeFileOperation(operation string) {
	g.storing[bubble.Goroutine()] = true
	key := fileKey{operation, bubble.DeepStack()}
	at, ok := fileSites[key]
	if !ok {
		call := fileCall{operation: operation}
		runtime.Callers(0, call.calls[:])
		at = call.site()
		fileSites[key] = at
	}
	if at != nil {
		g.reach(at)
	}
}

// site returns nil if no frame belongs to the service's code.
func (c fileCall) site() *site {
	frames := slices.DeleteFunc(framesOf(c.calls[:]), func(frame runtime.Frame) bool {
		return !isInLibrary(frame) || strings.Contains(frame.Function, "golang.org/x/sys/")
	})
	if len(frames) == 0 {
		return nil
	}
	_, function := split(frames[0].Function)
	at := &site{
		folder: folderOf(frames[0]),
		place:  placeIn(function, frames[0]) + ":" + c.operation,
		words:  fmt.Sprintf("the %s at %s", c.operation, lineOf(frames[0])),
	}
	if len(frames) > 1 {
		_, caller := split(frames[1].Function)
		at.place = placeIn(caller, frames[1]) + "/" + at.place
		at.words += ", called at " + lineOf(frames[1])
	}
	return at
}
