//go:build wavetank

package main

// This file has the settings of a run. Each workload but the first adds a second stream next to the
// log, with a durable consumer and perhaps a copy, on which clients use the rest of JetStream.

import (
	"cmp"
	"context"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/nats-io/nats-server/v2/server"

	"wavetank/service"
)

const (
	workStream = "W"
	// The copy mirrors or sources the work stream.
	copyStream = "C"
	// Clients may do anything to the scratch stream, so its messages are not checked.
	scratchStream = "T"
	// The worker is the consumer that clients never delete or reset.
	worker = "worker"
	// No request to delete, purge or roll up a message names this subject.
	keptSubject = workStream + ".kept"

	// Each server has this tag for placement, and its name as another.
	commonTag = "any"

	defaultReplicas = 3
	// With this limit, NATS uses its smallest blocks of 32 kB, so a run fills several.
	smallStream = 120_000
)

var settings = map[string][]string{
	"workload": {"log", "log", "ledger", "counter", "bucket", "cache", "queue", "interest"},
	"copy":     {"none", "none", "mirror", "source"},
	// The operator may scale and move the work stream.
	"placement":   {"fixed", "changing"},
	"compression": {"none", "none", "s2"},
	// The second of two values applies from a server's first restart on.
	"cipher": append(slices.Repeat([]string{"none"}, 12), "aes", "chacha", "none-chacha", "chacha-aes"),
	// NATS compacts its blocks at this interval.
	"housekeeping": {"2m", "10s"},
	// The work stream and its copy may be left to NATS's own Raft snapshots.
	"snapshots": {"automatic", "requested"},
}

var workloads = map[string]object{
	"ledger":   {},
	"counter":  {"allow_msg_counter": true},
	"bucket":   {"max_msgs_per_subject": 3, "max_bytes": smallStream, "discard": "new", "allow_msg_ttl": true},
	"queue":    {"retention": "workqueue", "max_bytes": smallStream, "discard": "new"},
	"interest": {"retention": "interest"},
	"cache": {
		"max_age": 20 * time.Second, "max_msgs": 60, "max_bytes": smallStream,
		"allow_msg_ttl": true, "allow_msg_schedules": true, "subject_delete_marker_ttl": 5 * time.Second,
	},
}

func workloadIs(names ...string) bool { return slices.Contains(names, service.Setting("workload")) }

// widen adds the workloads. All their operations are long ones, which take few requests from the log.
func widen(s *service.Service) {
	s.LongOperations = map[string]service.Operation{
		"produce":    sessionOf(producerSteps),
		"consume":    sessionOf(consumerSteps),
		"administer": sessionOf(adminSteps),
		"experiment": experiment,
		"audit":      audit,
	}
	s.Setup = followedBy(s.Setup, createWorkload)
	s.Final = followedBy(s.Final, inspectWorkload)
	s.Check = func(history []service.Call) error {
		return cmp.Or(checkWorkload(history), checkCheckpoints(history), checkIDs(history))
	}
	// After this line, a stream or a Raft group stays out of service.
	s.ForbiddenLogs = []string{"Critical write error", "critical write error"}
	adjustOptions = applySettings
}

func followedBy(onLog, onWorkload func(context.Context) error) func(context.Context) error {
	return func(ctx context.Context) error {
		if err := onLog(ctx); err != nil || workloadIs("log") {
			return err
		}
		return onWorkload(ctx)
	}
}

func applySettings(options *server.Options) {
	if workloadIs("log") {
		return
	}
	options.Tags.Add(options.ServerName, commonTag)
	// A configuration file cannot set this together with "always".
	options.SyncInterval, _ = time.ParseDuration(service.Setting("housekeeping"))
	cipher, later, changes := strings.Cut(service.Setting("cipher"), "-")
	if _, err := os.Stat(options.StoreDir); err == nil && changes {
		cipher = later
	}
	if cipher != "none" {
		options.JetStreamKey = "example"
	}
	if cipher == "aes" {
		options.JetStreamCipher = server.AES
	}
}

func streamConfig(name string) object {
	return object{
		"name": name, "subjects": []string{name + ".>"}, "num_replicas": defaultReplicas, "storage": "file",
		"compression":  service.Setting("compression"),
		"allow_direct": true, "allow_rollup_hdrs": true, "allow_atomic": true, "allow_batched": true,
	}
}

func workConfig() object {
	return streamConfig(workStream).with(workloads[service.Setting("workload")])
}

func copyConfig() object {
	origin := object{"name": workStream}
	if workloadIs("queue") {
		// The other subjects belong to the worker.
		origin["filter_subject"] = workStream + ".b.0"
	}
	config := object{"name": copyStream, "num_replicas": defaultReplicas, "allow_direct": true}
	if service.Setting("copy") == "mirror" {
		return config.with(object{"mirror": origin, "mirror_direct": true})
	}
	return config.with(object{"sources": []object{origin}, "allow_msg_counter": workloadIs("counter")})
}

func workerConfig(stream string) object {
	config := object{"durable_name": worker, "ack_policy": "explicit", "ack_wait": ackWait}
	if workloadIs("queue", "bucket") {
		config["filter_subjects"] = []string{stream + ".kept", stream + ".a.*"}
	}
	return config
}

func createWorkload(ctx context.Context) error {
	if err := api(ctx, "STREAM.CREATE."+workStream, workConfig(), nil); err != nil {
		return err
	}
	if err := putConsumer(ctx, workStream, worker, workerConfig(workStream)); err != nil || service.Setting("copy") == "none" {
		return err
	}
	return api(ctx, "STREAM.CREATE."+copyStream, copyConfig(), nil)
}
