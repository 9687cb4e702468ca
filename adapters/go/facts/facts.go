// Package facts lets a service report what its Raft does, so that wavetank can check Raft's own rules.
// See docs/facts.md for a guide.
//
// Without the build tag wavetank, all calls compile to nothing. Put arguments that are costly to compute
// behind `if facts.Enabled`.
//
// Report each change before the write that stores it, and while holding the lock that protects it.
// A call never blocks, and lets no other goroutine run.
package facts

// This package has no imports that need initialising. They would change the order of a service's init
// functions, and with it the run.

// A Group names one Raft group. The name is the same on all servers, and may be empty if there is only one.
type Group string

// A Role is the role of a member.
type Role string

// A member that asks for pre-votes is a Follower.
const (
	Follower  Role = "follower"
	Candidate Role = "candidate"
	Leader    Role = "leader"
)

// An Entry is one entry of a log, whose first index is 1.
type Entry struct {
	Index, Term uint64
	// Digest stands for the content. See [Digest].
	Digest uint64
}

// A Start is the state that a member has read from its disk.
type Start struct {
	// ID is the name by which the other members know it.
	ID   string
	Term uint64
	// Vote is the ID of the candidate for which it has voted in Term, or empty.
	Vote string
	// SnapshotIndex and SnapshotTerm identify the last entry that its snapshot covers.
	SnapshotIndex, SnapshotTerm uint64
	Entries                     []Entry
	// InMemory is true if this member stores nothing.
	InMemory bool
}

// A Promise is what a message tells its receiver to rely on.
type Promise struct {
	Term uint64
	// Vote is the ID of a candidate, if the message grants a vote.
	Vote string
	// Holds is the last acknowledged index, if the message acknowledges entries.
	Holds uint64
}

// Members is a configuration. The IDs may be in any order.
type Members struct {
	Voters, Learners []string
	// Outgoing has the old voters of a joint configuration.
	Outgoing []string
}

// Started must be the first fact about a group in each process.
func (g Group) Started(s Start) {
	if Enabled {
		g.started(s)
	}
}

// State reports the member's term, vote and role, after any of them may have changed.
func (g Group) State(term uint64, vote string, role Role) {
	if Enabled {
		g.begin("state").number("term", term).text("vote", vote).text("role", string(role)).send()
	}
}

// Appended reports a new entry. It replaces any other entry at its index, and all later ones.
func (g Group) Appended(e Entry) {
	if Enabled {
		g.begin("appended").entry(e).send()
	}
}

// Removed reports that the log loses the entry at this index, and all later ones.
func (g Group) Removed(from uint64) {
	if Enabled {
		g.begin("removed").number("from", from).send()
	}
}

// Committed reports that the member acts on its entries up to this index, for example by applying them.
func (g Group) Committed(index uint64) {
	if Enabled {
		g.begin("committed").number("index", index).send()
	}
}

// Snapshot reports a snapshot that the member has taken or received, by its last entry. Unless the log has
// that entry, the snapshot replaces the whole log.
func (g Group) Snapshot(index, term uint64) {
	if Enabled {
		g.begin("snapshot").number("index", index).number("term", term).send()
	}
}

// SnapshotBegun reports that the member is about to write a snapshot, for which it calls [Group.Snapshot] only
// if that write succeeds.
func (g Group) SnapshotBegun(index, term uint64) {
	if Enabled {
		g.begin("snapshot_begun").number("index", index).number("term", term).send()
	}
}

// Members reports the configuration that results from the entries that the member has applied. Call it after
// [Group.Started], and whenever that configuration changes.
func (g Group) Members(m Members) {
	if Enabled {
		g.begin("members").texts("voters", m.Voters).texts("outgoing", m.Outgoing).texts("learners", m.Learners).send()
	}
}

// Promised reports a message that the member is about to send, or has queued until its state is durable.
func (g Group) Promised(p Promise) {
	if Enabled {
		g.begin("promised").promise(p).send()
	}
}

// Arrived reports that the member has received this promise from the member with this ID.
func (g Group) Arrived(from string, p Promise) {
	if Enabled {
		g.begin("arrived").text("from", from).promise(p).send()
	}
}

// Deleted reports that the member is about to delete its state on purpose.
func (g Group) Deleted() {
	if Enabled {
		g.begin("deleted").send()
	}
}

// Digest adds data to the digest of an entry. Begin with 0, or with the type of the entry.
func Digest(digest uint64, data []byte) uint64 {
	const offset, prime = 14695981039346656037, 1099511628211 // FNV-1a
	if !Enabled {
		return 0
	}
	digest = (digest ^ offset) * prime
	for _, b := range data {
		digest = (digest ^ uint64(b)) * prime
	}
	return digest
}

// ID returns the ID of a member that has a number. It is empty for 0, which stands for no vote.
func ID(number uint64) string {
	if !Enabled || number == 0 {
		return ""
	}
	return string(appendNumber(nil, number))
}
