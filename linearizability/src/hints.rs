//! Tests a specification's hints. An incorrect hint can make the checker return the wrong verdict.
//!
//! Starting from the initial state, the test visits every state that the inputs can reach, up to a
//! limit. In each state, it compares every hint with the result of [`apply`](Specification::apply)
//! for every input and response.

use std::collections::VecDeque;

use crate::{
    hash::Interner,
    specification::{Effect, Specification, View, narrowed},
};

/// An error returned when a hint is incorrect.
#[derive(Clone, Debug, PartialEq, Eq, thiserror::Error)]
#[error("the hint {hint} is wrong: {what}")]
pub struct WrongHint {
    /// The name of the method that returned the hint.
    pub hint: &'static str,
    /// A description of the state, input and response for which the hint is incorrect.
    pub what: String,
}

/// Statistics on how much a hint test covered.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct Tried {
    /// The number of states visited.
    pub states: u64,
    /// The number of distinct responses tested.
    pub answers: u64,
}

/// Tests all hints for operations on a single key, using the given inputs and responses. Any other
/// responses produced during the test are tested as well.
///
/// # Errors
/// Returns the first incorrect hint.
pub fn test<S: Specification>(
    spec: &S,
    key: &S::Key,
    inputs: &[S::Input],
    answers: &[S::Output],
    most_states: u64,
) -> Result<Tried, WrongHint> {
    let world = World::explore(spec, key, inputs, answers, most_states);
    for state in world.states.values() {
        for input in inputs {
            world.test_effect(state, input)?;
            world.test_in_place(state, input)?;
            world.test_overwrite(state, input)?;
            for answer in world.answers.values() {
                world.test_answer(state, input, answer)?;
            }
        }
    }
    world.test_notice(inputs)?;
    world.test_reach(inputs)?;
    Ok(Tried { states: world.states.values().len() as u64, answers: world.answers.values().len() as u64 })
}

/// The visited states and their answers.
struct World<'s, S: Specification> {
    spec: &'s S,
    states: Interner<S::State>,
    answers: Interner<S::Output>,
    /// For each state: the states to which reads and extensions lead.
    growth: Vec<Vec<u32>>,
    /// The state for each value, according to the views of writes.
    holders: Vec<(Option<S::Value>, S::State)>,
}

impl<'s, S: Specification> World<'s, S> {
    fn explore(
        spec: &'s S,
        key: &S::Key,
        inputs: &[S::Input],
        answers: &[S::Output],
        most_states: u64,
    ) -> Self {
        let beginning = spec.initial(std::slice::from_ref(key));
        let holders = vec![(spec.initial_value(key), beginning.clone())];
        let mut world = Self {
            spec,
            states: Interner::default(),
            answers: Interner::default(),
            growth: Vec::new(),
            holders,
        };
        for answer in answers {
            world.answers.intern(answer.clone());
        }
        let mut waiting = VecDeque::from([world.states.intern(beginning)]);
        while let Some(number) = waiting.pop_front() {
            let state = world.states.value(number).clone();
            let mut growth = Vec::new();
            for input in inputs {
                for (answer, next) in spec.apply(&state, input) {
                    world.answers.intern(answer);
                    let known = world.states.values().len();
                    if known as u64 == most_states && !world.states.values().contains(&next) {
                        continue;
                    }
                    let next = world.states.intern(next);
                    waiting.extend((known <= next as usize).then_some(next));
                    if matches!(spec.effect(input), Effect::Read | Effect::Extend) {
                        growth.push(next);
                    }
                }
            }
            world.growth.push(growth);
        }
        world.find_holders(inputs);
        world
    }

    fn find_holders(&mut self, inputs: &[S::Input]) {
        let beginning = self.states.value(0).clone();
        for input in inputs {
            if let View::Write(value) = self.spec.view(input, None)
                && let Some((_, next)) = self.spec.apply(&beginning, input).into_iter().next()
            {
                self.holders.push((Some(value.clone()), next));
            }
        }
    }

