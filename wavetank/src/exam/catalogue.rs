//! The questions of the exam.
//!
//! Each is a short scenario in the folder `exam/` of this package, named like the bug in
//! `quality/mutants/bugs/` from which it was made. A question has to fit every Raft:
//!
//! - It steers by what every Raft does, such as an election. It names single messages only if the
//!   bug needs that.
//! - `story` states the rule that a correct Raft follows, and `seen` the implementations that broke
//!   it.
//! - Its expectations say that the decisive moment was reached. If they do not hold, the result is
//!   "not reached", and never "passed".

use crate::files::scenario::{self, Scenario};

/// A question, and the chapter that it belongs to.
#[derive(Clone, Debug)]
pub(crate) struct Question {
    pub(crate) chapter: &'static str,
    pub(crate) scenario: Scenario,
}

impl Question {
    pub(crate) fn name(&self) -> &str {
        self.scenario.name()
    }

    /// What a correct Raft does.
    pub(crate) fn rule(&self) -> &str {
        self.scenario.story().trim_end_matches('.')
    }
}

/// The file of a question.
struct File {
    chapter: &'static str,
    name: &'static str,
    text: &'static str,
}

/// Lists the questions by chapter. Each is a file in `exam/`.
macro_rules! questions {
    ($($chapter:literal: $($name:literal)+;)+) => {
        &[$($(File {
            chapter: $chapter,
            name: $name,
            text: include_str!(concat!("../../exam/", $name, ".ron")),
        }),+),+]
    };
}

const QUESTIONS: &[File] = questions! {
    "elections":
        "quorum-off-by-one"
        "second-vote-in-a-term"
        "stale-vote-counted"
        "up-to-date-check-dropped"
        "longer-log-of-an-older-term-refuses"
        "refused-candidate-noted-as-voted-for"
        "vote-cleared-within-the-term"
        "pre-candidate-keeps-old-votes"
        "question-before-an-election-raises-the-term"
        "election-timer-never-reset"
        "deaf-leader-leads-on"
        "handover-never-given-up"
        "handover-not-told-to-voters";
    "log":
        "conflicting-entries-kept"
        "entries-numbered-anew"
        "previous-term-not-compared"
        "log-truncated-unconditionally"
        "entries-of-a-deposed-leader-taken"
        "commit-reaches-into-an-old-tail"
        "acknowledgement-covers-the-whole-log"
        "window-keeps-its-last-message"
        "lost-message-never-repeated";
    "commit":
        "older-term-committed-by-counting"
        "commit-index-goes-back"
        "leader-counts-itself-too-early"
        "reply-counted-for-later-entries"
        "committed-believed-by-index"
        "acknowledgement-of-an-earlier-term-counted";
    "crashes and disks":
        "vote-before-durable"
        "acknowledgement-before-durable"
        "vote-forgotten-at-restart"
        "term-forgotten-at-restart"
        "whole-log-applied-after-a-restart"
        "truncated-tail-acknowledged";
    "members":
        "learners-counted-for-a-commit"
        "joint-majority-of-both-halves-together"
        "changes-of-members-overlap"
        "lone-voter-commits-while-others-join"
        "learner-refuses-its-vote"
        "new-leader-stays-joint";
    "snapshots":
        "compacted-log-counts-as-empty"
        "snapshot-sets-the-term-back"
        "members-survive-a-snapshot"
        "compacted-log-has-nothing-to-send"
        "entries-sent-where-a-snapshot-is-needed"
        "snapshot-with-the-members-of-the-last-one"
        "snapshot-forgets-the-outgoing-voters"
        "outdated-snapshot-accepted"
        "demoted-voter-refuses-the-snapshot";
    "reads":
        "read-without-quorum"
        "read-before-the-first-commit"
        "leader-begins-without-an-entry";
};

/// The names of all questions.
#[cfg(any(test, feature = "cli"))]
pub(crate) fn names() -> Vec<&'static str> {
    QUESTIONS.iter().map(|file| file.name).collect()
}

/// The questions of these names, or all of them if there is no name.
pub(crate) fn questions(only: &[String]) -> Vec<Question> {
    let is_asked = |file: &&File| only.is_empty() || only.iter().any(|name| name == file.name);
    let read = |File { chapter, name, text }: &File| {
        let scenario = scenario::parse(&format!("{name}.ron"), text).expect("a test reads every question");
        Question { chapter, scenario }
    };
    QUESTIONS.iter().filter(is_asked).map(read).collect()
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, path::Path};

    use super::*;

    #[test]
    fn every_file_is_a_question_that_can_be_read() {
        let files =
            scenario::files_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("exam")).expect("a folder");
        let stems = files.iter().filter_map(|path| path.file_stem()?.to_str()).collect::<BTreeSet<_>>();
        assert_eq!(names().into_iter().collect::<BTreeSet<_>>(), stems);
        assert_eq!(questions(&[]).len(), stems.len());
    }
}
