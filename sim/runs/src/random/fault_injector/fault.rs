//! The interface of all faults, for Rafts and for services.
//!
//! Each row of the table in `model.rs` names a [`Fault`]. Choose the simplest form that fits:
//!
//! | the fault | write | example |
//! |---|---|---|
//! | begins, and ends after a random time | a function that returns [`Strike::Timed`] | `processes.rs` |
//! | is a sequence of actions and waits | a function that returns [`Strike::Episode`] | `hold_thread` in `black_box/plans.rs` |
//! | reacts to elections or messages, or has state | a type that implements the trait | `held.rs`, `returns.rs` |
//!
//! Such a function has the arguments of [`Fault::strike`]. The injector counts a fault as planned
//! and as injected. Its effect is counted by a [`Proof`], by a stage of its episode, or by the fault
//! itself in `turn.counters`.

use std::{
    fmt, mem,
    panic::{RefUnwindSafe, UnwindSafe},
};

use wavetank_process::raft_core::NodeId;

use super::{Armed, FaultKind, FaultTimer, Phase, Proof, Turn, episodes::Plan};
use wavetank_engine::cluster::action::Action;

/// The behaviour of one kind of fault. A run has one value for each kind, however often it strikes.
///
/// The bounds preserve the auto traits of the public injector.
pub(super) trait Fault: Send + Sync + UnwindSafe + RefUnwindSafe + 'static {
    /// Is called when a planned fault is due, and its phase has come. After `None`, the fault stays
    /// planned, and is tried again after the next event. This must not add or remove planned faults.
    fn strike(&mut self, _: &mut Turn<'_>, _victim: NodeId, _: Phase) -> Option<Strike> {
        None
    }

    /// Is called after each event of the fault phase, except during a quiet period or an exclusive episode.
    fn after_event(&mut self, _: &mut Turn<'_>) -> Watch {
        Watch::Idle
    }

    /// Is called whenever a server has become the leader.
    fn after_election(&mut self, _: &mut Turn<'_>) {}

    /// Is called when a timer of this kind expires.
    fn end(&mut self, turn: &mut Turn<'_>, timer: FaultTimer) {
        turn.end(timer);
    }

    /// Decides what becomes of a timer of this kind when all faults are healed.
    fn healing(&self, _: &FaultTimer) -> Healing {
        Healing::Expire
    }

    /// Returns `true` while the fault phase has to continue after its planned end.
    fn delays_recovery(&mut self, _: &mut Turn<'_>) -> bool {
        false
    }

    /// Is called once, when the fault phase ends.
    fn before_recovery(&mut self, _: &mut Turn<'_>) {}
}

impl<F> Fault for F
where
    F: Fn(&mut Turn<'_>, NodeId, Phase) -> Option<Strike>,
    F: Send + Sync + UnwindSafe + RefUnwindSafe + 'static,
{
    fn strike(&mut self, turn: &mut Turn<'_>, victim: NodeId, phase: Phase) -> Option<Strike> {
        self(turn, victim, phase)
    }
}

/// Never strikes.
impl Fault for () {}

/// How a fault begins.
pub(super) enum Strike {
    /// Applies `actions` now, and sets a [`FaultTimer`] for `end`. If none of the actions is possible,
    /// the fault stays planned. It lasts for at most `max_timeouts` of the longest election timeouts.
    Timed { actions: Vec<Action>, end: Vec<Action>, max_timeouts: u64, proof: Proof },
    /// Plays an [episode](super::episodes) while other faults continue.
    Episode(Plan),
    /// Plays an episode while other faults wait. For a service, it begins once that accepts writes, and
    /// only such an episode may send requests.
    ExclusiveEpisode(Plan),
    /// The fault has applied its actions itself.
    Applied,
}

/// What a fault needs after an event.
pub(super) enum Watch {
    /// No further events, until it strikes again.
    Idle,
    /// The next event.
    Active,
    /// The next event, and no other fault may act before it.
    Exclusive,
}

pub(super) enum Healing {
    Expire,
    Cancel,
    Keep,
}

/// The order in which faults see an event. Among equals, it is that of the table.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Precedence {
    First,
    Normal,
    Last,
}

/// The injector's part of a row in the table. A row may set any field after `fault`.
pub(super) struct Spec {
    pub(super) kind: FaultKind,
    pub(super) fault: Box<dyn Fault>,
    /// Each planned fault waits for one of these, chosen at random.
    pub(super) phases: [Phase; 4],
    /// Whether it may wait for a joint configuration instead, in a run with membership changes.
    pub(super) may_await_joint: bool,
    /// Whether it is a property of a run, and does not strike at planned moments.
    pub(super) lasts_whole_run: bool,
    pub(super) armed: Armed,
    pub(super) precedence: Precedence,
}

impl Spec {
    pub(super) fn new(kind: FaultKind, fault: impl Fault) -> Self {
        Self {
            kind,
            fault: Box::new(fault),
            phases: [Phase::Any; 4],
            may_await_joint: true,
            lasts_whole_run: false,
            armed: Armed::Always,
            precedence: Precedence::Normal,
        }
    }
}

/// The faults of a run.
pub(super) struct Faults {
    /// Indexed by kind.
    specs: Vec<Spec>,
    /// The faults that are not idle, sorted.
    watching: Vec<(Precedence, FaultKind)>,
}

impl fmt::Debug for Faults {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Faults").finish_non_exhaustive()
    }
}

impl Faults {
    pub(super) fn new(specs: Vec<Spec>) -> Self {
        let mut faults = Self { specs, watching: Vec::new() };
        faults.watch_all();
        faults
    }

    pub(super) fn spec(&self, kind: FaultKind) -> &Spec {
        &self.specs[kind as usize]
    }

    /// Lets a fault see events until it is idle.
    pub(super) fn watch(&mut self, kind: FaultKind) {
        let watcher = (self.spec(kind).precedence, kind);
        if let Err(index) = self.watching.binary_search(&watcher) {
            self.watching.insert(index, watcher);
        }
    }

    pub(super) fn watch_all(&mut self) {
        FaultKind::ALL.iter().for_each(|kind| self.watch(*kind));
    }

    pub(super) fn stop_watching(&mut self) {
        self.watching.clear();
    }
}

impl Turn<'_> {
    /// Calls a fault. If it heals the cluster meanwhile, its own timers get the trait's default methods.
    pub(super) fn with_fault<T>(
        &mut self,
        kind: FaultKind,
        call: impl FnOnce(&mut dyn Fault, &mut Self) -> T,
    ) -> T {
        let mut fault = mem::replace(&mut self.faults.specs[kind as usize].fault, Box::new(()));
        let result = call(&mut *fault, self);
        self.faults.specs[kind as usize].fault = fault;
        result
    }

    pub(super) fn with_each_fault(&mut self, call: fn(&mut dyn Fault, &mut Self)) {
        FaultKind::ALL.iter().for_each(|kind| self.with_fault(*kind, call));
    }

    /// Shows the last event to the faults that watch. Returns whether another fault may strike.
    pub(super) fn notify_watchers(&mut self) -> bool {
        let mut next = 0;
        while let Some(&(_, kind)) = self.faults.watching.get(next) {
            match self.with_fault(kind, Fault::after_event) {
                Watch::Idle => _ = self.faults.watching.remove(next),
                Watch::Active => next += 1,
                Watch::Exclusive => return false,
            }
        }
        true
    }
}
