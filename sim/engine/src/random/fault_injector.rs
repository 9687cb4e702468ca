//! The fault injector decides at which event, and in which protocol phase, each fault is injected.
//!
//! With a per-tick fault rate, most runs would have no crashes while others would have a dozen.
//! Instead, each run has a fixed number of faults of each kind. Every fault is scheduled for a
//! specific event, and some also wait for a critical moment, such as between a write and its sync.
//!
//! A fault is injected in five steps:
//!
//! 1. The table in `sim/engine/src/random/model.rs` limits the number of faults of each kind.
//! 2. [`swarm`](crate::swarm) chooses the number for a run.
//! 3. `FaultInjector::plan` chooses an event for each of these faults.
//! 4. `FaultInjector::strike` returns the actions that inject the fault and those that end it.
//! 5. `Cluster::apply` executes these actions.
//!
//! A fault with several stages takes the place of step 4: see `episodes.rs`.
//!
//! Counters track how often each fault was planned (`armed`, in `plan`), injected (`fired`, in
//! `carry_out`), and took effect (in `count_effect`, in `end`, or when the leader changes). The
//! last count matters because a crash that loses no data, or a partition that drops no messages,
//! tests nothing.

mod counters;
mod phases;
mod partition;
mod held;
mod late_replies;
mod preemptions;
mod returns;
mod disks;
mod members;
mod mistakes;
mod requests;
mod quiet_period;
mod losses;
mod snapshots;
mod stalled_transfers;
mod terms;
mod episodes;
mod tactics;
mod black_box;
mod planning;
mod summing;

use std::collections::{BTreeSet, VecDeque};

use litemap::LiteMap;

use wavetank_process::{
    Control, Role, WRITE_UNDER_WAY,
    disk::FileName,
    raft_core::{LogIndex, NodeId},
};

use crate::{
    cluster::{
        Cluster,
        action::{Action, Applied, Effect},
    },
    environment::{
        choices::{Choices, Site, labels},
        order::sorted_by_key,
        time::{Span, Time},
    },
    random::model::unlisted::UPGRADE,
};
use counters::Proof;
use episodes::Episode;
use late_replies::Awaited;
use losses::Predecessor;
use phases::Phase;
use preemptions::{PreemptionTurn, Preemptions};
use quiet_period::QuietPeriod;
use returns::Returning;
use tactics::{Operated, Strike, Tactics};
use terms::Terms;

pub use crate::random::model::{Budget, FaultKind};
pub use counters::FaultCounters;

#[doc(hidden)]
pub use crate::compat::fault_injector::*;

/// A fault that is planned for a run.
#[derive(Clone, Copy, Debug)]
struct Planned {
    kind: FaultKind,
    /// The fault strikes when the run has made this much [progress](Tactics::progress), or later.
    event: u64,
    phase: Phase,
}

/// A fault on certain servers: how it begins, how it ends, and what proves that it took effect.
struct Fault {
    /// The actions that inject the fault, carried out together. The fault has struck if at least
    /// one of them could be carried out.
    actions: Vec<Action>,
    /// The actions that end the fault.
    end: Vec<Action>,
    /// How long the fault lasts at most, as a multiple of the longest election timeout. 0 if it
    /// has no duration.
    within: u64,
    /// What proves that the fault took effect.
    proof: Proof,
}

/// A fault that has struck and has not ended.
#[derive(Debug)]
struct OngoingFault {
    kind: FaultKind,
    until: Time,
    /// The actions that end the fault.
    actions: Vec<Action>,
    proof: Proof,
    /// What the proof [counted](Proof::count) when the fault struck.
    shown: u64,
}

