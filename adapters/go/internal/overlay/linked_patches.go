package overlay

// linkedPatches cover the random numbers and the clock that libraries take from the runtime with
// go:linkname. The runtime's own calls depend on real time, so they must not draw from a bubble.
var linkedPatches = []patch{
	giveUpName("rand.go", "rand"),
	giveUpName("rand.go", "randn"),
	giveUpName("rand.go", "cheaprand"),
	giveUpName("rand.go", "cheaprandn"),
	giveUpName("rand.go", "cheaprand64"),
	giveUpName("time_nofake.go", "nanotime"),

	{"runtime/rand.go", 1, "func legacy_fastrand() uint32 {", "$0 return wavetankCheaprand();"},
	{"runtime/rand.go", 1, "func legacy_fastrandn(n uint32) uint32 {", "$0 return wavetankCheaprandn(n);"},
	{"runtime/rand.go", 1, "func legacy_fastrand64() uint64 {", "$0 return wavetankLinkedRand();"},
	drawsFrom("hash/maphash/*.go", "wavetankLinkedRand"),
	drawsFrom("os/tempfile.go", "WavetankRand"),

	// The order of a map must not depend on how many other maps have been made.
	drawsFrom("internal/sync/hashtriemap.go", "wavetank_rand"),
	drawsFrom("unique/canonmap.go", "wavetank_rand"),
	// The compiler seeds a map on the stack with runtime.rand. [reseedEmptyMaps] replaces that seed.
	{"internal/runtime/maps/group.go", 1, "func ctrlGroupMatchH2(", "var WavetankReseeds bool; $0"},
}

// giveUpName renames the symbol of a function of the runtime, so that runtime_linked.go.txt can define
// it. Calls within the runtime still reach the original.
func giveUpName(file, function string) patch {
	directive := "//go:linkname " + function
	return patch{"runtime/" + file, 1, directive + "\n", directive + " runtime.wavetank_" + function + "\n"}
}

// drawsFrom links a package of the standard library to another generator of the runtime.
func drawsFrom(files, generator string) patch {
	return patch{files, 1, "runtime_rand runtime.rand", "runtime_rand runtime." + generator}
}

// reseedEmptyMaps changes the check with which each operation on a map begins.
func reseedEmptyMaps(times int) patch {
	return patch{"internal/runtime/maps/*.go", times, "if m.writing != 0 {",
		"if m.used == 0 && WavetankReseeds { m.seed = uintptr(rand()) }; $0"}
}
