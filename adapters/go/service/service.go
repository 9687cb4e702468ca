// Package service runs an unchanged Go service, with its own files and sockets, in wavetank's
// simulator. See docs/services.md for a guide.
//
// Add one file with the build tag wavetank to the service's package main. Its init function calls
// [Register]. Then build the service with `wavetank go build`, and pass the executable to
// `wavetank explore`.
//
// Each start of a server is a new process, which runs all init functions and then main. Its files are
// on a simulated disk, its TCP connections use the simulated network, and its time is virtual. The
// functions of a [Service] run inside that process, so they can connect to localhost or use the
// service's variables.
package service

import (
	"context"
	"errors"
	"slices"
	"strconv"
	"time"
)

// A Service describes how to start a service and how to send it requests. It needs Args, and
// either Get and Put, or Operations.
//
// Each request runs in its own goroutine, on the server that the simulated client has chosen. Its
// context ends after two election timeouts. An error other than [ErrRefused] means that the outcome
// is unknown.
//
// After SIGTERM, no more functions are called in that process, since they could reach a server that
// no longer accepts real clients. The panics and reads of a call that is still in progress are ignored.
type Service struct {
	// Args returns the command-line arguments of a server, without the name of the program. It is
	// called after all init functions and before main. It may also set package variables and
	// environment variables, write a configuration file, or start a goroutine.
	Args func(Server) []string

	// Settings lists the values of each setting. A run chooses one of them, which [Setting] returns.
	// Put the simplest value first: scenarios use it by default, and shrinking prefers it.
	Settings map[string][]string

	// Get returns the value of a key, or "" if it has none. Clients never write an empty value.
	Get func(ctx context.Context, key string) (string, error)
	// Put sets the value of a key.
	Put func(ctx context.Context, key, value string) error
	// Delete removes a key, and also succeeds if the key has no value. It is optional.
	Delete func(ctx context.Context, key string) error
	// Append adds to the end of a key's value. It is optional, and shows if a write is applied twice.
	// It is not used with StaleReads or EarlyWrites.
	Append func(ctx context.Context, key, value string) error

	// Operations are the service's own requests, such as a transaction. They must leave the keys of
	// Get and Put unchanged.
	Operations map[string]Operation
	// LongOperations, such as a watch, continue while their client sends other requests. Their
	// context ends after 20 election timeouts.
	LongOperations map[string]Operation
	// Maintenance is what an operator does now and then, such as a compaction.
	Maintenance map[string]Operation

	// Setup prepares the cluster, for example by creating a queue. It is called on one server at a
	// time, from their start on, until it has returned nil. Until then, all requests are refused.
	Setup func(ctx context.Context) error
	// SetupWithResult replaces Setup if later calls need what it has learned, such as a key. On every
	// server, and after restarts, [SetupResult] returns that text. It must be valid UTF-8.
	SetupWithResult func(ctx context.Context) (string, error)
	// Started is called after each start of a server, once the setup has succeeded, until it has
	// returned nil. Until then, this server's requests are refused. It may unseal the server.
	Started func(ctx context.Context) error
	// FaultsAfterSetup delays crashes, pauses, partitions and disk faults until the setup has succeeded.
	FaultsAfterSetup bool
	// SetupFactor multiplies the timeout of Setup and Started, and FinalFactor that of Final.
	SetupFactor, FinalFactor uint64
	// Final is a last request for each member, after the recovery. It is called until it has
	// returned nil, and perhaps again. Use it to [Record] what the service still has.
	Final func(ctx context.Context) error
	// Check gets all calls of a run in the order of their start, and fails the run by returning an
	// error. The text before the first colon identifies the failure. It runs after Final, in a new
	// process in which neither Args nor main is called.
	Check func(history []Call) error

	// Status is optional. It is called regularly while all other goroutines are blocked. If it waits
	// for another server or a timer, its result is discarded. It should return an error while the
	// service is starting. A State that might be half updated is ignored: one that is reported while
	// a goroutine waits for a sync, or to write to a full buffer.
	Status func(ctx context.Context) (Status, error)

	// AddMember and RemoveMember ask this server for a membership change, and return nil once it is
	// committed. After an error they are called again, perhaps on another server, so they must also
	// return nil if the change has already been made. Set both or neither.
	AddMember, RemoveMember func(ctx context.Context, id int) error
	// RepeatedChanges lets a run replace up to three founders, with one change at a time. Otherwise it
	// adds at most one server, and removes at most one.
	RepeatedChanges bool

	// ElectionTimeout is the service's shortest election timeout. Faults and time limits are scaled
	// to it. The default is one second.
	ElectionTimeout time.Duration
	// RecoveryFactor multiplies the 40 election timeouts that each step of the recovery may take.
	RecoveryFactor uint64
	// ClusterSizes lists the supported numbers of founders. The default is 1, 3 and 5.
	ClusterSizes []int
	// ExpectedExits lists parts of log lines, such as "failed to join". If the service exits soon
	// after such a line, it is restarted as by a supervisor. Any other exit fails the run.
	//
	// The line must be in one of the last five messages. The exit must follow within a minute if its
	// code is 0, within 100 ms if it comes from a function such as log.Fatal, and otherwise within 10 s.
	// If a thread panics along with the line, the limit is 10 s for any code.
	ExpectedExits []string
	// SnapshotLogs and RestoreLogs list parts of the log lines by which the service says that it has
	// taken a snapshot, and that it has restored one. They are optional, but without them wavetank
	// cannot tell whether any run has tested snapshots.
	SnapshotLogs, RestoreLogs []string
	// ForbiddenLogs lists parts of log lines that fail the run, such as "checksum mismatch". They are
	// allowed on a server whose disk was damaged or has returned an error.
	ForbiddenLogs []string
	// LogFiles lists the files whose lines count as the log, in addition to standard output and
	// standard error. In a path, * stands for any characters, as in "/data/logs/*.log".
	LogFiles []string

	// StaleReads declares that Get may return an old value.
	StaleReads bool
	// EarlyWrites declares that a write may be answered before it is committed, and then be lost.
	EarlyWrites bool
	// Retries declares that the service applies a request at most once, even if it is sent again.
	// Clients then retry after a timeout. See [RequestID].
	Retries bool

	// Deviations lists rules that the service's Raft may break, each with the reason. They only matter if it
	// reports [wavetank/facts].
	Deviations map[string]string

	// NoFailover declares that the cluster may stop serving while one server is down, as with a fixed
	// primary. Otherwise, three or more servers must survive the loss of any one.
	NoFailover bool
	// InMemory declares that a server keeps nothing on disk. A run then stops only a minority.
	InMemory bool
	// StrictDisks lets a power loss destroy nearly all that the manual pages of Linux do not promise,
	// such as the name of a new file whose folder was not synced.
	StrictDisks bool
	// DurableRenames declares that the service only runs on file systems such as ext4, where the fsync of
	// a file also makes its rename over another file durable. By default, that takes a sync of the folder,
	// as it always does with StrictDisks or fdatasync.
	DurableRenames bool
	// FailingSyncs lets syncs fail. The service may then exit, but must not lose acknowledged writes.
	FailingSyncs bool
	// Each of these declares that the cluster survives this damage to a minority of its disks. A
	// damaged server may then exit or panic, but no acknowledged write may be lost.
	FlippedBits, TruncatedFiles, LostDisks, FullDisks bool
}

