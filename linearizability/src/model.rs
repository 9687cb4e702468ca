//! Encodes a specification numerically, so that the search compares numbers instead of values.
//! Equal operations share a class, states are numbered in order of appearance, and the result of
//! applying a class to a state is computed only once.
//!
//! The search works only with these numbers. It caches results in [`Known`] and queries the
//! specification through [`Rules`], so it is compiled once rather than once per specification.

use std::borrow::BorrowMut;

use crate::{
    hash::{Interner, Lookup},
    sort,
    specification::{Effect, Keys, Specification},
};

/// The number of a class: an input with its output, or without one if that is unknown.
pub(crate) type ClassId = u32;
/// The number of a state.
pub(crate) type StateId = u32;

/// What the numbers stand for.
#[derive(Debug)]
pub(crate) struct Values<S: Specification> {
    /// The number of keys in a state.
    keys: usize,
    classes: Interner<(S::Input, Option<S::Output>)>,
    states: Interner<S::State>,
    /// The bytes of all states on the heap.
    state_bytes: u64,
}

/// The results that are already known.
#[derive(Debug, Default)]
pub(crate) struct Known {
    facts: Vec<ClassFacts>,
    memo: Lookup<(StateId, ClassId), Next>,
    /// The next states where there are several.
    several: Vec<Vec<StateId>>,
    reach: Lookup<(StateId, ClassId), bool>,
}

/// What a specification says of its numbers.
pub(crate) trait Rules {
    /// The states to which a class can lead from a state, sorted.
    fn apply(&mut self, state: StateId, class: ClassId) -> Applied;

    /// Whether reads and extensions can lead from this state to one in which the class is possible.
    /// If the answer of the class is unknown: to one that the class changes.
    fn can_reach(&self, state: StateId, class: ClassId) -> bool;

    /// Whether one class may depend on what another has added.
    fn may_notice(&self, extension: ClassId, class: ClassId) -> bool;

    /// A class and a state, as users know them.
    fn show(&self, class: ClassId, state: StateId) -> (String, String);

    /// A state in words.
    fn show_state(&self, state: StateId) -> String;

    /// The bytes that classes and states use.
    fn bytes(&self) -> u64;
}

/// The effect of a class on a state.
#[derive(Debug)]
pub(crate) struct Applied {
    states: Vec<StateId>,
    /// The answer ruled out some of the possible results, but not all.
    is_choosy: bool,
}

/// Properties of a class that do not depend on the state.
#[derive(Clone, Copy, Debug)]
pub(crate) struct ClassFacts {
    pub(crate) effect: Effect,
    /// The class never changes a state in which its answer is possible.
    pub(crate) is_pure: bool,
    /// The class is possible in every state, and always leads to the same one.
    pub(crate) overwrites: bool,
    /// In some state, the answer of the class ruled out some of the possible results, but not all.
    pub(crate) is_choosy: bool,
}

impl ClassFacts {
    /// Whether the class may do more than extend a state.
    pub(crate) fn is_obstacle(self) -> bool {
        !self.is_pure && self.effect != Effect::Extend
    }
}

/// The result of a class in a state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Next {
    /// The class is not possible in this state.
    Impossible,
    /// The only next state.
    One(StateId),
    /// One of several states: an index of `Known::several`.
    Several(u32),
}

impl<S: Specification> Values<S> {
    /// No values yet, for states with this number of keys.
    pub(crate) fn new(keys: usize) -> Self {
        Self { keys, classes: Interner::default(), states: Interner::default(), state_bytes: 0 }
    }

    /// The class of an operation. The facts of a new class become `known`.
    pub(crate) fn class(
        &mut self,
        spec: &S,
        known: &mut Known,
        input: &S::Input,
        output: Option<&S::Output>,
    ) -> ClassId {
        let class = self.classes.intern((input.clone(), output.cloned()));
        if class as usize == known.facts.len() {
            let effect = self.effect(spec, input);
            let is_pure = match output {
                Some(output) => spec.is_pure(input, output),
                None => effect == Effect::Read,
            };
            known.facts.push(ClassFacts { effect, is_pure, overwrites: false, is_choosy: false });
        }
        class
    }

    /// How an input changes a whole state. An operation that overwrites only some of the keys does
    /// not overwrite the state.
    fn effect(&self, spec: &S, input: &S::Input) -> Effect {
        let overwritten = match spec.keys(input) {
            Keys::One(_) => 1,
            Keys::Several(mut keys) => {
                sort::by_comparing(&mut keys);
                keys.dedup();
                keys.len()
            }
            Keys::All => self.keys,
        };
        match spec.effect(input) {
            Effect::Overwrite if overwritten < self.keys => Effect::Update,
            effect => effect,
        }
    }

    fn bytes(&self) -> u64 {
        self.classes.bytes() + self.states.bytes() + self.state_bytes
    }

