//! Reads a disk by starting the server's own implementation on a copy, and looking at the state
//! that this process recovers.
//!
//! So a log store needs no [`Auditor`] of its own. Before and after every file operation that
//! removes something, the simulator also tries whether the process could start again if it were
//! killed at that point.
//!
//! This reader is not independent. If an implementation writes its files correctly and reads them
//! wrongly, the checks see the wrong state.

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
    raft_core::{EntryId, LogIndex, Payload},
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
        Self { program, boot, tick, state: DurableState::default() }
    }

    /// What the implementation finds on a copy of the disk. If the process that has written the
    /// files still runs, the state that this process shows.
    fn read(&self, images: &dyn Images) -> Result<DurableState, String> {
        if let Some(process) = images.program() {
            return caught(|| show(process))?;
        }
        let mut disk = images.disk();
        let files = Rc::new(RefCell::new(disk.process_files()));
        // This is never a first start: there would be nothing to read.
        let boot = Boot { incarnation: 1, ..self.boot.clone() };
        let mut process = simulated::enter(&files, || self.program.boot(boot, self.tick));
        let found = start(&mut *process, &mut disk, &files);
        simulated::enter(&files, || drop(process));
        found
    }
}

/// Starts a process on a disk of its own, and returns the state that the process recovers.
fn start(
    process: &mut dyn Process,
    disk: &mut SectorDisk,
    files: &Rc<RefCell<Files>>,
) -> Result<DurableState, String> {
    let mut inputs = VecDeque::from([Input::Start]);
    let mut outputs = Vec::new();
    while simulated::enter(files, || process.observe()).is_none() {
        let input = inputs.pop_front().ok_or("it waits for ever")?;
        let mut process_choices = Mildest;
        let mut context = Context::new(LocalTime(0), &mut outputs, &mut process_choices);
        caught(|| handle(process, input, files, &mut context))?;
        for output in outputs.drain(..) {
            match output {
                Output::Disk { id, request } => {
                    disk.submit(Time::ZERO, id, request, 0, &mut Choices::quiet());
                    inputs.push_back(Input::Disk { id, result: disk.complete(id) });
                }
                Output::Halt { reason } => return Err(reason),
                _ => (),
            }
        }
    }
    simulated::enter(files, || caught(|| show(process)))?
}

/// Calls an implementation. A panic is returned in words.
fn caught<T>(act: impl FnOnce() -> T) -> Result<T, String> {
    panics::catch(act).map_err(|panic| panic.told_of("it"))
}

/// The state that a process shows, in the form that auditors use.
fn show(process: &dyn Process) -> Result<DurableState, String> {
    let found = process.observe().ok_or("it shows nothing")?;
    let log = process.log().ok_or("it does not show its log, which takes `Adapter::log`")?;
    let change = |(EntryId { index, .. }, entry): (EntryId, &raft_core::Entry)| match &entry.payload {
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
        changes: log.iter().filter_map(change).collect::<BTreeMap<_, _>>(),
    })
}

impl Auditor for SelfAudit {
    fn reads(&self, _file: &FileName) -> bool {
        true
    }

    fn advance(&mut self, images: &dyn Images) -> Advance {
        let state = match self.read(images) {
            Ok(state) => state,
            Err(reason) => return Advance { illegible: Some(reason), ..Advance::default() },
        };
        // Entries before the new base are covered by a snapshot now.
        let known = (self.state.base.index.0 + 1..).map(LogIndex).zip(&self.state.log);
        let mut kept = known.filter(|(index, _)| state.base.index < *index);
        let truncated_to =
            kept.find(|(index, entry)| state.entry(*index) != Some(**entry)).map(|(index, _)| index);
        let frames = u64::from(self.state != state);
        self.state = state;
        Advance { frames, truncated_to, illegible: None }
    }

    fn try_start(&self, images: &dyn Images) -> Result<(), String> {
        self.read(images).map(|_| ())
    }

    fn state(&self) -> &DurableState {
        &self.state
    }

    fn fresh(&self) -> Box<dyn Auditor> {
        Box::new(Self::new(Arc::clone(&self.program), self.boot.clone(), self.tick))
    }

    fn fork(&self) -> Option<Box<dyn Auditor>> {
        Some(Box::new(self.clone()))
    }
}
