//! FIFO queues, one per key.

use std::{collections::VecDeque, fmt::Debug, hash::Hash, marker::PhantomData};

use crate::{
    collection::{Access, Collection, Observed, Shape},
    hash::Interner,
    printable::words,
    specification::{Keys, Outcomes, Specification, owned_bytes},
};

/// An operation on a queue.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Input<K, T> {
    /// Adds an element to the back of the queue.
    Enqueue(K, T),
    /// Removes the element at the front of the queue.
    Dequeue(K),
}

/// The response to a queue operation.
#[derive(Clone, Debug, PartialEq, Eq, Hash)]
#[cfg_attr(feature = "json-lines", derive(serde::Serialize, serde::Deserialize))]
#[cfg_attr(feature = "json-lines", serde(rename_all = "snake_case"))]
pub enum Output<T> {
    /// The response to an enqueue.
    Enqueued,
    /// The response to a dequeue, containing the element that was removed.
    Dequeued(T),
    /// The response to a dequeue on an empty queue.
    Empty,
}

impl<K, T> Input<K, T> {
    /// Returns `true` if `output` is the right kind of response for this operation. The value in
    /// the response is ignored.
    pub fn can_have(&self, output: &Output<T>) -> bool {
        match output {
            Output::Enqueued => matches!(self, Self::Enqueue(..)),
            Output::Dequeued(_) | Output::Empty => matches!(self, Self::Dequeue(_)),
        }
    }
}

/// A specification of FIFO queues that are initially empty.
#[derive(Clone, Debug, PartialEq, Eq)]
pub struct Queues<K, T> {
    types: PhantomData<fn(K, T)>,
}

impl<K, T> Default for Queues<K, T> {
    fn default() -> Self {
        Self { types: PhantomData }
    }
}

impl<K, T> Specification for Queues<K, T>
where
    K: Clone + Ord + Hash + Debug + Send + Sync,
    T: Clone + Eq + Hash + Debug + Send + Sync,
{
    type Key = K;
    type Input = Input<K, T>;
    type Output = Output<T>;
    type State = VecDeque<T>;
    type Value = ();

    fn keys(&self, input: &Input<K, T>) -> Keys<K> {
        let (Input::Enqueue(key, _) | Input::Dequeue(key)) = input;
        Keys::One(key.clone())
    }

    fn initial(&self, _keys: &[K]) -> VecDeque<T> {
        VecDeque::new()
    }

    fn apply(&self, queue: &VecDeque<T>, input: &Input<K, T>) -> Outcomes<Output<T>, VecDeque<T>> {
        let mut next = queue.clone();
        Outcomes::one(change(&mut next, input), next)
    }

    fn apply_in_place(&self, queue: &mut VecDeque<T>, input: &Input<K, T>) -> Option<Output<T>> {
        Some(change(queue, input))
    }

    fn collection<'a>(&self, operations: &[Observed<'a, Input<K, T>, Output<T>>]) -> Option<Collection<'a>> {
        let mut elements = Interner::default();
        let mut actions = Vec::with_capacity(operations.len());
        for operation in operations {
            actions.push(match *operation {
                (Input::Enqueue(_, element), None | Some(Output::Enqueued)) => {
                    Access::Add(elements.intern(element))
                }
                (Input::Dequeue(_), Some(Output::Dequeued(element))) => {
                    Access::Take(Some(elements.intern(element)))
                }
                (Input::Dequeue(_), None | Some(Output::Empty)) => Access::Take(None),
                _ => return None,
            });
        }
        Some(Collection::new(Shape::Queue, actions, elements, words))
    }

    fn is_pure(&self, _input: &Input<K, T>, output: &Output<T>) -> bool {
        *output == Output::Empty
    }

    fn state_bytes(&self, queue: &VecDeque<T>) -> u64 {
        (size_of::<VecDeque<T>>() + queue.capacity() * size_of::<T>() + queue.len() * owned_bytes::<T>())
            as u64
    }
}

/// Applies an operation to a queue.
fn change<K, T: Clone>(queue: &mut VecDeque<T>, input: &Input<K, T>) -> Output<T> {
    match input {
        Input::Enqueue(_, element) => {
            queue.push_back(element.clone());
            Output::Enqueued
        }
        Input::Dequeue(_) => queue.pop_front().map_or(Output::Empty, Output::Dequeued),
    }
}
