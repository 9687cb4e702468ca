//! Checks whether a small set of operations is enough to prove a violation. The check is fast
//! regardless of how many other operations there are.
//!
//! The definition of a [core](crate::Violation::core) allows each of the other operations to take
//! effect at any time after its invocation, with any response, or not at all. This module is more
//! permissive: they may take effect at any time, with any response, and any number of times. If the
//! small set has no valid order even then, the violation is proven. If it does have one, the result
//! is inconclusive.
//!
//! Because the other operations may repeat, only the states that they can reach matter, not which
//! of them took effect. An overwrite leads to the same state from any starting state, so it is
//! applied only once. The specification declares overwrites through a hint, which is tested before
//! it is used. When several keys are checked together, a write replaces only some of them and is
//! treated like any other update.
//!
//! This module shares no code with the main search.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use crate::{
    hash::Members,
    history::OperationId,
    oracle::Tried,
    partition::{End, Part},
    sort,
    states::{INITIAL, Reached, States},
};

/// The most times that operations are applied to states. Half a million writes and a proof of three
/// operations need two million.
const MAX_STEPS: u64 = 4_000_000;
/// The most configurations to visit, and the most bytes of their states. Operations that only add
/// something can lead to states without end.
const MAX_CONFIGURATIONS: u64 = 30_000;
/// Additional configurations for each kept operation: a proof may need all writes of a value.
const CONFIGURATIONS_OF_KEPT: u64 = 10;
const MAX_BYTES: u64 = 16 << 20;

/// One of the few operations. It was answered.
struct Kept {
    position: usize,
    invoked: u32,
    returned: u32,
    /// The states to which the operation leads from the states that the others can reach.
    from_others: Vec<u32>,
}

/// The possible states.
struct Prover<'h> {
    has_one_key: bool,
    /// The kept operations, sorted by answer.
    kept: Vec<Kept>,
    /// For each kept operation: the earliest invocation among it and the later ones.
    earliest: Vec<u32>,
    /// The positions of others whose results depend on the state, one for each input.
    updates: Vec<usize>,
    has_overwrites: bool,
    states: Box<dyn States + 'h>,
    /// The states that the others can reach through updates.
    learned: BTreeSet<usize>,
    steps: u64,
    configurations: u64,
    bytes: u64,
    stop: &'h AtomicBool,
}

/// The positions of the kept operations that are placed before their turn, and the state. `None`
/// stands for every state that the others can reach.
type Configuration = (BTreeSet<usize>, Option<u32>);

struct Spent;

/// Whether operations that are `kept` can be explained up to the event `last`.
pub(crate) fn explain(
    part: &Part<'_>,
    last: u32,
    kept: &dyn Fn(OperationId) -> bool,
    bytes: u64,
    stop: &AtomicBool,
) -> Tried {
    let mut others = Vec::new();
    let mut proof = Prover {
        has_one_key: part.semantics.keys() == 1,
        kept: Vec::new(),
        earliest: Vec::new(),
        updates: Vec::new(),
        has_overwrites: false,
        states: part.semantics.states(),
        learned: BTreeSet::new(),
        steps: MAX_STEPS,
        configurations: MAX_CONFIGURATIONS,
        bytes: bytes.min(MAX_BYTES),
        stop,
    };
    let begun = part.operations.iter().take_while(|operation| operation.invoked <= last);
    for (position, operation) in begun.enumerate() {
        match operation.end {
            End::Answered { event } if event <= last && kept(operation.id) => {
                let invoked = operation.invoked;
                proof.kept.push(Kept { position, invoked, returned: event, from_others: Vec::new() });
            }
            End::Failed { event } if event <= last && kept(operation.id) => (),
            End::Answered { .. } | End::Failed { .. } | End::Never => {
                let is_new = proof.states.input(position) == others.len();
                others.extend(is_new.then_some(position));
            }
        }
    }
    sort::by_number(&mut proof.kept, |kept| kept.returned.into());
    proof.configurations += CONFIGURATIONS_OF_KEPT * proof.kept.len() as u64;
    proof.earliest = proof.kept.iter().map(|kept| kept.invoked).collect();
    for place in (1..proof.kept.len()).rev() {
        proof.earliest[place - 1] = proof.earliest[place - 1].min(proof.earliest[place]);
    }
    proof.run(&others).unwrap_or(Tried::Spent)
}

