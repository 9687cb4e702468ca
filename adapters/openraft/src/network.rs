//! The simulated network for openraft. Each call becomes two messages, either of which may be
//! delayed, lost or duplicated.

use std::{
    collections::BTreeMap,
    future::Future,
    io::Cursor,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use openraft::{
    BasicNode, OptionalSend, RPCTypes, RaftNetworkFactory, RaftNetworkV2, Snapshot, Vote,
    errors::{NetworkError, RPCError, ReplicationClosed, StreamingError, Timeout},
    network::RPCOption,
    raft::{
        AppendEntriesRequest, AppendEntriesResponse, SnapshotResponse, TransferLeaderRequest,
        TransferLeaderResponse, VoteRequest, VoteResponse,
    },
};
use openraft_rt::{AsyncRuntime, Select2};
use raft_core::NodeId;
use tokio::sync::oneshot;
use wavetank_process::{Output, fs, message};

use crate::{
    message::{Body, Message, Reply, Request},
    runtime::Runtime,
    types::{LeaderId, Types},
};

/// The outputs of a server's tasks, and the calls that wait for replies.
struct Wire<C: Types> {
    /// Each output with the number of operations on files that came before it.
    outputs: Vec<(u64, Output)>,
    calls: BTreeMap<u64, oneshot::Sender<Reply<C>>>,
    last_call: u64,
}

/// Connects a server to the others.
#[expect(missing_debug_implementations, reason = "openraft's messages are shown in traces")]
pub struct Network<C: Types> {
    server: u64,
    wire: Arc<Mutex<Wire<C>>>,
}

impl<C: Types> Clone for Network<C> {
    fn clone(&self) -> Self {
        Self { server: self.server, wire: Arc::clone(&self.wire) }
    }
}

impl<C: Types> Network<C> {
    /// Creates the network of a server in one of its incarnations. Replies to calls of other
    /// incarnations are dropped.
    pub(crate) fn new(server: NodeId, incarnation: u64) -> Self {
        let wire = Wire { outputs: Vec::new(), calls: BTreeMap::new(), last_call: incarnation << 32 };
        Self { server: server.number(), wire: Arc::new(Mutex::new(wire)) }
    }

    fn with_wire<R>(&self, action: impl FnOnce(&mut Wire<C>) -> R) -> R {
        action(&mut self.wire.lock().unwrap_or_else(PoisonError::into_inner))
    }

    /// Adds an output at this moment: after the operations on files that are already done, and
    /// before any later ones.
    pub(crate) fn emit(&self, output: Output) {
        self.with_wire(|wire| wire.outputs.push((fs::simulated::count_operations(), output)));
    }

    /// Takes the outputs since the last call.
    pub(crate) fn take_outputs(&self) -> Vec<(u64, Output)> {
        self.with_wire(|wire| std::mem::take(&mut wire.outputs))
    }

    pub(crate) fn send(&self, to: u64, call: u64, body: Body<C>) {
        let to = NodeId::new(to).expect("servers are numbered from 1");
        self.emit(Output::Send { to, bytes: message::encode(&Message { call, body }) });
    }

    /// Whether a task still waits for the reply to this call.
    pub(crate) fn is_awaited(&self, call: u64) -> bool {
        self.with_wire(|wire| wire.calls.get(&call).is_some_and(|caller| !caller.is_closed()))
    }

    /// Passes a reply on to the task that waits for it. The task may have timed out.
    pub(crate) fn answered(&self, call: u64, reply: Reply<C>) {
        if let Some(caller) = self.with_wire(|wire| wire.calls.remove(&call)) {
            _ = caller.send(reply);
        }
    }
}

impl<C: Types> RaftNetworkFactory<C> for Network<C> {
    type Network = Connection<C>;

    async fn new_client(&mut self, target: u64, _node: &BasicNode) -> Connection<C> {
        Connection { network: self.clone(), target }
    }
}

/// The connection to one other server.
#[expect(missing_debug_implementations, reason = "openraft's messages are shown in traces")]
pub struct Connection<C: Types> {
    network: Network<C>,
    target: u64,
}

impl<C: Types> Connection<C> {
    async fn call(
        &self,
        action: RPCTypes,
        request: Request<C>,
        limit: Duration,
    ) -> Result<Reply<C>, RPCError<C>> {
        let (caller, answer) = oneshot::channel();
        let call = self.network.with_wire(|wire| {
            wire.last_call += 1;
            wire.calls.retain(|_, caller| !caller.is_closed());
            wire.calls.insert(wire.last_call, caller);
            wire.last_call
        });
        self.network.send(self.target, call, Body::Request(request));
        match Runtime::timeout(limit, answer).await {
            Ok(Ok(reply)) => Ok(reply),
            Ok(Err(_)) | Err(_) => Err(RPCError::Timeout(Timeout {
                action,
                id: self.network.server,
                target: self.target,
                timeout: limit,
            })),
        }
    }
}

/// The error for a reply to another request than the one that was sent.
fn mismatch<C: Types>() -> RPCError<C> {
    RPCError::Network(NetworkError::from_string("the reply does not match the request"))
}

impl<C: Types> RaftNetworkV2<C> for Connection<C> {
    type SnapshotData = Cursor<Vec<u8>>;

    async fn append_entries(
        &mut self,
        request: AppendEntriesRequest<C>,
        option: RPCOption,
    ) -> Result<AppendEntriesResponse<C>, RPCError<C>> {
        let request = Request::AppendEntries(request);
        match self.call(RPCTypes::AppendEntries, request, option.soft_ttl()).await? {
            Reply::AppendEntries { response, .. } => Ok(response),
            _ => Err(mismatch()),
        }
    }

    async fn vote(
        &mut self,
        request: VoteRequest<C>,
        option: RPCOption,
    ) -> Result<VoteResponse<C>, RPCError<C>> {
        match self.call(RPCTypes::Vote, Request::Vote(request), option.soft_ttl()).await? {
            Reply::Vote(response) => Ok(response),
            _ => Err(mismatch()),
        }
    }

    async fn pre_vote(
        &mut self,
        request: VoteRequest<C>,
        option: RPCOption,
    ) -> Result<VoteResponse<C>, RPCError<C>> {
        match self.call(RPCTypes::Vote, Request::PreVote(request), option.soft_ttl()).await? {
            Reply::PreVote(response) => Ok(response),
            _ => Err(mismatch()),
        }
    }

    async fn full_snapshot(
        &mut self,
        vote: Vote<LeaderId>,
        snapshot: Snapshot<LeaderId, u64, BasicNode, Cursor<Vec<u8>>>,
        cancel: impl Future<Output = ReplicationClosed> + OptionalSend + 'static,
        option: RPCOption,
    ) -> Result<SnapshotResponse<C>, StreamingError<C>> {
        let request =
            Request::InstallSnapshot { vote, meta: snapshot.meta, data: snapshot.snapshot.into_inner() };
        let call = self.call(RPCTypes::InstallSnapshot, request, option.soft_ttl());
        match Runtime::select2(cancel, call).await {
            Select2::First(closed) => Err(closed.into()),
            Select2::Second(Ok(Reply::InstallSnapshot { vote })) => Ok(SnapshotResponse::new(vote)),
            Select2::Second(Ok(_)) => Err(mismatch().into()),
            Select2::Second(Err(error)) => Err(error.into()),
        }
    }

    async fn transfer_leader(
        &mut self,
        request: TransferLeaderRequest<C>,
        option: RPCOption,
    ) -> Result<TransferLeaderResponse<C>, RPCError<C>> {
        let request = Request::TransferLeader(request);
        match self.call(RPCTypes::TransferLeader, request, option.soft_ttl()).await? {
            Reply::TransferLeader(response) => Ok(response),
            _ => Err(mismatch()),
        }
    }
}
