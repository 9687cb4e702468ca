//! Starts openraft on the tokio host, and passes it the requests of clients and operators.

use std::{any::TypeId, collections::BTreeSet, io, sync::Arc};

use bytes::Bytes;
use openraft::{
    Config, Raft, ServerState, SnapshotPolicy,
    async_runtime::WatchReceiver as _,
    storage::{RaftLogStorage, RaftLogStorageExt as _},
};
use wavetank_tokio::{
    Answer, LogView, Network, ReadBack, Settings,
    process::{
        Boot, Declaration, FollowerProgress, InForce, LastingFault, Observation, Outcome, RaftOption, Role,
        Semantics,
        raft_core::{ConfChange, Configuration, EntryId, LogIndex, NodeId},
        unframe_command,
    },
};

use crate::{
    application::{Application, Reply, Request, Server, Unserved, Watched},
    audits::{self, Audits},
    connections::Connections,
    flushes::Flushes,
    log_store::LogStore,
    members,
    mirrored::Mirrored,
    network::{Call, Peers},
    readings::{self, Reading},
    shared::Shared,
    storage::Storage,
    stored::Stored,
    truncation::Truncation,
    types::{Ballot, FIRST_TERM, Payload, Types, Written, configuration, entry_id, render_command},
};

/// A background flush is delayed by an election timeout divided by this. It must end well before
/// the RPC's deadline.
const FLUSHES_PER_TIMEOUT: u32 = 10;

/// The assumed size of an entry, since openraft limits a message by the number of its entries.
const ENTRY_BYTES: u64 = 64;

fn config(settings: &Settings) -> Config {
    let options = &settings.boot.options;
    let timeout = settings.election_timeout.as_millis() as u64;
    let usual = Config::default();
    let every = options.snapshots.snapshot_every_entries;
    Config {
        heartbeat_interval: timeout / 3,
        election_timeout_min: timeout,
        election_timeout_max: 2 * timeout,
        enable_pre_vote: Some(options.pre_vote),
        max_payload_entries: (options.max_message_bytes / ENTRY_BYTES).clamp(1, usual.max_payload_entries),
        snapshot_policy: every.map_or(SnapshotPolicy::Never, SnapshotPolicy::LogsSinceLast),
        max_in_snapshot_log_to_keep: options.snapshots.keep_entries_behind_snapshot,
        ..usual
    }
}

/// Whether `open_log` returns another type than the built-in store.
fn has_own_log<A: Application>() -> bool {
    fn type_of_log<B, L: 'static, F: Future<Output = io::Result<L>>>(_open: fn(B) -> F) -> TypeId {
        TypeId::of::<L>()
    }
    type_of_log(A::open_log) != TypeId::of::<LogStore<A::Types>>()
}

/// Opens an application's own log store for the checks.
async fn audit<A: Application>(
    storage: Storage,
    reading: Reading,
    truncations: Vec<Truncation>,
) -> io::Result<Storage> {
    let mut log = A::open_log(LogStore::new(&storage, None)).await?;
    let stored = Stored::read(&mut log, storage.covered()).await?;
    stored.check_truncations(storage.covered(), &truncations)?;
    reading.get_or_init(|| stored).expose_loss(&storage);
    Ok(storage)
}

/// Updates the storage from an application's own log store, which may have writes that it never
/// confirmed. Returns the last index that the store has purged.
async fn recover<C: Types>(log: &mut impl RaftLogStorage<C>, storage: &Storage) -> io::Result<LogIndex> {
    let stored = Stored::read(log, storage.covered()).await?;
    if let Some(loss) = stored.loss(storage) {
        return Err(io::Error::other(loss));
    }
    storage.adopt(stored.vote, stored.entries);
    // No entry on the disk may be of a later term than the vote.
    storage.flush_vote();
    storage.flush();
    Ok(stored.purged)
}

