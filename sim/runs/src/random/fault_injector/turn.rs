//! One step of the injector: the event loop, and the ways in which faults act on the cluster.

use wavetank_process::{Control, Refusal, Role, raft_core::NodeId};

use super::{
    Budget, Counters, Episodes, Fault, FaultCounters, FaultKind, FaultTimer, Faults, Operator, Planned,
    Schedule, Strike, Tactics, Timers, UnlistedKind, requests, snapshots,
};
use crate::random::model::RateKind;
use wavetank_engine::{
    cluster::{
        Cluster,
        action::{Action, Applied, Effect},
        position,
    },
    environment::{
        choices::{Choices, Site, labels},
        odds::FaultOdds,
    },
};

/// The cluster and the parts of the injector, borrowed for one step.
pub(super) struct Turn<'t> {
    pub(super) cluster: &'t mut Cluster,
    pub(super) choices: &'t mut Choices,
    /// A fault that builds on others uses only the kinds that its run has.
    pub(super) budget: &'t Budget,
    pub(super) odds: &'t FaultOdds,
    pub(super) tactics: &'t mut dyn Tactics,
    pub(super) faults: &'t mut Faults,
    pub(super) schedule: &'t mut Schedule,
    pub(super) timers: &'t mut Timers,
    pub(super) episodes: &'t mut Episodes,
    pub(super) operator: &'t mut Operator,
    pub(super) counters: &'t mut Counters,
}