/// Injects the faults for a single run.
#[derive(Debug)]
pub struct FaultInjector {
    choices: Choices,
    planned: VecDeque<Planned>,
    /// The faults that have not ended, ordered by their end.
    lasting: Vec<OngoingFault>,
    counters: LiteMap<&'static str, FaultCounters>,
    /// The number of elections so far, to notice a new one.
    elections: u64,
    /// For how many more events the leader counts as fresh.
    fresh_for: u64,
    /// The server to which a leader was told to hand over, unless it refused immediately.
    transferee: Option<NodeId>,
    /// For [`Phase::UnsyncedStart`]: the server, the file, and the event at which such a fault last
    /// struck there.
    lost_beginning: Option<(usize, FileName, u64)>,
    /// The number of disk requests when files with an unsynced start were last looked for. While
    /// this number has not grown, there is no new such file.
    disk_requests: u64,
    /// Whether a server was seen to install a snapshot while faults could strike.
    has_seen_snapshot: bool,
    /// Whether an operator changes the members.
    members_change: bool,
    /// Whether an operator transfers leaderships.
    transfers_leadership: bool,
    /// Whether the operator switches off removed servers.
    switches_off_removed: bool,
    /// The removed servers that are switched off.
    switched_off: BTreeSet<NodeId>,
    /// Servers that are being added, and until when each of them may take to join.
    joining: LiteMap<NodeId, Time>,
    /// Whether a leader has ever accepted a change that removes a lost member.
    has_replaced: bool,
    /// As far as the injector knows, the log has no changes of members after this index.
    changed_to: LogIndex,
    /// The leader that was deposed and is to lead again.
    returning: Option<Returning>,
    stalled_transfer: Option<stalled_transfers::StalledTransfer>,
    /// What has to happen before replies that are held back arrive.
    awaited: Option<Awaited>,
    /// The leader whose successor is to be lost.
    predecessor: Option<Predecessor>,
    /// The present quiet period, in which no fault strikes.
    quiet_period: Option<QuietPeriod>,
    /// In a run of short terms: how far it has come.
    terms: Option<Terms>,
    /// In a run in which threads are held: where, and for how long.
    preemptions: Option<Preemptions>,
    episodes: Vec<Episode>,
    budget: Budget,
    tactics: Box<dyn Tactics>,
    /// Whether the recovery phase has begun.
    is_over: bool,
    /// Whether the operator lets a joint configuration last, so that clients are judged in it.
    lets_joint_last: bool,
}

/// For how many events after its election a leader counts as fresh.
const FRESH_EVENTS: u64 = 12;

/// For how many events a fault waits for a server to begin a file. In some runs no file is long
/// enough to be torn.
const PATIENCE: u64 = 1_000;

fn in_order(planned: Vec<Planned>) -> VecDeque<Planned> {
    sorted_by_key(planned, |fault| fault.event.into()).into()
}

impl FaultInjector {
    /// See [`Tactics::progress`].
    pub(crate) fn progress(&self, cluster: &Cluster) -> u64 {
        self.tactics.progress(cluster)
    }

    /// Whether this is a run of short terms, and its recovery phase has not begun.
    pub(crate) fn has_short_terms(&self) -> bool {
        self.terms.is_some()
    }

    /// Whether the run continues with a recovery phase. Most runs of short terms have none.
    pub(crate) fn recovers(&self) -> bool {
        self.terms.as_ref().is_none_or(|terms| terms.recovers)
    }

    /// Executes one event, along with any faults that start or end at that event. Returns `false`
    /// if there are no events left, or if the cluster fails to recover during a quiet period.
    pub fn step(&mut self, cluster: &mut Cluster) -> bool {
        if let Some(mut terms) = self.terms.take() {
            let goes_on = terms.step(self, cluster);
            self.terms = Some(terms);
            if goes_on {
                self.preempt(cluster);
            }
            return goes_on;
        }
        if let Some(quiet_period) = &self.quiet_period {
            if self.tactics.has_recovered(quiet_period, cluster) {
                self.quiet_period = None;
                self.counter(FaultKind::Lull).effective += 1;
            } else if quiet_period.until < cluster.now() {
                return false;
            }
        }
        if self.advance_episode(cluster) {
            return cluster.violation().is_none();
        }
        if let Some(OngoingFault { until, .. }) = self.lasting.first()
            && cluster.next_event().is_none_or(|next| *until <= next)
        {
            let ended = self.lasting.remove(0);
            cluster.run_to(ended.until);
            self.end(ended, cluster);
            return cluster.violation().is_none();
        }
        if !cluster.step() {
            return false;
        }
        self.watch_elections(cluster);
        self.switch_removed(cluster);
        self.episodes.iter_mut().for_each(|episode| episode.watch(cluster));
        let faults_wait = self.quiet_period.is_some() || self.is_in_episode();
        self.tactics.watch(cluster, faults_wait);
        if self.quiet_period.is_some() {
            return true;
        }
        if faults_wait {
            // The tactics may let a planned fault interrupt an episode.
            self.strike_due(cluster);
        } else if !self.stall_transfer(cluster) && !self.strike_at_snapshot(cluster) {
            self.watch_held_replies(cluster);
            self.preempt(cluster);
            self.strike_due(cluster);
        }
        true
    }

