//go:build wavetank

package main

// This file has the steps that read messages, directly or through consumers.

import (
	"strconv"
	"time"

	"github.com/nats-io/nats.go"
)

const (
	ackWait = 3 * time.Second
	// Each replicated consumer is a Raft group, whose heartbeats make a run slower.
	inactiveThreshold = 5 * time.Second
	pullWait          = time.Second
	pullSize          = 8
	priorityGroup     = "group"
	statusHeader      = "Status"
	// Heartbeats and requests for flow control have this status.
	controlStatus = "100"
)

var consumerSteps = []step{
	{"work", 0, (*session).work},
	{"work", 0, (*session).work},
	{"browse", 0, (*session).browse},
	{"watch", 0, (*session).watch},
	{"get", 0, (*session).get},
}

func (s *session) work() error { return s.pull(worker, object{}) }

// pull fetches messages. If the server pins this client, it adds the pin's ID to the options.
func (s *session) pull(consumer string, options object) error {
	left := 1 + s.IntN(pullSize)
	body := options.with(object{"batch": left, "expires": pullWait},
		pick(s, nil, object{"no_wait": true, "expires": 0}, object{"max_bytes": largeBody}, object{"idle_heartbeat": pullWait / 3}))
	s.record(event{Kind: pulling})
	return requestMany(s.ctx, "CONSUMER.MSG.NEXT."+s.stream+"."+consumer, body, func(message *nats.Msg) bool {
		if status := message.Header.Get(statusHeader); status != "" {
			return status == controlStatus
		}
		if pin := message.Header.Get("Nats-Pin-Id"); pin != "" {
			options["id"] = pin
		}
		s.process(message)
		left--
		return left > 0
	})
}

// process records a delivery before it answers, so that no acknowledged message lacks a record.
func (s *session) process(message *nats.Msg) {
	metadata, err := message.Metadata()
	if err != nil {
		return
	}
	sequence := metadata.Sequence.Stream
	s.record(event{Kind: seen, Sequence: sequence, Label: message.Header.Get(labelHeader), Consumer: metadata.Consumer})
	if metadata.Consumer != worker || s.oneIn(2) {
		// The server redelivers the message if the answer is lost.
		_ = message.Respond([]byte(pick(s, "+ACK", "+ACK", "+ACK", "+TERM", "+WPI", "-NAK", `-NAK {"delay": 1000000000}`)))
	} else if message.AckSync(nats.AckWait(requestTimeout)) == nil {
		s.record(event{Kind: confirmed, Sequence: sequence})
	}
}

func (s *session) consumerFilter() object {
	if workloadIs("queue") && s.stream == workStream {
		// The consumers of a work queue must not overlap.
		return object{"filter_subject": s.stream + ".b.1", "deliver_policy": "all", "ack_policy": "explicit", "opt_start_seq": 0, "opt_start_time": nil}
	}
	return pick(s, object{"filter_subject": pick(s, s.filter(), s.stream+".>")},
		object{"filter_subjects": []string{s.filter(), s.stream + ".kept"}})
}

// consumerConfig describes a temporary consumer, except for its filter.
func (s *session) consumerConfig(name string) object {
	return object{
		pick(s, "name", "name", "durable_name"): name, "inactive_threshold": inactiveThreshold,
		"ack_policy": pick(s, "explicit", "explicit", "all", "none"), "ack_wait": pullWait,
	}.with(
		pick(s, nil, object{"deliver_policy": pick(s, "last", "new")}, object{"deliver_policy": "last_per_subject"},
			object{"deliver_policy": "by_start_sequence", "opt_start_seq": s.sequence()},
			object{"deliver_policy": "by_start_time", "opt_start_time": s.recently()}),
		pick(s, object{"max_deliver": 1 + s.IntN(2)}, object{"max_deliver": 3, "backoff": []time.Duration{pullWait / 2, pullWait}},
			object{"max_ack_pending": 2}, object{"sample_freq": "100%", "headers_only": true},
			object{"replay_policy": "original"}, object{"mem_storage": true}))
}

