//! The core of the simulator: the servers with their disks and clocks, the network that connects
//! them, and the event loop that drives them.
//!
//! The simulation runs on a single thread, one event at a time, in virtual time. Every random
//! value, such as the latency of a message, is one of the run's [choices](crate::choices). After
//! each event, the [checks](crate::checking::checks) inspect the state that it changed.
//!
//! | type | purpose |
//! |---|---|
//! | `Cluster` | owns the servers, the clients and the `World`, and picks the next event |
//! | `SimulatedServer` | a single server with its process, disk and clock |
//! | `World` | the state shared by all servers: time, network, checks and trace |
//! | `View` | what the engine can see of the servers: the state of a Raft, or the status of a black box |
//!
//! `SimulatedServer::handle` processes an input. It has access to the `World`, but never modifies
//! another server.
//!
//! The simulator does not inject faults itself. They come from the [fault
//! injector](crate::fault_injector) or from a scenario, and always go through [`Cluster::apply`].
//!
//! See `ARCHITECTURE.md` for an end-to-end walkthrough of a single write.

pub mod implementation;
pub mod action;
#[doc(hidden)] // Internal.
pub mod backdrop;
pub mod event;
#[doc(hidden)] // Internal.
pub mod live;
#[doc(hidden)] // Internal.
pub mod dump;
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
mod state_lines;
mod campaigns;
mod timeline;
mod service_state;
mod world;
mod refusals;
mod server;
mod view;
mod membership;
mod messages;
mod clients;
mod demand;
mod stuck;
mod raft_view;
mod black_box;
mod apply;
mod recording;
mod copy;
mod state;
mod manual;
mod steering;

use std::{collections::BTreeMap, ops::RangeInclusive, rc::Rc, sync::Arc};

use serde::Serialize;
use wavetank_process::{Input, Links, RemovedServer, disk::FileName, raft_core::NodeId};

use crate::{
    checking::{
        checks::{Check, CheckCounters, CheckSet, ObservedServer, Violation},
        rules::Warnings,
    },
    environment::{
        choices::Choices,
        client::{KvWorkload, Recorder, recorder},
        disk::{DiskCounters, DiskFault, DiskOptions},
        network::{InFlight, Network, NetworkCounters},
        shared::Shared,
        time::{Span, Time},
    },
};

use action::{Action, Applied, DiskRequestId, Effect};
use black_box::BlackBoxView;
pub use copy::Uncopied;
pub use entry::{Entry, FIRST_ADDED, MAX_EVENT};
use event::{Event, Fingerprint, What};
use implementation::Implementation;
pub use options::ClusterOptions;
pub use packet::{Packet, Parcel};
use per_server::PerServer;
#[doc(hidden)] // Internal.
pub use per_server::position;
use queue::Scheduled;
use raft_view::RaftView;
pub use server::Status;
pub use server::Unrecognised;
use server::{Activity, SimulatedServer};
pub(crate) use state::State;
pub(crate) use steering::Among;
pub use subject::Subject;
#[doc(hidden)] // Internal.
pub use timeline::Moment;
use view::View;
use world::World;

#[doc(hidden)]
pub use crate::compat::cluster::*;
#[doc(no_inline)]
pub use crate::limits::{cutoff, debugger};

/// A simulated cluster.
pub struct Cluster {
    simulated: PerServer<Shared<SimulatedServer>>,
    clients: Vec<clients::Port>,
    /// What was done to the cluster, if its view keeps a timeline.
    timeline: Vec<Moment>,
    view: Rc<dyn View>,
    world: World,
}

