//! Visits states sequentially and computes the successors of each.
//!
//! - A [`Position`] is a live cluster, with what remains of the budgets in the [`Scope`].
//! - A [`State`] is the digest of a position. The [`Tree`] numbers the states with a `u32`. A position
//!   that has no digest is *unrecognised*, and counts as new each time.
//! - A *step* ([`Next`]) is one action, such as the delivery of a message.
//! - A [turn](SearchTurn) is a step, which a power loss or a slow disk may interrupt.
//! - A state *covers* another if everything that can happen after the other can also happen after it.
//!
//! A visit tries the turns that are possible in a state, except for steps that are tried in another order.
//! A turn consumes a position, so each gets a copy. If the scope asks for it, a state that covers all its
//! successors must also survive the recovery phase.

use std::{collections::BTreeMap, ops::Range};

use wavetank_process::{StateHasher, raft_core::Term};

use super::{
    Ending, Scope,
    cache::{MakeCluster, PositionCache},
    position::{Next, Position, SearchTurn},
    scope::Interruption,
    tree::Tree,
};
use crate::random::run::{self, Doubt, Inconclusive, Verdict};
use wavetank_engine::{
    cluster::{Cluster, Keep, State, Unrecognised, action::Action},
    limits::cutoff::Cutoff,
};

/// What was found from a few states.
#[derive(Default)]
pub(super) struct Discoveries {
    /// The next states that are new: the state before each, the turn that led there, and the state
    /// itself, unless it cannot be recognised.
    pub(super) found: Vec<(u32, SearchTurn, Option<State>)>,
    /// How many steps were of each kind: the arrivals of messages, the options of the scope, and
    /// recoveries.
    pub(super) kinds: Vec<u64>,
    /// For each kind of step that was refused, the first reason.
    pub(super) refused: BTreeMap<usize, String>,
    /// Which checks were exercised, one bit for each.
    pub(super) exercised: u64,
    /// Whether a step has made a server the leader.
    pub(super) has_election: bool,
    /// How many of the next states cannot be recognised, and why not.
    pub(super) unrecognised: u64,
    pub(super) why_unrecognised: Option<Unrecognised>,
    /// The first reason why the states prove nothing.
    pub(super) doubt: Option<Doubt>,
    /// The first violation: the number of a state, and the turn from it that failed. The turn is `None` if
    /// the recovery phase failed from that state. Nothing was tried after the violation.
    pub(super) violation: Option<(u32, Option<SearchTurn>)>,
}

impl Discoveries {
    fn new(scope: &Scope) -> Self {
        let (arrivals, recoveries) = (1, 1);
        Self { kinds: vec![0; arrivals + scope.options.len() + recoveries], ..Self::default() }
    }

    fn count_recovery(&mut self) {
        *self.kinds.last_mut().expect("recoveries are the last kind") += 1;
    }

    /// Counts a step and its interruption, and records the checks that were exercised. `kind` is an index
    /// into `kinds`. `interruption` is an index into the scope's options, which begin at `kinds[1]`.
    fn count(&mut self, kind: usize, interruption: Option<usize>, after: &Position) {
        self.kinds[kind] += 1;
        if let Some(option) = interruption {
            self.kinds[option + 1] += 1;
        }
        self.exercised |= after.cluster.checker().checks().exercised();
        if 0 < after.cluster.tally().undescribed_messages {
            self.doubt.get_or_insert_with(|| {
                Inconclusive::UndescribedMessages
                    .because("messages could not be described, so their promises were not checked")
            });
        }
    }

    /// A state that was reached, if it can be recognised.
    fn recognised(&mut self, reached: Result<State, Unrecognised>) -> Option<State> {
        let reached = reached.map_err(|reason| {
            self.unrecognised += 1;
            self.why_unrecognised.get_or_insert(reason);
        });
        reached.ok()
    }
}

/// Why the remaining turns and states of a batch are not tried.
enum Stop {
    CutOff,
    /// See [`Discoveries::violation`].
    Violation(u32, Option<SearchTurn>),
}

