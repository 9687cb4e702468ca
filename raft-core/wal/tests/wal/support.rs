//! A simulated disk that loses power, and a model of the log to compare with.

use std::collections::{BTreeMap, VecDeque};

use bytes::Bytes;
use raft_types::{
    ConfChange, Configuration, Entry, EntryId, HardState, LogIndex, LogSlice, MemberChange, NodeId, Payload,
    SnapshotHandle, SnapshotMeta, Term,
};
use raft_wal::{
    Contents, Damage, Encoder, Record, SECTOR,
    disk::{DiskError, DiskResult, FileName, Request, RequestId, Response},
    recover,
};

/// What happens to an unsynced sector when the power fails.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Fate {
    Kept,
    Lost,
    Zeroed,
    /// The first half is written, and the other half is garbage.
    HalfGarbage,
}

impl Fate {
    pub(crate) const ALL: [Self; 4] = [Self::Kept, Self::Lost, Self::Zeroed, Self::HalfGarbage];
}

/// Writes `bytes` at `offset`. `fate` decides what happens to each sector. One that is written again
/// with the same bytes keeps them, as [`raft_wal::disk`] demands.
pub(crate) fn tear(image: &mut Vec<u8>, offset: u64, bytes: &[u8], mut fate: impl FnMut() -> Fate) {
    for (number, sector) in (0..).zip(bytes.chunks(SECTOR as usize)) {
        let start = (offset + number * SECTOR) as usize;
        let is_same = image.get(start..start + sector.len()) == Some(sector);
        let mut sector = sector.to_vec();
        match fate() {
            _ if is_same => continue,
            Fate::Lost => continue,
            Fate::Kept => (),
            Fate::Zeroed => sector.fill(0),
            Fate::HalfGarbage => {
                let half = sector.len() / 2;
                sector[half..].fill(0xa5);
            }
        }
        if image.len() < start + sector.len() {
            image.resize(start + sector.len(), 0);
        }
        image[start..start + sector.len()].copy_from_slice(&sector);
    }
}

/// What becomes of writes whose sync has failed.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Unwritten {
    /// They count as written. Reads return them until the power fails.
    Forgotten,
    /// Reads return what was there before.
    Reverted,
}

#[derive(Clone, Debug)]
struct Write {
    id: RequestId,
    file: FileName,
    offset: u64,
    bytes: Bytes,
    completed: bool,
}

/// The content of each file.
pub(crate) type Images = BTreeMap<FileName, Vec<u8>>;

/// A disk that answers on request and in any order, and does everything that a disk is allowed to
/// do.
#[derive(Clone, Debug, Default)]
pub(crate) struct TestDisk {
    /// What survives a power loss in any case.
    pub(crate) durable: Images,
    /// The writes that no sync has covered, whether they have completed or not.
    unsynced: Vec<Write>,
    /// Sectors that a failed sync has not written. Reads return them, and no later sync writes them.
    forgotten: BTreeMap<(FileName, u64), Bytes>,
    /// What the next sync leaves of the writes that it covers, if it is to fail.
    fails: Option<Unwritten>,
    /// The open requests. A sync has the writes that it covers: those to its file that had
    /// completed when it was submitted.
    open: VecDeque<(RequestId, Request, Vec<RequestId>)>,
    last_id: u64,
}

impl TestDisk {
    pub(crate) fn submit(&mut self, request: Request) -> RequestId {
        self.last_id += 1;
        let id = RequestId(self.last_id);
        if let Request::Write { file, offset, bytes } = &request {
            let (file, bytes) = (file.clone(), bytes.clone());
            self.unsynced.push(Write { id, file, offset: *offset, bytes, completed: false });
        }
        let covered = match &request {
            Request::Sync { file } => {
                let completed = self.unsynced.iter().filter(|write| write.completed && write.file == *file);
                completed.map(|write| write.id).collect()
            }
            Request::Read { .. } | Request::Write { .. } => Vec::new(),
        };
        self.open.push_back((id, request, covered));
        id
    }