impl Prover<'_> {
    fn run(&mut self, others: &[usize]) -> Result<Tried, Spent> {
        self.learn_others(others)?;
        let mut possible = vec![(BTreeSet::new(), Some(INITIAL))];
        for next in 0..self.kept.len() {
            possible = self.explain_answer(next, possible)?;
            if possible.is_empty() {
                return Ok(Tried::NoneExplains);
            }
        }
        Ok(Tried::OneExplains)
    }

    /// Pays for applying an operation this many times.
    fn spend(&mut self, times: u64) -> Result<(), Spent> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(Spent);
        }
        self.steps = self.steps.checked_sub(times * self.states.attempts()).ok_or(Spent)?;
        Ok(())
    }

    /// The states to which an operation leads from the current one; see [`States::next`].
    fn apply(&mut self, position: usize, is_answered: bool) -> Result<Vec<u32>, Spent> {
        self.spend(1)?;
        let mut states = Vec::new();
        for Reached { state, bytes, is_new } in self.states.next(position, is_answered) {
            if is_new {
                self.bytes = self.bytes.checked_sub(bytes).ok_or(Spent)?;
            }
            states.push(state);
        }
        Ok(states)
    }

    /// Finds the states that the others can reach, and the results of the kept operations there.
    fn learn_others(&mut self, others: &[usize]) -> Result<(), Spent> {
        let mut overwrites = Vec::new();
        for &position in others {
            if self.has_one_key && self.states.overwrite(INITIAL, position) {
                self.spend(2)?;
                overwrites.push(position);
            } else {
                self.updates.push(position);
            }
        }
        self.has_overwrites = !overwrites.is_empty();
        let mut reached = Vec::new();
        for position in overwrites {
            self.states.enter_after(INITIAL, position);
            self.spend(1)?;
            self.learn_state(&mut reached)?;
        }
        while let Some(state) = reached.pop() {
            self.configurations = self.configurations.checked_sub(1).ok_or(Spent)?;
            self.states.enter(state);
            self.learn_state(&mut reached)?;
        }
        Ok(())
    }

    /// Adds the successors of the current state, which the others can reach. New ones are also
    /// added to `reached`.
    fn learn_state(&mut self, reached: &mut Vec<u32>) -> Result<(), Spent> {
        for place in 0..self.updates.len() {
            for next in self.apply(self.updates[place], false)? {
                reached.extend(self.learned.insert(next as usize).then_some(next));
            }
        }
        for place in 0..self.kept.len() {
            for next in self.apply(self.kept[place].position, true)? {
                let from_others = &mut self.kept[place].from_others;
                if from_others.last() != Some(&next) {
                    from_others.push(next);
                }
            }
        }
        Ok(())
    }

    /// The configurations after the next answer is explained.
    fn explain_answer(
        &mut self,
        next: usize,
        before: Vec<Configuration>,
    ) -> Result<Vec<Configuration>, Spent> {
        let mut seen: Members<Configuration> = before.iter().cloned().collect();
        let mut to_continue = before;
        let mut possible = Vec::new();
        while let Some((mut placed, state)) = to_continue.pop() {
            self.configurations = self.configurations.checked_sub(1).ok_or(Spent)?;
            if placed.remove(&next) {
                possible.push((placed, state));
                continue;
            }
            for configuration in self.follow(next, &placed, state)? {
                if seen.insert(configuration.clone()) {
                    to_continue.push(configuration);
                }
            }
        }
        Ok(possible)
    }

    fn follow(
        &mut self,
        next: usize,
        placed: &BTreeSet<usize>,
        state: Option<u32>,
    ) -> Result<Vec<Configuration>, Spent> {
        let mut following = Vec::new();
        if let Some(state) = state {
            self.states.enter(state);
            if self.has_overwrites {
                following.push((placed.clone(), None));
            }
            for place in 0..self.updates.len() {
                for next in self.apply(self.updates[place], false)? {
                    following.push((placed.clone(), Some(next)));
                }
            }
        }
        let answer = self.kept[next].returned;
        for place in next..self.earliest.partition_point(|&earliest| earliest < answer) {
            if !self.is_next(next, place, placed) {
                continue;
            }
            let states = match state {
                Some(_) => self.apply(self.kept[place].position, true)?,
                None => self.kept[place].from_others.clone(),
            };
            for state in states {
                let mut longer = placed.clone();
                longer.insert(place);
                following.push((longer, Some(state)));
            }
        }
        Ok(following)
    }

    /// Whether a kept operation can be placed before the next answer. Of operations with equal
    /// inputs and outputs, the one that was answered first comes first, because they could change
    /// places.
    fn is_next(&self, next: usize, place: usize, placed: &BTreeSet<usize>) -> bool {
        let answer = self.kept[next].returned;
        let is_open = |kept: &Kept| kept.invoked < answer;
        let kept = &self.kept[place];
        let is_twin = |other: &Kept| is_open(other) && self.states.are_equal(other.position, kept.position);
        let twins = (next..place).filter(|&twin| is_twin(&self.kept[twin]));
        is_open(kept) && !placed.contains(&place) && twins.into_iter().all(|twin| placed.contains(&twin))
    }
}

#[cfg(test)]
mod tests {
    use std::collections::BTreeMap;

    use super::*;
    use crate::{
        history::{ClientId, History},
        partition,
        specifications::key_value::{Command, KeyValue, Reply},
    };

    #[test]
    fn a_write_to_one_of_several_keys_leaves_the_others() {
        let pairs = |x: &str, y: &str| -> BTreeMap<String, String> {
            [("x", x), ("y", y)].map(|(key, value)| (key.to_owned(), value.to_owned())).into()
        };
        let keys = vec!["x".to_owned(), "y".to_owned()];
        let tried = |read| {
            let told = [
                (Command::PutAll { values: pairs("2", "3") }, Reply::Written),
                (Command::Put { key: "y".into(), value: "4".into() }, Reply::Written),
                (Command::GetAll { keys: keys.clone() }, Reply::Values(read)),
            ];
            let mut history = History::default();
            for (input, output) in told {
                let id = history.invoke(ClientId(1), input, 0).unwrap();
                history.complete(id, output, 0).unwrap();
            }
            let spec = KeyValue::default();
            let parts = partition::divide(&spec, &history);
            explain(&parts[0], 6, &|id| id != OperationId(2), MAX_BYTES, &AtomicBool::new(false))
        };
        assert_eq!(tried(pairs("2", "4")), Tried::OneExplains);
        assert_eq!(tried(pairs("5", "4")), Tried::NoneExplains);
    }
}