impl<A: Application> Server<A> {
    async fn run(
        settings: Settings,
        storage: Storage,
        network: Network<Call>,
        shared: Shared,
    ) -> io::Result<Self> {
        let mut config = config(&settings);
        A::configure(&mut config);
        let config = Arc::new(config.validate().map_err(io::Error::other)?);

        let flushes_late = settings.boot.options.tuning.apply_before_durable;
        let flush_delay = flushes_late.then(|| settings.election_timeout / FLUSHES_PER_TIMEOUT);
        let audits = storage
            .has_own_log()
            .then(|| Audits::start(&settings.boot, A::AUDITS_EVERY_WRITE))
            .transpose()?;
        let mut log = A::open_log(LogStore::new(&storage, flush_delay)).await?;
        let purged =
            if storage.has_own_log() { recover(&mut log, &storage).await? } else { storage.ends().0.index };
        let mut log = Mirrored {
            log,
            storage: storage.clone(),
            network: network.clone(),
            audits,
            flushes: Flushes::default(),
        };
        let founding = settings.boot.founding().map_err(io::Error::other)?;
        if storage.ends().1 == EntryId::ORIGIN && founding.contains(settings.boot.id) {
            let first = [Written { term: FIRST_TERM, payload: Payload::Members(founding) }];
            log.blocking_append(Written::entries::<A::Types>(0, &first)).await.map_err(io::Error::other)?;
        }

        let watched =
            Watched::<A>::open(storage.clone(), network.clone(), settings.heartbeat, purged).await?;
        let connections = Connections::new(settings.election_timeout);
        let peers =
            Peers { network: network.clone(), storage: storage.clone(), connections: connections.clone() };
        let raft = Raft::new(settings.id(), config, peers, log, watched).await;
        let raft = raft.map_err(io::Error::other)?;

        // openraft stops after an error of its storage, and only its metrics show that.
        let mut metrics = raft.metrics();
        tokio::spawn(async move {
            while metrics.changed().await.is_ok() {
                if let Err(fatal) = &metrics.borrow_watched().running_state {
                    return network.halt(fatal);
                }
            }
        });
        Ok(Self { metrics: raft.metrics(), raft, storage, connections, shared })
    }

    fn leads(&self) -> bool {
        self.metrics.borrow_watched().state == ServerState::Leader
    }

    fn is_voter(&self, server: u64) -> bool {
        NodeId::new(server).is_some_and(|server| self.storage.members().is_voter(server))
    }
}

impl<A: Application> wavetank_tokio::Application for Server<A> {
    const NAME: &'static str = A::NAME;
    const MEMBERS_CHANGE: bool = true;

    type Storage = Storage;
    type Call = Call;

    fn semantics() -> Semantics {
        let why = "the target of a leadership transfer campaigns only once it has the leader's whole log";
        let deviations = [("heard-leader-followed".to_owned(), why.to_owned())].into();
        Semantics {
            configuration: InForce::WhenAppended,
            // A leader that becomes a learner continues to lead.
            removed_leader_stays: true,
            deviations,
            ..Semantics::default()
        }
    }

    /// By default, a leader that hears no other server does not step down.
    fn endures() -> BTreeSet<LastingFault> {
        use LastingFault::{BadLink, BusyStateMachine, HangingDisk, Load, Mute, Pauses, SlowDisk};
        [HangingDisk, SlowDisk, Mute, BadLink, Pauses, BusyStateMachine, Load].into()
    }

    fn declare(declaration: &mut Declaration) {
        declaration.options = [RaftOption::PreVote].into();
        declaration.setup.founding_entry = true;
        declaration.vocabulary.first_index_is_zero = true;
        // `ReadPolicy::LeaseRead` "assumes clock drift between nodes is negligible".
        declaration.leases_assume_no_drift = true;
    }

    fn open(boot: &Boot) -> io::Result<Storage> {
        Storage::open(boot, has_own_log::<A>())
    }

    fn read_back(storage: &Storage) -> Option<ReadBack<Storage>> {
        if !storage.has_own_log() || !audits::is_on() {
            return None;
        }
        let reading = readings::of_disk::<A>(storage);
        let truncations = audits::truncations();
        // Only an audit can report an error.
        if let Some(stored) = reading.get()
            && stored.check_truncations(storage.covered(), &truncations).is_ok()
        {
            stored.expose_loss(storage);
            return None;
        }
        Some(Box::pin(Shared::default().scope(audit::<A>(storage.clone(), reading, truncations))))
    }

    fn after_read_back() {
        readings::remember_latest();
    }

    async fn start(settings: Settings, storage: Storage, network: Network<Call>) -> Result<Self, String> {
        let shared = Shared::default();
        shared
            .scope(Self::run(settings, storage, network, shared.clone()))
            .await
            .map_err(|error| error.to_string())
    }

    async fn answer(&self, call: Call) -> Option<Answer> {
        if call.is_of_leader(self.storage.term()) {
            self.storage.progress().pre_voting_in = None;
        }
        call.answer(&self.raft).await
    }

