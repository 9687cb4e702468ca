//! Forwards client requests to the leader. If there is no response, the gateway retries, possibly
//! on a different member, until the request times out.
//!
//! All attempts use the same request id, so a request is never applied twice. A [store
//! client](wavetank_store::client_of) can have only one request in flight, so each server acts as
//! many clients.

mod members;
mod belonging;
mod upgrade;

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU64, Ordering},
    },
    time::Duration,
};

use bytes::Bytes;
use serde::{Deserialize, Serialize};
use tokio::{
    sync::oneshot,
    time::{Instant, sleep, timeout},
};
use wavetank_driver::{Network, Node, Service, network::For};
use wavetank_process::{
    ClientId, HaltReason, Input, Observation, Outcome, Process as _, Refusal, Replica, RequestId, Role,
    StateMachine as _, WalStore, branches,
    raft_core::{ConfChange, Configuration, EntryId, LogIndex, MemberChange, NodeId},
};
use wavetank_raft_core::RaftCore;
use wavetank_store::{Command, Kv, Reply, Request, client_of, decode, server_of};

pub(crate) use belonging::Answer;
use belonging::KnownPeer;

use crate::{
    data::{Data, locked},
    identity::random_number,
    measured::DiskUse,
};

/// The process that a member runs. The simulator runs the same one.
pub(crate) type Member = Replica<RaftCore, WalStore, Kv>;

/// How long to wait for one member's answer before the next attempt.
const ATTEMPT: Duration = Duration::from_millis(700);

/// How long to wait between attempts while there is no leader.
const REST: Duration = Duration::from_millis(20);

/// How long a leader tries to make a change of members that another member has asked for.
const CHANGE: Duration = Duration::from_secs(4);

const TOO_MANY: &str = "this member has too many requests in flight";

/// Why a request has no answer.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Failure {
    /// It has had no effect and never will.
    NoEffect(&'static str),
    /// It may have taken effect, or may still do so.
    Unknown(&'static str),
}

/// Why a member cannot read its own store.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum NoData {
    /// It still reads its disk.
    Recovering,
    /// It has applied no entry: it is not added yet, or has not heard of a leader.
    NothingApplied,
}

/// The messages between the gateways of members. Their processes have messages of their own. New
/// kinds are added last. An earlier version drops them with a warning.
#[derive(Debug, Serialize, Deserialize)]
pub(crate) enum GatewayMessage {
    /// A request for the receiver's process.
    Ask { client: u64, sequence: u64, request: Bytes },
    /// The answer to a request.
    Done { client: u64, sequence: u64, reply: Bytes },
    /// The sender's process has refused a request.
    Refused { client: u64, sequence: u64, leader: Option<NodeId> },
    /// An operator has asked for this change of members. The receiver leads.
    Change { number: u64, change: ConfChange },
    /// The change is in force, or the reason why it is not.
    Changed { number: u64, outcome: Result<(), String> },
    /// The receiver must crash. Only members of a cluster that `serve --local` has started do so.
    Crash,
    /// The same as `Ask`, with a request in a newer format. An earlier version cannot decode this
    /// message. So it does not add a request to its log that it cannot read there.
    AskInNewFormat { client: u64, sequence: u64, request: Bytes },
    /// The sender has a new data folder, with this number. It asks whether its id is new as well.
    /// It would found a cluster with these members, and start with a backup of this many bytes.
    Join { folder: u64, founders: Vec<NodeId>, restored: u64 },
    /// The answer to `Join`. It names the folder because two members may have been started with the
    /// same id.
    Answer { folder: u64, answer: Answer },
}

/// A client of the store that has a request open. The client is free again when this is dropped.
/// That also happens when the user's connection is closed before the answer.
struct Busy<'a> {
    gateway: &'a Gateway,
    request: RequestId,
}

impl Drop for Busy<'_> {
    fn drop(&mut self) {
        locked(&self.gateway.open).remove(&self.request);
        // The request may still arrive somewhere. It takes no effect after a later one of the same
        // client, so the client can be used again.
        locked(&self.gateway.idle).0.push(self.request);
    }
}

