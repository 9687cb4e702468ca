//! Defines how the simulator starts an implementation under test and reads its messages and its
//! disk.

mod capability;
mod commit_index;
mod past;
mod derived;

use std::{
    collections::BTreeMap,
    marker::PhantomData,
    ops::RangeInclusive,
    sync::{Arc, LazyLock, OnceLock},
};

use wavetank_process::{
    Adapter, Blocking, Boot, Database, Declaration, Description, Integration, Links, LogStore, NoStorage,
    OnDisk, Process, Recovered, Replica, Server, StateMachine, Storage, WalStore, Writes, disk::FileName,
    service, unframe_command,
};

use crate::{
    checking::audit::{Auditor, LogAudit},
    environment::{client::Recorder, kv::Kv, time::Span},
};

pub use capability::Capability;
pub use derived::{UPGRADED_TO, Upgrade, deviating, enforcing, upgrade, with_recovery_factor, with_setting};
pub(super) use past::with_founding_entry;

/// An implementation that servers can run. A cluster may mix several implementations.
pub trait Implementation: Send + Sync {
    /// Returns the name used in traces and on the command line.
    fn name(&self) -> &str;

    /// Starts a process. `tick` is the duration of one clock tick.
    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process>;

    /// Describes a message, or returns `None` if it cannot be decoded.
    fn describe(&self, bytes: &[u8]) -> Option<Description>;

    /// Formats a message as a single line.
    fn render(&self, bytes: &[u8]) -> String;

    /// Formats a command from the log for display.
    fn render_command(&self, command: &[u8]) -> String {
        format!("({} bytes)", command.len())
    }

    /// Returns the files of a server in the given state, keyed by name. Returns `None` if the
    /// implementation does not support starting from a given state.
    fn files(&self, past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
        let _ = past;
        None
    }

    /// Returns the method that the checks use to read a server's disk.
    fn audit(&self) -> Audit;

    /// Returns the properties that the implementation declares about itself.
    fn declaration(&self) -> &Declaration {
        static NOTHING: LazyLock<Declaration> = LazyLock::new(Declaration::default);
        &NOTHING
    }

    /// Returns the versions that a server can start with after running `version`. There is only one
    /// version unless the implementation was created with [`upgrade`].
    fn next_versions(&self, version: u64) -> RangeInclusive<u64> {
        version..=version
    }

    /// Returns the given version of the implementation, which is also used to read that version's
    /// disk and messages. Returns `None` if there is only one version.
    fn version(&self, _version: u64) -> Option<Arc<dyn Implementation>> {
        None
    }

    /// Returns `true` if random runs may inject the faults that need this capability.
    fn offers(&self, capability: Capability) -> bool {
        let declared = self.declaration();
        let Declaration { setup, semantics, members_change, is_preemptible, .. } = declared;
        match capability {
            Capability::VisibleState
            | Capability::VisibleMessages
            | Capability::Datagrams
            | Capability::Transfers
            | Capability::AnyFileSystem => true,
            Capability::VisibleLeader => self.offers(Capability::VisibleState),
            Capability::Failover => self.offers(Capability::VisibleLeader),
            Capability::LateMessages => {
                self.offers(Capability::VisibleMessages) && self.offers(Capability::UnorderedLinks)
            }
            Capability::Restarts => !setup.lacks_persistence,
            Capability::EmptyRejoins => setup.allows_empty_rejoin && !setup.never_reuses_ids,
            Capability::StateOnDisk => declared.keeps_state,
            Capability::UnorderedLinks => semantics.links != Links::Ordered,
            Capability::MembershipChanges => *members_change,
            Capability::AllRequests => declared.takes_requests,
            Capability::OperatorErrors => !semantics.notices.is_empty(),
            Capability::DiskErrors => declared.handles_disk_errors,
            Capability::FailedSyncs => declared.hears_of_failed_syncs,
            Capability::ConcurrentWrites => semantics.writes != Writes::BeforeNextInput,
            Capability::Signals => false,
            Capability::Shutdowns => self.offers(Capability::StateOnDisk),
            Capability::FullDisks | Capability::Corruption => self.offers(Capability::DiskErrors),
            Capability::Preemption => *is_preemptible,
        }
    }

