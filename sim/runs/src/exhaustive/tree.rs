//! Stores the discovered states and the path by which each was first reached.

use std::{hash::Hash, iter};

use wavetank_process::StateHasher;

use super::position::SearchTurn;
use wavetank_engine::{cluster::State, environment::lookup::Lookup};

/// See the [module documentation](self). States are numbered in order of discovery.
#[derive(Default)]
pub(super) struct Tree {
    ways: Vec<Way>,
    /// The states that differ only in the messages in flight, by the digest of the rest. States that
    /// another one [covers](State::covers) are left out.
    states: Lookup<u128, Vec<State>>,
}

/// How a state was reached first.
struct Way {
    /// The state before.
    parent: u32,
    turn: SearchTurn,
}

impl Tree {
    /// The number of states.
    pub(super) fn len(&self) -> u32 {
        self.ways.len() as u32
    }

    /// Whether everything that can happen after this state can also happen after a known one.
    pub(super) fn covers(&self, state: &State) -> bool {
        self.states.get(&state.rest).is_some_and(|known| known.iter().any(|known| known.covers(state)))
    }

    /// Adds a state, and returns it, unless a known one covers it. A state that cannot be recognised
    /// counts as new each time.
    pub(super) fn add(&mut self, parent: u32, turn: SearchTurn, state: Option<State>) -> Option<&State> {
        let state = state.unwrap_or_else(|| {
            let mut hasher = StateHasher::default();
            ("unrecognised", parent, turn).hash(&mut hasher);
            State { rest: hasher.digest(), messages: Vec::new() }
        });
        // Nearly always it stays alone. `Vec::new` would make room for four.
        let alike = self.states.entry(state.rest).or_insert_with(|| Vec::with_capacity(1));
        if alike.iter().any(|known| known.covers(&state)) {
            return None;
        }
        alike.retain(|known| !state.covers(known));
        alike.push(state);
        self.ways.push(Way { parent, turn });
        alike.last()
    }

    /// The turns that lead to a state, the first one first.
    pub(super) fn turns_to(&self, state: u32) -> Vec<SearchTurn> {
        let mut turns = self.way_to(state).map(|(_, turn)| turn).collect::<Vec<_>>();
        turns.reverse();
        turns
    }

    /// The turns that lead to a state, the last one first, each with the state before it.
    pub(super) fn way_to(&self, state: u32) -> impl Iterator<Item = (u32, SearchTurn)> {
        let mut state = state;
        iter::from_fn(move || {
            let Way { parent, turn } = &self.ways[state as usize];
            let step = (0 < state).then_some((*parent, *turn));
            state = *parent;
            step
        })
    }
}
