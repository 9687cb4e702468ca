package wavetank

import (
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strconv"
)

// A writer builds a line with the bytes that encoding/json would write, in a third of the time.
// It leaves the rare fields to that package.
type writer struct {
	line []byte
	err  error
}

func (w *writer) answer(a *answer) {
	w.text(`{"role":`, string(a.Role))
	w.number(`,"term":`, a.Term)
	w.optional(`,"vote":`, uint64(a.Vote))
	w.optional(`,"leader":`, uint64(a.Leader))
	w.number(`,"commit":`, a.Commit)
	if a.Log != nil {
		w.log(a.Log)
	}
	if len(a.Store) > 0 {
		w.store(a.Store)
	}
	if len(a.Send) > 0 {
		w.sends(a.Send)
	}
	if len(a.Reads) > 0 {
		w.value(`,"reads":`, a.Reads)
	}
	if a.Refuse != "" {
		w.text(`,"refuse":`, a.Refuse)
	}
	if a.Pending {
		w.raw(`,"pending":true`)
	}
	if len(a.Refused) > 0 {
		w.value(`,"refused":`, a.Refused)
	}
	if len(a.Reached) > 0 {
		w.value(`,"reached":`, a.Reached)
	}
	if len(a.Threads) > 0 {
		w.value(`,"threads":`, a.Threads)
	}
	if len(a.Progress) > 0 {
		w.value(`,"progress":`, a.Progress)
	}
	if len(a.Places) > 0 {
		w.value(`,"places":`, a.Places)
	}
	if len(a.Preempted) > 0 {
		w.value(`,"preempted":`, a.Preempted)
	}
	w.number(`,"ticks":`, uint64(a.Ticks))
	w.raw("}")
}

func (w *writer) log(log *newEntries) {
	w.number(`,"log":{"after":`, log.After)
	w.raw(`,"entries":[`)
	for i, entry := range log.Entries {
		w.comma(i)
		w.number(`{"term":`, entry.Term)
		if entry.Command != "" {
			w.text(`,"command":`, entry.Command)
		}
		if entry.Change != nil {
			w.value(`,"change":`, entry.Change)
		}
		w.raw("}")
	}
	w.raw("]}")
}

func (w *writer) store(store map[string][]byte) {
	w.raw(`,"store":{`)
	for i, key := range slices.Sorted(maps.Keys(store)) {
		w.comma(i)
		w.text("", key)
		if value := store[key]; value != nil {
			w.bytes(":", value)
		} else {
			w.raw(":null")
		}
	}
	w.raw("}")
}

func (w *writer) sends(sends []send) {
	w.raw(`,"send":[`)
	for i := range sends {
		w.comma(i)
		w.number(`{"to":`, uint64(sends[i].To))
		if sends[i].Early {
			w.raw(`,"early":true`)
		}
		w.envelope(&sends[i].Message)
		w.raw("}")
	}
	w.raw("]")
}

func (w *writer) envelope(e *envelope) {
	w.text(`,"message":{"type":`, e.Type)
	w.number(`,"term":`, e.Term)
	w.optional(`,"votes_for":`, uint64(e.VotesFor))
	w.optional(`,"holds":`, e.Holds)
	if e.Note != nil {
		w.value(`,"note":`, e.Note)
	}
	if len(e.Data) > 0 {
		w.bytes(`,"data":`, e.Data)
	}
	w.optional(`,"call":`, uint64(e.Call))
	w.optional(`,"answers":`, uint64(e.Answers))
	w.raw("}")
}

func (w *writer) raw(s string) { w.line = append(w.line, s...) }

// comma comes before the element of a list with this index.
func (w *writer) comma(index int) {
	if index > 0 {
		w.raw(",")
	}
}

func (w *writer) number(prefix string, number uint64) {
	w.raw(prefix)
	w.line = strconv.AppendUint(w.line, number, 10)
}

// optional leaves out a zero.
func (w *writer) optional(prefix string, number uint64) {
	if number != 0 {
		w.number(prefix, number)
	}
}

func (w *writer) text(prefix, text string) {
	if !isPlain(text) {
		w.value(prefix, text)
		return
	}
	w.raw(prefix)
	w.raw(`"`)
	w.raw(text)
	w.raw(`"`)
}

// isPlain reports whether encoding/json writes a text without escapes.
func isPlain(text string) bool {
	for _, c := range []byte(text) {
		if c < ' ' || '~' < c || c == '"' || c == '\\' || c == '<' || c == '>' || c == '&' {
			return false
		}
	}
	return true
}

func (w *writer) bytes(prefix string, data []byte) {
	w.raw(prefix)
	w.raw(`"`)
	w.line = base64.StdEncoding.AppendEncode(w.line, data)
	w.raw(`"`)
}

func (w *writer) value(prefix string, value any) {
	data, err := json.Marshal(value)
	w.err = errors.Join(w.err, err)
	w.raw(prefix)
	w.line = append(w.line, data...)
}
