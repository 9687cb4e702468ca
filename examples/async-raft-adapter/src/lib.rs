//! Runs the `async-raft` crate in the simulator. async-raft requires [a storage
//! implementation](storage) and a network implementation. The network forwards each RPC to the
//! simulator.

pub mod storage;

use std::{io, sync::Arc};

use anyhow::Result;
use async_raft::{
    Config, Raft, RaftNetwork, State,
    config::SnapshotPolicy,
    error::{ClientReadError, ClientWriteError},
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, ClientWriteRequest, InstallSnapshotRequest,
        InstallSnapshotResponse, VoteRequest, VoteResponse,
    },
};
use async_trait::async_trait;
use bytes::Bytes;
use serde::{Deserialize, Serialize};
use storage::{Command, Reply, Storage};
use wavetank_tokio::{
    Answer, Application, LogView, Network, Settings,
    process::{
        Boot, InForce, Observation, Outcome, Promise, RemovedServer, Role, Semantics, Setup,
        raft_core::{ConfChange, Leave, LogIndex, NodeId},
    },
};

/// About the size of a command. The run limits the bytes in a message, and async-raft its entries.
const ENTRY_BYTES: u64 = 32;

/// An RPC sent from one server to another.
#[derive(Serialize, Deserialize)]
pub enum Call {
    AppendEntries(AppendEntriesRequest<Command>),
    Vote(VoteRequest),
    InstallSnapshot(InstallSnapshotRequest),
}

/// The network implementation that async-raft uses to send RPCs.
pub struct Peers(Network<Call>);

#[async_trait]
impl RaftNetwork<Command> for Peers {
    async fn append_entries(
        &self,
        target: u64,
        request: AppendEntriesRequest<Command>,
    ) -> Result<AppendEntriesResponse> {
        let term = request.term;
        Ok(self.0.call(target, "AppendEntries", term, &Call::AppendEntries(request)).await?)
    }

    async fn vote(&self, target: u64, request: VoteRequest) -> Result<VoteResponse> {
        Ok(self.0.call(target, "RequestVote", request.term, &Call::Vote(request)).await?)
    }

    async fn install_snapshot(
        &self,
        target: u64,
        request: InstallSnapshotRequest,
    ) -> Result<InstallSnapshotResponse> {
        let term = request.term;
        Ok(self.0.call(target, "InstallSnapshot", term, &Call::InstallSnapshot(request)).await?)
    }
}

/// A server running async-raft.
pub struct AsyncRaft {
    raft: Raft<Command, Reply, Peers, Storage>,
    storage: Storage,
}

fn refused(leader: Option<u64>) -> Option<Outcome> {
    Some(Outcome::Refused { leader: leader.and_then(NodeId::new) })
}

impl Application for AsyncRaft {
    const NAME: &'static str = "async-raft";
    const MEMBERS_CHANGE: bool = true;

    type Storage = Storage;
    type Call = Call;

    fn semantics() -> Semantics {
        Semantics {
            configuration: InForce::WhenAppended,
            removed_server: RemovedServer::SwitchedOff,
            ..Semantics::default()
        }
    }

    fn setup() -> Setup {
        let mut setup = Setup::default();
        setup.lacks_learners = true;
        setup
    }

    fn open(boot: &Boot) -> io::Result<Storage> {
        Storage::open(boot)
    }

    async fn start(settings: Settings, storage: Storage, network: Network<Call>) -> Result<Self, String> {
        let snapshots = &settings.boot.options.snapshots;
        let shortest = settings.election_timeout.as_millis() as u64;
        let entries = (settings.boot.options.max_message_bytes / ENTRY_BYTES).max(1);
        let config = Config::build("simulated".to_owned())
            .heartbeat_interval(settings.heartbeat.as_millis() as u64)
            .election_timeout_min(shortest)
            .election_timeout_max(2 * shortest)
            .max_payload_entries(entries)
            .replication_lag_threshold(entries * settings.boot.options.max_inflight_messages as u64)
            .snapshot_policy(SnapshotPolicy::LogsSinceLast(
                snapshots.snapshot_every_entries.unwrap_or(u64::MAX),
            ))
            .snapshot_max_chunk_size(snapshots.snapshot_chunk_bytes)
            .validate()
            .map_err(|error| error.to_string())?;
        let is_founder = storage.store.vote() == (0, None) && settings.voters().any(|id| id == settings.id());
        let raft =
            Raft::new(settings.id(), Arc::new(config), Arc::new(Peers(network)), Arc::new(storage.clone()));
        tokio::spawn(storage.clone().follow(raft.metrics()));
        if is_founder {
            // It fails if the server has heard of a leader meanwhile.
            _ = raft.initialize(settings.voters().collect()).await;
        }
        Ok(Self { raft, storage })
    }

