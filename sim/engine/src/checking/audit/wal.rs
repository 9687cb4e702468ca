//! The auditor for the write-ahead log. It is implemented solely from the format description below,
//! and shares no code with the log that it reads.
//!
//! The log is stored in one of two files, and switches to the other file when it is compacted. Each
//! file is a sequence of *frames*. A frame starts at a multiple of 512 bytes and is zero-padded to
//! the next multiple. It consists of a 32-byte little-endian header followed by a body:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | the magic `WTL2` |
//! | 4..8 | the CRC-32 (IEEE) of everything from byte 8 to the end of the body |
//! | 8..12 | the length of the body |
//! | 12..16 | the checksum of the previous frame, or 0 in the first frame of a file |
//! | 16..24 | the frame number, which starts at 1 and continues across files |
//! | 24..32 | the offset up to which the file was durable when the frame was written |
//!
//! The last field is used during recovery, to prove that an unreadable frame had already been made
//! durable.
//!
//! The body is encoded with postcard and contains:
//!
//! - the hard state (term, vote) and the commit index,
//! - an optional snapshot reference: the entries that the snapshot covers, its file number and its
//!   checksum,
//! - an optional list of entries, with the ID of the preceding entry. They replace everything after
//!   that entry, or the entire log if the frame also has a snapshot reference.
//!
//! The first frame of a file may continue the log from the other file, in which case it contains
//! all that remains of that log. The current log is in the file whose first frame has the higher
//! number.
//!
//! Each snapshot is stored in a separate file:
//!
//! | bytes | content |
//! |---|---|
//! | 0..4 | the magic `WTS1` |
//! | 4..8 | the CRC-32 of everything from byte 8 to the end |
//! | 8..16 | the length of the data |
//! | 16..32 | term and index of the last entry that the snapshot covers |
//! | 32.. | the data |
//!
//! The log ends at the first invalid frame. Everything from that frame onward is either a torn
//! write or left over from an earlier log.

use std::{collections::BTreeMap, num::NonZeroU64, ops::Range, sync::Arc};

use raft_types::{ConfChange, EntryId, LogIndex, NodeId, Payload, Term};
use serde::Deserialize;
use wavetank_process::disk::FileName;
use xxhash_rust::xxh3::xxh3_64_with_seed;

use super::{Advance, AuditEntry, AuditSnapshot, Auditor, DurableState, Images};
use crate::{
    checking::members::{Members, Servers},
    environment::order::inserted,
};

/// Computes the xxh3 digest of a payload. The seed identifies the variant: 0 for a no-op, 1 for a
/// command and 2 for a membership change.
pub fn payload_digest(payload: &Payload) -> u64 {
    match payload {
        Payload::Noop => digest(&PayloadBody::Noop),
        Payload::Command(bytes) => digest(&PayloadBody::Command(bytes)),
        Payload::ConfChange(change) => digest(&PayloadBody::ConfChange((**change).clone())),
    }
}

fn digest(payload: &PayloadBody<'_>) -> u64 {
    match payload {
        PayloadBody::Noop => xxh3_64_with_seed(&[], 0),
        PayloadBody::Command(bytes) => xxh3_64_with_seed(bytes, 1),
        PayloadBody::ConfChange(change) => {
            let bytes = postcard::to_allocvec(change).expect("a change can be written down");
            xxh3_64_with_seed(&bytes, 2)
        }
    }
}

/// The auditor for the built-in write-ahead log. The format is documented at the top of the source
/// file.
#[derive(Clone, Debug)]
pub struct LogAudit {
    /// The two files of the log.
    files: [FileName; 2],
    /// The position of the file that holds the log now.
    place: usize,
    /// Where the next frame begins.
    offset: u64,
    /// The checksum of the last frame.
    chain: u32,
    /// The number of the last frame.
    number: u64,
    /// The offset up to which the file was durable when the last frame was written.
    durable_before: u64,
    /// The file and the checksum of the snapshot that the log names.
    snapshot: Option<SnapshotPlace>,
    state: DurableState,
}

/// Where the log says that a snapshot is.
#[derive(Clone, Debug)]
struct SnapshotPlace {
    slot: u64,
    checksum: u32,
    /// The name of the slot's file, once that has been read. A later frame often names another one before.
    read_file: Option<FileName>,
}

