//! Represents operations on a set, queue or list, with each element replaced by a number.
//!
//! A specification translates its operations into this form, so the algorithms in
//! `fast::collections` only compare numbers and are compiled only once.

use std::{fmt, hash::Hash};

use crate::hash::Interner;

/// An input, and its output if there is one.
pub(crate) type Observed<'a, I, O> = (&'a I, Option<&'a O>);

/// The number of an element.
pub(crate) type Element = u32;

/// The kind of a collection. Each is initially empty.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Shape {
    /// A set from which nothing is removed.
    Set,
    /// A list to which elements are appended, or a text.
    List,
    Queue,
}

/// What an operation does, and what it found.
#[derive(Clone, Debug, PartialEq, Eq)]
pub(crate) enum Access {
    Add(Element),
    /// A question to a set, which had the element.
    Present(Element),
    /// A question to a set, which did not have the element.
    Absent(Element),
    /// A read of all elements.
    Read(Vec<Element>),
    /// A dequeue. It has no element if the queue was empty, or if there was no answer.
    Take(Option<Element>),
    /// A read without an answer, or an operation that is left out.
    Nothing,
}

/// The operations on a single collection. This type cannot be constructed outside this crate.
pub struct Collection<'a> {
    pub(crate) shape: Shape,
    /// One action for each operation.
    pub(crate) actions: Vec<Access>,
    /// Whether the operations on some elements are left out. A fault of the others is still a
    /// violation, but an order of the others explains nothing.
    pub(crate) is_partial: bool,
    /// The number of elements.
    pub(crate) elements: usize,
    /// An element in words.
    pub(crate) show: Box<dyn Fn(Element) -> String + 'a>,
}

impl<'a> Collection<'a> {
    /// A collection of the elements that were given numbers.
    pub(crate) fn new<T: Eq + Hash + ?Sized>(
        shape: Shape,
        actions: Vec<Access>,
        elements: Interner<&'a T>,
        show: impl Fn(&T) -> String + 'a,
    ) -> Self {
        Self {
            shape,
            actions,
            is_partial: false,
            elements: elements.values().len(),
            show: Box::new(move |element| show(elements.value(element))),
        }
    }
}

impl fmt::Debug for Collection<'_> {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{:?} of {} elements", self.shape, self.elements)
    }
}