/// What the visits of a few states share.
struct Batch<'b> {
    tree: &'b Tree,
    cutoff: &'b Cutoff,
    discoveries: Discoveries,
}

impl Batch<'_> {
    fn check_cutoff(&self) -> Result<(), Stop> {
        if self.cutoff.is_due() { Err(Stop::CutOff) } else { Ok(()) }
    }

    /// Runs the recovery phase from a state.
    fn recover(&mut self, state: u32, position: Position) -> Result<(), Stop> {
        self.discoveries.count_recovery();
        match self.cutoff.apply(|| recover(position.cluster)).ok_or(Stop::CutOff)? {
            Verdict::Pass => (),
            Verdict::Fail(_) => return Err(Stop::Violation(state, None)),
            Verdict::Inconclusive(reason) => _ = self.discoveries.doubt.get_or_insert(reason),
        }
        Ok(())
    }
}

/// The state that is being visited.
struct Origin {
    /// Its number in the tree.
    number: u32,
    /// `None` once the last turn has consumed it.
    position: Option<Position>,
    /// Everything that can happen next.
    steps: Vec<Next>,
    /// Its digest. It is only computed if the scope recovers.
    state: Option<State>,
    /// Whether every turn so far has only led back to this state.
    is_dead_end: bool,
}

impl Origin {
    fn fork_for(&self, turn: SearchTurn) -> Option<Position> {
        self.position.as_ref()?.fork_for(Some(&self.steps[usize::from(turn.step)]))
    }

    /// Whether a state is known to offer nothing beyond this one.
    fn covers(&self, reached: Option<&State>) -> bool {
        self.state.as_ref().zip(reached).is_some_and(|(state, reached)| state.covers(reached))
    }
}

/// Visits the states that one thread is given.
pub(super) struct Worker<'s> {
    scope: &'s Scope,
    pub(super) positions: PositionCache<'s>,
    hasher: StateHasher,
}

impl<'s> Worker<'s> {
    pub(super) fn new(make: MakeCluster<'s>, scope: &'s Scope) -> Self {
        Self { scope, positions: PositionCache::new(make, scope), hasher: StateHasher::default() }
    }

    /// Tries everything that can happen next in these states. `None` if that is cut off.
    pub(super) fn visit(
        &mut self,
        tree: &Tree,
        mut states: Range<u32>,
        cutoff: &Cutoff,
    ) -> Option<Discoveries> {
        let mut batch = Batch { tree, cutoff, discoveries: Discoveries::new(self.scope) };
        match states.try_for_each(|state| self.visit_state(state, &mut batch)) {
            Ok(()) => Some(batch.discoveries),
            Err(Stop::Violation(state, turn)) => {
                Some(Discoveries { violation: Some((state, turn)), ..batch.discoveries })
            }
            Err(Stop::CutOff) => None,
        }
    }

    fn visit_state(&mut self, number: u32, batch: &mut Batch<'_>) -> Result<(), Stop> {
        batch.check_cutoff()?;
        let position = self.positions.restore(batch.tree, number, &mut self.hasher);
        let state = if self.scope.recovers { position.state(&mut self.hasher).ok() } else { None };
        let steps = position.next(self.scope, &mut self.hasher);
        let needed = (0..).zip(&steps).filter(|(_, next)| !position.may_leave_out(next));
        let needed = Vec::from_iter(needed.map(|(step, _)| step));
        let interruptions = position.interruptions(self.scope);
        // The last step needs no copy, unless the position is needed afterwards.
        let consuming = needed.last().filter(|_| interruptions.is_empty() && !self.scope.recovers);

        let mut origin = Origin { number, position: Some(position), steps, state, is_dead_end: true };
        for &step in &needed {
            let consumes_origin = consuming == Some(&step);
            self.try_turn(SearchTurn { step, interruption: None }, consumes_origin, &mut origin, batch)?;
            for &interruption in &interruptions {
                self.try_interrupting(step, interruption, &mut origin, batch)?;
            }
        }
        match origin.position {
            Some(position) if self.scope.recovers && origin.is_dead_end => batch.recover(number, position),
            _ => Ok(()),
        }
    }