    /// Carries out one of the open requests, and answers it.
    pub(crate) fn answer(&mut self, choice: usize) -> Option<(RequestId, DiskResult)> {
        let (id, request, covered) = self.open.remove(choice % self.open.len().max(1))?;
        let response = match request {
            Request::Read { file, offset, most } => {
                let bytes = self.cached(&file);
                let from = bytes.len().min(offset as usize);
                let to = from + (bytes.len() - from).min(most as usize);
                Response::Read(bytes[from..to].to_vec().into())
            }
            Request::Sync { file } if self.fails.is_some() => {
                self.fail(&covered);
                return Some((id, Err(DiskError { operation: "sync", file, reason: "worn out".into() })));
            }
            Request::Write { file, offset, bytes } => {
                let sectors = offset / SECTOR..(offset + bytes.len() as u64).div_ceil(SECTOR);
                sectors.for_each(|sector| _ = self.forgotten.remove(&(file.clone(), sector)));
                self.unsynced
                    .iter_mut()
                    .filter(|write| write.id == id)
                    .for_each(|write| write.completed = true);
                Response::Written
            }
            Request::Sync { .. } => {
                let Self { durable, unsynced, .. } = self;
                unsynced.retain(|write| {
                    let is_covered = covered.contains(&write.id);
                    if is_covered {
                        write.reach(durable, || Fate::Kept);
                    }
                    !is_covered
                });
                Response::Synced
            }
        };
        Some((id, Ok(response)))
    }

    /// Makes the next sync fail.
    pub(crate) fn fail_next_sync(&mut self, unwritten: Unwritten) {
        self.fails = Some(unwritten);
    }

    /// Fails a sync that covers these writes.
    fn fail(&mut self, covered: &[RequestId]) {
        let is_forgotten = self.fails.take() == Some(Unwritten::Forgotten);
        for write in self.unsynced.extract_if(.., |write| covered.contains(&write.id)) {
            for (sector, bytes) in (write.offset / SECTOR..).zip(write.bytes.chunks(SECTOR as usize)) {
                if is_forgotten {
                    self.forgotten.insert((write.file.clone(), sector), Bytes::copy_from_slice(bytes));
                }
            }
        }
    }

    /// The content that a read returns.
    fn cached(&self, file: &FileName) -> Vec<u8> {
        let mut images = self.durable.clone();
        for ((file, sector), bytes) in &self.forgotten {
            tear(images.entry(file.clone()).or_default(), sector * SECTOR, bytes, || Fate::Kept);
        }
        for write in self.unsynced.iter().filter(|write| write.completed) {
            write.reach(&mut images, || Fate::Kept);
        }
        images.remove(file).unwrap_or_default()
    }

    /// Fails the power.
    pub(crate) fn fail_power(&mut self, mut fate: impl FnMut() -> Fate) {
        for write in self.unsynced.drain(..) {
            write.reach(&mut self.durable, &mut fate);
        }
        self.forgotten.clear();
        self.open.clear();
    }

    /// Kills the process. The cache stays. Each open write is still carried out, or never.
    pub(crate) fn kill(&mut self, mut fate: impl FnMut() -> Fate) {
        self.unsynced.retain_mut(|write| {
            write.completed = write.completed || fate() == Fate::Kept;
            write.completed
        });
        self.open.clear();
    }
}

impl Write {
    fn reach(&self, images: &mut Images, fate: impl FnMut() -> Fate) {
        tear(images.entry(self.file.clone()).or_default(), self.offset, &self.bytes, fate);
    }
}

/// The expected content of a log.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) struct State {
    pub(crate) hard_state: HardState,
    pub(crate) commit: LogIndex,
    pub(crate) snapshot: Option<EntryId>,
    pub(crate) base: EntryId,
    pub(crate) entries: Vec<Entry>,
}

impl Default for State {
    fn default() -> Self {
        let (hard_state, commit) = (HardState::default(), LogIndex(0));
        Self { hard_state, commit, snapshot: None, base: EntryId::ORIGIN, entries: Vec::new() }
    }
}

impl From<&Contents> for State {
    fn from(contents: &Contents) -> Self {
        Self {
            hard_state: contents.hard_state(),
            commit: contents.commit(),
            snapshot: contents.snapshot().map(|snapshot| snapshot.meta.last),
            base: contents.log().prev(),
            entries: contents.log().entries().to_vec(),
        }
    }
}

impl State {
    pub(crate) fn after(&self, record: &Record) -> Self {
        let Record { hard_state, commit, snapshot, entries } = record.clone();
        let mut state = Self { hard_state, commit, ..self.clone() };
        if let Some(entries) = entries {
            if snapshot.is_some() {
                state.base = entries.prev();
                state.entries.clear();
            }
            state.entries.truncate((entries.prev().index.0 - state.base.index.0) as usize);
            state.entries.extend_from_slice(entries.entries());
        }
        state.snapshot = snapshot.map(|snapshot| snapshot.meta.last).or(state.snapshot);
        state
    }

