package preempt

import (
	"fmt"
	"path"
	"reflect"
	"runtime"
	"slices"
	"strings"

	"wavetank/internal/bubble"
)

// A site is a lock or a send in the library's source, together with the call that has led there.
// Many libraries take all their locks in one small function.
type site struct {
	folder string // that of its package
	// place names the site by its function and the line within it, such as Start+3 or
	// ticker+5/GetState+1. It is the same in every run, and after edits to other functions.
	place      string
	function   string // such as Start, or ticker/GetState
	words      string // such as "the lock at raft.go:213"
	isLock     bool
	isBlocking bool
	// number counts the locks and sends from 1. Pointers would be slow as keys, since all have one hash.
	number int
}

// showsConcurrency is false for a TryLock and a Once. They count only in a package that also waits
// for a lock or sends, since by themselves they usually guard a cache or a background job.
func (s *site) showsConcurrency() bool { return !s.isLock || s.isBlocking }

// A stack has the innermost calls: those of the operation, and two of the library.
type stack [10]uintptr

// Looking up names is slow, so each result is kept for all servers.
var (
	sitesByStack = map[bubble.Returns]*site{}
	framesByCall = map[uintptr]runtime.Frame{}
	sites        = map[site]*site{}
)

// callerSite returns the site at which the calling goroutine is, or nil if that is not the library's.
func callerSite() *site {
	key := bubble.Stack()
	known, ok := sitesByStack[key]
	if ok {
		return known
	}
	// Those are Callers, this function and Goroutines.arrive.
	const ownCalls = 3
	var calls stack
	depth := runtime.Callers(ownCalls, calls[:])
	if found, ok := siteOf(calls[:depth]); ok {
		if sites[found] == nil {
			numbered := found
			numbered.number = len(sites) + 1
			sites[found] = &numbered
		}
		known = sites[found]
	}
	sitesByStack[key] = known
	return known
}

// An operation is something before which a goroutine can be held.
type operation struct {
	name string
	// isBlocking is true for a lock or send that may have to wait.
	isBlocking bool
}

// operations are the functions that may stand between a library and the call of [Goroutines.arrive].
// The other ones of sync and reflect, such as those of Pool, lock only in some processes.
var operations = map[string]operation{
	"runtime.chansend1":        {"send", true},
	"runtime.selectgo":         {"select", true},
	"runtime.selectnbsend":     {"select", false},
	"runtime.closechan":        {"close", false},
	"sync.(*Mutex).Lock":       {"lock", true},
	"sync.(*RWMutex).Lock":     {"lock", true},
	"sync.(*RWMutex).RLock":    {"lock", true},
	"sync.(*rlocker).Lock":     {"lock", true},
	"sync.(*Mutex).TryLock":    {"lock", false},
	"sync.(*RWMutex).TryLock":  {"lock", false},
	"sync.(*RWMutex).TryRLock": {"lock", false},
	"sync.(*Cond).Wait":        {"end of the wait", true},
	"sync.(*Once).Do":          {"call of Once.Do", false},
	"reflect.chansend0":        {"send", true},
	"reflect.chansend":         {"send", true},
	"reflect.Value.send":       {"send", true},
	"reflect.Value.Send":       {"send", true},
	"reflect.Value.TrySend":    {"send", false},
	"reflect.rselect":          {"select", true},
	"reflect.select0":          {"select", true},
	"reflect.Select":           {"select", true},
	"reflect.chanclose":        {"close", false},
	"reflect.Value.Close":      {"close", false},
}

// lockMethods are the methods by which a type that wraps a mutex takes it.
var lockMethods = []string{"Lock", "RLock", "TryLock", "TryRLock"}

