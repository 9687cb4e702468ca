package overlay

import "fmt"

const (
	systemCalls = "syscall/syscall_linux.go"
	signals     = "os/signal/signal_unix.go"
	poller      = "internal/poll/fd_poll_runtime.go"
	fileControl = "internal/syscall/unix/fcntl_unix.go"

	isService = "wavetankruntime.WavetankIsService()"
	hasKernel = "wavetankruntime.WavetankKernel != nil"
	results   = " uintptr) (r1, r2 uintptr, err Errno) {"
)

// servicePatches connect a service to package kernel. All programs are built with them, so that the
// standard library is compiled only once.
var servicePatches = []patch{
	{"runtime/proc.go", 1, "gcenable()", "$0; wavetankRunService()"},
	// The clock may jump past timers: see WavetankSetClock.
	{"runtime/synctest.go", 1, `throw("time went backwards")`, "next = bubble.now"},

	// No time passes, no message arrives and no sync begins while a goroutine can run.
	inService("proc.go", "func Gosched() {", "wavetankSleepIfSpinning()"),
	inService("time.go", "func time_runtimeNow() (sec int64, nsec int32, mono int64) {", "wavetankAdvanceIfSpinning()"),
	// Real work always takes some time. Services divide by its duration, or use that as an interval.
	{"time/time.go", 1, "\npackage time\n", "\npackage time; import wavetankruntime \"runtime\"\n"},
	{"time/time.go", 1, "return Now().Sub(t)", "if " + isService + " && Now().Equal(t) { return Nanosecond }; $0"},

	// Some libraries link to these two clocks. The runtime uses them only for statistics.
	virtualClock("runtime/asm_amd64.s", "TEXT runtime·cputicks(SB),NOSPLIT,$0-0", "MOVQ AX, ret+0(FP)"),
	virtualClock("runtime/time_linux_amd64.s", "TEXT time·now<ABIInternal>(SB),NOSPLIT,$16-24",
		"MOVQ AX, CX; "+divideBy(1e9)+"MOVQ DX, BX"),

	// System calls. golang.org/x/sys/unix jumps to these functions too.
	{systemCalls, 1, "package syscall", importRuntime},
	{systemCalls, 1, "func Syscall(trap, a1, a2, a3" + results, divert("0, 0, 0")},
	{systemCalls, 1, "func Syscall6(trap, a1, a2, a3, a4, a5, a6" + results, divert("a4, a5, a6")},
	{systemCalls, 1, "func RawSyscall6(trap, a1, a2, a3, a4, a5, a6" + results, divert("a4, a5, a6")},
	{systemCalls, 1, "func AllThreadsSyscall(trap, a1, a2, a3" + results, divert("0, 0, 0")},
	{systemCalls, 1, "func AllThreadsSyscall6(trap, a1, a2, a3, a4, a5, a6" + results, divert("a4, a5, a6")},
	// These calls, such as getpid, would bypass the functions above. See also [AssemblerFlag].
	{"syscall/zsyscall_linux_amd64.go", 8, "rawSyscallNoError(", "wavetankNoError("},
	virtualClock("syscall/asm_linux_amd64.s", "TEXT ·gettimeofday(SB),NOSPLIT,$0-16",
		divideBy(1e3)+divideBy(1e6)+"MOVQ tv+0(FP), DI; MOVQ AX, 0(DI); MOVQ DX, 8(DI); XORL AX, AX; MOVQ AX, err+8(FP)"),
	// This calls the runtime, so os.NewFile and net.FileConn would act on a real descriptor.
	{fileControl, 1, "package unix", importRuntime},
	{fileControl, 1, "func Fcntl(fd int, cmd int, arg int) (int, error) {",
		"$0 if " + hasKernel + " { result, errno :=" +
			" wavetankruntime.WavetankSyscall(syscall.SYS_FCNTL, uintptr(fd), uintptr(cmd), uintptr(arg), 0, 0, 0);" +
			" if errno != 0 { return -1, syscall.Errno(errno) }; return int(result), nil };"},
	// This makes its system calls in assembly.
	{"syscall/exec_unix.go", 1, "func forkExec(argv0 string, argv []string, attr *ProcAttr) (pid int, err error) {",
		"$0 if runtime.WavetankIsService() { runtime.WavetankSyscall(SYS_EXECVE, 0, 0, 0, 0, 0, 0) };"},
	// io.Copy would create a pipe before it learns that there is no splice.
	{"internal/poll/splice_linux.go", 1, "handled bool, err error) {", "$0 if runtime.WavetankIsService() { return };"},

	// The network poller.
	{poller, 1, "package poll", importRuntime},
	{poller, 1, "serverInit.Do(runtime_pollServerInit)",
		"if " + isService + " { errno := " + poll("Open", "uintptr(fd.Sysfd)+1, 0, 0") + ";" +
			" if errno != 0 { return errnoErr(syscall.Errno(errno)) };" +
			" pd.runtimeCtx = uintptr(fd.Sysfd)+1; return nil }; $0"},
	{poller, 1, "runtime_pollClose(pd.runtimeCtx)", "if !" + isService + " { $0 }"},
	{poller, 1, "runtime_pollUnblock(pd.runtimeCtx)",
		"if " + isService + " { " + poll("Evict", "pd.runtimeCtx, 0, 0") + " } else { $0 }"},
	{poller, 1, "res := runtime_pollReset(pd.runtimeCtx, mode)",
		"if " + isService + " { return convertErr(" + poll("Prepare", "pd.runtimeCtx, mode, 0") + ", isFile) }; $0"},
	{poller, 1, "res := runtime_pollWait(pd.runtimeCtx, mode)",
		"if " + isService + " { return convertErr(" + poll("Wait", "pd.runtimeCtx, mode, 0") + ", isFile) }; $0"},
	{poller, 1, "runtime_pollSetDeadline(fd.pd.runtimeCtx, d, mode)",
		"if " + isService + " { " + poll("Deadline", "fd.pd.runtimeCtx, mode, d") + " } else { $0 }"},

	// No file on the simulated disk can be polled. To find that out would take four calls.
	{"os/file_unix.go", 1, "pollable := kind == kindOpenFile", "$0 && !runtime.WavetankIsService()"},

	// A process is short-lived and seldom collects, so most of its allocations would cause page faults.
	{"runtime/mem_linux.go", 1, "if debug.disablethp != 0 {", "if wavetankService != nil { sysHugePageOS(v, n) }; $0"},

	// Stores to mapped files.
	{"runtime/signal_unix.go", 1, "func sighandler(sig uint32, info *siginfo, ctxt unsafe.Pointer, gp *g) {",
		"$0 if sig == _SIGSEGV && WavetankOnFault != nil && WavetankOnFault((&sigctxt{info, ctxt}).fault()) { return };"},
	{"runtime/os_linux.go", 1, "func osinit() {",
		"func WavetankProtect(address, length uintptr, access int32) {" +
			" if _, errno := mprotect(unsafe.Pointer(address), length, access); errno != 0 { WavetankOutOfMemory() } }; $0"},

	// The simulator sends SIGSTKFLT to a program that hangs.
	{"runtime/signal_unix.go", 1, "func sighandler(sig uint32, info *siginfo, ctxt unsafe.Pointer, gp *g) {",
		`$0 if c := (&sigctxt{info, ctxt}); GOOS == "linux" && sig == 16 && gp != nil {` +
			" wavetankSampleStack(sig, c.sigpc(), c.sigsp(), c.siglr(), gp); return };"},

	// What the service has done so far must reach the simulator before the process ends.
	{"os/proc.go", 1, "if code != 0 { runtime.WavetankPrintExit() };",
		"if runtime.WavetankIsService() { runtime.WavetankOnExit(code); runtime.WavetankPrintExit() } else $0"},
	{"runtime/panic.go", 1, "preprintpanics(&p)", "$0; if WavetankIsService() { WavetankOnPanic() }"},

	// Go would write its coverage counters to the simulated disk, and only at an exit.
	{"internal/coverage/cfile/hooks.go", 1, "package cfile", importRuntime},
	{"internal/coverage/cfile/hooks.go", 1, "func InitHook(istest bool) {", "$0 if " + isService + " { return };"},

	// A server has time zones even before any init function has run.
	{"time/tzdata/tzdata.go", 1, "func init() {", "$0 WavetankRegister() }; func WavetankRegister() {"},

	// The signals of a service come from the kernel, and not from the runtime.
	{signals, 1, "package signal", importRuntime},
	{signals, 1, "watchSignalLoop = loop", "if !" + isService + " { $0 }"},
	{signals, 1, "signal_enable(uint32(sig))", setIgnored(false)},
	{signals, 1, "signal_disable(uint32(sig))", setIgnored(false)},
	{signals, 1, "signal_ignore(uint32(sig))", setIgnored(true)},
	{signals, 1, "return signal_ignored(uint32(sig))", "if " + isService + " { return wavetankIgnored[sig] }; $0"},
	{signals, 1, "func loop() {", "var wavetankIgnored [numSig]bool;" +
		" func WavetankDeliver(sig os.Signal) (isHandled bool) { process(sig); n := signum(sig);" +
		" return n >= 0 && (handlers.ref[n] > 0 || wavetankIgnored[n]) }; $0"},
	{"os/signal/signal.go", 1, `"sync"`, `$0; wavetankruntime "runtime"`},
	{"os/signal/signal.go", 1, "\tsignalWaitUntilIdle()", "if !" + isService + " { $0 }"},

	// A service has one processor, and no influence on the garbage collector. Finalizers would run
	// at moments that depend on the collector, and outside the bubble.
	inService("debug.go", "func GOMAXPROCS(n int) int {", "return 1"),
	inService("debug.go", "func SetDefaultGOMAXPROCS() {", "return"),
	inService("debug.go", "func NumCPU() int {", "return 1"),
	inService("mgc.go", "func GC() {", "return"),
	inService("mgcpacer.go", "func setGCPercent(in int32) (out int32) {", "return 100"),
	inService("mgcpacer.go", "func setMemoryLimit(in int64) (out int64) {", "return 1<<63 - 1"),
	inService("mfinal.go", "func SetFinalizer(obj any, finalizer any) {", "return"),
	inService("mcleanup.go", "func AddCleanup[T, S any](ptr *T, cleanup func(S), arg S) Cleanup {", "return Cleanup{}"),

	// The adapter of a library must not use the real network.
	{"net/sock_posix.go", 1, "package net", importRuntime},
	{"net/sock_posix.go", 1, "s, err := sysSocket(family, sotype, proto)",
		"wavetankruntime.WavetankOpensSocket(false); $0"},
	{"net/fd_unix.go", 1, "d, rsa, errcall, err := fd.pfd.Accept()", "runtime.WavetankOpensSocket(true); $0"},
}

