//! The core of the simulator: servers with their disks and clocks, the network between them,
//! and the one loop that moves them.
//!
//! Everything happens on one thread, one event at a time, in virtual time. Everything random, such
//! as the latency of a message, is one of the run's [choices](crate::choices). After every event,
//! the [checks] look at what this event changed.
//!
//! | type | what it is |
//! |---|---|
//! | `Cluster` | the servers, the clients and the `World`. It decides which event comes next |
//! | `SimulatedServer` | one server: its process, disk and clock |
//! | `World` | what the servers share: time, network, checks, trace |
//!
//! `SimulatedServer::handle` handles an input. It has access to the `World`, and changes no other
//! server.
//!
//! The simulator injects no faults of its own. The [fault injector](crate::fault_injector) or a
//! scenario does, always through [`Cluster::apply`].
//!
//! `ARCHITECTURE.md` follows one write from end to end.

pub mod implementation;
pub mod action;
#[doc(hidden)]
pub mod backdrop;
pub mod event;
mod causes;
mod panics;
mod self_audit;
mod per_server;
mod queue;
mod options;
mod subject;
mod entry;
mod packet;
mod answers;
mod contents;
mod exchange;
mod standing;
mod world;
mod server;
mod membership;
mod messages;
mod clients;
mod demand;
mod apply;
mod recording;
mod copy;
mod state;
mod manual;
mod steering;

use std::{collections::BTreeMap, ops::RangeInclusive, sync::Arc};

use serde::Serialize;
use wavetank_process::{Input, Links, RemovedServer, disk::FileName, raft_core::NodeId};

use crate::{
    checking::{
        checks::{self, Check, CheckCounters, CheckSet, ObservedServer, Violation},
        rules::Warnings,
    },
    environment::{
        choices::Choices,
        client::{self, KvWorkload, Recorder, recorder},
        disk::{DiskCounters, DiskFault, DiskOptions},
        network::{InFlight, Network, NetworkCounters},
        shared::Shared,
        time::{Span, Time},
    },
};

use action::{Action, Applied, DiskRequestId, Effect};
pub use copy::Uncopied;
pub use entry::{Entry, FIRST_ADDED, MAX_EVENT};
use event::{Event, Fingerprint, What};
use implementation::Implementation;
pub use options::ClusterOptions;
pub use packet::{Packet, Parcel};
use per_server::PerServer;
#[doc(hidden)]
pub use per_server::position;
use queue::Scheduled;
use server::SimulatedServer;
pub use server::Status;
pub use server::Unrecognised;
pub(crate) use state::State;
pub(crate) use steering::Among;
pub use subject::Subject;
use world::World;

#[doc(hidden)]
pub use crate::compat::cluster::*;
#[doc(no_inline)]
pub use crate::limits::{cutoff, debugger};

/// A simulated cluster.
pub struct Cluster {
    simulated: PerServer<Shared<SimulatedServer>>,
    clients: Vec<clients::Port>,
    world: World,
}

/// The main loop.
impl Cluster {
    /// Runs the next event. Returns `false` if there is none, or if a violation has ended the run.
    pub fn step(&mut self) -> bool {
        if self.world.violation.is_some() {
            return false;
        }
        let Some((time, what)) = self.world.queue.pop(&mut self.world.choices) else { return false };
        self.record_choices();
        self.world.move_to(time);
        // A message that cannot arrive is lost. The answer of a disk whose server is down is
        // dropped.
        match what {
            Scheduled::Arrival(message) => _ = self.deliver(message),
            Scheduled::Answer { server, asked } => _ = self.answer(server, asked),
            Scheduled::Timer { server } => {
                if self.simulated[server].timer_fires(&mut self.world) {
                    self.wake(server);
                }
            }
            Scheduled::Client { client } => self.client_acts(client),
        }
        true
    }

    /// Runs the events that are due by `until`, and stops when `goal` is reached. Returns whether
    /// `goal` was reached.
    pub fn run_until(&mut self, until: Time, mut goal: impl FnMut(&Self) -> bool) -> bool {
        let mut events_at_once = 0;
        while !goal(self) {
            let before = self.now();
            if self.is_spinning() || self.next_event().is_none_or(|next| until < next) || !self.step() {
                return false;
            }
            events_at_once = if self.now() == before { events_at_once + 1 } else { 0 };
            self.world.is_spinning = self.world.most_events_at_once < events_at_once;
        }
        true
    }

