//! Reads a disk by starting the server's own implementation on a copy of it and inspecting the
//! recovered state.
//!
//! This means that a log store does not need its own [`Auditor`]. Before and after every file
//! operation that removes data, the simulator also checks that the process could restart if it were
//! killed at that point.
//!
//! If the process provides [log digests](Process::log_digest), only new entries are read.
//!
//! This reader is not independent of the implementation. If the implementation writes its files
//! correctly but reads them incorrectly, the checks see the wrong state.

use std::{
    cell::RefCell,
    collections::{BTreeMap, VecDeque},
    rc::Rc,
    sync::Arc,
};

use wavetank_process::{
    Boot, Choose, Context, Input, Label, LocalTime, Output, Process,
    disk::FileName,
    fs::simulated::{self, disk::Files},
    handle,
    raft_core::{ConfChange, EntryId, LogIndex, LogSlice, Payload},
};

use super::{implementation::Implementation, panics};
use crate::{
    checking::{
        audit::{Advance, AuditEntry, AuditSnapshot, Auditor, DurableState, Images},
        members::Members,
    },
    environment::{
        choices::Choices,
        disk::SectorDisk,
        order::inserted,
        time::{Span, Time},
    },
};

/// Reads a server's disk by starting its own implementation on a copy.
#[derive(Clone)]
pub(super) struct SelfAudit {
    program: Arc<dyn Implementation>,
    boot: Boot,
    tick: Span,
    state: DurableState,
    /// The process's digest of the log in `state`.
    digest: Option<u64>,
    /// See [`Auditor::compacted_changes`].
    compacted: BTreeMap<LogIndex, ConfChange>,
    unsupported: Option<String>,
}

/// What a process shows of its disk.
struct Reading {
    /// If `is_continuation`, its log has only the entries behind those that were read before.
    state: DurableState,
    is_continuation: bool,
    digest: Option<u64>,
}

/// Why there is no reading.
enum Unread {
    /// The process cannot start from this disk, for this reason.
    Illegible(String),
    /// wavetank cannot run the process, for this reason.
    Unsupported(String),
}

impl Unread {
    fn illegible(reason: &str) -> Self {
        Self::Illegible(reason.to_owned())
    }
}

/// Always makes the mildest choice.
struct Mildest;

impl Choose for Mildest {
    fn choose(&mut self, _label: Label, _bound: u64) -> u64 {
        0
    }
}

impl SelfAudit {
    /// An auditor that has read nothing.
    pub(super) fn new(program: Arc<dyn Implementation>, boot: Boot, tick: Span) -> Self {
        Self {
            program,
            boot,
            tick,
            state: DurableState::default(),
            digest: None,
            compacted: BTreeMap::new(),
            unsupported: None,
        }
    }

    /// What the implementation finds on a copy of the disk. If the process that has written the
    /// files still runs, the state that this process shows.
    fn read(&self, images: &dyn Images) -> Result<Reading, Unread> {
        if let Some(process) = images.program() {
            return caught(|| self.show(process))?;
        }
        let mut disk = images.disk();
        let files = Rc::new(RefCell::new(disk.process_files()));
        // This is never a first start: there would be nothing to read.
        let boot = Boot { incarnation: 1, ..self.boot.clone() };
        let mut process = simulated::enter(&files, || self.program.boot(boot, self.tick));
        let started = start(&mut *process, &mut disk, &files);
        let found = started.and_then(|()| simulated::enter(&files, || caught(|| self.show(&*process)))?);
        simulated::enter(&files, || drop(process));
        found
    }

    /// The state that a process shows.
    fn show(&self, process: &dyn Process) -> Result<Reading, Unread> {
        let known = self.state.last().index;
        let is_unchanged = self.digest.is_some() && self.digest == process.log_digest(known);
        let behind = is_unchanged.then(|| process.log_behind(known)).flatten();
        let new = behind.filter(|(base, _)| *base == self.state.base).map(|(_, new)| new);
        let is_continuation = new.is_some();
        let log = new.or_else(|| process.log());
        let log =
            log.ok_or_else(|| Unread::illegible("it does not expose its log; implement `Adapter::log`"))?;
        let digest = process.log_digest(log.last().index);
        Ok(Reading { state: state_of(process, &log)?, is_continuation, digest })
    }

    /// Adds the entries of `new` to the log, and takes everything else from it.
    fn extend(&mut self, new: DurableState) -> Advance {
        let state = &mut self.state;
        let is_same = new.log.is_empty()
            && (new.term, new.vote, new.commit) == (state.term, state.vote, state.commit)
            && new.snapshot == state.snapshot;
        let mut log = std::mem::take(&mut state.log);
        let mut changes = std::mem::take(&mut state.changes);
        log.extend(new.log);
        changes.extend(new.changes);
        *state = DurableState { base: state.base, log, changes, ..new };
        Advance { frames: u64::from(!is_same), ..Advance::default() }
    }