// A Server holds the settings with which one server starts.
type Server struct {
	// ID counts from 1.
	ID int
	// Founders is the size of the initial cluster. A server with a higher ID starts when AddMember is
	// first called for it.
	Founders int
	// SnapshotEntries is the number of entries after which the service should take a snapshot, and
	// KeptEntries the number that it should keep in its log afterwards. Both differ between runs. With
	// the thresholds of production, a run would never reach a snapshot.
	SnapshotEntries, KeptEntries uint64
}

// Members returns the IDs of this server and of the other members at its start, in ascending order.
func (Server) Members() []int { return slices.Clone(members) }

// members is not a field of Server, because a Server has to stay comparable.
var members []int

// settings has the values of this run.
var settings map[string]string

// Setting returns this run's value of one of the Settings. It is the same on all servers, after
// restarts, and in Check. Init functions cannot use it, because they also run outside any run.
func Setting(name string) string {
	value, ok := settings[name]
	if !ok {
		panic("service.Setting: " + strconv.Quote(name) + " is not in Settings, or the caller is an init function")
	}
	return value
}

// setupResult is nil until the init functions have run.
var setupResult *string

// SetupResult returns the text from SetupWithResult, or "" until that has succeeded.
func SetupResult() string {
	if setupResult == nil {
		return ""
	}
	return *setupResult
}

// Status is what a server knows about itself.
type Status struct {
	// IsLeader makes faults aim at this server.
	IsLeader bool
	// Applied is the index of the last entry that has been applied to State. Any number will do that
	// grows with each write and identifies a state.
	Applied uint64
	// State is optional. Servers with the same Applied must have the same State.
	State map[string]string
}

// ErrRefused means that the server has answered, and that the request has no effect and never will:
// for example, because the server is not the leader. The client then tries another server.
var ErrRefused = errors.New("the request was refused")

// Host returns the name under which the others reach a server: n1, n2 and so on.
func Host(id int) string { return "n" + strconv.Itoa(id) }

type requestKey struct{}

// RequestID returns the client and the sequence number of the request with this context. A retry has
// the same numbers. A client's next request has a higher sequence number.
func RequestID(ctx context.Context) (client, sequence uint64) {
	r, _ := ctx.Value(requestKey{}).(request)
	return r.Client, r.Sequence
}

// A request is an operation of a simulated client.
type request struct {
	// Call identifies it within this process.
	Call                  uint64
	Client, Sequence      uint64
	Operation, Key, Value string
	Choice                uint64
	Timeout               time.Duration
}

var registered *Service

// Register describes the service. Call it from an init function.
func Register(s Service) { registered = &s }