impl Turn<'_> {
    /// See [`FaultInjector::step`](super::FaultInjector::step).
    pub(super) fn step(&mut self) -> bool {
        if let Some(quiet_period) = &self.schedule.quiet_period {
            if self.tactics.has_recovered(quiet_period, self.cluster) {
                self.schedule.quiet_period = None;
                self.counters.of(FaultKind::Lull).effective += 1;
            } else if quiet_period.until < self.cluster.now() {
                return false;
            }
        }
        if self.advance_episode() || self.expire_timer() {
            return self.cluster.violation().is_none();
        }
        if !self.cluster.step() {
            return false;
        }
        if self.schedule.notice_election(self.cluster) {
            self.with_each_fault(Fault::after_election);
        }
        self.operator.switch_removed(self.cluster);
        self.episodes.watch(self.cluster);
        let is_quiet = self.schedule.quiet_period.is_some();
        let is_in_episode = self.episodes.has_exclusive();
        self.tactics.watch(self.cluster, is_quiet || is_in_episode);
        // The tactics may let a planned fault interrupt an episode.
        if !is_quiet && !self.tactics.delays_faults(self.cluster) && (is_in_episode || self.notify_watchers())
        {
            self.strike_due(is_in_episode);
        }
        true
    }

    /// Lets a fault strike this server. Returns whether it did.
    pub(super) fn strike(&mut self, Planned { kind, phase, .. }: Planned, victim: NodeId) -> bool {
        let strike = self.with_fault(kind, |fault, turn| fault.strike(turn, victim, phase));
        let Some(strike) = strike else { return false };
        let requests = requests::choose(self, kind, victim, &strike);
        if !self.begin(kind, victim, strike) {
            return false;
        }
        self.counters.of(kind).fired += 1;
        self.tactics.note_fault(kind, self.cluster);
        self.faults.watch(kind);
        self.cluster.apply_possible(requests);
        true
    }

    /// Carries out a strike. Returns `false` if none of its actions was possible.
    pub(super) fn begin(&mut self, kind: FaultKind, victim: NodeId, strike: Strike) -> bool {
        let now = self.cluster.now();
        match strike {
            Strike::Timed { actions, end, max_timeouts, proof } => {
                let timer = FaultTimer::new(kind, end, proof, self.cluster);
                if !self.inject_all(kind, actions) {
                    return false;
                }
                self.set_timer(timer, max_timeouts);
            }
            Strike::Episode(plan) => self.episodes.begin(kind, plan, victim, false, now),
            Strike::ExclusiveEpisode(plan) => self.episodes.begin(kind, plan, victim, true, now),
            Strike::Applied => (),
        }
        true
    }

    /// Applies an action that begins a fault, and counts its immediate effects. Returns `None` if
    /// the action is impossible now.
    pub(super) fn inject(&mut self, kind: FaultKind, action: Action) -> Option<Effect> {
        let ends_role = crashes_non_follower(&action, self.cluster);
        let effect = snapshots::apply(self, action.clone())?;
        match (action, &effect) {
            // The server waits for a write, and can accept the request a little later.
            (_, Effect::Refused(Refusal::WriteInProgress)) => return None,
            (Action::Order { control: Control::Change(change), .. }, Effect::Done) => {
                self.operator.note_joining(&change, self.cluster);
            }
            (_, Effect::Crashed(report)) => {
                self.counters.of(kind).effective += u64::from(is_effective_crash(kind, &effect, ends_role));
                self.counters.of(RateKind::TornSector).fired += report.sectors_torn;
                self.counters.of(RateKind::TornSector).effective += report.sectors_mixed;
                self.counters
                    .of(RateKind::LargeBlock)
                    .add(FaultCounters::of_effects(report.sectors_together));
            }
            _ => (),
        }
        Some(effect)
    }

    /// Injects each action. Returns whether any was possible.
    pub(super) fn inject_all(&mut self, kind: FaultKind, actions: Vec<Action>) -> bool {
        0 < actions.into_iter().filter_map(|action| self.inject(kind, action)).count()
    }

    /// Applies an action that ends a fault. A server may restart with another version of its
    /// implementation.
    pub(super) fn undo(&mut self, action: Action) -> Applied {
        if let Action::Start(server) = action
            && !self.cluster.status(position(server)).hears()
            && self.tactics.may_change_version(self.operator)
            && !self.cluster.options().is_without(UnlistedKind::Upgrade.name())
        {
            let (version, next) = self.cluster.versions(position(server));
            let others = next.filter(|other| *other != version).collect::<Vec<_>>();
            let site = Site::of(labels::FAULT_VERSION, server.number());
            let chosen = self.choices.choose(site, 1 + others.len() as u64).checked_sub(1);
            if let Some(version) = chosen.map(|chosen| others[chosen as usize])
                && self.cluster.apply(Action::ChangeVersion { server, version }).is_ok()
            {
                self.counters.count_upgrade();
            }
        }
        self.cluster.apply(action)
    }

    /// Ends all faults except those that the operator takes care of.
    pub(super) fn heal(&mut self) {
        *self.episodes = Episodes::default();
        self.heal_timers();
        let mut repairs = vec![Action::MendAll];
        for server in self.cluster.ids() {
            // A server may notice an operator error later. It cannot be corrected while the server runs.
            repairs.extend(self.cluster.checker().is_bystander(server).then_some(Action::Crash(server)));
            repairs.extend([Action::Correct(server), Action::MendDisk(server), Action::Resume(server)]);
            repairs.extend(self.tactics.needs_restart(server, self.cluster).then_some(Action::Crash(server)));
            repairs.push(Action::Start(server));
        }
        // Servers without a fault refuse these actions.
        repairs.into_iter().for_each(|action| _ = self.undo(action));
    }

    pub(super) fn leader(&self) -> Option<NodeId> {
        self.cluster.leading_server().map(|leader| leader.id)
    }
}

/// `ends_role` is true if a leader or a candidate crashed.
pub(super) fn is_effective_crash(kind: FaultKind, effect: &Effect, ends_role: bool) -> bool {
    let Effect::Crashed(report) = effect else { return false };
    match kind {
        FaultKind::PowerLoss => 0 < report.bytes_lost,
        // A follower without open disk requests loses nothing.
        FaultKind::Crash => ends_role || 0 < report.requests_abandoned,
        _ => kind == FaultKind::Stop,
    }
}

/// Returns `true` if the action crashes a leader or a candidate. Call this before the crash ends the role.
pub(super) fn crashes_non_follower(action: &Action, cluster: &Cluster) -> bool {
    let Action::Crash(server) = action else { return false };
    cluster.shown(*server).is_some_and(|shown| shown.role != Role::Follower)
}
