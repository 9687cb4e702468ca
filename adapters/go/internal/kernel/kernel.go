//go:build wavetank && linux && amd64

package kernel

import (
	"encoding/binary"
	"runtime"
	"syscall"
	"time"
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
	// OnlyDeclares is true if the simulator wants the declaration and no run.
	OnlyDeclares bool
}

// A Kernel is the operating system of one process.
type Kernel struct {
	pipe
	Settings Settings
	// ExpectedExits are the words by which one of the last log lines shows that an exit is not a failure.
	ExpectedExits []string
	// IsInitializing is true while init functions run.
	IsInitializing bool
	// IsPreemptionOver is true once the simulator has said that it will hold no more goroutines.
	IsPreemptionOver bool

	now            uint64 // the nanoseconds since the run began, on this server's clock
	descriptors    map[int]descriptor
	lastDescriptor int
	lastMessages   []message // oldest first
	// uptime leaves out the time for which a pause or a slow disk has kept a timer from firing.
	uptime time.Duration

	workingFolder string
	nodes         map[uint64]*node
	addedBytes    int             // by which this process has made files grow
	syncs         []chan struct{} // each wakes a goroutine that is about to sync

	listeners   map[endpoint]*socket
	connections map[connection]*socket
	sockets     uint32 // how many have been created
}

// A descriptor is an open file, device or socket.
type descriptor interface {
	// serve answers a system call whose first argument is this descriptor.
	serve(c call) (int, syscall.Errno)
	close()
}

// Boot waits for the simulator's first record, and then takes over the system calls of the process.
// The caller must be the first goroutine of the bubble.
func Boot() *Kernel {
	k := &Kernel{workingFolder: "/", lastDescriptor: syscall.Stderr}
	start := k.receiveInput()
	k.Settings = readSettings(start.Data)
	k.nodes = map[uint64]*node{}
	k.listeners = map[endpoint]*socket{}
	k.connections = map[connection]*socket{}
	k.descriptors = map[int]descriptor{
		syscall.Stdin:  &device{kernel: k},
		syscall.Stdout: &device{kernel: k, isLog: true},
		syscall.Stderr: &device{kernel: k, isLog: true},
	}
	// This fails if the limit is lower already.
	_ = syscall.Setrlimit(syscall.RLIMIT_DATA, &syscall.Rlimit{Cur: k.Settings.MaxMemory, Max: k.Settings.MaxMemory})

	runtime.WavetankSeed(start.Second)
	k.begin(start)
	runtime.WavetankCountLocks(neverPreempted)
	runtime.WavetankKernel = k.trap
	runtime.WavetankOnExit = k.beforeExit
	runtime.WavetankOnPanic = k.flush
	return k
}

func readSettings(data []byte) Settings {
	next := func() uint64 {
		number := binary.LittleEndian.Uint64(data)
		data = data[8:]
		return number
	}
	return Settings{next(), next(), next(), next(), time.Duration(next()), next(), next() != 0}
}

// receiveInput waits for the next input. An endPreemption record only sets a flag: handling it as an
// input would fire timers and change the run.
func (k *Kernel) receiveInput() Record {
	record := k.receive()
	if record.Kind == endPreemption {
		k.IsPreemptionOver = true
		return k.receive()
	}
	return record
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
//
// A sync begins only when nothing else can run. Whatever other goroutines send in the meantime thus
// leaves before the data is durable, as it may on a real server.
func (k *Kernel) Settle() {
	for runtime.WavetankWait(); len(k.syncs) > 0; runtime.WavetankWait() {
		close(k.syncs[0])
		k.syncs = k.syncs[1:]
	}
}

// Next ends the current input and waits for the next one. It delivers frames itself.
func (k *Kernel) Next() Record {
	wait := time.Duration(runtime.WavetankNextTimer())
	if wait >= 0 {
		k.Tell(idle, k.now+uint64(wait), 1, nil)
	} else {
		k.Tell(idle, 0, 0, nil)
	}
	input := k.receiveInput()
	passed := time.Duration(input.First) - k.Now()
	if wait >= 0 {
		passed = min(passed, wait)
	}
	k.uptime += passed
	k.begin(input)
	if input.Kind == Frames {
		for frames := input.Data; len(frames) > 0; {
			var frame []byte
			frame, frames = cutPart(frames)
			k.arrive(input.Second, frame)
		}
	}
	return input
}

// End sends a last record, and ends the process.
func (k *Kernel) End(kind Kind, data []byte) {
	k.Tell(kind, 0, 0, data)
	k.flush()
	syscall.Exit(0)
}

// add returns the number of a new descriptor.
func (k *Kernel) add(d descriptor) int {
	k.lastDescriptor++
	k.descriptors[k.lastDescriptor] = d
	return k.lastDescriptor
}
