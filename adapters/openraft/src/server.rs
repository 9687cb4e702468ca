//! Combines openraft with an application's storage and network into a process that the simulator
//! can drive.

use std::{
    cell::RefCell,
    collections::{BTreeMap, BTreeSet},
    future::Future,
    io::Cursor,
    mem,
    sync::Arc,
    time::Duration,
};

use openraft::{
    BasicNode, Config, Entry, EntryPayload, LogId, Raft, RaftLogReader, RaftMetrics, ServerState, Snapshot,
    SnapshotPolicy, StorageHelper, StoredMembership, Vote,
    async_runtime::WatchReceiver,
    raft::Precondition,
    storage::{RaftLogStorage, RaftLogStorageExt, RaftStateMachine},
    type_config::alias::WatchReceiverOf,
};
use openraft_rt::AsyncRuntime;
use raft_core::{
    ConfChange, Configuration, EntryId, LogSlice, NodeId, Payload, SnapshotHandle, SnapshotMeta,
};
use tokio::sync::oneshot;
use wavetank_process::{
    Boot, Context, Control, Declaration, Description, FollowerProgress, InForce, Input, Label, LastingFault,
    LocalTime, Observation, Output, Process, Role, Semantics, Server, message,
};
use xxhash_rust::xxh3::xxh3_128;

use crate::{
    application::Application,
    members,
    message::{Body, Message, Reply, Request, entry_id, index, last_entry, term},
    moments,
    network::Network,
    runtime::Runtime,
    types::LeaderId,
};

type Reader<A> = <<A as Application>::Log as RaftLogStorage<<A as Application>::Types>>::LogReader;

/// A simulated server that runs an openraft application.
#[expect(missing_debug_implementations, reason = "openraft's own state has none")]
pub struct Openraft<A: Application> {
    boot: Boot,
    /// The length of a tick on the server's clock, in nanoseconds.
    tick: u64,
    /// Runs openraft's tasks, and those that read the log for the checks.
    runtime: RefCell<Runtime>,
    network: Network<A::Types>,
    phase: Phase<A>,
}

enum Phase<A: Application> {
    /// The server was not started, or it has halted.
    Off,
    /// The server's storage is open and its state machine restored. openraft does not run yet.
    Restored(Box<Restored<A>>),
    Running(Running<A>),
}

/// What a server has found on its disk.
struct Restored<A: Application> {
    log: A::Log,
    kept: Kept<A>,
    since: LocalTime,
    shown: Shown,
}

struct Running<A: Application> {
    raft: Raft<A::Types, A::Machine>,
    metrics: WatchReceiverOf<A::Types, RaftMetrics<A::Types>>,
    kept: Kept<A>,
}

/// Our own handles to what openraft uses.
struct Kept<A: Application> {
    machine: A::Machine,
    reader: RefCell<Reader<A>>,
    /// The last entry of the latest snapshot, as openraft last reported it.
    reported: Option<LogId<LeaderId>>,
    /// The latest snapshot. openraft does not report its members.
    snapshot: openraft::SnapshotMeta<LeaderId, u64, BasicNode>,
}

/// What openraft reports about itself.
#[derive(Clone, Copy)]
struct Shown {
    role: Role,
    vote: Vote<LeaderId>,
    leader: Option<u64>,
    /// The last entry that the log no longer holds.
    purged: Option<LogId<LeaderId>>,
    last: Option<LogId<LeaderId>>,
    committed: Option<LogId<LeaderId>>,
    applied: Option<LogId<LeaderId>>,
}

