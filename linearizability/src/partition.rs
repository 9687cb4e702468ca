//! Partitions a history by key into parts that can be checked independently. Keys that are used
//! together by any operation belong to the same part.
//!
//! A history is linearizable if and only if all of its parts are (the locality property; see
//! Herlihy and Wing 1990, and Horn and Kroening 2015). Every operation belongs to exactly one part.

use crate::{
    hash::Interner,
    history::{ClientId, Ending, Operation, OperationId},
    problem::NEVER,
    semantics::{Semantics, SemanticsOf},
    sort,
    specification::{HistoryOf, Keys, Specification},
};

/// The operations on some keys.
pub(crate) struct Part<'h> {
    /// The operations, sorted by invocation.
    pub(crate) operations: Vec<PartOperation>,
    pub(crate) semantics: Box<dyn Semantics + 'h>,
}

/// An operation, with events as bare numbers.
#[derive(Debug)]
pub(crate) struct PartOperation {
    pub(crate) id: OperationId,
    pub(crate) client: ClientId,
    pub(crate) invoked: u32,
    pub(crate) end: End,
}

/// How an operation ended.
#[derive(Clone, Copy, Debug)]
pub(crate) enum End {
    Answered { event: u32 },
    Failed { event: u32 },
    Never,
}

impl PartOperation {
    fn new<I, O>(operation: &Operation<I, O>) -> Self {
        let Operation { id, client, invoked, ending, .. } = operation;
        let end = match ending {
            Ending::Open | Ending::Abandoned { event: _ } => End::Never,
            Ending::Failed { event } => End::Failed { event: bare(event.0) },
            Ending::Completed { event, .. } => End::Answered { event: bare(event.0) },
        };
        Self { id: *id, client: *client, invoked: bare(invoked.0), end }
    }

    /// The event of the answer, if it is not later than `last`.
    pub(crate) fn returned(&self, last: u32) -> Option<u32> {
        match self.end {
            End::Answered { event } => (event <= last).then_some(event),
            End::Failed { .. } | End::Never => None,
        }
    }

    /// The event that ended the operation, if it is an answer or a failure. A history may be
    /// inexplicable from this event on.
    pub(crate) fn ended(&self) -> Option<u32> {
        match self.end {
            End::Answered { event } | End::Failed { event } => Some(event),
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
#[inline]
pub(crate) fn bare(number: u64) -> u32 {
    let bare = u32::try_from(number).ok().filter(|&bare| bare < NEVER);
    bare.unwrap_or_else(|| panic!("event {number}: a history must have fewer than {NEVER} events"))
}

/// Divides a history. The parts are ordered by their first keys.
///
/// # Panics
/// When an operation has no key.
pub(crate) fn divide<'h, S: Specification>(spec: &'h S, history: &'h HistoryOf<S>) -> Vec<Part<'h>> {
    let mut groups = Groups::default();
    let mut names = Interner::default();
    let mut first_keys = Vec::with_capacity(history.operations().len());
    let mut is_one_part = false;
    for operation in history.operations() {
        match spec.keys(&operation.input) {
            Keys::One(key) => first_keys.push(groups.add(names.intern(key))),
            Keys::Several(keys) => {
                assert!(!keys.is_empty(), "{:?} has no keys", operation.input);
                let mut first = None;
                for key in keys {
                    let key = groups.add(names.intern(key));
                    groups.join(*first.get_or_insert(key), key);
                }
                first_keys.extend(first);
            }
            Keys::All => is_one_part = true,
        }
    }
    let keys = names.into_values();
    let by_key = sort::places_by_comparing(keys.len(), &|one, other| keys[one].cmp(&keys[other]));
    let (part_of_key, count) = if is_one_part { (vec![0; keys.len()], 1) } else { groups.number(&by_key) };
    let mut contents = Vec::new();
    contents.resize_with(count, || (Vec::new(), Vec::new(), Vec::new()));
    for key in by_key {
        let (of_part, _, _) = &mut contents[part_of_key[key]];
        of_part.push(keys[key].clone());
    }
    for (place, operation) in history.operations().iter().enumerate() {
        let part = if is_one_part { 0 } else { part_of_key[first_keys[place] as usize] };
        let (_, recorded, operations) = &mut contents[part];
        recorded.push(operation);
        operations.push(PartOperation::new(operation));
    }
    let mut parts = Vec::with_capacity(count);
    for (keys, recorded, operations) in contents {
        parts.push(Part { operations, semantics: Box::new(SemanticsOf::new(spec, keys, recorded)) });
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
    #[inline]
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

    fn join(&mut self, one: u32, other: u32) {
        let root = self.find(one);
        self.parents[root as usize] = self.find(other);
    }

    /// Numbers the groups in the order of these keys, which are all. Returns the number of each
    /// key's group, and how many groups there are.
    fn number(&mut self, keys: &[usize]) -> (Vec<usize>, usize) {
        let mut of_root = vec![None; keys.len()];
        let mut of_key = vec![0; keys.len()];
        let mut count = 0;
        for &key in keys {
            of_key[key] = *of_root[self.find(key as u32) as usize].get_or_insert_with(|| {
                count += 1;
                count - 1
            });
        }
        (of_key, count)
    }
}

/// The positions of the operations that had ended by an event.
pub(crate) fn ended(part: &Part<'_>, last: u32) -> Vec<u32> {
    let positions = (0..).zip(&part.operations);
    let ended = positions.filter(|(_, operation)| operation.ended().is_some_and(|end| end <= last));
    ended.map(|(position, _)| position).collect()
}