/// Returns the name of a slot's file. A log reuses its first few slots, so their names are only formatted once.
fn snapshot_file(slot: u64) -> FileName {
    fn format(slot: u64) -> FileName {
        format!("snapshot.{slot}").as_str().into()
    }
    thread_local! {
        static FIRST_SLOTS: [FileName; 4] = [0, 1, 2, 3].map(format);
    }
    FIRST_SLOTS.with(|names| names.get(slot as usize).cloned()).unwrap_or_else(|| format(slot))
}

impl LogAudit {
    /// Creates an auditor that has not read anything yet. The two log files are named by appending
    /// `.0` and `.1` to `name`.
    pub fn new(name: FileName) -> Self {
        Self::of_files([0, 1].map(|number| FileName::from(format!("{name}.{number}").as_str())))
    }

    fn of_files(files: [FileName; 2]) -> Self {
        Self {
            files,
            place: 0,
            offset: 0,
            chain: 0,
            number: 0,
            durable_before: 0,
            snapshot: None,
            state: DurableState::default(),
        }
    }

    /// Reads a log that has never been compacted from the contents of its file.
    pub fn of(image: &[u8]) -> Self {
        let mut audit = Self::new(FileName::from("log"));
        let images: BTreeMap<_, _> = inserted([(audit.files[0].clone(), image.to_vec())]);
        audit.advance(&images);
        audit
    }

    /// Returns the latest term.
    pub fn term(&self) -> Term {
        self.state.term
    }

    /// Returns the vote cast in the latest term.
    pub fn vote(&self) -> Option<NodeId> {
        self.state.vote
    }

    /// Returns the most recently written commit index.
    pub fn commit(&self) -> LogIndex {
        self.state.commit
    }

    /// Returns the ID of the last entry, or the base if the log is empty.
    pub fn last(&self) -> EntryId {
        self.state.last()
    }

    /// Returns the entry at `index`.
    pub fn entry(&self, index: LogIndex) -> Option<AuditEntry> {
        self.state.entry(index)
    }

    /// Returns the entries after the base.
    pub fn log(&self) -> &[AuditEntry] {
        &self.state.log
    }

    /// Returns the offset of the next frame, which follows the last valid frame and its padding.
    pub fn offset(&self) -> u64 {
        self.offset
    }

    /// If the log continues in the other file, goes there and reads the first frame.
    fn change_file(&mut self, images: [&[u8]; 2], advance: &mut Advance) {
        let first = |place: usize| {
            let image = images[place];
            // The number is compared first, because the checksum takes longer.
            let is_later = self.number < number_at_start(image)?;
            let frame = is_later.then(|| Frame::at(image, 0)).flatten().filter(|frame| frame.chain == 0)?;
            Some((frame.number, place, frame))
        };
        let Some((_, place, frame)) = [0, 1].into_iter().filter_map(first).max_by_key(|(number, ..)| *number)
        else {
            return;
        };
        let Some(record) = Record::decode(frame.body).filter(Record::can_begin) else { return };
        self.place = place;
        self.offset = 0;
        self.read(&frame, record, advance);
    }

    /// Reads one frame, if there is a valid one.
    fn read_frame(&mut self, image: &[u8], advance: &mut Advance) -> bool {
        let Some(frame) = Frame::at(image, self.offset) else { return false };
        if (frame.chain, Some(frame.number)) != (self.chain, self.number.checked_add(1)) {
            return false;
        }
        let Some(record) = Record::decode(frame.body) else { return false };
        if !record.fits(&self.state) {
            return false;
        }
        self.read(&frame, record, advance);
        true
    }

    /// Applies a frame to the state, and adds to `advance` what this changed in the log.
    fn read(&mut self, frame: &Frame<'_>, record: Record<'_>, advance: &mut Advance) {
        if let Some(named) = &record.snapshot {
            self.snapshot =
                Some(SnapshotPlace { slot: named.slot, checksum: named.checksum, read_file: None });
        }
        let truncated_to = record.apply(&mut self.state);
        advance.truncated_to = [advance.truncated_to, truncated_to].into_iter().flatten().min();
        advance.frames += 1;
        self.chain = frame.checksum;
        self.number = frame.number;
        self.durable_before = frame.durable_before;
        self.offset += frame.padded_len();
    }

