//! Recognises histories that are linearizable only because they test nothing.
//!
//! A store that forgets every write gives the right answer to a blind write, and to a read of a key that was never
//! written. So a history needs an answer that depends on another operation. This follows from
//! [`apply`](Specification::apply) alone, and holds for any specification.

use std::{cell::LazyCell, collections::BTreeMap};

use crate::{
    history::{EventKind, History},
    sort,
    specification::{Keys, OperationOf, Specification},
};

/// Returns `true` if no answer in a history depends on another operation, so that it proves nothing to be
/// linearizable.
///
/// An answer depends on another operation if the initial state rules it out. It also does if a change of its key
/// was acknowledged before its request, and allows other answers than the initial state.
pub fn is_vacuous<S: Specification>(spec: &S, history: &History<S::Input, S::Output>) -> bool {
    let named_keys = |input: &S::Input| match spec.keys(input) {
        Keys::One(key) => Some(vec![key]),
        Keys::Several(keys) => Some(distinct(keys)),
        Keys::All => None,
    };
    let all_keys = LazyCell::new(|| {
        let named = history.operations().iter().filter_map(|operation| named_keys(&operation.input));
        distinct(named.flatten().collect())
    });
    let keys_of =
        |operation: &OperationOf<S>| named_keys(&operation.input).unwrap_or_else(|| all_keys.clone());

    // One change for each key keeps the time linear.
    let mut first_changes = BTreeMap::<S::Key, &OperationOf<S>>::new();
    for event in history.events() {
        let operation = history.operation(event.operation).expect("each event has its operation");
        if operation.output().is_none() {
            continue;
        }
        let keys = keys_of(operation);
        if event.kind == EventKind::Invoke {
            let depends_on = |change: &&OperationOf<S>| {
                let initial = spec.initial(&distinct([keys_of(change), keys.clone()].concat()));
                let usual = answers(spec, &initial, operation);
                states_after(spec, &initial, change)
                    .iter()
                    .any(|changed| answers(spec, changed, operation) != usual)
            };
            if keys.iter().filter_map(|key| first_changes.get(key)).any(depends_on) {
                return false;
            }
            continue;
        }
        let initial = spec.initial(&keys);
        let next_states = states_after(spec, &initial, operation);
        if next_states.is_empty() {
            return false;
        }
        if !next_states.contains(&initial) {
            for key in keys {
                first_changes.entry(key).or_insert(operation);
            }
        }
    }
    true
}

fn distinct<K: Ord>(mut keys: Vec<K>) -> Vec<K> {
    sort::by_comparing(&mut keys);
    keys.dedup();
    keys
}

/// The answers that an operation may get in a state.
fn answers<S: Specification>(spec: &S, state: &S::State, operation: &OperationOf<S>) -> Vec<S::Output> {
    spec.apply(state, &operation.input).into_iter().map(|(answer, _)| answer).collect()
}

/// The states to which an operation leads with its recorded answer.
fn states_after<S: Specification>(spec: &S, state: &S::State, operation: &OperationOf<S>) -> Vec<S::State> {
    let is_recorded =
        |answer: &S::Output| operation.output().is_some_and(|recorded| spec.agrees(answer, recorded));
    let outcomes = spec.apply(state, &operation.input).into_iter();
    outcomes.filter(|(answer, _)| is_recorded(answer)).map(|(_, next)| next).collect()
}
