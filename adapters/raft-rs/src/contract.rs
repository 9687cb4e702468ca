//! Asserts what the crate's documentation promises to an application, as far as wavetank's checks cannot see it.

use std::collections::{BTreeMap, VecDeque};

use protobuf::Message as _;
use raft::{
    Config, Raft, Ready, StateRole,
    eraftpb::{Entry, Message, MessageType},
};

use crate::storage::MemoryStorage;

/// What the assertions remember.
pub(crate) struct Contract {
    config: Config,
    /// The last index that a snapshot or a committed entry has given to the application.
    handed_out: u64,
    /// For each follower, the last index of each unacknowledged message. Each message continues the one before.
    in_flight: BTreeMap<u64, VecDeque<u64>>,
}

impl Contract {
    pub(crate) fn of(config: Config) -> Self {
        Self { handed_out: config.applied, config, in_flight: BTreeMap::new() }
    }

    /// Is called before anything of the `Ready` is taken or stored.
    pub(crate) fn check_ready(&mut self, ready: &Ready, raft: &Raft<MemoryStorage>) {
        let stored = &raft.store().hard_state;
        let has_new_vote = ready.hs().is_some_and(|new| (new.term, new.vote) != (stored.term, stored.vote));
        let must_be_durable = has_new_vote || !ready.entries().is_empty() || !ready.snapshot().is_empty();
        assert!(ready.must_sync() || !must_be_durable, "a Ready that must be durable lacks must_sync");
        let leads = raft.state == StateRole::Leader;
        assert!(leads || ready.messages().is_empty(), "only a leader's messages may leave before its write");

        if !leads {
            self.in_flight.clear();
        }
        for message in ready.messages() {
            self.check_sent(message);
        }
        if !ready.snapshot().is_empty() {
            let last = ready.snapshot().get_metadata().index;
            assert!(self.handed_out < last, "a snapshot ends at {last}, which is already applied");
            self.handed_out = last;
        }
        self.check_committed(ready.committed_entries(), raft);
    }

    fn check_committed(&mut self, entries: &[Entry], raft: &Raft<MemoryStorage>) {
        for Entry { index, .. } in entries {
            assert!(*index == self.handed_out + 1, "the entry to apply after {} is {index}", self.handed_out);
            assert!(
                *index <= raft.raft_log.committed,
                "the entry {index} is to be applied, but not committed"
            );
            assert!(*index <= raft.raft_log.persisted, "the entry {index} is to be applied, but not durable");
            self.handed_out = *index;
        }
        let is_excessive = exceeds(entries, self.config.max_committed_size_per_ready);
        assert!(!is_excessive, "the committed entries of a Ready exceed max_committed_size_per_ready");
    }

    fn check_sent(&mut self, message: &Message) {
        let window = self.in_flight.entry(message.to).or_default();
        if message.msg_type == MessageType::MsgSnapshot {
            window.clear();
        }
        let Some(last) = message.entries.last().filter(|_| message.msg_type == MessageType::MsgAppend) else {
            return;
        };
        // A retransmission resets the window.
        if window.back() != Some(&message.index) {
            window.clear();
        }
        window.push_back(last.index);
        assert!(
            window.len() <= self.config.max_inflight_msgs,
            "the messages in flight exceed max_inflight_msgs"
        );
        // A batch joins several messages of the allowed size.
        let is_excessive =
            !self.config.batch_append && exceeds(&message.entries, self.config.max_size_per_msg);
        assert!(!is_excessive, "the entries of a message exceed max_size_per_msg");
    }

    pub(crate) fn note_received(&mut self, message: &Message) {
        let Some(window) = self.in_flight.get_mut(&message.from) else { return };
        match message.msg_type {
            MessageType::MsgAppendResponse if !message.reject => window.retain(|last| message.index < *last),
            // All messages may have been lost, so the reply makes room for one more.
            MessageType::MsgHeartbeatResponse if window.len() == self.config.max_inflight_msgs => {
                window.pop_front();
            }
            _ => (),
        }
    }

    /// A member that is removed and added again starts with nothing in flight.
    pub(crate) fn note_change(&mut self) {
        self.in_flight.clear();
    }

    /// Is called when `has_ready` has returned `false`.
    pub(crate) fn check_idle(&self, raft: &Raft<MemoryStorage>) {
        let log = &raft.raft_log;
        let has_outputs = !raft.msgs.is_empty() || !raft.read_states.is_empty();
        let has_writes = !log.unstable_entries().is_empty() || log.unstable_snapshot().is_some();
        let has_committed = self.handed_out < log.committed.min(log.persisted);
        assert!(!has_outputs && !has_writes && !has_committed, "has_ready holds work back");
    }
}

/// Whether entries break a size limit. A single entry never does.
fn exceeds(entries: &[Entry], limit: u64) -> bool {
    let bytes: u64 = entries.iter().map(|entry| u64::from(entry.compute_size())).sum();
    1 < entries.len() && limit < bytes
}
