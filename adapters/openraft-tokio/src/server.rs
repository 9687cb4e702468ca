//! Starts openraft on the tokio host, and passes it the requests of clients and operators.

use std::{any::Any, collections::BTreeSet, io, sync::Arc};

use bytes::Bytes;
use futures_util::FutureExt as _;
use openraft::{
    Config, EntryPayload, Precondition, Raft, ServerState, SnapshotPolicy, alias::LogIdOf,
    async_runtime::WatchReceiver as _, storage::RaftLogStorageExt as _,
};
use wavetank_tokio::{
    Answer, LogView, Network, Settings,
    process::{
        Boot, Declaration, InForce, LastingFault, Observation, Outcome, Role, Semantics,
        raft_core::{ConfChange, Configuration, EntryId, Leave, LogIndex, MemberChange, NodeId},
        unframe_command,
    },
};

use crate::{
    application::{Application, Reply, Request, STATE_CHANGED, Server, Unserved, Watched},
    log_store::{self, LogStore, Mirrored},
    network::{Call, Peers},
    storage::Storage,
    types::{Ballot, FIRST_TERM, Payload, Written, entry_id, membership},
};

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

/// The members after a change.
///
/// # Errors
/// When the change does not fit, or openraft's log could not show it.
fn changed(now: &Configuration, change: &ConfChange) -> Result<Configuration, String> {
    let next = change.apply_to(now).map_err(|rejection| rejection.to_string())?.configuration;
    if change.changes.iter().any(|step| matches!(step, MemberChange::Update(_))) {
        Err("members have no addresses that could change".to_owned())
    } else if next == *now {
        Err("the members would stay the same".to_owned())
    } else if next.voters().outgoing() == Some(next.voters().incoming()) {
        Err("openraft changes learners without a joint configuration".to_owned())
    } else if !next.learners_next().is_empty() {
        Err("openraft's log does not record which old voters will be learners".to_owned())
    } else {
        Ok(next)
    }
}

impl<A: Application> Server<A> {
    async fn run(settings: Settings, storage: Storage, network: Network<Call>) -> io::Result<Self> {
        let mut config = config(&settings);
        A::configure(&mut config);
        let config = Arc::new(config.validate().map_err(io::Error::other)?);

        let log = A::open_log(LogStore::new(&storage)).await?;
        let mut log = Mirrored { log, copy: storage.has_own_log().then(|| storage.clone()) };
        let founding = settings.boot.founding().map_err(io::Error::other)?;
        if storage.ends().1 == EntryId::ORIGIN && founding.contains(settings.boot.id) {
            let first = [Written { term: FIRST_TERM, payload: Payload::Members(founding) }];
            log.blocking_append(Written::entries::<A::Types>(0, &first)).await.map_err(io::Error::other)?;
        }

        let watched = Watched::<A>::open(storage.clone(), network.clone(), settings.heartbeat).await?;
        let machine = Arc::clone(&watched.machine);
        let peers = Peers { network: network.clone(), storage: storage.clone() };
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
        Ok(Self { metrics: raft.metrics(), raft, machine, storage })
    }

    fn leads(&self) -> bool {
        self.metrics.borrow_watched().state == ServerState::Leader
    }

    fn is_voter(&self, server: u64) -> bool {
        NodeId::new(server).is_some_and(|server| self.storage.members().is_voter(server))
    }

    /// Appends these members, unless the entry `listed` no longer has the latest ones. Returns the new entry.
    async fn append_members(
        &self,
        members: &Configuration,
        listed: Option<LogIdOf<A::Types>>,
    ) -> Result<LogIdOf<A::Types>, String> {
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: listed };
        let appended =
            self.raft.append_membership(membership::<A::Types>(members), EntryPayload::Blank, [unchanged]);
        appended.await.map(|response| response.log_id).map_err(|error| error.to_string())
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
        Semantics { configuration: InForce::WhenAppended, deviations, ..Semantics::default() }
    }

    /// By default, a leader that hears no other server does not step down.
    fn endures() -> BTreeSet<LastingFault> {
        LastingFault::ALL.iter().copied().filter(|fault| *fault != LastingFault::Deaf).collect()
    }

    fn declare(declaration: &mut Declaration) {
        declaration.setup.founding_entry = true;
        declaration.vocabulary.first_index_is_zero = true;
        declaration.moments = &[STATE_CHANGED];
    }

    fn open(boot: &Boot) -> io::Result<Storage> {
        let storage = Storage::open(boot)?;
        let opened = async move {
            let mut log = A::open_log(LogStore::new(&storage)).await?;
            if (&log as &dyn Any).is::<LogStore<A::Types>>() {
                return Ok(storage);
            }
            let storage = storage.for_own_log(boot)?;
            log_store::copy(&mut log, &storage).await.map(|()| storage)
        };
        let waits = "the log store waits while it is opened or read. See `Application::open_log`";
        tokio::task::coop::unconstrained(opened)
            .now_or_never()
            .unwrap_or_else(|| Err(io::Error::other(waits)))
    }

    async fn start(settings: Settings, storage: Storage, network: Network<Call>) -> Result<Self, String> {
        Self::run(settings, storage, network).await.map_err(|error| error.to_string())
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
        if self.leads() {
            return Err("it is already the leader".to_owned());
        }
        if !self.is_voter(*self.raft.node_id()) {
            return Err("it is not a voter".to_owned());
        }
        let pre_vote = self.raft.config().enable_pre_vote == Some(true);
        self.raft.trigger().elect(pre_vote).await.map_err(|error| error.to_string())
    }

    async fn transfer(&self, to: u64) -> Result<(), String> {
        if !self.leads() {
            return Err("not the leader".to_owned());
        }
        if to == *self.raft.node_id() || !self.is_voter(to) {
            return Err(format!("n{to} is not another voter"));
        }
        self.raft.trigger().transfer_leader(to).await.map_err(|error| error.to_string())
    }

    async fn propose_change(&self, change: ConfChange) -> Result<(), String> {
        let next = changed(&self.storage.members(), &change)?;
        let listed = self.metrics.borrow_watched().membership_config.log_id().clone();
        let listed = self.append_members(&next, listed).await?;
        if next.leave() == Some(Leave::Automatic) {
            self.append_members(&changed(&next, &ConfChange::leave_joint())?, Some(listed)).await?;
        }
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

    fn view(storage: &Storage) -> Option<&dyn LogView> {
        Some(storage)
    }

    fn render_call(call: &Call) -> Option<String> {
        Some(call.render())
    }

    fn render_command(command: &[u8]) -> String {
        String::from_utf8_lossy(command).into_owned()
    }
}
