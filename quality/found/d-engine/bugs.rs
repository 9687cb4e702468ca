//! Shows bugs of d-engine-core 0.2.4 with the library alone. Each test runs server 1 of three, and passes
//! if it sees its bug.

use std::{
    future,
    ops::RangeInclusive,
    sync::{
        Arc, Mutex,
        atomic::{AtomicBool, Ordering},
    },
    time::Duration,
};

use async_trait::async_trait;
use d_engine_core::{follower_state::FollowerState, *};
use d_engine_proto::{
    common::{Entry, EntryPayload, LogId, NodeRole, NodeStatus},
    server::{
        cluster::*,
        election::{VoteRequest, VoteResponse},
        replication::{AppendEntriesRequest, AppendEntriesResponse, append_entries_response},
        storage::{SnapshotAck, SnapshotChunk, SnapshotMetadata},
    },
};
use tokio::{
    sync::{mpsc, watch},
    time::timeout,
};

const PATIENCE: Duration = Duration::from_secs(30);

/// Term and vote are written only when the `Raft` is dropped. After a crash, a server can vote again.
#[tokio::test]
async fn a_vote_is_not_written() {
    let server = Server::start(Disk::default());
    let request = VoteRequest { term: 5, candidate_id: 2, last_log_index: 0, last_log_term: 0 };
    assert!(server.vote(request).await.vote_granted);

    let after_a_crash = Server::start(server.disk.copy());
    let response = after_a_crash.vote(VoteRequest { candidate_id: 3, ..request }).await;
    assert!(response.vote_granted, "if it refuses, the bug is fixed");
}

/// The library documents this for `MemFirst`, its only strategy. But it also says that its log survives
/// the crash of a process.
#[tokio::test]
async fn entries_are_acknowledged_before_the_storage_has_them() {
    let server = Server::start(Disk::default());
    server.disk.hangs.store(true, Ordering::Relaxed);
    let acknowledged = timeout(PATIENCE, server.append(request(0, 1..=3))).await;
    assert_eq!(acknowledged, Ok(Some(3)), "if it waits, the bug is fixed");
    assert_eq!(server.disk.last_index(), 0);
}

/// A leader leaves followers that have acknowledged nothing out of its majority.
#[tokio::test]
async fn a_leader_commits_alone() {
    let mut server = Server::start(Disk::default());
    let commit = timeout(PATIENCE, server.commits.recv()).await.expect("if it waits, the bug is fixed");
    assert_eq!(commit.unwrap().new_commit_index, 1);
}

/// A request that begins with the first entry erases the log, even if it is late and the log is committed.
#[tokio::test]
async fn a_late_first_request_erases_the_log() {
    let mut server = Server::start(Disk::default());
    server.append(request(0, 1..=1)).await;
    server.append(AppendEntriesRequest { leader_commit_index: 3, ..request(1, 2..=3) }).await;
    assert_eq!(server.commits.recv().await.unwrap().new_commit_index, 3);
    server.append(request(0, 1..=1)).await;
    assert_eq!(server.log.last_entry_id(), 1, "if it is 3, the bug is fixed");
}

/// A follower acknowledges and commits its whole log for a heartbeat. Only the first entry was compared.
#[tokio::test]
async fn a_heartbeat_commits_what_its_leader_lacks() {
    let mut server = Server::start(Disk::default());
    server.append(request(0, 1..=3)).await;
    let heartbeat = AppendEntriesRequest { term: 2, leader_id: 3, leader_commit_index: 3, ..request(1, []) };
    assert_eq!(server.append(heartbeat).await, Some(3), "if it is 1, the bug is fixed");
    assert_eq!(server.commits.recv().await.unwrap().new_commit_index, 3);
}

/// Replacing entries does not lower the durable index. New entries up to that index are never written, and
/// `flush` reports success.
#[tokio::test]
async fn entries_after_a_conflict_are_never_written() {
    let server = Server::start(Disk::default());
    server.append(request(0, 1..=3)).await;
    server.log.flush().await.unwrap();
    for (index, prev_log_term) in [(2, 1), (3, 2)] {
        let mut next =
            AppendEntriesRequest { term: 2, leader_id: 3, prev_log_term, ..request(index - 1, [index]) };
        next.entries[0].term = 2;
        assert_eq!(server.append(next).await, Some(index));
    }
    server.log.flush().await.unwrap();
    assert_eq!(server.disk.last_index(), 2, "if it is 3, the bug is fixed");
}

/// A request of the leader of term 1.
fn request(prev_log_index: u64, indexes: impl IntoIterator<Item = u64>) -> AppendEntriesRequest {
    let entry = |index| Entry { index, term: 1, payload: Some(EntryPayload::noop()) };
    AppendEntriesRequest {
        term: 1,
        leader_id: 2,
        prev_log_index,
        prev_log_term: prev_log_index.min(1),
        entries: indexes.into_iter().map(entry).collect(),
        leader_commit_index: 0,
    }
}

