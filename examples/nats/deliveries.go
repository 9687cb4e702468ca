//go:build wavetank

package main

// While a stream does not change, its contents determine what a new consumer delivers and reports.

import (
	"fmt"
	"time"

	"github.com/nats-io/nats-server/v2/server"
	"github.com/nats-io/nats.go"
)

// queryConsumer reads some messages through a new consumer, and acknowledges a part of them.
func (s *session) queryConsumer(c contents, filter string) ([]answer, error) {
	name, acksAll := s.newID(), s.oneIn(3)
	filters := pick(s, []string{filter}, []string{s.stream + ".a.*", s.stream + ".b.1"})
	config, due := s.startOfDelivery(c.matching(filters...))
	config = config.with(object{
		"name": name, "filter_subjects": filters, "inactive_threshold": inactiveThreshold,
		"mem_storage": s.oneIn(2), "ack_policy": "explicit", "ack_wait": time.Hour,
	})
	if acksAll {
		config["ack_policy"] = "all"
	}
	if err := s.putConsumer(name, config); err != nil {
		return nil, err
	}
	count := s.IntN(len(due) + 1)
	ofPolicy := fmt.Sprint(" with the policy ", config["deliver_policy"])
	var unacknowledged contents
	for _, next := range due[:count] {
		message, delivered, err := s.next(name)
		if err != nil || delivered != next {
			return []answer{{"a delivery" + ofPolicy, delivered, next}}, err
		}
		if s.oneIn(3) {
			unacknowledged = append(unacknowledged, delivered)
		} else if err := message.AckSync(nats.AckWait(requestTimeout)); err != nil {
			return nil, err
		} else if acksAll {
			unacknowledged = nil
		}
	}
	var info server.ConsumerInfo
	if err := s.query("CONSUMER.INFO."+s.stream+"."+name, nil, &info); err != nil {
		return nil, err
	}
	return []answer{
		{"the number of waiting messages" + ofPolicy, info.NumPending, len(due) - count},
		{"the number of unacknowledged messages", info.NumAckPending, len(unacknowledged)},
		{"the acknowledgement floor", unacknowledged.from(info.AckFloor.Stream + 1), unacknowledged},
	}, nil
}

// startOfDelivery chooses a policy, and returns the messages that it selects.
func (s *session) startOfDelivery(c contents) (object, contents) {
	policy := pick(s, "all", "last", "last_per_subject", "by_start_sequence")
	config := object{"deliver_policy": policy}
	switch policy {
	case "last":
		return config, c.without(c.exceptLast(1)...)
	case "last_per_subject":
		return config, c.where(func(p position) bool { return len(c.matching(p.subject).from(p.sequence)) == 1 })
	case "by_start_sequence":
		start := s.sequence()
		return config.with(object{"opt_start_seq": start}), c.from(start)
	}
	return config, c
}

func (s *session) next(consumer string) (message *nats.Msg, at position, err error) {
	err = requestMany(s.ctx, "CONSUMER.MSG.NEXT."+s.stream+"."+consumer, object{"batch": 1}, func(first *nats.Msg) bool {
		message = first
		return false
	})
	if err != nil {
		return nil, position{}, err
	}
	metadata, err := message.Metadata()
	if err != nil {
		return nil, position{}, err
	}
	return message, position{metadata.Sequence.Stream, message.Subject}, nil
}
