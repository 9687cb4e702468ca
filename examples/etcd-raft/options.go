package main

import (
	"fmt"
	"os"
)

// limits are the settings that wavetank chooses for a run.
type limits struct {
	MessageBytes     uint64 `json:"message_bytes"`
	InflightMessages int    `json:"inflight_messages"`
	PreVote          bool   `json:"pre_vote"`
	CheckQuorum      bool   `json:"check_quorum"`
}

// trialLimits are for the starts by which wavetank reads the declarations.
var trialLimits = limits{MessageBytes: 64, InflightMessages: 8, PreVote: true, CheckQuorum: true}

// options are the choices that the library leaves to an application. They need not be the same on
// all servers, so each start takes them from its seed.
type options struct {
	limits
	inflightBytes     uint64 // 0 for no limit
	uncommittedBytes  uint64 // 0 for no limit
	applyingBytes     uint64
	asyncWrites       bool
	forwardsProposals bool
	forwardsReads     bool
	keepsApplied      bool // the state machine survives a restart
	usesChangeV1      bool // a single membership change is proposed as the older type, as the etcd server does
	delaysSnapshots   bool // the storage needs time to prepare each snapshot
}

func (o options) usesLeases() bool { return *leases && o.CheckQuorum }

const (
	// seedBitsOfID are the bits in which the seeds of a scenario differ by default. They are
	// skipped, so that scenarios get the first value of each option.
	seedBitsOfID     = 8
	fewEntriesBytes  = 100
	manyEntriesBytes = 1 << 20
)

func chooseOptions(from start) options {
	o := options{limits: trialLimits}
	if from.Limits != nil {
		o.limits = *from.Limits
	}
	digits := uint64(from.Seed) >> seedBitsOfID
	// The library requires room for one whole message.
	o.inflightBytes = pick(&digits, 0, o.MessageBytes+1, o.MessageBytes+fewEntriesBytes)
	o.uncommittedBytes = pick[uint64](&digits, 0, 0, fewEntriesBytes, 10*fewEntriesBytes)
	// The default is MessageBytes. If that is 0, versions since 3.6 panic at the first commit.
	o.applyingBytes = pick(&digits, manyEntriesBytes, max(o.MessageBytes, 1), 1, fewEntriesBytes)
	// The two modes share little code, so a scenario has servers of both kinds.
	isEven := from.ID%2 == 0
	o.asyncWrites = pick(&digits, isEven, !isEven) && hasNewerFeatures
	o.forwardsProposals = pick(&digits, false, true)
	// Some questions need followers that forward reads, and none needs one that does not.
	o.forwardsReads = pick(&digits, true, false)
	// In a scenario, the first four servers have each combination of this and asyncWrites.
	isInSecondPair := from.ID/2%2 == 1
	o.keepsApplied = pick(&digits, isInSecondPair, !isInSecondPair)
	o.usesChangeV1 = pick(&digits, isEven, !isEven)
	o.delaysSnapshots = pick(&digits, false, true)
	return o
}

// pick selects a value by the lowest digit of a number, and removes that digit.
func pick[T any](digits *uint64, values ...T) T {
	base := uint64(len(values))
	value := values[*digits%base]
	*digits /= base
	return value
}

func (s *server) config() *config {
	c := &config{
		ID:                        s.start.ID,
		Storage:                   checkedStorage{storage: s.storage, server: s},
		Applied:                   s.handedOut,
		ElectionTick:              s.start.ElectionTicks,
		HeartbeatTick:             s.start.HeartbeatTicks,
		PreVote:                   s.options.PreVote,
		CheckQuorum:               s.options.CheckQuorum,
		MaxSizePerMsg:             s.options.MessageBytes,
		MaxInflightMsgs:           s.options.InflightMessages,
		MaxUncommittedEntriesSize: s.options.uncommittedBytes,
		MaxCommittedSizePerReady:  s.options.applyingBytes,
		DisableProposalForwarding: !s.options.forwardsProposals,
		Logger:                    logger{},
	}
	if c.MaxCommittedSizePerReady == c.MaxSizePerMsg {
		// Zero must mean the same.
		c.MaxCommittedSizePerReady = 0
	}
	if s.options.usesLeases() {
		c.ReadOnlyOption = readOnlyLeaseBased
	}
	setNewerOptions(c, s.options)
	return c
}

// A logger implements the library's Logger. Unlike the default one, it formats nothing without -v.
type logger struct{}

func (logger) Debugf(format string, values ...any) {
	if *verbose {
		fmt.Fprintf(os.Stderr, format+"\n", values...)
	}
}

func (l logger) Infof(format string, values ...any)    { l.Debugf(format, values...) }
func (l logger) Warningf(format string, values ...any) { l.Debugf(format, values...) }
func (l logger) Errorf(format string, values ...any)   { l.Debugf(format, values...) }
func (l logger) Debug(values ...any)                   { l.Debugf("%v", values) }
func (l logger) Info(values ...any)                    { l.Debug(values...) }
func (l logger) Warning(values ...any)                 { l.Debug(values...) }
func (l logger) Error(values ...any)                   { l.Debug(values...) }
func (logger) Panicf(format string, values ...any)     { panic(fmt.Sprintf(format, values...)) }
func (logger) Fatalf(format string, values ...any)     { panic(fmt.Sprintf(format, values...)) }
func (logger) Panic(values ...any)                     { panic(fmt.Sprint(values...)) }
func (logger) Fatal(values ...any)                     { panic(fmt.Sprint(values...)) }
