//! Aims faults at a service, and operates it.
//!
//! A crash at a random time nearly always meets an idle server or an append to its log. So most crashes wait for
//! a *place*: a call stack that changes a file. Their chance falls with the place's visits in this run. Early
//! crashes therefore strike the places that every run has, and later ones remain for those that few runs reach.
//!
//! A stack's hash only tells places apart, and the seed chooses among them. So a run needs no table from
//! other runs, and stays the same when an edit moves the service's lines.

mod progress;
mod plans;
mod operator;
mod operations;

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::{
    Control, Service,
    raft_core::{ConfChange, MemberChange, NodeId},
    service::Function,
};

use super::{
    Budget, Fault, FaultInjector, FaultKind, Operated, Phase, Planned, Proof, QuietPeriod, Strike, Tactics,
    UPGRADE, disks,
    episodes::{Episode, Plan, Stage},
};
use crate::{
    cluster::{Cluster, Status, action::Action, position},
    environment::{
        choices::{Choices, Site, labels},
        odds::{FaultOdds, Percent},
    },
    random::model::LEAST_WITH_MINORITY,
};
use progress::Progress;

const SITE: Site = Site::global(labels::FAULT_SERVICE);

/// A rolling upgrade begins after this much progress, so that the old version has left data.
const UPGRADE_PROGRESS: u64 = 2_000;

/// The number of answers after which a service counts as recovered. One would not be enough, since
/// a service may answer reads without a leader.
const RECOVERED_ANSWERS: u64 = 15;

fn happens(Percent(percent): Percent, choices: &mut Choices) -> bool {
    choices.chance(SITE, percent, 100)
}

/// What the injector knows and remembers about a service.
#[derive(Debug)]
pub(super) struct BlackBoxTactics {
    service: &'static Service,
    progress: Progress,
    odds: FaultOdds,
    /// Whether crashes at places also strike during episodes, which lead to many of the rare places.
    interrupts_episodes: bool,
    /// The number of file operations that have been counted for each server.
    counted: LiteMap<NodeId, usize>,
    /// The server that has begun a file operation in the last event, and the visits of its place.
    begun: Option<(NodeId, u64)>,
    /// How often the operator has repeated a request. Without a known leader, it asks the members in turn.
    repetitions: usize,
    is_upgrading: bool,
    /// The servers that were chosen for damage, even if it has not taken effect yet.
    victims: BTreeSet<NodeId>,
}

impl BlackBoxTactics {
    pub(super) fn new(service: &'static Service, choices: &mut Choices) -> Self {
        let mut progress = Progress::default();
        let odds = FaultOdds::draw(|bound| choices.choose(SITE, bound));
        progress.begins_early = happens(odds.early, choices);
        Self {
            service,
            progress,
            odds,
            interrupts_episodes: happens(odds.either, choices),
            counted: LiteMap::new(),
            begun: None,
            repetitions: 0,
            is_upgrading: false,
            victims: BTreeSet::new(),
        }
    }

    /// Chooses this server for damage, unless the damaged servers would no longer be a minority, or
    /// the cluster is still forming.
    fn may_damage(&mut self, server: NodeId, cluster: &Cluster) -> bool {
        let minority = cluster.options().voters.saturating_sub(1) / 2;
        if (self.victims.len() as u64) < minority && cluster.is_complete() {
            self.victims.insert(server);
        }
        self.victims.contains(&server)
    }

    fn is_upgrade_due(&self, cluster: &Cluster) -> bool {
        let is_old = |server| 1 < cluster.versions(position(server)).1.count();
        !self.is_upgrading
            && UPGRADE_PROGRESS <= self.progress.counted()
            && cluster.ids().any(is_old)
            && !cluster.options().is_without(UPGRADE)
    }

    /// Returns `true` if a stop is to begin the rolling upgrade.
    fn begins_upgrade(&mut self, cluster: &Cluster) -> bool {
        let begins = self.is_upgrade_due(cluster) && cluster.may_upgrade();
        self.is_upgrading |= begins;
        begins
    }

    /// Notes the file operation that the last event has begun, if there is one.
    fn watch_file_operations(&mut self, cluster: &Cluster) {
        self.begun = None;
        for server in cluster.ids() {
            let operations = cluster.file_operations(server);
            if self.counted.insert(server, operations.len()) == Some(operations.len()) {
                continue;
            }
            self.begun =
                cluster.pending_file_operation(server).map(|_| (server, cluster.visits_of_place(server)));
        }
    }
}

