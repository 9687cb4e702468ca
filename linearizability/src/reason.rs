//! Produces a one-sentence explanation for a violation that a single response reveals, namely a
//! read of a value that was never written or had already been overwritten.
//!
//! The explanation must always be true. None is produced if the value could have come from an
//! abandoned or open write, or from an operation whose [view](crate::Specification::view) does not
//! specify what it writes, such as an append.

use crate::{
    history::EventNumber,
    partition::{End, Part},
    printable,
    semantics::Seen,
    specification::Effect,
    verdict::Confirmation,
};

/// The most operations of a proof that are examined.
const MAX_OPERATIONS: usize = 16;
/// The most characters of a value or an operation in a sentence.
const MAX_CHARACTERS: usize = 80;

/// A sentence, and the positions of the operations that it names, sorted.
#[derive(Debug)]
pub(crate) struct Reason {
    pub(crate) sentence: String,
    pub(crate) operations: Vec<u32>,
}

/// Explains why no order exists up to the event `last`, given the operations that prove it.
pub(crate) fn reason(part: &Part<'_>, last: u32, core: &[u32], confirmation: Confirmation) -> Reason {
    let may_matter = |position| confirmation != Confirmation::Core || core.binary_search(&position).is_ok();
    let mut latest = core.iter().rev().take(MAX_OPERATIONS);
    latest
        .find_map(|&read| impossible_read(part, read, last, may_matter))
        .or_else(|| unexplained_end(part, last))
        .unwrap_or_else(|| Reason {
            sentence: no_order(EventNumber(u64::from(last))),
            operations: Vec::new(),
        })
}

/// The explanation that fits every violation.
pub(crate) fn no_order(event: EventNumber) -> String {
    format!("no order of the operations explains the history up to {event}.")
}

/// The explanation that fits every violation, with the operation that ended at this event.
fn unexplained_end(part: &Part<'_>, last: u32) -> Option<Reason> {
    let (position, operation) =
        (0..).zip(&part.operations).find(|(_, operation)| operation.ended() == Some(last))?;
    let told = match operation.end {
        End::Answered { event: _ } => format!("`{}`", shorten(&part.semantics.show_output(position))),
        End::Failed { event: _ } => "a failure".to_owned(),
        End::Never => return None,
    };
    let (client, input) = (operation.client, shorten(&part.semantics.show_input(position)));
    let keys = printable::list(&part.semantics.show_keys());
    let sentence = format!(
        "{client} sent `{input}` and got {told}, which no order of the operations on {keys} can explain."
    );
    Some(Reason { sentence, operations: vec![position] })
}

/// Explains why an operation cannot have read its value, if the writes of this value and of others
/// show it. If it is unknown what an operation writes, `may_matter` is called with its position. If
/// in doubt, an operation is named.
pub(crate) fn impossible_read(
    part: &Part<'_>,
    position: u32,
    last: u32,
    may_matter: impl Fn(u32) -> bool,
) -> Option<Reason> {
    let semantics = &*part.semantics;
    if semantics.keys() != 1 {
        return None;
    }
    let mut views = semantics.views();
    let read = &part.operations[position as usize];
    let returned = read.returned(last)?;
    let found = match views.view(position, true) {
        Seen::Read(found) | Seen::Swap { from: found, to: _ } => found,
        Seen::Opaque | Seen::Write(_) | Seen::Append(_) | Seen::ReadList => return None,
    };
    // `written_until` is the last event at which the value may have been written. `others_held` has
    // the operations that certainly wrote or read another value, and what those that read have found.
    let mut written_until = (views.initial() == found).then_some(0);
    let mut others_held = Vec::new();
    let mut all_known = true;
    let others =
        (0..).zip(&part.operations).filter(|(_, other)| other.id != read.id && other.invoked < returned);
    for (position, other) in others {
        let is_before = other.returned(last).is_some_and(|event| event < read.invoked);
        let view = views.view(position, other.returned(last).is_some());
        if let Seen::Read(value) | Seen::Swap { from: value, to: _ } = view
            && value != found
            && is_before
        {
            others_held.push((position, Some(value)));
        }
        match view {
            _ if !may_write(part, position, last) => (),
            Seen::Write(value) | Seen::Swap { from: _, to: value } if Some(value) == found => {
                written_until = written_until.max(Some(other.returned(last).unwrap_or(u32::MAX)));
            }
            Seen::Write(_) | Seen::Swap { .. } => others_held.extend(is_before.then_some((position, None))),
            _ if may_matter(position) => return None,
            _ => all_known = false,
        }
    }
    let shown = |value: Option<u32>| {
        value.map_or_else(|| "nothing".to_owned(), |value| format!("`{}`", shorten(&views.show(value))))
    };
    let (client, key, value) = (read.client, shorten(&semantics.show_keys()[0]), shown(found));
    let (read, from) =
        if semantics.effect(position) == Effect::Read { ("read", "from") } else { ("found", "in") };
    let Some(until) = written_until else {
        found.filter(|_| all_known)?;
        let sentence = format!("{client} {read} {value} {from} {key}, but no client had written {value}.");
        return Some(Reason { sentence, operations: vec![position] });
    };
    let invoked = |other: u32| part.operations[other as usize].invoked;
    let later = others_held.into_iter().filter(|(other, _)| until < invoked(*other));
    let (other, held) =
        later.max_by_key(|&(other, held)| (may_matter(other), held.is_none(), invoked(other)))?;
    let before = &part.operations[other as usize];
    let sentence = match held {
        Some(held) => format!(
            "{client} {read} {value} {from} {key} after {} had seen {}, with no write of {value} in between.",
            before.client,
            shown(held)
        ),
        None => {
            let old = if found.is_some() { "the old value " } else { "" };
            let input = shorten(&semantics.show_input(other));
            format!("{client} {read} {old}{value} {from} {key} after `{input}` had completed.")
        }
    };
    Some(Reason { sentence, operations: vec![other.min(position), other.max(position)] })
}

/// Whether an operation may have changed the state, as far as it was known at the event `last`.
fn may_write(part: &Part<'_>, position: u32, last: u32) -> bool {
    let is_pure = match part.operations[position as usize].end {
        End::Answered { event } if event <= last => part.semantics.is_pure(position),
        End::Failed { event } if event <= last => true,
        End::Answered { .. } | End::Failed { .. } | End::Never => false,
    };
    !is_pure && part.semantics.effect(position) != Effect::Read
}

/// Shortens a text for use in a sentence.
pub(crate) fn shorten(text: &str) -> String {
    printable::shorten(text, MAX_CHARACTERS)
}