    /// The state with this value; `None` if no write shows it.
    fn holder(&self, value: Option<&S::Value>) -> Option<&S::State> {
        self.holders.iter().find(|(held, _)| held.as_ref() == value).map(|(_, state)| state)
    }

    fn test_effect(&self, state: &S::State, input: &S::Input) -> Result<(), WrongHint> {
        let stays = self.spec.apply(state, input).into_iter().all(|(_, next)| next == *state);
        let fine = stays || self.spec.effect(input) != Effect::Read;
        wrong_unless(fine, "effect", || format!("{input:?} is declared as a read, but changes {state:?}"))
    }

    fn test_in_place(&self, state: &S::State, input: &S::Input) -> Result<(), WrongHint> {
        let mut next = state.clone();
        let fine = match self.spec.apply_in_place(&mut next, input) {
            Some(output) => self.spec.apply(state, input).into_vec() == [(output, next)],
            None => next == *state,
        };
        wrong_unless(fine, "apply_in_place", || {
            format!("{input:?} gives a different result when applied to {state:?} in place")
        })
    }

    fn test_overwrite(&self, state: &S::State, input: &S::Input) -> Result<(), WrongHint> {
        let (here, there) = (self.spec.apply(state, input), self.spec.apply(self.states.value(0), input));
        let (here, there) = (here.into_vec(), there.into_vec());
        let same = here.iter().all(|one| there.contains(one)) && there.iter().all(|one| here.contains(one));
        let blind = self.spec.effect(input) == Effect::Overwrite;
        wrong_unless(same || !blind, "effect", || {
            format!(
                "{input:?} is declared as an overwrite, but behaves differently in {state:?} than in the \
                 initial state"
            )
        })?;
        match self.spec.view(input, None) {
            View::Write(_) => {
                let what = || format!("{input:?} is declared as a write, but depends on {state:?}");
                wrong_unless(same && here.len() == 1, "view", what)
            }
            View::Swap { from, to } => {
                let found = self.holder(from).is_none_or(|from| from == state);
                let result = |next: &S::State| {
                    next == state || found && self.holder(Some(to)).is_none_or(|to| to == next)
                };
                let fine = here.iter().all(|(_, next)| result(next));
                wrong_unless(fine, "view", || {
                    format!("{input:?} is declared as a swap, but behaves differently in {state:?}")
                })
            }
            View::Opaque | View::Read(_) | View::Append(_) | View::ReadList(_) => Ok(()),
        }
    }

    /// The next states after an input with this answer.
    fn nexts(&self, state: &S::State, input: &S::Input, answer: &S::Output) -> Vec<S::State> {
        let outcomes = self.spec.apply(state, input).into_iter();
        let agreeing = outcomes.filter(|(output, _)| self.spec.agrees(output, answer));
        agreeing.map(|(_, next)| narrowed(self.spec, next, Some(answer))).collect()
    }

    fn test_answer(&self, state: &S::State, input: &S::Input, answer: &S::Output) -> Result<(), WrongHint> {
        let nexts = self.nexts(state, input, answer);
        let stays = nexts.iter().all(|next| next == state);
        wrong_unless(stays || !self.spec.is_pure(input, answer), "is_pure", || {
            format!("{input:?} with response {answer:?} changes {state:?}")
        })?;
        let (possible, what) = (!nexts.is_empty(), || format!("{input:?} returned {answer:?} in {state:?}"));
        let leads_to = |to: Option<&S::State>| nexts.iter().all(|next| to.is_none_or(|to| to == next));
        match self.spec.view(input, Some(answer)) {
            View::Opaque | View::Append(_) => Ok(()),
            View::Write(value) => wrong_unless(possible && leads_to(self.holder(Some(value))), "view", what),
            View::Read(value) => {
                let known = self.holder(value).is_none_or(|holder| (holder == state) == possible);
                wrong_unless(known && stays, "view", what)
            }
            View::Swap { from, to } => {
                let known = self.holder(from).is_none_or(|holder| (holder == state) == possible);
                wrong_unless(known && leads_to(self.holder(Some(to))), "view", what)
            }
            View::ReadList(list) => self.test_list(state, input, list, possible && stays),
        }
    }

