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
func (s *session) queryConsumer(c contents, filter string) (answer, expected any, err error) {
	const format = "delivered %v, with %d waiting and %d unacknowledged"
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
		return nil, nil, err
	}
	count := s.IntN(len(due) + 1)
	var delivered, open contents
	for range count {
		message, at, err := s.next(name)
		if err != nil {
			return nil, nil, err
		}
		delivered = append(delivered, at)
		if s.oneIn(3) {
			open = append(open, at)
		} else if err := message.AckSync(nats.AckWait(requestTimeout)); err != nil {
			return nil, nil, err
		} else if acksAll {
			open = nil
		}
	}
	var info server.ConsumerInfo
	err = s.query("CONSUMER.INFO."+s.stream+"."+name, nil, &info)
	if len(open) > 0 && open[0].sequence <= info.AckFloor.Stream {
		return fmt.Sprint("the floor ", info.AckFloor.Stream), fmt.Sprint("one below ", open[0].sequence), err
	}
	answer = fmt.Sprintf(format, delivered, info.NumPending, info.NumAckPending)
	return answer, fmt.Sprintf(format, due[:count], len(due)-count, len(open)), err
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
