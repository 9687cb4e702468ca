package lab

import (
	"errors"
	"slices"
	"unsafe"

	"wavetank/internal/bubble"
	"wavetank/internal/preempt"
)

var (
	errNotLeader = errors.New("it is not the leader")
	errUnsettled = errors.New("a goroutine is held while it changes the log")
)

// Propose implements [wavetank.Raft].
func (n *node) Propose(command string) error {
	n.awaitPeer()
	p := &proposal{node: n, command: command}
	p.takeTurn()
	defer p.endTurn()
	leads := n.awaitLock()
	position, err := n.nextPosition()
	switch {
	case !leads:
		return errNotLeader
	case err != nil && n.IsPreempted():
		return errUnsettled
	case err != nil:
		n.Failf(checkLog, "its log in memory %v", err)
	}
	p.position = position
	p.labelled = label(position, command)
	var index int
	preempt.Around(p.hold, func() { index, _, leads = n.peer.Start(p.labelled) })
	// It may have been deposed after it has appended the command, which may still be committed.
	if !leads && !p.isAppended() {
		return errNotLeader
	}
	if leads && !n.shape.hasNoOps && uint64(index) != p.position && p.isAppended() {
		n.Failf(checkStart, "Start returned index %d, but appended the command at %s, so it must return %d",
			index, n.shape.ownIndex(p.position), p.position)
	}
	return nil
}

// awaitLock waits until the solution's lock is free, so that the log cannot grow before Start takes
// it. It reports whether the server leads.
func (n *node) awaitLock() (leads bool) {
	bubble.Shielded(func() { _, leads = n.peer.GetState() })
	return leads
}

// nextPosition returns the position that a command would get now.
func (n *node) nextPosition() (uint64, error) {
	log, err := n.logInMemory()
	return uint64(len(log) + 1), err
}

// A proposal is a command during its call of Start.
type proposal struct {
	node        *node
	command     string
	position    uint64
	labelled    any // a string, as Start gets it
	wasAppended bool
	hasTurn     bool
}

// takeTurn waits until no other command can get the same position.
func (p *proposal) takeTurn() {
	p.node.proposing.take()
	p.hasTurn = true
}

func (p *proposal) endTurn() {
	if p.hasTurn {
		p.hasTurn = false
		p.node.proposing.release()
	}
}

// isAppended reports whether the log in memory has the command, or has had it.
func (p *proposal) isAppended() bool {
	n := p.node
	isOwn := func(e entry) bool { return e.position == p.position && e.command == p.command }
	p.wasAppended = p.wasAppended || slices.ContainsFunc(n.shape.entries(n.read(n.shape.log)), isOwn)
	return p.wasAppended
}

// hold is called while Start is preempted. Afterwards the command may get another position.
//
// Other calls of Start overtake it only before a lock. Before a send, it may own a channel that
// serves as a lock. GetState would then wait for this call, and this call for its turn.
func (p *proposal) hold(isLock bool, wait func()) {
	isAppended := p.isAppended()
	if isLock {
		p.endTurn()
	}
	wait()
	if isAppended {
		return
	}
	if isLock {
		p.takeTurn()
		p.node.awaitLock()
	}
	if position, err := p.node.nextPosition(); err == nil {
		p.position = position
		overwrite(p.labelled, label(position, p.command))
	}
}

// overwrite changes the string in an interface value, and so in the copy that Start has of it.
func overwrite(boxed any, text string) {
	type layout struct{ kind, data unsafe.Pointer }
	*(*string)((*layout)(unsafe.Pointer(&boxed)).data) = text
}

// A token is a lock that does not keep its holder from being preempted, as a sync.Mutex does.
type token chan struct{}

func newToken() token    { return make(token, 1) }
func (t token) take()    { t <- struct{}{} }
func (t token) release() { <-t }
