package lab

import (
	"cmp"
	"errors"
	"reflect"
	"slices"
)

// snapshotInterval is that of the course's tester. Most runs have another one.
const snapshotInterval = 10

// A service reads applyCh and takes snapshots, as the course's tester does.
type service struct {
	applied uint64 // the last CommandIndex
	// unchecked are the commands that were applied during this input.
	unchecked []entry
	// last is where the last command was applied, unless a snapshot was applied since. It has no term.
	last snapshot
	// taken is the last snapshot that the solution was given, until it has saved it.
	taken snapshot
	// obsolete is how the log in memory began when taken was given, up to the last entry that it covers.
	obsolete []entry
	// wanted is the position at which the next snapshot is due, because an operator has asked for it.
	wanted uint64
	// taking keeps the calls of Snapshot and CondInstallSnapshot in order.
	taking token
}

func (n *node) runService(applyCh reflect.Value) {
	for message := range applyCh.Seq() {
		if isSet(message, "SnapshotValid") {
			n.applySnapshot(message)
		} else if isSet(message, "CommandValid") {
			n.applyCommand(message)
		}
	}
}

func isSet(message reflect.Value, name string) bool {
	flag := message.FieldByName(name)
	return flag.Kind() == reflect.Bool && flag.Bool()
}

func (n *node) applyCommand(message reflect.Value) {
	number, _ := integer(message.FieldByName("CommandIndex"))
	index := uint64(number)
	// The tester of 2021 ignores commands that come again.
	if index == 0 || index <= n.service.applied && n.solution.CondInstallSnapshot {
		return
	}
	if index != n.service.applied+1 {
		n.Failf(checkApplyCh, "applyCh received CommandIndex %d, but %d was expected", index, n.service.applied+1)
	}
	n.service.applied = index
	if n.shape.log.name == "" {
		n.Fatalf("wavetank cannot test commands, because it did not recognise your log. "+
			"It needs a field like this: %s `wavetank:%q`", exampleLog, soughtLog.tag)
	}

	position, command := unlabel(message.FieldByName("Command"))
	if position == 0 && !n.shape.hasNoOps {
		n.Failf(checkApplyCh, "applyCh received CommandIndex %d with a command that was never passed to Start", index)
	}
	if position == 0 {
		return
	}
	if position != index && !n.shape.hasNoOps {
		n.Failf(checkApplyCh, "applyCh received CommandIndex %d with the command for %s", index, n.shape.ownIndex(position))
	}
	n.service.unchecked = append(n.service.unchecked, entry{position: position, command: command})
	interval := cmp.Or(n.Limits.SnapshotEntries, snapshotInterval)
	n.service.last = snapshot{CommandIndex: index, Position: position}
	isDue := (index+1)%uint64(interval) == 0 || position == n.service.wanted
	if isDue && !n.shape.savesNothing {
		n.takeSnapshot()
	}
}

// TakeSnapshot implements [wavetank.SnapshotTaker].
func (n *node) TakeSnapshot() error {
	n.awaitPeer()
	if n.shape.savesNothing || n.shape.keepsLog {
		return errors.New("its Snapshot does not shorten the log yet")
	}
	position := min(n.commit, uint64(len(n.Log())))
	for position > 0 && n.Log()[position-1].Command == "" {
		position--
	}
	if position == 0 {
		return errors.New("no command is committed")
	}
	if position <= n.savedSnapshot().Position || position <= n.latestSnapshot().Position && n.hasTrimmed() {
		return nil
	}
	// Many solutions send on applyCh only when a timer fires.
	if n.service.last.Position < position {
		n.service.wanted = position
		return nil
	}
	n.takeSnapshot()
	return nil
}

// hasTrimmed reports whether the solution has shortened its log since the last call of Snapshot.
// It may decline a snapshot.
func (n *node) hasTrimmed() bool {
	held, obsolete := n.shape.entries(n.read(n.shape.log)), n.service.obsolete
	return len(held) < len(obsolete) || !slices.Equal(held[:len(obsolete)], obsolete)
}

// takeSnapshot gives the solution a snapshot of what it has applied.
func (n *node) takeSnapshot() {
	n.service.taking.take()
	defer n.service.taking.release()
	index := n.service.last.CommandIndex
	position := n.service.last.Position
	// A snapshot from the leader may have been applied since.
	if index == 0 {
		return
	}
	taker, ok := n.peer.(interface{ Snapshot(int, []byte) })
	log, err := n.logInMemory()
	// What is wrong with the log is reported when it is saved, or by checkApplied.
	if !ok || err != nil || uint64(len(log)) < position {
		return
	}
	taken := snapshot{index, position, log[position-1].Term}
	n.coverage.offer(taken, log, n.commitInMemory())
	n.Reached(momentSnapshotTaken)
	n.service.taken = taken
	held := n.shape.entries(n.read(n.shape.log))
	n.service.obsolete = held[:1+slices.IndexFunc(held, func(e entry) bool { return e.position == position })]
	taker.Snapshot(int(index), taken.bytes())
}

func (n *node) applySnapshot(message reflect.Value) {
	n.service.taking.take()
	defer n.service.taking.release()
	data := message.FieldByName("Snapshot").Bytes()
	term, _ := integer(message.FieldByName("SnapshotTerm"))
	index, _ := integer(message.FieldByName("SnapshotIndex"))
	installer, ok := n.peer.(interface{ CondInstallSnapshot(int, int, []byte) bool })
	if ok && n.solution.CondInstallSnapshot && !installer.CondInstallSnapshot(int(term), int(index), data) {
		return
	}
	if actual := findSnapshot(data).CommandIndex; actual != uint64(index) {
		n.Failf(checkApplyCh, "applyCh received SnapshotIndex %d with a snapshot that was taken at index %d", index, actual)
	}
	n.Reached(momentSnapshotApplied)
	n.service.applied = uint64(index)
	n.service.last = snapshot{}
}

// checkApplied compares the applied commands with the saved log, and counts them as committed.
func (n *node) checkApplied() {
	log := n.Log()
	for _, e := range n.service.unchecked {
		if uint64(len(log)) < e.position || log[e.position-1].Command != e.command {
			whose := "the log in the persister"
			if n.shape.savesNothing {
				whose = "its log"
			}
			n.Failf(checkApplyCh, "applyCh received a command for %s, but %s does not contain it", n.shape.ownIndex(e.position), whose)
		}
		n.commit = max(n.commit, e.position)
	}
	n.service.unchecked = nil
}
