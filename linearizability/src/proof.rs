//! Checks whether a few operations alone prove a violation. This is fast, however many other
//! operations there are.
//!
//! The definition of a [core](crate::Violation::core) allows the other operations to take effect at
//! any time after their invocation, with any answer, or never. This module allows them more: at any
//! time, with any answer, and any number of times. If even then no order explains the few
//! operations, there is none. If there is an order, nothing follows.
//!
//! Because the others can repeat, it does not matter which of them took effect, only which states
//! they can lead to. An overwrite leads to the same state from everywhere, so it is applied only
//! once. The specification states this as a hint, which is tested before it is used. If several
//! keys are checked together, a write replaces only some of them, and counts as any other change.
//!
//! This module shares no code with the search.

use std::{
    collections::BTreeSet,
    sync::atomic::{AtomicBool, Ordering},
};

use crate::{
    hash::Interner,
    history::OperationId,
    oracle::{Tried, attempts_for},
    partition::{End, Part},
    sort,
    specification::{Effect, Specification},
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
struct Kept<'h, S: Specification> {
    input: &'h S::Input,
    output: &'h S::Output,
    invoked: u32,
    returned: u32,
    /// The states to which the operation leads from the states that the others can reach.
    from_others: Vec<u32>,
}

/// The possible states.
struct Proof<'h, S: Specification> {
    spec: &'h S,
    has_one_key: bool,
    /// The kept operations, sorted by answer.
    kept: Vec<Kept<'h, S>>,
    /// For each kept operation: the earliest invocation among it and the later ones.
    earliest: Vec<u32>,
    /// The inputs of others whose results depend on the state.
    updates: Vec<&'h S::Input>,
    has_overwrites: bool,
    states: Interner<S::State>,
    /// The states that the others can reach through updates.
    learned: BTreeSet<u32>,
    steps: u64,
    configurations: u64,
    bytes: u64,
    stop: &'h AtomicBool,
}

/// The positions of the kept operations that are placed before their turn, and the state. `None`
/// stands for every state that the others can reach.
type Configuration = (BTreeSet<usize>, Option<u32>);

struct Spent;

/// The possible outputs of an operation, and the state after each.
type Applied<S> = Vec<(<S as Specification>::Output, <S as Specification>::State)>;

/// Whether operations that are `kept` can be explained up to the event `last`.
pub(crate) fn explain<S: Specification>(
    spec: &S,
    part: &Part<'_, S>,
    last: u32,
    kept: impl Fn(OperationId) -> bool,
    bytes: u64,
    stop: &AtomicBool,
) -> Tried {
    let mut others = Interner::default();
    let mut proof = Proof {
        spec,
        has_one_key: part.keys.len() == 1,
        kept: Vec::new(),
        earliest: Vec::new(),
        updates: Vec::new(),
        has_overwrites: false,
        states: Interner::default(),
        learned: BTreeSet::new(),
        steps: MAX_STEPS,
        configurations: MAX_CONFIGURATIONS,
        bytes: bytes.min(MAX_BYTES),
        stop,
    };
    for operation in part.operations.iter().take_while(|operation| operation.invoked <= last) {
        match operation.end {
            End::Answered { event, output } if event <= last && kept(operation.id) => proof.kept.push(Kept {
                input: operation.input,
                output,
                invoked: operation.invoked,
                returned: event,
                from_others: Vec::new(),
            }),
            End::Failed { event } if event <= last && kept(operation.id) => (),
            End::Answered { .. } | End::Failed { .. } | End::Never => _ = others.intern(operation.input),
        }
    }
    sort::by_number(&mut proof.kept, |kept| kept.returned.into());
    proof.configurations += CONFIGURATIONS_OF_KEPT * proof.kept.len() as u64;
    proof.earliest = proof.kept.iter().map(|kept| kept.invoked).collect();
    for place in (1..proof.kept.len()).rev() {
        proof.earliest[place - 1] = proof.earliest[place - 1].min(proof.earliest[place]);
    }
    let root = spec.initial(&part.keys);
    proof.run(root, others.values()).unwrap_or(Tried::Spent)
}