    /// Returns a recorder for one run, if the implementation brings its own workload.
    fn recorder(&self) -> Option<Box<dyn Recorder>> {
        None
    }

    /// Runs a service's own check.
    fn check_history(&self, _history: &[service::Call], _: &service::Settings) -> Option<service::Objection> {
        None
    }

    /// Returns a warning about the way in which the implementation was built.
    fn warning(&self) -> Option<String> {
        None
    }
}

/// The method that the checks use to read an implementation's disk.
#[expect(missing_debug_implementations, reason = "auditors have none")]
pub enum Audit {
    /// Use an auditor that shares no code with the implementation.
    By(Box<dyn Auditor>),
    /// Start the implementation on a copy of the disk and inspect the state that it recovers. Bugs
    /// in the way it reads its own files are not detected.
    ByItself,
    /// Do not read the disk. The durability checks then have nothing to compare, which is visible
    /// in their counters.
    No,
}

impl Audit {
    /// Returns the auditor for the built-in log.
    pub fn of_log() -> Self {
        Self::By(Box::new(LogAudit::new("log".into())))
    }
}

/// An implementation that consists of a Raft, a log store and a state machine.
struct ReplicaImplementation<A, L, S> {
    name: String,
    audit: fn() -> Audit,
    /// Whether random runs may end with the faults that the Raft [endures](Declaration::endures). It has
    /// promised nothing of other parts below or above it.
    endures: bool,
    /// It is read when it is first needed, since that starts a program in another language.
    declaration: OnceLock<Declaration>,
    parts: PhantomData<fn(A, L, S)>,
}

impl<A: Adapter, L: LogStore, S: StateMachine> Implementation for ReplicaImplementation<A, L, S> {
    fn name(&self) -> &str {
        &self.name
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        Box::new(Replica::<A, L, S>::new(boot, tick.0))
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        Replica::<A, L, S>::describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        Replica::<A, L, S>::render(bytes, &|command| match command_words::<S>(command) {
            Some(words) => format!("\"{words}\""),
            None => format!("({} bytes)", command.len()),
        })
    }

    fn render_command(&self, command: &[u8]) -> String {
        command_words::<S>(command).unwrap_or_else(|| format!("({} bytes)", command.len()))
    }

    fn files(&self, past: &Recovered) -> Option<BTreeMap<FileName, Vec<u8>>> {
        past::write::<L>(past)
    }

    fn audit(&self) -> Audit {
        (self.audit)()
    }

    fn declaration(&self) -> &Declaration {
        self.declaration.get_or_init(|| {
            let mut declaration = Declaration::default();
            declaration.semantics = A::semantics(&self.name);
            declaration.setup = A::setup(&self.name);
            declaration.endures = A::endures(&self.name);
            declaration.moments = A::MOMENTS;
            A::declare(&self.name, &mut declaration);
            declaration.handles_disk_errors = !L::blocks() && !S::IS_ON_DISK;
            declaration.keeps_state = S::IS_ON_DISK && !L::blocks();
            declaration.takes_requests = true;
            if !self.endures {
                declaration.endures.clear();
            }
            // The clients of a database read by commands. If a snapshot covers such a command, a server that
            // has passed it on does not learn the reply.
            declaration.semantics.answers_every_request &= !S::IS_ON_DISK;
            declaration
        })
    }
}

impl<A: Adapter, L: LogStore, S: StateMachine> ReplicaImplementation<A, L, S> {
    fn new(name: &str, audit: fn() -> Audit) -> Self {
        Self {
            name: name.to_owned(),
            audit,
            endures: false,
            declaration: OnceLock::new(),
            parts: PhantomData,
        }
    }

