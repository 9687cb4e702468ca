//! Runs `d-engine-core` with its threads, its snapshots and its generated clients and servers of tonic.
//!
//! The library is that of the registry, unchanged. Its bugs are only hidden if a test asks for
//! [`workarounds`].

pub mod workarounds;
mod log;
mod members;
mod network;
mod storage;

use std::{
    io,
    path::Path,
    sync::{Arc, Mutex},
    thread,
    time::Duration,
};

use bytes::Bytes;
use d_engine_core::{
    BackoffPolicy, BufferedRaftLog, ClientCmd, ClientReadRequest, ClientResponse, ClientResponsePayload,
    ClientWriteRequest, CommitHandler, CommitHandlerDependencies, DefaultCommitHandler, DefaultPurgeExecutor,
    DefaultStateMachineHandler, ElectionHandler, ErrorCode, FlushPolicy, LeaderInfo, LogSizePolicy,
    MaybeCloneOneshot, Raft, RaftCoreHandlers, RaftEvent, RaftLog, RaftNodeConfig, RaftOneshot, RaftRole,
    RaftStorageHandles, ReadConsistencyPolicy, ReplicationHandler, SignalParams, StateMachineWorker,
    TypeConfig, WriteOperation, follower_state::FollowerState, learner_state::LearnerState,
};
use d_engine_proto::{
    common::{NodeRole, NodeStatus},
    server::cluster::JoinRequest,
};
use members::Members;
use network::{Peers, Service};
use storage::Storage;
use tokio::sync::{mpsc, watch};
use wavetank_tokio::{
    Application, DISK, LogView, Network, Settings,
    grpc::{self, Rpc},
    process::{
        Boot, Observation, Outcome, Role,
        raft_core::{ConfChange, MemberChange, NodeId, Term},
    },
};
use workarounds::{WRITE_VOTE, Workarounds};

#[derive(Debug)]
struct Types;

impl TypeConfig for Types {
    type SE = Storage;
    type SM = Storage;
    type R = log::Log;
    type M = Members;
    type TR = Peers;
    type E = ElectionHandler<Self>;
    type REP = ReplicationHandler<Self>;
    type C = DefaultCommitHandler<Self>;
    type SMH = DefaultStateMachineHandler<Self>;
    type SNP = LogSizePolicy;
    type PE = DefaultPurgeExecutor<Self>;
}

/// The role, term and vote that a server has in memory.
#[derive(Clone, Copy)]
struct Standing {
    role: Role,
    term: u64,
    vote: Option<u64>,
}

/// The library does not expose its [`Standing`], so this reads it from the server's messages.
#[derive(Clone)]
struct Shown {
    storage: Storage,
    standing: Arc<Mutex<Standing>>,
    workarounds: Workarounds,
}

impl Shown {
    fn new(storage: Storage, workarounds: Workarounds) -> Self {
        let (term, vote) = storage.store.vote();
        let standing = Arc::new(Mutex::new(Standing { role: Role::Follower, term, vote }));
        Self { storage, standing, workarounds }
    }

    fn standing(&self) -> Standing {
        *self.standing.lock().unwrap()
    }

    /// The server is about to send a message of this term. Returns whether that is its latest term.
    fn speaks(&self, term: u64, vote: Option<u32>) -> bool {
        let old = self.standing();
        let vote = vote.map(u64::from);
        if old.term < term || old.term == term && vote.is_some() && vote != old.vote {
            let role = if old.term < term { Role::Follower } else { old.role };
            *self.standing.lock().unwrap() = Standing { role, term, vote };
            if self.workarounds.has(WRITE_VOTE) {
                self.storage.store.save_vote(term, vote);
            }
        }
        old.term <= term
    }

    fn speaks_as(&self, role: Role, term: u64, vote: Option<u32>) {
        if self.speaks(term, vote) {
            self.standing.lock().unwrap().role = role;
        }
    }
}

/// A server, with the given [`workarounds`].
pub struct DEngine<const WORKAROUNDS: u8 = { workarounds::NONE }> {
    commands: mpsc::Sender<ClientCmd>,
    events: mpsc::Sender<RaftEvent>,
    shown: Shown,
    leader: watch::Receiver<Option<LeaderInfo>>,
    log: Arc<BufferedRaftLog<Types>>,
    _shutdown: watch::Sender<()>,
}

/// The thread that writes the log ends only when it is told to.
impl<const WORKAROUNDS: u8> Drop for DEngine<WORKAROUNDS> {
    fn drop(&mut self) {
        tokio::runtime::Builder::new_current_thread().build().unwrap().block_on(self.log.close());
    }
}

