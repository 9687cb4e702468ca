//! Bounded model checking: explores every run within a small scope, visiting each state once.
//!
//! A random run that finds no bug proves nothing. This search does prove something, but only for a
//! [`Scope`]: a starting state and a small set of events, each of which can occur a limited number
//! of times. Messages may be delivered in any order or not at all. The search runs the real
//! implementation code, using the same [clusters](wavetank_engine::cluster) and checks as random runs.
//!
//! # Time does not advance
//!
//! Disks respond immediately unless they are slow, and messages between clients and servers are
//! delivered immediately. Timers never fire on their own. Instead, an election timeout is one of
//! the events that a scope can allow. A server that loses power restarts immediately, and its
//! unsynced data is lost.
//!
//! # State deduplication
//!
//! Most states can be reached in many ways. The search recognizes known states by a digest of
//! everything that affects future behaviour. Three further reductions shrink the state space:
//!
//! - A state is skipped if a known state is identical except for having more messages in flight.
//!   Those messages might never be delivered, so the known state allows everything that the skipped
//!   one does.
//! - If several identical messages are in flight on a link, only one is considered for the next
//!   delivery.
//! - Two steps that affect different servers commute, so only one of their orders is tried. The
//!   smaller step goes first, according to an ordering of steps that is the same in every state.
//!
//! Combined with deduplication, the last reduction could in principle hide states. This does not
//! happen, because states are visited in the order they were discovered and steps are tried in
//! sorted order. Among the shortest paths to a violation, the smallest one is never pruned, since
//! any reason to prune it would imply a smaller path.
//!
//! # Breadth-first order
//!
//! States are visited in order of depth, so the first violation found has one of the shortest
//! paths. For each state, the search stores a digest and how the state was reached. Each thread
//! also caches the clusters for some of the states it will visit next. Other clusters are rebuilt
//! from the initial state.
//!
//! The result does not depend on the number of threads, and an interrupted search can be
//! [resumed](Begun) later.

mod delivery;
mod scope;
mod position;
mod tree;
mod cache;
mod worker;
mod workers;

use std::{
    collections::BTreeMap,
    iter,
    ops::{ControlFlow, Range},
    sync::{PoisonError, RwLock},
    thread,
};

use serde::{Deserialize, Serialize};
use wavetank_process::StateHasher;

use crate::random::run::{Doubt, Inconclusive, Verdict};
use cache::{MakeCluster, PositionCache};
use position::SearchTurn;
use scope::{CAMPAIGN, Interruption};
pub use scope::{Possibility, Scope};
use tree::Tree;
pub use wavetank_engine::cluster::Unrecognised;
use wavetank_engine::{
    checking::{checks::Violation, names},
    cluster::{Cluster, Entry, Keep, State},
    environment::order::inserted,
    limits::cutoff::Cutoff,
};
use worker::{Discoveries, Worker};
use workers::Workers;

/// The kind of step that is a recovery.
const RECOVER: &str = "recover";

/// Why a search proves little if its campaigns were all lost, and the usual cause.
const NO_ELECTION: &str = "no `campaign` won an election, so no change of leader was checked. Time does not \
    pass in a search, so a server that has a leader may refuse every candidate: set `check_quorum: false` and \
    `pre_vote: false` in `cluster`. If the Raft sends its messages only at a tick, add `wake` to `may`";

/// The results of a search so far. Each progress update can be saved to resume the search later.
/// See [`Begun`].
#[derive(Clone, Debug, Serialize, Deserialize)]
#[non_exhaustive]
pub struct Searched {
    /// The number of distinct states reached.
    pub states: u64,
    /// The number of steps tried from these states.
    pub steps: u64,
    /// The number of steps needed to reach the most recent state.
    pub depth: u64,
    /// The number of steps of each kind. Message deliveries are listed first and recoveries last.
    pub kinds: Vec<(String, u64)>,
    /// Whether each check was exercised. This is empty until the search ends.
    #[serde(skip)]
    pub checks: BTreeMap<&'static str, bool>,
    /// The number of states that could not be hashed, and the reason for the first one. Such a
    /// state is treated as new every time it is reached.
    pub unrecognised: Option<(u64, String)>,
    /// The outcome of the search.
    #[serde(skip, default = "Ending::interrupted")]
    pub ending: Ending,
    /// Why the search proves nothing although it is complete.
    doubt: Option<Doubt>,
    /// Whether the scope allows campaigns, and no server has become leader yet.
    #[serde(default)]
    lacks_election: bool,
    /// For each kind of step that was refused, the first reason.
    refused: BTreeMap<usize, String>,
    /// Which checks were exercised, one bit for each.
    exercised: u64,
    /// The states of the present depth that were not visited yet.
    level: Range<u32>,
    /// The states that are new since this was shown last.
    found: Vec<SavedState>,
}