    fn see_to_members(&mut self, cluster: &mut Cluster) {
        match self.tactics.operate(cluster) {
            Operated::NeedsConfigurations => self.operate_raft(cluster),
            Operated::Done if !self.is_over => (),
            Operated::Done | Operated::Unconfirmed => self.return_later(cluster),
        }
    }

    fn preempt(&mut self, cluster: &mut Cluster) {
        let Some(preemptions) = &mut self.preemptions else { return };
        let counters = self.counters.entry(FaultKind::Preemption.name()).or_default();
        preemptions.step(&mut PreemptionTurn { cluster, choices: &mut self.choices, counters });
    }

    /// Ends all active faults and cancels those not yet injected. After this, the injector only
    /// acts as the operator, replacing lost members.
    pub fn end_faults(&mut self, cluster: &mut Cluster) {
        self.planned.clear();
        self.terms = None;
        self.preemptions = None;
        cluster.stop_preempting();
        self.quiet_period = None;
        self.is_over = true;
        self.mend(cluster);
        self.lasting.clear();
        self.see_to_members(cluster);
    }

    /// Ends all faults except those that the operator takes care of.
    fn mend(&mut self, cluster: &mut Cluster) {
        let is_change = |fault: &OngoingFault| fault.kind == FaultKind::Change;
        let (changes, faults) = std::mem::take(&mut self.lasting).into_iter().partition(is_change);
        self.lasting = changes;
        self.episodes.clear();
        // If an operator has only copied a disk so far, to use the copy by mistake later, this
        // mistake is dropped.
        let begins_mistake = |fault: &OngoingFault| {
            fault.actions.iter().any(|action| matches!(action, Action::Mistake { .. }))
        };
        faults.into_iter().filter(|fault| !begins_mistake(fault)).for_each(|fault| self.end(fault, cluster));
        let servers = cluster.servers().iter().map(|server| {
            // A server may notice its operator's mistake later. The mistake cannot be corrected
            // while the server runs.
            let mistaken = cluster.is_bystander(server.id).then_some(Action::Crash(server.id));
            let restarts = self.tactics.needs_restart(server.id, cluster).then_some(Action::Crash(server.id));
            (server.id, mistaken, restarts)
        });
        let each = servers.collect::<Vec<_>>().into_iter().flat_map(|(server, mistaken, restarts)| {
            let mends = [Action::Correct, Action::MendDisk, Action::Resume].map(|mend| mend(server));
            mistaken.into_iter().chain(mends).chain(restarts).chain([Action::Start(server)])
        });
        for action in std::iter::once(Action::MendAll).chain(each) {
            // Servers without a fault refuse these actions.
            _ = self.undo(action, cluster);
        }
    }

    fn watch_elections(&mut self, cluster: &mut Cluster) {
        let elections = cluster.tally().elections;
        if self.elections < elections {
            self.elections = elections;
            self.fresh_for = FRESH_EVENTS;
            let leader = cluster.leading_server().map(|leader| leader.id);
            if self.transferee.take().is_some_and(|transferee| Some(transferee) == leader) {
                self.counter(FaultKind::Transfer).effective += 1;
            }
            self.release_soon(cluster);
            self.lead_back(cluster);
        } else {
            self.fresh_for = self.fresh_for.saturating_sub(1);
        }
    }

