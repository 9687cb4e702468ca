//go:build wavetank

package main

// Once the cluster is quiet, what a server reports about its streams and consumers must match what it stores,
// and what the leaders report.

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/nats-io/nats-server/v2/server"
)

func checkBookkeeping(ctx context.Context) error {
	local, err := running.Load().Jsz(&server.JSzOptions{Accounts: true, Streams: true, Consumer: true, Config: true})
	if err != nil {
		return err
	}
	for _, details := range local.AccountDetails {
		for _, own := range details.Streams {
			if own.Name == workStream || own.Name == privateStream() {
				err = cmp.Or(err, checkStream(ctx, own))
			}
		}
	}
	return err
}

func checkStream(ctx context.Context, own server.StreamDetail) error {
	messages, err := scan(own.Name)
	if err != nil {
		return err
	}
	var assigned server.JSApiConsumerListResponse
	if err := api(ctx, "CONSUMER.LIST."+own.Name, nil, &assigned); err != nil {
		return fmt.Errorf("the consumers cannot be listed: %w", err)
	} else if len(assigned.Missing) > 0 {
		return errors.New("an assigned consumer does not answer")
	}
	if group := own.Cluster; group != nil && group.Leader == running.Load().Name() && 1+len(group.Replicas) != own.Config.Replicas {
		return fmt.Errorf("a stream has %d peers instead of %d", 1+len(group.Replicas), own.Config.Replicas)
	}
	for _, consumer := range own.Consumer {
		if consumer.Name != worker && consumer.Name != reader {
			continue
		}
		i := slices.IndexFunc(assigned.Consumers, func(c *server.ConsumerInfo) bool { return c.Name == consumer.Name })
		if i < 0 {
			return errors.New("a consumer runs without an assignment")
		}
		err = cmp.Or(err, checkConsumer(consumer, assigned.Consumers[i], messages))
	}
	return err
}

func checkConsumer(own, leader *server.ConsumerInfo, messages contents) error {
	filters := leader.Config.FilterSubjects
	if len(filters) == 0 {
		filters = []string{cmp.Or(leader.Config.FilterSubject, ">")}
	}
	messages = messages.matching(filters...)
	waiting := len(messages.from(leader.Delivered.Stream + 1))
	switch {
	case int(leader.NumPending) != waiting:
		return fmt.Errorf("a consumer counts %d waiting messages instead of %d", leader.NumPending, waiting)
	// If a message is removed before its acknowledgement, each replica may notice that much later.
	case workloadIs("ledger") && own.NumAckPending != leader.NumAckPending:
		return fmt.Errorf("a consumer awaits %d acknowledgements here, but %d on its leader", own.NumAckPending, leader.NumAckPending)
	case workloadIs("queue") && own.Name == worker && len(messages.from(leader.AckFloor.Stream+1)) < len(messages):
		return errors.New("a queue keeps an acknowledged message")
	}
	return nil
}