/// A state as it is saved: the number of the state before, the turn that led from there, and the two parts of
/// the [`State`]. A file has millions of these, so their parts have no names.
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SavedState(u32, SavedTurn, u128, Vec<u64>);

/// The fields of a [`SearchTurn`].
#[derive(Clone, Debug, Serialize, Deserialize)]
struct SavedTurn(u16, Option<(Interruption, u8)>);

/// The outcome of a search.
#[derive(Clone, Debug)]
pub enum Ending {
    /// Every state was visited and no violation was found.
    Complete,
    /// A check found a violation. The recording is one of the shortest paths to it.
    Violation {
        /// The violation.
        violation: Box<Violation>,
        /// All actions since the cluster was started.
        recording: Vec<Entry>,
    },
    /// The search was stopped for the given reason. The unvisited states may contain violations.
    Unfinished(String),
}

impl Ending {
    fn interrupted() -> Self {
        Self::Unfinished("the search was interrupted".to_owned())
    }
}

impl Searched {
    /// Only the state with which a search begins.
    fn new(begin: &Cluster, scope: &Scope) -> Self {
        let kinds = iter::once("message").chain(scope.options.iter().map(|kind| &*kind.name));
        let kinds = kinds.chain(scope.recovers.then_some(RECOVER));
        Self {
            states: 1,
            steps: 0,
            depth: 0,
            kinds: kinds.map(|name| (name.to_owned(), 0)).collect(),
            checks: BTreeMap::new(),
            unrecognised: None,
            ending: Ending::interrupted(),
            doubt: None,
            lacks_election: scope.options.iter().any(|option| option.name == CAMPAIGN),
            refused: BTreeMap::new(),
            exercised: begin.checker().checks().exercised(),
            level: 0..1,
            found: Vec::new(),
        }
    }

    /// Returns the verdict. A complete search is inconclusive if some event in the scope was never
    /// possible, because the search then proves nothing about that event. The same holds if the scope
    /// allows [campaigns](Possibility::campaign), and no server ever became leader.
    pub fn verdict(&self) -> Verdict {
        let never = self.kinds.iter().enumerate().skip(1).find(|(_, (_, times))| *times == 0);
        match (&self.ending, &self.doubt, never) {
            (Ending::Violation { violation, .. }, ..) => Verdict::Fail((**violation).clone()),
            (Ending::Unfinished(reason), ..) => Verdict::Inconclusive(
                Inconclusive::Interrupted.because(format!("not every state was visited: {reason}")),
            ),
            (Ending::Complete, Some(doubt), _) => Verdict::Inconclusive(doubt.clone()),
            (Ending::Complete, None, Some((kind, (name, _)))) => {
                let reason = self.refused.get(&kind).map(|reason| format!(": {reason}")).unwrap_or_default();
                Verdict::Inconclusive(
                    Inconclusive::ImpossibleEvent.because(format!("`{name}` was never possible{reason}")),
                )
            }
            (Ending::Complete, None, None) if self.lacks_election => {
                Verdict::Inconclusive(Inconclusive::NoElection.because(NO_ELECTION))
            }
            (Ending::Complete, None, None) => Verdict::Pass,
        }
    }

    /// Adds what was found from a few states, but not the next states.
    fn add(&mut self, part: &mut Discoveries) {
        self.exercised |= part.exercised;
        self.lacks_election &= !part.has_election;
        for ((_, all), times) in self.kinds.iter_mut().zip(&part.kinds) {
            *all += times;
            self.steps += times;
        }
        for (kind, reason) in std::mem::take(&mut part.refused) {
            self.refused.entry(kind).or_insert(reason);
        }
        if let Some(reason) = part.why_unrecognised.take() {
            self.unrecognised.get_or_insert_with(|| (0, reason.to_string())).0 += part.unrecognised;
        }
        self.doubt = self.doubt.take().or(part.doubt.take());
    }

    /// Adds a state to the tree, if it is new.
    fn add_state(&mut self, tree: &mut Tree, parent: u32, turn: SearchTurn, state: Option<State>) {
        if let Some(State { rest, messages }) = tree.add(parent, turn, state) {
            self.found.push(SavedState(
                parent,
                SavedTurn(turn.step, turn.interruption),
                *rest,
                messages.clone(),
            ));
            self.states = tree.len().into();
        }
    }
}

