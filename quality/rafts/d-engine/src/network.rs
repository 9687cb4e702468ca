//! The library's generated clients and servers, between its traits and the simulator.

use std::{sync::Arc, time::Duration};

use async_trait::async_trait;
use d_engine_core::{
    AppendResult, BackgroundSnapshotTransfer, BackoffPolicy, ClusterUpdateResult, ConnectionType,
    DefaultStateMachineHandler, InstallSnapshotBackoffPolicy, MaybeCloneOneshot, MaybeCloneOneshotSender,
    Membership, NetworkError, RaftEvent, RaftLog, RaftOneshot, ReplicationStream, Result, RetryPolicies,
    SnapshotConfig, StateMachineHandler, Transport, VoteResult,
};
use d_engine_proto::server::{
    cluster::{
        ClusterConfChangeRequest, JoinRequest, JoinResponse, LeaderDiscoveryRequest, LeaderDiscoveryResponse,
    },
    election::{
        VoteRequest, VoteResponse,
        raft_election_service_client::RaftElectionServiceClient,
        raft_election_service_server::{RaftElectionService, RaftElectionServiceServer},
    },
    replication::{
        AppendEntriesRequest, AppendEntriesResponse, append_entries_response,
        raft_replication_service_client::RaftReplicationServiceClient,
        raft_replication_service_server::{RaftReplicationService, RaftReplicationServiceServer},
    },
    storage::{
        SnapshotAck, SnapshotChunk, SnapshotMetadata, SnapshotResponse,
        snapshot_service_server::{SnapshotService, SnapshotServiceServer},
    },
};
use futures::{StreamExt, future::join_all};
use prost::Message;
use tokio::sync::mpsc;
use tokio_stream::wrappers::ReceiverStream;
use tonic::{Request, Response, Status, Streaming, codegen::BoxStream};
use wavetank_tokio::{
    Tag,
    grpc::{self, Rpc},
    process::Role,
};

use crate::{Shown, Types, log::Log, members::Members, workarounds::WRITE_ENTRIES};

const UNUSED: &str = "the library calls this only for a server that joins by itself";

type Answered<T> = std::result::Result<T, Status>;

pub(crate) fn rpcs() -> Vec<Rpc> {
    vec![
        Rpc::unary(
            "/d_engine.server.election.RaftElectionService/RequestVote",
            VoteRequest::decode,
            VoteResponse::decode,
            |request| Tag::new("RequestVote", request.term),
            |request, response| {
                Tag::new("RequestVoteReply", response.term)
                    .votes_for(response.vote_granted.then_some(request.candidate_id.into()))
            },
        ),
        Rpc::streaming(
            "/d_engine.server.replication.RaftReplicationService/StreamAppendEntries",
            AppendEntriesRequest::decode,
            AppendEntriesResponse::decode,
            |request| Tag::new("AppendEntries", request.term),
            |_, response| {
                let holds = match response.result {
                    Some(append_entries_response::Result::Success(success)) => {
                        success.last_match.map(|last| last.index)
                    }
                    _ => None,
                };
                Tag::new("AppendEntriesReply", response.term).holds(holds)
            },
        ),
        Rpc::streaming(
            "/d_engine.server.storage.SnapshotService/InstallSnapshot",
            SnapshotChunk::decode,
            SnapshotResponse::decode,
            // A chunk has the term of the snapshot's last entry, and not that of its sender.
            |_| Tag::new("InstallSnapshot", 0),
            |_, _| Tag::new("InstallSnapshotReply", 0),
        ),
    ]
}

fn failed(status: Status) -> d_engine_core::Error {
    NetworkError::TonicStatusError(Box::new(status)).into()
}

pub(crate) struct Peers {
    pub(crate) id: u32,
    pub(crate) shown: Shown,
}

#[async_trait]
impl Transport<Types> for Peers {
    async fn send_vote_requests(
        &self,
        request: VoteRequest,
        retry: &RetryPolicies,
        members: Arc<Members>,
    ) -> Result<VoteResult> {
        self.shown.speaks_as(Role::Candidate, request.term, Some(self.id));
        let voters = members.voters().await;
        let ask = async |id: u32| {
            let mut client = RaftElectionServiceClient::new(grpc::channel(id.into()));
            let response = tokio::time::timeout(
                Duration::from_millis(retry.election.timeout_ms),
                client.request_vote(request),
            )
            .await;
            response
                .unwrap_or_else(|_| Err(Status::deadline_exceeded("")))
                .map(Response::into_inner)
                .map_err(failed)
        };
        let responses = join_all(voters.iter().map(|voter| ask(voter.id))).await;
        Ok(VoteResult { peer_ids: voters.iter().map(|voter| voter.id).collect(), responses })
    }

    async fn open_replication_stream(
        &self,
        peer: u32,
        _: Arc<Members>,
        _: bool,
    ) -> Result<ReplicationStream> {
        let (sender, requests) = mpsc::channel::<AppendEntriesRequest>(128);
        let requests = ReceiverStream::new(requests);
        let mut client = RaftReplicationServiceClient::new(grpc::channel(peer.into()));
        let responses = client.stream_append_entries(requests).await.map_err(failed)?;
        Ok(ReplicationStream { sender, receiver: responses.into_inner().boxed() })
    }

