//go:build wavetank

package main

// This file reads this server's replica of the stream, which no public function of NATS reaches.

import (
	"context"
	"errors"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/nats-io/nats-server/v2/server"
)

//go:linkname lookupStream github.com/nats-io/nats-server/v2/server.(*Account).lookupStream
func lookupStream(*server.Account, string) (unsafe.Pointer, error)

//go:linkname storeOf github.com/nats-io/nats-server/v2/server.(*stream).Store
func storeOf(unsafe.Pointer) server.StreamStore

// missing stands for a message that the replica lacks.
const missing = "(missing)"

var errNoReplica = errors.New("this server has no replica of the stream")

// replica returns nil if this server has none.
func replica(name string) server.StreamStore {
	if s := running.Load(); s != nil {
		if found, err := lookupStream(s.GlobalAccount(), name); err == nil {
			return storeOf(found)
		}
	}
	return nil
}

func lastSequence(store server.StreamStore) uint64 {
	var state server.StreamState
	store.FastState(&state)
	return state.LastSeq
}

func isRemoved(err error) bool {
	// NATS does not export the second error.
	return errors.Is(err, server.ErrStoreMsgNotFound) || err.Error() == "deleted message"
}

func subjectOf(message *server.StoreMsg) string {
	return reflect.ValueOf(message).Elem().FieldByName("subj").String()
}

// localMessages returns all messages of the replica, from sequence number 1 on.
func localMessages() ([]string, error) {
	store := replica(stream)
	if store == nil {
		return nil, errNoReplica
	}
	var buffer server.StoreMsg
	body := reflect.ValueOf(&buffer).Elem().FieldByName("msg")
	messages := make([]string, lastSequence(store))
	for i := range messages {
		switch _, err := store.LoadMsg(uint64(i+1), &buffer); {
		case err == nil:
			messages[i] = string(body.Bytes())
		case isRemoved(err):
			messages[i] = missing
		default:
			return nil, err
		}
	}
	return messages, nil
}

// lengthAtStart is the number of messages that this process has first seen, or -1.
var lengthAtStart = -1

// isAwaitingRepair reports whether the replica has gaps, and has not grown since the start. Current
// releases sync only their Raft log, and rebuild the stream from it after a power loss.
func isAwaitingRepair(messages []string) bool {
	if lengthAtStart < 0 {
		lengthAtStart = len(messages)
	}
	return len(messages) == lengthAtStart && slices.Contains(messages, missing)
}

// awaitMessages returns the first count messages, once the replica has them.
func awaitMessages(ctx context.Context, count uint64) ([]string, error) {
	for pause := 50 * time.Millisecond; ctx.Err() == nil; pause *= 2 {
		if messages, err := localMessages(); err == nil && count <= uint64(len(messages)) {
			return messages[:count], nil
		}
		time.Sleep(pause)
	}
	return nil, ctx.Err()
}
