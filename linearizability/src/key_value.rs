//! A non-generic checker for key-value maps. It is compiled as part of this crate, so it stays fast
//! even when the calling crate is built without optimizations.

use std::sync::atomic::AtomicBool;

use crate::{
    check::check_until,
    history::History,
    search::NEVER_STOPPED,
    specifications::key_value::{Command, KeyValue, Reply},
    verdict::{Budget, Report},
};

/// Checks a key-value history. Equivalent to [`check`](crate::check()).
///
/// # Panics
/// Panics under the same conditions as [`check`](crate::check()).
pub fn judge(specification: &KeyValue, history: &History<Command, Reply>, budget: Budget) -> Report {
    judge_until(specification, history, budget, &NEVER_STOPPED)
}

/// Checks a key-value history, stopping early once `stop` is set. Equivalent to [`check_until`].
///
/// # Panics
/// Panics under the same conditions as [`check`](crate::check()).
pub fn judge_until(
    specification: &KeyValue,
    history: &History<Command, Reply>,
    budget: Budget,
    stop: &AtomicBool,
) -> Report {
    check_until(specification, history, budget, stop)
}

/// Reads a key-value history in the JSON lines format, like
/// [`json_lines::read`](crate::formats::json_lines::read).
///
/// # Errors
/// Returns the same errors as `json_lines::read`. Also returns an error for the first response
/// whose type does not match its request.
#[cfg(feature = "json-lines")]
pub fn read(text: &str) -> Result<History<Command, Reply>, crate::formats::ReadError> {
    crate::formats::json_lines::read_answers(text, Command::can_have)
}

/// Like [`read`], but also returns information about the rest of the file.
///
/// # Errors
/// Returns the same errors as [`read`].
#[cfg(feature = "json-lines")]
pub fn read_all(text: &str) -> Result<crate::formats::Recording<Command, Reply>, crate::formats::ReadError> {
    crate::formats::json_lines::read_all(text, Command::can_have)
}
