//! Computes a 128-bit xxh3 digest of a replica's state. The digest is the same on every platform.
//!
//! Each part of the state is destructured without `..` and hashed field by field, so the compiler
//! reports any new field that is missing from the digest.

use xxhash_rust::xxh3::{xxh3_64_with_seed, xxh3_128};

use crate::{
    configuration::{Configuration, Leave},
    entry::{Entry, LogSlice, Payload},
    id::{EntryId, NodeId},
    message::{AppendOutcome, Envelope, Message, ReadContext, ReadPosition},
    snapshot::SnapshotMeta,
};

/// How many words are hashed at a time. Most states fit in one block. Hashing a block at once is
/// much faster than hashing word by word.
const WORDS: usize = 96;

/// Collects values and hashes them.
pub(crate) struct Digest {
    /// If more than one block is hashed, the first two words hold the hash of the blocks before.
    words: [[u8; 8]; WORDS],
    len: usize,
}

impl Default for Digest {
    fn default() -> Self {
        Self { words: [[0; 8]; WORDS], len: 2 }
    }
}

impl Digest {
    #[inline]
    pub(crate) fn number(&mut self, number: u64) {
        if self.len == WORDS {
            let before = self.finish();
            self.len = 0;
            self.wide(before);
        }
        self.words[self.len] = number.to_le_bytes();
        self.len += 1;
    }

    pub(crate) fn wide(&mut self, number: u128) {
        let bytes = number.to_le_bytes();
        for word in bytes.as_chunks::<8>().0 {
            self.number(u64::from_le_bytes(*word));
        }
    }

    pub(crate) fn flag(&mut self, flag: bool) {
        self.number(u64::from(flag));
    }

    /// An optional value. `None` differs from every value.
    pub(crate) fn option(&mut self, value: Option<u64>) {
        self.flag(value.is_some());
        self.number(value.unwrap_or(0));
    }

    pub(crate) fn node(&mut self, node: Option<NodeId>) {
        self.option(node.map(NodeId::number));
    }

    pub(crate) fn numbers(&mut self, numbers: impl IntoIterator<Item = u64>) {
        numbers.into_iter().for_each(|number| self.number(number));
    }

    /// The number of these items, and then each of them.
    pub(crate) fn list<T>(&mut self, items: impl ExactSizeIterator<Item = T>, add: impl Fn(&mut Self, T)) {
        self.number(items.len() as u64);
        items.for_each(|item| add(self, item));
    }

    pub(crate) fn entry_id(&mut self, EntryId { term, index }: EntryId) {
        self.numbers([term.0, index.0]);
    }

    fn committed(&mut self, committed: Option<EntryId>) {
        self.flag(committed.is_some());
        self.entry_id(committed.unwrap_or(EntryId::ORIGIN));
    }

    /// A set of servers, followed by an end mark. Without the mark, two different lists of sets
    /// could be hashed as the same words.
    fn nodes(&mut self, nodes: impl Iterator<Item = NodeId>) {
        for node in nodes {
            self.node(Some(node));
        }
        self.node(None);
    }

    pub(crate) fn configuration(&mut self, configuration: &Configuration) {
        let voters = configuration.voters();
        self.nodes(voters.incoming().voters().iter().copied());
        self.nodes(voters.outgoing().into_iter().flat_map(|half| half.voters()).copied());
        self.nodes(configuration.learners().iter().copied());
        self.nodes(configuration.learners_next().iter().copied());
        self.option(configuration.leave().map(|leave| match leave {
            Leave::Automatic => 1,
            Leave::Explicit => 2,
        }));
    }

    pub(crate) fn snapshot(&mut self, SnapshotMeta { last, configuration, handle }: &SnapshotMeta) {
        self.entry_id(*last);
        self.configuration(configuration);
        self.number(handle.0);
    }

    fn read(&mut self, read: Option<ReadPosition>) {
        self.option(read.map(|position| position.0));
    }

    pub(crate) fn read_context(&mut self, ReadContext { incarnation, id }: ReadContext) {
        self.numbers([incarnation.0, id.0]);
    }

    fn slice(&mut self, slice: &LogSlice) {
        self.entry_id(slice.prev());
        self.list(slice.entries().iter(), |digest, entry| digest.wide(chain(0, entry)));
    }

