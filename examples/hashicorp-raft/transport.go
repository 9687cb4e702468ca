package main

import (
	"bytes"
	"errors"
	"flag"
	"io"
	"reflect"
	"time"

	"github.com/hashicorp/raft"

	"wavetank"
)

// A transport implements [raft.Transport].
type transport struct {
	node      *node
	requests  chan raft.RPC
	heartbeat func(raft.RPC)
	installed map[installation]int // how often each was acknowledged
}

type installation struct {
	to          raft.ServerID
	term, index uint64
}

// maxInstallations ends a run in which a leader sends one snapshot for ever. wavetank does not see
// the library's snapshots, and would notice this only at the end of a very long run.
const maxInstallations = 10

// An installRequest also carries the entries that its snapshot covers, which wavetank wants to see
// in the receiver's log. The library does not get them.
type installRequest struct {
	Request raft.InstallSnapshotRequest
	Data    []byte
	Covered []wavetank.Entry
}

// A note is what a trace shows of a message.
type note struct {
	After   uint64 `json:"after,omitempty"`
	Entries int    `json:"entries,omitempty"`
	Commit  uint64 `json:"commit,omitempty"`
	Last    uint64 `json:"last,omitempty"`
	Refused bool   `json:"refused,omitempty"`
}

func (t *transport) Consumer() <-chan raft.RPC                 { return t.requests }
func (t *transport) LocalAddr() raft.ServerAddress             { return serverAddress(t.node.ID) }
func (t *transport) DecodePeer(data []byte) raft.ServerAddress { return raft.ServerAddress(data) }
func (t *transport) SetHeartbeatHandler(handle func(raft.RPC)) { t.heartbeat = handle }

func (t *transport) EncodePeer(_ raft.ServerID, address raft.ServerAddress) []byte {
	return []byte(address)
}

func (t *transport) AppendEntries(to raft.ServerID, _ raft.ServerAddress,
	request *raft.AppendEntriesRequest, response *raft.AppendEntriesResponse) error {
	return t.call(to, t.appendMessage(request), response)
}

func (t *transport) appendMessage(r *raft.AppendEntriesRequest) *wavetank.Message {
	if limit := t.node.maxAppendEntries(); limit < len(r.Entries) {
		t.node.Failf(contract("a request has at most MaxAppendEntries entries"),
			"AppendEntries got %d entries, with a limit of %d", len(r.Entries), limit)
	}
	m := &wavetank.Message{Type: "Heartbeat", Term: r.Term, Data: wavetank.Encode(r)}
	// The library's TCP transport recognises heartbeats in the same way.
	if r.PrevLogEntry != 0 || len(r.Entries) != 0 || r.LeaderCommitIndex != 0 {
		m.Type = "AppendEntries"
		m.Note = note{After: r.PrevLogEntry, Entries: len(r.Entries), Commit: r.LeaderCommitIndex}
	}
	return m
}

// RequestVote promises no vote: the request may leave before the candidate has written its own.
func (t *transport) RequestVote(to raft.ServerID, _ raft.ServerAddress,
	request *raft.RequestVoteRequest, response *raft.RequestVoteResponse) error {
	if t.node.options.omitsSender {
		// The receiver then reads the field Candidate. The library still uses its own request.
		older := *request
		older.ID = nil
		older.Addr = nil
		request = &older
	}
	return t.call(to, &wavetank.Message{
		Type: "RequestVote",
		Term: request.Term,
		Note: note{Last: request.LastLogIndex},
		Data: wavetank.Encode(request),
	}, response)
}

// RequestPreVote implements [raft.WithPreVote].
func (t *transport) RequestPreVote(to raft.ServerID, _ raft.ServerAddress,
	request *raft.RequestPreVoteRequest, response *raft.RequestPreVoteResponse) error {
	t.node.campaigning = false
	m := &wavetank.Message{Type: "RequestPreVote", Term: request.Term, Data: wavetank.Encode(request)}
	return t.call(to, m, response)
}

func (t *transport) TimeoutNow(to raft.ServerID, _ raft.ServerAddress,
	request *raft.TimeoutNowRequest, response *raft.TimeoutNowResponse) error {
	m := &wavetank.Message{Type: "TimeoutNow", Term: t.node.Term(), Data: wavetank.Encode(request)}
	return t.call(to, m, response)
}

func (t *transport) InstallSnapshot(to raft.ServerID, _ raft.ServerAddress,
	request *raft.InstallSnapshotRequest, response *raft.InstallSnapshotResponse, from io.Reader) error {
	data, err := io.ReadAll(from)
	if err != nil {
		return err
	}
	err = t.call(to, &wavetank.Message{
		Type: "InstallSnapshot",
		Term: request.Term,
		Note: note{Last: request.LastLogIndex},
		Data: wavetank.Encode(installRequest{*request, data, t.node.Log()[:request.LastLogIndex]}),
	}, response)
	if err == nil && response.Success {
		key := installation{to, request.Term, request.LastLogIndex}
		t.installed[key]++
		if t.installed[key] == maxInstallations {
			t.node.Fatalf("the leader resends a snapshot that n%s installed %d times", to, maxInstallations)
		}
	}
	return err
}

