//! The view of a service, which shows its answers, its file operations and at most a status.

mod files;
mod recovery;
mod inspection;

use std::collections::BTreeMap;

use wavetank_process::{
    Control, Role, Service,
    raft_core::{LogIndex, NodeId},
    service::Function,
    service_branches,
};

use super::{
    Cluster, ClusterOptions, Moment,
    action::{Action, Demand, Impossible, possible},
    implementation::Capability,
    server::SimulatedServer,
    service_state::{Roster, Setup},
    view::View,
    world::World,
};
use crate::{
    checking::{
        checks::{self, Check, CheckCounters},
        names,
    },
    environment::{disk::FileDamage, order::inserted, time::Span},
    language::Step,
};

pub(super) struct BlackBoxView {
    service: &'static Service,
    /// The user's own checks. They read a Raft's state, so they cannot run, and are reported as idle.
    idle_checks: Vec<&'static str>,
}

/// Adapts the cluster options to a service's time scale and disks.
pub(super) fn adapted(mut options: ClusterOptions, service: &'static Service) -> ClusterOptions {
    /// With instant disks, no crash could come between two file operations.
    const USUAL_LATENCY: Span = Span::from_millis(1);

    options.tick = Span::from_nanos(service.election_timeout) / options.raft.election_timeout_ticks;
    let disk = &mut options.disk;
    if disk.latency_mean == Span::ZERO {
        (disk.latency_min, disk.latency_mean) = (USUAL_LATENCY, USUAL_LATENCY);
    }
    disk.strict = disk.strict.or(service.strict_disks.then(Default::default));
    // bbolt and etcd's log assume that sector writes are atomic.
    disk.tear = disk.strict.is_some();
    options
}

impl BlackBoxView {
    pub(super) fn new(service: &'static Service, checks: &[Box<dyn Check>]) -> Self {
        let built_in = checks::built_in();
        let is_own = |name: &&str| built_in.iter().all(|check| check.name() != *name);
        Self { service, idle_checks: checks.iter().map(|check| check.name()).filter(is_own).collect() }
    }
}

impl View for BlackBoxView {
    fn members(&self, world: &World) -> Vec<NodeId> {
        world.service_members()
    }

    fn leader(&self, world: &World) -> Option<NodeId> {
        let leads = |id: &NodeId| world.observed[*id].observation.is_some_and(|now| now.role == Role::Leader);
        world.service.statuses.elected.iter().copied().rfind(leads)
    }

    fn may_run(&self, server: NodeId, world: &World) -> bool {
        world.service.roster.may_run(server)
    }

    fn admit(&self, request: &Control, to: &SimulatedServer, world: &mut World) -> Result<(), &'static str> {
        let Control::Change(change) = request else { return Err("a service only takes membership changes") };
        if !to.declared.members_change {
            return Err("the service has no `AddMember` and `RemoveMember`");
        }
        if world.service.setup != Setup::Done {
            return Err("`Setup` has not succeeded yet");
        }
        if !world.service.roster.damaged.is_empty() {
            return Err("the members cannot change after a disk was damaged");
        }
        world.service.roster.request(&change.changes)
    }

    fn damage(
        &self,
        damage: &FileDamage,
        server: &mut SimulatedServer,
        world: &mut World,
    ) -> Result<(), Impossible> {
        possible(world.service.roster.may_damage(server.id()), Impossible::NoMinority)?;
        server.ensure_off(world)?;
        files::damage(damage, server, world)?;
        world.service.roster.damaged.insert(server.id());
        Ok(())
    }

    fn check_counters(&self, world: &World) -> BTreeMap<String, CheckCounters> {
        let states = (names::STATE_MACHINE_SAFETY, world.service.statuses.comparisons);
        let history = (names::HISTORY, world.service.history.verdicts);
        let idle = self.idle_checks.iter().map(|name| (*name, CheckCounters::default()));
        let all = idle
            .chain(self.service.has(Function::Status).then_some(states))
            .chain(self.service.has(Function::Check).then_some(history));
        inserted(all.map(|(name, counters)| (name.to_owned(), counters)))
    }

    fn moment(&self, action: &dyn Fn() -> Action, cluster: &Cluster) -> Option<Moment> {
        cluster.world.recording.as_ref()?;
        let action = action();
        let file_operation =
            action.servers().first().and_then(|server| cluster.pending_file_operation(*server));
        Some(Moment { time: cluster.now(), action, file_operation })
    }

    fn meets(&self, demand: Demand, cluster: &Cluster) -> bool {
        recovery::unsettled(cluster, demand).is_none()
    }

    fn missing(&self, demand: Demand, cluster: &Cluster) -> Option<String> {
        Some(recovery::unsettled(cluster, demand)?.words)
    }

    fn check_demand(&self, demand: Demand, cluster: &mut Cluster) {
        if demand == Demand::History && self.service.has(Function::Check) {
            return recovery::check_history(
                &*cluster.simulated.at(0).program,
                self.service,
                &mut cluster.world,
            );
        }
        recovery::check(cluster, demand, self.service.has(Function::Status));
    }
}