fn config(settings: &Settings, members: &Members) -> RaftNodeConfig {
    let election = settings.election_timeout.as_millis() as u64;
    let snapshots = &settings.boot.options.snapshots;
    let mut config = RaftNodeConfig::default();
    config.cluster.node_id = settings.id() as u32;
    config.cluster.initial_cluster = members.all();
    config.retry.election =
        BackoffPolicy { max_retries: 1, timeout_ms: election / 2, base_delay_ms: 1, max_delay_ms: 1 };
    let raft = &mut config.raft;
    raft.election.election_timeout_min = election;
    raft.election.election_timeout_max = 2 * election;
    raft.replication.rpc_append_entries_clock_in_ms = settings.heartbeat.as_millis() as u64;
    raft.general_raft_timeout_duration_in_ms = 2 * election;
    // See `Log::settle`.
    raft.persistence.flush_policy = FlushPolicy::Batch { idle_flush_interval_ms: 3_600_000 };
    raft.read_consistency.lease_duration_ms = 0;
    raft.snapshot.enable = snapshots.snapshot_every_entries.is_some();
    raft.snapshot.max_log_entries_before_snapshot = snapshots.snapshot_every_entries.unwrap_or(u64::MAX);
    raft.snapshot.snapshots_dir = Path::new(DISK).join("snapshots");
    raft.snapshot.retained_log_entries = 0;
    raft.snapshot.receive_chunk_timeout_in_sec = 1;
    config
}

fn refused(response: &ClientResponse) -> Option<Outcome> {
    let leader = response.leader_hint.as_ref().and_then(|hint| NodeId::new(hint.leader_id.into()));
    (response.error == ErrorCode::NotLeader).then_some(Outcome::Refused { leader })
}

impl<const WORKAROUNDS: u8> Application for DEngine<WORKAROUNDS> {
    const NAME: &'static str = "d-engine";
    const MEMBERS_CHANGE: bool = true;

    type Storage = Storage;
    type Call = ();

    fn rpcs() -> Vec<Rpc> {
        network::rpcs()
    }

    fn open(boot: &Boot) -> io::Result<Storage> {
        Storage::open(boot)
    }

    /// As the `NodeBuilder` of `d-engine-server` does.
    async fn start(settings: Settings, storage: Storage, _network: Network<()>) -> Result<Self, String> {
        let id = settings.id() as u32;
        let store = &storage.store;
        let members = Arc::new(Members::new(id, &store.members(store.applied()).unwrap_or_default()));
        let config = Arc::new(config(&settings, &members));
        std::fs::create_dir_all(&config.raft.snapshot.snapshots_dir).map_err(|error| error.to_string())?;
        let shown = Shown::new(storage.clone(), Workarounds(WORKAROUNDS));
        let machine = Arc::new(storage.clone());

        let (roles, role_events) = mpsc::unbounded_channel();
        let (events, raft_events) = mpsc::channel(10_240);
        let (commands, client_commands) = mpsc::channel(1_024);
        let (commits, new_commits) = mpsc::unbounded_channel();
        let (batches, to_apply) = mpsc::unbounded_channel();
        let (_shutdown, shutdown) = watch::channel(());
        let (leaders, leader) = watch::channel(None);

        let (log, writes) =
            BufferedRaftLog::<Types>::new(id, config.raft.persistence.clone(), Arc::clone(&machine));
        let buffered = log.start(writes, Some(roles.clone()));
        let log = Arc::new(log::Log {
            log: Arc::clone(&buffered),
            shown: shown.clone(),
            voters: settings.voters().count(),
        });
        let snapshots = config.raft.snapshot.clone();
        let policy = LogSizePolicy::new(snapshots.max_log_entries_before_snapshot, Duration::ZERO);
        let handler = DefaultStateMachineHandler::new(
            id,
            store.applied(),
            Arc::clone(&machine),
            snapshots,
            policy,
            None,
            Arc::default(),
        );
        let handler = Arc::new(handler);
        let role = if store.members(store.applied()).is_some_and(|members| members.is_voter(settings.boot.id))
        {
            let state = log.load_hard_state().map_err(|error| error.to_string())?;
            RaftRole::Follower(Box::new(FollowerState::new(
                id,
                Arc::clone(&config),
                state,
                Some(store.applied()),
            )))
        } else {
            RaftRole::Learner(Box::new(LearnerState::new(id, Arc::clone(&config))))
        };
        let dependencies = CommitHandlerDependencies::<Types> {
            state_machine_handler: Arc::clone(&handler),
            raft_log: Arc::clone(&log),
            membership: Arc::clone(&members),
            event_tx: events.clone(),
            sm_apply_tx: batches,
            shutdown_signal: shutdown.clone(),
            max_batch_size: config.raft.batching.max_batch_size,
        };
        let mut committer =
            DefaultCommitHandler::new(id, role.as_i32(), role.current_term(), dependencies, new_commits);
        let worker = StateMachineWorker::<Types>::new(
            id,
            Arc::clone(&handler),
            to_apply,
            roles.clone(),
            shutdown.clone(),
        );
        let mut raft = Raft::<Types>::new(
            id,
            role,
            RaftStorageHandles { raft_log: Arc::clone(&log), state_machine: machine },
            Peers { id, shown: shown.clone() },
            RaftCoreHandlers {
                election_handler: ElectionHandler::new(id),
                replication_handler: ReplicationHandler::new(id),
                state_machine_handler: handler,
                purge_executor: Arc::new(DefaultPurgeExecutor::new(Arc::clone(&log))),
            },
            members,
            SignalParams::new(
                roles,
                role_events,
                events.clone(),
                raft_events,
                commands.clone(),
                client_commands,
                shutdown,
            ),
            config,
        );
        raft.register_new_commit_listener(commits);
        raft.register_leader_change_listener(leaders);

        let runtime = tokio::runtime::Handle::current();
        thread::spawn(move || runtime.block_on(worker.run()));
        tokio::spawn(async move { committer.run().await });
        tokio::spawn(async move { raft.run().await.expect("the loop of the Raft goes on") });
        Service { events: events.clone(), shown: shown.clone(), log }.serve();
        Ok(Self { commands, events, shown, leader, log: buffered, _shutdown })
    }

