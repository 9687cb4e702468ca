//! A service in Rust, which tests the simulator's side of services without Go.
//!
//! It is the reference Raft with its state hidden: the simulator sees only its files, its answers, its
//! status and the membership changes that it confirms.

mod storage;

use std::{collections::BTreeMap, io::Write as _, sync::Arc};

use wavetank_process::{
    BlackBox, Boot, Choose, Context, Control, Declaration, Input, Label, LocalTime, Observation, Outcome,
    Output, Process, Role, Service, ServiceProcess, branches, fs,
    raft_core::{EntryId, LogIndex, MemberChange},
    service::{Instruction, Notice, Pending, Status},
    service_branches,
};
use wavetank_sim::{
    black_box,
    implementation::Implementation,
    kv::{self, Command},
    time::Span,
};

const ELECTION_TIMEOUT: Span = Span::from_millis(100);
const FOUNDERS: u64 = 3;

/// Each start writes the server's name to this file, by way of the next one.
const IDENTITY: &str = "identity";
const NEXT_IDENTITY: &str = "identity.new";

/// A bug that can be switched on.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Bug {
    /// Every request is refused.
    RefusesAll,
    /// Every request but a read is refused.
    RefusesWrites,
    /// Every delete is refused.
    RefusesDeletes,
    /// A server refuses every request once it has been restarted.
    RefusesAfterRestart,
    /// A server refuses every request for this many election timeouts after each start.
    StartsSlowly(u64),
    /// Every read returns a value that no client has written.
    InventsValues,
    /// Every read returns no value.
    ForgetsValues,
    /// The status never changes.
    ConstantStatus,
    /// There is no status.
    NoStatus,
    /// Every read of this key is refused.
    RefusesKey(&'static str),
    /// No snapshot is taken.
    NoSnapshots,
    /// The identity is not synced, and a server panics if a power loss has destroyed it.
    UnsyncedIdentity,
    /// A server panics when it is restarted for this time.
    PanicsAtRestart(u64),
    /// An added server panics when it gets a write to an ordinary key.
    AddedServerPanics,
    /// The state contains the server's name.
    StateHasName,
    /// The state contains the number of restarts.
    StateHasRestarts,
    /// The service declares that it survives lost disks, although its Raft does not.
    ClaimsLostDisks,
    /// A server panics when it gets SIGTERM.
    PanicsAtShutdown,
    /// A server appends to its journal behind a torn record, and panics when a later start finds that.
    KeepsTornRecord,
    /// A server panics if it starts while its log is shorter than it was in an earlier term.
    KeepsRemovedEntries,
    /// A server syncs a renamed file but not its folder, and panics if a power loss undoes the rename.
    UnsyncedRename,
    /// The service declares that the sync of a file makes its rename durable.
    ClaimsDurableRenames,
    /// The service was built without the hooks for its Raft library, which did not fit.
    MisfitHooks,
}

/// Returns a service of three servers with these bugs.
pub fn with(bugs: &[Bug]) -> Arc<dyn Implementation> {
    black_box::implementation(Arc::new(Hidden { raft: wavetank_built_in::reference(), bugs: bugs.to_vec() }))
}

struct Hidden {
    raft: Arc<dyn Implementation>,
    bugs: Vec<Bug>,
}

impl BlackBox for Hidden {
    fn name(&self) -> &str {
        "black-box"
    }

