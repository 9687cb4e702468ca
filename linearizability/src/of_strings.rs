//! The checker for sets and queues of strings, as files have them. Like [`key_value`](crate::key_value),
//! it is compiled with this crate, so it is also fast in programs that are compiled without
//! optimization.

use std::sync::atomic::AtomicBool;

use crate::{
    check::check_until,
    formats::{ReadError, Recording, json_lines},
    specification::HistoryOf,
    specifications::{
        queue::{self, Queues},
        set::{self, Set, Sets},
    },
    verdict::{Budget, Report},
};

/// Checks a history of a set, as [`check_until`] does.
pub fn check_set(
    set: &Set<String>,
    history: &HistoryOf<Set<String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(set, history, budget, stop)
}

/// Checks a history of several sets, as [`check_until`] does.
pub fn check_sets(
    sets: &Sets<String, String>,
    history: &HistoryOf<Sets<String, String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(sets, history, budget, stop)
}

/// Checks a history of queues, as [`check_until`] does.
pub fn check_queues(
    queues: &Queues<String, String>,
    history: &HistoryOf<Queues<String, String>>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(queues, history, budget, stop)
}

/// Reads a history of a set in JSON lines.
///
/// # Errors
/// As [`json_lines::read_all`].
pub fn read_set(text: &str) -> Result<Recording<set::Input<String>, set::Output<String>>, ReadError> {
    json_lines::read_all(text, set::Input::can_have)
}

/// Reads a history of queues in JSON lines.
///
/// # Errors
/// As [`json_lines::read_all`].
pub fn read_queues(
    text: &str,
) -> Result<Recording<queue::Input<String, String>, queue::Output<String>>, ReadError> {
    json_lines::read_all(text, queue::Input::can_have)
}
