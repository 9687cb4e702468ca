//! Visits states sequentially and computes the successors of each.

use std::{collections::BTreeMap, iter, ops::Range};

use wavetank_process::{StateHasher, raft_core::Term};

use super::{
    Ending, Scope,
    position::{Next, Position, SearchTurn},
    tree::Tree,
};
use crate::random::run::{self, Doubt, Inconclusive, Verdict};
use wavetank_engine::{
    cluster::{Cluster, Keep, State, Unrecognised, action::Action},
    limits::cutoff::Cutoff,
};

/// What was found from a few states.
#[derive(Default)]
pub(super) struct Part {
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
    /// The first turn that led to a violation, or `None` if the cluster did not recover after this
    /// state. Nothing was tried after it.
    pub(super) violation: Option<(u32, Option<SearchTurn>)>,
}

impl Part {
    /// Counts a step by the place of its kind, and what has interrupted it.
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

/// Makes the cluster with which the search begins.
pub(super) type Make<'s> = &'s (dyn Fn(Keep) -> Cluster + Sync);

/// Visits states, and keeps the clusters of those that it has found.
pub(super) struct Worker<'s> {
    make: Make<'s>,
    scope: &'s Scope,
    /// States that are visited next, by the state before and the turn.
    kept: BTreeMap<(u32, SearchTurn), Box<Position>>,
    /// Copies of states on the way to the last one that was reached from the beginning, each with its
    /// depth, and that way.
    copies: Vec<(usize, Position)>,
    way: Vec<SearchTurn>,
    hasher: StateHasher,
}

/// How many states each thread keeps. Others are reached again from the beginning, which takes
/// longer.
const MOST_KEPT: usize = 1 << 13;

impl<'s> Worker<'s> {
    pub(super) fn new(make: Make<'s>, scope: &'s Scope) -> Self {
        Self {
            make,
            scope,
            kept: BTreeMap::new(),
            copies: Vec::new(),
            way: Vec::new(),
            hasher: StateHasher::default(),
        }
    }

    /// Where the search begins.
    pub(super) fn begin(&self) -> Position {
        Position::new((self.make)(Keep::default()), self.scope)
    }

    /// Tries everything that can happen next in these states. `None` if that is cut off.
    pub(super) fn visit(&mut self, tree: &Tree, states: Range<u32>, cutoff: &Cutoff) -> Option<Part> {
        let kinds = vec![0; self.scope.options.len() + 2];
        let mut part = Part { kinds, ..Part::default() };
        for state in states {
            if cutoff.is_due() {
                return None;
            }
            self.go_on_from(tree, state, &mut part, cutoff)?;
            if part.violation.is_some() {
                break;
            }
        }
        Some(part)
    }

    /// Forgets the kept states before this one, which were visited or are not new.
    pub(super) fn forget_before(&mut self, parent: u32) {
        self.kept = self.kept.split_off(&(parent, SearchTurn::FIRST));
    }

    /// A state that was found before.
    fn reach(&mut self, tree: &Tree, state: u32) -> Position {
        if let Some(position) = tree.way_to(state).next().and_then(|last| self.kept.remove(&last)) {
            return *position;
        }
        let way = tree.turns_to(state);
        let shared = way.iter().zip(&self.way).take_while(|(one, other)| one == other).count();
        self.copies.retain(|(depth, _)| *depth <= shared);
        let copy = self.copies.last().and_then(|(depth, copy)| Some((*depth, copy.fork_for(None)?)));
        let (depth, mut position) = copy.unwrap_or_else(|| (0, self.begin()));
        for (depth, turn) in (depth..).zip(&way[depth..]) {
            // The next state is probably reached from here as well.
            if (depth == 0 || depth + 1 == way.len())
                && self.copies.last().is_none_or(|(last, _)| *last < depth)
                && position.state(&mut self.hasher).is_ok()
                && let Some(copy) = position.fork_for(None)
            {
                self.copies.push((depth, copy));
            }
            position = position.go(self.scope, *turn, &mut self.hasher);
        }
        self.way = way;
        position
    }

