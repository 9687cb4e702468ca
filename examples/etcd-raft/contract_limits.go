package main

// This file checks that the library keeps the limits in its Config. It counts what goes in and
// out, because the library's own counters would repeat the library's bugs.

type usage struct {
	windows map[uint64]*window // by follower
	// applyingBytes is the size of the entries that are handed out, but not applied.
	applyingBytes uint64
	// uncommittedBytes is at most the size of the commands that the leader of proposalTerm has
	// accepted, but not applied. Forwarded commands are not counted.
	uncommittedBytes uint64
	proposalTerm     uint64
	// Each heartbeat needs a read, or HeartbeatTick ticks.
	ticks, reads int
	heartbeats   map[uint64]int // by follower
}

// A window is what the messages of one term show of the flow to a follower.
type window struct {
	term         uint64
	acknowledged uint64
	inFlight     []flight // consecutive, oldest first
}

// A flight is a message with entries.
type flight struct{ lastIndex, bytes uint64 }

func (s *server) windowOf(follower, term uint64) *window {
	if w := s.used.windows[follower]; w == nil || w.term != term {
		s.used.windows[follower] = &window{term: term}
	}
	return s.used.windows[follower]
}

func (s *server) countReceived(m message) {
	switch kind := typeOf(m); {
	case kind == msgReadIndex:
		s.used.reads++
	case kind == msgAppResp && !get(m.Reject) && get(m.Term) == s.state.term:
		w := s.windowOf(get(m.From), s.state.term)
		w.acknowledged = max(w.acknowledged, get(m.Index))
	}
}

func (s *server) countSent(m message) {
	to := get(m.To)
	switch kind := typeOf(m); {
	case kind == msgHeartbeat:
		s.used.heartbeats[to]++
		if s.used.ticks/s.start.HeartbeatTicks+s.used.reads < s.used.heartbeats[to] {
			s.failf("a leader sends heartbeats every HeartbeatTick ticks, and for reads",
				"too many heartbeats to %d", to)
		}
	case kind == msgSnap:
		s.windowOf(to, get(m.Term)).inFlight = nil
	case kind == msgApp && len(m.Entries) != 0:
		if exceeds(m.Entries, s.options.MessageBytes) {
			s.failf("several entries do not exceed MaxSizePerMsg", "a message has too many entries")
		}
		// Version 3.4 frees a place in the window for each reply to a heartbeat.
		if hasNewerFeatures {
			s.countInFlight(m)
		}
	}
}

func (s *server) countInFlight(m message) {
	to := get(m.To)
	w := s.windowOf(to, get(m.Term))
	// A leader that goes back considers its earlier messages lost.
	if count := len(w.inFlight); count != 0 && w.inFlight[count-1].lastIndex != get(m.Index) {
		w.inFlight = nil
	}
	for len(w.inFlight) != 0 && w.inFlight[0].lastIndex <= w.acknowledged {
		w.inFlight = w.inFlight[1:]
	}
	if s.options.InflightMessages <= len(w.inFlight) {
		s.failf("at most MaxInflightMsgs messages are in flight",
			"entries are sent to %d with %d messages in flight", to, len(w.inFlight))
	}
	var bytes uint64
	for _, f := range w.inFlight {
		bytes += f.bytes
	}
	// The message that crosses the limit is allowed.
	if limit := s.options.inflightBytes; limit != 0 && limit <= bytes {
		s.failf("no entries are sent once MaxInflightBytes are in flight",
			"entries are sent to %d with %d bytes in flight", to, bytes)
	}
	lastIndex := get(m.Index) + uint64(len(m.Entries))
	w.inFlight = append(w.inFlight, flight{lastIndex: lastIndex, bytes: payloadBytes(m.Entries)})
}

// forgetRemoved drops the windows of former members, which the next change may add again.
func (s *server) forgetRemoved() {
	for id := range s.used.windows {
		if !s.tracks(id) {
			delete(s.used.windows, id)
		}
	}
}

func (s *server) countHandedOut(committed []entry) {
	if len(committed) == 0 {
		return
	}
	limit := s.options.applyingBytes
	if limit <= s.used.applyingBytes || exceeds(committed, limit-s.used.applyingBytes) {
		s.failf("the entries that are being applied exceed MaxCommittedSizePerReady by at most one",
			"too many entries are handed out, with %d bytes still being applied", s.used.applyingBytes)
	}
	s.used.applyingBytes += encodedBytes(committed)
}

func (s *server) countApplied(committed []entry) {
	s.used.applyingBytes -= encodedBytes(committed)
	// The entries may be from an earlier leader.
	s.used.uncommittedBytes -= min(s.used.uncommittedBytes, payloadBytes(committed))
}

// countProposal is called when the leader of this term has accepted a command.
func (s *server) countProposal(term, bytes uint64) {
	if s.used.proposalTerm != term {
		s.used.proposalTerm = term
		s.used.uncommittedBytes = 0
	}
	isFirst := s.used.uncommittedBytes == 0
	s.used.uncommittedBytes += bytes
	if limit := s.options.uncommittedBytes; limit != 0 && !isFirst && limit < s.used.uncommittedBytes {
		s.failf("several uncommitted commands do not exceed MaxUncommittedEntriesSize",
			"a leader has accepted %d bytes, with a limit of %d", s.used.uncommittedBytes, limit)
	}
}

// exceeds reports whether entries break a size limit. A single entry never does.
func exceeds(entries []entry, limit uint64) bool {
	return 1 < len(entries) && limit < encodedBytes(entries)
}

func encodedBytes(entries []entry) (bytes uint64) {
	for _, e := range entries {
		bytes += uint64(encodedSize(e))
	}
	return bytes
}

func payloadBytes(entries []entry) (bytes uint64) {
	for _, e := range entries {
		bytes += uint64(len(e.Data))
	}
	return bytes
}
