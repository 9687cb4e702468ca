//! A non-generic checker for sets and queues of strings, as read from history files. Like
//! [`key_value`](crate::key_value), it is compiled as part of this crate, so it stays fast even
//! when the calling crate is built without optimizations.

use std::{collections::BTreeSet, sync::atomic::AtomicBool};

use crate::{
    check::check_until,
    formats::{AGAIN, ReadError, Recording, found_in_set, json_lines},
    specification::HistoryOf,
    specifications::{
        queue::{self, Queues},
        set::{self, Set, Sets},
    },
    verdict::{Budget, Report},
};

/// Checks a history of operations on a single set. Equivalent to [`check_until`].
pub fn check_set(
    set: &Set<String>,
    history: &HistoryOf<Set<String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(set, history, budget, stop)
}

/// Checks a history of operations on several sets. Equivalent to [`check_until`].
pub fn check_sets(
    sets: &Sets<String, String>,
    history: &HistoryOf<Sets<String, String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(sets, history, budget, stop)
}

/// Checks a history of queue operations. Equivalent to [`check_until`].
pub fn check_queues(
    queues: &Queues<String, String>,
    history: &HistoryOf<Queues<String, String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(queues, history, budget, stop)
}

/// A [`set::Output`] as a file has it, where a read may have an element twice.
#[derive(serde::Deserialize)]
#[serde(rename_all = "snake_case")]
enum SetAnswer {
    Done,
    Present,
    Absent,
    Elements(Vec<String>),
}

impl SetAnswer {
    /// An output of the same kind.
    fn kind(&self) -> set::Output<String> {
        match self {
            Self::Done => set::Output::Done,
            Self::Present => set::Output::Present,
            Self::Absent => set::Output::Absent,
            Self::Elements(_) => set::Output::Elements(BTreeSet::new()),
        }
    }
}

/// Reads a history of set operations in the JSON lines format. If a read returns an element `x`
/// twice, it is treated as returning `x` and `a second x`, an element that was never added.
///
/// # Errors
/// Returns the same errors as [`json_lines::read_all`].
pub fn read_set(text: &str) -> Result<Recording<set::Input<String>, set::Output<String>>, ReadError> {
    let can_have = |input: &set::Input<String>, answer: &SetAnswer| input.can_have(&answer.kind());
    let recording = json_lines::read_all(text, can_have)?;
    let is_in_an_element = |words: &str| {
        let mut operations = recording.history.operations().iter();
        operations
            .any(|operation| matches!(&operation.input, set::Input::Add(added) if added.contains(words)))
    };
    // Any string can be an element here, so the words must be none that an added element has.
    let mut again = AGAIN.to_owned();
    while is_in_an_element(&again) {
        again.insert_str(0, "yet ");
    }
    let output = |answer| match answer {
        SetAnswer::Elements(elements) => set::Output::Elements(found_in_set(elements, &again)),
        answer => answer.kind(),
    };
    Ok(recording.map(|input| input, output))
}

/// Reads a history of queue operations in the JSON lines format.
///
/// # Errors
/// Returns the same errors as [`json_lines::read_all`].
pub fn read_queues(
    text: &str,
) -> Result<Recording<queue::Input<String, String>, queue::Output<String>>, ReadError> {
    json_lines::read_all(text, queue::Input::can_have)
}
