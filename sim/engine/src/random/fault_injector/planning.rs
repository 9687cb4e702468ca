//! Creates an injector, and chooses a moment for each fault in its budget.

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::raft_core::LogIndex;

use super::{
    Budget, FaultCounters, FaultInjector, FaultKind, OngoingFault, Phase, Planned, Preemptions, Proof, Terms,
    UPGRADE,
    black_box::BlackBoxTactics,
    disks, in_order, late_replies, members,
    tactics::{RaftTactics, Tactics},
};
use crate::{
    cluster::{Cluster, Status, action::Action},
    environment::choices::{Choices, Site, labels},
};

/// The maximum number of consecutive power losses while a server begins a file.
const IN_A_ROW: u64 = 4;

impl FaultInjector {
    /// Plans the faults in a budget. `choices` determines when each fault is injected and which
    /// servers it affects.
    pub fn plan(budget: &Budget, cluster: &Cluster, mut choices: Choices) -> Self {
        let changes = if members::may_change(cluster) { budget.changes } else { 0 };
        let lost_servers = if changes == 0 { budget.lost_servers } else { 0 };
        let mut budget = Budget { changes, lost_servers, ..budget.clone() };
        let tactics: Box<dyn Tactics> = match cluster.service() {
            Some(service) => Box::new(BlackBoxTactics::new(service, &mut choices)),
            None => Box::new(RaftTactics),
        };
        if !tactics.may_corrupt(&budget, cluster) {
            budget.rotten_disks = 0;
        }
        let has_terms = 0 < budget.short_terms && tactics.lasts_whole_run(FaultKind::ShortTerm);
        let terms = has_terms.then(|| Terms::plan(&budget, cluster, &mut choices));
        let preemptions =
            Preemptions::plan(budget.preemptions).filter(|_| tactics.lasts_whole_run(FaultKind::Preemption));
        let budget = match &terms {
            // Only the loss of a server strikes as in other runs: when the recovery phase begins.
            Some(terms) => Budget {
                events: budget.events,
                short_terms: budget.short_terms,
                lost_servers: if terms.recovers { lost_servers } else { 0 },
                ..Budget::default()
            },
            None => budget,
        };
        let mut planned = Vec::new();
        let mut has_unsynced_start = false;
        let mut counters = LiteMap::new();
        for (kind, _, count) in budget.counts() {
            // Most implementations detect no operator errors and keep no state on disk, and some
            // have no leadership transfers or take no locks. These kinds of faults count as planned
            // only when they take effect.
            let is_optional = matches!(kind, FaultKind::Return | FaultKind::StrayRequest)
                || kind == FaultKind::Preemption && (count == 0 || tactics.lasts_whole_run(kind))
                || late_replies::holds_replies(kind)
                || matches!(kind, FaultKind::Mistake | FaultKind::Stop | FaultKind::ShortTerm) && count == 0;
            if !is_optional {
                counters.insert(kind.name(), FaultCounters { armed: count, ..FaultCounters::default() });
            }
            let mut left = if tactics.lasts_whole_run(kind) { 0 } else { count };
            while 0 < left {
                let site = Site::of(labels::FAULT_PLACE, kind as u64);
                let event = choices.choose(site, budget.events.max(1));
                let phase = match (kind, choices.choose(site, 4)) {
                    (FaultKind::PowerLoss, 0) | (FaultKind::Crash, 2) => Phase::UnsyncedWrite,
                    (FaultKind::PowerLoss, 1 | 2) if !has_unsynced_start => Phase::UnsyncedStart,
                    (FaultKind::Crash | FaultKind::Partition | FaultKind::Pause, 3)
                    | (FaultKind::LostServer, 2 | 3) => Phase::FreshLeader,
                    (FaultKind::StrayRequest, 2 | 3) => Phase::Candidate,
                    _ if late_replies::holds_replies(kind) => Phase::Leader,
                    _ => Phase::Any,
                };
                let waits = 0 < changes && choices.chance(Site::of(labels::FAULT_CHANGE, kind as u64), 1, 4);
                let is_fault = !matches!(kind, FaultKind::Change | FaultKind::Lull | FaultKind::RottenDisk);
                let phase = if waits && is_fault && phase != Phase::Leader { Phase::Joint } else { phase };
                let Planned { event, phase, .. } = tactics.aim(Planned { kind, event, phase }, &mut choices);
                has_unsynced_start |= phase == Phase::UnsyncedStart;
                let times = if phase == Phase::UnsyncedStart { left.min(IN_A_ROW) } else { 1 };
                planned.extend((0..times).map(|_| Planned { kind, event, phase }));
                left -= times;
            }
        }
        let has_versions = (0..cluster.servers().len()).any(|place| 1 < cluster.versions(place).1.count());
        if has_versions && !cluster.options().is_without(UPGRADE) {
            planned.extend(tactics.plan_upgrade(cluster));
            counters.insert(UPGRADE, FaultCounters { armed: 1, ..FaultCounters::default() });
        }
        let mut injector = Self {
            choices,
            planned: in_order(planned),
            lasting: Vec::new(),
            counters,
            elections: 0,
            fresh_for: 0,
            transferee: None,
            lost_beginning: None,
            disk_requests: 0,
            has_seen_snapshot: false,
            members_change: 0 < changes,
            transfers_leadership: 0 < budget.transfers,
            switches_off_removed: 0 < changes && cluster.switches_off_removed(),
            switched_off: BTreeSet::new(),
            joining: LiteMap::new(),
            has_replaced: false,
            changed_to: LogIndex(0),
            returning: None,
            stalled_transfer: None,
            awaited: None,
            predecessor: None,
            quiet_period: None,
            terms,
            preemptions,
            episodes: Vec::new(),
            budget,
            tactics,
            is_over: false,
            lets_joint_last: false,
        };
        injector.note_change(cluster);
        injector
    }

