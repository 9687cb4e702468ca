//go:build wavetank

package main

// After the recovery, each server waits until its replicas agree with their leaders, and records them.
// Final is repeated after an error, so only a lasting difference fails a run.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"wavetank/service"
)

// An inventory is what one server has in the end. A map is nil if the server has no such replica.
type inventory struct {
	Work, Copy map[uint64]entry
	// Marker is the sequence number of a message that follows all earlier writes, or 0 if the stream is full.
	Marker uint64
	// AckFloor is the sequence number up to which the worker considers all messages acknowledged.
	AckFloor uint64
}

type entry struct{ Subject, Label string }

// firstMarker is how far the copy has to get. It may always lack the latest marker.
var firstMarker uint64

func inspectWorkload(ctx context.Context) error {
	isComplete := running.Load().NumRemotes() == founders-1
	err := recordInventory(ctx)
	if !isComplete && service.Setting("placement") == "changing" {
		// A stream with fewer than three replicas may need the server that is down.
		return nil
	} else if isComplete && err == nil {
		if err = checkHealth(ctx); err == nil {
			err = checkBookkeeping(ctx)
		}
	}
	if err != nil {
		fmt.Println("client: inspect:", err)
		// Every attempt adds messages, so rapid retries would make the run slow.
		time.Sleep(2 * requestTimeout)
	}
	return err
}

func recordInventory(ctx context.Context) error {
	var marker server.PubAck
	err := request(ctx, client.Load(), newMessage(workStream+".end", "marker", 0), &marker)
	if err != nil && !strings.Contains(err.Error(), server.ErrMaxBytes.Error()) {
		return fmt.Errorf("the work stream accepts no message: %w", err)
	}
	var consumer server.ConsumerInfo
	if err := api(ctx, "CONSUMER.INFO."+workStream+"."+worker, nil, &consumer); err != nil {
		return fmt.Errorf("the worker is unavailable: %w", err)
	}
	found := inventory{Marker: marker.Sequence, AckFloor: consumer.AckFloor.Stream}
	if found.Work, err = awaitReplica(ctx, workStream); err != nil {
		return fmt.Errorf("the work stream %w", err)
	}
	if service.Setting("copy") != "none" {
		if found.Copy, err = awaitReplica(ctx, copyStream); err != nil {
			return fmt.Errorf("the copy %w", err)
		}
	}
	service.Record(ctx, found)
	firstMarker = cmp.Or(firstMarker, found.Marker)
	if workloadIs("ledger") && found.Copy != nil && uint64(len(found.Copy)) < firstMarker {
		return fmt.Errorf("the copy stays behind: it has %d of %d messages", len(found.Copy), firstMarker)
	}
	return nil
}

// awaitReplica gives a follower time for a heartbeat, from which it learns of the last commit.
func awaitReplica(ctx context.Context, name string) (entries map[uint64]entry, err error) {
	for range 4 {
		if entries, err = readReplica(ctx, name); err == nil || errors.Is(err, context.DeadlineExceeded) {
			break
		}
		time.Sleep(time.Second / 2)
	}
	return entries, err
}

func readReplica(ctx context.Context, name string) (map[uint64]entry, error) {
	var info server.StreamInfo
	if err := api(ctx, "STREAM.INFO."+name, nil, &info); err != nil {
		return nil, fmt.Errorf("is unavailable: %w", err)
	} else if info.Cluster == nil || info.Cluster.Leader == "" {
		return nil, errors.New("has no leader")
	}
	self := running.Load().Name()
	if info.Cluster.Leader != self && !slices.ContainsFunc(info.Cluster.Replicas, func(p *server.PeerInfo) bool { return p.Name == self }) {
		return nil, nil
	}
	store := replica(name)
	if store == nil {
		return nil, errors.New("is missing on one of its peers")
	}
	entries, last := map[uint64]entry{}, lastSequence(store)
	for sequence := uint64(1); sequence <= last; sequence++ {
		if message, err := store.LoadMsg(sequence, new(server.StoreMsg)); err == nil {
			fields := reflect.ValueOf(message).Elem()
			_, label, _ := strings.Cut(string(fields.FieldByName("hdr").Bytes()), labelHeader+": ")
			label, _, _ = strings.Cut(label, "\r\n")
			entries[sequence] = entry{subjectOf(message), label}
		}
	}
	if last != info.State.LastSeq || uint64(len(entries)) != info.State.Msgs {
		return nil, fmt.Errorf("differs between replicas: %d messages up to %d, but the leader %s counts %d up to %d",
			len(entries), last, info.Cluster.Leader, info.State.Msgs, info.State.LastSeq)
	}
	return entries, nil
}

func checkHealth(ctx context.Context) error {
	// Clients may have removed the peers that the scratch stream needs. Usually it is gone already.
	_ = api(ctx, "STREAM.DELETE."+scratchStream, nil, nil)
	var health struct{ Data server.HealthStatus }
	if err := monitor(ctx, "HEALTHZ", nil, &health); err != nil {
		return fmt.Errorf("the health check fails: %w", err)
	} else if health.Data.Error != "" {
		return errors.New("the server is unhealthy: " + health.Data.Error)
	}
	return nil
}