/// The main loop.
impl Cluster {
    /// Runs the next event. Returns `false` if there are no more events or a violation has ended
    /// the run.
    pub fn step(&mut self) -> bool {
        self.dump_if_due();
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

    /// Runs the events that are due by `until`, stopping early if `goal` is reached. Returns `true`
    /// if `goal` was reached.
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

    /// Returns `true` if so many events have occurred at a single instant that the cluster appears
    /// to be in an infinite loop, for example because every write triggers another write. No
    /// further events are run in that case.
    pub(crate) fn is_spinning(&self) -> bool {
        self.world.is_spinning
    }

    /// Runs all events that are due by `until`, then advances virtual time to `until`.
    pub fn run_to(&mut self, until: Time) {
        self.run_until(until, |_| false);
        if self.world.violation.is_none() && !self.is_spinning() {
            self.world.move_to(until);
        }
    }

    /// Returns the time at which the next event is due.
    pub fn next_event(&self) -> Option<Time> {
        self.world.queue.next_time()
    }
}

/// Selects the data that is kept from a run in addition to its result.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq)]
pub struct Keep {
    /// Keep a trace of all events.
    pub trace: bool,
    /// Record the actions applied to the cluster, so that the run can be replayed.
    pub recording: bool,
    /// Keep every message between servers, so that old messages can be
    /// [redelivered](Action::Redeliver).
    pub messages: bool,
}

/// General counters for a run. Faults and checks are counted separately.
#[derive(Clone, Copy, Debug, Default, PartialEq, Eq, Serialize)]
pub struct Tally {
    /// The number of elections won.
    pub elections: u64,
    /// The number of membership changes that took effect on any server. Leaving a joint
    /// configuration is not counted.
    pub changes: u64,
    /// The number of crashes that lost data written by a process.
    pub lossy_crashes: u64,
    /// The number of servers that refused to serve after an operator error.
    pub noticed_mistakes: u64,
    /// The number of messages that a process rejected as impossible.
    pub refused_messages: u64,
    /// The number of messages that the sender's implementation could not describe. The checks
    /// cannot determine what these messages promise.
    pub undescribed_messages: u64,
    /// Broken rules that depend on a declaration that the implementation did not make. Some only
    /// apply to implementations with a particular feature, so `trial` determines which are reported
    /// as warnings.
    #[serde(skip)]
    pub warnings: Warnings,
    /// Whether the run is inconclusive because the linearizability checker has used up its budget.
    #[doc(hidden)] // Internal.
    #[serde(skip)]
    pub is_over_budget: bool,
    /// Whether the digest of a running server's state machine has changed.
    #[doc(hidden)] // Internal.
    #[serde(skip)]
    pub has_state_changed: bool,
    /// Whether clients have had a successful operation. Only the report of a run has this.
    #[doc(hidden)] // Internal.
    #[serde(skip)]
    pub has_served: bool,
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
    /// Like [`of`](Cluster::of), but starts with empty disks and uses key-value store clients.
    ///
    /// # Panics
    /// Panics if there are no implementations or no voters.
    pub fn new(
        options: ClusterOptions,
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        choices: Choices,
        keep: Keep,
    ) -> Self {
        Self::of(recorder(KvWorkload::default()), options, &[], programs, checks, choices, keep)
    }