// AssemblerFlag is an argument of the go command. It renames the two functions of golang.org/x/sys/unix
// that make system calls in assembly, so that syscall.go.txt can define them. An overlay cannot replace
// the files of a module.
const AssemblerFlag = "-asmflags=golang.org/x/sys/unix=" +
	"-D=·SyscallNoError=·realSyscallNoError -D=·RawSyscallNoError=·realRawSyscallNoError"

// virtualClock makes a function in assembly return the time of a service. The instructions in results
// get that time in AX.
func virtualClock(file, function, results string) patch {
	return patch{file, 1, function,
		"$0; MOVQ runtime·wavetankClock(SB), AX; TESTQ AX, AX; JZ real; " + results + "; RET; real:"}
}

// divideBy returns instructions that divide AX, and leave the remainder in DX.
func divideBy(divisor int) string {
	return fmt.Sprintf("MOVQ $%d, BX; XORL DX, DX; DIVQ BX; ", divisor)
}

// divert passes a system call to the kernel. lastArguments are its fourth to sixth arguments. The second
// result is the register of the third argument, which Linux preserves. Badger relies on that.
func divert(lastArguments string) string {
	return fmt.Sprintf("$0 if %s { result, errno := wavetankruntime.WavetankSyscall(trap, a1, a2, a3, %s);"+
		" return result, a3, Errno(errno) };", hasKernel, lastArguments)
}

// setIgnored keeps a service from changing the handler of a real signal.
func setIgnored(isIgnored bool) string {
	return fmt.Sprintf("if %s { wavetankIgnored[sig] = %t } else { $0 }", isService, isIgnored)
}

// poll returns the expression that passes an operation of the network poller to the kernel.
func poll(operation, arguments string) string {
	return fmt.Sprintf("wavetankruntime.WavetankPoll(wavetankruntime.WavetankPoll%s, %s)", operation, arguments)
}

// inService begins a function of the runtime with a statement, if a service calls it.
func inService(file, function, statement string) patch {
	return patch{"runtime/" + file, 1, function, "$0 if WavetankIsService() { " + statement + " };"}
}