    /// A list that was read fits one state only: the one to which the appends of its elements lead
    /// from the initial state.
    fn test_list(
        &self,
        state: &S::State,
        input: &S::Input,
        list: &[S::Value],
        possible: bool,
    ) -> Result<(), WrongHint> {
        let others = self.states.values().iter().filter(|other| *other != state);
        let mut elsewhere = others.flat_map(|other| self.spec.apply(other, input)).filter(|(output, _)| {
            matches!(self.spec.view(input, Some(output)), View::ReadList(other) if other == list)
        });
        let fine = !possible || elsewhere.next().is_none();
        wrong_unless(fine, "view", || format!("{input:?} reads {list:?} in both {state:?} and another state"))
    }

    /// An input that cannot notice an extension must be impossible after it, and after one more
    /// extension, or be a blind write.
    fn test_notice(&self, inputs: &[S::Input]) -> Result<(), WrongHint> {
        let extensions = || inputs.iter().filter(|input| self.spec.effect(input) == Effect::Extend);
        let extended =
            |state: &S::State, by: &S::Input| self.spec.apply(state, by).into_iter().map(|(_, next)| next);
        for extension in extensions() {
            for before in self.states.values() {
                for after in extended(before, extension) {
                    self.test_unnoticed(&after, extension, inputs)?;
                    for more in extensions().flat_map(|more| extended(&after, more)) {
                        self.test_unnoticed(&more, extension, inputs)?;
                    }
                }
            }
        }
        Ok(())
    }

    fn test_unnoticed(
        &self,
        state: &S::State,
        extension: &S::Input,
        inputs: &[S::Input],
    ) -> Result<(), WrongHint> {
        let looks =
            |input: &&S::Input| !matches!(self.spec.effect(input), Effect::Extend | Effect::Overwrite);
        for input in inputs.iter().filter(looks) {
            let what = || format!("{input:?} depends on the data that {extension:?} added to {state:?}");
            let changes = self.spec.apply(state, input).into_iter().any(|(_, next)| next != *state);
            wrong_unless(!changes || self.spec.may_notice(extension, input, None), "may_notice", what)?;
            for answer in self.answers.values() {
                let is_possible = !self.nexts(state, input, answer).is_empty();
                let noticed = self.spec.may_notice(extension, input, Some(answer));
                wrong_unless(noticed || !is_possible, "may_notice", what)?;
            }
        }
        Ok(())
    }

    /// An answer that is possible in a state must be reachable from every state that can grow into
    /// it.
    fn test_reach(&self, inputs: &[S::Input]) -> Result<(), WrongHint> {
        for start in 0..self.growth.len() {
            let mut reached = vec![start as u32];
            let mut next = 0;
            while let Some(&state) = reached.get(next) {
                next += 1;
                let new: Vec<_> =
                    self.growth[state as usize].iter().filter(|s| !reached.contains(s)).copied().collect();
                reached.extend(new);
            }
            let start = self.states.value(start as u32);
            for state in reached.iter().map(|&state| self.states.value(state)) {
                for (input, answer) in
                    inputs.iter().flat_map(|input| self.answers.values().iter().map(move |a| (input, a)))
                {
                    let lost = !self.nexts(state, input, answer).is_empty()
                        && !self.spec.can_reach(start, input, Some(answer));
                    wrong_unless(!lost, "can_reach", || {
                        format!("{start:?} can grow into {state:?}, where {input:?} returns {answer:?}")
                    })?;
                }
                for input in inputs {
                    let changes = self.spec.apply(state, input).into_iter().any(|(_, next)| next != *state);
                    let lost = changes && !self.spec.can_reach(start, input, None);
                    wrong_unless(!lost, "can_reach", || {
                        format!("{start:?} can grow into {state:?}, which is changed by {input:?}")
                    })?;
                }
            }
        }
        Ok(())
    }
}

fn wrong_unless(fine: bool, hint: &'static str, what: impl FnOnce() -> String) -> Result<(), WrongHint> {
    if fine { Ok(()) } else { Err(WrongHint { hint, what: what() }) }
}
