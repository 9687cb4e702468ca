package wavetank

import "wavetank/internal/bubble"

// A watch tells a stale [Status] from a fresh one. Many libraries hold their lock while they sync.
// Their adapters then repeat an old Status, while the disk already has a new term or a new log.
// Together these would show a state that the library was never in, such as a leader without votes.
type watch struct {
	blockedTries int
	// The disk's term and cuts at the last fresh Status.
	freshTerm uint64
	freshCuts int
}

// Try lets [Raft.Status] call a function that may block, such as one that takes a lock. It returns as
// soon as f returns or blocks. If f blocks, it resumes during a later input, and Status should return
// the last values it saw. The Server corrects the role if the disk shows that it is out of date.
func (s *Server) Try(f func()) {
	s.blockedTries++
	go func() {
		bubble.Shielded(f)
		s.blockedTries--
	}()
	bubble.Wait()
}

// status returns a Status that fits the disk.
func (s *Server) status() Status {
	status := Status{Role: Follower}
	if s.raft != nil {
		status = s.raft.Status()
	}
	if s.blockedTries == 0 {
		s.freshTerm = s.term
		s.freshCuts = s.cuts
		return status
	}

	// A stale commit index is merely low, and stays as it is. If the log no longer reaches it, the
	// library has removed committed entries, which wavetank must see.
	isNewTerm := s.term != s.freshTerm
	switch {
	case isNewTerm && s.vote == s.ID:
		return Status{Role: Candidate, Commit: status.Commit}
	case isNewTerm, s.hasFollowed(), status.Role == "":
		return Status{Role: Follower, Commit: status.Commit}
	}
	return status
}

// hasFollowed reports whether the log shows that another server leads. A library may write the
// entries of a new leader before it writes that leader's term.
func (s *Server) hasFollowed() bool {
	hasLaterEntry := len(s.log) > 0 && s.term < s.log[len(s.log)-1].Term
	return hasLaterEntry || s.cuts != s.freshCuts
}