    /// Tries everything that can happen next in one state.
    fn go_on_from(&mut self, tree: &Tree, state: u32, part: &mut Part, cutoff: &Cutoff) -> Option<()> {
        let position = self.reach(tree, state);
        let before = if self.scope.recovers { position.state(&mut self.hasher).ok() } else { None };
        let all = position.next(self.scope, &mut self.hasher);
        let interruptions = position.interruptions(self.scope);
        let mut places =
            (0..all.len()).filter(|place| !position.may_leave_out(&all[*place])).collect::<Vec<_>>();
        places.reverse();
        // The last step needs no copy, unless the position is needed afterwards.
        let mut position = Some(position);
        let keeps_position = !interruptions.is_empty() || self.scope.recovers;
        let mut is_final = true;
        while let Some(place) = places.pop() {
            for what in iter::once(None).chain(interruptions.iter().copied().map(Some)) {
                // The disk has given some answers before an interruption.
                for answers in 0..if what.is_some() { u8::MAX } else { 1 } {
                    if cutoff.is_due() {
                        return None;
                    }
                    let is_last = places.is_empty() && !keeps_position;
                    let next = Some(&all[place]);
                    let copy = position.as_ref().filter(|_| !is_last).and_then(|now| now.fork_for(next));
                    let now = copy.or_else(|| position.take_if(|_| is_last));
                    let now = now.unwrap_or_else(|| self.reach(tree, state));
                    let turn =
                        SearchTurn { step: place as u16, interruption: what.map(|what| (what, answers)) };
                    let Some(after) = self.take(turn, &all, now, part) else { break };
                    if after.cluster.violation().is_some() {
                        part.violation = Some((state, Some(turn)));
                        return Some(());
                    }
                    let reached = part.recognised(after.state(&mut self.hasher));
                    is_final &=
                        before.as_ref().zip(reached.as_ref()).is_some_and(|(one, other)| one.covers(other));
                    if reached.as_ref().is_none_or(|reached| !tree.covers(reached)) {
                        // A process that cannot say what its state is may be unable to make a copy, too.
                        if self.kept.len() < MOST_KEPT && reached.is_some() {
                            self.kept.insert((state, turn), Box::new(after));
                        }
                        part.found.push((state, turn, reached));
                    }
                }
            }
        }
        if let Some(position) = position.filter(|_| self.scope.recovers && is_final) {
            part.kinds[self.scope.options.len() + 1] += 1;
            match cutoff.apply(|| recover(position.cluster))? {
                Verdict::Pass => (),
                Verdict::Fail(_) => part.violation = Some((state, None)),
                Verdict::Inconclusive(reason) => _ = part.doubt.get_or_insert(reason),
            }
        }
        Some(())
    }

    /// Takes a turn. `None` if it is impossible.
    fn take(&mut self, turn: SearchTurn, all: &[Next], now: Position, part: &mut Part) -> Option<Position> {
        let kind = all[usize::from(turn.step)].place();
        let term_before = term_of_leader(&now.cluster);
        match now.after(self.scope, all, turn, &mut self.hasher) {
            Ok(after) => {
                part.has_election |= term_before < term_of_leader(&after.cluster);
                let interruption = turn.interruption.and_then(|(what, _)| self.scope.place_of(what));
                part.count(kind, interruption, &after);
                Some(after)
            }
            Err(reason) => {
                if turn.interruption.is_none() {
                    part.refused.entry(kind).or_insert(reason);
                }
                None
            }
        }
    }

    /// Repeats the way to a violation, and records it.
    pub(super) fn replay(&mut self, tree: &Tree, last: u32, turn: Option<SearchTurn>) -> Ending {
        let cluster = (self.make)(Keep { recording: true, ..Keep::default() });
        let begin = Position::new(cluster, self.scope);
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
