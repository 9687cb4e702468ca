//go:build wavetank

package main

// This file does an operator's work: it creates the stream, asks for snapshots and step-downs, and
// changes the peers.

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"sync"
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
)

var (
	founders int
	// The second connection belongs to the system account.
	client, operator atomic.Pointer[nats.Conn]
)

// connectAndTakeSnapshots is needed because NATS's own thresholds are constants, which no run would reach.
func connectAndTakeSnapshots(entries uint64) {
	names, snapshots := []string{stream}, map[string]uint64{}
	if service.Setting("snapshots") == "requested" {
		names = append(names, workStream, copyStream)
	}
	var once sync.Once
	for range time.Tick(time.Second) {
		s := running.Load()
		if s == nil || !s.Running() {
			continue
		}
		connect(&client, nats.InProcessServer(s))
		connect(&operator, nats.InProcessServer(s), nats.UserInfo("operator", "operator"))
		if !workloadIs("log") {
			// The server handles SIGTERM by now. Earlier, listening for the signal would swallow it.
			once.Do(func() { go queryDuringShutdown() })
		}
		for _, name := range names {
			if store := replica(name); store != nil && snapshots[name]+entries <= lastSequence(store) {
				snapshots[name] = lastSequence(store)
				if err := s.JetStreamSnapshotStream(account, name); err == nil && name == stream {
					fmt.Println(snapshotTaken, snapshots[name])
				} else if err == nil {
					fmt.Println("operator: snapshot of", name, "at", snapshots[name])
				}
			}
		}
	}
}

func connect(to *atomic.Pointer[nats.Conn], options ...nats.Option) {
	if to.Load() != nil {
		return
	}
	if connection, err := nats.Connect("localhost", append(options, nats.MaxReconnects(-1))...); err == nil {
		to.Store(connection)
	}
}

// call sends a request to JetStream's API. Only some responses describe the stream.
func call(ctx context.Context, connection *nats.Conn, subject, body string) (*server.StreamInfo, error) {
	if connection == nil {
		return nil, service.ErrRefused
	}
	ctx, cancel := context.WithTimeout(ctx, requestTimeout)
	defer cancel()
	reply, err := connection.RequestWithContext(ctx, subject, []byte(body))
	if err != nil {
		return nil, err
	}
	response := server.JSApiStreamInfoResponse{StreamInfo: &server.StreamInfo{}}
	if err := json.Unmarshal(reply.Data, &response); err != nil {
		return nil, err
	}
	return response.StreamInfo, response.ToError()
}

func configure(ctx context.Context, template string, replicas int) error {
	settings := fmt.Sprintf(`{"name": %q, "subjects": [%q], "num_replicas": %d, "duplicate_window": %d}`,
		stream, subject, replicas, time.Hour)
	_, err := call(ctx, client.Load(), fmt.Sprintf(template, stream), settings)
	return err
}

func createStream(ctx context.Context) error {
	return configure(ctx, server.JSApiStreamCreateT, founders)
}

// stepDown deposes the leader of the stream, or that of the metadata.
func stepDown(ctx context.Context, choice uint64) (err error) {
	if choice%2 == 0 {
		_, err = call(ctx, client.Load(), fmt.Sprintf(server.JSApiStreamLeaderStepDownT, stream), "")
	} else {
		_, err = call(ctx, operator.Load(), server.JSApiLeaderStepDown, "")
	}
	return err
}

func snapshotMetadata(context.Context, uint64) error {
	s := running.Load()
	if s == nil || !s.JetStreamIsLeader() {
		return service.ErrRefused
	}
	return s.JetStreamSnapshotMeta()
}

// peers returns the servers that have a replica, and the number that the stream should have.
func peers(ctx context.Context) (names []string, wanted int, err error) {
	info, err := call(ctx, client.Load(), fmt.Sprintf(server.JSApiStreamInfoT, stream), "")
	if err != nil {
		return nil, 0, err
	} else if info.Cluster == nil || info.Cluster.Leader == "" {
		return nil, 0, errors.New("the stream has no leader")
	}
	for _, peer := range info.Cluster.Replicas {
		names = append(names, peer.Name)
	}
	return append(names, info.Cluster.Leader), info.Config.Replicas, nil
}

// addPeer makes room for a server, which joins the cluster by itself.
func addPeer(ctx context.Context, id int) error {
	names, wanted, err := peers(ctx)
	if err != nil || slices.Contains(names, service.Host(id)) {
		return err
	}
	if len(names) >= wanted {
		err = configure(ctx, server.JSApiStreamUpdateT, wanted+1)
	}
	return errors.Join(err, errors.New("the server has no replica yet"))
}

func removePeer(ctx context.Context, id int) error {
	names, _, err := peers(ctx)
	if err != nil || !slices.Contains(names, service.Host(id)) {
		return err
	}
	_, err = call(ctx, operator.Load(), server.JSApiRemoveServer, fmt.Sprintf(`{"peer": %q}`, service.Host(id)))
	return errors.Join(err, errors.New("the server still has a replica"))
}
