package preempt

// Only packages with goroutines of their own are preempted. This file decides whose a goroutine is.

import (
	"runtime"
	"slices"
	"strings"

	"wavetank/internal/bubble"
)

// ownsGoroutine reports whether the calling goroutine belongs to the package in this folder.
func ownsGoroutine(folder string) bool {
	from := originOf(bubble.Creators())
	if slices.Contains(from.libraries, folder) {
		return true
	}
	return from.isHandedOver && (outermostFolder() == folder || !isService && hasWaitedIn(folder))
}

// hasWaitedIn reports whether the calling goroutine has last waited for an event in the package in
// this folder. An adapter may wrap a library's loop, as in go func() { r.Run() }(). Only the waiting
// tells that from a call of a logger or a cache.
func hasWaitedIn(folder string) bool {
	calls := bubble.LastWait()
	for _, frame := range framesOf(calls[:]) {
		if importPath, _ := split(frame.Function); !isLauncher(importPath) {
			return folderOf(frame) == folder && !bubble.IsStandard(importPath)
		}
	}
	return false
}

// An origin says how a goroutine was started.
type origin struct {
	// libraries has the folder of the library with the go statement, and of those that have called it.
	// So a library owns what it starts through WaitGroup.Go, or a worker pool of another package.
	libraries []string
	// isHandedOver says that a launcher or the adapter has started the goroutine. It then belongs to
	// the package of its outermost function, and to one that it waits in.
	isHandedOver bool
}

// A wholeStack has room for all calls of most goroutines.
type wholeStack [64]uintptr

// Looking up names is slow, so each result is kept for all servers.
var (
	origins          = map[bubble.Calls]origin{}
	outermostFolders = map[wholeStack]string{}
)

func originOf(creators bubble.Calls) origin {
	if known, ok := origins[creators]; ok {
		return known
	}
	// A timer leaves no frames.
	from := origin{isHandedOver: true}
	for _, frame := range framesOf(creators[:]) {
		importPath, _ := split(frame.Function)
		if isInLibrary(frame) {
			from.libraries = append(from.libraries, folderOf(frame))
			from.isHandedOver = false
		} else if !isLauncher(importPath) {
			from.isHandedOver = from.isHandedOver && importPath == "main"
			break
		}
	}
	origins[creators] = from
	return from
}

// isLauncher reports whether a package starts goroutines that run the functions of others.
func isLauncher(importPath string) bool {
	top, _, _ := strings.Cut(importPath, "/")
	return slices.Contains([]string{"context", "runtime", "sync", "time"}, top) ||
		strings.HasSuffix(importPath, "golang.org/x/sync/errgroup")
}

// outermostFolder returns the folder of the calling goroutine's outermost function that is not a
// launcher's. It is empty if the stack is too deep to tell.
func outermostFolder() string {
	var calls wholeStack
	if runtime.Callers(0, calls[:]) == len(calls) {
		return ""
	}
	folder, ok := outermostFolders[calls]
	if !ok {
		for _, frame := range framesOf(calls[:]) {
			if importPath, _ := split(frame.Function); !isLauncher(importPath) {
				folder = folderOf(frame)
			}
		}
		outermostFolders[calls] = folder
	}
	return folder
}
