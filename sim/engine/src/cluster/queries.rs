//! Read-only access to a cluster. Public methods name a server by its position, and internal code uses
//! `Cluster::server`.

use std::{collections::BTreeMap, ops::RangeInclusive};

use wavetank_process::{
    Observation, Process, RemovedServer, Role, Service,
    counter::Counter,
    disk::FileName,
    raft_core::{LogIndex, NodeId},
};

use super::{
    Cluster, ClusterOptions, Demands, Journal, Packet, Scheduler, Shared, SimulatedServer, Status, Tally,
    action::{Demand, DiskRequestId},
    event::{Event, Fingerprint},
    panics, position,
};
use crate::{
    checking::{
        checker::Checker,
        checks::{About, CheckCounters, FailureCause, ObservedServer, Violation},
    },
    environment::{
        client::Recorder,
        disk::{DiskCounters, DiskFault, DiskOptions},
        network::{InFlight, Network, NetworkCounters},
        time::{Span, Time},
    },
};

impl Cluster {
    /// Returns the IDs of all servers.
    pub fn ids(&self) -> impl DoubleEndedIterator<Item = NodeId> + use<> {
        (1..=self.simulated.len() as u64).filter_map(NodeId::new)
    }

    pub fn server(&self, id: NodeId) -> &SimulatedServer {
        &self.simulated[id]
    }

    pub fn journal(&self) -> &Journal {
        &self.world.journal
    }

    pub fn scheduler(&self) -> &Scheduler {
        &self.world.scheduler
    }

    /// The messages that the last event has sent, and that are in flight.
    pub fn just_sent(&self) -> impl Iterator<Item = &InFlight<Packet>> {
        self.network().sent_in(self.events())
    }

    pub fn checker(&self) -> &Checker {
        &self.world.checker
    }

