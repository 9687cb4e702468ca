//! Terminal styles, named after their purpose.

use std::{
    fmt,
    io::{self, Write},
};

use clap::builder::styling::{AnsiColor, Style};
use linearizability::printable::printable;

use crate::report::{Tone, inert};

/// A check passed.
pub(super) const PASSED: Style = AnsiColor::Green.on_default().bold();
/// A check failed.
pub(super) const FAILED: Style = AnsiColor::Red.on_default().bold();
/// The result is inconclusive.
pub(super) const OPEN: Style = AnsiColor::Yellow.on_default().bold();
/// The word "error".
pub(super) const ERROR: Style = FAILED;
/// The word "hint".
pub(super) const HINT: Style = AnsiColor::Cyan.on_default().bold();
/// A heading.
pub(super) const HEADING: Style = Style::new().bold();
/// What a process logged. It is dimmed, so that events stand out.
pub(super) const LOGGED: Style = Style::new().dimmed();

/// The style for a line of a report.
pub(super) fn of(tone: Tone) -> Style {
    match tone {
        Tone::Plain => Style::new(),
        Tone::Strong => HEADING,
        Tone::Passed => PASSED,
        Tone::Failed => FAILED,
        Tone::Open => OPEN,
        Tone::Hint => HINT,
    }
}

/// Writes a line whose first part has a style.
pub(super) fn write_styled(
    out: &mut dyn Write,
    style: Style,
    marked: impl fmt::Display,
    rest: impl fmt::Display,
) -> io::Result<()> {
    let [marked, rest] = [marked.to_string(), rest.to_string()].map(|text| inert(&printable(&text)));
    writeln!(out, "{style}{marked}{style:#}{rest}")
}