    fn counter(&mut self, kind: FaultKind) -> &mut FaultCounters {
        self.counters.entry(kind.name()).or_default()
    }

    fn count_upgrades(&mut self, count: u64) {
        self.counters.entry(UPGRADE).or_default().add(FaultCounters {
            armed: 0,
            fired: count,
            effective: count,
        });
    }

    /// Counts the effect of a fault that counts as planned only when it takes effect.
    fn count_optional(&mut self, kind: FaultKind) {
        self.counter(kind).add(FaultCounters { armed: 1, fired: 0, effective: 1 });
    }

    /// Injects the first fault whose event and moment have come.
    fn strike_due(&mut self, cluster: &mut Cluster) {
        let progress = self.progress(cluster);
        let due = self.planned.iter().take_while(|fault| fault.event <= progress).count();
        for position in 0..due {
            let fault = self.planned[position];
            if self.is_in_episode() && !self.tactics.interrupts_episodes(fault) {
                continue;
            }
            if fault.kind == FaultKind::LostServer {
                // A permanent loss strikes at the beginning of the recovery phase.
                continue;
            }
            if fault.kind == FaultKind::Lull {
                self.planned.remove(position);
                self.counter(FaultKind::Lull).fired += 1;
                self.mend(cluster);
                self.quiet_period = Some(QuietPeriod::beginning(cluster));
                return;
            }
            let since = self.lost_beginning.as_ref().map_or(fault.event, |(.., last)| fault.event.max(*last));
            let is_late = since + PATIENCE < cluster.events();
            if fault.phase == Phase::UnsyncedStart && is_late {
                return self.wait_no_longer(cluster.events());
            }
            let kind = fault.kind;
            let Some(victim) = self.victim(fault.phase, cluster) else { continue };
            if let Some(episode) =
                self.tactics.episode(fault, cluster.servers()[victim].id, cluster, &mut self.choices)
            {
                self.planned.remove(position);
                self.counter(kind).fired += 1;
                return self.episodes.push(episode);
            }
            let fault = match self.tactics.strike(kind, victim, cluster, &mut self.choices) {
                Strike::Usual => self.strike(kind, victim, cluster),
                Strike::Special(fault) => Some(fault),
                Strike::Waits => None,
            };
            if let Some(fault) = fault {
                let requests = requests::choose(kind, victim, &fault, cluster, &mut self.choices);
                if self.carry_out(kind, fault, cluster) {
                    self.planned.remove(position);
                    // A server may refuse the request, or be down.
                    requests.into_iter().for_each(|request| _ = cluster.apply(request));
                    return;
                }
            }
        }
    }

    /// What a fault of this kind does to that server; `None` if it cannot strike there.
    fn strike(&mut self, kind: FaultKind, victim: usize, cluster: &Cluster) -> Option<Fault> {
        let server = cluster.servers()[victim].id;
        let lasting =
            |action, end, proof| Some(Fault { actions: vec![action], end: vec![end], within: 4, proof });
        let down = |action| lasting(action, Action::Start(server), Proof::AtOnce);
        match kind {
            FaultKind::Crash => down(Action::Crash(server)),
            FaultKind::PowerLoss => down(Action::LosePower { server, fate: None }),
            FaultKind::Stop => down(Action::Stop(server)),
            FaultKind::Pause => lasting(Action::Pause(server), Action::Resume(server), Proof::Resumed),
            FaultKind::Partition => {
                partition::strike(partition::parts(victim, cluster, &mut self.choices), cluster)
            }
            FaultKind::OneWayCut => {
                partition::strike(partition::one_way(victim, cluster, &mut self.choices), cluster)
            }
            FaultKind::Transfer => self.transfer(victim, cluster),
            FaultKind::Hold => held::strike(server, cluster, &mut self.choices),
            FaultKind::Change => self.change_members(cluster),
            FaultKind::FailingDisk => Some(disks::failing(victim, cluster, &mut self.choices)),
            FaultKind::FullDisk => Some(disks::full(server)),
            FaultKind::SlowDisk => disks::slow(server, cluster, &mut self.choices),
            FaultKind::RottenDisk => self.corrupt(victim, cluster),
            FaultKind::Mistake => mistakes::strike(victim, cluster, &mut self.choices),
            FaultKind::Return => self.depose(cluster),
            FaultKind::StrayRequest => self.stray_request(victim, cluster),
            FaultKind::RepeatedRead => self.lose_answer_to_read(server, cluster),
            FaultKind::LateRejection => self.hold_rejection(victim, cluster),
            // A quiet period strikes no server. A permanent loss strikes at the beginning of the
            // recovery phase. Short terms and preemptions last for a whole run, or are episodes.
            FaultKind::Lull | FaultKind::LostServer | FaultKind::ShortTerm | FaultKind::Preemption => None,
        }
    }