/// Receives the outcome of a change of members: in force, or why not.
type Changed = oneshot::Sender<Result<(), String>>;

/// The gateway of one member.
#[derive(Debug)]
pub(crate) struct Gateway {
    pub(crate) id: NodeId,
    pub(crate) data: Data,
    /// The random number of this start. No other start of any member has the same.
    start: u64,
    /// The last entry in its log when it started. It is known once the process has recovered.
    pub(crate) began_with: OnceLock<EntryId>,
    /// The format of requests: see [`use_format`](Self::use_format).
    format: AtomicU8,
    /// The addresses of the founders, and of the members that `--peers` names.
    pub(crate) founders: BTreeMap<NodeId, String>,
    /// The members. Empty while there is no leader.
    members: Mutex<BTreeSet<NodeId>>,
    /// What other members have said in their greetings.
    known_peers: Mutex<BTreeMap<NodeId, KnownPeer>>,
    /// The members that have asked to join.
    newcomers: Mutex<BTreeSet<NodeId>>,
    /// Whether this member has met only members of other clusters, among those in `founders`. Then
    /// it serves no clients.
    has_met_only_other_clusters: AtomicBool,
    pub(crate) network: Arc<Network>,
    node: OnceLock<Node<Member>>,
    /// The id of the last known leader. 0 if there is none.
    leader: AtomicU64,
    /// The member to ask when the leader is not known. This is the member itself, unless it still
    /// has to be added to the cluster.
    entry: AtomicU64,
    /// The clients of the store that have no request open, each with its last request. Also the
    /// number of all clients, with or without one.
    idle: Mutex<(Vec<RequestId>, u16)>,
    open: Mutex<BTreeMap<RequestId, oneshot::Sender<Outcome>>>,
    /// How many requests of clients have ended in each way.
    pub(crate) outcomes: Mutex<BTreeMap<&'static str, u64>>,
    pub(crate) disk: Arc<Mutex<DiskUse>>,
    /// How often the process has reached each of its rare [branches].
    pub(crate) events: Mutex<BTreeMap<&'static str, u64>>,
    /// Why the process has refused the latest change of members.
    refusal: Mutex<Option<String>>,
    /// The changes of members that other members were asked for and have not answered, by random
    /// numbers.
    changes: Mutex<BTreeMap<u64, Changed>>,
    runtime: tokio::runtime::Handle,
    /// Whether a request of a client may crash this member: see [`kill_leader`](Self::kill_leader).
    pub(crate) is_for_trying: bool,
}

impl Gateway {
    pub(crate) fn new(
        id: NodeId,
        data: Data,
        founders: BTreeMap<NodeId, String>,
        network: Arc<Network>,
        is_for_trying: bool,
    ) -> Self {
        Self {
            id,
            data,
            start: random_number(),
            began_with: OnceLock::new(),
            format: AtomicU8::new(1),
            founders,
            members: Mutex::default(),
            known_peers: Mutex::default(),
            newcomers: Mutex::default(),
            has_met_only_other_clusters: AtomicBool::new(false),
            outcomes: Mutex::default(),
            network,
            node: OnceLock::new(),
            leader: AtomicU64::new(0),
            entry: AtomicU64::new(id.number()),
            idle: Mutex::default(),
            open: Mutex::default(),
            disk: Arc::default(),
            events: Mutex::default(),
            refusal: Mutex::default(),
            changes: Mutex::default(),
            runtime: tokio::runtime::Handle::current(),
            is_for_trying,
        }
    }

    /// Sets the process of this member.
    pub(crate) fn attach(&self, node: Node<Member>) {
        let _again = self.node.set(node);
    }

    /// The process of this member. It is set before the first request arrives.
    pub(crate) fn node(&self) -> &Node<Member> {
        self.node.get().expect("the process was started")
    }

