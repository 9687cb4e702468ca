//! A message that travels as a Rust value, so that its type needs no encoding.
//!
//! The simulator only reads the message's [`Description`]. It formats the value for traces, and to
//! tell the states of a model check apart.
//!
//! Invariant: a message stays on the thread of its run, so its type need not be `Send`.

mod commands;
mod syntax;
mod outline;
#[cfg(test)]
mod tests;

use std::{
    any::Any,
    fmt::{self, Debug},
    hash::{Hash, Hasher},
    rc::Rc,
};

use outline::Outline;
use raft_types::NodeId;
use send_wrapper::SendWrapper;

use crate::observation::{Description, Promise};

trait Value: Any + Debug {}

impl<M: Any + Debug> Value for M {}

struct Described<M: ?Sized> {
    /// The sender and the receiver.
    ends: [NodeId; 2],
    description: Description,
    is_inferred: bool,
    value: M,
}

/// A message of a [`Raft`](crate::raft::Raft), with its description. Clones share the value.
// Inputs and outputs must be `Send` for the drivers of real servers, which never make such a message.
#[derive(Clone)]
pub struct TypedMessage(SendWrapper<Rc<Described<dyn Value>>>);

impl TypedMessage {
    pub(crate) fn new(
        value: impl Any + Debug,
        ends: [NodeId; 2],
        description: Description,
        is_inferred: bool,
    ) -> Self {
        Self(SendWrapper::new(Rc::new(Described { ends, description, is_inferred, value })))
    }

    /// Returns what the checks know about the message.
    pub fn description(&self) -> &Description {
        &self.0.description
    }

    /// Returns `true` if the description is a guess from the sender's state.
    pub fn is_inferred(&self) -> bool {
        self.0.is_inferred
    }

    /// Returns the value, or `None` if it has another type.
    pub(crate) fn value<M: Any>(&self) -> Option<&M> {
        (&self.0.value as &dyn Any).downcast_ref()
    }

    /// Returns `true` if both values have the same type.
    #[doc(hidden)] // For the comparison of two builds.
    pub fn has_type_of(&self, other: &Self) -> bool {
        (&self.0.value as &dyn Any).type_id() == (&other.0.value as &dyn Any).type_id()
    }

    /// Returns a number that this message shares only with its clones, as long as one of them exists.
    #[doc(hidden)] // For the comparison of two builds.
    pub fn address(&self) -> usize {
        Rc::as_ptr(&self.0).addr()
    }

    /// Returns a number for the hash of a run. It leaves out the value, which is slow to format.
    pub fn fingerprint(&self) -> u64 {
        let Description { kind, term, promise } = self.description();
        let promised = match promise {
            Promise::None => 0,
            Promise::Vote { candidate } => candidate.number(),
            Promise::Holds { index } => !index.0,
        };
        let numbers = term.0.rotate_left(32) ^ promised;
        xxhash_rust::xxh3::xxh3_64_with_seed(kind.as_bytes(), numbers)
    }

    /// Renders the message for reports, traces and comparisons: `RequestVote t1 last_term 0 last_index 0`. Commands are
    /// shown in the words of `command`. A `Debug` text that does not look derived stays as it is.
    pub fn render(&self, command: &dyn Fn(&[u8]) -> Option<String>) -> String {
        let text = self.text_with(command);
        outline(&text)
            .map(|outline| outline.line(self.description().kind, self.is_inferred(), self.0.ends))
            .unwrap_or(text)
    }

    /// Returns the name and the rendered value of each field, unless the `Debug` text does not look derived.
    #[doc(hidden)] // For the comparison of two builds.
    pub fn fields(&self, command: &dyn Fn(&[u8]) -> Option<String>) -> Option<Vec<(String, String)>> {
        outline(&self.text_with(command)).map(Outline::into_fields)
    }

    /// Returns the `Debug` text, with commands in the words of `command`.
    #[doc(hidden)] // Internal.
    pub fn text_with(&self, command: &dyn Fn(&[u8]) -> Option<String>) -> String {
        commands::in_words(&self.text(), command)
    }

    fn text(&self) -> String {
        format!("{:?}", &self.0.value)
    }
}

fn outline(text: &str) -> Option<Outline<'_>> {
    Outline::of(&syntax::parse(text)?)
}

impl Debug for TypedMessage {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.value.fmt(f)
    }
}

impl PartialEq for TypedMessage {
    fn eq(&self, other: &Self) -> bool {
        self.description() == other.description() && self.text() == other.text()
    }
}

impl Eq for TypedMessage {}

impl Hash for TypedMessage {
    fn hash<H: Hasher>(&self, state: &mut H) {
        (self.fingerprint(), self.text()).hash(state);
    }
}