    fn transfer(&mut self, victim: usize, cluster: &Cluster) -> Option<Fault> {
        let leader = cluster.leader().filter(|&leader| leader != victim)?;
        let (server, to) = (cluster.servers()[leader].id, cluster.servers()[victim].id);
        let order = Action::Order { server, control: Control::Transfer(to) };
        let mut fault = Fault { actions: vec![order], end: Vec::new(), within: 0, proof: Proof::AtOnce };
        let may_cut = !cluster.options().is_without(FaultKind::OneWayCut.name());
        if may_cut && self.choices.chance(Site::of(labels::FAULT_PARTITION, server.number()), 1, 4) {
            // The leader does not hear that it is deposed.
            let cut = partition::strike(partition::deaf(leader, cluster), cluster)?;
            fault.actions.extend(cut.actions);
            (fault.end, fault.within) = (cut.end, 2);
        }
        Some(fault)
    }

    /// Carries out the actions of a fault. Returns whether at least one of them could be carried
    /// out.
    fn carry_out(&mut self, kind: FaultKind, fault: Fault, cluster: &mut Cluster) -> bool {
        let Fault { actions, end, within, proof } = fault;
        let shown = proof.count(&end, cluster);
        let mut struck = false;
        for action in actions {
            let ends_role = crashes_non_follower(&action, cluster);
            let order = match &action {
                Action::Order { control, .. } => Some(control.clone()),
                _ => None,
            };
            let Ok(effect) = self.apply(action, cluster) else { continue };
            // The server waits for a write, and can carry out the order a little later.
            if matches!(&effect, Effect::Refused(reason) if reason == WRITE_UNDER_WAY) {
                continue;
            }
            match order.filter(|_| effect == Effect::Done) {
                Some(Control::Change(change)) => self.note_joining(&change, cluster),
                Some(Control::Transfer(to)) if kind == FaultKind::Transfer => self.note_transfer(to, cluster),
                _ => (),
            }
            struck = true;
            if kind == FaultKind::StrayRequest && effect == Effect::Done {
                self.count_optional(kind);
            }
            self.count_effect(kind, &effect, ends_role);
        }
        if !struck {
            return false;
        }
        if kind == FaultKind::Change {
            self.note_change(cluster);
        }
        self.counter(kind).fired += 1;
        if within != 0 {
            let until = cluster.now() + self.length(cluster, kind, within);
            self.keep(OngoingFault { kind, until, actions: end, proof, shown });
        }
        true
    }

    /// Carries out a fault that is a single action, and has no end. Returns whether it was accepted.
    fn strike_once(&mut self, kind: FaultKind, action: Action, cluster: &mut Cluster) -> bool {
        let ends_role = crashes_non_follower(&action, cluster);
        match self.apply(action, cluster) {
            Err(_) | Ok(Effect::Refused(_)) => false,
            Ok(effect) => {
                self.counter(kind).fired += 1;
                self.count_effect(kind, &effect, ends_role);
                true
            }
        }
    }

    /// Counts the immediate effects of a crash.
    fn count_effect(&mut self, kind: FaultKind, effect: &Effect, ends_role: bool) {
        let Effect::Crashed(report) = effect else { return };
        self.counter(kind).effective += u64::from(is_effective_crash(kind, effect, ends_role));
        let torn = self.counters.entry("torn_sector").or_default();
        torn.fired += report.sectors_torn;
        torn.effective += report.sectors_mixed;
        self.counters
            .entry("large_block")
            .or_default()
            .add(FaultCounters::of_effects(report.sectors_together));
    }

