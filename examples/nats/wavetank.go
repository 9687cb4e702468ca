//go:build wavetank

package main

// This file connects NATS to wavetank. One stream, which all servers replicate, is a log of operations.
// A read publishes a marker and evaluates the local replica up to that marker, so it is linearizable
// if the stream is a correct log.

import (
	"context"
	"encoding/json"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"

	"wavetank/service"
)

// These flags follow the executable, as in `wavetank explore './nats -sync=2m'`.
var (
	flags        = flag.NewFlagSet("nats", flag.ExitOnError)
	syncInterval = flags.String("sync", "always", "the sync_interval of JetStream, whose default is 2m")
)

func init() {
	_ = flags.Parse(os.Args[1:]) // It exits after an error.
	service.Register(service.Service{
		Args: args, Get: get, Put: writer("put"), Append: writer("append"), Status: status,
		ElectionTimeout: 4 * time.Second,
		ClusterSizes:    []int{3, 5},
		SnapshotLogs:    []string{snapshotTaken},
		RestoreLogs:     []string{"Catchup for stream"},
	})
}

// Only the debug log shows the decisions of NATS's Raft.
const configuration = `
server_name: %s
logtime: false
debug: true
jetstream { store_dir: "/data", sync_interval: %q }
cluster { name: c, port: 6222, routes: [%s] }
`

func args(s service.Server) []string {
	var routes []string
	for id := 1; id <= s.Founders; id++ {
		routes = append(routes, fmt.Sprintf(`"nats://%s:6222"`, service.Host(id)))
	}
	text := fmt.Sprintf(configuration, service.Host(s.ID), *syncInterval, strings.Join(routes, ","))
	if err := os.WriteFile("nats.conf", []byte(text), 0o600); err != nil {
		log.Fatal(err)
	}
	go operate(s)
	return []string{"-c", "nats.conf"}
}

// publish adds a message to the stream, and returns its sequence number.
func publish(ctx context.Context, message string) (uint64, error) {
	if client.Load() == nil {
		return 0, service.ErrRefused
	}
	reply, err := client.Load().RequestWithContext(ctx, subject, []byte(message))
	if errors.Is(err, nats.ErrNoResponders) {
		return 0, service.ErrRefused
	} else if err != nil {
		return 0, err
	}
	var ack server.JSPubAckResponse
	if err := json.Unmarshal(reply.Data, &ack); err != nil {
		return 0, err
	} else if ack.Error != nil {
		return 0, ack.Error
	}
	return ack.Sequence, nil
}

func writer(operation string) func(ctx context.Context, key, value string) error {
	return func(ctx context.Context, key, value string) error {
		_, err := publish(ctx, operation+" "+key+" "+value)
		return err
	}
}

func get(ctx context.Context, key string) (string, error) {
	marker, err := publish(ctx, "get "+key)
	if err != nil {
		return "", err
	}
	messages, err := awaitMessages(ctx, marker)
	value := ""
	for i, message := range messages {
		// Without a message ID, NATS promises only at-least-once: a publish may reach two leaders. Every
		// written value is new, so an equal message is such a copy.
		if slices.Contains(messages[:i], message) {
			continue
		}
		if written, ok := strings.CutPrefix(message, "put "+key+" "); ok {
			value = written
		} else if appended, ok := strings.CutPrefix(message, "append "+key+" "); ok {
			value += appended
		}
	}
	return value, err
}

func status(context.Context) (service.Status, error) {
	messages, err := localMessages()
	if err != nil {
		return service.Status{}, err
	}
	state := make(map[string]string, len(messages))
	for i, message := range messages {
		state[fmt.Sprintf("message %03d", i+1)] = message
	}
	if isAwaitingRepair(messages) {
		state = nil
	}
	isLeader := running.Load().JetStreamIsStreamLeader(account, stream)
	return service.Status{IsLeader: isLeader, Applied: uint64(len(messages)), State: state}, nil
}