impl<'h, S: Specification> Proof<'h, S> {
    fn run(&mut self, root: S::State, others: &[&'h S::Input]) -> Result<Tried, Spent> {
        self.learn_others(&root, others)?;
        let root = self.intern(root)?;
        let mut possible = vec![(BTreeSet::new(), Some(root))];
        for next in 0..self.kept.len() {
            possible = self.explain_answer(next, possible)?;
            if possible.is_empty() {
                return Ok(Tried::NoneExplains);
            }
        }
        Ok(Tried::OneExplains)
    }

    fn apply(&mut self, state: &S::State, input: &S::Input) -> Result<Applied<S>, Spent> {
        if self.stop.load(Ordering::Relaxed) {
            return Err(Spent);
        }
        self.steps = self.steps.checked_sub(attempts_for(self.spec, state)).ok_or(Spent)?;
        Ok(self.spec.apply(state, input).into_vec())
    }

    /// The state to which an overwrite leads from both of these states.
    fn overwritten(
        &mut self,
        one: &S::State,
        other: &S::State,
        input: &S::Input,
    ) -> Result<Option<S::State>, Spent> {
        if !self.has_one_key || self.spec.effect(input) != Effect::Overwrite {
            return Ok(None);
        }
        let (mut from_one, from_other) = (self.apply(one, input)?, self.apply(other, input)?);
        Ok((from_one == from_other && from_one.len() == 1).then(|| from_one.remove(0).1))
    }

    /// Finds the states that the others can reach, and the results of the kept operations there.
    fn learn_others(&mut self, root: &S::State, others: &[&'h S::Input]) -> Result<(), Spent> {
        let mut second = root.clone();
        let (mut overwrites, mut updates) = (Vec::new(), Vec::new());
        for &input in others {
            match self.overwritten(root, &second, input)? {
                Some(state) => {
                    second = state;
                    overwrites.push(input);
                }
                None => updates.push(input),
            }
        }
        self.has_overwrites = !overwrites.is_empty();
        self.updates = updates;
        let mut reached = Vec::new();
        for input in overwrites {
            let (_, state) = self.apply(root, input)?.remove(0);
            self.learn_state(&state, &mut reached)?;
        }
        while let Some(state) = reached.pop() {
            self.configurations = self.configurations.checked_sub(1).ok_or(Spent)?;
            let state = self.states.value(state).clone();
            self.learn_state(&state, &mut reached)?;
        }
        Ok(())
    }

    /// Adds the successors of a state that the others can reach. New ones are also added to
    /// `reached`.
    fn learn_state(&mut self, state: &S::State, reached: &mut Vec<u32>) -> Result<(), Spent> {
        for place in 0..self.updates.len() {
            for (_, next) in self.apply(state, self.updates[place])? {
                if next != *state {
                    let next = self.intern(next)?;
                    reached.extend(self.learned.insert(next).then_some(next));
                }
            }
        }
        for place in 0..self.kept.len() {
            let Kept { input, output, .. } = self.kept[place];
            for (foretold, next) in self.apply(state, input)? {
                if self.spec.agrees(&foretold, output) {
                    let next = self.intern(next)?;
                    let from_others = &mut self.kept[place].from_others;
                    if from_others.last() != Some(&next) {
                        from_others.push(next);
                    }
                }
            }
        }
        Ok(())
    }

    fn intern(&mut self, state: S::State) -> Result<u32, Spent> {
        let known = self.states.values().len();
        let bytes = self.spec.state_bytes(&state);
        let number = self.states.intern(state);
        if number as usize == known {
            self.bytes = self.bytes.checked_sub(bytes).ok_or(Spent)?;
        }
        Ok(number)
    }

    /// The configurations after the next answer is explained.
    fn explain_answer(
        &mut self,
        next: usize,
        before: Vec<Configuration>,
    ) -> Result<Vec<Configuration>, Spent> {
        let mut seen: BTreeSet<Configuration> = before.iter().cloned().collect();
        let mut to_continue = before;
        let mut possible = BTreeSet::new();
        while let Some((placed, state)) = to_continue.pop() {
            self.configurations = self.configurations.checked_sub(1).ok_or(Spent)?;
            if placed.contains(&next) {
                let rest = placed.iter().copied().filter(|&place| place != next).collect();
                possible.insert((rest, state));
                continue;
            }
            for configuration in self.follow(next, &placed, state)? {
                if seen.insert(configuration.clone()) {
                    to_continue.push(configuration);
                }
            }
        }
        Ok(possible.into_iter().collect())
    }

    fn follow(
        &mut self,
        next: usize,
        placed: &BTreeSet<usize>,
        state: Option<u32>,
    ) -> Result<Vec<Configuration>, Spent> {
        let mut following = Vec::new();
        let value = state.map(|state| self.states.value(state).clone());
        if let Some(value) = &value {
            if self.has_overwrites {
                following.push((placed.clone(), None));
            }
            for place in 0..self.updates.len() {
                for (_, next) in self.apply(value, self.updates[place])? {
                    following.push((placed.clone(), Some(self.intern(next)?)));
                }
            }
        }
        let answer = self.kept[next].returned;
        for place in next..self.earliest.partition_point(|&earliest| earliest < answer) {
            if !self.is_next(next, place, placed) {
                continue;
            }
            let longer = || placed.iter().copied().chain([place]).collect();
            let Some(value) = &value else {
                following.extend(self.kept[place].from_others.iter().map(|&state| (longer(), Some(state))));
                continue;
            };
            let Kept { input, output, .. } = self.kept[place];
            for (foretold, next) in self.apply(value, input)? {
                if self.spec.agrees(&foretold, output) {
                    following.push((longer(), Some(self.intern(next)?)));
                }
            }
        }
        Ok(following)
    }

    /// Whether a kept operation can be placed before the next answer. Of operations with equal
    /// inputs and outputs, the one that was answered first comes first, because they could change
    /// places.
    fn is_next(&self, next: usize, place: usize, placed: &BTreeSet<usize>) -> bool {
        let answer = self.kept[next].returned;
        let is_open = |kept: &Kept<'_, S>| kept.invoked < answer;
        let kept = &self.kept[place];
        let is_twin =
            |other: &Kept<'_, S>| is_open(other) && (other.input, other.output) == (kept.input, kept.output);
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
            explain(&spec, &parts[0], 6, |id| id != OperationId(2), MAX_BYTES, &AtomicBool::new(false))
        };
        assert_eq!(tried(pairs("2", "4")), Tried::OneExplains);
        assert_eq!(tried(pairs("5", "4")), Tried::NoneExplains);
    }
}
