//! Specifications, which define the semantics of operations.
//!
//! The semantics are defined by [`apply`](Specification::apply), and by the two methods that compare
//! its results with a recorded response. The other methods are
//! *hints*, which describe properties of `apply` that speed up checking. An incorrect hint can
//! cause a wrong verdict. The default implementations make no claims. Use
//! [`hints::test`](crate::hints::test) to test your hints; all specifications in this crate pass
//! that test.

use std::{fmt::Debug, hash::Hash, vec};

use crate::{
    collection::{Collection, Observed},
    history::{History, Operation},
    printable::words,
};

/// A history whose operations have the inputs and outputs of a specification.
pub(crate) type HistoryOf<S> = History<<S as Specification>::Input, <S as Specification>::Output>;

/// An operation of such a history.
pub(crate) type OperationOf<S> = Operation<<S as Specification>::Input, <S as Specification>::Output>;

/// Defines the semantics of the operations on an object.
pub trait Specification: Sync {
    /// The key type by which a history is partitioned.
    type Key: Clone + Ord + Hash + Debug + Send + Sync;
    /// A request sent by a client.
    type Input: Clone + Eq + Hash + Debug + Send + Sync;
    /// A response received by a client.
    type Output: Clone + Eq + Hash + Debug + Send + Sync;
    /// The state of the keys in one part of a history. A part has a single key unless some
    /// operation accesses several.
    type State: Clone + Eq + Hash + Debug + Send + Sync;
    /// The value type used in [views](Self::view). Use `()` if the specification has no views.
    type Value: Clone + Eq + Hash + Debug + Send + Sync;

    /// Returns the keys that an operation accesses.
    fn keys(&self, input: &Self::Input) -> Keys<Self::Key>;

    /// Returns the initial state of the given keys. The slice is sorted, and contains a single key
    /// unless some operation accesses several.
    fn initial(&self, keys: &[Self::Key]) -> Self::State;

    /// Returns every possible response to an operation, each paired with the resulting state.
    fn apply(&self, state: &Self::State, input: &Self::Input) -> Outcomes<Self::Output, Self::State>;

    /// Returns `true` if a recorded response matches one returned by [`apply`](Self::apply). A
    /// recorded response that has less detail may match several.
    fn agrees(&self, foretold: &Self::Output, observed: &Self::Output) -> bool {
        foretold == observed
    }

    /// Returns a more precise form of a state that [`apply`](Self::apply) has returned, if the recorded
    /// response reveals more about it.
    ///
    /// An operation may have too many responses to list, such as every token above a bound. `apply` then
    /// returns one response that [agrees](Self::agrees) with them all, and a state that allows whatever may
    /// follow any of them.
    fn narrow(&self, _next: &Self::State, _observed: &Self::Output) -> Option<Self::State> {
        None
    }

    /// Hint: applies an operation like [`apply`](Self::apply), but without copying the state, and
    /// returns the only possible response.
    ///
    /// This speeds up checking when the state grows with the history. It is always safe to leave
    /// the state unchanged and return `None`.
    fn apply_in_place(&self, _state: &mut Self::State, _input: &Self::Input) -> Option<Self::Output> {
        None
    }

    /// Hint: returns the kind of effect that an operation has on the state.
    fn effect(&self, _input: &Self::Input) -> Effect {
        Effect::Update
    }

    /// Hint: returns `true` if an operation with this output never changes the state. Examples are
    /// reads and failed compare-and-set operations.
    fn is_pure(&self, input: &Self::Input, _output: &Self::Output) -> bool {
        self.effect(input) == Effect::Read
    }

    /// Hint: returns `true` if some sequence of [`Effect::Read`] and [`Effect::Extend`] operations
    /// leads from this state to one in which the input produces this output.
    ///
    /// If the output is `None`, the target is instead a state that the input changes. It is always
    /// safe to return `true`.
    fn can_reach(&self, _state: &Self::State, _input: &Self::Input, _output: Option<&Self::Output>) -> bool {
        true
    }

    /// Hint: returns `true` if an operation can produce this output while the state still contains
    /// the data that `extension` added.
    ///
    /// If the output is `None`, returns `true` if the operation can change such a state other than
    /// by a blind write. This method is only called if the effect of `extension` is
    /// [`Effect::Extend`]. Operations that extend or overwrite the state do not observe the
    /// extension, unless their responses depend on the state. It is always safe to return `true`.
    fn may_notice(
        &self,
        _extension: &Self::Input,
        _input: &Self::Input,
        _output: Option<&Self::Output>,
    ) -> bool {
        true
    }

    /// Hint: describes the operation in a generic form that the fast paths can use. `output` is
    /// `None` if the response is unknown.
    fn view<'a>(&self, _input: &'a Self::Input, _output: Option<&'a Self::Output>) -> View<'a, Self::Value> {
        View::Opaque
    }

