//! Specifications for sets. The operations on each element are checked independently, unless some
//! operation reads the whole set.

use std::{collections::BTreeSet, fmt::Debug, hash::Hash, marker::PhantomData};

use crate::{
    collection::{Access, Collection, Observed, Shape},
    hash::{Interner, Members},
    history::History,
    printable::words,
    specification::{Effect, Keys, Outcomes, Specification, owned_bytes},
};

/// An operation on the set.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Input<T> {
    /// Adds an element.
    Add(T),
    /// Removes an element.
    Remove(T),
    /// Checks whether the set contains an element.
    Contains(T),
    /// Reads all elements.
    Elements,
}

/// The response to a set operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
#[cfg_attr(feature = "json-lines", serde(bound(deserialize = "T: serde::Deserialize<'de>")))]
pub enum Output<T: Ord> {
    /// The response to an add or a remove.
    Done,
    /// The element is in the set.
    Present,
    /// The element is not in the set.
    Absent,
    /// All elements in the set.
    Elements(#[cfg_attr(feature = "json-lines", serde(deserialize_with = "each_once"))] BTreeSet<T>),
}

/// Reads the elements of a set. A repeated one is refused, because dropping it would hide a
/// violation. [`read_set`](crate::of_strings::read_set) keeps it, for strings.
#[cfg(feature = "json-lines")]
fn each_once<'de, D, T>(deserializer: D) -> Result<BTreeSet<T>, D::Error>
where
    D: serde::Deserializer<'de>,
    T: serde::Deserialize<'de> + Ord,
{
    let all: Vec<T> = serde::Deserialize::deserialize(deserializer)?;
    let count = all.len();
    let elements: BTreeSet<T> = all.into_iter().collect();
    if elements.len() < count {
        return Err(serde::de::Error::custom("a set must not contain duplicate elements"));
    }
    Ok(elements)
}

impl<T: Ord> Input<T> {
    /// Returns `true` if `output` is the right kind of response for this operation. The value in
    /// the response is ignored.
    pub fn can_have(&self, output: &Output<T>) -> bool {
        match output {
            Output::Done => matches!(self, Self::Add(_) | Self::Remove(_)),
            Output::Present | Output::Absent => matches!(self, Self::Contains(_)),
            Output::Elements(_) => matches!(self, Self::Elements),
        }
    }
}

/// A specification of a single set that is initially empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Set<T> {
    elements: PhantomData<fn(T)>,
}

impl<T> Default for Set<T> {
    fn default() -> Self {
        Self { elements: PhantomData }
    }
}

impl<T: Clone + Ord + Hash + Debug + Send + Sync> Specification for Set<T> {
    type Key = T;
    type Input = Input<T>;
    type Output = Output<T>;
    type State = BTreeSet<T>;
    type Value = ();

    fn keys(&self, input: &Input<T>) -> Keys<T> {
        match input {
            Input::Add(element) | Input::Remove(element) | Input::Contains(element) => {
                Keys::One(element.clone())
            }
            Input::Elements => Keys::All,
        }
    }

    fn initial(&self, _keys: &[T]) -> BTreeSet<T> {
        BTreeSet::new()
    }

    fn apply(&self, set: &BTreeSet<T>, input: &Input<T>) -> Outcomes<Output<T>, BTreeSet<T>> {
        let mut next = set.clone();
        Outcomes::one(change(&mut next, input), next)
    }

    fn apply_in_place(&self, set: &mut BTreeSet<T>, input: &Input<T>) -> Option<Output<T>> {
        Some(change(set, input))
    }

    fn collection<'a>(&self, operations: &[Observed<'a, Input<T>, Output<T>>]) -> Option<Collection<'a>> {
        growing(operations.iter().copied())
    }

    fn effect(&self, input: &Input<T>) -> Effect {
        match input {
            Input::Contains(_) | Input::Elements => Effect::Read,
            Input::Add(_) => Effect::Extend,
            Input::Remove(_) => Effect::Update,
        }
    }

    fn can_reach(&self, set: &BTreeSet<T>, input: &Input<T>, output: Option<&Output<T>>) -> bool {
        match (input, output) {
            (Input::Contains(element), Some(Output::Absent)) => !set.contains(element),
            (Input::Elements, Some(Output::Elements(found))) => set.is_subset(found),
            _ => true,
        }
    }

    fn state_bytes(&self, set: &BTreeSet<T>) -> u64 {
        // The nodes of the tree are about half full.
        (size_of::<BTreeSet<T>>() + set.len() * (2 * size_of::<T>() + owned_bytes::<T>())) as u64
    }
}