func siteOf(calls []uintptr) (site, bool) {
	frames := framesOf(calls)
	isOperation := func(frame runtime.Frame) bool { return operations[frame.Function] != operation{} }
	first := slices.IndexFunc(frames, isOperation)
	if first < 0 {
		return site{}, false
	}
	isLock := strings.HasPrefix(frames[first].Function, "sync.")
	var op operation
	// The empty frames stand for the callers of a goroutine's first function.
	for frames = append(frames[first:], runtime.Frame{}, runtime.Frame{}); ; frames = frames[1:] {
		if isOperation(frames[0]) {
			op = operations[frames[0].Function]
		} else if !wrapsMutex(frames[0], frames[1]) {
			break
		}
	}
	frame, caller := frames[0], frames[1]
	if !isInLibrary(frame) {
		return site{}, false
	}
	inPackage, function := split(frame.Function)
	place := placeIn(function, frame)
	words := fmt.Sprintf("the %s at %s", op.name, lineOf(frame))
	if callerPackage, callerFunction := split(caller.Function); callerPackage == inPackage {
		function = callerFunction + "/" + function
		place = placeIn(callerFunction, caller) + "/" + place
		words += ", called at " + lineOf(caller)
	}
	return site{folderOf(frame), place, function, words, isLock, op.isBlocking, 0}, true
}

// placeIn names the line of a frame by its distance from the first line of its function.
func placeIn(function string, frame runtime.Frame) string {
	// The runtime does not export this line, and an inlined function has no entry point to look up.
	first := reflect.ValueOf(frame).FieldByName("startLine").Int()
	return fmt.Sprintf("%s+%d", function, int64(frame.Line)-first)
}

// wrapsMutex reports whether a frame is the Lock of a mutex type that its caller has from another
// package. The site is then the caller's, since that package has no goroutines.
func wrapsMutex(frame, caller runtime.Frame) bool {
	inPackage, function := split(frame.Function)
	callerPackage, _ := split(caller.Function)
	return slices.Contains(lockMethods, function) && inPackage != callerPackage
}

// isInLibrary is [isLibrary] for the code of a frame.
func isInLibrary(frame runtime.Frame) bool {
	importPath, function := split(frame.Function)
	if isService {
		// A service spends much of its time in the standard library, but its races are elsewhere.
		return importPath == "main" || isLibrary(importPath) && !bubble.IsStandard(importPath)
	}
	// A closure is named after the function into which its parent was inlined, even in another package.
	if importPath == "main" && strings.Contains(function, ".func") {
		return folderOf(frame) != mainFolder()
	}
	return isLibrary(importPath)
}

func mainFolder() string {
	entry := bubble.Main()
	file, _ := runtime.FuncForPC(entry).FileLine(entry)
	return path.Dir(file)
}

// folderOf identifies the package of a frame. Unlike the name, it is also right for a closure.
func folderOf(frame runtime.Frame) string {
	folder := path.Dir(frame.File)
	// A file of the overlay keeps the GOROOT of the build that has put its package into Go's cache, so
	// one standard package may have two folders.
	if importPath, _ := split(frame.Function); bubble.IsStandard(importPath) && strings.HasSuffix(folder, importPath) {
		return "$GOROOT/" + importPath
	}
	return folder
}

// isLibrary is false for an adapter, which may rely on running until it blocks, and for the
// standard packages that start goroutines or call a library.
func isLibrary(importPath string) bool {
	top, _, _ := strings.Cut(importPath, "/")
	return !slices.Contains([]string{"", "main", "wavetank", "reflect"}, top) && !isLauncher(importPath)
}

// lineOf leaves out the folder, which differs between computers.
func lineOf(frame runtime.Frame) string {
	return fmt.Sprintf("%s:%d", path.Base(frame.File), frame.Line)
}

// framesOf looks up program counters, of which the last ones may be zero.
func framesOf(calls []uintptr) []runtime.Frame {
	if end := slices.Index(calls, 0); end >= 0 {
		calls = calls[:end]
	}
	// siteOf appends two frames.
	all := make([]runtime.Frame, 0, len(calls)+2)
	for _, call := range calls {
		frame, ok := framesByCall[call]
		if !ok {
			frame, _ = runtime.CallersFrames([]uintptr{call}).Next()
			framesByCall[call] = frame
		}
		all = append(all, frame)
	}
	return all
}

// split returns a/raft and Start for a/raft.(*Raft).Start.
func split(fullName string) (importPath, function string) {
	folder, rest := path.Split(fullName)
	name, function, _ := strings.Cut(rest, ".")
	return folder + name, withoutReceivers(function)
}

// withoutReceivers removes each part such as "(*Raft).". The name of an inlined closure has several.
func withoutReceivers(function string) string {
	before, rest, _ := strings.Cut(function, "(")
	if _, after, ok := strings.Cut(rest, ")."); ok {
		return before + withoutReceivers(after)
	}
	return function
}
