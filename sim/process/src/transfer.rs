//! Transfers snapshots between replicas in chunks. Each chunk is sent once the previous one has
//! arrived.
//!
//! Neither side performs any I/O. Each takes the incoming messages and the current time, and
//! returns the messages to send. The protocol tolerates lost, duplicated and reordered messages, as
//! well as restarts of either side:
//!
//! - The sender retransmits a chunk if it receives no reply in time.
//! - The receiver only accepts bytes that directly follow the ones it already has, and replies with
//!   the number of bytes received so far.
//! - If a reply shows no progress, the sender waits until the next retransmission before acting on
//!   it. Otherwise duplicated replies would cause an ever-growing number of messages.

use std::{collections::BTreeMap, mem};

use bytes::Bytes;
use raft_types::{EntryId, NodeId, Term};

use crate::{
    adapter::SnapshotSend,
    frame::{Chunk, ChunkReply, Frame, Received},
    process::LocalTime,
};

/// A transfer fails after this many repetitions without any reply.
const MAX_SILENT_REPETITIONS: u64 = 10;

/// The snapshots that a replica is sending, at most one to each peer.
#[derive(Clone, Debug, Default, Hash)]
pub(crate) struct Outgoing {
    transfers: BTreeMap<NodeId, Transfer>,
}

#[derive(Clone, Debug, Hash)]
struct Transfer {
    last: EntryId,
    message: Bytes,
    snapshot: Bytes,
    checksum: u32,
    /// The receiver is known to have everything before this offset.
    received: u64,
    /// What the receiver reported last, if that was less than `received`. The receiver may have
    /// restarted.
    rewind_to: Option<u64>,
    repeat_at: LocalTime,
    silent_repetitions: u64,
}

/// What has to be done after a reply.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Progress {
    /// The next chunk is to be sent.
    Next(Bytes),
    /// Nothing is to be done now.
    Wait,
    /// The receiver's implementation has got the message that came with the snapshot.
    Done,
}

/// What has to be done because a reply is missing.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Overdue {
    /// This chunk is to be sent again.
    Repeat(NodeId, Bytes),
    /// The transfer to this peer has failed.
    Failed(NodeId),
}

/// How fast chunks are sent.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pace {
    /// The most bytes in one chunk.
    pub(crate) chunk_bytes: u64,
    /// See [`SnapshotOptions::pretended_bytes`](crate::SnapshotOptions::pretended_bytes).
    pub(crate) pretended_bytes: Option<u64>,
    /// A chunk is sent again after this many nanoseconds without a reply.
    pub(crate) repeat_after: u64,
}

impl Pace {
    /// The most real bytes in one chunk of a snapshot with this real length.
    fn real_chunk_bytes(self, snapshot_len: u64) -> u64 {
        let scaled = |pretended: u64| self.chunk_bytes.saturating_mul(snapshot_len) / pretended.max(1);
        self.pretended_bytes.map_or(self.chunk_bytes, scaled).max(1)
    }

    /// When a chunk that is sent `now` is overdue.
    ///
    /// A chunk has at least one real byte. If that stands for several chunks of the pretended size, it gets the time
    /// of all of them. Otherwise its repetitions would fill the link.
    fn repeat_at(self, now: LocalTime, snapshot_len: u64) -> LocalTime {
        let pretended_per_byte = self.pretended_bytes.unwrap_or(0) / snapshot_len.max(1);
        let chunks = pretended_per_byte.div_ceil(self.chunk_bytes.max(1)).max(1);
        now.after(self.repeat_after.saturating_mul(chunks))
    }
}

impl Outgoing {
    /// Begins to send a snapshot, whose CRC-32 is `checksum`, and drops an earlier one to the same
    /// peer. Returns the first chunk.
    pub(crate) fn start(
        &mut self,
        send: SnapshotSend,
        (snapshot, checksum): (Bytes, u32),
        now: LocalTime,
        pace: Pace,
    ) -> Bytes {
        let SnapshotSend { to, last, message } = send;
        let repeat_at = pace.repeat_at(now, snapshot.len() as u64);
        let transfer = Transfer {
            last,
            message,
            checksum,
            snapshot,
            received: 0,
            rewind_to: None,
            repeat_at,
            silent_repetitions: 0,
        };
        let first = transfer.chunk(pace);
        self.transfers.insert(to, transfer);
        first
    }