    fn declare(&self, declaration: &mut Declaration) -> &'static Service {
        use wavetank_process::service::Function::{Append, Delete, Get, Put, Status};
        declaration.setup.cluster_sizes = [FOUNDERS].into();
        let status = (!self.bugs.contains(&Bug::NoStatus)).then_some(Status);
        Box::leak(Box::new(Service {
            election_timeout: ELECTION_TIMEOUT.0,
            requests: Some([Get, Put, Delete, Append].into_iter().chain(status).collect()),
            lost_disks: self.bugs.contains(&Bug::ClaimsLostDisks),
            durable_renames: self.bugs.contains(&Bug::ClaimsDurableRenames),
            missing_hooks: self.bugs.contains(&Bug::MisfitHooks).then(|| "the hooks do not fit".to_owned()),
            retries: true,
            snapshot_logs: vec!["took a snapshot".to_owned()],
            restore_logs: vec!["restored a snapshot".to_owned()],
            ..Service::default()
        }))
    }

    fn boot(&self, mut boot: Boot) -> Box<dyn Process> {
        if self.bugs.contains(&Bug::NoSnapshots) {
            boot.options.snapshots.snapshot_every_entries = None;
        }
        let tick = ELECTION_TIMEOUT / boot.options.election_timeout_ticks;
        let replica = self.raft.boot(boot.clone(), tick);
        Box::new(HiddenProcess {
            replica,
            boot,
            bugs: self.bugs.clone(),
            started: LocalTime(0),
            is_terminating: false,
            requested: None,
            journalled: None,
            notices: Vec::new(),
        })
    }

    fn render(&self, bytes: &[u8]) -> String {
        format!("{} bytes", bytes.len())
    }
}

struct HiddenProcess {
    replica: Box<dyn Process>,
    boot: Boot,
    bugs: Vec<Bug>,
    started: LocalTime,
    is_terminating: bool,
    /// The membership change that the operator waits for.
    requested: Option<MemberChange>,
    /// The end of the log after the last input.
    journalled: Option<EntryId>,
    notices: Vec<Pending<Notice>>,
}

/// Lets the replica make its choices through the context of an input.
struct Choices<'a, 'c>(&'a mut Context<'c>);

impl Choose for Choices<'_, '_> {
    fn choose(&mut self, label: Label, bound: u64) -> u64 {
        self.0.choose(label, bound)
    }
}

impl HiddenProcess {
    fn has(&self, bug: Bug) -> bool {
        self.bugs.contains(&bug)
    }

    fn start(&self) -> std::io::Result<()> {
        assert!(!self.has(Bug::PanicsAtRestart(self.boot.incarnation)), "restarted too often");
        let name = self.boot.id.to_string();
        if let Ok(stored) = fs::read(IDENTITY) {
            assert!(stored == name.as_bytes(), "the identity is damaged");
        }
        let mut file = fs::File::create(NEXT_IDENTITY)?;
        file.write_all(name.as_bytes())?;
        if !self.has(Bug::UnsyncedIdentity) {
            file.sync_all()?;
        }
        fs::rename(NEXT_IDENTITY, IDENTITY)?;
        for bug in &self.bugs {
            match bug {
                Bug::KeepsTornRecord => storage::recover_without_truncation()?,
                Bug::KeepsRemovedEntries => storage::recover_without_removals(),
                Bug::UnsyncedRename => storage::replace_generation(self.boot.incarnation)?,
                _ => (),
            }
        }
        Ok(())
    }

    /// Records a new end of the log, if a bug needs the journal.
    fn update_journal(&mut self) {
        if !self.has(Bug::KeepsTornRecord) && !self.has(Bug::KeepsRemovedEntries) {
            return;
        }
        let Some(Observation { last, .. }) = self.replica.observe() else { return };
        if self.journalled.replace(last).is_some_and(|before| before != last) {
            storage::append_to_journal(last).expect("the disk does not fail");
        }
    }

    fn refuses(&self, command: &Command, now: LocalTime) -> bool {
        self.bugs.iter().any(|bug| match *bug {
            Bug::RefusesAll => true,
            Bug::RefusesWrites => !matches!(command, Command::Get { .. }),
            Bug::RefusesDeletes => matches!(command, Command::Delete { .. }),
            Bug::RefusesKey(refused) => matches!(command, Command::Get { key } if key == refused),
            Bug::RefusesAfterRestart => 0 < self.boot.incarnation,
            Bug::StartsSlowly(timeouts) => now < self.started.after(timeouts * ELECTION_TIMEOUT.0),
            _ => false,
        })
    }