/// The saved state of an interrupted search. To resume the search, add all the progress updates
/// that [`search`] reported, in their original order.
#[derive(Default)]
#[expect(missing_debug_implementations, reason = "it has millions of states")]
pub struct Begun {
    tree: Tree,
    last: Option<Searched>,
}

impl Begun {
    /// Adds the next progress update. Returns `false` if it does not follow from the previous ones.
    #[must_use]
    pub fn add(&mut self, mut next: Searched) -> bool {
        for SavedState(parent, SavedTurn(step, interruption), rest, messages) in next.found.drain(..) {
            // Only the first state names itself.
            if self.tree.len().max(1) <= parent {
                return false;
            }
            self.tree.add(parent, SearchTurn { step, interruption }, Some(State { rest, messages }));
        }
        let is_next = next.states == u64::from(self.tree.len()) && next.level.end <= self.tree.len();
        self.last = Some(next);
        is_next
    }
}

/// How many states are visited between two calls of `go_on`. Without copies, each takes longer.
const BATCH: usize = 1 << 14;
const BATCH_WITHOUT_COPIES: usize = 1 << 8;

/// Explores every run within a scope. `make` creates the initial cluster, and must always produce
/// the same state. `go_on` is called periodically with the results so far, and can stop the search.
///
/// # Errors
/// Returns an error if some part of the cluster does not support state hashing.
pub fn search(
    make: impl Fn(Keep) -> Cluster + Sync,
    scope: Scope,
    go_on: impl FnMut(&Searched) -> ControlFlow<String>,
) -> Result<Searched, Unrecognised> {
    continue_search(Begun::default(), make, scope, go_on)
}

/// Resumes a [`search`], which must use the same scope and implementation. The result is the same
/// as if the search had never been interrupted.
///
/// # Errors
/// Returns an error in the same cases as [`search`].
pub fn continue_search(
    begun: Begun,
    make: impl Fn(Keep) -> Cluster + Sync,
    scope: Scope,
    mut go_on: impl FnMut(&Searched) -> ControlFlow<String>,
) -> Result<Searched, Unrecognised> {
    let (make, scope) = (&make as MakeCluster<'_>, &scope.complete());
    let begin = Cutoff::NEVER.enter(|| PositionCache::new(make, scope).begin(Keep::default()));
    let batch = if begin.can_be_copied() { BATCH } else { BATCH_WITHOUT_COPIES };
    let names = begin.cluster.checker().checks().names().collect::<Vec<_>>();
    let first = begin.state(&mut StateHasher::default())?;
    let Begun { mut tree, last } = begun;
    let mut searched = last.unwrap_or_else(|| {
        let mut searched = Searched::new(&begin.cluster, scope);
        searched.add_state(&mut tree, 0, SearchTurn::FIRST, Some(first));
        searched
    });
    drop(begin);
    let tree = RwLock::new(tree);
    searched.ending = thread::scope(|threads| {
        let mut workers = Workers::new(threads, &tree, make, scope);
        loop {
            if searched.level.is_empty() {
                searched.level = searched.level.end..searched.states as u32;
                if searched.level.is_empty() {
                    return Ending::Complete;
                }
                searched.depth += 1;
            }
            let Range { start, end } = searched.level;
            let next = end.min(start + batch as u32);
            let Some((parts, next)) = workers.visit(&tree, start..next) else {
                return Ending::Unfinished("a worker thread panicked".to_owned());
            };
            let mut tree = tree.write().unwrap_or_else(PoisonError::into_inner);
            for mut part in parts {
                searched.add(&mut part);
                for (before, turn, state) in part.found {
                    searched.add_state(&mut tree, before, turn, state);
                }
                if let Some((before, turn)) = part.violation {
                    searched.depth = tree.way_to(before).count() as u64 + 1;
                    return Cutoff::NEVER.enter(|| Worker::new(make, scope).replay(&tree, before, turn));
                }
            }
            drop(tree);
            searched.level.start = next;
            if let ControlFlow::Break(reason) = go_on(&searched) {
                return Ending::Unfinished(reason);
            }
            if Cutoff::current().is_due() {
                return Ending::Unfinished("the search was stopped early".to_owned());
            }
            searched.found.clear();
        }
    });
    let is_exercised = |place: usize| searched.exercised >> place & 1 == 1;
    searched.checks = inserted((0..64).zip(names).map(|(place, name)| (name, is_exercised(place))));
    // Each recovery is a check of liveness.
    let has_recovered = searched.kinds.last().is_some_and(|(name, times)| name == RECOVER && 0 < *times);
    searched.checks.insert(names::LIVENESS, has_recovered);
    Ok(searched)
}

#[cfg(test)]
mod tests;