    /// Handles a reply.
    pub(crate) fn reply(&mut self, from: NodeId, reply: ChunkReply, now: LocalTime, pace: Pace) -> Progress {
        let Some(transfer) = self.transfers.get_mut(&from).filter(|transfer| transfer.last == reply.last)
        else {
            return Progress::Wait;
        };
        transfer.silent_repetitions = 0;
        match reply.received {
            Received::HandedOver => {
                self.transfers.remove(&from);
                Progress::Done
            }
            Received::Before(offset) if transfer.received < offset && offset <= transfer.len() => {
                transfer.received = offset;
                transfer.rewind_to = None;
                transfer.repeat_at = pace.repeat_at(now, transfer.len());
                // A receiver that has everything replies again when its implementation has got the
                // message.
                if offset < transfer.len() { Progress::Next(transfer.chunk(pace)) } else { Progress::Wait }
            }
            Received::Before(offset) => {
                transfer.rewind_to = Some(offset.min(transfer.received));
                Progress::Wait
            }
        }
    }

    /// What has to be sent again by now, and which transfers have failed.
    pub(crate) fn overdue(&mut self, now: LocalTime, pace: Pace) -> Vec<Overdue> {
        let mut overdue = Vec::new();
        self.transfers.retain(|&to, transfer| {
            if now < transfer.repeat_at {
                return true;
            }
            if MAX_SILENT_REPETITIONS <= transfer.silent_repetitions {
                overdue.push(Overdue::Failed(to));
                return false;
            }
            transfer.silent_repetitions += 1;
            transfer.repeat_at = pace.repeat_at(now, transfer.len());
            transfer.received = transfer.rewind_to.take().unwrap_or(transfer.received);
            overdue.push(Overdue::Repeat(to, transfer.chunk(pace)));
            true
        });
        overdue
    }

    /// When something will be overdue.
    #[inline]
    pub(crate) fn deadline(&self) -> Option<LocalTime> {
        // This is asked several times for each input, and even an empty map is slow to iterate.
        if self.transfers.is_empty() {
            return None;
        }
        self.transfers.values().map(|transfer| transfer.repeat_at).min()
    }
}

impl Transfer {
    fn len(&self) -> u64 {
        self.snapshot.len() as u64
    }

    /// The chunk with the next bytes. If the receiver has all bytes, the chunk is empty, and asks
    /// how much the receiver has.
    fn chunk(&self, pace: Pace) -> Bytes {
        let start = self.received as usize;
        let len = usize::try_from(pace.real_chunk_bytes(self.len())).unwrap_or(usize::MAX);
        let end = start.saturating_add(len).min(self.snapshot.len());
        let chunk = Chunk {
            last: self.last,
            snapshot_len: self.len(),
            snapshot_checksum: self.checksum,
            message: &self.message,
            offset: self.received,
            bytes: &self.snapshot[start..end],
        };
        Frame::Chunk(chunk).encode()
    }
}

/// A snapshot that is being received.
#[derive(Clone, Debug, Hash)]
pub(crate) struct Incoming {
    /// The sender.
    pub(crate) from: NodeId,
    /// The term in which the snapshot was sent, and the last entry that it covers. A greater
    /// version is a newer snapshot.
    version: (Term, EntryId),
    snapshot_len: u64,
    pub(crate) checksum: u32,
    /// The message that the implementation gets when the snapshot has arrived.
    pub(crate) message: Bytes,
    /// The bytes received so far.
    received: Vec<u8>,
}

/// What has to be done after a chunk.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Arrival {
    /// The sender needs a reply that says how much we have.
    Reply(u64),
    /// This was the last missing chunk. Here is the whole snapshot.
    Complete(Bytes),
    /// The chunk belongs to an older snapshot than the one that is being received.
    Outdated,
    /// All chunks are here, but their checksum is wrong.
    Corrupted,
}