    /// Lets the replica handle an input, and hides what a service would not show.
    fn pass_on(&mut self, input: Input, context: &mut Context<'_>) {
        let mut outputs = Vec::new();
        self.replica.handle(input, &mut Context::new(context.now(), &mut outputs, &mut Choices(context)));
        for output in outputs {
            match output {
                Output::Reached { branch: branches::TAKEN } => {
                    context.emit(Output::Reached { branch: service_branches::SNAPSHOT_TAKEN });
                }
                Output::Reached { branch: branches::INSTALLED } => {
                    context.emit(Output::Reached { branch: service_branches::SNAPSHOT_RESTORED });
                }
                Output::Reached { .. } | Output::ControlRefused { .. } => (),
                output => context.emit(output),
            }
        }
    }

    fn is_applied(&self, change: MemberChange) -> bool {
        let Some(members) = self.replica.configuration() else { return false };
        match change {
            MemberChange::AddVoter(id) => members.is_voter(id),
            MemberChange::Remove(id) => !members.is_voter(id),
            _ => false,
        }
    }

    /// A number in the state that a bug lets differ between servers.
    fn stray_number(&self) -> u64 {
        let number = |bug: &Bug| match bug {
            Bug::StateHasName => self.boot.id.number(),
            Bug::StateHasRestarts => self.boot.incarnation,
            _ => 0,
        };
        self.bugs.iter().map(number).sum()
    }
}

impl Process for HiddenProcess {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        assert!(!self.is_terminating, "the shutdown has failed");
        match &input {
            Input::Start => {
                self.started = context.now();
                self.start().expect("the disk does not fail");
            }
            Input::Request { id, bytes } => {
                let command = kv::decode(bytes).expect("clients send commands");
                let is_ordinary = matches!(&command, Command::Put { key, .. } if key.starts_with('k'));
                let is_added = FOUNDERS < self.boot.id.number();
                assert!(
                    !(is_ordinary && is_added && self.has(Bug::AddedServerPanics)),
                    "a new member got a write"
                );
                let reads_wrongly = self.has(Bug::InventsValues) || self.has(Bug::ForgetsValues);
                if reads_wrongly && matches!(command, Command::Get { .. }) {
                    let value = self.has(Bug::InventsValues).then(|| "invented".to_owned());
                    let outcome = Outcome::Done(kv::encode(&kv::Reply::Value(value)));
                    return context.emit(Output::Reply { id: *id, outcome });
                }
                if self.refuses(&command, context.now()) {
                    return context
                        .emit(Output::Reply { id: *id, outcome: Outcome::Refused { leader: None } });
                }
            }
            Input::Control(Control::Change(change)) => self.requested = change.changes.first().copied(),
            _ => (),
        }
        self.pass_on(input, context);
        self.update_journal();
        if let Some(change) = self.requested.filter(|change| self.is_applied(*change)) {
            self.requested = None;
            self.notices.push(context.pending(Notice::Confirmed(change)));
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        self.replica.deadline()
    }

    fn observe(&self) -> Option<Observation> {
        None
    }

    fn contents(&self) -> BTreeMap<String, String> {
        [("stray".to_owned(), self.stray_number().to_string())].into()
    }

    fn as_service(&self) -> Option<&dyn ServiceProcess> {
        Some(self)
    }

    fn as_service_mut(&mut self) -> Option<&mut dyn ServiceProcess> {
        Some(self)
    }
}

impl ServiceProcess for HiddenProcess {
    fn status(&self) -> Option<Status> {
        if self.has(Bug::ConstantStatus) {
            return Some(Status { is_leader: false, applied: LogIndex(1), state: Some(0) });
        }
        let now = self.replica.observe()?;
        let state = now.machine_digest ^ u128::from(self.stray_number());
        Some(Status { is_leader: now.role == Role::Leader, applied: now.applied, state: Some(state) })
    }

    fn instruct(&mut self, instruction: Instruction) {
        self.is_terminating |=
            self.has(Bug::PanicsAtShutdown) && matches!(instruction, Instruction::Terminate);
    }

    fn take_notices(&mut self) -> Vec<Pending<Notice>> {
        std::mem::take(&mut self.notices)
    }
}