/// For the `black_box` modules of the later layers.
impl Cluster {
    /// Returns what the implementation has declared, if it is a service.
    #[doc(hidden)] // Internal.
    pub fn service(&self) -> Option<&'static Service> {
        self.world.declared_service
    }

    /// See [`Service::spell`].
    pub(crate) fn spell(&self, message: &str) -> String {
        self.service().map_or_else(|| message.to_owned(), |service| service.spell(message))
    }

    pub(crate) fn roster(&self) -> &Roster {
        &self.world.service.roster
    }

    /// Returns what was done to a service, if a recording is kept.
    #[doc(hidden)] // Internal.
    pub fn timeline(&self) -> &[Moment] {
        &self.timeline
    }

    /// Returns `true` if the cluster has shown that it depends on no single founder.
    pub(crate) fn has_formed(&self) -> bool {
        self.world.service.statuses.has_formed(&self.roster().members())
    }

    /// Returns `true` once all members take part, as far as the simulator can tell.
    pub(crate) fn is_complete(&self) -> bool {
        let all_follow = |service: &Service| {
            !service.has(Function::Status)
                || self.world.service.statuses.all_follow(&self.roster().intact_members())
        };
        0 < self.recorder().acknowledged_writes() && self.service().is_some_and(all_follow)
    }

    /// Ends all drift, and sets each clock to the one that is furthest ahead.
    pub(crate) fn synchronise_clocks(&mut self) {
        let readings = Vec::from_iter(self.simulated.iter().map(|server| server.clock.read(self.now()).0));
        let latest = readings.iter().copied().max().unwrap_or(0);
        for (server, reading) in self.ids().zip(readings) {
            // This fails for a clock that is right already.
            _ = self.apply(Action::Skew { server, forward: Span::from_nanos(latest - reading), ppm: 0 });
        }
    }

    /// A cluster may need all its members for a cold start, and has nothing to read back before its first write.
    pub(crate) fn wants_final_restart(&self) -> bool {
        let is_whole =
            self.roster().intact_members() == self.roster().members() && self.lost_member().is_none();
        self.options().final_restart && !self.options().is_without("crash") && is_whole && self.is_complete()
    }

    pub(crate) fn restart_members(&mut self) {
        for action in [Action::Crash, Action::Start] {
            for member in self.roster().members() {
                // A violation may have ended the run in the meantime.
                _ = self.apply(action(member));
            }
        }
        self.world.count(service_branches::FINAL_RESTART);
    }

    pub(crate) fn restored_snapshots(&self) -> u64 {
        self.branches().get(service_branches::SNAPSHOT_RESTORED).copied().unwrap_or(0)
    }

    /// Returns `false` if a correct service may never recover from this step, because its cluster is still forming.
    #[doc(hidden)] // Internal.
    pub fn is_ready_for(&self, step: &Step) -> bool {
        match step {
            Step::Abandon(_) => self.has_formed(),
            Step::Damage(..) | Step::Fill(_) => self.is_complete(),
            Step::ChangeVersion(..) => self.may_upgrade(),
            Step::Change(_) => self.may_begin_change() || self.roster().unconfirmed().is_some(),
            _ => true,
        }
    }

    /// Whether a membership change may begin. With repeated changes, all founders must have joined
    /// first: a late founder would be given a different member list than the others.
    pub(crate) fn may_begin_change(&self) -> bool {
        let are_repeated = self.service().is_some_and(|service| service.repeated_changes);
        self.is_set_up() && (!are_repeated || self.is_complete())
    }

    pub(crate) fn may_upgrade(&self) -> bool {
        self.is_complete() && self.roster().unconfirmed().is_none()
    }

    pub(crate) fn is_set_up(&self) -> bool {
        self.world.service.setup == Setup::Done
    }

    pub(crate) fn offers(&self, server: NodeId, capability: Capability) -> bool {
        self.simulated[server].program.offers(capability)
    }

    pub(crate) fn is_damaged(&self, server: NodeId) -> bool {
        self.world.is_damaged(server)
    }

    /// Returns `true` if a process is still running after SIGTERM or a disk error, and is not
    /// required to serve requests.
    pub(crate) fn lingers(&self, server: NodeId) -> bool {
        let server = &self.simulated[server];
        server.status().hears() && (server.is_terminating || server.has_seen_disk_error())
    }

    /// Returns the place at which this request has held a thread. The place differs from the
    /// request if the request names a class of places.
    #[doc(hidden)] // Internal.
    pub fn struck_place(&self, server: NodeId, request: &str) -> Option<&String> {
        self.simulated[server].preemptions.outcomes.get(request)
    }

    /// The highest index that a running and intact server reports.
    pub(crate) fn highest_applied(&self) -> LogIndex {
        let shown = self.ids().filter(|id| !self.is_damaged(*id)).filter_map(|id| self.shown(id));
        shown.map(|shown| shown.applied).max().unwrap_or_default()
    }
}