    /// The same, with the lasting faults that the Raft endures.
    fn enduring(self) -> Self {
        Self { endures: true, ..self }
    }
}

/// Combines a Raft implementation with the built-in key-value store and the built-in write-ahead
/// log.
pub fn replica<A: Adapter>() -> Arc<dyn Implementation> {
    named_replica::<A>(A::NAME)
}

/// Like [`replica`], for an adapter that supports several implementations. `name` selects one of them.
pub fn named_replica<A: Adapter>(name: &str) -> Arc<dyn Implementation> {
    Arc::new(ReplicaImplementation::<A, WalStore, Kv>::new(name, Audit::of_log).enduring())
}

/// A command in the log, in the words of the state machine.
fn command_words<S: StateMachine>(framed: &[u8]) -> Option<String> {
    let (id, command) = unframe_command(framed)?;
    Some(format!("{} #{} {}", id.client, id.sequence, S::render(command)))
}

/// Builds a replica from a custom adapter, log store and state machine.
pub fn custom_replica<A: Adapter, L: LogStore, S: StateMachine>(
    audit: fn() -> Audit,
) -> Arc<dyn Implementation> {
    Arc::new(ReplicaImplementation::<A, L, S>::new(A::NAME, audit))
}

/// Creates an implementation for testing a log store, using the correct Raft `A` and the built-in
/// key-value store. It supports membership changes only if the store keeps the commit index.
pub fn storage<A: Adapter, S: Storage>() -> Arc<dyn Implementation> {
    let replica = ReplicaImplementation::<A, Blocking<S>, Kv>::new(S::NAME, || Audit::ByItself);
    let mut declaration = replica.declaration().clone();
    declaration.members_change &= !commit_index::is_dropped_by::<S>();
    Arc::new(ReplicaImplementation { declaration: declaration.into(), ..replica })
}

/// Creates an implementation for testing an on-disk state machine, using the correct Raft `A` and
/// the built-in log.
pub fn database<A: Adapter, D: Database>() -> Arc<dyn Implementation> {
    Arc::new(ReplicaImplementation::<A, WalStore, OnDisk<D>>::new(D::NAME, Audit::of_log))
}

/// Combines a Raft implementation that manages its own log files with the built-in key-value store.
pub fn with_own_log<A: Adapter>() -> Arc<dyn Implementation> {
    Arc::new(ReplicaImplementation::<A, Blocking<NoStorage>, Kv>::new(A::NAME, || Audit::ByItself).enduring())
}

/// The implementation of a server that is no replica.
struct ServerImplementation<S> {
    declaration: Declaration,
    server: PhantomData<fn(S)>,
}

impl<S: Server> Implementation for ServerImplementation<S> {
    fn name(&self) -> &str {
        S::NAME
    }

    fn boot(&self, boot: Boot, tick: Span) -> Box<dyn Process> {
        Box::new(S::boot(boot, tick.0))
    }

    fn describe(&self, bytes: &[u8]) -> Option<Description> {
        S::describe(bytes)
    }

    fn render(&self, bytes: &[u8]) -> String {
        S::render(bytes)
    }

    fn render_command(&self, command: &[u8]) -> String {
        S::render_command(command)
    }

    fn audit(&self) -> Audit {
        Audit::ByItself
    }

    fn declaration(&self) -> &Declaration {
        &self.declaration
    }
}

/// Creates an implementation from a server that has its own storage, files and protocol.
pub fn server<S: Server>() -> Arc<dyn Implementation> {
    let mut declaration = Declaration::default();
    declaration.integration = Integration::Server;
    declaration.handles_disk_errors = false;
    declaration.members_change = S::MEMBERS_CHANGE;
    declaration.semantics = S::semantics();
    declaration.setup = S::setup();
    declaration.endures = S::endures();
    S::declare(&mut declaration);
    Arc::new(ServerImplementation::<S> { declaration, server: PhantomData })
}
