//go:build wavetank

package main

// A run is too short for all of etcd's features, so each run concentrates on one workload. Some
// operations are common to all runs. The others are slots, which the workload fills.

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strings"

	"wavetank/service"
)

type operations = map[string]service.Operation

// The kinds of operations. Their slots are called request-1, request-2 and so on.
const request, long, maintenance = "request", "long", "maintenance"

var slotCounts = map[string]int{request: 2, long: 1, maintenance: 2}

var common = map[string]operations{
	request:     {"write-pair": writePair, "read-pair": readPair},
	long:        {"watch": watch, "lease": holdLease},
	maintenance: {"compact": compact, "defragment": defragment, "list-alarms": listAlarms, "move-leader": moveLeader},
}

var workloads = map[string]map[string]operations{
	// Watches and compactions fill no slots, so that a trace shows all their records under their own names.
	"basic": {
		request:     common[request],
		long:        {"lease": holdLease},
		maintenance: {"defragment": defragment, "list-alarms": listAlarms, "move-leader": moveLeader},
	},
	"ranges": {
		request:     {"edit": edit, "query": query, "mirror": mirror},
		long:        {"mirror": mirror, "share-stream": shareStream},
		maintenance: {"compact-fully": compactFully, "hash": compareHashes, "revisit": revisit},
	},
	"proxy": {
		request:     {"edit": edit, "query": query, "mirror": mirror},
		long:        {"mirror": mirror},
		maintenance: {"move-key": moveKey},
	},
	"locks": {
		request:     {"move-key": moveKey, "lock": lock, "campaign": campaign},
		long:        {"lock": lock, "campaign": campaign, "share-stream": shareStream},
		maintenance: {"inspect": inspect, "move-leader": moveLeader},
	},
	"auth": {
		request:     {"list-access": listAccess, "revoke-access": revokeAccess, "try-access": tryAccess},
		long:        {"revoke-access": revokeAccess, "try-access": tryAccess},
		maintenance: {"list-access": listAccess, "move-key": moveKey},
	},
	"operator": {
		request:     {"inspect": inspect, "downgrade": downgrade, "probe": probe, "update-member": updateMember},
		long:        {"back-up": backUp},
		maintenance: {"raise-alarm": raiseAlarm, "exceed-quota": exceedQuota, "compact-fully": compactFully, "revisit": revisit},
	},
}

func workload() string { return service.Setting("workload") }

// operationsOf returns the common operations of a kind, and its slots.
func operationsOf(kind string) operations {
	all := maps.Clone(common[kind])
	if *isNarrow {
		return all
	}
	for i := range slotCounts[kind] {
		all[fmt.Sprint(kind, "-", i+1)] = func(ctx context.Context, choice uint64) error {
			name := fillSlot(kind, choice)
			fmt.Println("the workload chooses to call", name, choice)
			return workloads[workload()][kind][name](ctx, choice)
		}
	}
	return all
}

func fillSlot(kind string, choice uint64) string {
	names := slices.Sorted(maps.Keys(workloads[workload()][kind]))
	return names[choice%uint64(len(names))]
}

// nameSlots gives each call of a slot the name of the operation that has filled it.
func nameSlots(history []service.Call) {
	for i, call := range history {
		if kind, _, _ := strings.Cut(call.Name, "-"); common[kind] != nil {
			history[i].Name = fillSlot(kind, call.Choice)
		}
	}
}
