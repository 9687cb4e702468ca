//! The verifier, which replays an order of operations to check that it explains a history. It
//! shares no code with the search, so a bug in the search cannot cause an invalid order to be
//! accepted.

use crate::{
    hash::Interner,
    history::{Ending, EventNumber, Operation, OperationId},
    sort,
    specification::{HistoryOf, Keys, Specification, narrowed},
};

/// An error returned when an order fails to prove that a history is linearizable.
#[derive(Clone, Copy, Debug, PartialEq, Eq, thiserror::Error)]
pub enum WitnessError {
    /// The order contains an operation that is not in the history.
    #[error("{0} is not in the history")]
    UnknownOperation(OperationId),
    /// An operation occurs twice in the order.
    #[error("{0} appears twice in the order")]
    Repeated(OperationId),
    /// The order contains an operation that failed.
    #[error("{0} failed, but appears in the order")]
    Failed(OperationId),
    /// An operation is ordered after another one that was not invoked until it had completed.
    #[error("{0} is ordered after an operation that started after {0} had completed")]
    OutOfTime(OperationId),
    /// In this order, an operation would have returned a different response.
    #[error("{0} would have returned a different response")]
    OtherAnswer(OperationId),
    /// A completed operation is missing from the order.
    #[error("{0} completed, but is missing from the order")]
    Missing(OperationId),
}

/// Replays an order and checks that it explains the history. Every completed operation must take
/// effect exactly once, between its invocation and its response, and must return the recorded
/// response.
///
/// # Errors
/// Returns an error if the order does not explain the history.
pub fn verify_witness<S: Specification>(
    spec: &S,
    history: &HistoryOf<S>,
    witness: &[OperationId],
) -> Result<(), WitnessError> {
    let mut store = Replay::new(spec, history);
    let mut seen = vec![false; history.operations().len()];
    let mut latest_invocation = EventNumber(0);
    for &id in witness {
        let operation = history.operation(id).ok_or(WitnessError::UnknownOperation(id))?;
        // The operation is in the history, so its number is above zero.
        let position = (id.0 - 1) as usize;
        if seen[position] {
            return Err(WitnessError::Repeated(id));
        }
        seen[position] = true;
        let answer = match &operation.ending {
            Ending::Failed { event: _ } => return Err(WitnessError::Failed(id)),
            Ending::Open | Ending::Abandoned { event: _ } => None,
            Ending::Completed { event, at_ns: _, output } => {
                if *event < latest_invocation {
                    return Err(WitnessError::OutOfTime(id));
                }
                Some(output)
            }
        };
        latest_invocation = latest_invocation.max(operation.invoked);
        if !store.take_effect(position, operation, answer) {
            return Err(WitnessError::OtherAnswer(id));
        }
    }
    let answered = |operation: &&Operation<_, _>| matches!(operation.ending, Ending::Completed { .. });
    let mut missing = history.operations().iter().filter(answered).map(|operation| operation.id);
    missing.find(|id| !seen[(id.0 - 1) as usize]).map_or(Ok(()), |id| Err(WitnessError::Missing(id)))
}

/// The possible contents of all keys after the operations so far.
struct Replay<'s, S: Specification> {
    spec: &'s S,
    /// For each operation: its group of keys.
    groups: Vec<u32>,
    /// The keys of each group.
    keys: Vec<Vec<S::Key>>,
    /// For each group: all possible states. There are several only if the specification is not
    /// deterministic. The list is empty before the first operation.
    states: Vec<Vec<S::State>>,
    /// A buffer that is reused.
    next: Vec<S::State>,
}

impl<'s, S: Specification> Replay<'s, S> {
    fn new(spec: &'s S, history: &HistoryOf<S>) -> Self {
        let (groups, keys) = groups(spec, history);
        let states = vec![Vec::new(); keys.len()];
        Self { spec, groups, keys, states, next: Vec::new() }
    }

    /// Applies an operation. Returns whether it can take effect now with its answer.
    fn take_effect(
        &mut self,
        position: usize,
        operation: &Operation<S::Input, S::Output>,
        answer: Option<&S::Output>,
    ) -> bool {
        let group = self.groups[position] as usize;
        let states = &mut self.states[group];
        if states.is_empty() {
            states.push(self.spec.initial(&self.keys[group]));
        }
        let agrees = |output: &S::Output| answer.is_none_or(|answer| self.spec.agrees(output, answer));
        if let [state] = states.as_mut_slice()
            && let Some(output) = self.spec.apply_in_place(state, &operation.input)
        {
            return agrees(&output);
        }
        let outcomes = states.iter().flat_map(|state| self.spec.apply(state, &operation.input));
        self.next.clear();
        for (output, state) in outcomes {
            let state = narrowed(self.spec, state, answer);
            if agrees(&output) && !self.next.contains(&state) {
                self.next.push(state);
            }
        }
        std::mem::swap(states, &mut self.next);
        !states.is_empty()
    }
}

/// Groups keys so that all keys of an operation are in one group. Returns the group of each
/// operation, and the sorted keys of each group.
fn groups<S: Specification>(spec: &S, history: &HistoryOf<S>) -> (Vec<u32>, Vec<Vec<S::Key>>) {
    let mut names = Interner::default();
    let mut group_of_key: Vec<u32> = Vec::new();
    let mut first_keys = Vec::with_capacity(history.operations().len());
    let mut everything = false;
    for operation in history.operations() {
        let keys = match spec.keys(&operation.input) {
            Keys::One(key) => {
                first_keys.push(Some(names.intern(key)));
                group_of_key.extend((group_of_key.len()..names.values().len()).map(|key| key as u32));
                continue;
            }
            Keys::Several(keys) => keys,
            Keys::All => {
                everything = true;
                first_keys.push(None);
                continue;
            }
        };
        let numbers: Vec<_> = keys.into_iter().map(|key| names.intern(key)).collect();
        group_of_key.extend((group_of_key.len()..names.values().len()).map(|key| key as u32));
        first_keys.push(numbers.first().copied());
        // Few operations concern several keys, so a simple loop over all keys is fast enough.
        for pair in numbers.windows(2) {
            let (old, new) = (group_of_key[pair[0] as usize], group_of_key[pair[1] as usize]);
            group_of_key.iter_mut().filter(|group| **group == old).for_each(|group| *group = new);
        }
    }
    if everything {
        group_of_key.fill(0);
    }
    let mut keys = vec![Vec::new(); names.values().len().max(1)];
    for (key, &group) in names.values().iter().zip(&group_of_key) {
        keys[group as usize].push(key.clone());
    }
    keys.iter_mut().for_each(|keys| sort::by_comparing(keys));
    let group = |key: Option<u32>| key.map_or(0, |key| group_of_key[key as usize]);
    (first_keys.into_iter().map(group).collect(), keys)
}