    pub(crate) fn envelope(&mut self, Envelope { from, to, term, message }: &Envelope) {
        self.numbers([from.number(), to.number(), term.0]);
        match message {
            Message::RequestPreVote { last, committed } => {
                self.number(1);
                self.entry_id(*last);
                self.committed(*committed);
            }
            Message::RequestPreVoteReply { granted, committed } => {
                self.number(2);
                self.flag(*granted);
                self.committed(*committed);
            }
            Message::RequestVote { last, transfer, committed } => {
                self.number(3);
                self.entry_id(*last);
                self.flag(*transfer);
                self.committed(*committed);
            }
            Message::RequestVoteReply { granted, committed } => {
                self.number(4);
                self.flag(*granted);
                self.committed(*committed);
            }
            Message::AppendEntries { entries, commit } => {
                self.number(5);
                self.slice(entries);
                self.number(commit.0);
            }
            Message::AppendEntriesReply(AppendOutcome::Matched { index }) => self.numbers([6, index.0]),
            Message::AppendEntriesReply(AppendOutcome::Mismatched { probed, hint }) => {
                self.numbers([7, probed.0]);
                self.entry_id(*hint);
            }
            Message::AppendEntriesReply(AppendOutcome::StaleTerm) => self.number(8),
            Message::Heartbeat { commit, read, sent_at } => {
                self.numbers([9, commit.0]);
                self.read(*read);
                self.option(sent_at.map(|ticks| ticks.0));
            }
            Message::HeartbeatReply { read, sent_at } => {
                self.number(10);
                self.read(*read);
                self.option(sent_at.map(|ticks| ticks.0));
            }
            Message::TimeoutNow => self.number(11),
            Message::InstallSnapshot { snapshot } => {
                self.number(12);
                self.snapshot(snapshot);
            }
            Message::Propose { payload } => self.numbers([13, payload_hash(payload)]),
            Message::ReadIndex { read } => {
                self.number(14);
                self.read_context(*read);
            }
            Message::ReadIndexReply { read, index } => {
                self.number(15);
                self.read_context(*read);
                self.number(index.0);
            }
            Message::TransferLeader { to } => self.numbers([16, 1, to.number()]),
        }
    }

    pub(crate) fn finish(&self) -> u128 {
        xxh3_128(self.words[..self.len].as_flattened())
    }
}

/// The hash of a log that ends with `entry`, given the hash of the log before it. Equal hashes mean
/// equal logs, so a log need not be read to compute its digest.
pub(crate) fn chain(before: u128, entry: &Entry) -> u128 {
    let Entry { term, payload } = entry;
    let mut link = [0; 32];
    link[..16].copy_from_slice(&before.to_le_bytes());
    link[16..24].copy_from_slice(&term.0.to_le_bytes());
    link[24..].copy_from_slice(&payload_hash(payload).to_le_bytes());
    xxh3_128(&link)
}

/// A hash of an entry's payload.
fn payload_hash(payload: &Payload) -> u64 {
    match payload {
        Payload::Noop => xxh3_64_with_seed(&[], 0),
        Payload::Command(bytes) => xxh3_64_with_seed(bytes, 1),
        Payload::ConfChange(change) => xxh3_64_with_seed(&change.to_hashable_bytes(), 2),
    }
}

#[cfg(test)]
mod tests {
    use alloc::collections::BTreeSet;

    use super::*;

    fn digest(feed: impl FnOnce(&mut Digest)) -> u128 {
        let mut digest = Digest::default();
        feed(&mut digest);
        digest.finish()
    }

    #[test]
    fn different_values_have_different_digests() {
        let entry = |term, index| digest(|digest| digest.entry_id(EntryId::new(term, index)));
        assert_eq!(entry(1, 2), entry(1, 2));
        assert_ne!(entry(1, 2), entry(1, 3));
        assert_ne!(entry(1, 2), entry(2, 2));
        let option = |value| digest(|digest| digest.option(value));
        assert_ne!(option(None), option(Some(0)));
        let node = |number| digest(|digest| digest.node(NodeId::new(number)));
        assert_ne!(node(1), node(2));
        let members = |numbers: &[u64]| {
            let configuration =
                Configuration::of_voters(numbers.iter().filter_map(|&number| NodeId::new(number)));
            digest(|digest| digest.configuration(&configuration))
        };
        assert_ne!(members(&[1, 2]), members(&[1, 3]));
        assert_ne!(members(&[1, 2]), members(&[1, 2, 3]));
    }

    #[test]
    fn every_value_of_a_long_sequence_affects_the_digest() {
        let numbers = |count: u64, other: u64| {
            digest(|digest| (0..count).for_each(|number| digest.number(u64::from(number == other))))
        };
        for count in [1, 93, 94, 95, 96, 300] {
            let digests = (0..=count).map(|other| numbers(count, other)).collect::<BTreeSet<_>>();
            assert_eq!(digests.len() as u64, count + 1, "{count}");
            assert_ne!(numbers(count, count), numbers(count + 1, count + 1), "{count}");
        }
    }
}
