//go:build wavetank

package main

// This file writes the configuration of a server, which differs between runs.

import (
	"fmt"
	"os"
	"slices"
	"strings"

	"wavetank/service"
)

// A repeated value is chosen more often. HTTPS is rare, because a known failure ends many of its runs.
var settings = map[string][]string{
	"workload":   {"basic", "basic", "ranges", "proxy", "locks", "auth", "auth", "operator", "operator"},
	"commits":    {"default", "default", "eager", "late"},
	"compaction": {"manual", "manual", "manual", "periodic"},
	"elections":  {"default", "default", "no-pre-vote"},
	"features":   {"default", "corruption-checks", "alternatives"},
	"files":      {"default", "default", "few", "separate-wal"},
	"join":       {"learner", "voter"},
	"peers":      append(slices.Repeat([]string{"http"}, 19), "https"),
	"tokens":     {"simple", "jwt"},
}

// options has the lines that a setting adds to the configuration. Numeric durations are in nanoseconds.
var options = []struct{ setting, value, lines string }{
	{"commits", "eager", "backend-batch-limit: 2"},
	{"commits", "late", "backend-batch-interval: 3000000000"},
	{"compaction", "periodic", "auto-compaction-mode: periodic\nauto-compaction-retention: 3s"},
	{"elections", "no-pre-vote", "pre-vote: false\ninitial-election-tick-advance: false"},
	{"features", "corruption-checks", corruptionChecks},
	{"features", "alternatives", alternatives},
	{"files", "few", "max-wals: 1\nmax-snapshots: 1"},
	{"files", "separate-wal", "wal-dir: wal"},
	{"peers", "https", "peer-transport-security: {auto-tls: true}\nself-signed-cert-validity: 1"},
	{"workload", "ranges", frequentProgress},
	{"workload", "proxy", frequentProgress},
}

// The small quota keeps etcd from growing its database by 16 MB.
const quotaBytes = 900_000

const configuration = `
name: %[1]s
listen-peer-urls: %[6]s://0.0.0.0:2380
initial-advertise-peer-urls: %[6]s://%[1]s:2380
initial-cluster: %[2]s
initial-cluster-state: %[5]s
snapshot-count: %[3]d
quota-backend-bytes: %[7]d
` + thresholds

func args(s service.Server) []string {
	// Each WAL file would otherwise take 64 MB, and no run would fill one.
	*segmentBytes = 4 << 10

	var peers []string
	for _, id := range s.Members() {
		peers = append(peers, service.Host(id)+"="+peerURL(id))
	}
	state := "new"
	if s.ID > s.Founders {
		state = "existing"
	}
	// To etcd, 0 kept entries means its default of 5000.
	kept := max(1, s.KeptEntries)
	text := fmt.Sprintf(configuration,
		service.Host(s.ID), strings.Join(peers, ","), s.SnapshotEntries, kept, state, service.Setting("peers"), quotaBytes)
	for _, option := range options {
		if service.Setting(option.setting) == option.value {
			text += option.lines + "\n"
		}
	}
	if workload() == "auth" {
		text += configureAuth()
	}
	must(os.WriteFile("etcd.yml", []byte(text), 0o600))
	return []string{"--config-file", "etcd.yml"}
}

func peerURL(id int) string { return service.Setting("peers") + "://" + service.Host(id) + ":2380" }
