package lab

import (
	"reflect"
	"regexp"
	"slices"
	"strings"

	"wavetank"
	"wavetank/lab/labrpc"
)

// callTimeouts is how many election timeouts a call waits. The course's network also delivers
// replies that are several terms late.
const callTimeouts = 3

// A request is the data of a message.
type request struct {
	Method string
	Args   []byte
	// Covered are the entries of the snapshot in Args, which wavetank wants to see in the
	// receiver's log. The solution does not get them.
	Covered []wavetank.Entry
}

// The types of messages that the checks know.
const (
	typePreVote  = "RequestPreVote"
	typeVote     = "RequestVote"
	typeAppend   = "AppendEntries"
	typeSnapshot = "InstallSnapshot"
)

var (
	termName     = regexp.MustCompile(`^(cur|curr|current|leaders?|candidates?|sender|my)?term(id|num)?$`)
	appendName   = regexp.MustCompile(`append(entry|entries)?(handler|rpc)?$`)
	lastTermName = regexp.MustCompile(`^lastincluded?term$`)
)

// call sends an RPC of the solution.
func (n *node) call(to int, method string, args, reply any) bool {
	r := request{Method: method, Args: labrpc.Marshall(args)}
	r.Covered = n.coverage.entriesOf(findSnapshot(r.Args))
	fields := sentFields(reflect.ValueOf(args))
	m := &wavetank.Message{
		Type: n.shape.typeOf(method, fields),
		Term: n.termOf(fields),
		Note: n.note(fields),
		Data: wavetank.Encode(r),
	}
	if m.Type == typeVote {
		m.VotesFor = n.ID
		n.askedTerm = max(n.askedTerm, m.Term)
	}
	n.checkSnapshotTerm(findSnapshot(r.Args), fields)
	if n.isSurelyAppend(method, fields) {
		n.checkSender(m.Term)
	}
	answer, err := n.Call(n.idOf(int64(to)), m, callTimeouts*n.ElectionTimeout)
	if err != nil {
		return false
	}
	labrpc.Unmarshall(answer.Data, reply)
	return true
}

// isSurelyAppend reports whether an RPC is an AppendEntries that names its term. Some solutions
// send their replies as RPCs too.
func (n *node) isSurelyAppend(method string, args []field) bool {
	isTerm := func(f field) bool { return termName.MatchString(f.lastName()) }
	return appendName.MatchString(strings.ToLower(method)) &&
		slices.ContainsFunc(args, n.shape.holdsEntries) && slices.ContainsFunc(args, isTerm)
}

// checkSender fails if the server cannot be the leader of the term of its AppendEntries. GetState
// would not tell, since a leader may have stepped down before its goroutine sends.
func (n *node) checkSender(term uint64) {
	hasCampaigned := term <= max(n.askedTerm, n.ledTerm) || n.inMemory().vote == n.ID
	if !hasCampaigned {
		n.Failf(checkLeader, "it sent AppendEntries with term %d, but was not a candidate in that term. "+
			"Does it check its role again after releasing the lock?\nsent in %v",
			n.shape.ownTerm(term), callers())
	}
}

// checkSnapshotTerm fails if an RPC has a snapshot, and names another term than that of its last
// entry. The receiver would only go wrong much later.
func (n *node) checkSnapshotTerm(sent snapshot, args []field) {
	// With no-ops, a snapshot may cover more than its bytes say.
	if sent.Position == 0 || n.shape.hasNoOps {
		return
	}
	for _, f := range args {
		term, ok := integer(f.value)
		if want := n.shape.ownTerm(sent.Term); ok && lastTermName.MatchString(f.lastName()) && term != want {
			n.Failf(checkSnapshot, "it sent a snapshot with %s %d, but its last entry, at %s, has term %d\n"+
				"sent in %v", f.name, term, n.shape.ownIndex(sent.Position), want, callers())
		}
	}
}