#[derive(Debug)]
struct Types;

type Members = MockMembership<Types>;

impl TypeConfig for Types {
    type SE = Disk;
    type SM = MockStateMachine;
    type R = BufferedRaftLog<Self>;
    type M = Members;
    type TR = Peers;
    type E = ElectionHandler<Self>;
    type REP = ReplicationHandler<Self>;
    type C = DefaultCommitHandler<Self>;
    type SMH = DefaultStateMachineHandler<Self>;
    type SNP = LogSizePolicy;
    type PE = DefaultPurgeExecutor<Self>;
}

struct Server {
    disk: Disk,
    log: Arc<BufferedRaftLog<Types>>,
    events: mpsc::Sender<RaftEvent>,
    commits: mpsc::UnboundedReceiver<NewCommitData>,
    _shutdown: watch::Sender<()>,
}

impl Server {
    /// With the library's default settings. Nothing applies what it commits.
    fn start(disk: Disk) -> Self {
        let members = Arc::new(three_voters());
        let mut config = RaftNodeConfig::default();
        config.cluster.initial_cluster = vec![voter(1), voter(2), voter(3)];
        let machine = Arc::new(empty_state_machine());

        let (roles, role_events) = mpsc::unbounded_channel();
        let (events, raft_events) = mpsc::channel(16);
        let (commands, client_commands) = mpsc::channel(16);
        let (new_commits, commits) = mpsc::unbounded_channel();
        let (_shutdown, shutdown) = watch::channel(());

        let (log, writes) = BufferedRaftLog::new(1, config.raft.persistence.clone(), Arc::new(disk.clone()));
        let log = log.start(writes, Some(roles.clone()));
        let handler = DefaultStateMachineHandler::new(
            1,
            0,
            Arc::clone(&machine),
            config.raft.snapshot.clone(),
            LogSizePolicy::new(u64::MAX, Duration::ZERO),
            None,
            Arc::default(),
        );
        let config = Arc::new(config);
        let follower = FollowerState::new(1, Arc::clone(&config), log.load_hard_state().unwrap(), None);
        let mut raft = Raft::<Types>::new(
            1,
            RaftRole::Follower(Box::new(follower)),
            RaftStorageHandles { raft_log: Arc::clone(&log), state_machine: machine },
            Peers,
            RaftCoreHandlers {
                election_handler: ElectionHandler::new(1),
                replication_handler: ReplicationHandler::new(1),
                state_machine_handler: Arc::new(handler),
                purge_executor: Arc::new(DefaultPurgeExecutor::new(Arc::clone(&log))),
            },
            members,
            SignalParams::new(
                roles,
                role_events,
                events.clone(),
                raft_events,
                commands,
                client_commands,
                shutdown,
            ),
            config,
        );
        raft.register_new_commit_listener(new_commits);
        tokio::spawn(async move { raft.run().await });
        Self { disk, log, events, commits, _shutdown }
    }

    async fn vote(&self, request: VoteRequest) -> VoteResponse {
        let (candidate, response) = MaybeCloneOneshot::new();
        self.events.send(RaftEvent::ReceiveVoteRequest(request, candidate)).await.unwrap();
        response.await.unwrap().unwrap()
    }

    /// Returns the index up to which the server acknowledges the leader's log.
    async fn append(&self, request: AppendEntriesRequest) -> Option<u64> {
        let (leader, response) = MaybeCloneOneshot::new();
        self.events.send(RaftEvent::AppendEntries(request, leader)).await.unwrap();
        match response.await.unwrap().unwrap().result? {
            append_entries_response::Result::Success(success) => Some(success.last_match?.index),
            _ => None,
        }
    }
}

fn voter(id: u32) -> NodeMeta {
    NodeMeta { id, role: NodeRole::Follower.into(), status: NodeStatus::Active.into(), ..NodeMeta::default() }
}

fn three_voters() -> Members {
    // The library expects both lists without the server itself.
    let peers = vec![voter(2), voter(3)];
    let mut members = Members::new();
    members.expect_voters().return_const(peers.clone());
    members.expect_replication_peers().return_const(peers);
    members.expect_is_single_node_cluster().return_const(false);
    members.expect_get_peers_id_with_condition().return_const(vec![1, 2, 3]);
    members
}

fn empty_state_machine() -> MockStateMachine {
    let mut machine = MockStateMachine::new();
    machine.expect_last_applied().return_const(LogId::default());
    machine.expect_snapshot_metadata().return_const(None);
    machine
}

/// What the library has given to its storage.
#[derive(Clone, Debug, Default)]
struct Disk {
    state: Arc<Mutex<Option<HardState>>>,
    entries: Arc<Mutex<Vec<Entry>>>,
    /// Whether writes of entries never end.
    hangs: Arc<AtomicBool>,
}

