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
mod restarts;
mod durability;
mod operations;
mod faults;

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::{Service, raft_core::NodeId, service::Function, service_branches};

use super::{
    Budget, Counters, FaultCounters, FaultKind, Operator, Phase, Planned, QuietPeriod, Schedule, Spec,
    Tactics, Turn, members,
};
use crate::random::model::RateKind;
use progress::Progress;
use wavetank_engine::{
    cluster::{Cluster, Status, action::Action, position},
    environment::{
        choices::{Choices, Site, labels},
        odds::{FaultOdds, Percent},
    },
};

const SITE: Site = Site::global(labels::FAULT_SERVICE);

/// A rolling upgrade begins after this much progress, so that the old version has left data.
const UPGRADE_PROGRESS: u64 = 2_000;

/// The number of answers after which a service counts as recovered. One would not be enough, since
/// a service may answer reads without a leader.
const RECOVERED_ANSWERS: u64 = 15;

fn happens(Percent(percent): Percent, choices: &mut Choices) -> bool {
    choices.chance(SITE, percent, 100)
}

/// The injector also plans quiet periods and membership changes, which break nothing.
fn is_fault(kind: FaultKind) -> bool {
    !matches!(kind, FaultKind::Lull | FaultKind::Change)
}

/// What the injector knows and remembers about a service.
#[derive(Debug)]
struct BlackBoxTactics {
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
    /// The servers that were chosen for damage, even if it has not taken effect yet.
    victims: BTreeSet<NodeId>,
}

pub(super) fn tactics(service: &'static Service, choices: &mut Choices) -> (Box<dyn Tactics>, FaultOdds) {
    let mut progress = Progress::default();
    let odds = FaultOdds::draw(|bound| choices.choose(SITE, bound));
    progress.begins_early = happens(odds.early, choices);
    let tactics = BlackBoxTactics {
        service,
        progress,
        odds,
        interrupts_episodes: happens(odds.either, choices),
        counted: LiteMap::new(),
        begun: None,
        repetitions: 0,
        victims: BTreeSet::new(),
    };
    (Box::new(tactics), odds)
}

impl Turn<'_> {
    fn service(&self) -> &'static Service {
        self.cluster.as_service().declared()
    }
}

