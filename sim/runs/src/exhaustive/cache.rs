//! Restores the [`Position`] of a state. The [`Tree`] only has each state's digest and the turns that lead to it.
//!
//! The sources of a position, from the cheapest:
//!
//! 1. It was kept when its state was found.
//! 2. The last turns to it are repeated from a checkpoint.
//! 3. All turns are repeated on a new cluster.

use std::collections::BTreeMap;

use wavetank_process::StateHasher;

use super::{
    Scope,
    position::{Position, SearchTurn},
    tree::Tree,
};
use wavetank_engine::cluster::{Cluster, Keep};

/// Makes the cluster with which the search begins.
pub(super) type MakeCluster<'s> = &'s (dyn Fn(Keep) -> Cluster + Sync);

/// How many positions each thread keeps.
const MOST_KEPT: usize = 1 << 13;

/// The positions that one thread can restore quickly.
pub(super) struct PositionCache<'s> {
    make: MakeCluster<'s>,
    scope: &'s Scope,
    /// The positions of states that are visited next, by their parent and the turn from there.
    kept: BTreeMap<(u32, SearchTurn), Box<Position>>,
    /// The turns that were repeated last. States are visited in order, so the next one shares most of them.
    way: Vec<SearchTurn>,
    /// Copies of positions on that way, each with its depth, the deepest last.
    checkpoints: Vec<(usize, Position)>,
}

impl<'s> PositionCache<'s> {
    pub(super) fn new(make: MakeCluster<'s>, scope: &'s Scope) -> Self {
        Self { make, scope, kept: BTreeMap::new(), way: Vec::new(), checkpoints: Vec::new() }
    }

    /// The position in which the search begins, on a new cluster.
    pub(super) fn begin(&self, keep: Keep) -> Position {
        Position::new((self.make)(keep), self.scope)
    }

    /// Keeps the position to which a turn has led from `parent`, if there is room.
    pub(super) fn keep(&mut self, parent: u32, turn: SearchTurn, position: Position) {
        if self.kept.len() < MOST_KEPT {
            self.kept.insert((parent, turn), Box::new(position));
        }
    }

    /// Forgets the positions whose parents come before this one. Their states were visited, or are not new.
    pub(super) fn forget_before(&mut self, parent: u32) {
        self.kept = self.kept.split_off(&(parent, SearchTurn::FIRST));
    }

    /// Returns the position of a state in the tree.
    pub(super) fn restore(&mut self, tree: &Tree, state: u32, hasher: &mut StateHasher) -> Position {
        match tree.way_to(state).next().and_then(|last| self.kept.remove(&last)) {
            Some(position) => *position,
            None => self.repeat(tree.turns_to(state), hasher),
        }
    }

    /// Returns the position after these turns from the beginning.
    fn repeat(&mut self, way: Vec<SearchTurn>, hasher: &mut StateHasher) -> Position {
        let shared = way.iter().zip(&self.way).take_while(|(one, other)| one == other).count();
        self.checkpoints.retain(|(depth, _)| *depth <= shared);
        let deepest = self.checkpoints.last().and_then(|(depth, it)| Some((*depth, it.fork_for(None)?)));
        let (start, mut position) = deepest.unwrap_or_else(|| (0, self.begin(Keep::default())));
        for (depth, turn) in way.iter().enumerate().skip(start) {
            // Every way has the same beginning, and the next state probably has the same parent.
            if depth == 0 || depth + 1 == way.len() {
                self.add_checkpoint(depth, &position, hasher);
            }
            position = position.go(self.scope, *turn, hasher);
        }
        self.way = way;
        position
    }

    fn add_checkpoint(&mut self, depth: usize, position: &Position, hasher: &mut StateHasher) {
        let is_deepest = self.checkpoints.last().is_none_or(|(deepest, _)| *deepest < depth);
        // A process that cannot hash its state may be unable to copy it too.
        if is_deepest && position.state(hasher).is_ok() {
            self.checkpoints.extend(position.fork_for(None).map(|copy| (depth, copy)));
        }
    }
}