    /// Interrupts a step after each number of answers from the disk, until the disk has no more to give.
    fn try_interrupting(
        &mut self,
        step: u16,
        interruption: Interruption,
        origin: &mut Origin,
        batch: &mut Batch<'_>,
    ) -> Result<(), Stop> {
        for answers in 0..u8::MAX {
            let turn = SearchTurn { step, interruption: Some((interruption, answers)) };
            let was_possible = self.try_turn(turn, false, origin, batch)?;
            if !was_possible {
                break;
            }
        }
        Ok(())
    }

    /// Takes a turn, and notes the state to which it leads. Returns whether it was possible.
    fn try_turn(
        &mut self,
        turn: SearchTurn,
        consumes_origin: bool,
        origin: &mut Origin,
        batch: &mut Batch<'_>,
    ) -> Result<bool, Stop> {
        batch.check_cutoff()?;
        let at_hand = if consumes_origin { origin.position.take() } else { origin.fork_for(turn) };
        // Not every cluster can be copied.
        let before =
            at_hand.unwrap_or_else(|| self.positions.restore(batch.tree, origin.number, &mut self.hasher));
        let Some(after) = self.take(turn, &origin.steps, before, &mut batch.discoveries) else {
            return Ok(false);
        };
        if after.cluster.violation().is_some() {
            return Err(Stop::Violation(origin.number, Some(turn)));
        }
        let reached = batch.discoveries.recognised(after.state(&mut self.hasher));
        origin.is_dead_end &= origin.covers(reached.as_ref());
        if reached.as_ref().is_none_or(|reached| !batch.tree.covers(reached)) {
            // A process that cannot hash its state may be unable to copy it too.
            if reached.is_some() {
                self.positions.keep(origin.number, turn, after);
            }
            batch.discoveries.found.push((origin.number, turn, reached));
        }
        Ok(true)
    }

    /// Takes a turn, and counts it. `None` if it is impossible.
    fn take(
        &mut self,
        turn: SearchTurn,
        steps: &[Next],
        before: Position,
        discoveries: &mut Discoveries,
    ) -> Option<Position> {
        let kind = steps[usize::from(turn.step)].place();
        let term_before = term_of_leader(&before.cluster);
        match before.after(self.scope, steps, turn, &mut self.hasher) {
            Ok(after) => {
                discoveries.has_election |= term_before < term_of_leader(&after.cluster);
                let interruption = turn.interruption.and_then(|(what, _)| self.scope.place_of(what));
                discoveries.count(kind, interruption, &after);
                Some(after)
            }
            Err(reason) => {
                if turn.interruption.is_none() {
                    discoveries.refused.entry(kind).or_insert(reason);
                }
                None
            }
        }
    }

    /// Repeats the way to a violation, and records it.
    pub(super) fn replay(&mut self, tree: &Tree, last: u32, turn: Option<SearchTurn>) -> Ending {
        let begin = self.positions.begin(Keep { recording: true, ..Keep::default() });
        let position = tree
            .turns_to(last)
            .into_iter()
            .chain(turn)
            .fold(begin, |position, turn| position.go(self.scope, turn, &mut self.hasher));
        let mut cluster = position.cluster;
        if turn.is_none() {
            // This begins the recovery phase when the recording is played.
            _ = cluster.act(Action::StopClients);
        }
        let recording = cluster.take_recording();
        let violation = cluster.violation().cloned().or_else(|| recover(cluster).violation().cloned());
        let violation = violation.expect("the same steps lead to the same violation");
        Ending::Violation { violation: Box::new(violation), recording }
    }
}

/// The latest term that has a leader.
fn term_of_leader(cluster: &Cluster) -> Option<Term> {
    Some(cluster.leading_server()?.observation?.term)
}

/// Whether a cluster recovers.
fn recover(cluster: Cluster) -> Verdict {
    run::recover(cluster, run::RECOVERY_LIMIT).verdict
}