    /// The expected content after the entries up to `to` were left out.
    pub(crate) fn compacted(&self, to: LogIndex) -> Self {
        let count = (to.0 - self.base.index.0) as usize;
        Self { base: self.id_at(count), entries: self.entries[count..].to_vec(), ..self.clone() }
    }

    /// How many entries of the log the snapshot covers.
    pub(crate) fn covered(&self) -> u64 {
        self.snapshot.map_or(0, |last| last.index.0.saturating_sub(self.base.index.0))
    }

    /// The id of the entry at this place. Place 0 is the base.
    pub(crate) fn id_at(&self, place: usize) -> EntryId {
        let term = place.checked_sub(1).map_or(self.base.term, |before| self.entries[before].term);
        EntryId { term, index: LogIndex(self.base.index.0 + place as u64) }
    }

    /// A record that may come next, chosen by a few small numbers. The same numbers always choose
    /// the same record.
    pub(crate) fn record(&self, pick: Pick) -> Record {
        let Pick { kind, place, len } = pick;
        let term = self.hard_state.term();
        let place = usize::from(place) % (self.entries.len() + 1);
        let unchanged =
            Record { hard_state: self.hard_state, commit: self.commit, snapshot: None, entries: None };
        match kind % 6 {
            0 => Record { hard_state: HardState::recovered(Term(term.0 + 1), None), ..unchanged },
            1 => {
                let vote = NodeId::new(1 + u64::from(len) % 3);
                Record { hard_state: HardState::recovered(term, vote), ..unchanged }
            }
            2 => Record { commit: self.id_at(place).index, ..unchanged },
            3 | 4 => self.with_entries(self.entries.len(), len),
            // Entries that a snapshot covers are committed, and are never replaced.
            _ => self.with_entries(place.max(self.covered() as usize), len),
        }
    }

    /// A record that appends entries after a place. Their payloads take up to four sectors.
    fn with_entries(&self, prev: usize, len: u8) -> Record {
        let term = self.hard_state.term().max(self.id_at(prev).term).max(Term(1));
        let command = Payload::Command(vec![len % 2; usize::from(len % 7) * 250].into());
        let changes =
            [MemberChange::Remove, MemberChange::AddVoter].map(|step| step(NodeId::new(300).unwrap()));
        let change = ConfChange { changes: changes.into(), context: "x".into(), ..ConfChange::default() };
        let payloads = [Payload::Noop, command, Payload::ConfChange(change.into())];
        let entries = payloads.into_iter().take(usize::from(len % 4)).map(|payload| Entry { term, payload });
        let slice = LogSlice::new(self.id_at(prev), entries.collect()).unwrap();
        Record {
            hard_state: HardState::recovered(term, None),
            commit: self.commit.min(slice.last().index),
            snapshot: None,
            entries: Some(slice),
        }
    }
}

/// The numbers that choose a record.
#[derive(Clone, Copy, Debug)]
pub(crate) struct Pick {
    pub(crate) kind: u8,
    pub(crate) place: u8,
    pub(crate) len: u8,
}

/// A record that changes nothing but the term, in a frame of one sector.
pub(crate) fn in_term(term: u64) -> Record {
    let hard_state = HardState::recovered(Term(term), None);
    Record { hard_state, commit: LogIndex(0), snapshot: None, entries: None }
}

/// A snapshot of everything up to `last`, with bytes that differ from those of other snapshots.
pub(crate) fn snapshot(last: EntryId) -> (SnapshotMeta, Vec<u8>) {
    let configuration = Configuration::of_voters(NodeId::new(1));
    let bytes = format!("everything up to {last}").repeat(40).into_bytes();
    (SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) }, bytes)
}

/// A file with one frame for each pick. Each frame says that everything before it was durable.
pub(crate) fn synced_file(picks: &[Pick]) -> (Vec<u8>, Vec<State>, Vec<u64>) {
    let mut encoder = Encoder::default();
    let (mut file, mut states, mut offsets) = (Vec::new(), vec![State::default()], Vec::new());
    for &pick in picks {
        let state = states.last().expect("the first state was there");
        let record = state.record(pick);
        let frame = encoder.encode(&record, file.len() as u64).unwrap();
        let state = state.after(&record);
        states.push(state);
        offsets.push(frame.offset);
        file.extend_from_slice(&frame.bytes);
    }
    (file, states, offsets)
}

/// Reads a log that was never compacted.
pub(crate) fn recover_first(file: &[u8]) -> Result<Contents, Damage> {
    recover([file, &[]])
}