impl<A: Application> Openraft<A> {
    /// Opens the files, and lets openraft restore the state machine.
    fn restore(&mut self, since: LocalTime) -> Result<Restored<A>, String> {
        let id = self.boot.id.number();
        let restored = self.runtime.get_mut().wait_for(async {
            let (mut log, mut machine) = A::open().map_err(|error| error.to_string())?;
            let mut helper = StorageHelper::new(&mut log, &mut machine).with_id(id);
            let state = helper.get_initial_state().await.map_err(|error| error.to_string())?;
            let shown = Shown {
                role: Role::Follower,
                vote: *state.vote_ref(),
                leader: None,
                purged: state.log_ids.purged().copied(),
                last: state.log_ids.last().copied(),
                committed: state.local_committed().copied(),
                applied: state.local_committed().copied(),
            };
            let snapshot = state.snapshot_meta;
            let reader = RefCell::new(log.get_log_reader().await);
            Ok(Restored {
                log,
                kept: Kept { machine, reader, reported: snapshot.last_log_id, snapshot },
                since,
                shown,
            })
        });
        restored
            .unwrap_or_else(|| Err("the storage must not wait for time to pass during startup".to_owned()))
    }

    fn config(&self) -> Result<Config, String> {
        let Boot { options, .. } = &self.boot;
        let millis = |ticks: u64| ticks * self.tick / 1_000_000;
        let mut config = Config {
            // openraft also waits this long for a reply. A third of the election timeout is its
            // default.
            heartbeat_interval: millis(options.election_timeout_ticks) / 3,
            election_timeout_min: millis(options.election_timeout_ticks),
            election_timeout_max: millis(2 * options.election_timeout_ticks),
            enable_pre_vote: Some(options.pre_vote),
            // See `take_due_snapshot`.
            snapshot_policy: SnapshotPolicy::Never,
            max_in_snapshot_log_to_keep: options.snapshots.keep_entries_behind_snapshot,
            ..Config::default()
        };
        A::configure(&mut config);
        config.validate().map_err(|error| error.to_string())
    }

    /// The members with which the cluster begins.
    fn founding(&self) -> Configuration {
        self.boot.founding().expect("no server votes and learns at once")
    }

    /// The members that openraft has stored, or those with which the cluster begins.
    fn members(&self, stored: &StoredMembership<LeaderId, u64, BasicNode>) -> Configuration {
        stored.log_id().map_or_else(|| self.founding(), |_| members::configuration(stored.membership()))
    }

    /// Starts openraft. The first voter initialises the cluster, and begins the first election by
    /// that. It might be down, so the other voters do the same if they have heard of no leader for
    /// as long as an election may take. openraft can only initialise a cluster without learners. If
    /// there are learners, the first entry is written here.
    fn begin(&mut self, restored: Restored<A>) -> Result<Running<A>, String> {
        let config = Arc::new(self.config()?);
        let id = self.boot.id;
        let network = A::network(self.network.clone());
        let Restored { mut log, kept, shown, .. } = restored;
        let machine = kept.machine.clone();
        let founds = self.boot.voters.contains(&id) && shown.last.is_none();
        let others_wait = Duration::from_millis(if self.boot.voters.first() == Some(&id) {
            0
        } else {
            2 * config.election_timeout_max
        });
        let (founding, has_learners) = (members::listed(&self.founding()), !self.boot.learners.is_empty());
        let started = self.runtime.get_mut().wait_for(async {
            if founds && has_learners {
                let log_id = LogId::new(LeaderId { term: 0, node_id: id.number() }, 0);
                let payload = EntryPayload::Membership(founding.clone());
                log.blocking_append([Entry { log_id, payload }]).await.map_err(|error| error.to_string())?;
            }
            let raft = Raft::new(id.number(), config, network, log, machine).await;
            let raft = raft.map_err(|error| error.to_string())?;
            let cluster = raft.clone();
            drop(Runtime::spawn(async move {
                Runtime::sleep(others_wait).await;
                if founds && cluster.is_initialized().await == Ok(false) {
                    let voters = founding.nodes().map(|(id, node)| (*id, node.clone()));
                    // The server may have heard of a leader meanwhile.
                    _ = cluster.initialize(voters.collect::<BTreeMap<_, _>>()).await;
                }
            }));
            Ok::<_, String>(raft)
        });
        let raft = started.ok_or("openraft is waiting for time to pass during startup")??;
        Ok(Running { metrics: raft.metrics(), raft, kept })
    }

