// Package lab connects a solution to the MIT 6.5840 Raft lab to wavetank. `wavetank go lab` builds an
// executable that calls [Main].
//
// The lab specifies only Make, Start, GetState, Snapshot, applyCh and the persister. Everything else
// is read by reflection: the term, vote and log whenever the solution saves its state, and the commit
// index after each input. A short trial run identifies these fields.
//
// As in the course's tester, saving appears instantaneous to the solution. Its messages and its next
// input are delayed until the disk write completes.
package lab

import (
	"errors"
	"flag"
	"fmt"
	"os"
	"reflect"
	"strings"

	"wavetank"
	"wavetank/lab/labrpc"
)

// A Solution is a student's package.
type Solution struct {
	// Make is the solution's Make function. Its signature differs from year to year.
	Make any
	// CondInstallSnapshot is true if the tester calls that method, as it did in 2021 and 2022.
	CondInstallSnapshot bool
}

// Main handles requests from wavetank. With -describe, it prints the fields it recognised instead.
func Main(solution Solution) {
	// A set of its own, since a solution may define flags.
	flags := flag.NewFlagSet(os.Args[0], flag.ExitOnError)
	describe := flags.Bool("describe", false, "print what was recognised in the solution")
	flags.Parse(os.Args[1:])

	var shape *shape
	var err error
	try := func() { shape, err = tryOut(solution) }
	if *describe {
		try()
	} else {
		// What the solution logs in the trial would be taken for the log of the first server.
		quietly(try)
	}
	if err != nil {
		fmt.Fprintln(os.Stderr, err)
		os.Exit(2)
	}
	if *describe {
		fmt.Fprint(os.NewFile(1, "description"), shape)
		return
	}
	moments := []string{momentSnapshotTaken, momentSnapshotApplied}
	if shape.savesNothing {
		moments = nil
	}
	wavetank.Main(wavetank.Program{
		Start: func(s *wavetank.Server) (wavetank.Raft, error) {
			return newNode(s, solution, shape), nil
		},
		ElectionTimeout:  shape.electionTimeout,
		ClusterSizes:     []int{3, 5, 7},
		Moments:          moments,
		LacksPersistence: shape.savesNothing,
		Semantics:        wavetank.Semantics{Writes: "before_next_input"},
		Vocabulary:       shape.vocabulary(),
	})
}

// The coverage points.
const (
	momentSnapshotTaken   = "snapshot_taken"
	momentSnapshotApplied = "snapshot_applied"
)

// A peer is what Make returns.
type peer interface {
	GetState() (term int, isLeader bool)
	Start(command any) (index, term int, isLeader bool)
}

// An environment is what Make is given.
type environment struct {
	servers, me     int
	state, snapshot []byte
	saved           func(state, snapshot []byte)
	call            func(to int, method string, args, reply any) bool
}

// make calls Make, and returns its result and applyCh.
func (s Solution) make(env environment) (peer, reflect.Value, error) {
	function := reflect.ValueOf(s.Make)
	t := function.Type()
	// The course's tester passes nothing to a variadic parameter.
	required := t.NumIn()
	if t.IsVariadic() {
		required--
	}
	if required != 4 || t.NumOut() != 1 || t.In(2).Kind() != reflect.Pointer || t.In(3).Kind() != reflect.Chan {
		return nil, reflect.Value{}, fmt.Errorf("Make has type %s, which does not match the lab's signature", t)
	}
	var ends []*labrpc.ClientEnd
	for to := range env.servers {
		ends = append(ends, labrpc.NewClientEnd(func(method string, args, reply any) bool {
			_, name, _ := strings.Cut(method, ".")
			return env.call(to, name, args, reply)
		}))
	}
	persister := reflect.New(t.In(2).Elem())
	disk, ok := persister.Interface().(interface {
		Attach(state, snapshot []byte, saved func(state, snapshot []byte))
	})
	if !ok {
		return nil, reflect.Value{}, fmt.Errorf("Make takes a %s instead of the lab's persister", t.In(2))
	}
	disk.Attach(env.state, env.snapshot, env.saved)
	applyCh := reflect.MakeChan(reflect.ChanOf(reflect.BothDir, t.In(3).Elem()), 0)

	args := []reflect.Value{reflect.ValueOf(ends), reflect.ValueOf(env.me), persister, applyCh}
	made, ok := function.Call(args)[0].Interface().(peer)
	if !ok {
		return nil, reflect.Value{}, errors.New("the result of Make lacks the lab's Start or GetState")
	}
	return made, applyCh, nil
}

// isHandler reports whether a method has the signature of an RPC handler.
func isHandler(method reflect.Type) bool {
	return method.NumIn() == 2 && method.In(1).Kind() == reflect.Pointer
}

// handle calls the handler of an RPC with encoded arguments, and returns the arguments and the reply.
func handle(p peer, method string, encoded []byte) (args, reply reflect.Value) {
	handler := reflect.ValueOf(p).MethodByName(method)
	if !handler.IsValid() || !isHandler(handler.Type()) {
		panic(fmt.Sprintf("the solution calls Raft.%s, which is not an RPC handler", method))
	}
	args = reflect.New(handler.Type().In(0))
	labrpc.Unmarshall(encoded, args.Interface())
	reply = reflect.New(handler.Type().In(1).Elem())
	handler.Call([]reflect.Value{args.Elem(), reply})
	return args, reply
}
