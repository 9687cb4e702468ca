//! Encodes a specification numerically for the confirming searches, `oracle` and `proof`, so that
//! they are compiled only once. Unlike `model`, which is used by the main search, this module does
//! not cache results.

use crate::{
    hash::Interner,
    history::Operation,
    specification::{Effect, OperationOf, Specification, narrowed},
};

/// An attempt copies a state. It counts once more for each time that the state has this many bytes.
const BYTES_OF_ATTEMPT: u64 = 128;

/// Some operations, named by their positions, and the states to which they lead. One state is the
/// *current* one. It need not have a number, so that a state which is only passed costs no memory.
pub(crate) trait States {
    /// The number of operations.
    fn count(&self) -> usize;

    /// An operation without its input and output.
    fn operation(&self, position: usize) -> Operation<(), ()>;

    /// The number of an operation's input. Inputs are numbered from 0, as they are asked for.
    fn input(&mut self, position: usize) -> usize;

    /// Whether two operations have equal inputs and outputs.
    fn are_equal(&self, one: usize, other: usize) -> bool;

    /// Makes a state the current one.
    fn enter(&mut self, state: u32);

    /// Enters the first state to which an operation leads from another one.
    fn enter_after(&mut self, state: u32, position: usize);

    /// Whether an operation is said to overwrite, and has one result, which is the same in this
    /// state as in the current one. If so, that result becomes the current state.
    fn overwrite(&mut self, state: u32, position: usize) -> bool;

    /// The number of attempts that it counts as to apply an operation to the current state.
    fn attempts(&self) -> u64;

    /// The states to which an operation leads from the current one: with its answer, or else with
    /// any answer that changes the state.
    fn next(&mut self, position: usize, is_answered: bool) -> Vec<Reached>;
}

/// A state to which an operation has led.
pub(crate) struct Reached {
    pub(crate) state: u32,
    pub(crate) bytes: u64,
    pub(crate) is_new: bool,
}

/// The [`States`] of a specification.
pub(crate) struct StatesOf<'a, S: Specification> {
    spec: &'a S,
    operations: &'a [&'a OperationOf<S>],
    inputs: Interner<&'a S::Input>,
    states: Interner<S::State>,
    current: S::State,
}

/// The number of the state with which [`StatesOf::new`] begins.
pub(crate) const INITIAL: u32 = 0;

impl<'a, S: Specification> StatesOf<'a, S> {
    /// Begins in the initial state of these keys.
    pub(crate) fn new(spec: &'a S, keys: &[S::Key], operations: &'a [&'a OperationOf<S>]) -> Self {
        let current = spec.initial(keys);
        let mut states = Interner::default();
        states.intern(current.clone());
        Self { spec, operations, inputs: Interner::default(), states, current }
    }

    pub(crate) fn number(&mut self, state: S::State) -> u32 {
        self.states.intern(state)
    }
}

impl<S: Specification> States for StatesOf<'_, S> {
    fn count(&self) -> usize {
        self.operations.len()
    }

    fn operation(&self, position: usize) -> Operation<(), ()> {
        self.operations[position].as_ref().map(|_| (), |_| ())
    }

    fn input(&mut self, position: usize) -> usize {
        self.inputs.intern(&self.operations[position].input) as usize
    }

    fn are_equal(&self, one: usize, other: usize) -> bool {
        let (one, other) = (self.operations[one], self.operations[other]);
        one.input == other.input && one.output() == other.output()
    }

    fn enter(&mut self, state: u32) {
        self.current = self.states.value(state).clone();
    }

    fn enter_after(&mut self, state: u32, position: usize) {
        let outcomes = self.spec.apply(self.states.value(state), &self.operations[position].input);
        (_, self.current) = outcomes.into_iter().next().expect("the operation is possible");
    }

    fn overwrite(&mut self, state: u32, position: usize) -> bool {
        let input = &self.operations[position].input;
        if self.spec.effect(input) != Effect::Overwrite {
            return false;
        }
        let mut from_there = self.spec.apply(self.states.value(state), input).into_iter();
        let mut from_here = self.spec.apply(&self.current, input).into_iter();
        match (from_there.next(), from_here.next(), from_there.next(), from_here.next()) {
            (Some(one), Some(other), None, None) if one == other => {
                (_, self.current) = one;
                true
            }
            _ => false,
        }
    }

    fn attempts(&self) -> u64 {
        1 + self.spec.state_bytes(&self.current) / BYTES_OF_ATTEMPT
    }

    fn next(&mut self, position: usize, is_answered: bool) -> Vec<Reached> {
        let operation = self.operations[position];
        let answer = operation.output().filter(|_| is_answered);
        let mut reached = Vec::new();
        for (output, next) in self.spec.apply(&self.current, &operation.input) {
            let is_possible = match answer {
                Some(answer) => self.spec.agrees(&output, answer),
                None => next != self.current,
            };
            if is_possible {
                let next = narrowed(self.spec, next, answer);
                let known = self.states.values().len();
                let bytes = self.spec.state_bytes(&next);
                let state = self.number(next);
                reached.push(Reached { state, bytes, is_new: state as usize == known });
            }
        }
        reached
    }
}