    async fn answer(&self, call: Call) -> Option<Answer> {
        Some(match call {
            Call::AppendEntries(request) => {
                let last = request.entries.last().map(|entry| LogIndex(entry.index));
                let response = self.raft.append_entries(request).await.ok()?;
                let holds = last.filter(|_| response.success).map(|index| Promise::Holds { index });
                Answer::new(&response, response.term, holds.unwrap_or(Promise::None))
            }
            Call::Vote(request) => {
                let candidate = NodeId::new(request.candidate_id)?;
                let response = self.raft.vote(request).await.ok()?;
                let promise = if response.vote_granted { Promise::Vote { candidate } } else { Promise::None };
                Answer::new(&response, response.term, promise)
            }
            Call::InstallSnapshot(request) => {
                let response = self.raft.install_snapshot(request).await.ok()?;
                Answer::new(&response, response.term, Promise::None)
            }
        })
    }

    async fn propose(&self, command: Bytes) -> Option<Outcome> {
        match self.raft.client_write(ClientWriteRequest::new(Command(command))).await {
            Ok(response) => Some(Outcome::Done(response.data.0)),
            Err(ClientWriteError::ForwardToLeader(_, leader)) => refused(leader),
            Err(ClientWriteError::RaftError(_)) => None,
        }
    }

    async fn read(&self, command: Bytes) -> Option<Outcome> {
        match self.raft.client_read().await {
            Ok(()) => Some(Outcome::Done(self.storage.store.read(&command))),
            Err(ClientReadError::ForwardToLeader(leader)) => refused(leader),
            Err(ClientReadError::RaftError(_)) => refused(None),
        }
    }

    /// async-raft uses joint consensus for every membership change and leaves the joint
    /// configuration automatically. Learners are not recorded in its log.
    async fn propose_change(&self, change: ConfChange) -> Result<(), String> {
        let store = &self.storage.store;
        let now = store.members(store.last().index.0).unwrap_or_default();
        let next = change.apply_to(&now).map_err(|rejection| rejection.to_string())?.configuration;
        let has_learners = !next.learners().is_empty() || !next.learners_next().is_empty();
        let is_same = next.voters().incoming() == now.voters().incoming();
        if has_learners || is_same || now.is_joint() || next.leave() == Some(Leave::Explicit) {
            return Err("async-raft only supports changing the set of voters".to_owned());
        }
        let voters = storage::ids(next.voters().incoming());
        self.raft.change_membership(voters).await.map_err(|error| error.to_string())
    }

    /// async-raft has no API to trigger a snapshot, but the storage may take one at any time.
    async fn take_snapshot(&self) -> Result<(), String> {
        self.storage.take_snapshot().map(drop).map_err(|error| error.to_string())
    }

    async fn compact(&self) -> Result<(), String> {
        let snapshot = self.storage.store.latest_snapshot().ok_or("there is no snapshot")?;
        self.storage.store.compact(snapshot.last.index.0);
        Ok(())
    }

    fn observe(Storage { store, .. }: &Storage, server: Option<&Self>) -> Observation {
        let stored = store.observe();
        let Some(server) = server else { return stored };
        let metrics = server.raft.metrics();
        let metrics = metrics.borrow();
        let role = match metrics.state {
            State::Leader => Role::Leader,
            State::Candidate => Role::Candidate,
            _ => Role::Follower,
        };
        Observation { role, leader: metrics.current_leader.and_then(NodeId::new), ..stored }
    }

    fn view(storage: &Storage) -> Option<&dyn LogView> {
        Some(&storage.store)
    }
}