    /// Takes a snapshot when enough entries were applied, before anything else happens. By itself,
    /// openraft would take the snapshot as soon as an entry is applied, and remove that entry from
    /// the log. Both would happen within one event, so no check would ever see the entry.
    fn take_due_snapshot(&mut self) {
        let Phase::Running(Running { raft, metrics, .. }) = &self.phase else { return };
        let Some(every) = self.boot.options.snapshots.snapshot_every_entries else { return };
        let is_due = {
            let metrics = metrics.borrow_watched();
            index(metrics.snapshot).0 + every <= index(metrics.last_applied).0
        };
        if is_due {
            let raft = raft.clone();
            self.spawn(async move { _ = raft.trigger().snapshot().await });
            self.runtime.get_mut().run();
        }
    }

    /// Runs the tasks until all of them wait, and passes on their outputs.
    fn run(&mut self, context: &mut Context<'_>) {
        self.runtime.get_mut().run();
        self.look_at_snapshot();
        for (operations, output) in self.network.take_outputs() {
            context.emit_after(operations, output);
        }
        let Phase::Running(Running { metrics, .. }) = &self.phase else { return };
        let failure = metrics.borrow_watched().running_state.as_ref().err().map(ToString::to_string);
        if let Some(reason) = failure {
            self.halt(reason, context);
        }
    }

    /// Notes the members of a new snapshot.
    fn look_at_snapshot(&mut self) {
        let Phase::Running(Running { metrics, kept, .. }) = &mut self.phase else { return };
        let reported = metrics.borrow_watched().snapshot;
        if mem::replace(&mut kept.reported, reported) == reported {
            return;
        }
        let mut machine = kept.machine.clone();
        let latest = self.runtime.get_mut().wait_for(async { machine.get_current_snapshot().await });
        if let Some(Ok(Some(latest))) = latest {
            kept.snapshot = latest.meta;
        }
    }

    fn halt(&mut self, reason: String, context: &mut Context<'_>) {
        self.phase = Phase::Off;
        context.emit(Output::Halt { reason });
    }

    fn spawn(&mut self, task: impl Future<Output = ()> + Send + 'static) {
        // These futures are large: in a box they move cheaply.
        let task = Box::pin(task);
        self.runtime.get_mut().enter(|| drop(Runtime::spawn(task)));
    }

    /// Lets openraft answer a peer's request.
    fn hear(&mut self, raft: Raft<A::Types, A::Machine>, from: u64, call: u64, request: Request<A::Types>) {
        let network = self.network.clone();
        self.spawn(async move {
            if let Some(reply) = answer::<A>(raft, request).await {
                network.send(from, call, Body::Reply(reply));
            }
        });
    }

    /// Carries out an operator's request.
    ///
    /// # Errors
    /// When the request cannot be carried out. The error says why.
    fn control(&mut self, raft: Raft<A::Types, A::Machine>, control: &Control) -> Result<(), String> {
        let (leads, votes) = {
            let metrics = raft.metrics();
            let metrics = metrics.borrow_watched();
            let voters = metrics.membership_config.voter_ids().collect::<Vec<_>>();
            (metrics.state == ServerState::Leader, move |id: NodeId| voters.contains(&id.number()))
        };
        let pre_vote = self.boot.options.pre_vote;
        match *control {
            Control::Campaign if leads => Err("it leads already".to_owned()),
            Control::Campaign if !votes(self.boot.id) => Err("it has no vote".to_owned()),
            Control::Campaign => {
                self.spawn(async move { _ = raft.trigger().elect(pre_vote).await });
                Ok(())
            }
            Control::Transfer(_) if !leads => Err("not the leader".to_owned()),
            Control::Transfer(to) if to == self.boot.id || !votes(to) => {
                Err(format!("{to} is no other voter"))
            }
            Control::Transfer(to) => {
                self.spawn(async move { _ = raft.trigger().transfer_leader(to.number()).await });
                Ok(())
            }
            Control::Snapshot => {
                self.spawn(async move { _ = raft.trigger().snapshot().await });
                Ok(())
            }
            Control::Compact => {
                let covered = raft.metrics().borrow_watched().snapshot;
                let covered = covered.ok_or("there is no snapshot")?;
                self.spawn(async move { _ = raft.trigger().purge_log(covered.index).await });
                Ok(())
            }
            Control::ForgetLeader | Control::Unreachable(_) => Err("openraft has no such request".to_owned()),
            Control::Change(ref change) => self.change_members(raft, change),
        }
    }