    /// Whether so many events have come at one instant that they seem to have no end, as when a server writes
    /// again after each write. Then no more of them run.
    #[doc(hidden)]
    pub fn is_spinning(&self) -> bool {
        self.world.is_spinning
    }

    /// Runs all events that are due by `until`, and advances the time to that moment.
    pub fn run_to(&mut self, until: Time) {
        self.run_until(until, |_| false);
        if self.world.violation.is_none() && !self.is_spinning() {
            self.world.move_to(until);
        }
    }

    /// When the next event is due.
    pub fn next_event(&self) -> Option<Time> {
        self.world.queue.next_time()
    }
}

/// What is kept of a run besides its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keep {
    /// The trace: everything that happened.
    pub trace: bool,
    /// The actions on the cluster, from which the run can be played again.
    pub recording: bool,
    /// Every message between servers, so that an old one can [arrive again](Action::Redeliver).
    pub messages: bool,
}

/// Counters of a run, apart from those of faults and checks.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// Elections won.
    pub elections: u64,
    /// Changes of members that took effect on any server. The end of a joint configuration does not
    /// count.
    pub changes: u64,
    /// Crashes that lost bytes a process had written.
    pub lossy_crashes: u64,
    /// Servers that refused to serve after a mistake of their operator.
    pub noticed_mistakes: u64,
    /// Messages that a process refused as impossible.
    pub refused_messages: u64,
    /// Messages that the implementation of the sender could not describe. The checks do not know what
    /// such a message promises.
    pub undescribed_messages: u64,
    /// The broken rules that need a declaration which the implementation has not made. Some apply
    /// only to Rafts with a certain feature: `trial` finds out which are warnings.
    #[serde(skip)]
    pub warnings: Warnings,
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster")
            .field("now", &self.world.now)
            .field("events", &self.world.events)
            .field("fingerprint", &self.world.fingerprint)
            .field("violation", &self.world.violation)
            .finish_non_exhaustive()
    }
}

impl Cluster {
    /// Like [`of`](Cluster::of), with empty disks and with clients that use the key-value store.
    ///
    /// # Panics
    /// When there is no implementation, or no voter.
    pub fn new(
        options: ClusterOptions,
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        choices: Choices,
        keep: Keep,
    ) -> Self {
        Self::of(recorder(KvWorkload::default()), options, &[], programs, checks, choices, keep)
    }

    /// A cluster whose servers have just been started. If there are several implementations, n1
    /// runs the first one, n2 the second one, and so on, from the beginning again after the last one.
    /// `recorder` chooses the clients' requests. The state machine of every implementation must
    /// understand these requests.
    ///
    /// `files` has the files that are on each server's disk at the start, by name. They are durable.
    ///
    /// # Panics
    /// When there is no implementation, or no voter.
    pub fn of(
        recorder: Box<dyn Recorder>,
        options: ClusterOptions,
        files: &[BTreeMap<FileName, Vec<u8>>],
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        choices: Choices,
        keep: Keep,
    ) -> Self {
        let mut cluster = Self::switched_off(recorder, options, programs, checks, choices, keep);
        let Self { simulated, world, .. } = &mut cluster;
        assert!(files.len() <= simulated.len(), "there are files for more servers than the cluster has");
        for (server, files) in simulated.iter_mut().zip(files) {
            server.install(world, files);
        }
        let servers = cluster.servers().iter().map(|server| Action::Start(server.id));
        let clients = cluster.options().clients.iter().cloned().map(Action::AddClient);
        for action in servers.chain(clients).collect::<Vec<_>>() {
            // This fails only after a process has panicked at its start, which ends the run.
            _ = cluster.apply(action);
        }
        cluster
    }