    /// Sends a request to the cluster and returns the answer.
    ///
    /// # Errors
    /// When there is no answer in time, or when this member serves no clients.
    pub(crate) async fn ask(&self, request: &Request, within: Duration) -> Result<Reply, Failure> {
        let deadline = Instant::now() + within;
        if self.has_met_only_other_clusters.load(Ordering::Relaxed) {
            return Err(Failure::NoEffect(
                "this member's data folder belongs to a different cluster: see the member's log output",
            ));
        }
        let Some(busy) = self.client() else {
            return Err(Failure::NoEffect(TOO_MANY));
        };
        let answer = self.ask_as(busy.request, request, deadline).await;
        let outcome = match answer {
            Ok(_) => "answered",
            Err(Failure::NoEffect(_)) => "without_effect",
            Err(Failure::Unknown(_)) => "unknown",
        };
        *locked(&self.outcomes).entry(outcome).or_default() += 1;
        answer
    }

    /// Reads what this member has applied. Other members may have applied more.
    ///
    /// # Errors
    /// While this member has nothing to read from.
    pub(crate) async fn read_here(&self, request: Request) -> Result<Reply, NoData> {
        let query = move |member: &Member| {
            let applied = member.observe()?.applied;
            Some((applied, member.machine()?.query(&request.encode())))
        };
        let (applied, reply) = self.look(query).await.flatten().ok_or(NoData::Recovering)?;
        // An empty store would say of every key that it does not exist.
        if applied == LogIndex(0) {
            return Err(NoData::NothingApplied);
        }
        decode(&reply).map_err(|_| NoData::Recovering)
    }

    /// A copy of the store that contains every write acknowledged before this call.
    ///
    /// # Errors
    /// When too few members can be reached, or when this member lags behind the others for too
    /// long.
    pub(crate) async fn store(&self, within: Duration) -> Result<Kv, Failure> {
        let deadline = Instant::now() + within;
        let Busy { request, .. } = &self.client().ok_or(Failure::NoEffect(TOO_MANY))?;
        // This request changes nothing. In the log it stands after every write that was
        // acknowledged before. So once this member has applied it, its store contains all of them.
        let nothing = Request::Command(Command::PutAll { values: BTreeMap::new() });
        self.ask_as(*request, &nothing, deadline).await?;
        while Instant::now() < deadline {
            let request = *request;
            let look =
                move |member: &Member| member.machine().filter(|store| store.has_applied(request)).cloned();
            if let Some(Some(store)) = self.look(look).await {
                return Ok(store);
            }
            sleep(REST).await;
        }
        Err(Failure::NoEffect("this member is lagging behind the others"))
    }

    async fn ask_as(&self, id: RequestId, request: &Request, deadline: Instant) -> Result<Reply, Failure> {
        let mut may_have_effect = false;
        let entry = || NodeId::new(self.entry.load(Ordering::Relaxed)).unwrap_or(self.id);
        let mut to = NodeId::new(self.leader.load(Ordering::Relaxed)).unwrap_or_else(entry);
        loop {
            let left = deadline.saturating_duration_since(Instant::now());
            if left.is_zero() {
                return Err(if may_have_effect && !request.is_query() {
                    Failure::Unknown("the request timed out")
                } else {
                    Failure::NoEffect("no leader is reachable")
                });
            }
            let (sender, answer) = oneshot::channel();
            locked(&self.open).insert(id, sender);
            self.put(to, id, request);
            match timeout(left.min(ATTEMPT), answer).await {
                Ok(Ok(Outcome::Done(reply))) => {
                    self.leader.store(to.number(), Ordering::Relaxed);
                    return decode(&reply).map_err(|_| Failure::Unknown("failed to decode the reply"));
                }
                Ok(Ok(Outcome::Refused { leader: Some(leader) })) if leader != to => to = leader,
                Ok(_) => {
                    sleep(REST).await;
                    to = entry();
                }
                Err(_) => {
                    may_have_effect = true;
                    to = entry();
                }
            }
        }
    }

