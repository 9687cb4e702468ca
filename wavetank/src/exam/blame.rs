//! Decides which failed question to explain.
//!
//! One bug fails many questions. A question has *failed* if its decisive steps break a rule that its file names. It is
//! only *stopped* if it was still setting up, if another check has ended it, or if it fails just like a question that
//! it builds on. Two questions that merely fail alike may have found two bugs, so both have failed.
//!
//! A bug that stops many questions comes first, because it hides their results. Next come violations of
//! safety, and then the rest. Among equals, the question whose own rule is broken comes first, and a
//! simple question comes before one that builds on it.
//!
//! A question that is known to fail, and now fails in another way, comes after all others. Its old bug
//! may still be the cause.

use std::{cmp::Reverse, collections::BTreeMap};

use wavetank_sim::{
    checking::{
        checks::{FailureCause, Violation},
        names,
    },
    script::Step,
    signature::{KeyFor, Signature},
};

use super::grading::{Answer, is_same_failure};

/// Puts together what has failed in the same way. The order stays, within groups and of their first members.
pub(crate) fn grouped<'v, T>(failed: impl IntoIterator<Item = (&'v Violation, T)>) -> Vec<Vec<T>> {
    grouped_by(failed, KeyFor::Comparing)
}

/// Like [`grouped`], with the signatures for another purpose.
pub(crate) fn grouped_by<'v, T>(
    failed: impl IntoIterator<Item = (&'v Violation, T)>,
    purpose: KeyFor,
) -> Vec<Vec<T>> {
    let mut groups = Vec::new();
    let mut places = BTreeMap::new();
    for (violation, item) in failed {
        let place = *places.entry(Signature::of(violation, purpose)).or_insert_with(|| {
            groups.push(Vec::new());
            groups.len() - 1
        });
        groups[place].push(item);
    }
    groups
}

/// How near to its bug a check notices a failure. The nearest comes first.
#[derive(Clone, Copy, Debug, PartialEq, Eq, PartialOrd, Ord)]
pub(crate) enum Directness {
    /// It names the event in which a server did something wrong.
    Act,
    /// It sees only what has followed: a wrong answer, or something that does not happen.
    Consequence,
}

impl Directness {
    pub(crate) fn of(violation: &Violation) -> Self {
        if violation.is_inaction() || matches!(violation.cause, FailureCause::Answer(_)) {
            Self::Consequence
        } else {
            Self::Act
        }
    }
}

/// A question that has failed.
#[derive(Clone, Copy)]
pub(super) struct Failure<'a> {
    pub(super) answer: &'a Answer,
    pub(super) violation: &'a Violation,
    /// Whether its own rule was broken. Otherwise another bug has stopped it.
    pub(super) is_own: bool,
}

/// The questions that have failed, the most likely cause first.
pub(super) fn failures(answers: &[Answer]) -> Vec<Failure<'_>> {
    let failed = answers.iter().filter_map(|answer| Some((answer, answer.violation()?)));
    let failure = |(answer, violation)| {
        let explains = |(other, its_violation)| {
            builds_on(answer, other) && Signature::is_shared(violation, its_violation)
        };
        Failure { answer, violation, is_own: fits(answer, violation) && !failed.clone().any(explains) }
    };
    let mut failures = Vec::from_iter(failed.clone().map(failure));
    let stopped_by = |violation: &Violation| {
        let stopped = failed.clone().filter(|(other, _)| !other.was_decisive);
        let count = stopped.filter(|(_, other)| is_same_failure(violation, other)).count();
        if MANY_STOPPED <= count { count } else { 0 }
    };
    failures.sort_by_cached_key(|Failure { answer, violation, is_own }| {
        // A Raft that cannot write yet fails a basic question, and its author knows that already.
        let is_unfinished = answer.ends_exam();
        let is_explained = failed.clone().any(|(other, _)| builds_on(answer, other));
        let steps = answer.question.steps().count();
        let check = &*violation.check;
        let importance = (Reverse(stopped_by(violation)), !names::is_about_safety(check));
        let fit = (!is_own, !answer.was_decisive, is_explained, steps);
        (answer.is_listed, is_unfinished, importance, Directness::of(violation), fit)
    });
    failures
}

/// A failure that stops this many questions is explained first.
const MANY_STOPPED: usize = 10;

fn builds_on(answer: &Answer, other: &Answer) -> bool {
    answer.question.scenario.builds_on.iter().any(|name| name == other.question.name())
}

/// Whether a question has failed at its decisive steps, in the way in which its rule is broken.
fn fits(answer: &Answer, violation: &Violation) -> bool {
    let scenario = &answer.question.scenario;
    let breaks = scenario.breaks();
    if !answer.was_decisive {
        return false;
    }
    // The later faults and requests of `recover` are not the question's.
    if matches!(violation.cause, FailureCause::Crash(_)) && answer.has_recovered {
        return false;
    }
    // Which check fires first depends on what a Raft reports and declares.
    let names = [Some(&*violation.check), violation.cause.rule(), violation.cause.kind()];
    if names.into_iter().flatten().any(|name| scenario.also_breaks(name)) {
        return true;
    }
    if !matches!(violation.cause, FailureCause::Step(_)) {
        return breaks == Some(&*violation.check) && !is_beyond_question(answer, violation);
    }
    // A server that does nothing keeps a rule of safety, so there a wait only leads up to the violation.
    let failed_step = answer.trace.iter().rev().find_map(|event| event.what.step());
    let has_waited = matches!(failed_step, Some(Step::RunAmong { .. } | Step::RunUntil { .. }));
    !(has_waited && breaks.is_some_and(names::is_about_safety))
}

/// Whether `recover` has found a fault that the question is not about. Once the cluster serves clients again, that step
/// makes its own requests, and injects its own faults.
fn is_beyond_question(answer: &Answer, violation: &Violation) -> bool {
    let has = |is_meant: fn(&Step) -> bool| answer.question.steps().any(is_meant);
    let is_of_question = match violation.cause.kind() {
        Some(names::stuck::TRANSFER_FAILS) => has(|step| matches!(step, Step::Transfer { .. })),
        Some(names::stuck::CHANGE_UNFINISHED) => has(|step| matches!(step, Step::Change(_))),
        _ => false,
    };
    matches!(violation.cause, FailureCause::Stall(_)) && answer.has_recovered && !is_of_question
}