    /// A cluster whose servers are off, without clients.
    fn switched_off(
        recorder: Box<dyn Recorder>,
        options: ClusterOptions,
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        mut choices: Choices,
        keep: Keep,
    ) -> Self {
        assert!(!programs.is_empty() && 0 < options.voters, "a cluster needs an implementation and a voter");
        let options = match programs.iter().find_map(|program| program.declared().setup.election_ticks) {
            Some(ticks) => options.with_election_ticks(ticks),
            None => options,
        };
        let founding = Arc::new(options.founding_members());
        let implementations = programs.iter().cycle();
        let ids = (1..=options.servers()).filter_map(NodeId::new);
        let simulated = ids.zip(implementations).enumerate().map(|(position, (id, implementation))| {
            let drift = options.drift_ppm.get(position).copied().unwrap_or(0);
            Shared::from(Box::new(SimulatedServer::new(id, Arc::clone(implementation), &options, drift)))
        });
        let mut simulated = simulated.collect::<PerServer<_>>();
        let observed = simulated.iter().map(|server| server.observed_server(&founding)).collect();
        if keep.recording {
            choices.note_choices();
        }
        let checks = CheckSet::new(checks);
        let mut world = World::new(options, observed, founding, recorder, checks, choices, keep);
        let election_timeout = world.options.tick * world.options.raft.election_timeout_ticks;
        world.note(None, || {
            let vocabulary = programs[0].declaration().vocabulary.clone();
            let backdrop = backdrop::Backdrop {
                servers: simulated.len() as u64,
                election_timeout,
                vocabulary,
                end: None,
            };
            What::Opened { backdrop: Arc::new(backdrop) }
        });
        if simulated.iter().any(|server| server.declared.semantics.links == Links::Ordered) {
            world.network.keep_order();
        }
        for server in simulated.iter_mut() {
            if server.declared.setup.founding_entry
                && world.founding.contains(server.id())
                && let Some(files) = server.program.files(&implementation::with_founding_entry())
            {
                server.install(&mut world, &files);
            }
        }
        Self { simulated, clients: Vec::new(), world }
    }

    /// The options that the cluster was set up with.
    pub fn options(&self) -> &ClusterOptions {
        &self.world.options
    }

    /// The current virtual time.
    pub fn now(&self) -> Time {
        self.world.now
    }

    /// The number of events so far: deliveries, answers of disks, timers, clients' requests and
    /// answers, and faults.
    pub fn events(&self) -> u64 {
        self.world.events
    }

    /// The number of the last event, as traces show it.
    pub(crate) fn shown_events(&self) -> u64 {
        self.world.shown_events
    }

    /// The fingerprint of everything that has happened so far.
    pub fn fingerprint(&self) -> Fingerprint {
        self.world.fingerprint
    }

    /// The first violation. Nothing happens after it.
    pub fn violation(&self) -> Option<&Violation> {
        self.world.violation.as_ref()
    }

    /// The servers, as the checks see them.
    pub fn servers(&self) -> &[ObservedServer] {
        &self.world.observed
    }

    /// Whether a leader that was removed may go on leading until its operator restarts it.
    pub(crate) fn removed_leader_stays(&self) -> bool {
        self.world.options.raft.tuning.removed_leader_stays
            || self.simulated.iter().any(|server| server.declared.semantics.removed_leader_stays)
    }

    /// Whether an operator switches off each server as soon as it is removed, because nothing else
    /// protects the other servers from it.
    pub(crate) fn switches_off_removed(&self) -> bool {
        let is_off = |server: &Shared<SimulatedServer>| {
            server.declared.semantics.removed_server == RemovedServer::SwitchedOff
        };
        self.simulated.iter().any(is_off)
    }

    /// Whether all servers [take every request](Implementation::takes_requests).
    pub(crate) fn takes_requests(&self) -> bool {
        self.simulated.iter().all(|server| server.program.takes_requests())
    }

    /// The version of a server's implementation, and the versions to which it may be changed next.
    pub fn versions(&self, position: usize) -> (u64, RangeInclusive<u64>) {
        (self.simulated.at(position).version(), self.simulated.at(position).next_versions())
    }

    /// Whether a server is up.
    pub fn status(&self, position: usize) -> &Status {
        self.simulated.at(position).status()
    }

    /// The trace so far; empty if it is not kept.
    pub fn trace(&self) -> &[Event] {
        self.world.trace.as_deref().unwrap_or_default()
    }

