//! Registers with compare-and-set, one per key.

use std::{fmt::Debug, hash::Hash, marker::PhantomData};

use crate::specification::{Effect, Keys, Outcomes, Specification, View};

/// An operation on a register.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Input<K, V> {
    /// Reads the value.
    Read(K),
    /// Writes a value.
    Write(K, V),
    /// Writes `value` if the register has the value `expected`.
    CompareAndSet {
        /// The key of the register.
        key: K,
        /// The expected value.
        expected: V,
        /// The new value.
        value: V,
    },
}

/// The response to a register operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
pub enum Output<V> {
    /// The response to a read, containing the register's value.
    Value(V),
    /// The response to a write.
    Written,
    /// The response to a successful compare-and-set.
    Swapped,
    /// The response to a failed compare-and-set that does not report the register's actual value.
    NotSwapped,
    /// The response to a failed compare-and-set, containing the register's actual value.
    Held(V),
}

/// A specification of registers that all have the same initial value.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Registers<K, V> {
    initial: V,
    keys: PhantomData<fn(K)>,
}

impl<K, V> Registers<K, V> {
    /// Creates a specification in which every register starts with the given value.
    pub const fn holding(initial: V) -> Self {
        Self { initial, keys: PhantomData }
    }
}

impl<K, V> Specification for Registers<K, V>
where
    K: Clone + Ord + Hash + Debug + Send + Sync,
    V: Clone + Eq + Hash + Debug + Send + Sync,
{
    type Key = K;
    type Input = Input<K, V>;
    type Output = Output<V>;
    type State = V;
    type Value = V;

    fn keys(&self, input: &Self::Input) -> Keys<K> {
        let (Input::Read(key) | Input::Write(key, _) | Input::CompareAndSet { key, .. }) = input;
        Keys::One(key.clone())
    }

    fn initial(&self, _keys: &[K]) -> V {
        self.initial.clone()
    }

    fn apply(&self, held: &V, input: &Self::Input) -> Outcomes<Output<V>, V> {
        match input {
            Input::Read(_) => Outcomes::one(Output::Value(held.clone()), held.clone()),
            Input::Write(_, value) => Outcomes::one(Output::Written, value.clone()),
            Input::CompareAndSet { key: _, expected, value } if held == expected => {
                Outcomes::one(Output::Swapped, value.clone())
            }
            Input::CompareAndSet { .. } => Outcomes::one(Output::Held(held.clone()), held.clone()),
        }
    }

    fn agrees(&self, foretold: &Output<V>, observed: &Output<V>) -> bool {
        foretold == observed || matches!((foretold, observed), (Output::Held(_), Output::NotSwapped))
    }

    fn effect(&self, input: &Self::Input) -> Effect {
        match input {
            Input::Read(_) => Effect::Read,
            Input::Write(..) => Effect::Overwrite,
            Input::CompareAndSet { .. } => Effect::Update,
        }
    }

    fn is_pure(&self, input: &Self::Input, output: &Output<V>) -> bool {
        match (input, output) {
            (Input::Read(_), _) | (_, Output::NotSwapped | Output::Held(_)) => true,
            (Input::CompareAndSet { key: _, expected, value }, Output::Swapped) => expected == value,
            (Input::Write(..), _) | (_, Output::Written | Output::Value(_)) => false,
        }
    }

    fn view<'a>(&self, input: &'a Self::Input, output: Option<&'a Output<V>>) -> View<'a, V> {
        match (input, output) {
            (Input::Write(_, value), None | Some(Output::Written)) => View::Write(value),
            (Input::Read(_), Some(Output::Value(value)))
            | (Input::CompareAndSet { .. }, Some(Output::Held(value)))
                if !is_contradiction(input, value) =>
            {
                View::Read(Some(value))
            }
            (Input::CompareAndSet { key: _, expected, value }, None | Some(Output::Swapped)) => {
                View::Swap { from: Some(expected), to: value }
            }
            (Input::Read(_) | Input::Write(..) | Input::CompareAndSet { .. }, _) => View::Opaque,
        }
    }

    fn initial_value(&self, _key: &K) -> Option<V> {
        Some(self.initial.clone())
    }
}

/// Whether a compare-and-set claims to have failed although the register had the expected value.
fn is_contradiction<K, V: PartialEq>(input: &Input<K, V>, held: &V) -> bool {
    matches!(input, Input::CompareAndSet { expected, .. } if expected == held)
}
