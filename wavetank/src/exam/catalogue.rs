//! The questions of the exam.
//!
//! Each question is a short scenario in this package's `exam/` folder. It is named after a mutant
//! in `quality/mutants/` that fails it. A question must work with every Raft design:
//!
//! - It steers by state, using `elect` and `run_among` to wait for what it needs. It names
//!   individual messages only if the bug requires that, and never names an index or a term.
//! - `story` states the rule that a correct Raft follows. `seen` lists implementations that broke
//!   it.
//! - `script` sets up the situation. If a condition there does not hold, the result is "not
//!   reached".
//! - `then` contains the decisive steps. Only a failure in these steps is blamed on the rule. A
//!   condition there must hold for every correct Raft, except for a design that it exempts, as in
//!   `unless(no_pre_votes, expect(..))`. `files/scenario/exemption.rs` lists these designs. A comment
//!   never changes a result. What is a choice of design is checked with `expect_rule`, which only warns
//!   unless the rule is enforced.
//! - `breaks` names the check that the bug violates. `also_breaks` lists the other checks, rules and kinds of
//!   violation by which it shows in some Rafts. With `"Expectation"`, a wait in `then` that times out counts too.
//! - `builds_on` lists the questions whose bugs fail this one too. If one of them fails in the same way,
//!   this one is only "stopped". Keep this list and `also_breaks` on one line each.
//! - `even_if_refused` tolerates a lost election only if every correct Raft loses it, as without a quorum.
//!   After any other defeat, the question can still fail, but it cannot pass.
//! - A refused transfer makes the question "not supported", unless the question has `may_refuse`.
//! - `preconditions` lists the [states and events](crate::precondition::Precondition) that make up
//!   the situation. Include the decisive event itself, such as the arrival of a stale message,
//!   unless the steps guarantee it. A run that lacks one of them is "not reached" instead of
//!   "passed".
//! - `variants` lists other cases of the same rule, such as the other side of a comparison. Each has a
//!   phrase in `about`, and replaces any fields but `story`. Steps in `more` follow those of `script`.
//!   The question fails if any case does. Otherwise it passes if any case is reached, and reports list the
//!   others. So a case that tests another rule needs a question of its own.
//! - A correct Raft does not fail it with any timer seed. A server's timer may fire at any time from
//!   one to two election timeouts after it was reset. A candidate may become a follower between its
//!   attempts. To require that a timer fires, restart its server first, and then expect `campaigned`.
//!   Add the precondition that the server has not campaigned when `then` begins. For the Rafts in
//!   `tests/programs/timers.rs`, the result and the warnings must be the same with every timer seed.

use std::sync::LazyLock;

use wavetank_process::StateHasher;
use wavetank_sim::script::{Condition, RoleName, Script, Step};

use crate::{
    files::scenario::{self, Scenario},
    known,
};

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

    /// The name, and which variant this is.
    pub(crate) fn title(&self) -> String {
        self.with_variant(self.name())
    }

    /// The rule, and which variant this is.
    pub(crate) fn case_of_rule(&self) -> String {
        self.with_variant(self.rule())
    }

    /// Tells this case apart from the others of its question.
    pub(crate) fn case_name(&self) -> &str {
        self.scenario.variant.as_deref().unwrap_or("the first case")
    }

    fn with_variant(&self, text: &str) -> String {
        match &self.scenario.variant {
            Some(variant) => format!("{text} ({variant})"),
            None => text.to_owned(),
        }
    }

    /// The question itself, and then its variants.
    pub(crate) fn cases(&self) -> impl Iterator<Item = Self> {
        self.scenario.cases().iter().map(|case| {
            let mut scenario = case.clone();
            scenario.cluster_mut().timer_seed = self.scenario.cluster().timer_seed;
            Self { chapter: self.chapter, scenario }
        })
    }

    /// Whether all other questions need what this one asks for. Such questions come first.
    pub(crate) fn is_basic(&self) -> bool {
        self.chapter == QUESTIONS[0].chapter
    }

    /// The steps that set the scene, and the decisive ones.
    pub(crate) fn steps(&self) -> impl Iterator<Item = &Step> {
        self.scenario.steps().chain(self.scenario.then.iter().map(|scripted| &scripted.step))
    }

    /// Whether a step needs entries in the log, so that elections and heartbeats are not enough.
    pub(crate) fn needs_log(&self) -> bool {
        self.steps().any(|step| {
            let is_request = matches!(step, Step::Put(_) | Step::Get(_) | Step::Cas(_) | Step::Append(_));
            is_request || matches!(step, Step::Change(_) | Step::Snapshot(_) | Step::Recover)
        })
    }

    /// Whether a decisive step has to see if a server has begun to campaign.
    pub(crate) fn watches_campaigns(&self) -> bool {
        fn watches(condition: &Condition) -> bool {
            match condition {
                Condition::Not(inner) => {
                    matches!(**inner, Condition::Role(_, RoleName::Follower)) || watches(inner)
                }
                Condition::Role(_, role) => *role == RoleName::PreCandidate,
                _ => matches!(condition, Condition::Campaigned(_) | Condition::BeganCampaign(_)),
            }
        }
        self.scenario.then.iter().filter_map(|scripted| scripted.step.condition()).any(watches)
    }

    /// What a correct Raft does.
    pub(crate) fn rule(&self) -> &str {
        self.scenario.story().trim_end_matches('.')
    }
}