    fn replace(&mut self, state: DurableState) -> Advance {
        // Entries before the new base are covered by a snapshot now.
        let known = (self.state.base.index.0 + 1..).map(LogIndex).zip(&self.state.log);
        let mut kept = known.filter(|(index, _)| state.base.index < *index);
        let truncated_to =
            kept.find(|(index, entry)| state.entry(*index) != Some(**entry)).map(|(index, _)| index);
        let frames = u64::from(self.state != state);
        if self.state.base != state.base && self.state.contains(state.base) {
            let covered = self.state.changes.range(..=state.base.index);
            self.compacted.extend(covered.map(|(index, change)| (*index, change.clone())));
        }
        self.state = state;
        Advance { frames, truncated_to, illegible: None }
    }
}

/// Starts a process on a disk of its own, until it has recovered.
fn start(process: &mut dyn Process, disk: &mut SectorDisk, files: &Rc<RefCell<Files>>) -> Result<(), Unread> {
    let mut inputs = VecDeque::from([Input::Start]);
    let mut outputs = Vec::new();
    while simulated::enter(files, || process.observe()).is_none() {
        let input = inputs.pop_front().ok_or_else(|| Unread::illegible("it hangs during startup"))?;
        let mut process_choices = Mildest;
        let mut context = Context::new(LocalTime(0), &mut outputs, &mut process_choices);
        caught(|| handle(process, input, files, &mut context))?;
        for output in outputs.drain(..) {
            match output {
                Output::Disk { id, request } => {
                    disk.submit(Time::ZERO, id, request, 0, &mut Choices::quiet());
                    inputs.push_back(Input::Disk { id, result: disk.complete(id) });
                }
                Output::Halt { reason } => return Err(Unread::Illegible(reason.to_string())),
                _ => (),
            }
        }
    }
    Ok(())
}

/// Calls an implementation. A panic is returned in words.
fn caught<T>(act: impl FnOnce() -> T) -> Result<T, Unread> {
    panics::catch(act).map_err(|panic| match panic.is_limitation() {
        true => Unread::Unsupported(panic.message_for("it")),
        false => Unread::Illegible(panic.message_for("it")),
    })
}

/// The state that a process shows, with this log, in the form that auditors use.
fn state_of(process: &dyn Process, log: &LogSlice) -> Result<DurableState, Unread> {
    let found = process.observe().ok_or_else(|| Unread::illegible("it does not report any state"))?;
    let change = |(EntryId { index, .. }, entry): (EntryId, &raft_types::Entry)| match &entry.payload {
        Payload::ConfChange(change) => Some((index, (**change).clone())),
        Payload::Noop | Payload::Command(_) => None,
    };
    // The process has read the snapshot, so the snapshot is complete.
    let snapshot = process.snapshot().map(|snapshot| AuditSnapshot {
        last: snapshot.last,
        is_whole: true,
        members: Arc::new(Members::from(&snapshot.configuration)),
    });
    Ok(DurableState {
        term: found.term,
        vote: found.vote,
        commit: found.commit,
        snapshot,
        base: log.prev(),
        log: log.entries().iter().map(AuditEntry::from).collect(),
        changes: inserted(log.iter().filter_map(change)),
    })
}

impl Auditor for SelfAudit {
    fn reads(&self, _file: &FileName) -> bool {
        true
    }

    fn advance(&mut self, images: &dyn Images) -> Advance {
        let Reading { state, is_continuation, digest } = match self.read(images) {
            Ok(reading) => reading,
            Err(Unread::Illegible(reason)) => {
                return Advance { illegible: Some(reason), ..Advance::default() };
            }
            Err(Unread::Unsupported(words)) => {
                self.unsupported = Some(words);
                return Advance::default();
            }
        };
        self.digest = digest;
        if is_continuation { self.extend(state) } else { self.replace(state) }
    }

    fn try_start(&self, images: &dyn Images) -> Result<(), String> {
        match self.read(images) {
            Err(Unread::Illegible(reason)) => Err(reason),
            Ok(_) | Err(Unread::Unsupported(_)) => Ok(()),
        }
    }

    fn unsupported(&self) -> Option<&str> {
        self.unsupported.as_deref()
    }

    fn state(&self) -> &DurableState {
        &self.state
    }

    fn compacted_changes(&self) -> Option<&BTreeMap<LogIndex, ConfChange>> {
        Some(&self.compacted)
    }

    fn fresh(&self) -> Box<dyn Auditor> {
        Box::new(Self::new(Arc::clone(&self.program), self.boot.clone(), self.tick))
    }

    fn fork(&self) -> Option<Box<dyn Auditor>> {
        Some(Box::new(self.clone()))
    }
}
