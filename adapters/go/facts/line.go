package facts

// This file writes a fact as JSON. The package encoding/json takes locks and makes maps, which would
// change the run.

import "wavetank/internal/factsink"

type line []byte

// buffer can be shared, because only one goroutine of a simulated process runs at a time.
var buffer line

func (g Group) begin(fact string) line {
	return append(buffer[:0], '{').text("group", string(g)).text("fact", fact)
}

func (l line) send() {
	buffer = append(l, '}')
	if factsink.Send != nil {
		factsink.Send(buffer)
	}
}

func (g Group) started(s Start) {
	l := g.begin("started").text("id", s.ID).number("term", s.Term).text("vote", s.Vote)
	l = append(l.key("snapshot"), '{').number("index", s.SnapshotIndex).number("term", s.SnapshotTerm)
	l = append(l, '}')
	if s.InMemory {
		l = append(l.key("in_memory"), "true"...)
	}
	l = append(l.key("entries"), '[')
	for _, e := range s.Entries {
		l = append(l.separated(), '{').entry(e)
		l = append(l, '}')
	}
	append(l, ']').send()
}

func (l line) entry(e Entry) line {
	return l.number("index", e.Index).number("term", e.Term).number("digest", e.Digest)
}

func (l line) promise(p Promise) line {
	l = append(l.key("promise"), '{').number("term", p.Term).text("vote", p.Vote).number("holds", p.Holds)
	return append(l, '}')
}

func (l line) separated() line {
	if last := l[len(l)-1]; last == '{' || last == '[' {
		return l
	}
	return append(l, ',')
}

func (l line) key(name string) line {
	l = append(l.separated(), '"')
	l = append(l, name...)
	return append(l, '"', ':')
}

func (l line) number(name string, value uint64) line { return appendNumber(l.key(name), value) }

func (l line) text(name, value string) line { return l.key(name).quoted(value) }

func (l line) texts(name string, values []string) line {
	l = append(l.key(name), '[')
	for _, value := range values {
		l = l.separated().quoted(value)
	}
	return append(l, ']')
}

// quoted writes each byte that is not valid UTF-8 as a character of its own, so that different names stay different.
func (l line) quoted(value string) line {
	const digits, invalid = "0123456789abcdef", '\uFFFD'
	l = append(l, '"')
	for position, letter := range value {
		if b := value[position]; b < ' ' || b == '"' || b == '\\' || letter == invalid {
			l = append(l, '\\', 'u', '0', '0', digits[b>>4], digits[b&15])
		} else {
			l = append(l, string(letter)...)
		}
	}
	return append(l, '"')
}

func appendNumber(to []byte, number uint64) []byte {
	if number >= 10 {
		to = appendNumber(to, number/10)
	}
	return append(to, '0'+byte(number%10))
}