impl Incoming {
    /// Begins to receive the snapshot of which `chunk` is a part.
    pub(crate) fn new(from: NodeId, term: Term, chunk: &Chunk<'_>) -> Self {
        Self {
            from,
            version: (term, chunk.last),
            snapshot_len: chunk.snapshot_len,
            checksum: chunk.snapshot_checksum,
            message: Bytes::copy_from_slice(chunk.message),
            received: Vec::new(),
        }
    }

    /// The last entry that the snapshot covers.
    pub(crate) fn last(&self) -> EntryId {
        self.version.1
    }

    /// Whether a chunk belongs to a newer snapshot, which replaces this one. A newer snapshot has a
    /// later term, or covers more entries. A snapshot of the same entries also replaces this one if
    /// it comes from another sender or has other bytes.
    pub(crate) fn is_superseded_by(&self, from: NodeId, term: Term, chunk: &Chunk<'_>) -> bool {
        let same = (self.from, self.snapshot_len, self.checksum);
        let version = (term, chunk.last);
        self.version < version
            || (self.version == version && same != (from, chunk.snapshot_len, chunk.snapshot_checksum))
    }

    /// Handles a chunk. Must not be called once the snapshot is complete or corrupted.
    pub(crate) fn take(&mut self, term: Term, chunk: &Chunk<'_>) -> Arrival {
        if (term, chunk.last) < self.version {
            return Arrival::Outdated;
        }
        let held = self.received.len() as u64;
        if chunk.offset != held || self.snapshot_len - held < chunk.bytes.len() as u64 {
            return Arrival::Reply(held);
        }
        self.received.extend_from_slice(chunk.bytes);
        let held = self.received.len() as u64;
        if held < self.snapshot_len {
            return Arrival::Reply(held);
        }
        if crc32fast::hash(&self.received) != self.checksum {
            return Arrival::Corrupted;
        }
        Arrival::Complete(mem::take(&mut self.received).into())
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    const PACE: Pace = Pace { chunk_bytes: 2, pretended_bytes: None, repeat_after: 10 };
    const TERM: Term = Term(3);

    fn node(number: u64) -> NodeId {
        NodeId::new(number).expect("not zero")
    }

    fn send(last: EntryId) -> SnapshotSend {
        SnapshotSend { to: node(2), last, message: Bytes::from_static(b"install") }
    }

    fn reply(last: EntryId, received: Received) -> ChunkReply {
        ChunkReply { last, received }
    }

    fn decode(bytes: &Bytes) -> Chunk<'_> {
        match Frame::decode(bytes) {
            Ok(Frame::Chunk(chunk)) => chunk,
            other => panic!("no chunk: {other:?}"),
        }
    }

    fn summed(snapshot: &'static [u8]) -> (Bytes, u32) {
        (Bytes::from_static(snapshot), crc32fast::hash(snapshot))
    }

    /// Connects both ends by a network. It delivers message number n as many times as `fate(n)`
    /// says.
    fn transmit(fate: impl Fn(u64) -> u64, restart_at: Option<u64>) -> (Bytes, u64) {
        let last = EntryId::new(2, 9);
        let mut outgoing = Outgoing::default();
        let mut now = LocalTime(0);
        let mut sent = 0;
        let mut arriving = vec![outgoing.start(send(last), summed(b"the state"), now, PACE)];
        let mut incoming: Option<Incoming> = None;
        loop {
            let mut replies = Vec::new();
            for bytes in arriving.drain(..) {
                sent += 1;
                if Some(sent) == restart_at {
                    incoming = None;
                }
                for _ in 0..fate(sent) {
                    let chunk = decode(&bytes);
                    let receiver = incoming.get_or_insert_with(|| Incoming::new(node(1), TERM, &chunk));
                    match receiver.take(TERM, &chunk) {
                        Arrival::Reply(offset) => replies.push(offset),
                        Arrival::Complete(bytes) => return (bytes, sent),
                        arrival => panic!("{arrival:?}"),
                    }
                }
            }
            for offset in replies {
                sent += 1;
                for _ in 0..fate(sent) {
                    match outgoing.reply(node(2), reply(last, Received::Before(offset)), now, PACE) {
                        Progress::Next(bytes) => arriving.push(bytes),
                        Progress::Wait => (),
                        Progress::Done => panic!("nothing was handed over"),
                    }
                }
            }
            if arriving.is_empty() {
                now = outgoing.deadline().expect("it is not done");
                arriving.extend(outgoing.overdue(now, PACE).into_iter().map(|overdue| match overdue {
                    Overdue::Repeat(to, bytes) if to == node(2) => bytes,
                    overdue => panic!("{overdue:?}"),
                }));
            }
        }
    }

