package main

import "math"

// The numbers of message types in the library's wire format.
const (
	msgBeat           = 1
	msgProp           = 2
	msgApp            = 3
	msgAppResp        = 4
	msgVote           = 5
	msgVoteResp       = 6
	msgSnap           = 7
	msgHeartbeat      = 8
	msgHeartbeatResp  = 9
	msgTransferLeader = 13
	msgTimeoutNow     = 14
	msgReadIndex      = 15
	msgReadIndexResp  = 16
	msgPreVote        = 17
	msgPreVoteResp    = 18
)

// names has wavetank's name for each type of message that servers exchange.
// Other types have an empty name, which checkMessage reports.
var names = [math.MaxUint8]string{
	msgProp:           "Propose",
	msgApp:            "AppendEntries",
	msgAppResp:        "AppendEntriesReply",
	msgVote:           "RequestVote",
	msgVoteResp:       "RequestVoteReply",
	msgSnap:           "InstallSnapshot",
	msgHeartbeat:      "Heartbeat",
	msgHeartbeatResp:  "HeartbeatReply",
	msgTransferLeader: "TransferLeader",
	msgTimeoutNow:     "TimeoutNow",
	msgReadIndex:      "ReadIndex",
	msgReadIndexResp:  "ReadIndexReply",
	msgPreVote:        "RequestPreVote",
	msgPreVoteResp:    "RequestPreVoteReply",
}

// An envelope is a message of the library, with the fields that wavetank reads or shows.
type envelope struct {
	Type     string `json:"type"`
	Term     uint64 `json:"term"`
	VotesFor uint64 `json:"votes_for,omitempty"`
	Holds    uint64 `json:"holds,omitempty"`
	Snapshot uint64 `json:"snapshot,omitempty"`
	Index    uint64 `json:"index,omitempty"`
	Entries  int    `json:"entries,omitempty"`
	Data     []byte `json:"data"`
}

func typeOf(m message) int { return int(get(m.Type)) }

// send sends a message, either immediately or when all writes so far are durable.
func (s *server) send(m message, early bool) {
	s.checkMessage(m)
	s.countSent(m)
	e := envelope{
		Type:    names[typeOf(m)],
		Term:    get(m.Term),
		Index:   get(m.Index),
		Entries: len(m.Entries),
		Data:    encode(m),
	}
	switch kind, rejects := typeOf(m), get(m.Reject); {
	case kind == msgProp, kind == msgReadIndex:
		// The library forwards these without a term.
		e.Term = s.state.term
	case kind == msgSnap:
		e.Snapshot = lastIndexOf(m.Snapshot)
	case kind == msgVote && !s.options.asyncWrites:
		// With asynchronous writes, the request leaves before the candidate's own vote is durable.
		e.VotesFor = s.start.ID
	case kind == msgVoteResp && !rejects:
		e.VotesFor = get(m.To)
	case kind == msgAppResp && !rejects:
		e.Holds = get(m.Index)
	case kind == msgPreVoteResp && rejects:
		e.Type = "PreVoteRefusedReply"
	}
	s.out.Send = append(s.out.Send, send{To: get(m.To), Early: early || !s.isWriting(), Message: e})
}
