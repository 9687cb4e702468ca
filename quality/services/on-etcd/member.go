//go:build wavetank

package main

// This file has the loop that saves, sends and applies what the library asks for.

import (
	"context"
	"encoding/json"
	"fmt"
	"log"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"wavetank/service"
)

const tick = 100 * time.Millisecond

// A member is this server's part of one group.
type member struct {
	raft     driver
	storage  *storage
	machine  *machine
	network  *network
	isLeader atomic.Bool
}

func startMember(group int) *member {
	m := &member{storage: openStorage(fmt.Sprintf("group-%d.log", group)), machine: newMachine()}
	m.machine.restore(must(m.storage.Snapshot()))
	m.raft = newDriver(&config{
		ID:                        *id,
		ElectionTick:              10,
		HeartbeatTick:             2,
		Storage:                   m.storage,
		MaxSizePerMsg:             512,
		MaxInflightMsgs:           16,
		CheckQuorum:               true,
		PreVote:                   true,
		DisableProposalForwarding: true,
	})
	m.network = listen(7000+group, m.step)
	go func() {
		for range time.Tick(tick) {
			m.raft.Tick()
		}
	}()
	if has("async") {
		go m.runAsync()
	} else {
		go m.run()
	}
	return m
}

func (m *member) run() {
	for {
		rd := m.nextReady()
		m.saveAndSend(record{rd.HardState, rd.Snapshot, rd.Entries}, rd.Messages)
		m.machine.apply(rd.CommittedEntries)
		m.raft.Advance()
		m.compact()
	}
}

// runAsync saves and applies in two other goroutines, while the library continues.
func (m *member) runAsync() {
	appends, applies := make(chan message, 1024), make(chan message, 1024)
	go func() {
		for request := range appends {
			m.saveAndSend(recordIn(request), responsesTo(request))
		}
	}()
	go func() {
		for request := range applies {
			m.machine.apply(request.Entries)
			m.send(responsesTo(request)...)
			m.compact()
		}
	}()
	for {
		for _, msg := range m.nextReady().Messages {
			switch kindOf(msg) {
			case "MsgStorageAppend":
				appends <- msg
			case "MsgStorageApply":
				applies <- msg
			default:
				m.send(msg)
			}
		}
	}
}

func (m *member) nextReady() ready {
	rd := m.raft.next()
	if rd.SoftState != nil {
		m.isLeader.Store(rd.Lead == *id)
	}
	return rd
}

func (m *member) saveAndSend(r record, messages []message) {
	if has("sends-before-saving") {
		// The library reads its storage as soon as it gets a response, so only the others get theirs early.
		var own []message
		for _, msg := range messages {
			if recipientOf(msg) == *id {
				own = append(own, msg)
			} else {
				m.send(msg)
			}
		}
		messages = own
	}
	m.storage.save(r, has("leader-never-syncs") && m.isLeader.Load())
	m.machine.restore(r.Snapshot)
	m.send(messages...)
}

func (m *member) send(messages ...message) {
	for _, msg := range messages {
		to := recipientOf(msg)
		if to == *id {
			m.step(msg)
			continue
		}
		m.network.send(to, msg)
		// If the snapshot is lost, the follower rejects the next entries and gets another one.
		if kindOf(msg) == "MsgSnap" {
			m.raft.ReportSnapshot(to, snapshotFinish)
		}
	}
}

func (m *member) step(msg message) { check(m.raft.Step(context.Background(), msg)) }

// compact must wait until the library knows what has been applied, because it may read all later entries.
func (m *member) compact() {
	applied, values := m.machine.state()
	if m.storage.compact(applied, values) {
		log.Printf("took a snapshot at index %d", applied)
	}
}

// execute returns the value of the command's key after the command.
func (m *member) execute(ctx context.Context, c command) (string, error) {
	if !m.isLeader.Load() {
		return "", service.ErrRefused
	}
	c.ID = rand.Uint64()
	result := m.machine.await(c.ID)
	if err := m.raft.Propose(ctx, must(json.Marshal(c))); err != nil {
		return "", err
	}
	select {
	case value := <-result:
		return value, nil
	case <-ctx.Done():
		return "", ctx.Err()
	}
}
