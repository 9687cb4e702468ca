package lab

// What a reply to AppendEntries acknowledges.
//
// In Figure 2, a successful reply acknowledges all entries of its request. Many solutions instead
// put an index into the reply, and may then succeed without accepting all entries, as etcd does
// for a request that begins before the commit index.

import (
	"fmt"
	"reflect"
	"regexp"
	"slices"
	"strings"
)

// The tags for the fields of a reply.
const (
	tagSuccess = "success"
	tagMatch   = "match" // the last index that the follower shares with the leader
	tagNext    = "next"  // the index after that one
)

var successName = regexp.MustCompile(`grant|^(is|has)?(succ|ok$|agree|accept|voted?$|votefor)`)

// matchName matches the names of a match index or a next index. etcd calls its match index Index.
var matchName = regexp.MustCompile(`match|next|^(last)?ack|^index$`)

// success returns the flag by which a reply grants a vote or accepts entries, if it has one.
func success(reply []field) (succeeded, says bool) {
	for _, f := range reply {
		if f.value.Kind() != reflect.Bool {
			continue
		}
		if f.tag == tagSuccess {
			return f.value.Bool(), true
		}
		if successName.MatchString(f.lastName()) {
			// With several flags, one may only say that the request has arrived.
			succeeded = f.value.Bool() && (succeeded || !says)
			says = true
		}
	}
	return succeeded, says
}

// A matchField is a field of a reply that has behaved like a match index or a next index.
type matchField struct {
	name   string
	offset int64 // its value minus the last acknowledged position
}

// findMatchFields returns the fields that name this position or the next one, in a reply that has
// accepted the entries up to there.
func (s *shape) findMatchFields(reply []field, position int64) []matchField {
	var found []matchField
	_, hasFlag := success(reply)
	for _, f := range reply {
		value, ok := integer(f.value)
		offset := value - position
		isNear := offset == s.indexOffset() || offset == s.indexOffset()+1
		// A hint such as the length of the log has the same value in the trial. With a flag, taking it
		// for a match index would weaken the check. Without one, there would be no check otherwise.
		isPlausible := !hasFlag || matchName.MatchString(f.lastName())
		if ok && isNear && isPlausible && !strings.Contains(f.lastName(), "term") {
			found = append(found, matchField{f.name, offset})
		}
	}
	return found
}

// taggedMatch returns the position that a field with a tag acknowledges, if there is one.
func (s *shape) taggedMatch(reply []field) (position uint64, ok bool) {
	for _, f := range reply {
		if index, ok := integer(f.value); ok && (f.tag == tagMatch || f.tag == tagNext) {
			if f.tag == tagNext {
				index--
			}
			return uint64(max(0, index-s.indexOffset())), true
		}
	}
	return 0, false
}

// acknowledged returns the position up to which a reply acknowledges the leader's log, or zero.
// The function holds reports whether the follower's memory has the request's entry at a position.
func (s *shape) acknowledged(args, reply []field, holds func(position uint64) bool) uint64 {
	succeeded, says := success(reply)
	if says && !succeeded {
		return 0
	}
	if position, ok := s.taggedMatch(reply); ok {
		return position
	}
	// Only entries are acknowledged. Some solutions accept every heartbeat, and their leaders
	// conclude nothing from it.
	last := s.lastPosition(args)
	position, hasMatch := last, false
	for _, f := range reply {
		at := slices.IndexFunc(s.matchFields, func(m matchField) bool { return m.name == f.name })
		if index, ok := integer(f.value); ok && at >= 0 {
			// The leader may ignore a field without a tag, so that can only lower the position.
			position = min(position, uint64(max(0, index-s.matchFields[at].offset)))
			hasMatch = true
		}
	}
	// Without a flag, the field may also be the hint of a refusal.
	if says || hasMatch && position == last && holds(last) {
		return position
	}
	return 0
}

// sentEntries returns the entries of a request.
func (s *shape) sentEntries(args []field) []entry {
	if at := slices.IndexFunc(args, s.holdsEntries); at >= 0 {
		return s.entries(args[at].value)
	}
	return nil
}

// lastPosition returns the position of the last entry of a request, or zero if it is unknown.
func (s *shape) lastPosition(args []field) uint64 {
	var last uint64
	for _, e := range s.sentEntries(args) {
		if e.position != 0 {
			last = e.position
		} else if last != 0 {
			last++
		}
	}
	return last
}

// An exchange is an RPC of the trial.
type exchange struct {
	args, reply reflect.Value
}

// recogniseReply looks at the first reply that has accepted the last command, which is at this
// position. No commit index can have reached it yet.
func (t *trial) recogniseReply(position int64) {
	for _, e := range t.exchanges {
		reply := sentFields(e.reply)
		succeeded, says := success(reply)
		if t.lastPosition(sentFields(e.args)) != trialCommands || says && !succeeded {
			continue
		}
		t.matchFields = t.findMatchFields(reply, position)
		_, isTagged := t.taggedMatch(reply)
		t.hasUnreadableReplies = !says && !isTagged && len(t.matchFields) == 0
		t.replyRule = t.describeReply(reply)
		return
	}
}

// describeReply says what replies like this one are taken to acknowledge. It is empty if they are
// not checked.
func (s *shape) describeReply(reply []field) string {
	_, hasFlag := success(reply)
	for _, f := range reply {
		if !holdsInteger(f) || f.tag != tagMatch && f.tag != tagNext {
			continue
		}
		text := fmt.Sprintf("%s alone determines what a reply to AppendEntries acknowledges.", f.name)
		if !hasFlag && f.tag == tagMatch && s.indexOffset() != 0 {
			text += " Set it to -1 when rejecting a request, because 0 acknowledges your first entry."
		}
		return text
	}
	const all = "A successful reply to AppendEntries acknowledges all entries in the request"
	var names []string
	for _, m := range s.matchFields {
		names = append(names, m.name)
	}
	switch {
	case len(names) > 0:
		return fmt.Sprintf("%s, or fewer if %s is lower.", all, strings.Join(names, " or "))
	case hasFlag:
		return all + ". If it has a match index, tag that field with `wavetank:\"match\"`."
	}
	return ""
}
