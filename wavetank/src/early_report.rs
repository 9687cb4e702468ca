//! Describes a failure before it is shrunk. Shrinking can take minutes, and a user who stops it, or a CI
//! job that is killed meanwhile, must already have the violation and its seed.

use wavetank_sim::checking::checks::Violation;

use crate::report::{self, Line};

/// The most lines of a violation's message that are shown before its report.
pub(crate) const MESSAGE_LINES: usize = 3;

/// The violation of a run, which is named by its seed or its file.
pub(crate) fn lines(run: &str, violation: &Violation) -> Vec<Line> {
    // A scenario allows rules by itself, so they need not be those of known failures.
    let allowed = match &violation.about.after[..] {
        [] => String::new(),
        rules => format!(" while it may break {}", rules.join(" and ")),
    };
    let heading = format!("shrinking {run}, which violates {}{allowed}:", violation.check);
    let message = violation.finding().lines().take(MESSAGE_LINES).map(report::shortened);
    let mut lines = report::fitting(&Line::plain(heading));
    lines.extend(message.flat_map(|line| report::indented(&line)));
    lines
}
