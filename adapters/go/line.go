package wavetank

import "wavetank/internal/preempt"

// The types in this file are the lines of docs/protocol.md.

// An input has a server and one other field.
type input struct {
	Server   uint64   `json:"server"`
	Start    *start   `json:"start"`
	Ticks    int64    `json:"ticks"`
	Receive  *receive `json:"receive"`
	Propose  *string  `json:"propose"`
	Durable  *uint64  `json:"durable"`
	Read     *uint64  `json:"read"`
	Change   *Change  `json:"change"`
	Transfer ID       `json:"transfer"`
	Campaign bool     `json:"campaign"`
	Stop     bool     `json:"stop"`

	TakeSnapshot bool    `json:"take_snapshot"`
	Preempt      *string `json:"preempt"`
	Resume       bool    `json:"resume"`
	Threads      bool    `json:"threads"`
}

type start struct {
	ID             ID                `json:"id"`
	Voters         []ID              `json:"voters"`
	Learners       []ID              `json:"learners"`
	Seed           uint64            `json:"seed"`
	Incarnation    uint32            `json:"incarnation"`
	ElectionTicks  int64             `json:"election_ticks"`
	HeartbeatTicks int64             `json:"heartbeat_ticks"`
	Limits         *Limits           `json:"limits"`
	Term           uint64            `json:"term"`
	Vote           ID                `json:"vote"`
	Log            []Entry           `json:"log"`
	Store          map[string][]byte `json:"store"`
}

type receive struct {
	From    ID `json:"from"`
	Message struct {
		envelope
		Note skipped `json:"note"` // only for traces
	} `json:"message"`
}

// skipped saves the time for decoding a value.
type skipped struct{}

func (*skipped) UnmarshalJSON([]byte) error { return nil }

// An envelope is a message with the number that pairs a request and its reply.
type envelope struct {
	Message
	Call    uint32 `json:"call,omitempty"`
	Answers uint32 `json:"answers,omitempty"`
}

type answer struct {
	Role     Role              `json:"role"`
	Term     uint64            `json:"term"`
	Vote     ID                `json:"vote,omitempty"`
	Leader   ID                `json:"leader,omitempty"`
	Commit   uint64            `json:"commit"`
	Log      *newEntries       `json:"log,omitempty"`
	Store    map[string][]byte `json:"store,omitempty"`
	Send     []send            `json:"send,omitempty"`
	Reads    []read            `json:"reads,omitempty"`
	Refuse   string            `json:"refuse,omitempty"`
	Pending  bool              `json:"pending,omitempty"`
	Refused  []refusal         `json:"refused,omitempty"`
	Reached  []string          `json:"reached,omitempty"`
	Threads  []preempt.Thread  `json:"threads,omitempty"`
	Progress []Progress        `json:"progress,omitempty"`
	preempt.News
	Ticks int64 `json:"ticks"`
}

// A declaration is the answer to a start.
type declaration struct {
	*answer
	*Program
	Supports          []string    `json:"supports"`
	ElectionTicks     int         `json:"election_ticks,omitempty"`
	OwnSnapshots      bool        `json:"own_snapshots"`
	ServersPerProcess int         `json:"servers_per_process"`
	Vocabulary        *Vocabulary `json:"vocabulary,omitempty"`
}

// A failure is the only field of the answer that ends a run.
type failure struct {
	Check
	Message string `json:"message"`
}

type newEntries struct {
	After   uint64  `json:"after"`
	Entries []Entry `json:"entries"`
}

type send struct {
	To      ID       `json:"to"`
	Early   bool     `json:"early,omitempty"`
	Message envelope `json:"message"`
}

type read struct {
	Read   uint64  `json:"read"`
	Index  *uint64 `json:"index,omitempty"`
	Reason string  `json:"reason,omitempty"`
}

// A refusal concerns a command of an earlier input.
type refusal struct {
	Command string `json:"command"`
	Reason  string `json:"reason"`
}