    /// A free client, with the id of its next request. `None` if all clients have a request open.
    fn client(&self) -> Option<Busy<'_>> {
        let mut idle = locked(&self.idle);
        let RequestId { client, sequence } = match idle.0.pop() {
            Some(last) => last,
            None => {
                let slot = idle.1;
                idle.1 = slot.checked_add(1)?;
                RequestId { client: client_of(self.id, self.data.incarnation, slot)?, sequence: 0 }
            }
        };
        Some(Busy { gateway: self, request: RequestId { client, sequence: sequence + 1 } })
    }

    /// Sends a request to a member's process. If the format has changed since an earlier attempt,
    /// the store does not recognise this one as a retry. The request still takes effect at most
    /// once, but the answer may be that it is [stale](wavetank_store::stale).
    fn put(&self, to: NodeId, id: RequestId, request: &Request) {
        let names_start = 2 <= self.format.load(Ordering::Relaxed);
        let request = if names_start { request.encode_of_start(self.start) } else { request.encode() };
        self.put_bytes(to, id, request);
    }

    fn put_bytes(&self, to: NodeId, id: RequestId, request: Bytes) {
        let RequestId { client: ClientId(client), sequence } = id;
        if to == self.id {
            self.put_here(id, request);
        } else if Kv::format_of(&request) == 1 {
            self.send_message(to, &GatewayMessage::Ask { client, sequence, request });
        } else {
            self.send_message(to, &GatewayMessage::AskInNewFormat { client, sequence, request });
        }
    }

    fn put_here(&self, id: RequestId, request: Bytes) {
        if self.may_log(Kv::format_of(&request)) {
            self.node().input(Input::Request { id, bytes: request });
        }
    }

    /// Passes a message from another member's process on to this one's.
    pub(crate) fn take_message(&self, from: NodeId, bytes: Bytes) {
        if self.may_log(Member::format_of(&bytes)) {
            self.node().input(Input::Message { from, bytes });
        }
    }

    /// Whether a message or request of this format may reach the process, and so the log. If the
    /// format is new here, it is first recorded in the data folder. Versions that cannot read the
    /// format then refuse the folder.
    fn may_log(&self, format: u8) -> bool {
        let kept = self.data.require_format(format.min(Kv::FORMAT));
        if let Err(error) = &kept {
            log::warn!(
                "ignoring a message in format {format}: failed to record the format in the data folder: \
                 {error}"
            );
        }
        kept.is_ok()
    }

    fn send_message(&self, to: NodeId, message: &GatewayMessage) {
        let bytes = postcard::to_allocvec(message).expect("a message can be written");
        self.network.send(to, For::Service, bytes.into());
    }

    /// Handles a message from the gateway of another member.
    pub(crate) fn receive_message(self: &Arc<Self>, from: NodeId, bytes: &[u8]) {
        let done = |client, sequence, outcome| {
            self.answered(RequestId { client: ClientId(client), sequence }, outcome);
        };
        match postcard::from_bytes(bytes) {
            // All members read the newer format by now. A sender that still uses the old one has
            // lost its data, and does not know that yet. Its request lacks the number of its start,
            // so it could be mistaken for a retry of an old request. After this refusal the sender
            // tries again, until it has caught up and uses the newer format.
            Ok(GatewayMessage::Ask { client, sequence, request: _ })
                if 2 <= self.format.load(Ordering::Relaxed) =>
            {
                self.send_message(from, &GatewayMessage::Refused { client, sequence, leader: None });
            }
            Ok(
                GatewayMessage::Ask { client, sequence, request }
                | GatewayMessage::AskInNewFormat { client, sequence, request },
            ) => {
                self.put_here(RequestId { client: ClientId(client), sequence }, request);
            }
            Ok(GatewayMessage::Done { client, sequence, reply }) => {
                done(client, sequence, Outcome::Done(reply));
            }
            Ok(GatewayMessage::Refused { client, sequence, leader }) => {
                done(client, sequence, Outcome::Refused { leader });
            }
            Ok(GatewayMessage::Change { number, change }) => {
                let gateway = Arc::clone(self);
                self.runtime.spawn(async move {
                    let outcome = gateway.change_here(&change, Instant::now() + CHANGE).await;
                    gateway.send_message(from, &GatewayMessage::Changed { number, outcome });
                });
            }
            Ok(GatewayMessage::Changed { number, outcome }) => {
                if let Some(waiting) = locked(&self.changes).remove(&number) {
                    let _timed_out = waiting.send(outcome);
                }
            }
            Ok(GatewayMessage::Join { folder, restored, .. }) => {
                locked(&self.newcomers).insert(from);
                self.runtime.spawn(Arc::clone(self).answer_newcomer(from, folder, restored));
            }
            // This answers a question from the time before the member knew its cluster.
            Ok(GatewayMessage::Answer { .. }) => (),
            Ok(GatewayMessage::Crash) if self.is_for_trying => std::process::abort(),
            Ok(GatewayMessage::Crash) => log::warn!(
                "ignoring a crash request from {from}: only members started by `serve --local` accept it"
            ),
            Err(error) => log::warn!("failed to decode a gateway message from {from}: {error}"),
        }
    }

    /// From now on, encodes requests in this format. All members must read it.
    pub(crate) fn use_format(&self, format: u8) {
        self.format.store(format, Ordering::Relaxed);
    }

    /// Reads something from the process. `None` if the process has ended.
    async fn look<T: Send + 'static>(&self, look: impl FnOnce(&Member) -> T + Send + 'static) -> Option<T> {
        let node = self.node().clone();
        tokio::task::spawn_blocking(move || node.look(look)).await.ok()?
    }

    /// The present state of the process. `None` while it recovers.
    pub(crate) async fn view(&self) -> Option<View> {
        let id = self.id;
        let look = move |member: &Member| {
            let (raft, store) = (member.implementation()?.raft(), member.machine()?);
            let snapshot = member.latest_snapshot();
            let observed = member.observe()?;
            let leader = if observed.role == Role::Leader { Some(id) } else { observed.leader };
            Some(View {
                observed: Observation { leader, ..observed },
                members: member.configuration()?,
                addresses: store.addresses().clone(),
                format: member.common_format(),
                matched: raft.peers().map(|(peer, progress)| (peer, progress.matched())).collect(),
                keys: store.keys(),
                bytes: store.bytes(),
                log_entries: raft.last().index.0 - raft.base().index.0,
                snapshot: snapshot
                    .map_or((LogIndex(0), 0), |latest| (latest.meta.last.index, latest.bytes.len())),
            })
        };
        self.look(look).await?
    }

    /// The addresses of the members.
    pub(crate) fn addresses(&self, view: &View) -> BTreeMap<NodeId, String> {
        let address = |id| view.addresses.get(&id).or_else(|| self.founders.get(&id)).cloned();
        view.members.members().into_iter().filter_map(|id| Some((id, address(id)?))).collect()
    }

    /// Crashes the leader. Returns its id, or `None` if there is no leader.
    pub(crate) async fn kill_leader(&self) -> Option<NodeId> {
        let leader = self.view().await?.observed.leader?;
        if leader == self.id {
            // First the client must get its answer.
            tokio::spawn(async {
                sleep(REST).await;
                std::process::abort();
            });
        } else {
            self.send_message(leader, &GatewayMessage::Crash);
        }
        Some(leader)
    }
}