    /// Hint: returns the initial value of a key as it appears in views, or `None` if the key has no
    /// initial value.
    fn initial_value(&self, _key: &Self::Key) -> Option<Self::Value> {
        None
    }

    /// Hint: translates the operations in one part of a history into operations on a set, queue or
    /// list. Only the specifications in this crate implement this.
    #[doc(hidden)] // Internal.
    fn collection<'a>(
        &self,
        _operations: &[Observed<'a, Self::Input, Self::Output>],
    ) -> Option<Collection<'a>> {
        None
    }

    /// Returns the size of a state in bytes. This is used to enforce the memory budget.
    fn state_bytes(&self, _state: &Self::State) -> u64 {
        size_of::<Self::State>() as u64
    }

    /// Formats a key for display.
    fn show_key(&self, key: &Self::Key) -> String {
        words(key)
    }

    /// Formats an input for display.
    fn show_input(&self, input: &Self::Input) -> String {
        words(input)
    }

    /// Formats an output for display.
    fn show_output(&self, output: &Self::Output) -> String {
        words(output)
    }

    /// Formats a value from a [view](Self::view) for display.
    fn show_value(&self, value: &Self::Value) -> String {
        words(value)
    }

    /// Formats a state for display.
    fn show_state(&self, state: &Self::State) -> String {
        words(state)
    }
}

/// The state after an operation, with all that its answer reveals.
pub(crate) fn narrowed<S: Specification>(spec: &S, next: S::State, answer: Option<&S::Output>) -> S::State {
    answer.and_then(|answer| spec.narrow(&next, answer)).unwrap_or(next)
}

/// The bytes of an element that are not in the element itself. It is unknown what a type owns, so
/// this is the smallest allocation.
pub(crate) const fn owned_bytes<T>() -> usize {
    if std::mem::needs_drop::<T>() { 32 } else { 0 }
}

/// The keys that an operation accesses.
#[derive(Clone, Debug, PartialEq, Eq)]
pub enum Keys<K> {
    /// A single key.
    One(K),
    /// A non-empty list of keys. The operations on all of these keys are checked together.
    Several(Vec<K>),
    /// Every key in the history.
    All,
}

/// The possible results of applying an operation to a state. A deterministic operation has one
/// result, and an operation that is impossible in that state has none.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Outcomes<O, S> {
    /// The result of a deterministic operation needs no memory of its own.
    one: Option<(O, S)>,
    several: Vec<(O, S)>,
}

impl<O, S> Outcomes<O, S> {
    /// An empty set of outcomes, meaning that the operation is not possible.
    pub const NONE: Self = Self { one: None, several: Vec::new() };

    /// Creates a single outcome with the given output and resulting state.
    pub const fn one(output: O, state: S) -> Self {
        Self { one: Some((output, state)), several: Vec::new() }
    }

    /// Creates a set of alternative outcomes for a nondeterministic operation.
    pub const fn several(outcomes: Vec<(O, S)>) -> Self {
        Self { one: None, several: outcomes }
    }

    /// Converts the outcomes into a vector.
    pub fn into_vec(self) -> Vec<(O, S)> {
        self.into_iter().collect()
    }
}

impl<O, S> IntoIterator for Outcomes<O, S> {
    type Item = (O, S);
    type IntoIter = OutcomesIter<O, S>;

    fn into_iter(self) -> Self::IntoIter {
        OutcomesIter { one: self.one, several: self.several.into_iter() }
    }
}

/// An iterator over [`Outcomes`].
#[derive(Debug)]
pub struct OutcomesIter<O, S> {
    one: Option<(O, S)>,
    several: vec::IntoIter<(O, S)>,
}

impl<O, S> Iterator for OutcomesIter<O, S> {
    type Item = (O, S);

    fn next(&mut self) -> Option<(O, S)> {
        self.one.take().or_else(|| self.several.next())
    }
}

/// The kind of effect that an operation has on the state.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum Effect {
    /// The operation never changes the state.
    Read,
    /// The operation only adds to the existing state. See [`Specification::can_reach`].
    Extend,
    /// A blind write: neither the output nor the new contents of the operation's keys depend on the
    /// previous state.
    Overwrite,
    /// The operation may change the state in any way. This is always a safe choice.
    Update,
}

/// A generic description of an operation. A value of `None` represents a key that was never
/// written, unless [`Specification::initial_value`] gives the key a value.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub enum View<'a, V> {
    /// An operation that does not fit any other view. The fast paths are not used.
    Opaque,
    /// The operation sets the key to this value, regardless of its previous value.
    Write(&'a V),
    /// The operation read this value from the key.
    Read(Option<&'a V>),
    /// The operation changed the key's value from `from` to `to`. If its output is unknown, it may
    /// have had no effect.
    Swap {
        /// The old value.
        from: Option<&'a V>,
        /// The new value.
        to: &'a V,
    },
    /// The operation appends this element to the list stored at the key.
    Append(&'a V),
    /// The operation read this list from the key.
    ReadList(&'a [V]),
}