    /// An injector without faults. Its operator still replaces lost members, if members change in
    /// runs of this budget.
    pub(crate) fn without_faults(budget: &Budget, cluster: &Cluster) -> Self {
        let members_change = 0 < budget.changes && members::may_change(cluster);
        let switches_off_removed = members_change && cluster.switches_off_removed();
        Self {
            members_change,
            switches_off_removed,
            ..Self::plan(&Budget::default(), cluster, Choices::quiet())
        }
    }

    /// Unless the recovery phase has begun, drops the faults that have not struck, and plans new ones
    /// from this budget. Faults that have struck end as before. Servers that are down or paused for
    /// another reason are restarted or resumed at some time.
    pub(crate) fn plan_anew(&mut self, budget: &Budget, cluster: &Cluster, choices: Choices) {
        let Self { choices, mut planned, members_change, changed_to, terms, preemptions, .. } =
            Self::plan(budget, cluster, choices);
        (self.choices, self.members_change, self.changed_to) = (choices, members_change, changed_to);
        if self.is_over {
            return;
        }
        self.transfers_leadership = 0 < budget.transfers;
        planned.retain(|fault| self.progress(cluster) <= fault.event);
        self.planned = planned;
        self.budget = budget.clone();
        self.terms = self.terms.take().or(terms);
        self.preemptions = self.preemptions.take().or(preemptions);
        for (position, server) in cluster.servers().iter().enumerate() {
            let (kind, proof, end) = match cluster.status(position) {
                Status::Down => (FaultKind::Crash, Proof::AtOnce, vec![Action::Start(server.id)]),
                Status::Halted { .. } if 0 < cluster.disk_counters(position).damaged => {
                    (FaultKind::RottenDisk, disks::DAMAGED, vec![Action::Abandon(server.id)])
                }
                Status::Halted { .. } => {
                    let end = vec![Action::MendDisk(server.id), Action::Start(server.id)];
                    (FaultKind::FailingDisk, disks::FAILED, end)
                }
                Status::Paused => (FaultKind::Pause, Proof::Resumed, vec![Action::Resume(server.id)]),
                Status::Up => continue,
            };
            if self.lasting.iter().all(|fault| !fault.actions.ends_with(&end)) {
                let until = cluster.now() + self.length(cluster, kind, 4);
                self.keep(OngoingFault { kind, until, actions: end, proof, shown: 0 });
            }
        }
    }
}