    /// Creates a cluster and starts its servers. Multiple implementations are assigned round-robin:
    /// n1 runs the first, n2 runs the second, and so on. `recorder` generates the client requests,
    /// which the state machine of every implementation must support.
    ///
    /// `files` contains the initial files on each server's disk, keyed by name. These files are
    /// durable.
    ///
    /// # Panics
    /// Panics if there are no implementations or no voters.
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
        assert!(files.len() <= simulated.len(), "files were given for more servers than the cluster has");
        for (server, files) in simulated.iter_mut().zip(files) {
            server.install(world, files);
        }
        let servers = cluster.ids().map(Action::Start);
        let clients = cluster.options().clients.iter().cloned().map(Action::AddClient);
        for action in servers.chain(clients).collect::<Vec<_>>() {
            // This fails for the spare of a service, and after a process has panicked at its start.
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
        assert!(
            !programs.is_empty() && 0 < options.voters,
            "a cluster needs at least one implementation and one voter"
        );
        let options = match programs.iter().find_map(|program| program.declared().setup.election_ticks) {
            Some(ticks) => options.with_election_ticks(ticks),
            None => options,
        };
        let declaration = programs[0].declaration();
        let (view, options, checks): (Rc<dyn View>, _, _) = match declaration.service {
            Some(service) => {
                let view = BlackBoxView::new(service, &checks);
                (Rc::new(view), black_box::adapted(options, service), Vec::new())
            }
            None => (Rc::new(RaftView), options, checks),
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
        let mut world =
            World::new(options, observed, founding, recorder, (declaration, checks), choices, keep);
        let election_timeout = world.options.tick * world.options.raft.election_timeout_ticks;
        world.note(None, || {
            let vocabulary = programs[0].declaration().vocabulary.clone();
            let backdrop = backdrop::Backdrop {
                servers: simulated.len() as u64,
                election_timeout,
                vocabulary,
                ..Default::default()
            };
            What::Opened { backdrop: Arc::new(backdrop) }
        });
        if simulated.iter().any(|server| server.declared.semantics.links == Links::Ordered) {
            world.network.keep_order();
        } else if world.options.is_without(crate::environment::network::REORDER) {
            world.network.forbid_reordering();
        }
        for server in simulated.iter_mut() {
            server.show(Activity::Created, &mut world);
            if server.declared.setup.founding_entry
                && world.founding.contains(server.id())
                && let Some(files) = server.program.files(&implementation::with_founding_entry())
            {
                server.install(&mut world, &files);
            }
        }
        Self { simulated, clients: Vec::new(), timeline: Vec::new(), view, world }
    }

    /// Returns the options that the cluster was created with.
    pub fn options(&self) -> &ClusterOptions {
        &self.world.options
    }

    /// Returns the current virtual time.
    pub fn now(&self) -> Time {
        self.world.now
    }

    /// Returns the number of events so far. This includes message deliveries, disk completions,
    /// timers, client requests and responses, and faults.
    pub fn events(&self) -> u64 {
        self.world.events
    }

    /// The number of the last event, as traces show it.
    pub(crate) fn shown_events(&self) -> u64 {
        self.world.shown_events
    }

    /// Returns the fingerprint of the run so far.
    pub fn fingerprint(&self) -> Fingerprint {
        self.world.fingerprint
    }

    /// Returns the first violation, if any. A violation ends the run.
    pub fn violation(&self) -> Option<&Violation> {
        self.world.violation.as_ref()
    }

    /// Returns the servers as seen by the checks.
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

    /// See [`Setup::recovery_factor`](wavetank_process::Setup::recovery_factor).
    pub(crate) fn recovery_factor(&self) -> u64 {
        const MAX_FACTOR: u64 = 1_000;
        let declared = self.simulated.iter().filter_map(|server| server.declared.setup.recovery_factor);
        declared.max().unwrap_or(1).clamp(1, MAX_FACTOR)
    }

    /// Whether all servers [take every request](Implementation::takes_requests).
    pub(crate) fn takes_requests(&self) -> bool {
        self.simulated.iter().all(|server| server.program.takes_requests())
    }

    /// Whether all servers run threads that can be preempted.
    pub(crate) fn is_preemptible(&self) -> bool {
        self.simulated.iter().all(|server| server.declared.is_preemptible)
    }

    /// Whether servers take snapshots in this run. Otherwise an implementation may have none.
    pub(crate) fn takes_snapshots(&self) -> bool {
        let options = &self.options().raft.snapshots;
        options.snapshot_every_entries.is_some() || options.snapshot_every_bytes.is_some()
    }

    /// Returns the implementation version of a server, and the range of versions that it can switch
    /// to next.
    pub fn versions(&self, position: usize) -> (u64, RangeInclusive<u64>) {
        (self.simulated.at(position).version(), self.simulated.at(position).next_versions())
    }

    /// Returns the status of a server.
    pub fn status(&self, position: usize) -> &Status {
        self.simulated.at(position).status()
    }

    /// Returns the trace so far, or an empty slice if no trace is kept.
    pub fn trace(&self) -> &[Event] {
        self.world.trace.as_deref().unwrap_or_default()
    }

    /// Moves the trace out of the cluster.
    pub(crate) fn take_trace(&mut self) -> Vec<Event> {
        self.inspect_at_end();
        let mut trace = self.world.trace.as_mut().map(std::mem::take).unwrap_or_default();
        if let Some(Event { what: What::Opened { backdrop }, .. }) = trace.first_mut() {
            // With manual scheduling, something may fail to happen only because no step has allowed it.
            Arc::make_mut(backdrop).end = self.view.end(self).filter(|_| !self.world.is_manual);
        }
        trace
    }

    /// Returns the recorder that tracks client operations.
    pub fn recorder(&self) -> &dyn Recorder {
        &*self.world.recorder
    }

    /// Returns the counters for the run.
    pub fn tally(&self) -> Tally {
        Tally { warnings: self.world.checks.warnings(), ..self.world.tally }
    }

    /// Returns the number of times each coverage point was reached, keyed by name.
    pub fn branches(&self) -> &BTreeMap<&'static str, u64> {
        &self.world.branches
    }