impl Tactics for BlackBoxTactics {
    fn aim(&self, planned: Planned, choices: &mut Choices) -> Planned {
        if planned.kind == FaultKind::PowerLoss && happens(self.odds.tear, choices) {
            return Planned { phase: Phase::TearableAppend, ..planned };
        }
        // Each change waits for the one before it, so they begin early.
        if planned.kind == FaultKind::Change && self.service.repeated_changes {
            return Planned { event: planned.event / 4, phase: Phase::Any, ..planned };
        }
        let ends_process = matches!(planned.kind, FaultKind::Crash | FaultKind::PowerLoss | FaultKind::Stop);
        if ends_process && happens(self.odds.at_place, choices) {
            let is_early = self.progress.begins_early && happens(self.odds.unusual, choices);
            return Planned {
                event: if is_early { 0 } else { planned.event },
                phase: Phase::Place,
                ..planned
            };
        }
        match planned.phase {
            Phase::UnsyncedWrite => planned,
            Phase::FreshLeader
                if self.service.has(Function::Status) && planned.kind != FaultKind::LostServer =>
            {
                planned
            }
            _ => Planned { phase: Phase::Any, ..planned },
        }
    }

    fn plan_upgrade(&self, cluster: &Cluster) -> Option<Planned> {
        // The upgrade is due by then, so this never becomes an ordinary stop.
        let stop = Planned { kind: FaultKind::Stop, event: UPGRADE_PROGRESS, phase: Phase::Any };
        cluster.options().is_without(FaultKind::Stop.name()).then_some(stop)
    }

    fn watch(&mut self, cluster: &Cluster, faults_wait: bool) {
        self.watch_file_operations(cluster);
        self.progress.update(cluster, faults_wait);
    }

    fn progress(&self, _cluster: &Cluster) -> u64 {
        self.progress.counted()
    }

    fn lasts_whole_run(&self, _kind: FaultKind) -> bool {
        false
    }

    fn episode(
        &mut self,
        Planned { kind, phase, .. }: Planned,
        victim: NodeId,
        cluster: &Cluster,
        choices: &mut Choices,
    ) -> Option<Episode> {
        let odds = self.odds;
        let has_minority = LEAST_WITH_MINORITY <= cluster.options().voters;
        let can_hold =
            *cluster.status(position(victim)) == Status::Up && cluster.held_threads(victim).is_none();
        let has_operations = !self.service.own_operations.is_empty();
        let can_lag = has_minority && operations::lag_for_snapshot(cluster.options()).is_some();
        let concurrent =
            |plan: Plan| Some(Episode::concurrent(kind, vec![Stage::Then(plan, victim)], odds, cluster));
        let plan: Plan = match kind {
            FaultKind::Pause if has_minority && happens(odds.usual, choices) => plans::pause_leader,
            FaultKind::Pause if has_operations && happens(odds.either, choices) => {
                operations::pause_in_operation
            }
            FaultKind::PowerLoss if phase == Phase::Any && happens(odds.usual, choices) => {
                plans::cut_power_after_write
            }
            FaultKind::Partition if can_lag && happens(odds.either, choices) => operations::restore_amid_work,
            FaultKind::Hold => plans::hold_links,
            FaultKind::ShortTerm => plans::change_leaders,
            FaultKind::Preemption if can_hold && has_operations && happens(odds.unusual, choices) => {
                operations::hold_operation
            }
            FaultKind::Preemption if can_hold && happens(odds.usual, choices) => plans::interrupt_write,
            FaultKind::Preemption if can_hold => return concurrent(plans::hold_thread),
            FaultKind::Stop if self.begins_upgrade(cluster) => {
                return concurrent(operator::upgrade_all);
            }
            FaultKind::Stop if self.is_upgrade_due(cluster) => return None,
            FaultKind::SlowDisk if happens(odds.unusual, choices) => plans::stall_disk,
            FaultKind::Stop if phase == Phase::Any && can_hold => {
                return concurrent(operator::stop_while_starting);
            }
            FaultKind::Stop if cluster.status(position(victim)).hears() => return concurrent(operator::stop),
            FaultKind::RottenDisk if self.may_damage(victim, cluster) => operator::damage,
            _ => return None,
        };
        Some(Episode::exclusive(kind, plan, victim, odds, cluster))
    }

    fn may_corrupt(&self, _budget: &Budget, _cluster: &Cluster) -> bool {
        true
    }

    fn may_change_version(&self, injector: &FaultInjector) -> bool {
        // Do not upgrade during the recovery phase, because a script has no steps to reproduce that.
        self.is_upgrading && !injector.is_over
    }

    fn needs_restart(&self, server: NodeId, cluster: &Cluster) -> bool {
        cluster.owes_disk_error(position(server)) || cluster.lingers(server)
    }

    fn may_lose(&self, _injector: &FaultInjector, _server: NodeId, cluster: &Cluster) -> bool {
        cluster.has_formed()
    }

    fn victim_at_place(&mut self, choices: &mut Choices) -> Option<usize> {
        // A visit gets one chance, however many crashes are waiting.
        let (server, visits) = self.begun.take()?;
        let odds = self.odds.new_places * visits.pow(self.odds.decay as u32);
        choices.chance(SITE, 1, odds).then(|| position(server))
    }

    fn interrupts_episodes(&self, fault: Planned) -> bool {
        self.interrupts_episodes && fault.phase == Phase::Place && fault.kind != FaultKind::Stop
    }