/// The file of a question.
struct QuestionFile {
    chapter: &'static str,
    name: &'static str,
    text: &'static str,
}

/// The fields that only decide which question is blamed for a failure.
const BLAME_FIELDS: [&str; 2] = ["also_breaks:", "builds_on:"];

impl QuestionFile {
    /// Covers all text but comments and the [`BLAME_FIELDS`], because preconditions and exemptions can decide whether
    /// a question is reached.
    fn fingerprint(&self) -> String {
        let mut hasher = StateHasher::default();
        let is_about_blame =
            |line: &str| BLAME_FIELDS.iter().any(|field| line.trim_start().starts_with(field));
        let is_comment = |line: &str| line.trim_start().starts_with("//");
        // A checkout may have other line ends.
        hasher.add(&Vec::from_iter(
            self.text.lines().filter(|line| !is_about_blame(line) && !is_comment(line)),
        ));
        format!("{:08x}", hasher.digest() as u32)
    }
}

/// Lists the questions by chapter. Each is a file in `exam/`.
macro_rules! questions {
    ($($chapter:literal: $($name:literal)+;)+) => {
        &[$($(QuestionFile {
            chapter: $chapter,
            name: $name,
            text: include_str!(concat!("../../exam/", $name, ".ron")),
        }),+),+]
    };
}

