package overlay

import "fmt"

// gapPatches end a program that does something which works on Linux, but would hang here.
var gapPatches = []patch{
	// All pointers have one hash, so a full table would be split forever. It grows instead, to the
	// largest size that its 16-bit counters allow. Each access searches the whole table, so a program
	// with a much larger one would seem to hang.
	{"internal/runtime/maps/table.go", 1, "const maxTableCapacity = 1024", "$0; const wavetankCapacity = 8192"},
	{"internal/runtime/maps/table.go", 1, "if capacity > maxTableCapacity {", "if capacity > wavetankCapacity {"},
	{"internal/runtime/maps/table.go", 1, "var needed [(maxTableCapacity", "var needed [(wavetankCapacity"},
	{"internal/runtime/maps/table.go", 1, "localDepth := t.localDepth",
		"if k := typ.Key.Kind(); (k == abi.Pointer || k == abi.Chan) && t.used >= 896 { if t.used >= 7168 { " +
			gap("a map with more than 7168 keys that are pointers or channels. Use IDs as its keys") +
			" }; t.grow(typ, m, wavetankCapacity); return }; $0"},

	// The readers of profiles and traces wait for real events.
	inService("cpuprof.go", "func runtime_pprof_readProfile() ([]uint64, []unsafe.Pointer, bool) {",
		gap("CPU profiles. Turn off pprof.StartCPUProfile, for example with a flag in Args")),
	inService("trace.go", "func StartTrace() error {",
		gap("execution traces. Turn them off, for example with a flag in Args")),
}

// gap returns a statement of the runtime that ends the run as Unsupported. The simulator knows its
// prefix: see adapters/pipe/src/program/blame.rs.
func gap(what string) string { return fmt.Sprintf("fatal(%q)", "wavetank does not simulate "+what) }