    #[test]
    fn a_snapshot_arrives_through_loss_and_repetition_and_a_restart() {
        assert_eq!(transmit(|_| 1, None), (Bytes::from_static(b"the state"), 9), "five chunks, four replies");
        for pattern in 0..1_u64 << 9 {
            let fate = |number: u64| if 9 <= number { 1 } else { pattern >> number & 1 };
            let (bytes, _) = transmit(fate, None);
            assert_eq!(bytes, "the state", "lost by {pattern:b}");
            let (bytes, sent) = transmit(|number| 1 + fate(number), Some(7));
            assert_eq!(bytes, "the state", "repeated by {pattern:b}");
            assert!(sent < 60, "repetitions do not multiply: {sent}");
        }
    }

    #[test]
    fn a_transfer_without_answers_fails_and_is_forgotten() {
        let mut outgoing = Outgoing::default();
        outgoing.start(send(EntryId::new(2, 9)), summed(b"state"), LocalTime(0), PACE);
        assert_eq!(outgoing.overdue(LocalTime(9), PACE), []);
        for repetition in 1..=MAX_SILENT_REPETITIONS {
            let overdue = outgoing.overdue(LocalTime(10 * repetition), PACE);
            assert!(matches!(overdue[..], [Overdue::Repeat(..)]), "{overdue:?}");
        }
        let end = LocalTime(10 * (MAX_SILENT_REPETITIONS + 1));
        assert_eq!(outgoing.overdue(end, PACE), [Overdue::Failed(node(2))]);
        assert_eq!(outgoing.deadline(), None);
    }

    #[test]
    fn replies_about_another_snapshot_are_ignored() {
        let (old, new) = (EntryId::new(2, 9), EntryId::new(2, 12));
        let mut outgoing = Outgoing::default();
        outgoing.start(send(old), summed(b"old"), LocalTime(0), PACE);
        outgoing.start(send(new), summed(b"newer"), LocalTime(0), PACE);
        for received in [Received::Before(2), Received::HandedOver] {
            assert_eq!(outgoing.reply(node(2), reply(old, received), LocalTime(1), PACE), Progress::Wait);
            assert_eq!(outgoing.reply(node(3), reply(new, received), LocalTime(1), PACE), Progress::Wait);
        }
        let beyond = reply(new, Received::Before(6));
        assert_eq!(outgoing.reply(node(2), beyond, LocalTime(1), PACE), Progress::Wait, "it has five bytes");
        let handed_over = reply(new, Received::HandedOver);
        assert_eq!(outgoing.reply(node(2), handed_over, LocalTime(1), PACE), Progress::Done);
        assert_eq!(outgoing.deadline(), None);
    }

    #[test]
    fn a_newer_snapshot_supersedes_an_older_one() {
        let chunk = |last, bytes: &'static [u8]| Chunk {
            last,
            snapshot_len: 4,
            snapshot_checksum: 0,
            message: b"",
            offset: 0,
            bytes,
        };
        let (old, new) = (chunk(EntryId::new(2, 9), b"ol"), chunk(EntryId::new(2, 12), b"ne"));
        let mut incoming = Incoming::new(node(1), TERM, &new);
        assert_eq!(incoming.take(TERM, &new), Arrival::Reply(2));
        assert!(!incoming.is_superseded_by(node(1), TERM, &old));
        assert_eq!(incoming.take(TERM, &old), Arrival::Outdated);
        assert!(incoming.is_superseded_by(node(3), Term(4), &old), "of a later leader");
        assert!(incoming.is_superseded_by(node(3), TERM, &new), "of another sender");
        assert!(!incoming.is_superseded_by(node(1), TERM, &new));
        let last = Chunk { offset: 2, bytes: b"w!", ..new };
        assert_eq!(incoming.take(TERM, &last), Arrival::Corrupted);
    }
}
