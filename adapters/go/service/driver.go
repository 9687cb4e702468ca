//go:build wavetank && linux && amd64

package service

// The driver is the first goroutine of a service. It passes the simulator's inputs on, one at a time.

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"os"
	"runtime"
	"slices"
	"syscall"
	"time"
	"time/tzdata"
	_ "unsafe" // for go:linkname

	_ "wavetank/facts" // so that `go mod vendor` copies it for the hooks in libraries
	"wavetank/internal/bubble"
	"wavetank/internal/factsink"
	"wavetank/internal/kernel"
	"wavetank/internal/preempt"
)

// The runtime calls this in place of the init functions and main. The linker assigns it.
//
//go:linkname takeOver runtime.wavetankService
var takeOver = drive

// startedByWavetank is the environment variable that the simulator sets.
const startedByWavetank = "WAVETANK_SERVICE=1"

// collectBytes is how much is allocated between two garbage collections. A service allocates large
// buffers that it never fills, and most of its processes end before they need a collection.
const collectBytes = 64 << 20

//go:linkname environment syscall.runtime_envs
func environment() []string

type driver struct {
	kernel *kernel.Kernel
	// started is closed when main begins. The fields below are set by then.
	started    chan struct{}
	service    *Service
	goroutines *preempt.Goroutines

	inputs     uint64
	sampling   sampling
	isChanging bool
	// isTerminating is true after SIGTERM.
	isTerminating bool
}

// details are the JSON at the end of the record that starts a process.
type details struct {
	Members  []int
	Settings map[string]string
	Traces   int
	// History is set if the process only has to check it.
	History []pastCall
}

// A pastCall has the error of a call in a form that JSON can carry.
type pastCall struct {
	Call
	IsRefused bool
	Error     *string
}

// check ends the process with the verdict of the user's function.
func (d *driver) check(past []pastCall) {
	history := make([]Call, len(past))
	for i, call := range past {
		history[i] = call.Call
		if call.Name == "Setup" {
			d.kernel.SetupResult = call.Value
		}
		if call.IsRefused {
			history[i].Err = ErrRefused
		} else if call.Error != nil {
			history[i].Err = errors.New(*call.Error)
			history[i].End = Never
		}
	}
	var verdict string
	if err := registered.Check(history); err != nil {
		verdict = cmp.Or(err.Error(), "an error without a message")
	}
	d.kernel.End(kernel.Verdict, []byte(verdict))
}

// drive runs before any package is initialised.
func drive() {
	exitUnlessSimulated()
	d := &driver{kernel: kernel.Boot(), started: make(chan struct{})}
	go d.run()
	for {
		d.kernel.Settle()
		if d.service != nil {
			d.sampleStatus()
			d.reportPreemptions()
			runtime.WavetankOutside(func() { bubble.Collect(collectBytes) })
		}
		input := d.kernel.Next()
		d.inputs++
		d.stopWatchingIfOver()
		d.handle(input)
	}
}

// exitUnlessSimulated makes sure that this executable never serves with real files and sockets.
func exitUnlessSimulated() {
	if slices.Contains(environment(), startedByWavetank) {
		return
	}
	println("this service was built for simulation: pass it to `wavetank explore`")
	// wavetank first tries each executable as a program that answers lines of JSON.
	var input syscall.Stat_t
	if syscall.Fstat(syscall.Stdin, &input) == nil && input.Mode&syscall.S_IFMT == syscall.S_IFIFO {
		_, _ = syscall.Read(syscall.Stdin, make([]byte, 1))
		_, _ = syscall.Write(syscall.Stdout, []byte(`"service" `+kernel.Version+"\n"))
	}
	syscall.Exit(2)
}

// run is the main goroutine of the service.
func (d *driver) run() {
	k := d.kernel
	time.Sleep(k.Settings.Delay)
	tzdata.WavetankRegister()
	factsink.Send = k.TellFact
	runtime.WavetankInitialize()
	var told details
	if err := json.Unmarshal(k.Settings.Details, &told); err != nil {
		panic(err)
	}
	settings = told.Settings
	setupResult = &k.SetupResult
	k.IsTraced = told.Traces != 0
	if told.History != nil {
		d.check(told.History)
	}
	if k.Settings.OnlyDeclares {
		k.End(kernel.Declaration, encode(declare(registered)))
	}

	s := registered
	members = told.Members
	sendRecord = func(call uint64, value []byte) { k.Tell(kernel.Recorded, call, 0, value) }
	sendFinding = func(call uint64, finding any) { k.Tell(kernel.Finding, call, 0, encode(finding)) }
	// The path of the executable would make runs differ between computers.
	os.Args = []string{"service"}
	os.Args = append(os.Args, s.Args(Server{
		ID:              int(k.Settings.ID),
		Founders:        int(k.Settings.Founders),
		SnapshotEntries: k.Settings.SnapshotEntries,
		KeptEntries:     k.Settings.KeptEntries,
	})...)
	d.goroutines = preempt.WatchService()
	k.BeforeFileOperation = d.goroutines.BeforeFileOperation
	d.service = s
	d.stopWatchingIfOver()
	close(d.started)
	runtime.WavetankCallMain()
	k.MainReturned()
}

func (d *driver) handle(input kernel.Record) {
	switch input.Kind {
	case kernel.Request:
		go d.serve(string(input.Data))
	case kernel.AddMember, kernel.RemoveMember:
		go d.changeMembers(input.Kind, input.Second)
	case kernel.Terminate:
		d.isTerminating = true
		go d.kernel.Raise(syscall.SIGTERM)
	case kernel.Hold:
		if class, seed := preempt.Class(input.Second), input.Second>>8; d.service != nil && class != 0 {
			d.goroutines.HoldIn(class, seed)
		} else if d.service != nil {
			d.goroutines.HoldAt(string(input.Data))
		}
	case kernel.Resume:
		if d.service != nil {
			d.goroutines.Resume()
		}
	}
}

func (d *driver) stopWatchingIfOver() {
	if d.service != nil && d.kernel.IsPreemptionOver {
		preempt.StopWatching()
	}
}

func (d *driver) reportPreemptions() {
	if news := d.goroutines.TakeNews(); len(news.Places)+len(news.Preempted) > 0 {
		d.kernel.Tell(kernel.Preemption, 0, 0, encode(news))
	}
}

// The sources of a line in the trace, other than the service itself.
const (
	fromRequest = 1 + iota
	fromStatus
	fromShutdown
)

// log adds a line about one of the user's functions to the trace.
func (d *driver) log(source uint64, format string, args ...any) {
	d.kernel.Tell(kernel.Log, source, 0, fmt.Appendf(nil, format, args...))
}

func (s *Service) electionTimeout() time.Duration { return cmp.Or(s.ElectionTimeout, time.Second) }

func encode(value any) []byte {
	text, err := json.Marshal(value)
	if err != nil {
		panic(err)
	}
	return text
}
