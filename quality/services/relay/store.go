//go:build wavetank

package main

import (
	"bytes"
	"encoding/json"
	"maps"
	"net"
	"os"
	"sync"
	"time"
)

// eventBytes is the size of the event for a write. That of the key "large" exceeds every send buffer.
func eventBytes(key string) int {
	if key == "large" {
		return 2 << 20
	}
	return 1
}

// A store commits in groups: one sync makes all writes durable that came before it.
type store struct {
	changed          *sync.Cond
	values           map[string]string // nil until they are loaded
	written, durable int
	subscriber       net.Conn
}

var primary = store{changed: sync.NewCond(&sync.Mutex{})}

// lockWhen locks the store once it is loaded and the condition holds.
func (s *store) lockWhen(holds func() bool) {
	s.changed.L.Lock()
	for s.values == nil || !holds() {
		s.changed.Wait()
	}
}

func (s *store) lock() { s.lockWhen(func() bool { return true }) }

func (s *store) unlock() {
	s.changed.L.Unlock()
	s.changed.Broadcast()
}

func (s *store) awaitDurable(write int) {
	s.lockWhen(func() bool { return s.durable >= write })
	s.unlock()
}

func (s *store) get(key string) string {
	s.lock()
	value, write := s.values[key], s.written
	s.unlock()
	s.awaitDurable(write)
	return value
}

func (s *store) put(key, value string) {
	s.lock()
	s.values[key] = value
	s.written++
	write := s.written
	s.publish(make([]byte, eventBytes(key)))
	s.unlock()
	s.awaitDurable(write)
}

func (s *store) setSubscriber(peer net.Conn) {
	s.lock()
	defer s.unlock()
	s.subscriber = peer
}

// publish drops a subscriber that is too slow.
func (s *store) publish(event []byte) {
	if s.subscriber == nil {
		return
	}
	if bug != "blocked_by_subscriber" {
		must(s.subscriber.SetWriteDeadline(time.Now().Add(timeout)))
	}
	if _, err := s.subscriber.Write(event); err != nil {
		_ = s.subscriber.Close()
		s.subscriber = nil
	}
}

// run appends all values to a file, whenever some are not durable.
func (s *store) run() {
	file, err := os.OpenFile("log", os.O_CREATE|os.O_WRONLY|os.O_APPEND, 0o600)
	must(err)
	must(file.Sync())
	s.load()
	for {
		s.lockWhen(func() bool { return s.durable < s.written })
		values, covered := maps.Clone(s.values), s.written
		s.unlock()

		line, err := json.Marshal(values)
		must(err)
		// A power loss may have cut the last line short.
		_, err = file.WriteString("\n" + string(line))
		must(err)
		must(file.Sync())

		s.lock()
		s.durable = covered
		if bug == "late_write_acknowledged" {
			s.durable = s.written
		}
		s.unlock()
	}
}

func (s *store) load() {
	content, err := os.ReadFile("log")
	must(err)
	values := map[string]string{}
	// A torn write leaves zeros, and an invalid line changes nothing.
	for line := range bytes.FieldsFuncSeq(content, func(r rune) bool { return r == '\n' || r == 0 }) {
		_ = json.Unmarshal(line, &values)
	}
	s.changed.L.Lock()
	s.values = values
	s.unlock()
}