impl Tactics for BlackBoxTactics {
    fn adapt(&self, spec: Spec) -> Spec {
        faults::adapt(spec)
    }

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
        let phase = match planned.phase {
            Phase::UnsyncedStart | Phase::Joint | Phase::Candidate => Phase::Any,
            Phase::FreshLeader | Phase::Leader if !self.service.has(Function::Status) => Phase::Any,
            Phase::EndAfterElection => Phase::End,
            observable => observable,
        };
        Planned { phase, ..planned }
    }

    fn plan_upgrade(&self, schedule: &mut Schedule, cluster: &Cluster) {
        if cluster.options().is_without(FaultKind::Stop.name()) {
            // The upgrade is due by then, so this never becomes an ordinary stop.
            schedule.insert(Planned { kind: FaultKind::Stop, event: UPGRADE_PROGRESS, phase: Phase::Any });
        }
    }

    fn watch(&mut self, cluster: &Cluster, faults_wait: bool) {
        self.progress.update(cluster, faults_wait);
        // Note the file operation that the last event has begun, if there is one.
        self.begun = None;
        for server in cluster.ids() {
            let operations = cluster.server(server).file_operations();
            if self.counted.insert(server, operations.len()) == Some(operations.len()) {
                continue;
            }
            self.begun = cluster
                .pending_file_operation(server)
                .map(|_| (server, cluster.as_service().visits_of_place(server)));
        }
    }

    fn note_fault(&self, kind: FaultKind, cluster: &mut Cluster) {
        if is_fault(kind) && 0 < cluster.recorder().acknowledged_writes() {
            cluster.count(service_branches::FAULT_AFTER_WRITE);
        }
    }

    fn note_end(&self, budget: &Budget, cluster: &mut Cluster) {
        if budget.counts().into_iter().any(|(kind, _, count)| is_fault(kind) && 0 < count) {
            cluster.count(service_branches::FAULTS_PLANNED);
        }
    }

    fn delays_faults(&self, cluster: &Cluster) -> bool {
        cluster.as_service().delays_faults()
    }

    fn progress(&self, _cluster: &Cluster) -> u64 {
        self.progress.counted()
    }

    /// Chooses this server for damage, unless the damaged servers would no longer be a minority, or
    /// the cluster is still forming.
    fn may_damage(&mut self, server: NodeId, cluster: &Cluster) -> bool {
        let minority = cluster.options().voters.saturating_sub(1) / 2;
        if (self.victims.len() as u64) < minority && cluster.as_service().is_complete() {
            self.victims.insert(server);
        }
        self.victims.contains(&server)
    }

    fn may_corrupt(&self, _budget: &Budget, _cluster: &Cluster) -> bool {
        true
    }

    fn may_change_version(&self, operator: &Operator) -> bool {
        // Do not upgrade during the recovery phase, because a script has no steps to reproduce that.
        operator.is_upgrading && !operator.is_recovering
    }

    fn needs_restart(&self, server: NodeId, cluster: &Cluster) -> bool {
        cluster.server(server).owes_disk_error() || cluster.server(server).lingers()
    }

    fn may_lose(&self, turn: &Turn<'_>, _lost: NodeId) -> bool {
        turn.cluster.as_service().has_formed() && !self.delays_faults(turn.cluster)
    }

    fn victim_at_place(&mut self, choices: &mut Choices) -> Option<NodeId> {
        // A visit gets one chance, however many crashes are waiting.
        let (server, visits) = self.begun.take()?;
        let odds = self.odds.new_places * visits.pow(self.odds.decay as u32);
        choices.chance(SITE, 1, odds).then_some(server)
    }

    fn interrupts_episodes(&self, fault: Planned) -> bool {
        self.interrupts_episodes && fault.phase == Phase::Place && fault.kind != FaultKind::Stop
    }

    fn complete_counters(&self, counters: &mut Counters, cluster: &Cluster) {
        use service_branches::{
            BIT_FLIPPED, DISK_LOST, FILE_TRUNCATED, FINAL_LOSS, FINAL_RESTART, SHORT_READ,
        };

        let seen = |name| cluster.branches().get(name).copied().unwrap_or(0);
        for (fault, point) in [(RateKind::ShortRead, SHORT_READ), (RateKind::FinalRestart, FINAL_RESTART)] {
            *counters.of(fault) = FaultCounters::of_effects(seen(point));
        }
        counters.of(FaultKind::LostServer).add(FaultCounters::of_effects(seen(FINAL_LOSS).min(1)));
        counters.of(FaultKind::RottenDisk).effective =
            seen(BIT_FLIPPED) + seen(FILE_TRUNCATED) + seen(DISK_LOST);
    }

    /// Restarts servers that have halted, switches off one that was removed, and repeats a request
    /// for a change that is not confirmed.
    fn operate(&mut self, _: &mut Operator, cluster: &mut Cluster) -> bool {
        for server in cluster.ids() {
            let action = match cluster.status(position(server)) {
                Status::Up if !cluster.as_service().roster().may_run(server) => Action::Crash(server),
                Status::Halted { .. } if !cluster.as_service().is_damaged(server) => Action::Start(server),
                _ => continue,
            };
            // This fails for a removed server, which must stay down.
            _ = cluster.apply(action);
        }
        let Some(change) = cluster.as_service().roster().unconfirmed() else { return false };
        let members = cluster.as_service().roster().members();
        self.repetitions += 1;
        let in_turn = members[self.repetitions % members.len()];
        let server = cluster.leader().map_or(in_turn, |leader| cluster.servers()[leader].id);
        // This fails if the chosen server is down. The request is repeated later.
        _ = cluster.apply(members::request(server, vec![change]));
        true
    }

    fn has_recovered(&self, period: &QuietPeriod, cluster: &Cluster) -> bool {
        let has_caught_up = |id| cluster.shown(id).is_some_and(|shown| period.committed <= shown.applied);
        RECOVERED_ANSWERS <= period.answers(cluster)
            && (!self.service.has(Function::Status)
                || cluster.as_service().roster().intact_members().into_iter().all(has_caught_up))
    }
}
