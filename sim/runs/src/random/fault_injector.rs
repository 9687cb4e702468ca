//! The fault injector decides at which event, and in which protocol phase, each fault is injected.
//!
//! With a per-tick fault rate, most runs would have no crashes while others would have a dozen.
//! Instead, each run has a fixed number of faults of each kind. Every fault is scheduled for a
//! specific event, and some also wait for a critical moment, such as between a write and its sync.
//!
//! A fault is injected in five steps:
//!
//! 1. The table in [`model`](crate::random::model) limits the number of faults of each kind.
//! 2. [`swarm`](crate::random::swarm) chooses the number for a run.
//! 3. The `Schedule` chooses an event and a phase for each of these faults, and later its victim.
//! 4. The kind's `Fault` decides what to do to the victim. See `fault.rs` for how to write one.
//! 5. `Cluster::apply` executes the actions.
//!
//! Counters track how often each fault was planned (`armed`), was injected (`fired`), and took
//! effect. The last count matters because a crash that loses no data, or a partition that drops no
//! messages, tests nothing.

// The parts of the injector.
mod fault;
mod turn;
mod schedule;
mod timers;
mod episodes;
mod operator;
mod counters;
mod tactics;

// The faults.
mod processes;
mod snapshots;
mod partition;
mod held;
mod late_replies;
mod transfers;
mod returns;
mod preemptions;
mod disks;
mod waiting;
mod members;
mod lagging;
mod mistakes;
mod requests;
mod quiet_period;
mod losses;
mod terms;
#[cfg(feature = "services")]
mod black_box;

use std::collections::BTreeMap;

use crate::random::model::{UnlistedKind, fault_specs};
use counters::{Armed, Counters};
use episodes::Episodes;
use fault::{Fault, Faults, Healing, Precedence, Spec, Strike, Watch};
use operator::Operator;
use quiet_period::QuietPeriod;
use schedule::{Phase, Planned, Schedule};
use tactics::Tactics;
use terms::Terms;
use timers::{FaultTimer, Proof, Timers};
use turn::Turn;
use wavetank_engine::{
    cluster::Cluster,
    environment::{choices::Choices, odds::FaultOdds},
};

pub use crate::random::model::{Budget, FaultKind};
pub use counters::FaultCounters;

/// Injects the faults for a single run.
#[derive(Debug)]
pub struct FaultInjector {
    choices: Choices,
    budget: Budget,
    odds: FaultOdds,
    tactics: Box<dyn Tactics>,
    faults: Faults,
    schedule: Schedule,
    timers: Timers,
    episodes: Episodes,
    pub(crate) operator: Operator,
    counters: Counters,
    /// In a run of short terms, these take the place of the event loop until the recovery phase.
    terms: Option<Terms>,
}

impl FaultInjector {
    /// Plans the faults in a budget. `choices` determines when each fault is injected and which
    /// servers it affects.
    pub fn plan(budget: &Budget, cluster: &Cluster, mut choices: Choices) -> Self {
        let (tactics, odds) = tactics::choose(cluster, &mut choices);
        let faults = Faults::new(fault_specs!().map(|spec| tactics.adapt(spec)).into());
        let operator = Operator::new(budget, cluster);

        let mut budget = budget.clone();
        if operator.members_change() {
            budget.lost_servers = 0;
        } else {
            (budget.changes, budget.scale_downs) = (0, 0);
        }
        if budget.changes == 0 || budget.partitions == 0 || !cluster.takes_snapshots() {
            budget.repeated_snapshots = 0;
        }
        if !tactics.may_corrupt(&budget, cluster) {
            budget.rotten_disks = 0;
        }
        let has_terms = 0 < budget.short_terms && faults.spec(FaultKind::ShortTerm).lasts_whole_run;
        let terms = has_terms.then(|| Terms::plan(&mut budget, cluster, &mut choices));

        let mut schedule = Schedule::default();
        let mut counters = Counters::default();
        for (kind, _, count) in budget.counts() {
            counters.arm(faults.spec(kind), count);
            schedule.plan(faults.spec(kind), count, &budget, &*tactics, &mut choices);
        }
        if operator::has_upgrade(cluster) {
            tactics.plan_upgrade(&mut schedule, cluster);
            counters.of(UnlistedKind::Upgrade).armed = 1;
        }
        let (timers, episodes) = Default::default();
        Self { choices, budget, odds, tactics, faults, schedule, timers, episodes, operator, counters, terms }
    }

    /// An injector without faults. Its operator still replaces lost members, if members change in
    /// runs of this budget.
    pub(crate) fn without_faults(budget: &Budget, cluster: &Cluster) -> Self {
        let operator = Operator::new(budget, cluster);
        Self { operator, ..Self::plan(&Budget::default(), cluster, Choices::quiet()) }
    }

    /// Unless the recovery phase has begun, drops the faults that have not struck, and plans new ones
    /// from this budget. Faults that have struck end as before. Servers that are down or paused for
    /// another reason are restarted or resumed at some time.
    pub(crate) fn plan_anew(&mut self, budget: &Budget, cluster: &Cluster, choices: Choices) {
        let new = Self::plan(budget, cluster, choices);
        self.choices = new.choices;
        self.operator.replan(&new.operator);
        if self.operator.is_recovering {
            return;
        }
        self.schedule.replan(new.schedule, self.progress(cluster));
        self.budget = budget.clone();
        self.terms = self.terms.take().or(new.terms);
        self.faults.watch_all();
        self.timers.adopt_failed_servers(cluster, &mut self.choices);
    }

    fn turn<'t>(&'t mut self, cluster: &'t mut Cluster) -> Turn<'t> {
        let Self { choices, budget, odds, faults, schedule, timers, episodes, operator, counters, .. } = self;
        let tactics = &mut *self.tactics;
        Turn {
            cluster,
            choices,
            budget,
            odds,
            tactics,
            faults,
            schedule,
            timers,
            episodes,
            operator,
            counters,
        }
    }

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
        let Some(mut terms) = self.terms.take() else { return self.turn(cluster).step() };
        let continues = terms.step(self.turn(cluster));
        self.terms = Some(terms);
        continues
    }

    /// Whether a fault needs the fault phase to continue after its planned end.
    pub(crate) fn delays_recovery(&mut self, cluster: &mut Cluster) -> bool {
        let mut turn = self.turn(cluster);
        FaultKind::ALL.iter().any(|kind| turn.with_fault(*kind, Fault::delays_recovery))
    }

    /// Injects the faults that wait for the end of the fault phase.
    pub(crate) fn before_recovery(&mut self, cluster: &mut Cluster) {
        self.turn(cluster).with_each_fault(Fault::before_recovery);
    }

    /// Ends all active faults and cancels those not yet injected. After this, the injector only
    /// acts as the operator, replacing lost members.
    pub fn end_faults(&mut self, cluster: &mut Cluster) {
        self.tactics.note_end(&self.budget, cluster);
        self.schedule.clear();
        self.terms = None;
        self.faults.stop_watching();
        cluster.stop_preempting();
        self.operator.is_recovering = true;
        self.turn(cluster).heal();
        self.timers = Timers::default();
        self.turn(cluster).operate();
    }

    /// Returns the counters for all faults, including network, disk and clock faults. The counts
    /// are only complete once the run has ended.
    pub fn counters(&self, cluster: &Cluster) -> BTreeMap<String, FaultCounters> {
        let mut counters = self.counters.clone();
        self.tactics.complete_counters(&mut counters, cluster);
        counters.into_report(cluster)
    }
}