/// What a member knows of itself and the others.
#[derive(Clone, Debug, Default)]
pub(crate) struct View {
    pub(crate) observed: Observation,
    pub(crate) members: Configuration,
    /// The addresses of members that joined later.
    pub(crate) addresses: BTreeMap<NodeId, String>,
    /// The newest format of requests that all members read.
    pub(crate) format: u8,
    /// Up to which index each follower is known to have the log. Empty unless this member leads.
    pub(crate) matched: BTreeMap<NodeId, LogIndex>,
    /// The number of keys in its store.
    pub(crate) keys: usize,
    /// The length of these keys and their values, in bytes.
    pub(crate) bytes: usize,
    /// How many entries its log holds.
    pub(crate) log_entries: u64,
    /// The last entry in its latest snapshot, and the length of that snapshot in bytes.
    pub(crate) snapshot: (LogIndex, usize),
}

impl View {
    /// Whether a change is in force.
    fn has(&self, change: &ConfChange) -> bool {
        let addresses = decode::<BTreeMap<NodeId, String>>(&change.context).unwrap_or_default();
        addresses.iter().all(|(id, address)| self.addresses.get(id) == Some(address))
            && change.changes.iter().all(|step| match *step {
                MemberChange::AddVoter(id) => self.members.is_voter(id),
                MemberChange::AddLearner(id) => self.members.is_learner(id),
                MemberChange::Remove(id) => !self.members.contains(id),
                MemberChange::Update(_) => true,
            })
    }
}

