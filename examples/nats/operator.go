//go:build wavetank

package main

// This file does an operator's work: it creates the stream, and asks for snapshots and step-downs.

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"sync/atomic"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"wavetank/service"
)

const (
	account = "$G"
	stream  = "S"
	subject = "log"

	snapshotTaken  = "operator: snapshot at"
	requestTimeout = 2 * time.Second
	// A leader is asked to step down about once in this many seconds.
	stepDownOdds = 90
)

var client atomic.Pointer[nats.Conn]

func operate(settings service.Server) {
	var snapshot uint64
	for range time.Tick(time.Second) {
		s := running.Load()
		if s == nil || !connect(s) {
			continue
		}
		store := replica()
		switch {
		case store == nil:
			if s.JetStreamIsLeader() {
				createIfMissing(settings.Founders)
			}
		// NATS's own thresholds are constants, which no run would reach.
		case snapshot+settings.SnapshotEntries <= lastSequence(store):
			snapshot = lastSequence(store)
			if s.JetStreamSnapshotStream(account, stream) == nil {
				fmt.Println(snapshotTaken, snapshot)
			}
		case s.JetStreamIsStreamLeader(account, stream) && rand.N(stepDownOdds) == 0:
			fmt.Println("operator: step down")
			_ = call(server.JSApiStreamLeaderStepDownT, "") // Any request may fail during a fault.
		}
	}
}

// connect reports whether the client has a connection.
func connect(s *server.Server) bool {
	if client.Load() == nil {
		connection, err := nats.Connect("localhost", nats.InProcessServer(s), nats.MaxReconnects(-1))
		if err != nil {
			return false
		}
		client.Store(connection)
	}
	return true
}

func createIfMissing(replicas int) {
	if !server.IsNatsErr(call(server.JSApiStreamInfoT, ""), server.JSStreamNotFoundErr) {
		return
	}
	fmt.Println("operator: create the stream")
	settings := fmt.Sprintf(`{"name": %q, "subjects": [%q], "num_replicas": %d}`, stream, subject, replicas)
	if err := call(server.JSApiStreamCreateT, settings); err != nil {
		fmt.Println("operator:", err)
	}
}

// call sends a request about the stream to JetStream's API.
func call(template, body string) error {
	reply, err := client.Load().Request(fmt.Sprintf(template, stream), []byte(body), requestTimeout)
	if err != nil {
		return err
	}
	var response server.ApiResponse
	if err := json.Unmarshal(reply.Data, &response); err != nil {
		return err
	}
	return response.ToError()
}