// longCallTimeout, in election timeouts, lets replication stay blocked for longer than a leadership
// transfer or a lease lasts. A TCP timeout of 10s has this ratio to the default election timeout.
const longCallTimeout = 10

var measured = flag.Bool("measured", false, "add no delays, and wait longer for a large snapshot, for wavetank costs")

// addsDelays says whether the adapter may slow the library down, as it does in most random runs.
// Questions, which set no snapshot interval, expect lost entries to be repeated soon.
func (n *node) addsDelays() bool { return n.Limits.SnapshotEntries > 0 && !*measured }

func (t *transport) call(to raft.ServerID, request *wavetank.Message, response any) error {
	timeouts := *callTimeout
	// The TCP transport waits longer for a large snapshot. Only measured runs have one.
	isLarge := request.Type == "InstallSnapshot" && *measured
	if isLarge || request.Type == "AppendEntries" && t.node.addsDelays() {
		timeouts = max(timeouts, longCallTimeout)
	}
	return t.await(t.node.Begin(parseID(to), request), timeouts, response)
}

func (t *transport) await(call *wavetank.Call, timeouts int, response any) error {
	reply, err := call.Wait(time.Duration(timeouts) * t.node.ElectionTimeout)
	if err != nil {
		return err
	}
	if reply.Data == nil {
		return errors.New("the receiver returned an error")
	}
	// The library reuses a response. Decode would keep its Success, whereas the TCP transport sets all fields.
	reflect.ValueOf(response).Elem().SetZero()
	wavetank.Decode(reply.Data, response)
	return nil
}

// Serve implements [wavetank.Raft].
func (n *node) Serve(from wavetank.ID, m *wavetank.Message) *wavetank.Message {
	responses := make(chan raft.RPCResponse, 1)
	rpc := n.decodeRequest(m)
	rpc.RespChan = responses
	if isOfTransfer(rpc) {
		n.hasSeenTransfer = true
	}
	if m.Type == "Heartbeat" && *fastPath && !n.options.queuesHeartbeats {
		n.transport.heartbeat(rpc)
	} else {
		n.transport.requests <- rpc
	}
	response := <-responses
	if response.Error != nil {
		return &wavetank.Message{Type: "ErrorReply", Term: n.Term()}
	}

	reply := &wavetank.Message{Type: m.Type + "Reply", Term: n.Term(), Data: wavetank.Encode(response.Response)}
	switch r := response.Response.(type) {
	case *raft.AppendEntriesResponse:
		request := rpc.Command.(*raft.AppendEntriesRequest)
		reply.Term = r.Term
		if r.Success {
			reply.Holds = request.PrevLogEntry + uint64(len(request.Entries))
		} else {
			reply.Note = note{Refused: true, Last: r.LastLog}
		}
	case *raft.InstallSnapshotResponse:
		reply.Term = r.Term
		if r.Success {
			reply.Holds = rpc.Command.(*raft.InstallSnapshotRequest).LastLogIndex
		}
	case *raft.RequestVoteResponse:
		reply.Term = r.Term
		if r.Granted {
			reply.VotesFor = from
			n.stores.showTornVote(r.Term, from)
		}
	case *raft.RequestPreVoteResponse:
		reply.Term = r.Term
		if !r.Granted {
			reply.Type = "PreVoteRefusedReply"
		}
	}
	return reply
}

func isOfTransfer(rpc raft.RPC) bool {
	switch request := rpc.Command.(type) {
	case *raft.TimeoutNowRequest:
		return true
	case *raft.RequestVoteRequest:
		return request.LeadershipTransfer
	}
	return false
}

func (n *node) decodeRequest(m *wavetank.Message) raft.RPC {
	var request any
	switch m.Type {
	case "AppendEntries", "Heartbeat":
		request = new(raft.AppendEntriesRequest)
	case "RequestVote":
		request = new(raft.RequestVoteRequest)
	case "RequestPreVote":
		request = new(raft.RequestPreVoteRequest)
	case "TimeoutNow":
		request = new(raft.TimeoutNowRequest)
	case "InstallSnapshot":
		var install installRequest
		wavetank.Decode(m.Data, &install)
		if len(n.stores.received) < len(install.Covered) {
			n.stores.received = install.Covered
		}
		return raft.RPC{Command: &install.Request, Reader: bytes.NewReader(install.Data)}
	}
	wavetank.Decode(m.Data, request)
	return raft.RPC{Command: request}
}