    /// Asks openraft to change the members. The change may take long, and goes on by itself.
    ///
    /// # Errors
    /// When openraft refuses it at once.
    fn change_members(
        &mut self,
        raft: Raft<A::Types, A::Machine>,
        change: &ConfChange,
    ) -> Result<(), String> {
        let now = raft.metrics().borrow_watched().membership_config.clone();
        let request = members::request(change, &self.members(&now))?;
        let unchanged = Precondition::LastMembershipLogId { last_membership_log_id: *now.log_id() };
        let (refuse, mut refused) = oneshot::channel();
        self.spawn(async move {
            let outcome = match request {
                members::ChangeCall::AddLearner(id) => {
                    raft.add_learner(id, BasicNode::default(), false).await
                }
                members::ChangeCall::AppendMembership(members) => {
                    raft.append_membership(members, EntryPayload::Blank, [unchanged]).await
                }
                members::ChangeCall::ChangeMembership(change) => raft.change_membership(change, false).await,
            };
            if let Err(reason) = outcome {
                _ = refuse.send(reason.to_string());
            }
        });
        self.runtime.get_mut().run();
        refused.try_recv().map_or(Ok(()), Err)
    }

    /// What openraft reports about itself, and our own handles.
    fn shown(&self) -> Option<(Shown, &Kept<A>)> {
        match &self.phase {
            Phase::Off => None,
            Phase::Restored(restored) => Some((restored.shown, &restored.kept)),
            Phase::Running(Running { metrics, kept, .. }) => {
                let metrics = metrics.borrow_watched();
                let shown = Shown {
                    role: match metrics.state {
                        ServerState::Leader => Role::Leader,
                        ServerState::Candidate => Role::Candidate,
                        ServerState::Follower | ServerState::Learner | ServerState::Shutdown => {
                            Role::Follower
                        }
                    },
                    vote: metrics.vote,
                    leader: metrics.current_leader,
                    purged: metrics.log_id_list.purged().copied(),
                    last: metrics.log_id_list.last().copied(),
                    committed: metrics.local_committed,
                    applied: metrics.last_applied,
                };
                Some((shown, kept))
            }
        }
    }
}

/// Lets openraft handle a peer's request. `None` if openraft has stopped.
async fn answer<A>(raft: Raft<A::Types, A::Machine>, request: Request<A::Types>) -> Option<Reply<A::Types>>
where
    A: Application,
{
    Some(match request {
        Request::AppendEntries(request) => {
            let asked = (request.vote, last_entry(&request));
            Reply::AppendEntries { response: raft.append_entries(request).await.ok()?, asked }
        }
        Request::Vote(request) => Reply::Vote(raft.vote(request).await.ok()?),
        Request::PreVote(request) => Reply::PreVote(raft.pre_vote(request).await.ok()?),
        Request::InstallSnapshot { vote, meta, data } => {
            let snapshot = Snapshot { meta, snapshot: Cursor::new(data) };
            Reply::InstallSnapshot { vote: raft.install_full_snapshot(vote, snapshot).await.ok()?.vote }
        }
        Request::TransferLeader(request) => {
            Reply::TransferLeader(raft.handle_transfer_leader(request).await.ok()?)
        }
    })
}