func (s *session) putConsumer(name string, config object) error {
	return s.api("CONSUMER.CREATE."+s.stream+"."+name, object{"stream_name": s.stream, "config": config})
}

// browse creates a pull consumer, and changes it between pulls.
func (s *session) browse() error {
	name := s.newID()
	path, config, options := s.stream+"."+name, s.consumerConfig(name), object{}
	if release >= 11 && s.oneIn(2) {
		policy := pick(s, "overflow", "pinned_client", "prioritized")
		config = config.with(object{"priority_groups": []string{priorityGroup}, "priority_policy": policy, "ack_policy": "explicit"})
		options["group"] = priorityGroup
		switch policy {
		case "overflow":
			options[pick(s, "min_pending", "min_ack_pending")] = 2
		case "pinned_client":
			config["priority_timeout"] = ackWait
		case "prioritized":
			options["priority"] = 1
		}
	}
	if err := s.putConsumer(name, config.with(s.consumerFilter())); err != nil {
		return err
	}
	for range 3 {
		err := s.pull(name, options)
		switch change := pick(s, "update", "scale", "reset", "unpin", "trim"); {
		case change == "scale":
			config["num_replicas"] = pick(s, 1, defaultReplicas)
			fallthrough
		case change == "update":
			err = s.putConsumer(name, config.with(s.consumerFilter(), object{"ack_wait": ackWait, "sample_freq": "50%"}))
		case change == "reset" && release >= 14:
			err = s.api("CONSUMER.RESET."+path, pick(s, nil, object{"seq": s.sequence()}))
		case change == "unpin" && options["id"] != nil:
			err = s.api("CONSUMER.UNPIN."+path, object{"group": priorityGroup})
		case change == "trim":
			err = s.trim()
		}
		if err != nil {
			return err
		}
	}
	return s.api("CONSUMER.DELETE."+path, nil)
}

// watch reads from a push consumer, which the server has to delete afterwards.
func (s *session) watch() error {
	left := 2 * pullSize
	return receive(s.ctx, func(inbox string) error {
		name := s.newID()
		return s.putConsumer(name, s.consumerConfig(name).with(s.consumerFilter(),
			object{"deliver_subject": inbox, "idle_heartbeat": pullWait},
			pick(s, nil, object{"flow_control": true}, object{"rate_limit_bps": 8 * smallStream})))
	}, func(message *nats.Msg) bool {
		if message.Header.Get(statusHeader) != "" {
			// A heartbeat has no reply subject, and ends the watch.
			return message.Respond(nil) == nil
		}
		s.process(message)
		left--
		return left > 0
	})
}

// get reads from any replica. The result may be stale, but must be committed.
func (s *session) get() (err error) {
	queries := []object{nil, {"seq": s.sequence()}, {"last_by_subj": s.filter()}, {"seq": s.sequence(), "next_by_subj": s.filter()}}
	if release >= 11 {
		latest := object{"multi_last": pick(s, []string{s.stream + ".>"}, []string{s.filter(), s.subject()}), "batch": pullSize}
		queries = append(queries, object{"start_time": s.recently()},
			object{"seq": s.sequence(), "next_by_subj": s.filter(), "batch": pullSize},
			latest, latest.with(pick(s, object{"up_to_seq": s.sequence()}, object{"up_to_time": s.recently()})))
	}
	for i := 0; i < 4 && err == nil; i++ {
		endpoint, query := "DIRECT.GET."+s.stream, pick(s, queries...)
		if query == nil {
			endpoint += "." + s.subject()
		}
		err = requestMany(s.ctx, endpoint, query, func(message *nats.Msg) bool {
			sequence, err := strconv.ParseUint(message.Header.Get(nats.JSSequence), 10, 64)
			if err == nil {
				s.record(event{Kind: seen, Sequence: sequence, Label: message.Header.Get(labelHeader)})
			}
			return err == nil && query["batch"] != nil
		})
	}
	return err
}
