//! Error messages for nondeterministic runs.

use wavetank_sim::{
    checking::{checks::Violation, names},
    random::run::Verdict,
};

/// Why runs differ, and what to do.
pub(crate) const CAUSES: &str = "\
The implementation uses randomness that is not derived from its `seed`, reads a clock, or depends on
hash map order. Failures cannot be reproduced or shrunk until it depends only on its inputs.";

/// The violation of a run that was another one the second time. `verdict` is that of the first time.
pub(crate) fn unrepeatable(title: &str, verdict: &Verdict) -> Violation {
    let mut message = format!("{title} is not deterministic\n{CAUSES}");
    if let Verdict::Fail(Violation { check, message: found, .. }) = verdict {
        message += &format!("\nThe first run violated {check}: {}", found.lines().next().unwrap_or_default());
    }
    Violation::new(names::DETERMINISM, 0, message)
}