impl<A: Application> Openraft<A> {
    /// Passes an input to openraft, and starts it if that is due.
    fn react(&mut self, input: Input, context: &mut Context<'_>) {
        if input == Input::Start {
            // If all choices are 0, all servers choose the same seed. Their ids make the seeds
            // differ.
            let seed = context.choose(Label::SEED, 1 << 32) << 8 | self.boot.id.number() & 0xff;
            *self.runtime.get_mut() = Runtime::seeded(seed);
            match self.restore(context.now()) {
                Ok(restored) => self.phase = Phase::Restored(Box::new(restored)),
                Err(reason) => self.halt(reason, context),
            }
            return;
        }
        self.take_due_snapshot();
        self.runtime.get_mut().pass_time(context.now().into());
        if matches!(self.phase, Phase::Restored(_))
            && let Phase::Restored(restored) = mem::replace(&mut self.phase, Phase::Off)
        {
            match self.begin(*restored) {
                Ok(running) => self.phase = Phase::Running(running),
                Err(reason) => return self.halt(reason, context),
            }
        }
        let Phase::Running(Running { raft, kept, .. }) = &self.phase else { return };
        let (raft, machine) = (raft.clone(), kept.machine.clone());
        match input {
            Input::Start | Input::Timer | Input::Disk { .. } => (),
            Input::Message { from, bytes } => match message::decode::<Message<A::Types>>(&bytes) {
                Ok(Message { call, body: Body::Request(request) }) => {
                    self.hear(raft, from.number(), call, request);
                }
                Ok(Message { call, body: Body::Reply(reply) }) => self.network.answered(call, reply),
                Err(reason) => {
                    context.emit(Output::MessageRefused { from, reason, is_impossible: false });
                }
            },
            Input::Request { id, bytes } => {
                let network = self.network.clone();
                self.spawn(async move {
                    if let Some(outcome) = A::serve(raft, machine, id, bytes).await {
                        network.emit(Output::Reply { id, outcome });
                    }
                });
            }
            Input::Control(control) => {
                if let Err(reason) = self.control(raft, &control) {
                    context.emit(Output::ControlRefused { reason });
                }
            }
        }
        self.run(context);
    }
}

impl<A: Application> Process for Openraft<A> {
    fn handle(&mut self, input: Input, context: &mut Context<'_>) {
        for branch in moments::collect(|| self.react(input, context)) {
            context.emit(Output::Reached { branch });
        }
    }

    fn deadline(&self) -> Option<LocalTime> {
        match &self.phase {
            Phase::Off => None,
            Phase::Restored(restored) => Some(restored.since),
            Phase::Running(_) => self.runtime.borrow().deadline(),
        }
    }

    fn digest(&self) -> u128 {
        let fingerprint = self.runtime.borrow().fingerprint().map(u64::to_le_bytes);
        xxh3_128(fingerprint.as_flattened())
    }

    fn contents(&self) -> BTreeMap<String, String> {
        self.shown().map(|(_, kept)| A::contents(&kept.machine)).unwrap_or_default()
    }

    fn observe(&self) -> Option<Observation> {
        let (shown, kept) = self.shown()?;
        Some(Observation {
            role: shown.role,
            term: term(shown.vote.leader_id),
            vote: NodeId::new(shown.vote.leader_id.node_id),
            leader: shown.leader.and_then(NodeId::new),
            last: shown.last.map_or(EntryId::ORIGIN, entry_id),
            commit: index(shown.committed),
            applied: index(shown.applied),
            machine_digest: A::digest(&kept.machine),
        })
    }