    /// Checks whether the snapshot that the log names is there.
    fn look_at_snapshot(&mut self, images: &dyn Images) {
        if let (Some(place), Some(snapshot)) = (&mut self.snapshot, &mut self.state.snapshot)
            && place.read_file.as_ref().is_none_or(|file| images.may_have_changed(file))
        {
            let file = place.read_file.get_or_insert_with(|| snapshot_file(place.slot));
            snapshot.is_whole = snapshot_is_whole(images.image(file), place.checksum, snapshot.last);
        }
    }
}

/// Whether a file holds the snapshot with this checksum, which covers everything up to `last`.
fn snapshot_is_whole(image: &[u8], checksum: u32, last: EntryId) -> bool {
    let Some((header, rest)) = image.split_first_chunk::<HEADER_LEN>() else { return false };
    let number = |at: usize| u64::from_le_bytes(word(header, at));
    let body = usize::try_from(number(8)).ok().and_then(|len| rest.get(..len));
    let mut hasher = crc32fast::Hasher::new();
    hasher.update(&header[8..]);
    hasher.update(body.unwrap_or_default());
    body.is_some()
        && word(header, 0) == *b"WTS1"
        && [u32::from_le_bytes(word(header, 4)), hasher.finalize()] == [checksum; 2]
        && EntryId::new(number(16), number(24)) == last
}

impl Auditor for LogAudit {
    fn reads(&self, file: &FileName) -> bool {
        self.files.contains(file) || file.as_str().starts_with("snapshot.")
    }

    fn advance(&mut self, images: &dyn Images) -> Advance {
        let mut advance = Advance::default();
        let logs = self.files.each_ref().map(|file| images.image(file));
        self.change_file(logs, &mut advance);
        while self.read_frame(logs[self.place], &mut advance) {}
        self.look_at_snapshot(images);
        advance
    }

    fn is_unreadable(&self, file: &FileName, offset: u64, bytes: &[u8]) -> bool {
        let was_read = self.files[self.place] == *file && offset < self.offset;
        bytes.starts_with(&MAGIC) && self.files.contains(file) && !was_read
    }

    fn flaw(&self, record: &[u8]) -> Option<String> {
        let Some(frame) = Frame::at(record, 0) else {
            return Some("it is incomplete, or its checksum is wrong".to_owned());
        };
        let Some(record) = Record::decode(frame.body) else {
            return Some("its body is malformed".to_owned());
        };
        if let Some([before, entry]) = record.entries.as_ref().and_then(Entries::disorder) {
            return Some(format!("it contains entry {entry} directly after {before}"));
        }
        let begins_file = frame.chain == 0 && record.can_begin();
        if begins_file || record.fits(&self.state) {
            return Some("its header is inconsistent with the previous record".to_owned());
        }
        Some(match (record.snapshot, record.entries) {
            (Some(snapshot), _) => format!("its snapshot at {} does not match the log", snapshot.last()),
            (None, entries) => format!("its entries follow {}, which is not in the log", entries?.prev()),
        })
    }

    /// The last frame proves that everything up to some offset was durable. Nothing proves this for
    /// the data from there on, which includes the frame itself.
    fn unproven(&self) -> Option<Range<u64>> {
        Some(self.durable_before..self.offset)
    }

    fn state(&self) -> &DurableState {
        &self.state
    }

    fn fresh(&self) -> Box<dyn Auditor> {
        Box::new(Self::of_files(self.files.clone()))
    }

    fn fork(&self) -> Option<Box<dyn Auditor>> {
        Some(Box::new(self.clone()))
    }
}

const MAGIC: [u8; 4] = *b"WTL2";
const ALIGNMENT: u64 = 512;
const HEADER_LEN: usize = 32;

/// The number of the frame at the beginning of a file, if there is one. The frame may be
/// incomplete.
fn number_at_start(image: &[u8]) -> Option<u64> {
    let header = image.first_chunk()?;
    (word(header, 0) == MAGIC).then(|| u64::from_le_bytes(word(header, 16)))
}

/// A frame whose magic and checksum are right.
struct Frame<'a> {
    checksum: u32,
    chain: u32,
    number: u64,
    durable_before: u64,
    body: &'a [u8],
}