    async fn send_snapshot(
        &self,
        peer: u32,
        metadata: SnapshotMetadata,
        handler: Arc<DefaultStateMachineHandler<Types>>,
        members: Arc<Members>,
        config: SnapshotConfig,
    ) -> Result<()> {
        let channel = members
            .get_peer_channel(peer, ConnectionType::Bulk)
            .await
            .ok_or(NetworkError::PeerConnectionNotFound(peer))?;
        BackgroundSnapshotTransfer::<Types>::run_push_transfer(
            peer,
            handler.load_snapshot_data(metadata).await?,
            channel,
            config,
        )
        .await
    }

    async fn send_cluster_update(
        &self,
        _: ClusterConfChangeRequest,
        _: &RetryPolicies,
        _: Arc<Members>,
    ) -> Result<ClusterUpdateResult> {
        unreachable!("{UNUSED}")
    }
    async fn send_append_requests(
        &self,
        _: Vec<(u32, AppendEntriesRequest)>,
        _: &RetryPolicies,
        _: Arc<Members>,
        _: bool,
    ) -> Result<AppendResult> {
        unreachable!("{UNUSED}")
    }
    async fn send_append_request(
        &self,
        _: u32,
        _: AppendEntriesRequest,
        _: &RetryPolicies,
        _: Arc<Members>,
        _: bool,
    ) -> Result<AppendEntriesResponse> {
        unreachable!("{UNUSED}")
    }
    async fn join_cluster(
        &self,
        _: u32,
        _: JoinRequest,
        _: BackoffPolicy,
        _: Arc<Members>,
    ) -> Result<JoinResponse> {
        unreachable!("{UNUSED}")
    }
    async fn discover_leader(
        &self,
        _: LeaderDiscoveryRequest,
        _: bool,
        _: Arc<Members>,
    ) -> Result<Vec<LeaderDiscoveryResponse>> {
        unreachable!("{UNUSED}")
    }
    async fn request_snapshot_from_leader(
        &self,
        _: u32,
        _: mpsc::Receiver<SnapshotAck>,
        _: &InstallSnapshotBackoffPolicy,
        _: Arc<Members>,
    ) -> Result<Box<Streaming<SnapshotChunk>>> {
        unreachable!("{UNUSED}")
    }
}

/// Gives the Raft an event, and waits for its response.
pub(crate) async fn ask<T: Send + Clone + 'static>(
    events: &mpsc::Sender<RaftEvent>,
    event: impl FnOnce(MaybeCloneOneshotSender<Answered<T>>) -> RaftEvent,
) -> Answered<T> {
    let (caller, response) = MaybeCloneOneshot::new();
    events.send(event(caller)).await.map_err(|_| Status::unavailable("it has ended"))?;
    response.await.map_err(|_| Status::internal("no response"))?
}

#[derive(Clone)]
pub(crate) struct Service {
    pub(crate) events: mpsc::Sender<RaftEvent>,
    pub(crate) shown: Shown,
    pub(crate) log: Arc<Log>,
}

impl Service {
    pub(crate) fn serve(self) {
        grpc::serve(RaftElectionServiceServer::new(self.clone()));
        grpc::serve(RaftReplicationServiceServer::new(self.clone()));
        grpc::serve(SnapshotServiceServer::new(self));
    }

    async fn append(self, request: Answered<AppendEntriesRequest>) -> Answered<AppendEntriesResponse> {
        let request = request?;
        self.shown.speaks_as(Role::Follower, request.term, None);
        let response = ask(&self.events, |leader| RaftEvent::AppendEntries(request, leader)).await?;
        if self.shown.workarounds.has(WRITE_ENTRIES) {
            self.log.flush().await.map_err(|error| Status::internal(error.to_string()))?;
        }
        self.shown.speaks(response.term, None);
        Ok(response)
    }
}

#[async_trait]
impl RaftElectionService for Service {
    async fn request_vote(&self, request: Request<VoteRequest>) -> Answered<Response<VoteResponse>> {
        let request = request.into_inner();
        let response =
            ask(&self.events, |candidate| RaftEvent::ReceiveVoteRequest(request, candidate)).await?;
        self.shown
            .speaks(response.term.max(request.term), response.vote_granted.then_some(request.candidate_id));
        Ok(Response::new(response))
    }
}

#[async_trait]
impl RaftReplicationService for Service {
    type StreamAppendEntriesStream = BoxStream<AppendEntriesResponse>;

    async fn append_entries(
        &self,
        request: Request<AppendEntriesRequest>,
    ) -> Answered<Response<AppendEntriesResponse>> {
        self.clone().append(Ok(request.into_inner())).await.map(Response::new)
    }

    async fn stream_append_entries(
        &self,
        request: Request<Streaming<AppendEntriesRequest>>,
    ) -> Answered<Response<Self::StreamAppendEntriesStream>> {
        let service = self.clone();
        Ok(Response::new(Box::pin(request.into_inner().then(move |request| service.clone().append(request)))))
    }
}

#[async_trait]
impl SnapshotService for Service {
    type StreamSnapshotStream = Streaming<SnapshotChunk>;

    async fn install_snapshot(
        &self,
        request: Request<Streaming<SnapshotChunk>>,
    ) -> Answered<Response<SnapshotResponse>> {
        let chunks = Box::new(request.into_inner());
        ask(&self.events, |leader| RaftEvent::InstallSnapshotChunk(chunks, leader)).await.map(Response::new)
    }

    async fn stream_snapshot(
        &self,
        _: Request<Streaming<SnapshotAck>>,
    ) -> Answered<Response<Self::StreamSnapshotStream>> {
        Err(Status::unimplemented(UNUSED))
    }
}