    /// The key is the command.
    async fn propose(&self, command: Bytes) -> Option<Outcome> {
        let write = WriteOperation::Insert { key: command.clone(), value: Bytes::new(), ttl_secs: None };
        let (client, response) = MaybeCloneOneshot::new();
        self.commands
            .send(ClientCmd::Propose(ClientWriteRequest { client_id: 1, command: Some(write) }, client))
            .await
            .ok()?;
        match response.await.ok()? {
            Ok(response) if response.is_write_success() => {
                self.shown.storage.reply_to(&command).map(Outcome::Done)
            }
            Ok(response) => refused(&response),
            Err(_) => None,
        }
    }

    async fn read(&self, command: Bytes) -> Option<Outcome> {
        let consistency_policy = Some(ReadConsistencyPolicy::LinearizableRead);
        let (client, response) = MaybeCloneOneshot::new();
        let read = ClientReadRequest { client_id: 1, keys: vec![command], consistency_policy };
        self.commands.send(ClientCmd::Read(read, client)).await.ok()?;
        match response.await.ok()? {
            Ok(ClientResponse { result: Some(ClientResponsePayload::Read(mut found)), .. }) => {
                Some(Outcome::Done(found.entries.pop()?.value))
            }
            Ok(response) => refused(&response),
            Err(_) => Some(Outcome::Refused { leader: None }),
        }
    }

    async fn propose_change(&self, change: ConfChange) -> Result<(), String> {
        let [MemberChange::AddLearner(learner)] = change.changes[..] else {
            return Err("an operator can only add a learner".to_owned());
        };
        let request = JoinRequest {
            node_id: learner.number() as u32,
            node_role: NodeRole::Learner.into(),
            address: grpc::address(learner.number()).to_string(),
            status: NodeStatus::ReadOnly.into(),
        };
        network::ask(&self.events, |leader| RaftEvent::JoinCluster(request, leader))
            .await
            .map(drop)
            .map_err(|status| status.to_string())
    }

    fn observe(storage: &Storage, server: Option<&Self>) -> Observation {
        let Some(server) = server else { return storage.store.observe() };
        let leader = server.leader.borrow().and_then(|leader| NodeId::new(leader.leader_id.into()));
        let Standing { role, term, vote } = server.shown.standing();
        let vote = vote.and_then(NodeId::new);
        Observation { role, term: Term(term), vote, leader, ..storage.store.observe() }
    }

    fn view(storage: &Storage) -> Option<&dyn LogView> {
        Some(&storage.store)
    }
}

/// The library with the given [`workarounds`].
pub fn implementation<const WORKAROUNDS: u8>() -> Arc<dyn wavetank::implementation::Implementation> {
    wavetank::implementation::server::<wavetank_tokio::Tokio<DEngine<WORKAROUNDS>>>()
}