    /// The number of a state.
    pub(crate) fn state(&mut self, spec: &S, state: S::State) -> StateId {
        let known = self.states.values().len();
        let bytes = spec.state_bytes(&state);
        let number = self.states.intern(state);
        if number as usize == known {
            self.state_bytes += bytes;
        }
        number
    }
}

/// A specification, with the [`Values`] that its numbers stand for, owned or borrowed.
#[derive(Debug)]
pub(crate) struct Specified<'m, S, V> {
    pub(crate) spec: &'m S,
    pub(crate) values: V,
}

impl<S: Specification, V: BorrowMut<Values<S>>> Specified<'_, S, V> {
    fn values(&self) -> &Values<S> {
        self.values.borrow()
    }
}

impl<S: Specification, V: BorrowMut<Values<S>>> Rules for Specified<'_, S, V> {
    fn apply(&mut self, state: StateId, class: ClassId) -> Applied {
        let (spec, values) = (self.spec, self.values.borrow_mut());
        let (input, output) = values.classes.value(class);
        let (mut all, mut agreeing) = (0_u64, Vec::new());
        let mut is_narrowed = false;
        for (foretold, next) in spec.apply(values.states.value(state), input) {
            all += 1;
            if output.as_ref().is_none_or(|output| spec.agrees(&foretold, output)) {
                let narrower = output.as_ref().and_then(|output| spec.narrow(&next, output));
                is_narrowed |= narrower.is_some();
                agreeing.push(narrower.unwrap_or(next));
            }
        }
        let is_choosy = is_narrowed || !agreeing.is_empty() && (agreeing.len() as u64) < all;
        let mut states = Vec::with_capacity(agreeing.len());
        for next in agreeing {
            states.push(values.state(spec, next));
        }
        sort::distinct(&mut states);
        Applied { states, is_choosy }
    }

    fn can_reach(&self, state: StateId, class: ClassId) -> bool {
        let (input, output) = self.values().classes.value(class);
        self.spec.can_reach(self.values().states.value(state), input, output.as_ref())
    }

    fn may_notice(&self, extension: ClassId, class: ClassId) -> bool {
        let (extension, _) = self.values().classes.value(extension);
        let (input, output) = self.values().classes.value(class);
        self.spec.may_notice(extension, input, output.as_ref())
    }

    fn show(&self, class: ClassId, state: StateId) -> (String, String) {
        let (input, _) = self.values().classes.value(class);
        (format!("{input:?}"), format!("{:?}", self.values().states.value(state)))
    }

    fn show_state(&self, state: StateId) -> String {
        self.spec.show_state(self.values().states.value(state))
    }

    fn bytes(&self) -> u64 {
        self.values().bytes()
    }
}

impl Known {
    #[inline]
    pub(crate) fn facts(&self, class: ClassId) -> ClassFacts {
        self.facts[class as usize]
    }

    /// Checks whether a class that overwrites is possible at all. If it is possible in one state,
    /// it is in all.
    pub(crate) fn settle_overwrite(&mut self, rules: &mut dyn Rules, class: ClassId, any: StateId) {
        if self.facts(class).effect == Effect::Overwrite {
            self.facts[class as usize].overwrites = self.next(rules, any, class) != Next::Impossible;
        }
    }

    /// The result of a class in a state.
    #[inline]
    pub(crate) fn next(&mut self, rules: &mut dyn Rules, state: StateId, class: ClassId) -> Next {
        if let Some(known) = self.memo.get(&(state, class)) {
            return *known;
        }
        let Applied { states, is_choosy } = rules.apply(state, class);
        self.facts[class as usize].is_choosy |= is_choosy;
        let next = match *states {
            [] => Next::Impossible,
            [one] => Next::One(one),
            [..] => {
                self.several.push(states);
                Next::Several(u32::try_from(self.several.len() - 1).expect("as many as there are states"))
            }
        };
        self.memo.insert((state, class), next);
        next
    }

    /// The next state at this position, from 0.
    #[inline]
    pub(crate) fn alternative(&self, next: Next, place: u32) -> Option<StateId> {
        match next {
            Next::Impossible => None,
            Next::One(state) => (place == 0).then_some(state),
            Next::Several(number) => self.several[number as usize].get(place as usize).copied(),
        }
    }

    /// See [`Rules::can_reach`].
    pub(crate) fn can_reach(&mut self, rules: &dyn Rules, state: StateId, class: ClassId) -> bool {
        if let Some(known) = self.reach.get(&(state, class)) {
            return *known;
        }
        let can = rules.can_reach(state, class);
        self.reach.insert((state, class), can);
        can
    }

    /// The bytes that the results use.
    pub(crate) fn bytes(&self) -> u64 {
        let of_pairs =
            size_of::<((StateId, ClassId), Next)>() * (self.memo.capacity() + self.reach.capacity());
        (self.facts.capacity() * size_of::<ClassFacts>() + of_pairs) as u64
    }
}