    /// Moves the trace out of the cluster.
    pub(crate) fn take_trace(&mut self) -> Vec<Event> {
        let mut trace = self.world.trace.as_mut().map(std::mem::take).unwrap_or_default();
        if let Some(Event { what: What::Opened { backdrop }, .. }) = trace.first_mut() {
            // With manual scheduling, something may fail to happen only because no step has allowed it.
            Arc::make_mut(backdrop).end = (!self.world.is_manual).then(|| self.end());
        }
        trace
    }

    /// The present moment, as the end of the run.
    fn end(&self) -> backdrop::End {
        let healthy = |server: &ObservedServer| {
            if self.is_faulty(server.id) || !self.simulated[server.id].is_unhindered() {
                return None;
            }
            Some(backdrop::HealthyServer {
                id: server.id,
                state: server.observation?,
                members: server.members().clone(),
                durable: server.durable().cloned(),
            })
        };
        let clients = self.clients.iter().map(|port| &port.client);
        let refused =
            clients.filter(|client| matches!(client.status(), Some(client::Status::Refused { .. })));
        backdrop::End {
            time: self.now(),
            next_event: self.next_event(),
            healthy: self.servers().iter().filter_map(healthy).collect(),
            refused: refused.map(client::Client::id).collect(),
        }
    }

    /// The recorder of the clients' operations.
    pub fn recorder(&self) -> &dyn Recorder {
        &*self.world.recorder
    }

    /// The counters of the run.
    pub fn tally(&self) -> Tally {
        Tally { warnings: self.world.checks.warnings(), ..self.world.tally }
    }

