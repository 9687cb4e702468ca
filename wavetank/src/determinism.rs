//! What is said of a run that is not the same twice.

use wavetank_sim::{
    checking::{checks::Violation, names},
    random::run::Verdict,
};

/// Why runs differ, and what to do.
pub(crate) const CAUSES: &str = "\
The Raft draws random numbers without the `seed` that it is given, reads a clock, or depends on the
order of a hash map. No failure can be repeated or shrunk until everything follows from its input.";

/// The violation of a run that was another one the second time. `verdict` is that of the first time.
pub(crate) fn unrepeatable(title: &str, verdict: &Verdict) -> Violation {
    let mut message = format!("{title} is not the same run twice\n{CAUSES}");
    if let Verdict::Fail(Violation { check, message: found, .. }) = verdict {
        message += &format!("\nOnce it violated {check}: {}", found.lines().next().unwrap_or_default());
    }
    Violation::new(names::DETERMINISM, 0, message)
}