impl Service for Gateway {
    fn answered(&self, id: RequestId, outcome: Outcome) {
        let RequestId { client: ClientId(client), sequence } = id;
        match server_of(id.client) {
            Some(server) if server != self.id => self.send_message(
                server,
                &match outcome {
                    Outcome::Done(reply) => GatewayMessage::Done { client, sequence, reply },
                    Outcome::Refused { leader } => GatewayMessage::Refused { client, sequence, leader },
                },
            ),
            _ => {
                if let Some(waiting) = locked(&self.open).remove(&id) {
                    let _timed_out = waiting.send(outcome);
                }
            }
        }
    }

    fn reached(&self, branch: &'static str) {
        *locked(&self.events).entry(branch).or_default() += 1;
        let what = match branch {
            branches::TAKEN => "took a snapshot of the store",
            branches::SENDING => {
                "sending a snapshot because a member needs entries that were already compacted"
            }
            branches::SENT => "finished sending the snapshot",
            branches::FAILED => "stopped sending the snapshot: the receiver is not responding",
            branches::INSTALLED => "received a snapshot and restored the store from it",
            _ => return,
        };
        log::info!("{what}");
    }

    fn refused(&self, reason: Refusal) {
        *locked(&self.refusal) = Some(reason.to_string());
    }

    fn ended(&self, reason: HaltReason) {
        let reason = match reason {
            HaltReason::LostEntries => self.lost_entries(),
            HaltReason::Other(reason) => reason,
        };
        eprintln!("n{} is stopping: {reason}", self.id.number());
        std::process::exit(1);
    }
}

#[cfg(test)]
mod tests {
    use std::{fs, net::TcpListener, sync::mpsc};

    use wavetank_driver::Users;

    use super::*;

    /// This gateway has no process. The test panics if the gateway passes anything on to it.
    #[tokio::test(flavor = "multi_thread")]
    async fn a_member_that_has_lost_its_data_is_told_to_ask_again() {
        let [id, other] = [1, 2].map(|number| NodeId::new(number).unwrap());
        let [listener, others] = [(); 2].map(|()| TcpListener::bind("127.0.0.1:0").unwrap());
        let peers = BTreeMap::from([(other, others.local_addr().unwrap().to_string())]);
        let (sender, inbox) = mpsc::channel();
        let deliver = Arc::new(move |from, _, bytes| sender.send((from, bytes)).unwrap());
        let _other = Network::start(other, String::new(), "test", others, None, Users::All, deliver).unwrap();
        let network =
            Network::start(id, String::new(), "test", listener, None, Users::All, Arc::new(|_, _, _| ()))
                .unwrap();
        network.set_peers(&peers);
        let folder = tempfile::tempdir().unwrap();
        let data = Data::open(folder.path(), id).unwrap();
        let gateway = Arc::new(Gateway::new(id, data, BTreeMap::new(), network, false));

        gateway.use_format(2);
        let ask = GatewayMessage::Ask { client: 7, sequence: 1, request: Bytes::new() };
        gateway.receive_message(other, &postcard::to_allocvec(&ask).unwrap());
        let (from, answer) = inbox.recv_timeout(Duration::from_secs(20)).unwrap();
        let answer = postcard::from_bytes(&answer).unwrap();
        assert!(
            matches!(answer, GatewayMessage::Refused { client: 7, sequence: 1, leader: None }),
            "{answer:?}"
        );
        assert_eq!(from, id);

        let boots = || fs::read_to_string(folder.path().join("boots")).unwrap();
        assert_eq!(boots(), "1\n", "nothing of the new format has come yet");
        assert!(gateway.may_log(1) && gateway.may_log(2));
        assert_eq!(boots(), "1 format 2\n");
    }
}
