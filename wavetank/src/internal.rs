//! What the `wavetank` executable and the project's own tests need from this crate. It changes without notice.

use wavetank_sim::cluster::Subject;

#[cfg(feature = "cli")]
pub use crate::command::{main, subcommands};
pub use crate::{
    exam::catalogue::exam_fingerprint,
    exit::Exit,
    files::{
        page::{Drawing, page},
        saved::SavedRun,
        scenario::files_in,
    },
    harness::exploration::explore,
    known::rewrite_known_failures,
    minimize::{Found, find, minimize_as_usual},
    model_check::{continue_search, search},
    play::{
        Outcome,
        altered::{play_expecting, play_negated},
        play,
    },
};

/// Plays one case of a question as the exam does.
pub fn examine(question: &crate::scenario::Scenario, subject: Subject<'_>) -> Outcome {
    crate::play::ask(question, subject).outcome
}
