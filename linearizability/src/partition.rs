//! Divides a history into parts that can be checked separately: one for each key. Keys that some
//! operation uses together are in one part.
//!
//! A history is linearizable if and only if each of its parts is (Herlihy and Wing 1990, locality;
//! Horn and Kroening 2015). Every operation is in exactly one part.

use crate::{
    hash::Interner,
    history::{ClientId, Ending, Operation, OperationId},
    problem::NEVER,
    specification::{HistoryOf, Keys, Specification},
};

/// The operations on some keys.
#[derive(Debug)]
pub(crate) struct Part<'h, S: Specification> {
    /// The keys, sorted.
    pub(crate) keys: Vec<S::Key>,
    /// The operations on these keys, sorted by invocation.
    pub(crate) operations: Vec<PartOperation<'h, S>>,
}

/// An operation, with events as bare numbers.
#[derive(Debug)]
pub(crate) struct PartOperation<'h, S: Specification> {
    pub(crate) id: OperationId,
    pub(crate) client: ClientId,
    pub(crate) input: &'h S::Input,
    pub(crate) invoked: u32,
    pub(crate) end: End<'h, S>,
}

/// How an operation ended.
#[derive(Debug)]
pub(crate) enum End<'h, S: Specification> {
    Answered { event: u32, output: &'h S::Output },
    Failed { event: u32 },
    Never,
}

impl<S: Specification> Clone for End<'_, S> {
    fn clone(&self) -> Self {
        *self
    }
}

impl<S: Specification> Copy for End<'_, S> {}

impl<'h, S: Specification> PartOperation<'h, S> {
    fn new(operation: &'h Operation<S::Input, S::Output>) -> Self {
        let Operation { id, client, input, invoked, invoked_at_ns: _, ending } = operation;
        let end = match ending {
            Ending::Open | Ending::Abandoned { event: _ } => End::Never,
            Ending::Failed { event } => End::Failed { event: bare(event.0) },
            Ending::Completed { event, at_ns: _, output } => End::Answered { event: bare(event.0), output },
        };
        Self { id: *id, client: *client, input, invoked: bare(invoked.0), end }
    }

    /// The answer, if there is one.
    pub(crate) fn output(&self) -> Option<&'h S::Output> {
        match self.end {
            End::Answered { event: _, output } => Some(output),
            End::Failed { .. } | End::Never => None,
        }
    }

    /// The event of the answer, if it is not later than `last`.
    pub(crate) fn returned(&self, last: u32) -> Option<u32> {
        match self.end {
            End::Answered { event, output: _ } => (event <= last).then_some(event),
            End::Failed { .. } | End::Never => None,
        }
    }

    /// The event that ended the operation, if it is an answer or a failure. A history may be
    /// inexplicable from this event on.
    pub(crate) fn ended(&self) -> Option<u32> {
        match self.end {
            End::Answered { event, output: _ } | End::Failed { event } => Some(event),
            End::Never => None,
        }
    }

    /// Whether the operation is known to have failed by the event `last`.
    pub(crate) fn has_failed(&self, last: u32) -> bool {
        matches!(self.end, End::Failed { event } if event <= last)
    }
}

/// The number of an event or operation, in 32 bits.
///
/// # Panics
/// When the history has more than 2³² - 2 events.
pub(crate) fn bare(number: u64) -> u32 {
    let bare = u32::try_from(number).ok().filter(|&bare| bare < NEVER);
    bare.unwrap_or_else(|| panic!("event {number}: a history may have fewer than {NEVER} events"))
}

/// Divides a history. The parts are ordered by their first keys.
///
/// # Panics
/// When an operation has no key.
pub(crate) fn divide<'h, S: Specification>(spec: &S, history: &'h HistoryOf<S>) -> Vec<Part<'h, S>> {
    let mut groups = Groups::default();
    let mut names = Interner::default();
    let mut first_keys = Vec::with_capacity(history.operations().len());
    let mut all = false;
    for operation in history.operations() {
        match spec.keys(&operation.input) {
            Keys::One(key) => first_keys.push(groups.add(names.intern(key))),
            Keys::Several(keys) => {
                assert!(!keys.is_empty(), "{:?} concerns no key", operation.input);
                let keys: Vec<_> = keys.into_iter().map(|key| groups.add(names.intern(key))).collect();
                groups.join(&keys);
                first_keys.push(keys[0]);
            }
            Keys::All => all = true,
        }
    }
    let mut keys: Vec<S::Key> = names.values().to_vec();
    if all {
        keys.sort_unstable();
        return vec![Part {
            keys,
            operations: history.operations().iter().map(PartOperation::new).collect(),
        }];
    }
    let mut part_of_group = vec![None; keys.len()];
    let mut by_key: Vec<_> = (0_u32..).zip(keys).collect();
    by_key.sort_unstable_by(|(_, one), (_, other)| one.cmp(other));
    let mut parts: Vec<Part<'h, S>> = Vec::new();
    for (number, key) in by_key {
        let part = part_of_group[groups.find(number) as usize].get_or_insert_with(|| {
            parts.push(Part { keys: Vec::new(), operations: Vec::new() });
            parts.len() - 1
        });
        parts[*part].keys.push(key);
    }
    for (operation, key) in history.operations().iter().zip(first_keys) {
        let part = part_of_group[groups.find(key) as usize].expect("every group has a key");
        parts[part].operations.push(PartOperation::new(operation));
    }
    parts
}

/// Groups of keys that belong together, as a union-find forest: every tree is a group.
#[derive(Debug, Default)]
struct Groups {
    parents: Vec<u32>,
}

impl Groups {
    /// Adds a key if it is new.
    fn add(&mut self, key: u32) -> u32 {
        if key as usize == self.parents.len() {
            self.parents.push(key);
        }
        key
    }

    /// The root of a key's tree.
    fn find(&mut self, mut key: u32) -> u32 {
        while self.parents[key as usize] != key {
            let above = self.parents[self.parents[key as usize] as usize];
            self.parents[key as usize] = above;
            key = above;
        }
        key
    }

    fn join(&mut self, keys: &[u32]) {
        for pair in keys.windows(2) {
            let (one, other) = (self.find(pair[0]), self.find(pair[1]));
            self.parents[one as usize] = other;
        }
    }
}

/// The positions of the operations that had ended by an event.
pub(crate) fn ended<S: Specification>(part: &Part<'_, S>, last: u32) -> Vec<u32> {
    let positions = (0..).zip(&part.operations);
    let ended = positions.filter(|(_, operation)| operation.ended().is_some_and(|end| end <= last));
    ended.map(|(position, _)| position).collect()
}
