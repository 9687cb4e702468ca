//! Builds the description of a violation: the event that cannot be explained, the states that were
//! possible before it, and the operations that prove the violation.

use crate::{
    partition::{End, Part, PartOperation},
    printable::{printable, shorten},
    reason::Reason,
    sort,
    verdict::{Confirmation, Story},
};

/// The most operations in a description.
const MAX_OPERATIONS: usize = 16;
/// The most characters of an input, an output or a state.
const MAX_CHARACTERS: usize = 160;
/// The most states in a description.
const MAX_STATES: usize = 8;

/// The remark on a violation of which nothing was confirmed.
pub(crate) const UNCONFIRMED: &str =
    "This violation is unconfirmed: a second, independent search stopped before it reached a result.";

/// Describes a violation whose first bad event is `last`, beginning with the reason. `states` are
/// those that were possible before it, in words.
pub(crate) fn tell(
    part: &Part<'_>,
    last: u32,
    states: &mut dyn ExactSizeIterator<Item = String>,
    core: &[u32],
    confirmation: Confirmation,
    reason: &Reason,
) -> Story {
    let mut story = Story::of_reason(printable(&reason.sentence).into_owned());
    story.named = reason.operations.iter().map(|position| part.operations[*position as usize].id).collect();
    let in_question = part.operations.iter().position(|operation| operation.ended() == Some(last));
    if let Some(position) = in_question {
        let held = match states.len() {
            0 => String::new(),
            _ => format!("; the state before it could have been, for example, {}", name_states(states)),
        };
        let remark = format!("{}{held}.", describe(part, position as u32, last));
        story.remarks.push(printable(&remark).into_owned());
    }
    if confirmation == Confirmation::Nothing {
        story.remarks.push(UNCONFIRMED.to_owned());
    }
    let heading = match confirmation {
        Confirmation::Core => "These operations prove the violation, regardless of what the others did:",
        Confirmation::Violation | Confirmation::Nothing => {
            "These operations prove the violation, regardless of what the others did (this list was not \
                 confirmed by a second search):"
        }
    };
    story.remarks.push(heading.to_owned());
    // Of a long core: what the reason names, and the last of the others.
    let is_named = |position: &u32| reason.operations.binary_search(position).is_ok();
    let mut shown = core.to_vec();
    sort::by_number(&mut shown, |position| is_named(position).into());
    let hidden = core.len().saturating_sub(MAX_OPERATIONS);
    shown.drain(..hidden);
    shown.sort_unstable();
    if 0 < hidden {
        story.proof.push((None, format!("({hidden} earlier operations)")));
    }
    for position in shown {
        let line = printable(&describe(part, position, last)).into_owned();
        story.proof.push((Some(part.operations[position as usize].id), line));
    }
    story
}

/// An operation on one line, as far as it was known at the event `last`.
fn describe(part: &Part<'_>, position: u32, last: u32) -> String {
    let PartOperation { id: _, client, invoked, end } = &part.operations[position as usize];
    let input = shorten(&part.semantics.show_input(position), MAX_CHARACTERS);
    match end {
        End::Answered { event } if *event <= last => {
            let output = shorten(&part.semantics.show_output(position), MAX_CHARACTERS);
            format!("events {invoked} to {event}: {client} sent `{input}` and got `{output}`")
        }
        End::Failed { event } if *event <= last => {
            format!("events {invoked} to {event}: {client} sent `{input}`, which failed and had no effect")
        }
        End::Answered { .. } | End::Failed { .. } => {
            format!("event {invoked} onward: {client} sent `{input}` and was still waiting for a response")
        }
        End::Never => format!("event {invoked} onward: {client} sent `{input}` and never got a response"),
    }
}

/// A list of the states that were possible.
fn name_states(states: &mut dyn ExactSizeIterator<Item = String>) -> String {
    let more = states.len().saturating_sub(MAX_STATES);
    let mut names: Vec<_> = states.take(MAX_STATES).map(|state| shorten(&state, MAX_CHARACTERS)).collect();
    if 0 < more {
        names.push(format!("one of {more} others"));
    }
    names.join(" or ")
}