    async fn propose(&self, command: Bytes) -> Option<Outcome> {
        let (id, bytes) = unframe_command(&command)?;
        match A::serve(self, Request { id, bytes: command.slice_ref(bytes) }).await {
            Ok(Reply(reply)) => Some(Outcome::Done(reply)),
            Err(Unserved::Refused { leader }) => {
                Some(Outcome::Refused { leader: leader.and_then(NodeId::new) })
            }
            Err(Unserved::Unknown) => None,
        }
    }

    async fn campaign(&self) -> Result<(), String> {
        let leads = self.leads();
        let is_voter = self.is_voter(*self.raft.node_id());
        let pre_vote = self.raft.config().enable_pre_vote == Some(true);
        self.raft.trigger().elect(pre_vote).await.map_err(|error| error.to_string())?;
        // A trigger has no result, so these are the cases in which openraft has to ignore it.
        match (leads, is_voter) {
            (true, _) => Err("it is already the leader".to_owned()),
            (_, false) => Err("it is not a voter".to_owned()),
            (false, true) => Ok(()),
        }
    }

    async fn transfer(&self, to: u64) -> Result<(), String> {
        // openraft leaves this guard to the application.
        if to == *self.raft.node_id() || !self.is_voter(to) {
            return Err(format!("n{to} is not another voter"));
        }
        let leads = self.leads();
        self.raft.trigger().transfer_leader(to).await.map_err(|error| error.to_string())?;
        if leads { Ok(()) } else { Err("not the leader".to_owned()) }
    }

    async fn propose_change(&self, change: ConfChange) -> Result<(), String> {
        members::change(&self.raft, &self.storage, &change).await
    }

    fn report_unreachable(&self, peer: u64) -> Result<(), String> {
        self.connections.disconnect(peer);
        Ok(())
    }

    async fn take_snapshot(&self) -> Result<(), String> {
        if self.storage.progress().applied <= self.storage.covered() {
            return Err("no entries have been applied since the last snapshot".to_owned());
        }
        self.storage.progress().is_snapshot_requested = true;
        self.raft.trigger().snapshot().await.map_err(|error| error.to_string())
    }

    async fn compact(&self) -> Result<(), String> {
        let LogIndex(last) = self.storage.covered().previous().ok_or("there is no snapshot")?;
        self.raft.trigger().purge_log(last).await.map_err(|error| error.to_string())
    }

    fn observe(storage: &Storage, server: Option<&Self>) -> Observation {
        let Some(server) = server else { return storage.observe(EntryId::ORIGIN) };
        let metrics = server.metrics.borrow_watched();
        let stored = storage.observe(entry_id::<A::Types>(metrics.local_committed.as_ref()));
        // While a vote is being written, the metrics still describe the term before it.
        if Ballot::of::<A::Types>(&metrics.vote).term != stored.term.0 {
            return stored;
        }
        let role = match metrics.state {
            ServerState::Leader => Role::Leader,
            _ if storage.progress().pre_voting_in == Some(stored.term.0) => Role::PreCandidate,
            ServerState::Candidate => Role::Candidate,
            ServerState::Follower | ServerState::Learner | ServerState::Shutdown => Role::Follower,
        };
        Observation { role, leader: metrics.current_leader.and_then(NodeId::new), ..stored }
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        let metrics = self.metrics.borrow_watched();
        let followers = metrics.replication.iter().flatten();
        let reports = followers.filter_map(|(to, matched)| {
            let matched = entry_id::<A::Types>(matched.as_ref()).index;
            Some(FollowerProgress { to: NodeId::new(*to)?, matched, next: None })
        });
        reports.collect()
    }

    fn configuration_in_force(&self) -> Option<Configuration> {
        // The metrics may be ahead of the storage, or behind it. All kinds of them change together.
        let last = entry_id::<A::Types>(self.raft.data_metrics().borrow_watched().last_log.as_ref());
        let is_current = last == self.storage.last();
        let effective = &self.metrics.borrow_watched().membership_config;
        // A new server knows no members until it gets the first entry.
        let knows_members = effective.log_id().is_some();
        (is_current && knows_members).then(|| configuration::<A::Types>(effective.membership()))
    }

    fn view(storage: &Storage) -> Option<&dyn LogView> {
        Some(storage)
    }

    fn render_call(call: &Call) -> Option<String> {
        Some(call.render())
    }

    fn render_command(command: &[u8]) -> String {
        render_command(command)
    }
}
