//go:build wavetank && linux && amd64

package kernel

import (
	"encoding/binary"
	"runtime"
	"slices"
	"syscall"
	"time"

	"wavetank/internal/bubble"
)

// epoch is the time on a server's clock when its run begins: 1 January 2026, in nanoseconds.
const epoch = 1_767_225_600 * int64(time.Second)

// Settings are the numbers in the record that starts a process, in this order.
type Settings struct {
	ID, Founders                 uint64
	SnapshotEntries, KeptEntries uint64
	// Delay is the time that passes before the program starts.
	Delay time.Duration
	// MaxMemory limits the writable memory of the process, in bytes.
	MaxMemory uint64
	// OnlyDeclares is true if the simulator wants the declaration or a verdict, and no run.
	OnlyDeclares bool
	// Details is the JSON after the numbers.
	Details []byte
}

// A Kernel is the connection of the process to its operating system.
type Kernel struct {
	pipe
	Settings Settings
	// SyncsStopProcess makes a sync hold up all goroutines, so that no input arrives during it.
	SyncsStopProcess bool
	// IsPreemptionOver is true once the simulator has said that it will hold no more goroutines.
	IsPreemptionOver bool
	// SetupResult is what the setup has returned on any server.
	SetupResult string
	// IsTraced is true if the simulator wants the stacks at the end of the process.
	IsTraced bool
	// BeforeFileOperation may hold a goroutine that is about to change a file or a folder.
	BeforeFileOperation func(operation string)

	now         uint64 // the nanoseconds since the run began, on this server's clock
	lastMessage string
	stackHashes map[bubble.DeepReturns]uint64

	scratch     []byte // for the data of a record
	descriptors []*descriptor
	retry       signal              // for the calls that are blocked
	ticket      uint64              // the number of the last call
	syncs       map[uint64]chan int // by their tickets
	due         []*signal

	views []*view
	// stored lists the dirty pages that have not been sent yet, in its first storedCount elements.
	stored      []uintptr
	storedCount int
}

// Boot waits for the simulator's first record, and then takes over the system calls of the process.
// The caller must be the first goroutine of the bubble.
func Boot() *Kernel {
	k := &Kernel{syncs: map[uint64]chan int{}, stackHashes: map[bubble.DeepReturns]uint64{}}
	start := k.receiveAfterNews()
	k.Settings = readSettings(start.Data)
	// Without a run, nothing would end a sync.
	k.SyncsStopProcess = k.Settings.OnlyDeclares
	// This fails if the limit is lower already.
	_ = syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: k.Settings.MaxMemory, Max: k.Settings.MaxMemory})

	runtime.WavetankSeed(start.Second)
	k.begin(start)
	runtime.WavetankCountLocks(neverPreempted)
	runtime.WavetankKernel = k.trap
	runtime.WavetankOnExit = k.beforeExit
	runtime.WavetankOnPanic = k.sendLastRecords
	runtime.WavetankOnFault = k.noteStore
	return k
}

func readSettings(data []byte) Settings {
	next := func() uint64 {
		number := binary.LittleEndian.Uint64(data)
		data = data[8:]
		return number
	}
	settings := Settings{next(), next(), next(), next(), time.Duration(next()), next(), next() != 0, nil}
	settings.Details = slices.Clone(data)
	return settings
}

// begin sets the clock to the time of an input. The order of goroutines depends on that time and not
// on the number of inputs, so that leaving out one input changes the others little.
func (k *Kernel) begin(input Record) {
	k.now = input.First
	runtime.WavetankSetClock(epoch + int64(k.now))
	runtime.WavetankBeginInput(k.now)
}

// Now returns the time of the current input, counted from the beginning of the run.
func (k *Kernel) Now() time.Duration { return time.Duration(k.now) }

// Settle returns when all other goroutines are blocked.
func (k *Kernel) Settle() { runtime.WavetankWait() }

// Tell sends dirty mapped pages and then a record, so that no crash keeps only the record.
func (k *Kernel) Tell(kind Kind, first, second uint64, data []byte) {
	k.sendStores()
	k.pipe.Tell(kind, first, second, data)
}

// TellFact sends a fact of the service's Raft. It leaves dirty pages alone, since sending them would change the run.
func (k *Kernel) TellFact(line []byte) { k.pipe.Tell(raftFact, 0, 0, line) }

// Next ends the current input and waits for the next one. It wakes goroutines in system calls itself.
func (k *Kernel) Next() Record {
	wait := time.Duration(runtime.WavetankNextTimer())
	if wait >= 0 {
		k.Tell(idle, k.now+uint64(wait), 1, nil)
	} else {
		k.Tell(idle, 0, 0, nil)
	}
	input := k.receiveAfterNews()
	k.begin(input)
	k.wake()
	if input.Kind == synced {
		k.endSync(input)
	}
	return input
}

// End sends a last record, and ends the process.
func (k *Kernel) End(kind Kind, data []byte) {
	k.sendLastRecords()
	k.Tell(kind, 0, 0, data)
	k.flush()
	syscall.Exit(0)
}