    /// Each [rare moment](wavetank_process::Adapter::MOMENTS) of the implementations, and whether a process
    /// has come to it.
    pub(crate) fn moments(&self) -> impl Iterator<Item = (&'static str, bool)> + '_ {
        let moments = self.simulated.iter().flat_map(|server| server.declared.moments);
        moments.map(|moment| (*moment, self.world.branches.contains_key(moment)))
    }

    /// Returns the simulated network.
    pub fn network(&self) -> &Network<Packet> {
        &self.world.network
    }

    /// Returns the network counters, excluding messages whose receiver was down. Those messages
    /// would have been lost even without a network fault.
    pub fn noticed(&self) -> NetworkCounters {
        self.world.network.counters().since(self.world.unnoticed)
    }

    /// Returns how often each check ran and how often it was exercised.
    pub fn check_counters(&self) -> BTreeMap<String, CheckCounters> {
        self.view.check_counters(&self.world)
    }

    /// Returns how often each [rule](crate::invariants) was broken by an implementation that is
    /// allowed to break it.
    pub fn allowed(&self) -> &BTreeMap<String, u64> {
        self.world.checks.allowed()
    }

    /// Returns the request counters for a server's disk.
    pub fn disk_counters(&self, position: usize) -> DiskCounters {
        self.simulated.at(position).disk.counters()
    }

    /// Returns the files whose first sectors may only partially survive a power loss, because the
    /// server wrote those sectors together and has not synced them.
    pub fn files_with_unsynced_start(&self, position: usize) -> impl Iterator<Item = &FileName> {
        self.simulated.at(position).disk.files_with_unsynced_start()
    }

    /// The lengths of the files on a server's disk, in the order of their names.
    pub(crate) fn file_lengths(&self, position: usize) -> impl Iterator<Item = u64> {
        self.simulated.at(position).disk.file_lengths()
    }

    /// Returns the number of bytes that a server has written but not synced.
    pub fn unsynced_bytes(&self, position: usize) -> u64 {
        self.simulated.at(position).disk.unsynced_bytes()
    }

    /// Whether all disk errors are reported to a server's implementation, and not only failed
    /// syncs.
    pub(crate) fn handles_disk_errors(&self, position: usize) -> bool {
        self.simulated.at(position).program.handles_disk_errors()
    }

    /// Returns `true` if this fault was injected into a server's disk but has not taken effect yet.
    pub fn disk_fault_waits(&self, position: usize, fault: DiskFault) -> bool {
        self.simulated.at(position).disk.waits(fault)
    }

    /// Returns `true` if a server's state machine has a busy period pending.
    pub fn will_be_busy(&self, position: usize) -> bool {
        self.simulated.at(position).will_be_busy()
    }

    /// The places at which threads can be held, as far as any server has come to them, in that order.
    pub(crate) fn places(&self) -> &[String] {
        &self.world.places
    }

    /// Tells the processes that no more threads will be held.
    pub(crate) fn stop_preempting(&mut self) {
        self.world.is_preemption_over = true;
    }

    /// Returns the locations at which a server's threads are suspended, oldest first. Returns
    /// `None` unless preemption was requested and the server has not been resumed since.
    #[doc(hidden)] // Internal.
    pub fn held_threads(&self, server: NodeId) -> Option<&[String]> {
        self.simulated[server].preemptions.held_threads.as_deref()
    }

    /// Whether a thread of a server was ever held at this place.
    pub(crate) fn was_preempted(&self, server: NodeId, place: &str) -> bool {
        self.simulated[server].preemptions.struck.contains(place)
    }

    /// Returns the current options of a server's disk.
    pub fn disk_options(&self, position: usize) -> &DiskOptions {
        self.simulated.at(position).disk.options()
    }

    /// Whether a disk error has still to be reported to the server's process, although the fault is
    /// over.
    pub(crate) fn owes_disk_error(&self, position: usize) -> bool {
        self.simulated.at(position).owes_disk_error()
    }

    /// Returns the drift of a server's clock in parts per million.
    pub fn drift_ppm(&self, position: usize) -> i64 {
        self.simulated.at(position).clock.drift_ppm()
    }

    /// Returns all messages that were ever in flight, in the order they were sent, provided that
    /// messages are [kept](Keep::messages).
    pub fn messages(&self) -> &[InFlight<Packet>] {
        self.world.messages.as_deref().unwrap_or_default()
    }

    /// Returns the local time remaining until a running server's next timer fires.
    pub fn until_timer(&self, position: usize) -> Option<Span> {
        self.simulated.at(position).until_timer(self.world.now)
    }

    /// Returns the number of clocks that currently differ from virtual time by at least one tick.
    pub fn clocks_apart(&self) -> u64 {
        self.simulated.iter().filter(|server| server.clock_is_off(self.world.now)).count() as u64
    }

    /// Returns the position of the leader with the highest term. Another server may still act as
    /// leader of an earlier term if it has not noticed that it was deposed.
    pub fn leader(&self) -> Option<usize> {
        self.view.leader(&self.world).map(position)
    }

    /// The server at the position that [`Self::leader`] returns.
    pub(crate) fn leading_server(&self) -> Option<&ObservedServer> {
        self.leader().map(|position| &self.servers()[position])
    }

    /// What the servers of a run that does not end send each other, as the end of a sentence.
    pub(crate) fn endless_exchange(&self) -> String {
        self.world.arrivals.exchange().map(|exchange| format!(": {exchange}")).unwrap_or_default()
    }

    /// Adds a scenario [step](What::Step) or [remark](What::Remark) to the trace as a heading.
    pub fn heading(&mut self, heading: What) {
        self.world.note(None, || heading);
    }
}

/// Inputs that do not come from the network.
impl Cluster {
    /// Returns the pending requests to a server's disk, in order.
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

    /// Returns the IDs of all servers.
    #[doc(hidden)] // Internal.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + use<> {
        (1..=self.simulated.len() as u64).filter_map(NodeId::new)
    }
}