// Serve implements [wavetank.Raft].
func (n *node) Serve(from wavetank.ID, m *wavetank.Message) *wavetank.Message {
	n.awaitPeer()
	var r request
	wavetank.Decode(m.Data, &r)
	// A snapshot that only has more no-ops than its own may be refused. The log will show that.
	sent := findSnapshot(r.Args)
	if len(r.Covered) > 0 && sent.CommandIndex == n.latestSnapshot().CommandIndex {
		n.coverage.offer(sent, r.Covered, uint64(len(r.Covered)))
	} else {
		n.coverage.learn(sent, r.Covered)
	}
	args, result := handle(n.peer, r.Method, r.Args)

	fields := sentFields(result)
	reply := &wavetank.Message{
		Type: m.Type + "Reply",
		Term: n.termInMemory(),
		Note: n.note(fields),
		Data: labrpc.Marshall(result.Interface()),
	}
	isCurrent := reply.Term == m.Term
	succeeded, says := success(fields)
	switch m.Type {
	case typePreVote:
		if succeeded {
			reply.Term = m.Term
		} else {
			reply.Type = "PreVoteRefusedReply"
		}
	case typeVote:
		if succeeded || !says && isCurrent && n.inMemory().vote == from {
			reply.VotesFor = from
			reply.Term = m.Term
		}
	case typeAppend, typeSnapshot:
		if isCurrent && from != n.ID {
			n.leader = from
			n.leaderTerm = m.Term
		}
		asked := sentFields(args)
		holds := func(position uint64) bool { return isCurrent && n.holdsLast(n.shape.sentEntries(asked), position) }
		// A refusal of an old request may have a match index, which is about a later leader's log.
		if last := n.shape.acknowledged(asked, fields, holds); last != 0 && (succeeded || isCurrent) {
			reply.Holds = last
			reply.Term = m.Term
		}
	}
	return reply
}

// holdsLast reports whether the log in memory has the last of these entries at this position.
func (n *node) holdsLast(sent []entry, position uint64) bool {
	log, err := n.logInMemory()
	return err == nil && 0 < position && position <= uint64(len(log)) &&
		int64(log[position-1].Term) == sent[len(sent)-1].term
}

// typeOf returns the paper's name of an RPC.
func (s *shape) typeOf(method string, args []field) string {
	name := strings.ToLower(method)
	isPreVote := strings.Contains(name, "pre") || slices.ContainsFunc(args, func(f field) bool {
		return strings.Contains(f.lastName(), "pre") && f.value.Kind() == reflect.Bool && f.value.Bool()
	})
	isVote := strings.Contains(name, "vote") || strings.Contains(name, "elect")
	switch {
	case isVote && isPreVote:
		return typePreVote
	case isVote:
		return typeVote
	case strings.Contains(name, "snap"):
		return typeSnapshot
	case strings.Contains(name, "append") || strings.Contains(name, "heart") || slices.ContainsFunc(args, s.holdsEntries):
		return typeAppend
	}
	return method
}

func (n *node) termOf(args []field) uint64 {
	for _, f := range args {
		if term, ok := integer(f.value); ok && termName.MatchString(f.lastName()) {
			return n.shape.shownTerm(term)
		}
	}
	return n.termInMemory()
}

// holdsEntries reports whether a field of a message is a slice of the log's entries.
func (s *shape) holdsEntries(f field) bool {
	if !s.log.value.IsValid() {
		return false
	}
	element := follow(s.log.value).Type().Elem()
	return f.value.Kind() == reflect.Slice && f.value.Type().Elem() == element
}

// note returns the numbers and flags of a message, under the solution's names, for traces.
func (n *node) note(fields []field) map[string]any {
	note := map[string]any{}
	for _, f := range fields {
		if number, ok := integer(f.value); ok && f.lastName() != "term" {
			note[f.name] = number
		} else if f.value.Kind() == reflect.Bool {
			note[f.name] = f.value.Bool()
		} else if n.shape.holdsEntries(f) {
			note[f.name] = f.value.Len()
		}
	}
	return note
}