    fn strike(&mut self, kind: FaultKind, victim: usize, cluster: &Cluster, choices: &mut Choices) -> Strike {
        let server = cluster.servers()[victim].id;
        match kind {
            FaultKind::Crash | FaultKind::PowerLoss => {
                Strike::Special(crash(kind, &self.odds, choices, server, cluster))
            }
            // These wait until their episodes are possible.
            FaultKind::Stop | FaultKind::RottenDisk => Strike::Waits,
            FaultKind::FullDisk if !self.may_damage(server, cluster) => Strike::Waits,
            // An old version may be unable to join a cluster that is being upgraded.
            FaultKind::Change if self.is_upgrading => Strike::Waits,
            FaultKind::Change if self.is_upgrade_due(cluster) || !cluster.may_begin_change() => Strike::Waits,
            FaultKind::Change => {
                change_members(choices, victim, cluster).map_or(Strike::Waits, Strike::Special)
            }
            FaultKind::SlowDisk => disks::slow(server, cluster, choices)
                .map(with_constant_latency)
                .map_or(Strike::Waits, Strike::Special),
            _ => Strike::Usual,
        }
    }

    /// Restarts servers that have halted, switches off one that was removed, and repeats a request
    /// for a change that is not confirmed.
    fn operate(&mut self, cluster: &mut Cluster) -> Operated {
        for server in cluster.ids() {
            let action = match cluster.status(position(server)) {
                Status::Up if !cluster.roster().may_run(server) => Action::Crash(server),
                Status::Halted { .. } if !cluster.is_damaged(server) => Action::Start(server),
                _ => continue,
            };
            // This fails for a removed server, which must stay down.
            _ = cluster.apply(action);
        }
        let Some(change) = cluster.roster().unconfirmed() else {
            return Operated::Done;
        };
        let members = cluster.roster().members();
        self.repetitions += 1;
        let in_turn = members[self.repetitions % members.len()];
        let server = cluster.leader().map_or(in_turn, |leader| cluster.servers()[leader].id);
        // This fails if the chosen server is down. The request is repeated later.
        _ = cluster.apply(request(server, change));
        Operated::Unconfirmed
    }

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool {
        let has_caught_up = |id| cluster.shown(id).is_some_and(|shown| period.committed <= shown.applied);
        RECOVERED_ANSWERS <= period.answers(cluster)
            && (!self.service.has(Function::Status)
                || cluster.roster().intact_members().into_iter().all(has_caught_up))
    }
}

/// Gives a slow disk a constant latency. A service's faults are converted to steps, and the step
/// `slow` can only set a constant latency.
fn with_constant_latency(mut fault: Fault) -> Fault {
    for action in &mut fault.actions {
        if let Action::SetDisk { options, .. } = action {
            options.latency_min = options.latency_mean;
        }
    }
    fault
}

/// Kills this server or all of them, or cuts their power.
fn crash(
    kind: FaultKind,
    odds: &FaultOdds,
    choices: &mut Choices,
    victim: NodeId,
    cluster: &Cluster,
) -> Fault {
    let is_outage = happens(odds.outage, choices);
    let others = cluster.ids().filter(|id| is_outage && *id != victim);
    let servers = [victim].into_iter().chain(others).collect::<Vec<_>>();
    let action = |&server: &NodeId| match kind {
        FaultKind::PowerLoss => Action::LosePower { server, fate: None },
        _ => Action::Crash(server),
    };
    Fault {
        actions: servers.iter().map(action).collect(),
        end: servers.into_iter().map(Action::Start).collect(),
        within: if !is_outage && happens(odds.long_downtime, choices) { 4 } else { 1 },
        proof: Proof::AtOnce,
    }
}

/// Asks a server to add a spare, or to remove a founder. The cluster's size varies by at most one.
fn change_members(choices: &mut Choices, asked: usize, cluster: &Cluster) -> Option<Fault> {
    let founders = cluster.options().voters;
    let roster = cluster.roster();
    let size = roster.members().len() as u64;
    let is_possible = |change: &MemberChange| roster.obstacle_to(*change).is_none();
    let addition = cluster.ids().skip(founders as usize).map(MemberChange::AddVoter).find(is_possible);
    let removal = NodeId::new(choices.range(SITE, 1, founders)).map(MemberChange::Remove).filter(is_possible);
    let mut changes = Vec::from_iter(addition.filter(|_| size <= founders));
    changes.extend(removal.filter(|_| LEAST_WITH_MINORITY <= founders && founders <= size));
    let change = *changes.get(choices.choose(SITE, changes.len().max(1) as u64) as usize)?;
    let mut actions = vec![request(cluster.servers()[asked].id, change)];
    if let MemberChange::AddVoter(spare) = change {
        actions.push(Action::Start(spare));
    }
    Some(Fault { actions, end: Vec::new(), within: 2, proof: Proof::AtOnce })
}

fn request(server: NodeId, change: MemberChange) -> Action {
    let control = Control::Change(ConfChange { changes: vec![change], ..ConfChange::default() });
    Action::Order { server, control }
}