    fn log(&self) -> Option<LogSlice> {
        let (shown, kept) = self.shown()?;
        let next = |id: Option<LogId<LeaderId>>| id.map_or(0, |id| id.index + 1);
        let range = next(shown.purged)..next(shown.last);
        let entries = self.runtime.borrow_mut().wait_for(kept.reader.borrow_mut().try_get_log_entries(range));
        let mut entries = entries?.ok()?;
        let (mut prev, mut members) = match shown.purged {
            None => (EntryId::ORIGIN, self.founding()),
            Some(purged) => (entry_id(purged), self.members(&kept.snapshot.last_membership)),
        };
        // What an entry changes follows from the members before it. If a snapshot also covers the
        // first change in the log, the members before this change are unknown, so the log is shown
        // only after it.
        let is_covered = |entry: &Entry<LeaderId, EntryPayload<_, u64, BasicNode>>| {
            matches!(entry.payload, EntryPayload::Membership(_))
                && Some(entry.log_id) <= kept.snapshot.last_log_id
        };
        if let Some(first) = entries.iter().position(is_covered).filter(|_| shown.purged.is_some())
            && let Some(Entry { log_id, payload: EntryPayload::Membership(listed) }) =
                entries.drain(..=first).next_back()
        {
            (prev, members) = (entry_id(log_id), members::configuration(&listed));
        }
        let entry = |entry: Entry<LeaderId, EntryPayload<_, u64, BasicNode>>| raft_core::Entry {
            term: term(*entry.log_id.committed_leader_id()),
            payload: match entry.payload {
                EntryPayload::Blank => Payload::Noop,
                EntryPayload::Normal(command) => Payload::Command(message::encode(&command)),
                EntryPayload::Membership(listed) => {
                    let after = members::configuration(&listed);
                    wavetank_process::members::payload(&mem::replace(&mut members, after.clone()), &after)
                }
            },
        };
        LogSlice::new(prev, entries.into_iter().map(entry).collect()).ok()
    }

    fn configuration(&self) -> Option<Configuration> {
        let (_, kept) = self.shown()?;
        let mut machine = kept.machine.clone();
        let applied = self.runtime.borrow_mut().wait_for(async { machine.applied_state().await });
        applied?.ok().map(|(_, members)| self.members(&members))
    }

    fn progress(&self) -> Vec<FollowerProgress> {
        let Phase::Running(Running { metrics, .. }) = &self.phase else { return Vec::new() };
        let metrics = metrics.borrow_watched();
        let report = |(to, matched): (&u64, &Option<LogId<LeaderId>>)| {
            Some(FollowerProgress { to: NodeId::new(*to)?, matched: index(*matched), next: None })
        };
        metrics.replication.iter().flatten().filter_map(report).collect()
    }

    fn discards(&self, bytes: &[u8]) -> bool {
        let message = message::decode::<Message<A::Types>>(bytes);
        matches!(message, Ok(Message { call, body: Body::Reply(_) }) if !self.network.is_awaited(call))
    }

    fn snapshot(&self) -> Option<SnapshotMeta> {
        let (_, kept) = self.shown()?;
        let last = entry_id(kept.snapshot.last_log_id?);
        let configuration = self.members(&kept.snapshot.last_membership);
        Some(SnapshotMeta { last, configuration, handle: SnapshotHandle(last.index.0) })
    }
}

impl<A: Application> Server for Openraft<A> {
    const NAME: &'static str = A::NAME;

    /// openraft counts by a configuration as soon as it is in the log.
    fn semantics() -> Semantics {
        Semantics { configuration: InForce::WhenAppended, ..Semantics::default() }
    }

    fn endures() -> BTreeSet<LastingFault> {
        A::endures()
    }

    fn declare(declaration: &mut Declaration) {
        A::declare(declaration);
    }

    fn boot(boot: Boot, tick: u64) -> Self {
        Self {
            runtime: RefCell::new(Runtime::seeded(0)),
            network: Network::new(boot.id, boot.incarnation),
            boot,
            tick,
            phase: Phase::Off,
        }
    }

    fn describe(bytes: &[u8]) -> Option<Description> {
        message::decode::<Message<A::Types>>(bytes).ok().map(|message| message.describe())
    }

    fn render(bytes: &[u8]) -> String {
        message::decode::<Message<A::Types>>(bytes).map_or_else(|reason| reason, |message| message.render())
    }

    fn render_command(command: &[u8]) -> String {
        let command = message::decode::<<A::Types as openraft::RaftTypeConfig>::D>(command);
        command.map_or_else(|reason| reason, |command| command.to_string())
    }
}