impl Disk {
    /// What a crash at this moment would leave.
    fn copy(&self) -> Self {
        let state = Arc::new(Mutex::new(*self.state.lock().unwrap()));
        let entries = Arc::new(Mutex::new(self.entries.lock().unwrap().clone()));
        Self { state, entries, hangs: Arc::default() }
    }
}

impl StorageEngine for Disk {
    type LogStore = Self;
    type MetaStore = Self;

    fn log_store(&self) -> Arc<Self> {
        Arc::new(self.clone())
    }
    fn meta_store(&self) -> Arc<Self> {
        Arc::new(self.clone())
    }
}

impl MetaStore for Disk {
    fn save_hard_state(&self, state: &HardState) -> Result<()> {
        *self.state.lock().unwrap() = Some(*state);
        Ok(())
    }
    fn load_hard_state(&self) -> Result<Option<HardState>> {
        Ok(*self.state.lock().unwrap())
    }
}

#[async_trait]
impl LogStore for Disk {
    async fn persist_entries(&self, entries: Vec<Entry>) -> Result<()> {
        if self.hangs.load(Ordering::Relaxed) {
            future::pending::<()>().await;
        }
        self.truncate(entries[0].index).await?;
        self.entries.lock().unwrap().extend(entries);
        Ok(())
    }
    async fn truncate(&self, first: u64) -> Result<()> {
        self.entries.lock().unwrap().retain(|entry| entry.index < first);
        Ok(())
    }
    async fn reset(&self) -> Result<()> {
        self.truncate(1).await
    }
    async fn purge(&self, _: LogId) -> Result<()> {
        unreachable!("there are no snapshots")
    }
    async fn entry(&self, index: u64) -> Result<Option<Entry>> {
        Ok(self.get_entries(index..=index)?.pop())
    }
    fn get_entries(&self, indexes: RangeInclusive<u64>) -> Result<Vec<Entry>> {
        Ok(self
            .entries
            .lock()
            .unwrap()
            .iter()
            .filter(|entry| indexes.contains(&entry.index))
            .cloned()
            .collect())
    }
    fn last_index(&self) -> u64 {
        self.entries.lock().unwrap().last().map_or(0, |entry| entry.index)
    }
    fn is_write_durable(&self) -> bool {
        true
    }
}

/// The other two servers. They vote for the candidate, and answer nothing else.
struct Peers;

#[async_trait]
impl Transport<Types> for Peers {
    async fn send_vote_requests(
        &self,
        request: VoteRequest,
        _: &RetryPolicies,
        _: Arc<Members>,
    ) -> Result<VoteResult> {
        let granted = VoteResponse { term: request.term, vote_granted: true, ..VoteResponse::default() };
        Ok(VoteResult { peer_ids: [2, 3].into(), responses: vec![Ok(granted), Ok(granted)] })
    }
    async fn open_replication_stream(&self, _: u32, _: Arc<Members>, _: bool) -> Result<ReplicationStream> {
        future::pending().await
    }
    async fn send_snapshot(
        &self,
        _: u32,
        _: SnapshotMetadata,
        _: Arc<DefaultStateMachineHandler<Types>>,
        _: Arc<Members>,
        _: SnapshotConfig,
    ) -> Result<()> {
        future::pending().await
    }
    async fn send_cluster_update(
        &self,
        _: ClusterConfChangeRequest,
        _: &RetryPolicies,
        _: Arc<Members>,
    ) -> Result<ClusterUpdateResult> {
        future::pending().await
    }
    async fn send_append_requests(
        &self,
        _: Vec<(u32, AppendEntriesRequest)>,
        _: &RetryPolicies,
        _: Arc<Members>,
        _: bool,
    ) -> Result<AppendResult> {
        future::pending().await
    }
    async fn send_append_request(
        &self,
        _: u32,
        _: AppendEntriesRequest,
        _: &RetryPolicies,
        _: Arc<Members>,
        _: bool,
    ) -> Result<AppendEntriesResponse> {
        future::pending().await
    }
    async fn join_cluster(
        &self,
        _: u32,
        _: JoinRequest,
        _: BackoffPolicy,
        _: Arc<Members>,
    ) -> Result<JoinResponse> {
        future::pending().await
    }
    async fn discover_leader(
        &self,
        _: LeaderDiscoveryRequest,
        _: bool,
        _: Arc<Members>,
    ) -> Result<Vec<LeaderDiscoveryResponse>> {
        future::pending().await
    }
    async fn request_snapshot_from_leader(
        &self,
        _: u32,
        _: mpsc::Receiver<SnapshotAck>,
        _: &InstallSnapshotBackoffPolicy,
        _: Arc<Members>,
    ) -> Result<Box<tonic::Streaming<SnapshotChunk>>> {
        future::pending().await
    }
}
