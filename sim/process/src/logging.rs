//! Captures log output from processes so that it can be shown in traces.
//!
//! While a process handles an input, the simulator [collects](collect) everything logged on that
//! thread. At other times, log lines are not even formatted. Lines can be written directly with
//! [`write()`] or through one of three crates:
//!
//! - `log`: a logger is installed when the first trace is recorded. If the application has already
//!   installed its own logger, lines go to that logger and do not appear in traces.
//! - `tracing`: wavetank's subscriber overrides any other while lines are being collected. Spans
//!   are not shown.
//! - `slog`: enable the `slog` feature and add a `SlogDrain` to your root logger. Traces show the
//!   key-value pairs of records, but not those of loggers.

mod log;
mod tracing;
#[cfg(feature = "slog")]
mod slog;

use std::{
    cell::RefCell,
    fmt::{self, Write as _},
};

use serde::Serialize;

#[cfg(feature = "slog")]
pub use slog::SlogDrain;

/// The severity of a log line, ordered from most to least severe.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord, Serialize)]
#[serde(rename_all = "snake_case")]
pub enum Level {
    /// Something failed.
    Error,
    /// Something unexpected happened.
    Warn,
    /// Information that is useful to an operator.
    Info,
    /// Information that is useful to a developer.
    Debug,
    /// Very detailed, step-by-step information.
    Trace,
}

impl fmt::Display for Level {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Error => "ERROR",
            Self::Warn => "WARN",
            Self::Info => "INFO",
            Self::Debug => "DEBUG",
            Self::Trace => "TRACE",
        })
    }
}

/// One log line.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
pub struct Line {
    /// The severity of the line.
    pub level: Level,
    /// The source of the line, usually a module path.
    pub target: String,
    /// The text, followed by the values that were logged with it.
    pub message: String,
}

impl fmt::Display for Line {
    /// Writes a single line. Control characters are escaped so that they cannot affect the
    /// terminal.
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let Self { level, target, message } = self;
        write!(f, "{level} ")?;
        for c in target.chars().chain(": ".chars()).chain(message.chars()) {
            if is_obeyed(c) { write!(f, "{}", c.escape_default())? } else { f.write_char(c)? }
        }
        Ok(())
    }
}

/// Whether a character controls the terminal, or the direction of the text after it.
fn is_obeyed(c: char) -> bool {
    c.is_control() || matches!(c, '\u{2028}'..='\u{202e}' | '\u{2066}'..='\u{2069}')
}

thread_local! {
    /// What was logged on this thread since `collect` was called. `None` while nothing is
    /// collected.
    static LINES: RefCell<Option<Vec<Line>>> = const { RefCell::new(None) };
}

/// Returns `true` if log lines on this thread are currently being collected.
pub fn is_collecting() -> bool {
    // A thread may still log while it ends, when its thread-local variables no longer exist.
    LINES.try_with(|lines| lines.borrow().is_some()).unwrap_or(false)
}

/// Logs a line if collection is active, and does nothing otherwise.
pub fn write(level: Level, target: &str, message: impl fmt::Display) {
    if is_collecting() {
        // Formatting the message may itself log a line, so `LINES` must not be borrowed yet.
        let message = message.to_string();
        let line = Line { level, target: target.to_owned(), message };
        LINES.with_borrow_mut(|lines| lines.get_or_insert_default().push(line));
    }
}

/// How the targets of the lines of [`explain_refusal`] begin.
#[doc(hidden)]
pub const REFUSAL: &str = "wavetank::refusal::";

/// The target of the line that explains a refusal to this client.
#[doc(hidden)]
pub fn refusal_target(client: impl fmt::Display) -> String {
    format!("{REFUSAL}{client}")
}

/// Notes why a client's request is refused. A reply carries no reason, so this is how reports learn it. Traces omit
/// the line.
#[doc(hidden)]
pub fn explain_refusal(client: impl fmt::Display, reason: impl fmt::Display) {
    if is_collecting() {
        write(Level::Info, &refusal_target(client), reason);
    }
}

/// Calls `act` and returns its result along with the lines logged on this thread during the call.
/// Intended for drivers.
pub fn collect<T>(act: impl FnOnce() -> T) -> (T, Vec<Line>) {
    log::install();
    let _subscribed = tracing::subscribe();
    LINES.set(Some(Vec::new()));
    let result = act();
    (result, LINES.take().unwrap_or_default())
}

/// Takes the lines that [`collect`] has gathered so far, without stopping the collection. Intended
/// for drivers.
pub fn take_collected() -> Vec<Line> {
    let taken = LINES.try_with(|lines| lines.borrow_mut().as_mut().map(std::mem::take));
    taken.ok().flatten().unwrap_or_default()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn lines_are_collected_while_they_are_wanted() {
        write(Level::Info, "here", "too early");
        let (result, lines) = collect(|| {
            write(Level::Warn, "here", format_args!("{} of 3", 2));
            7
        });
        write(Level::Info, "here", "too late");
        let line = Line { level: Level::Warn, target: "here".to_owned(), message: "2 of 3".to_owned() };
        assert_eq!((result, lines), (7, vec![line]));
    }

    #[test]
    fn a_log_line_has_no_newlines_or_control_characters() {
        let message = "a\nb\r\x1b[2Jc \u{202e}d\u{9b}m é\t\"\\".to_owned();
        let line = Line { level: Level::Error, target: "x\n".to_owned(), message };
        let shown = r#"ERROR x\n: a\nb\r\u{1b}[2Jc \u{202e}d\u{9b}m é\t"\"#;
        assert_eq!(line.to_string(), shown);
    }
}
