//go:build wavetank

package main

// This file has the steps that inspect, reconfigure and move streams and consumers.

import (
	"cmp"
	"time"

	"wavetank/service"
)

var adminSteps = []step{
	{"list", 0, (*session).list},
	{"depose", 0, (*session).depose},
	{"reconfigure", 0, (*session).reconfigure},
	{"move", 0, (*session).move},
	{"tune-worker", 0, (*session).tuneWorker},
}

func (s *session) mayMove() bool {
	return s.stream == scratchStream || service.Setting("placement") == "changing"
}

func (s *session) replicas() object {
	if !s.mayMove() {
		return nil
	}
	return object{"num_replicas": pick(s, 1, 1, 2, defaultReplicas, founders)}
}

func (s *session) list() error {
	return cmp.Or(
		s.api(pick(s, "STREAM.LIST", "CONSUMER.LIST."+s.stream, "CONSUMER.INFO."+s.stream+"."+worker), nil),
		s.api("STREAM.INFO."+s.stream, object{"deleted_details": true, "subjects_filter": pick(s, ">", s.filter())}),
		monitor(s.ctx, "JSZ", object{"accounts": true, "streams": true, "consumer": true, "raft": true}, nil),
		monitor(s.ctx, pick(s, monitoringEndpoints...), nil, nil))
}

func (s *session) depose() error {
	return s.api(pick(s, "STREAM.LEADER.STEPDOWN."+pick(s, s.stream, copyStream), "CONSUMER.LEADER.STEPDOWN."+s.stream+"."+worker), nil)
}

func (s *session) reconfigure() error {
	config := workConfig()
	switch {
	case s.stream == scratchStream:
		var info struct{ Config object }
		if err := api(s.ctx, "STREAM.INFO."+s.stream, nil, &info); err != nil {
			return err
		}
		return s.api("STREAM.UPDATE."+s.stream, info.Config.with(s.streamOption(), pick(s, nil, s.replicas())))
	case service.Setting("copy") != "none" && s.oneIn(4):
		return s.api("STREAM.UPDATE."+copyStream, copyConfig().with(s.replicas()))
	case workloadIs("bucket", "cache"):
		config["max_msgs_per_subject"] = pick(s, 1, 3, 10)
	}
	return s.api("STREAM.UPDATE."+s.stream, config.with(s.replicas(),
		pick(s, nil, object{"compression": "s2"}, object{"republish": object{"src": s.filter(), "dest": "republished"}})))
}

// move takes a replica off a server, in the ways that keep its data.
func (s *session) move() error {
	if !s.mayMove() {
		return nil
	}
	if release >= 15 && s.oneIn(2) {
		return s.api(pick(s, "STREAM.PEER.EVACUATE."+s.stream, "CONSUMER.PEER.EVACUATE."+s.stream+"."+worker), object{"peer": s.host()})
	}
	path := account + "." + s.stream
	err := request(s.ctx, operator.Load(), object{"server": s.host()}.message(apiPrefix+"ACCOUNT.STREAM.MOVE."+path), nil)
	if s.oneIn(3) {
		s.log("cancel-move", request(s.ctx, operator.Load(), object{}.message(apiPrefix+"ACCOUNT.STREAM.CANCEL_MOVE."+path), nil))
	}
	return err
}

func (s *session) tuneWorker() error {
	if release >= 11 && s.oneIn(3) {
		return s.api("CONSUMER.PAUSE."+s.stream+"."+worker, object{"pause_until": time.Now().Add(ackWait)})
	}
	return s.putConsumer(worker, workerConfig(s.stream).with(object{"max_ack_pending": pick(s, pullSize, 1000)}))
}