    /// Chooses how long a fault lasts: at most `most` times the longest election timeout.
    fn length(&mut self, cluster: &Cluster, kind: FaultKind, most: u64) -> Span {
        let unit = cluster.options().longest_election_timeout();
        let site = Site::of(labels::FAULT_LENGTH, kind as u64);
        // The length is chosen in quarters, so that some faults end before any server notices them.
        unit * self.choices.range(site, 1, 4 * most) / 4
    }

    /// Keeps a fault until its end.
    fn keep(&mut self, fault: OngoingFault) {
        let position = self.lasting.partition_point(|other| other.until <= fault.until);
        self.lasting.insert(position, fault);
    }

    /// Ends a fault, and counts whether it took effect.
    fn end(&mut self, fault: OngoingFault, cluster: &mut Cluster) {
        if fault.kind == FaultKind::RottenDisk {
            return self.end_corruption(fault, cluster);
        }
        let OngoingFault { kind, until: _, actions, proof, shown } = fault;
        let now_shown = proof.count(&actions, cluster);
        if kind == FaultKind::Mistake {
            self.correct_later(&actions, now_shown, cluster);
        }
        let comes_back = kind == FaultKind::Return && self.comes_back(&actions, cluster);
        let effects =
            actions.into_iter().filter_map(|action| self.undo(action, cluster).ok()).collect::<Vec<_>>();
        let effective = match proof {
            Proof::AtOnce => comes_back,
            Proof::Growth(_) => shown < now_shown,
            Proof::Released => shown < now_shown && !effects.is_empty(),
            Proof::Resumed => effects.iter().any(|e| matches!(e, Effect::Resumed { waited: 1.. })),
        };
        match kind {
            // Few implementations hand leadership back, so this fault counts as planned only when
            // it takes effect.
            FaultKind::Return => self.counter(kind).armed += u64::from(comes_back),
            FaultKind::Change => self.see_to_members(cluster),
            FaultKind::RepeatedRead | FaultKind::LateRejection => self.awaited = None,
            _ => (),
        }
        self.counter(kind).effective += u64::from(effective);
    }

    /// Carries out an action that ends a fault. A server may restart with another version of its
    /// implementation.
    fn undo(&mut self, action: Action, cluster: &mut Cluster) -> Applied {
        if let Action::Start(id) = action
            && let Some(place) = cluster.servers().iter().position(|server| server.id == id)
            && !cluster.status(place).hears()
            && self.tactics.may_change_version(self)
            && !cluster.options().is_without(UPGRADE)
        {
            let (version, next) = cluster.versions(place);
            let others = next.filter(|other| *other != version).collect::<Vec<_>>();
            let site = Site::of(labels::FAULT_VERSION, id.number());
            let chosen = self.choices.choose(site, 1 + others.len() as u64).checked_sub(1);
            if let Some(version) = chosen.map(|chosen| others[chosen as usize])
                && cluster.apply(Action::ChangeVersion { server: id, version }).is_ok()
            {
                self.count_upgrades(1);
            }
        }
        cluster.apply(action)
    }
}

/// `ends_role` is true if a leader or a candidate crashed.
fn is_effective_crash(kind: FaultKind, effect: &Effect, ends_role: bool) -> bool {
    let Effect::Crashed(report) = effect else { return false };
    match kind {
        FaultKind::PowerLoss => 0 < report.bytes_lost,
        // A follower without open disk requests loses nothing.
        FaultKind::Crash => ends_role || 0 < report.requests_abandoned,
        _ => kind == FaultKind::Stop,
    }
}

/// Returns `true` if the action crashes a leader or a candidate. Call this before the crash ends the role.
fn crashes_non_follower(action: &Action, cluster: &Cluster) -> bool {
    let Action::Crash(server) = action else { return false };
    cluster.shown(*server).is_some_and(|shown| shown.role != Role::Follower)
}