/// Applies an operation to a set.
fn change<T: Clone + Ord>(set: &mut BTreeSet<T>, input: &Input<T>) -> Output<T> {
    match input {
        Input::Add(element) => {
            set.insert(element.clone());
            Output::Done
        }
        Input::Remove(element) => {
            set.remove(element);
            Output::Done
        }
        Input::Contains(element) if set.contains(element) => Output::Present,
        Input::Contains(_) => Output::Absent,
        Input::Elements => Output::Elements(set.clone()),
    }
}

/// The operations in numbers, without the elements that some operation removes.
fn growing<'a, T: Ord + Hash + Debug + 'a>(
    operations: impl Iterator<Item = Observed<'a, Input<T>, Output<T>>> + Clone,
) -> Option<Collection<'a>> {
    let mut removed = Members::default();
    for (input, _) in operations.clone() {
        if let Input::Remove(element) = input {
            removed.insert(element);
        }
    }
    let mut elements = Interner::default();
    let mut actions = Vec::new();
    for operation in operations {
        actions.push(match operation {
            (Input::Add(element) | Input::Remove(element) | Input::Contains(element), _)
                if removed.contains(element) =>
            {
                Access::Nothing
            }
            (Input::Add(element), None | Some(Output::Done)) => Access::Add(elements.intern(element)),
            (Input::Contains(element), Some(Output::Present)) => Access::Present(elements.intern(element)),
            (Input::Contains(element), Some(Output::Absent)) => Access::Absent(elements.intern(element)),
            (Input::Elements, Some(Output::Elements(all))) => {
                let kept = all.iter().filter(|element| !removed.contains(element));
                Access::Read(kept.map(|element| elements.intern(element)).collect())
            }
            (Input::Contains(_) | Input::Elements, None) => Access::Nothing,
            _ => return None,
        });
    }
    Some(Collection {
        is_partial: !removed.is_empty(),
        ..Collection::new(Shape::Set, actions, elements, words)
    })
}

/// A specification of several sets that are initially empty. Each input includes the key of the set
/// it operates on.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Sets<K, T> {
    /// The sets of which some operation reads all elements.
    read_whole: BTreeSet<K>,
    set: Set<T>,
}

impl<K: Clone + Ord, T> Sets<K, T> {
    /// Creates a specification for the sets used in a history.
    pub fn of<O>(history: &History<(K, Input<T>), O>) -> Self {
        let inputs = history.operations().iter().map(|operation| &operation.input);
        let read_whole = inputs.filter(|(_, input)| matches!(input, Input::Elements));
        Self { read_whole: read_whole.map(|(key, _)| key.clone()).collect(), set: Set::default() }
    }
}

impl<K, T> Specification for Sets<K, T>
where
    K: Clone + Ord + Hash + Debug + Send + Sync,
    T: Clone + Ord + Hash + Debug + Send + Sync,
{
    /// The key of a set, paired with an element if its elements are checked independently.
    type Key = (K, Option<T>);
    type Input = (K, Input<T>);
    type Output = Output<T>;
    type State = BTreeSet<T>;
    type Value = ();

    fn keys(&self, (key, input): &(K, Input<T>)) -> Keys<(K, Option<T>)> {
        let element = match input {
            Input::Add(element) | Input::Remove(element) | Input::Contains(element) => Some(element),
            Input::Elements => None,
        };
        Keys::One((key.clone(), element.filter(|_| !self.read_whole.contains(key)).cloned()))
    }

    fn initial(&self, _keys: &[(K, Option<T>)]) -> BTreeSet<T> {
        BTreeSet::new()
    }

    fn apply(&self, set: &BTreeSet<T>, (_, input): &(K, Input<T>)) -> Outcomes<Output<T>, BTreeSet<T>> {
        self.set.apply(set, input)
    }

    fn apply_in_place(&self, set: &mut BTreeSet<T>, (_, input): &(K, Input<T>)) -> Option<Output<T>> {
        self.set.apply_in_place(set, input)
    }

    fn collection<'a>(
        &self,
        operations: &[Observed<'a, (K, Input<T>), Output<T>>],
    ) -> Option<Collection<'a>> {
        growing(operations.iter().map(|&((_, input), output)| (input, output)))
    }

    fn effect(&self, (_, input): &(K, Input<T>)) -> Effect {
        self.set.effect(input)
    }

    fn can_reach(&self, set: &BTreeSet<T>, (_, input): &(K, Input<T>), output: Option<&Output<T>>) -> bool {
        self.set.can_reach(set, input, output)
    }

    fn state_bytes(&self, set: &BTreeSet<T>) -> u64 {
        self.set.state_bytes(set)
    }

    fn show_key(&self, (key, element): &(K, Option<T>)) -> String {
        match element {
            Some(element) => format!("{} in {}", words(element), words(key)),
            None => words(key),
        }
    }

    fn show_input(&self, (key, input): &(K, Input<T>)) -> String {
        format!("{} in {}", words(input), words(key))
    }
}