    /// Returns what the implementation has declared, if it is a service.
    pub fn service(&self) -> Option<&'static Service> {
        self.world.view.service()
    }

    /// See [`Service::spell`].
    pub fn spell(&self, message: &str) -> String {
        self.service().map_or_else(|| message.to_owned(), |service| service.spell(message))
    }

    /// Describes the state of the servers, for a violation of this check.
    pub(super) fn describe(&self, check: &str, cause: &FailureCause, about: &About) -> Vec<String> {
        self.world.view.describe(check, cause, about, &self.world)
    }

    /// Returns the options that the cluster was created with.
    pub fn options(&self) -> &ClusterOptions {
        &self.world.options
    }

    /// Returns the current virtual time.
    pub fn now(&self) -> Time {
        self.world.now()
    }

    /// Returns the number of events so far. This includes message deliveries, disk completions,
    /// timers, client requests and responses, and faults.
    pub fn events(&self) -> u64 {
        self.world.journal.events()
    }

    /// Returns the fingerprint of the run so far.
    pub fn fingerprint(&self) -> Fingerprint {
        self.world.journal.fingerprint()
    }

    /// Returns the first violation, if any. A violation ends the run.
    pub fn violation(&self) -> Option<&Violation> {
        self.world.checker.violation()
    }

    /// Returns the servers as seen by the checks.
    pub fn servers(&self) -> &[ObservedServer] {
        &self.world.observed
    }

    /// Whether a leader that was removed may continue to lead until its operator restarts it.
    pub fn removed_leader_stays(&self) -> bool {
        self.world.options.raft.tuning.removed_leader_stays
            || self.simulated.iter().any(|server| server.software.declared().semantics.removed_leader_stays)
    }

    /// Whether an operator switches off each server as soon as it is removed, because nothing else
    /// protects the other servers from it.
    pub fn switches_off_removed(&self) -> bool {
        let is_off = |server: &Shared<SimulatedServer>| {
            server.software.declared().semantics.removed_server == RemovedServer::SwitchedOff
        };
        self.simulated.iter().any(is_off)
    }

    /// See [`Setup::recovery_factor`](wavetank_process::Setup::recovery_factor).
    pub fn recovery_factor(&self) -> u64 {
        const MAX_FACTOR: u64 = 1_000;
        let declared =
            self.simulated.iter().filter_map(|server| server.software.declared().setup.recovery_factor);
        declared.max().unwrap_or(1).clamp(1, MAX_FACTOR)
    }

    /// Whether all servers [take every request](wavetank_process::Declaration::takes_requests).
    pub fn takes_requests(&self) -> bool {
        self.simulated.iter().all(|server| server.software.declared().takes_requests)
    }

    /// Whether all servers run threads that can be preempted.
    pub fn is_preemptible(&self) -> bool {
        self.simulated.iter().all(|server| server.software.declared().is_preemptible)
    }

    /// Whether servers take snapshots in this run. Otherwise an implementation may have none.
    pub fn takes_snapshots(&self) -> bool {
        let options = &self.options().raft.snapshots;
        options.snapshot_every_entries.is_some() || options.snapshot_every_bytes.is_some()
    }

    /// Returns the implementation version of a server, and the range of versions that it can switch
    /// to next.
    pub fn versions(&self, position: usize) -> (u64, RangeInclusive<u64>) {
        self.simulated.at(position).software.versions()
    }

    /// Returns the status of a server.
    pub fn status(&self, position: usize) -> &Status {
        self.simulated.at(position).status()
    }

    /// Returns the trace so far, or an empty slice if no trace is kept.
    pub fn trace(&self) -> &[Event] {
        self.world.journal.trace()
    }

    /// Returns the recorder that tracks client operations.
    pub fn recorder(&self) -> &dyn Recorder {
        &*self.world.recorder
    }

    /// Returns the counters for the run.
    pub fn tally(&self) -> Tally {
        Tally { warnings: self.world.checker.checks().warnings().clone(), ..self.world.statistics.tally }
    }

    /// Returns the number of elections so far. Unlike [`tally`](Self::tally), this is cheap enough for every event.
    #[inline]
    pub fn elections(&self) -> u64 {
        self.world.statistics.tally.elections
    }

    /// Returns the number of times each coverage point was reached, keyed by name.
    pub fn branches(&self) -> &BTreeMap<&'static str, u64> {
        self.world.statistics.branches()
    }

    pub fn counters(&self) -> &BTreeMap<Counter, u64> {
        self.world.statistics.counters()
    }

    /// How often each kind of input has arrived in each state.
    pub fn inputs(&self) -> impl Iterator<Item = (Counter, u64)> {
        self.world.statistics.inputs()
    }

    /// Each [rare moment](wavetank_process::Adapter::MOMENTS) of the implementations, and whether a process
    /// has come to it.
    pub fn moments(&self) -> impl Iterator<Item = (&'static str, bool)> + '_ {
        let moments = self.simulated.iter().flat_map(|server| server.software.declared().moments);
        moments.map(|moment| (*moment, self.branches().contains_key(moment)))
    }

    /// Returns the simulated network.
    pub fn network(&self) -> &Network<Packet> {
        &self.world.network
    }

    /// How many messages were lost because their link was cut.
    pub fn cut_messages(&self) -> u64 {
        let counters = self.network().counters();
        counters.cut_at_send + counters.cut_in_flight
    }

    /// Returns the network counters, excluding messages whose receiver was down. Those messages
    /// would have been lost even without a network fault.
    pub fn noticed(&self) -> NetworkCounters {
        self.world.statistics.without_unnoticed(self.network().counters())
    }

    /// Returns how often each check ran and how often it was exercised.
    pub fn check_counters(&self) -> BTreeMap<String, CheckCounters> {
        self.world.view.check_counters(&self.world)
    }

    /// Returns how often each [rule](crate::invariants) was broken by an implementation that is
    /// allowed to break it.
    pub fn allowed(&self) -> &BTreeMap<String, u64> {
        self.world.checker.checks().allowed()
    }

    /// Returns the request counters for a server's disk.
    pub fn disk_counters(&self, position: usize) -> DiskCounters {
        self.simulated.at(position).disk.counters()
    }

    /// Returns the number of requests that all disks have got.
    pub fn disk_requests(&self) -> u64 {
        self.simulated.iter().map(|server| server.disk.counters().requests).sum()
    }

    /// Returns the files whose first sectors may only partially survive a power loss, because the
    /// server wrote those sectors together and has not synced them.
    pub fn files_with_unsynced_start(&self, position: usize) -> impl Iterator<Item = &FileName> {
        self.simulated.at(position).disk.files_with_unsynced_start()
    }

    /// Returns the number of bytes that a server has written but not synced.
    pub fn unsynced_bytes(&self, position: usize) -> u64 {
        self.simulated.at(position).disk.unsynced_bytes()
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
    pub fn places(&self) -> &[String] {
        self.world.preemption.places()
    }

    /// Returns the current options of a server's disk.
    pub fn disk_options(&self, position: usize) -> &DiskOptions {
        self.simulated.at(position).disk.options()
    }

    /// Returns the drift of a server's clock in parts per million.
    pub fn drift_ppm(&self, position: usize) -> i64 {
        self.simulated.at(position).clock.drift_ppm()
    }

    /// Returns all messages that were ever in flight, in the order they were sent, provided that
    /// messages are [kept](super::Keep::messages).
    pub fn messages(&self) -> &[InFlight<Packet>] {
        self.world.journal.messages().unwrap_or_default()
    }

    /// Returns the local time remaining until a running server's next timer fires.
    pub fn until_timer(&self, position: usize) -> Option<Span> {
        self.simulated.at(position).until_timer(self.world.now())
    }

    /// Returns the number of clocks that currently differ from virtual time by at least one tick.
    pub fn clocks_apart(&self) -> u64 {
        let tick = self.options().tick;
        self.simulated.iter().filter(|server| server.clock.is_off(self.now(), tick)).count() as u64
    }

    /// Returns the position of the leader with the highest term. Another server may still act as
    /// leader of an earlier term if it has not noticed that it was deposed.
    pub fn leader(&self) -> Option<usize> {
        self.world.view.leader(&self.world).map(position)
    }

    /// The server at the position that [`Self::leader`] returns.
    pub fn leading_server(&self) -> Option<&ObservedServer> {
        self.leader().map(|position| &self.servers()[position])
    }

    /// What the servers of a run that does not end send each other, as the end of a sentence.
    pub fn endless_exchange(&self) -> String {
        self.world.statistics.endless_exchange()
    }

    /// Returns the pending requests to a server's disk, in order.
    pub fn open_requests(&self, server: NodeId) -> Vec<DiskRequestId> {
        self.simulated[server].open_requests().collect()
    }

    /// Returns the state of a server, if it is running.
    pub fn shown(&self, server: NodeId) -> Option<Observation> {
        self.servers()[position(server)].observation
    }

    /// The last index that a running server has removed from its log. `None` if it shows no log, and has written none
    /// that can be read.
    pub fn compacted_to(&self, server: NodeId) -> Option<LogIndex> {
        let last = self.shown(server)?.last.index;
        // Other runs do not read the log here, so a panic must not end this one.
        let read = |process: &dyn Process| panics::catch(|| process.log_behind(last)).ok()?;
        let in_memory = self.server(server).inspect(read).map(|(base, _)| base);
        let written = || self.world.observed[server].written().map(|written| written.base);
        Some(in_memory.or_else(written)?.index)
    }

    /// Returns `true` if a server considers itself the leader.
    pub fn believes_to_lead(&self, server: NodeId) -> bool {
        self.shown(server).is_some_and(|shown| shown.role == Role::Leader)
    }

    /// The shortest election timeout.
    pub fn election_timeout(&self) -> Span {
        self.options().tick * self.options().raft.election_timeout_ticks
    }

    /// Whether a server exists, and is up.
    pub fn is_up(&self, server: NodeId) -> bool {
        self.simulated.of(server).is_some_and(|server| server.is_up())
    }

    /// See `SimulatedServer::pending_file_operation`.
    pub fn pending_file_operation(&self, server: NodeId) -> Option<usize> {
        self.simulated.of(server)?.pending_file_operation(self.now())
    }

    /// Describes why the cluster does not meet a requirement yet, or returns `None` if it does.
    pub fn missing(&self, demand: Demand) -> Option<String> {
        self.world.view.missing(demand, self)
    }

    /// Whether the cluster meets a demand.
    pub fn meets(&self, demand: Demand) -> bool {
        self.world.view.meets(demand, self)
    }

    /// Returns `true` if the leader may be waiting for a command and all members have its entire
    /// log.
    pub fn lacks_command(&self) -> bool {
        Demands::of(self).lacks_command()
    }
}