const QUESTIONS: &[QuestionFile] = questions! {
    "the basics":
        "no-election"
        "no-write";
    "elections":
        "quorum-off-by-one"
        "second-vote-in-a-term"
        "candidate-votes-for-a-rival"
        "stale-vote-counted"
        "votes-kept-from-earlier-election"
        "votes-counted-not-voters"
        "refusal-counted-as-a-vote"
        "vote-counted-by-a-follower"
        "vote-granted-to-earlier-term"
        "up-to-date-check-dropped"
        "longer-log-of-an-older-term-wins"
        "longer-log-of-an-older-term-refuses"
        "refused-candidate-noted-as-voted-for"
        "vote-cleared-within-the-term"
        "vote-kept-in-a-later-term"
        "candidate-ignores-leader-of-own-term"
        "deposed-leader-ignores-its-successor"
        "leader-adopts-term-of-reply"
        "campaigning-leader-beats-on"
        "lone-voter-waits-for-pre-votes"
        "pre-candidate-keeps-old-votes"
        "question-before-an-election-raises-the-term";
    "timers":
        "follower-never-campaigns"
        "restarted-follower-never-campaigns"
        "election-never-repeated"
        "election-timeout-not-random"
        "election-timer-never-reset"
        "timer-reset-by-a-refused-request"
        "timer-not-reset-by-a-vote"
        "timer-reset-by-a-deposed-leader"
        "deaf-leader-leads-on"
        "lone-leader-steps-down";
    "pre-votes":
        "pre-vote-never-repeated"
        "pre-vote-uses-up-the-vote"
        "pre-vote-counted-as-a-vote"
        "late-pre-vote-starts-an-election"
        "pre-candidate-forgets-its-vote"
        "pre-vote-refused-after-a-vote"
        "isolated-server-raises-its-term"
        "pre-candidate-ignores-its-leader"
        "former-pre-candidate-never-campaigns"
        "pre-vote-ignores-the-log"
        "pre-vote-compares-only-lengths"
        "pre-vote-forgets-the-snapshot"
        "timer-reset-by-a-refused-pre-vote"
        "pre-vote-granted-despite-a-leader"
        "leader-grants-a-pre-vote"
        "candidate-ignores-pre-vote-requests"
        "pre-candidate-never-learns-the-term"
        "pre-vote-of-an-earlier-term-ignored"
        "pre-vote-refused-to-a-new-member"
        "joint-pre-vote-needs-one-majority";
    "leadership transfers":
        "handover-never-given-up"
        "handover-not-told-to-voters"
        "transfer-to-a-lagging-server"
        "transfer-waits-only-for-committed-entries"
        "former-successor-deposes-leaders"
        "transfer-stalls-after-catching-up"
        "transfer-stalls-after-a-snapshot"
        "writes-outrun-a-transfer"
        "transfer-waits-for-a-dead-laggard"
        "second-transfer-ignored"
        "transfer-outlives-the-leadership"
        "successor-skips-later-pre-votes"
        "old-leader-waits-for-its-successor"
        "successor-elected-with-a-short-log"
        "lease-survives-a-transfer"
        "joint-transfer-ignored";
    "log":
        "conflicting-entries-kept"
        "entries-after-a-conflict-kept"
        "entries-numbered-anew"
        "previous-term-not-compared"
        "entries-taken-after-a-gap"
        "leader-never-goes-back"
        "log-truncated-unconditionally"
        "entries-appended-twice"
        "entries-of-a-deposed-leader-taken"
        "follower-appends-a-command"
        "acknowledgement-covers-the-whole-log"
        "window-keeps-its-last-message"
        "long-backlog-never-arrives"
        "lost-message-never-repeated"
        "lost-reply-never-made-up-for"
        "late-reply-sets-progress-back";
    "commit":
        "half-of-the-voters-commit"
        "commit-waits-for-all"
        "commit-waits-for-later-entries"
        "lone-voter-never-commits"
        "commit-index-not-passed-on"
        "older-term-committed-by-counting"
        "figure-8-without-early"
        "commit-reaches-into-an-old-tail"
        "follower-commits-to-own-last-entry"
        "commit-beyond-the-log"
        "commit-index-goes-back"
        "late-message-lowers-the-commit-index"
        "leader-counts-itself-too-early"
        "reply-counted-for-later-entries"
        "acknowledgement-counted-twice"
        "hint-of-refusal-taken-as-match"
        "committed-believed-by-index"
        "acknowledgement-of-an-earlier-term-counted"
        "match-kept-from-earlier-term"
        "former-leader-commits"
        "new-leader-assumes-equal-logs";
    "crashes and disks":
        "vote-before-durable"
        "acknowledgement-before-durable"
        "acknowledgement-before-the-term-is-durable"
        "lone-voter-leads-a-term-twice"
        "term-forgotten-at-restart"
        "term-alone-forgotten-at-restart"
        "vote-forgotten-at-restart"
        "vote-for-the-last-server-forgotten"
        "vote-alone-forgotten-at-restart"
        "log-forgotten-at-restart"
        "entry-alone-forgotten-at-restart"
        "replaced-entries-return-at-restart"
        "whole-log-applied-after-a-restart"
        "truncated-tail-acknowledged"
        "replaced-entries-count-as-durable";
    "members":
        "new-server-never-catches-up"
        "added-voter-not-counted"
        "lagging-new-voter-not-counted"
        "change-committed-by-the-old-members"
        "follower-ignores-a-change-in-its-log"
        "changes-of-members-overlap"
        "second-change-refused"
        "change-before-own-commit"
        "heartbeat-replaces-own-commit"
        "members-not-rolled-back"
        "restart-ignores-changes-in-log"
        "leader-outside-the-members-ignored"
        "candidate-outside-the-members-refused"
        "learner-refuses-its-vote"
        "non-voter-never-forgets-its-leader"
        "learners-counted-for-a-commit"
        "commit-waits-for-learners"
        "election-waits-for-learners"
        "votes-of-learners-counted"
        "learner-campaigns"
        "learner-campaigns-during-a-change"
        "learners-keep-a-leader-in-office"
        "demoted-voter-counted"
        "removed-server-counted"
        "vote-of-a-removed-server-counted"
        "removed-server-deposes-leaders"
        "returning-member-never-catches-up"
        "removed-leader-counts-own-log"
        "removed-leader-stops-the-cluster"
        "removed-leader-never-campaigns"
        "demoted-leader-leads-on"
        "joint-majority-of-both-halves-together"
        "lone-voter-commits-while-others-join"
        "new-leader-stays-joint"
        "restart-forgets-uncommitted-members"
        "removed-server-raises-the-term"
        "successor-counts-old-members";
    "joint consensus":
        "joint-commit-without-the-old-voters"
        "joint-election-without-the-old-voters"
        "joint-election-without-the-new-voters"
        "restart-ends-a-joint-configuration"
        "outgoing-leader-counts-itself"
        "outgoing-voters-get-no-entries"
        "outgoing-voter-never-campaigns"
        "incoming-voter-never-campaigns"
        "empty-server-refuses-its-vote"
        "joint-configuration-left-too-early"
        "inherited-joint-configuration-left-too-early"
        "dead-voter-never-replaced"
        "outgoing-leader-stays-joint"
        "old-voters-needed-after-the-end"
        "end-of-joint-configuration-not-undone"
        "joint-leader-hears-only-new-voters";
    "snapshots":
        "entries-sent-where-a-snapshot-is-needed"
        "no-entries-right-after-a-snapshot"
        "compaction-records-current-term"
        "compaction-drops-later-entries"
        "compacted-log-counts-as-empty"
        "compacted-candidate-names-no-entry"
        "restart-forgets-snapshot-term"
        "restart-misplaces-the-log-after-a-snapshot"
        "compacted-log-has-nothing-to-send"
        "snapshot-sets-the-term-back"
        "no-entries-after-an-installed-snapshot"
        "second-snapshot-never-sent"
        "lost-snapshot-never-sent-again"
        "interrupted-snapshot-never-restarted"
        "needless-snapshot-not-answered"
        "snapshot-reply-counts-for-the-whole-log"
        "snapshot-reply-counts-for-a-newer-one"
        "outdated-snapshot-accepted"
        "late-snapshot-behind-the-commit-index"
        "overtaken-snapshot-installed"
        "entries-after-a-snapshot-dropped"
        "snapshot-skipped-for-long-stale-log"
        "snapshot-of-a-deposed-leader-taken"
        "late-entries-below-a-snapshot-taken"
        "covered-entries-refused"
        "installed-snapshot-not-passed-on"
        "delivered-snapshot-counts-as-held"
        "late-rejection-below-a-snapshot"
        "follower-unreachable-when-a-term-begins";
    "snapshots and members":
        "new-server-gets-no-snapshot"
        "members-survive-a-snapshot"
        "snapshot-with-the-members-of-the-last-one"
        "compaction-keeps-uncommitted-members"
        "restart-ignores-the-members-of-a-snapshot"
        "snapshot-forgets-the-learners"
        "learner-promoted-by-a-snapshot"
        "demoted-voter-refuses-the-snapshot"
        "snapshot-forgets-the-outgoing-voters"
        "restart-ignores-a-joint-snapshot"
        "installed-snapshot-ends-a-joint-configuration"
        "snapshot-forgets-to-end-a-joint-configuration"
        "snapshot-forgets-the-next-learners";
    "reads":
        "read-misses-the-last-write"
        "read-without-quorum"
        "follower-answers-a-read"
        "read-before-the-first-commit"
        "leader-begins-without-an-entry"
        "read-confirmed-by-a-minority"
        "read-confirmed-by-learner"
        "read-confirmed-by-a-refusal"
        "read-confirmed-by-old-reply"
        "repeated-read-confirmed-by-old-reply"
        "read-joins-round-under-way"
        "read-joins-round-after-transfer"
        "read-confirmed-in-an-earlier-term"
        "restarted-voter-breaks-a-lease"
        "restarted-voter-breaks-a-commit-lease"
        "removed-leader-confirms-its-own-read"
        "read-confirmed-by-half-a-joint-configuration";
    "availability":
        "deaf-follower-deposes-the-leader"
        "heartbeats-back-off-too-long"
        "entries-back-off-too-long"
        "empty-log-searched-slowly"
        "leader-replaced-slowly"
        "timer-reset-by-a-granted-pre-vote"
        "own-leader-refused-a-pre-vote"
        "term-of-a-non-voter-ignored"
        "new-leader-drops-a-read"
        "read-forgotten-when-the-quorum-shrinks"
        "forwarded-reads-share-one-answer"
        "read-forwarded-twice-is-lost"
        "write-spoils-a-transfer"
        "heartbeat-ends-a-transfer"
        "write-dropped-during-a-transfer"
        "transfer-to-a-promoted-learner-lost"
        "transfer-to-a-demoted-server-goes-on"
        "failed-transfer-leaves-the-cluster-joint"
        "request-to-a-candidate-hangs"
        "traffic-stays-high"
        "follower-probed-for-ever";
};

