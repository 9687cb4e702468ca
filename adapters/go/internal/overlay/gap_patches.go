package overlay

import "fmt"

// gapPatches end a program that does something which works on Linux, but would hang here.
var gapPatches = []patch{
	// All pointers have one hash, so a full table would be split forever.
	{"internal/runtime/maps/table.go", 1, "localDepth := t.localDepth",
		"if k := typ.Key.Kind(); (k == abi.Pointer || k == abi.Chan) && t.used >= 896 { " +
			gap("a map with more than 896 keys that are pointers or channels. Use IDs as its keys") + " }; $0"},

	// The readers of profiles and traces wait for real events.
	inService("cpuprof.go", "func runtime_pprof_readProfile() ([]uint64, []unsafe.Pointer, bool) {",
		gap("CPU profiles. Turn off pprof.StartCPUProfile, for example with a flag in Args")),
	inService("trace.go", "func StartTrace() error {",
		gap("execution traces. Turn them off, for example with a flag in Args")),
}

// gap returns a statement of the runtime that ends the run as Unsupported. The simulator knows its
// prefix: see adapters/pipe/src/program/blame.rs.
func gap(what string) string { return fmt.Sprintf("fatal(%q)", "wavetank does not simulate "+what) }
