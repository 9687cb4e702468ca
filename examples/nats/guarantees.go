//go:build wavetank

package main

// This file checks what the sessions have recorded about the work stream against JetStream's guarantees.

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"wavetank/service"
)

// The kinds of events.
const (
	stored    = "stored"    // The stream has acknowledged a message.
	removed   = "removed"   // The stream has acknowledged its removal.
	pulling   = "pulling"   // The client is about to ask for messages.
	seen      = "seen"      // The client has received a message.
	confirmed = "confirmed" // The worker has confirmed the client's acknowledgement.
)

type event struct {
	Kind                     string
	Sequence                 uint64 `json:",omitempty"`
	Subject, Label, Consumer string `json:",omitempty"`
	// Count is the new value of a counter, and Expected is the condition of a compare-and-set.
	Count, Expected string `json:",omitempty"`

	call         service.Call
	at, pulledAt time.Duration
}

func checkWorkload(history []service.Call) error {
	events := eventsOf(history)
	err := cmp.Or(checkSequences(events), checkUpdates(events), checkRedeliveries(events))
	for _, final := range history {
		if final.Name == "Final" && len(final.Records) > 1 {
			// The first record is about the log.
			final.Records = final.Records[1:]
			if found := service.Values[inventory](final)[0]; found.Work != nil {
				err = cmp.Or(err, found.checkMessages(final, events), found.checkLedger(final))
				for _, sequence := range slices.Sorted(maps.Keys(found.Work)) {
					events = append(events, event{Kind: seen, Sequence: sequence, Label: found.Work[sequence].Label, call: final})
				}
			}
		}
	}
	return cmp.Or(err, checkSequences(events))
}

func eventsOf(history []service.Call) (events []event) {
	for _, call := range history {
		if !slices.Contains([]string{"produce", "consume", "administer"}, call.Name) {
			continue
		}
		var pulledAt time.Duration
		for i, e := range service.Values[event](call) {
			e.call, e.at, e.pulledAt = call, call.Records[i].Time, pulledAt
			if e.Kind == pulling {
				pulledAt = e.at
			}
			events = append(events, e)
		}
	}
	slices.SortStableFunc(events, func(a, b event) int { return cmp.Compare(a.at, b.at) })
	return events
}

func checkSequences(events []event) error {
	known := map[uint64]event{}
	for _, e := range events {
		if e.Kind != stored && e.Kind != seen {
			continue
		}
		if other, ok := known[e.Sequence]; ok && other.Label != e.Label {
			return fmt.Errorf("two messages have the same sequence number: %d is %q for %v, and %q for %v",
				e.Sequence, other.Label, other.call, e.Label, e.call)
		}
		known[e.Sequence] = e
	}
	return nil
}

// checkUpdates needs a subject whose last message is never removed.
func checkUpdates(events []event) error {
	counts, conditions := map[string]event{}, map[string]event{}
	for _, e := range events {
		if e.Kind != stored || e.Subject != keptSubject || !workloadIs("ledger", "counter", "bucket") {
			continue
		}
		if other, ok := counts[e.Count]; ok && e.Count != "" {
			return fmt.Errorf("a counter loses an increment: %v and %v both got %s", other.call, e.call, e.Count)
		}
		if other, ok := conditions[e.Expected]; ok && e.Expected != "" {
			return fmt.Errorf("a compare-and-set succeeds twice: %v and %v both replaced %s", other.call, e.call, e.Expected)
		}
		counts[e.Count], conditions[e.Expected] = e, e
	}
	return nil
}

// checkRedeliveries allows a delivery that may have been in flight during the confirmation.
func checkRedeliveries(events []event) error {
	done := map[uint64]event{}
	for _, e := range events {
		if ack, ok := done[e.Sequence]; !ok && e.Kind == confirmed {
			done[e.Sequence] = e
		} else if ok && e.Consumer == worker && ack.at < e.pulledAt {
			return fmt.Errorf("a message is redelivered after a confirmed acknowledgement: %v acknowledged %d at %v, and %v got it at %v",
				ack.call, e.Sequence, ack.at, e.call, e.at)
		}
	}
	return nil
}

func (found inventory) checkMessages(final service.Call, events []event) error {
	delivered := map[uint64]bool{}
	for _, e := range events {
		delivered[e.Sequence] = delivered[e.Sequence] || e.Consumer == worker
	}
	var newestKept uint64
	for sequence, message := range found.Work {
		if message.Subject == keptSubject {
			newestKept = max(newestKept, sequence)
		}
	}
	for _, e := range events {
		_, isPresent := found.Work[e.Sequence]
		mustStay := workloadIs("ledger") || e.Subject == keptSubject && (workloadIs("counter") ||
			workloadIs("bucket") && newestKept < e.Sequence ||
			workloadIs("queue", "interest") && !delivered[e.Sequence])
		switch {
		case e.at >= final.Start || found.Marker == 0:
		case e.Kind == removed && isPresent:
			return fmt.Errorf("a removed message is back: %v removed %d, but %v finds it", e.call, e.Sequence, final)
		case e.Kind == stored && mustStay && !isPresent:
			return fmt.Errorf("the work stream loses a message: %v stored %d, but %v lacks it", e.call, e.Sequence, final)
		case e.Kind == stored && mustStay && e.Sequence <= found.AckFloor && !delivered[e.Sequence]:
			return fmt.Errorf("a consumer skips a message: no client got %d, but %v finds all up to %d acknowledged",
				e.Sequence, final, found.AckFloor)
		}
	}
	return nil
}

// checkLedger checks batches and the copy, in the workload that removes nothing.
func (found inventory) checkLedger(final service.Call) error {
	for sequence := uint64(1); sequence < found.Marker && workloadIs("ledger"); sequence++ {
		original := found.Work[sequence]
		if copied, ok := found.Copy[sequence]; ok && copied != original {
			return fmt.Errorf("a copy differs from its origin: %v finds %v instead of %v at %d", final, copied, original, sequence)
		}
		var id string
		var position, size uint64
		if _, err := fmt.Sscanf(original.Label, batchLabel, &id, &position, &size); err != nil {
			continue
		}
		for i := uint64(1); i <= size; i++ {
			if found.Work[sequence-position+i].Label != fmt.Sprintf(batchLabel, id, i, size) {
				return fmt.Errorf("an atomic batch is incomplete: %v finds %q at %d without part %d", final, original.Label, sequence, i)
			}
		}
	}
	return nil
}
