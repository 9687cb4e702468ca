//go:build wavetank

package main

// A stream stores each message ID only once, and acknowledges a duplicate with the original's sequence number.

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/nats-io/nats.go"

	"wavetank/service"
)

const (
	idPrefix = "id "
	// With few IDs, clients repeat them through other servers and leaders.
	ids = 32
	// One in this many messages is sent again before it has an answer.
	resendOdds = 16
)

// A placement says where the message with some ID is in the stream.
type placement struct {
	ID       string
	Sequence uint64
}

func publishWithID(ctx context.Context, choice uint64) error {
	id := fmt.Sprint(idPrefix, choice%ids)
	send := func() error {
		sequence, err := publish(ctx, id, nats.Header{nats.MsgIdHdr: {id}})
		if err == nil {
			service.Record(ctx, placement{id, sequence})
		}
		return err
	}
	if choice/ids%resendOdds != 0 {
		return send()
	}
	second := make(chan error)
	go func() { second <- send() }()
	if one, other := send(), <-second; one != nil && other != nil {
		return errors.New(one.Error() + ", and " + other.Error())
	}
	return nil
}

// readIDs records the sequence numbers of each ID in the stream.
func readIDs(ctx context.Context) error {
	messages, err := readLog(ctx, "read the IDs")
	if err != nil {
		return err
	}
	stored := map[string][]uint64{}
	for i, message := range messages {
		if strings.HasPrefix(message, idPrefix) {
			stored[message] = append(stored[message], uint64(i+1))
		}
	}
	service.Record(ctx, stored)
	return nil
}

func checkIDs(history []service.Call) error {
	for _, final := range history {
		if final.Name != "Final" || final.Err != nil {
			continue
		}
		final.Records = final.Records[:1] // The others are about the work stream.
		stored := service.Values[map[string][]uint64](final)[0]
		for _, call := range history {
			if call.Name != "publish-with-id" || call.End >= final.Start {
				continue
			}
			for _, ack := range service.Values[placement](call) {
				if problem := ack.problem(stored[ack.ID]); problem != "" {
					return fmt.Errorf("%s: %v was told that %q has the sequence number %d, but %v finds it at %v",
						problem, call, ack.ID, ack.Sequence, final, stored[ack.ID])
				}
			}
		}
	}
	return nil
}

func (ack placement) problem(stored []uint64) string {
	switch {
	case len(stored) == 0:
		return "an acknowledged message is lost"
	case len(stored) > 1:
		return "a duplicate is stored"
	case stored[0] != ack.Sequence:
		return "an acknowledgement has the wrong sequence number"
	}
	return ""
}