    /// How often the processes have reached each rare branch of their code, by the name of the
    /// branch.
    pub fn branches(&self) -> &BTreeMap<&'static str, u64> {
        &self.world.branches
    }

    /// Each [rare moment](wavetank_process::Adapter::MOMENTS) of the implementations, and whether a process
    /// has come to it.
    pub(crate) fn moments(&self) -> impl Iterator<Item = (&'static str, bool)> + '_ {
        let moments = self.simulated.iter().flat_map(|server| server.declared.moments);
        moments.map(|moment| (*moment, self.world.branches.contains_key(moment)))
    }

    /// The simulated network.
    pub fn network(&self) -> &Network<Packet> {
        &self.world.network
    }

    /// The network's counters, without messages whose receiver was down. Such messages would have
    /// been lost without any fault.
    pub fn noticed(&self) -> NetworkCounters {
        self.world.network.counters().since(self.world.unnoticed)
    }

    /// How often each check ran, and how often it could have failed.
    pub fn check_counters(&self) -> BTreeMap<String, CheckCounters> {
        self.world.checks.counters()
    }

    /// How often an implementation broke each [rule](crate::invariants) that it may break.
    pub fn allowed(&self) -> &BTreeMap<String, u64> {
        self.world.checks.allowed()
    }

    /// The counters of the requests to a server's disk.
    pub fn disk_counters(&self, position: usize) -> DiskCounters {
        self.simulated.at(position).disk.counters()
    }

    /// The files of which only a part of the first sectors may survive a loss of power: the server has
    /// written these sectors together, and not synced them.
    pub fn files_with_unsynced_start(&self, position: usize) -> impl Iterator<Item = &FileName> {
        self.simulated.at(position).disk.files_with_unsynced_start()
    }

    /// The lengths of the files on a server's disk, in the order of their names.
    pub(crate) fn file_lengths(&self, position: usize) -> impl Iterator<Item = u64> {
        self.simulated.at(position).disk.file_lengths()
    }

    /// How many bytes a server has written and not synced.
    pub fn unsynced_bytes(&self, position: usize) -> u64 {
        self.simulated.at(position).disk.unsynced_bytes()
    }

    /// Whether all disk errors are reported to a server's implementation, and not only failed
    /// syncs.
    pub(crate) fn handles_disk_errors(&self, position: usize) -> bool {
        self.simulated.at(position).program.handles_disk_errors()
    }

    /// Whether a fault was injected into a server's disk and has had no effect yet.
    pub fn disk_fault_waits(&self, position: usize, fault: DiskFault) -> bool {
        self.simulated.at(position).disk.waits(fault)
    }

    /// Whether a server's state machine was told to be busy and has not been busy yet.
    pub fn will_be_busy(&self, position: usize) -> bool {
        self.simulated.at(position).will_be_busy()
    }

    /// The places at which threads can be held, as far as any server has come to them, in that order.
    pub(crate) fn places(&self) -> &[String] {
        &self.world.places
    }

    /// The places at which threads of a server are held, the latest last. `None` unless it was told to hold
    /// one, and not yet to resume.
    #[doc(hidden)]
    pub fn held_threads(&self, server: NodeId) -> Option<&[String]> {
        self.simulated[server].preemptions.held_threads.as_deref()
    }

    /// Whether a thread of a server was ever held at this place.
    pub(crate) fn was_preempted(&self, server: NodeId, place: &str) -> bool {
        self.simulated[server].preemptions.struck.contains(place)
    }

    /// How a server's disk behaves at present.
    pub fn disk_options(&self, position: usize) -> &DiskOptions {
        self.simulated.at(position).disk.options()
    }

    /// Whether a disk error has still to be reported to the server's process, although the fault is
    /// over.
    pub(crate) fn owes_disk_error(&self, position: usize) -> bool {
        self.simulated.at(position).owes_disk_error()
    }

    /// How many parts per million a server's clock gains.
    pub fn drift_ppm(&self, position: usize) -> i64 {
        self.simulated.at(position).clock.drift_ppm()
    }

    /// Every message that was ever in flight, in the order of sending, if they are
    /// [kept](Keep::messages).
    pub fn messages(&self) -> &[InFlight<Packet>] {
        self.world.messages.as_deref().unwrap_or_default()
    }

    /// How far the clock of a running server is from its next timer.
    pub fn until_timer(&self, position: usize) -> Option<Span> {
        self.simulated.at(position).until_timer(self.world.now)
    }

    /// How many clocks now differ from the virtual time by a tick or more.
    pub fn clocks_apart(&self) -> u64 {
        self.simulated.iter().filter(|server| server.clock_is_off(self.world.now)).count() as u64
    }

    /// The leader of the latest term that has one. Another server may still lead an earlier term,
    /// if it does not know that it was deposed.
    pub fn leader(&self) -> Option<usize> {
        checks::leader(self.servers()).map(|leader| position(leader.id))
    }

    /// What the servers of a run that does not end send each other, as the end of a sentence.
    pub(crate) fn endless_exchange(&self) -> String {
        self.world.arrivals.exchange().map(|exchange| format!(": {exchange}")).unwrap_or_default()
    }

    /// Adds a heading to the trace: a [step](What::Step) or a [remark](What::Remark) of a scenario.
    pub fn heading(&mut self, heading: What) {
        self.world.note(None, || heading);
    }
}

/// Inputs that do not come from the network.
impl Cluster {
    /// The requests that a server's disk has not answered, in order.
    pub fn open_requests(&self, server: NodeId) -> Vec<DiskRequestId> {
        self.simulated[server].open_requests()
    }

    /// A disk has completed a request. After a crash, no process waits for the answer.
    fn answer(&mut self, server: NodeId, request: DiskRequestId) -> Applied {
        self.simulated[server].may_answer(request)?;
        self.record(|| Action::Answer { server, request });
        self.world.count_event();
        self.simulated[server].disk_answers(&mut self.world, request);
        Ok(Effect::Done)
    }

    /// Makes the disks of these servers answer all requests, including those that are made
    /// meanwhile.
    fn answer_all(&mut self, is_among: impl Fn(NodeId) -> bool) {
        for server in self.ids().filter(|server| is_among(*server)) {
            while self.world.violation.is_none()
                && let Some(request) = self.simulated[server].next_request()
                && self.answer(server, request).is_ok()
            {}
        }
    }

    /// Tells a process that its deadline has come.
    fn wake(&mut self, server: NodeId) {
        self.record(|| Action::Wake(server));
        self.world.count_event();
        self.simulated[server].handle(&mut self.world, Input::Timer);
    }

    /// The ids of all servers.
    #[doc(hidden)]
    pub fn ids(&self) -> impl Iterator<Item = NodeId> + use<> {
        (1..=self.simulated.len() as u64).filter_map(NodeId::new)
    }
}
