//go:build wavetank

package main

// The scratch stream gets random options, and is restored and deleted while clients use it.
// The servers must survive that, and be healthy once it is gone.

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/nats-io/nats.go"
)

var scratchSteps = []step{
	{"reconfigure", 0, (*session).reconfigure},
	{"publish-with-headers", 0, (*session).publishWithHeaders},
	{"restore", 0, (*session).restore},
	{"remove-peer", 0, (*session).removePeer},
}

func experiment(ctx context.Context, choice uint64) error {
	return runSession(ctx, choice, scratchStream, func(s *session) {
		// The server refuses some combinations of options.
		for range 4 {
			if s.api("STREAM.CREATE."+s.stream, s.scratchConfig()) == nil {
				break
			}
		}
		s.log("create-worker", s.putConsumer(worker, workerConfig(s.stream)))
		s.take(slices.Concat(scratchSteps, allSteps))
		s.log("delete", api(ctx, "STREAM.DELETE."+s.stream, nil, nil))
	})
}

func (s *session) scratchConfig() object {
	// An update cannot add these.
	permanent := pick(s, nil, workloads["cache"], workloads["cache"], workloads["queue"], object{"first_seq": 100},
		object{"storage": "memory"}, object{"persist_mode": "async", "allow_atomic": false, "num_replicas": 1},
		object{"mirror": s.origin(), "subjects": nil, "allow_atomic": false, "allow_batched": false})
	return streamConfig(s.stream).with(object{
		"max_bytes": smallStream, "num_replicas": pick(s, 1, defaultReplicas), "allow_msg_counter": workloadIs("counter"),
	}, permanent, s.streamOption())
}

// origin selects messages to copy. It takes none from the worker of a queue.
func (s *session) origin() object {
	return pick(s,
		object{"name": stream, "opt_start_time": s.recently()},
		object{"name": workStream, "filter_subject": workStream + ".b.1", "opt_start_seq": pick(s, 0, s.sequence())},
		object{"name": workStream, "subject_transforms": []object{
			{"src": workStream + ".b.0", "dest": s.subject()}, {"src": workStream + ".b.1", "dest": s.subject()},
		}})
}

func (s *session) streamOption() object {
	return pick(s,
		object{"max_msgs": pick(s, 5, 20), "discard": pick(s, "old", "new")},
		object{"max_bytes": smallStream / 4, "max_msg_size": pick(s, -1, largeBody)},
		object{"max_msgs_per_subject": pick(s, 1, 2)},
		object{"max_msgs_per_subject": 2, "discard": "new", "discard_new_per_subject": true},
		object{"max_age": 4 * time.Second, "duplicate_window": time.Second},
		object{"allow_msg_ttl": true, "allow_msg_schedules": s.oneIn(2)},
		object{"retention": pick(s, "interest", "interest", "limits")},
		object{"sources": []object{s.origin()}},
		object{"sources": []object{s.origin(), s.origin()}},
		object{"sources": nil, "mirror": nil, "subjects": []string{s.stream + ".>", "extra"}},
		object{"subject_transform": object{"src": s.stream + ".a.*", "dest": s.stream + ".b.{{wildcard(1)}}"}},
		object{"republish": object{"src": ">", "dest": "republished.>", "headers_only": s.oneIn(2)}},
		object{"max_consumers": 2, "consumer_limits": object{"max_ack_pending": 1000, "inactive_threshold": time.Minute}},
		object{"placement": object{"tags": []string{pick(s, commonTag, s.host())}}},
		pick(s, object{"sealed": true}, object{"allow_direct": false, "allow_atomic": false, "allow_batched": false}))
}

// removePeer drops a replica without waiting for its replacement.
func (s *session) removePeer() error {
	endpoint := "STREAM.PEER.REMOVE." + s.stream
	if release >= 15 && s.oneIn(3) {
		endpoint = "CONSUMER.PEER.REMOVE." + s.stream + "." + worker
	}
	return s.api(endpoint, object{"peer": s.host()})
}

// restore replaces the stream with a backup of it.
func (s *session) restore() error {
	var backup struct{ Config, State object }
	var chunks [][]byte
	var failure error
	err := receive(s.ctx, func(inbox string) error {
		return api(s.ctx, "STREAM.SNAPSHOT."+s.stream, object{"deliver_subject": inbox, "jsck": true}, &backup)
	}, func(chunk *nats.Msg) bool {
		// An empty chunk ends the transfer, in both directions.
		chunks = append(chunks, chunk.Data)
		if status := chunk.Header.Get(statusHeader); status != "" && status != "204" {
			failure = errors.New("the backup has the status " + status)
		}
		_ = chunk.Respond(nil) // Not every chunk asks for an answer.
		return len(chunk.Data) > 0
	})
	if err := cmp.Or(err, failure); err != nil {
		return err
	}
	if err := s.api("STREAM.DELETE."+s.stream, nil); err != nil {
		return err
	}
	var target struct {
		Subject string `json:"deliver_subject"`
	}
	err = api(s.ctx, "STREAM.RESTORE."+s.stream, object{"config": backup.Config, "state": backup.State}, &target)
	for i := 0; i < len(chunks) && err == nil; i++ {
		err = request(s.ctx, client.Load(), &nats.Msg{Subject: target.Subject, Data: chunks[i]}, nil)
	}
	return err
}
