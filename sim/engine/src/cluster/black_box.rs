//! The view of a service, which shows its answers, its file operations and at most a status.

mod budget;
mod history;
mod findings;
mod facts;
mod setup;
mod statuses;
mod inspection;
mod observe;
mod files;
mod queries;
mod final_loss;
mod recovery;
mod aftermath;

use std::collections::BTreeMap;

use wavetank_process::{
    Control, Role, Service,
    counter::{self, Counter},
    raft_core::NodeId,
    service::Function,
};

use super::{
    Cluster, ClusterOptions, Moment,
    action::{Action, Applied, Demand, Impossible, possible},
    black_box_state::Setup,
    server::{Activity, SimulatedServer},
    state_lines,
    view::View,
    world::World,
};
use crate::{
    checking::{
        checks::{self, About, Check, CheckCounters, FailureCause},
        names,
    },
    environment::{disk::FileDamage, order::inserted, time::Span},
};

pub use queries::AsService;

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
    fn service(&self) -> Option<&'static Service> {
        Some(self.service)
    }

    fn members(&self, world: &World) -> Vec<NodeId> {
        let mut members = world.service.roster.members();
        // A damaged server that runs may lead, so clients still need it.
        members.retain(|id| !world.service.is_damaged(*id) || world.observed[*id].hears);
        members
    }

    fn leader(&self, world: &World) -> Option<NodeId> {
        let leads = |id: &NodeId| world.observed[*id].observation.is_some_and(|now| now.role == Role::Leader);
        world.service.statuses.elected.iter().copied().rfind(leads)
    }

    fn may_run(&self, server: NodeId, world: &World) -> bool {
        world.service.roster.may_run(server)
    }

    fn may_exit(&self, server: &SimulatedServer, world: &World) -> bool {
        server.is_retired || world.service.is_damaged(server.id())
    }

    fn admit(&self, request: &Control, to: &SimulatedServer, world: &mut World) -> Result<(), String> {
        admit(request, to, world).map_err(|reason| self.service.spell(reason))
    }

    fn end_process(&self, action: &Action, server: &mut SimulatedServer, world: &mut World) -> Applied {
        let id = server.id();
        let has_data = server.status().hears() && !server.is_terminating() && self.may_run(id, world);
        if !(self.service.in_memory && has_data) {
            return server.change(world, action);
        }
        possible(world.service.roster.may_damage(id), Impossible::NoMinority)?;
        let effect = server.change(world, action)?;
        world.service.roster.emptied.insert(id);
        Ok(effect)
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

    fn observe(&self, activity: Activity<'_>, server: &mut SimulatedServer, world: &mut World) {
        if matches!(activity, Activity::Created) {
            facts::doubt_missing_hooks(self.service, world);
        }
        observe::observe(self.service, activity, server, world);
    }

    fn check_counters(&self, world: &World) -> BTreeMap<String, CheckCounters> {
        let states = (names::STATE_MACHINE_SAFETY, world.service.statuses.states.counters());
        let history = (names::HISTORY, world.service.history.verdicts);
        let idle = self.idle_checks.iter().map(|name| (*name, CheckCounters::default()));
        let all = idle
            .chain(self.service.has(Function::Status).then_some(states))
            .chain(self.service.has(Function::Check).then_some(history));
        let mut all: BTreeMap<_, _> = inserted(all.map(|(name, counters)| (name.to_owned(), counters)));
        for property in checks::reported::PROPERTIES.iter().filter(|_| !world.service.facts.groups.is_empty())
        {
            let count = world.statistics.branches().get(property.counter).copied().unwrap_or(0);
            let exercised = CheckCounters { evaluations: count, non_trivial: count };
            all.entry(property.check.to_owned()).or_default().add(exercised);
        }
        all
    }

    fn moment(&self, action: &dyn Fn() -> Action, cluster: &Cluster) -> Option<Moment> {
        let action = cluster.journal().keeps_recording().then(action)?;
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
                cluster.simulated.at(0).software.program(),
                self.service,
                &mut cluster.world,
            );
        }
        recovery::check(cluster, demand, self.service.has(Function::Status));
    }

    fn describe(&self, _: &str, cause: &FailureCause, about: &About, world: &World) -> Vec<String> {
        // The checks of a Raft group have described its members.
        if !about.state.is_empty() {
            return about.state.clone();
        }
        // Without a status there is nothing to list. Only the steps in the report show which
        // servers are running.
        let with_status = if self.service.has(Function::Status) { &*world.observed } else { &[] };
        let mut lines = state_lines::statuses(with_status);
        let counters = world.statistics.counters();
        let warnings = counters.keys().filter_map(Counter::lack);
        lines.extend(warnings.map(|text| format!("warning: {text}")));
        // If a process has ended, its own message already lists the features that were not simulated.
        if !matches!(cause, FailureCause::Crash(_)) && !cause.is_limitation() {
            lines.extend(counter::lines_about_gaps(counters.keys().filter_map(Counter::gap)));
        }
        lines
    }

    fn finish_trace(&self, cluster: &mut Cluster) {
        self.finish_dump(cluster);
    }

    fn finish_dump(&self, cluster: &mut Cluster) {
        inspection::finish_dump(cluster);
    }
}

fn admit(request: &Control, to: &SimulatedServer, world: &mut World) -> Result<(), &'static str> {
    let Control::Change(change) = request else { return Err("a service only takes membership changes") };
    if !to.software.declared().members_change {
        return Err("the service has no `AddMember` and `RemoveMember`");
    }
    if world.service.setup != Setup::Done {
        return Err("`Setup` has not succeeded yet");
    }
    if !world.service.roster.damaged.is_empty() {
        return Err("the members cannot change after a disk was damaged");
    }
    // A change that has begun must still be completed.
    if !world.service.roster.emptied.is_empty() && world.service.roster.unconfirmed().is_none() {
        return Err("with `InMemory`, the members cannot change after a server was stopped");
    }
    world.service.roster.request(&change.changes)
}