impl<'a> Frame<'a> {
    /// The complete frame that begins at `offset`, if there is one. Its padding is not checked: a
    /// sector that was torn after the body has lost nothing.
    fn at(image: &'a [u8], offset: u64) -> Option<Self> {
        let rest = image.get(usize::try_from(offset).ok()?..)?;
        let (header, after) = rest.split_first_chunk::<HEADER_LEN>()?;
        if word(header, 0) != MAGIC {
            return None;
        }
        let checksum = u32::from_le_bytes(word(header, 4));
        let body = after.get(..u32::from_le_bytes(word(header, 8)) as usize)?;
        if crc32fast::hash(&rest[8..HEADER_LEN + body.len()]) != checksum {
            return None;
        }
        let chain = u32::from_le_bytes(word(header, 12));
        let [number, durable_before] = [16, 24].map(|at| u64::from_le_bytes(word(header, at)));
        Some(Self { checksum, chain, number, durable_before, body })
    }

    fn padded_len(&self) -> u64 {
        ((HEADER_LEN + self.body.len()) as u64).next_multiple_of(ALIGNMENT)
    }
}

/// The `LEN` bytes of a header that begin at `at`. They must be within the header.
fn word<const LEN: usize>(header: &[u8; HEADER_LEN], at: usize) -> [u8; LEN] {
    *header[at..].first_chunk().expect("the word is within the header")
}

/// The body of a frame.
#[derive(Deserialize)]
struct Record<'a> {
    term: u64,
    vote: Option<NonZeroU64>,
    commit: u64,
    /// It is large, and few records have one.
    snapshot: Option<Box<NamedSnapshot>>,
    #[serde(borrow)]
    entries: Option<Entries<'a>>,
}

/// Some servers, by id.
type Ids = Vec<NonZeroU64>;

/// The voters, the outgoing voters, the learners, the outgoing voters that will be learners, and
/// how a joint configuration is left.
type Configuration = (Ids, Option<Ids>, Ids, Ids, Option<Leave>);

#[derive(Deserialize)]
struct NamedSnapshot {
    last_term: u64,
    last_index: u64,
    configuration: Configuration,
    _handle: u64,
    slot: u64,
    checksum: u32,
}

#[derive(Deserialize)]
enum Leave {
    Automatic,
    Explicit,
}

fn members((voters, outgoing, learners, learners_next, leave): &Configuration) -> Members {
    let set = |ids: &Ids| inserted(ids.iter().filter_map(|id| NodeId::new(id.get())));
    Members {
        incoming: set(voters),
        outgoing: outgoing.as_ref().map(set).unwrap_or_default(),
        learners: set(learners),
        learners_next: set(learners_next),
        leaves_by_itself: matches!(leave, Some(Leave::Automatic)),
    }
}

/// Whether a configuration lists exactly these members, in their order.
fn lists((voters, outgoing, learners, learners_next, leave): &Configuration, members: &Members) -> bool {
    let same = |ids: &[NonZeroU64], set: &Servers| {
        ids.len() == set.len() && ids.iter().zip(set).all(|(id, member)| id.get() == member.number())
    };
    same(voters, &members.incoming)
        && same(outgoing.as_deref().unwrap_or_default(), &members.outgoing)
        && same(learners, &members.learners)
        && same(learners_next, &members.learners_next)
        && matches!(leave, Some(Leave::Automatic)) == members.leaves_by_itself
}

impl NamedSnapshot {
    fn last(&self) -> EntryId {
        EntryId::new(self.last_term, self.last_index)
    }
}

#[derive(Deserialize)]
struct Entries<'a> {
    prev_term: u64,
    prev_index: u64,
    #[serde(borrow)]
    entries: Vec<EntryBody<'a>>,
}

#[derive(Deserialize)]
struct EntryBody<'a> {
    term: u64,
    #[serde(borrow)]
    payload: PayloadBody<'a>,
}

#[derive(Clone, Deserialize)]
enum PayloadBody<'a> {
    Noop,
    Command(&'a [u8]),
    ConfChange(ConfChange),
}

impl<'a> Record<'a> {
    /// Reads a body. `None` if it is malformed, or if bytes are left over.
    fn decode(body: &'a [u8]) -> Option<Self> {
        let (record, rest) = postcard::take_from_bytes(body).ok()?;
        // No check looks at the values that may follow.
        let values = || postcard::take_from_bytes::<Option<Vec<(&str, Option<&[u8]>)>>>(rest);
        (rest.is_empty() || matches!(values(), Ok((Some(_), [])))).then_some(record)
    }