/// The names of all questions.
pub(crate) fn names() -> Vec<&'static str> {
    QUESTIONS.iter().map(|file| file.name).collect()
}

/// The questions of these names, or all of them if there is no name.
pub(crate) fn questions(only: &[String]) -> Vec<Question> {
    let is_asked = |file: &&QuestionFile| only.is_empty() || only.iter().any(|name| name == file.name);
    let read = |QuestionFile { chapter, name, text }: &QuestionFile| {
        let scenario = scenario::parse(&format!("{name}.ron"), text).expect("a test reads every question");
        Question { chapter, scenario }
    };
    QUESTIONS.iter().filter(is_asked).map(read).collect()
}

/// Returns what a file of known failures needs to know about the questions.
pub(crate) fn for_known_failures() -> known::Questions {
    let fingerprints = QUESTIONS.iter().map(|file| (file.name, file.fingerprint()));
    known::Questions { fingerprints: fingerprints.collect(), fingerprint: LazyLock::new(exam_fingerprint) }
}

/// Returns the fingerprint of the whole exam, as a file of known failures records it.
pub fn exam_fingerprint() -> String {
    let mut hasher = StateHasher::default();
    // Only what decides the run counts, and not how a question is described.
    for question in questions(&[]).iter().flat_map(Question::cases) {
        let Script { cluster, steps } = question.scenario.whole_script();
        let steps = steps.iter().map(ToString::to_string).collect::<Vec<_>>();
        hasher.add(&(question.name(), cluster.settings(), steps));
    }
    format!("{:016x}", hasher.digest() as u64)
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

    /// Questions that built on each other would both be stopped, and neither would be blamed.
    #[test]
    fn questions_build_on_existing_ones_and_never_in_a_circle() {
        let mut left = Vec::from_iter(questions(&[]).iter().flat_map(Question::cases));
        let mut founded = BTreeSet::new();
        while !left.is_empty() {
            let waits = |case: &&Question| !case.scenario.builds_on.iter().all(|name| founded.contains(name));
            let waiting = BTreeSet::from_iter(left.iter().filter(waits).map(|case| case.name().to_owned()));
            let ready = Vec::from_iter(left.extract_if(.., |case| !waiting.contains(case.name())));
            assert!(!ready.is_empty(), "these build on a circle, or on an unknown question: {waiting:?}");
            founded.extend(ready.iter().map(|case| case.name().to_owned()));
        }
    }

    #[test]
    fn a_fingerprint_ignores_blame_and_comments_and_nothing_else() {
        let fingerprint = |text| QuestionFile { chapter: "", name: "", text }.fingerprint();
        let plain = fingerprint("  breaks: Votes,\n");
        assert_eq!(fingerprint("  breaks: Votes,\n  also_breaks: [Panic],\n  builds_on: [\"a\"],\n"), plain);
        assert_eq!(fingerprint("  // A comment.\n  breaks: Votes,\n"), plain);
        assert_ne!(fingerprint("  breaks: Panic,\n"), plain);
    }

    #[test]
    fn every_question_states_a_precondition() {
        for question in questions(&[]).iter().flat_map(Question::cases) {
            assert!(!question.scenario.preconditions.is_empty(), "{}", question.name());
        }
    }
}
