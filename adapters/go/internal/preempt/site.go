package preempt

import (
	"fmt"
	"path"
	"regexp"
	"runtime"
	"slices"
	"strings"
)

// A site is a lock or a send in the library's source, together with the call that has led there.
// Many libraries take all their locks in one small function.
type site struct {
	inPackage string
	function  string // such as Start, or ticker/GetState
	words     string // such as "the lock at raft.go:213"
	isLock    bool
}

// A stack has the innermost calls: those in runtime and sync, and two of the library.
type stack [8]uintptr

// Looking up names is slow, so each result is kept for all servers.
var (
	sitesByStack = map[stack]*site{}
	sites        = map[site]*site{}
	packages     = map[uintptr]string{}
)

// callerSite returns the site at which the calling goroutine is, or nil if that is not the library's.
func callerSite() *site {
	// Those are Callers, this function and Goroutines.arrive.
	const ownCalls = 3
	var calls stack
	depth := runtime.Callers(ownCalls, calls[:])
	known, ok := sitesByStack[calls]
	if ok {
		return known
	}
	if found, ok := siteOf(slices.Clone(calls[:depth])); ok {
		if sites[found] == nil {
			sites[found] = &found
		}
		known = sites[found]
	}
	sitesByStack[calls] = known
	return known
}

// operations are the functions that may stand between a library and the call of [Goroutines.arrive].
// The other ones of sync, such as those of Once and Pool, lock only in some processes.
var operations = map[string]string{
	"runtime.chansend1":     "send",
	"runtime.selectgo":      "select",
	"sync.(*Mutex).Lock":    "lock",
	"sync.(*RWMutex).Lock":  "lock",
	"sync.(*RWMutex).RLock": "lock",
	"sync.(*rlocker).Lock":  "lock",
	"sync.(*Cond).Wait":     "end of the wait",
}

func siteOf(calls []uintptr) (site, bool) {
	frames := runtime.CallersFrames(calls)
	frame, more := frames.Next()
	for more && operations[frame.Function] == "" {
		frame, more = frames.Next()
	}
	isLock := strings.HasPrefix(frame.Function, "sync.")
	var operation string
	for more && operations[frame.Function] != "" {
		operation = operations[frame.Function]
		frame, more = frames.Next()
	}
	inPackage, function := split(frame.Function)
	if operation == "" || !isLibrary(inPackage) {
		return site{}, false
	}
	words := fmt.Sprintf("the %s at %s", operation, lineOf(frame))
	caller, _ := frames.Next()
	if callerPackage, callerFunction := split(caller.Function); callerPackage == inPackage {
		function = callerFunction + "/" + function
		words += ", called at " + lineOf(caller)
	}
	return site{inPackage, function, words, isLock}, true
}

// isLibrary is false for an adapter, which may rely on running until it blocks, and for the
// standard packages that start goroutines.
func isLibrary(importPath string) bool {
	top, _, _ := strings.Cut(importPath, "/")
	return !slices.Contains([]string{"main", "wavetank", "context", "runtime", "sync", "time"}, top)
}

// lineOf leaves out the folder, which differs between computers.
func lineOf(frame runtime.Frame) string {
	return fmt.Sprintf("%s:%d", path.Base(frame.File), frame.Line)
}

func packageAt(pc uintptr) string {
	importPath, ok := packages[pc]
	if !ok {
		frame, _ := runtime.CallersFrames([]uintptr{pc}).Next()
		importPath, _ = split(frame.Function)
		packages[pc] = importPath
	}
	return importPath
}

var receiver = regexp.MustCompile(`\(.*?\)\.`)

// split returns a/raft and Start for a/raft.(*Raft).Start.
func split(fullName string) (importPath, function string) {
	folder, rest := path.Split(fullName)
	name, function, _ := strings.Cut(rest, ".")
	return folder + name, receiver.ReplaceAllString(function, "")
}