    /// Whether the entries and the snapshot of this record can follow this state.
    fn fits(&self, state: &DurableState) -> bool {
        match (&self.snapshot, &self.entries) {
            (None, None) => true,
            (None, Some(entries)) => state.contains(entries.prev()) && entries.are_in_order(),
            (Some(snapshot), None) => state.contains(snapshot.last()),
            (Some(snapshot), Some(entries)) => snapshot.last() == entries.prev() && entries.are_in_order(),
        }
    }

    /// Whether a file can begin with this record. Either the record depends on nothing before it,
    /// or it holds everything that is left of a log, with a snapshot that ends within its entries.
    fn can_begin(&self) -> bool {
        let (Some(snapshot), Some(entries)) = (&self.snapshot, &self.entries) else {
            return self.fits(&DurableState::default());
        };
        let EntryId { term, index } = snapshot.last();
        let held = match index.0.checked_sub(entries.prev_index) {
            None => None,
            Some(0) => Some(entries.prev_term),
            Some(count) => entries.entries.get(count as usize - 1).map(|entry| entry.term),
        };
        held == Some(term.0) && entries.are_in_order()
    }

    /// Applies the record to the state. Returns the lowest index at which the log lost an entry
    /// that no snapshot covers.
    fn apply(self, state: &mut DurableState) -> Option<LogIndex> {
        let Self { term, vote, commit, snapshot, entries } = self;
        state.term = Term(term);
        state.vote = vote.and_then(|vote| NodeId::new(vote.get()));
        state.commit = LogIndex(commit);
        let takes_the_logs_place = snapshot.is_some();
        if let Some(snapshot) = snapshot {
            let last = snapshot.last();
            // Most snapshots have the members of the one before, whose sets need not be built again.
            let earlier = state.snapshot.take().and_then(|earlier| Arc::into_inner(earlier.members));
            let same = earlier.filter(|earlier| lists(&snapshot.configuration, earlier));
            let members = Arc::new(same.unwrap_or_else(|| members(&snapshot.configuration)));
            state.snapshot = Some(AuditSnapshot { last, is_whole: false, members });
        }
        entries.and_then(|entries| {
            if takes_the_logs_place {
                state.begin_behind(entries.prev());
            }
            entries.replace(state)
        })
    }
}

impl DurableState {
    /// Removes the entries up to `base`, which the snapshot covers.
    fn begin_behind(&mut self, base: EntryId) {
        let covered = base.index.0.saturating_sub(self.base.index.0);
        let covered = usize::try_from(covered).unwrap_or(usize::MAX).min(self.log.len());
        self.log.drain(..covered);
        self.changes.retain(|index, _| base.index < *index);
        self.base = base;
    }
}

impl Entries<'_> {
    fn prev(&self) -> EntryId {
        EntryId::new(self.prev_term, self.prev_index)
    }

    /// Whether the terms begin at 1 and never decrease.
    fn are_in_order(&self) -> bool {
        self.disorder().is_none()
    }

    /// The first entry whose term is 0 or decreases, after the entry before it.
    fn disorder(&self) -> Option<[EntryId; 2]> {
        let mut before = self.prev();
        for entry in &self.entries {
            let id = EntryId::new(entry.term, before.index.0.saturating_add(1));
            if entry.term < before.term.0.max(1) {
                return Some([before, id]);
            }
            before = id;
        }
        None
    }

    /// Replaces the log after the previous entry, which must be there. Returns the lowest index at
    /// which an entry is gone.
    fn replace(&self, state: &mut DurableState) -> Option<LogIndex> {
        let kept = (self.prev_index - state.base.index.0) as usize;
        let prev = LogIndex(self.prev_index);
        while let Some(last) = state.changes.last_entry().filter(|last| prev < *last.key()) {
            last.remove();
        }
        let indexes = (self.prev_index + 1..).map(LogIndex);
        state.changes.extend(indexes.zip(&self.entries).filter_map(|(index, entry)| match &entry.payload {
            PayloadBody::ConfChange(change) => Some((index, change.clone())),
            PayloadBody::Noop | PayloadBody::Command(_) => None,
        }));
        let log = &mut state.log;
        let replaced = log.split_off(kept);
        log.extend(
            self.entries
                .iter()
                .map(|entry| AuditEntry { term: Term(entry.term), digest: digest(&entry.payload) }),
        );
        let same = replaced.iter().zip(&log[kept..]).take_while(|(old, new)| old == new).count();
        (same < replaced.len()).then(|| LogIndex(self.prev_index + same as u64 + 1))
    }
}

#[cfg(test)]
mod tests;
