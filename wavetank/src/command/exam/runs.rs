//! Summarizes the random runs of an exam in a few rows of its table, and explains only one failure.

use wavetank_sim::{
    cluster::implementation::Audit,
    random::explore::{Outcome, Summary},
};

use crate::{
    command::{
        exploration::{Exploration, failures::Reported, first_line},
        implementations, invocation,
        render::{count, number},
    },
    evidence::JobVerdict,
    exam::{Explanation, RandomRuns, row},
    known::Objection,
    report::{self, Line, Tone},
    search::overview::Overview,
};

/// Random runs of which the exam itself has only one row to print.
pub(super) fn in_a_row(outcome: JobVerdict, subject: &str) -> RandomRuns {
    let (tone, word) = outcome.words();
    RandomRuns {
        row: row(tone, word, subject),
        failed: (outcome == JobVerdict::Failed).then(|| "random runs failed".to_owned()),
        simulated: Vec::new(),
        others: Vec::new(),
        remarks: Vec::new(),
        explanation: None,
    }
}

/// With `explains`, the most likely cause among the failures is reported in full.
pub(super) fn summarize(
    found: &Exploration<'_>,
    overview: &Overview,
    failures: &[Reported<'_>],
    explains: bool,
) -> RandomRuns {
    let summary = found.summary;
    let (cause, others) = failures.split_at(failures.len().min(explains.into()));
    let other = |other: &Reported<'_>| other_failure(&other.group.outcomes, found.implementation);
    let plain = in_a_row(found.found.outcome_of_runs(), &format!("random runs: {}", counts(found)));
    let is_too_frequent = matches!(found.found.known.objection, Some(Objection::TooFrequent(_)));
    let has_passed = found.found.outcome() == JobVerdict::Passed;
    let simulated = overview.simulated.iter().filter(|_| has_passed);
    RandomRuns {
        simulated: simulated.map(Line::plain).collect(),
        failed: match summary.failed.len() as u64 {
            0 if is_too_frequent => Some("a known failure has become far more frequent".to_owned()),
            0 => None,
            failed => Some(format!("{} of {} failed", number(failed), count(summary.runs(), "seed"))),
        },
        others: others.iter().map(other).chain(inconclusive(summary)).collect(),
        remarks: remarks(found, overview),
        explanation: cause.first().map(explain),
        ..plain
    }
}

fn explain(failure: &Reported<'_>) -> Explanation {
    let title = format!("{} violates {}", seeds(&failure.group.outcomes), failure.group.violation().check);
    let before = failure.notice_if_long().iter().flat_map(|line| report::command(line)).collect::<Vec<_>>();
    let after = failure.failures_met(&[]).into_iter().map(Line::plain).collect::<Vec<_>>();
    let report = [before, failure.report(), after].concat();
    Explanation { title, report, command: failure.next_command() }
}

/// `seed 17`, or `seed 17 (and 3 others)`.
fn seeds(alike: &[Outcome]) -> String {
    match alike.len() - 1 {
        0 => format!("seed {}", alike[0].seed),
        others => format!("seed {} (and {})", alike[0].seed, count(others as u64, "other")),
    }
}

fn other_failure(alike: &[Outcome], implementation: &str) -> Line {
    let seed = alike[0].seed;
    let check = alike[0].check().unwrap_or_default();
    // Without the flag, the seed would run on the reference Raft, and pass.
    let flag = implementations::flag(implementation);
    row(Tone::Failed, "FAILED", &format!("{} violates {check}: see `replay {seed} {flag}`", seeds(alike)))
}

fn inconclusive(summary: &Summary) -> Option<Line> {
    let first = summary.inconclusive.first()?;
    let reason = report::shortened(&first_line(&first.verdict));
    Some(row(Tone::Open, "inconclusive", &format!("seed {}: {reason}", first.seed)))
}

fn counts(found: &Exploration<'_>) -> String {
    let summary = found.summary;
    if found.runs.has_none_in_time() {
        return "no run finished in time. Try a longer --until".to_owned();
    }
    if summary.runs() == 0 {
        return "interrupted before they started".to_owned();
    }
    let seeds = count(summary.runs(), "seed");
    if found.found.outcome_of_runs() == JobVerdict::Passed {
        let command = invocation::command();
        let events = count(summary.events, "event");
        return format!("{seeds}, {events}; run more with `{command} explore`");
    }
    let mut parts = vec![format!("{} passed", number(summary.passed))];
    for (outcomes, word) in [(&summary.failed, "failed"), (&summary.inconclusive, "inconclusive")] {
        if !outcomes.is_empty() {
            parts.push(format!("{} {word}", number(outcomes.len() as u64)));
        }
    }
    // Failures may also end the runs early, and say so themselves.
    if found.runs.is_interrupted && summary.failed.is_empty() {
        parts.push("then interrupted".to_owned());
    }
    parts.join(", ")
}

/// What a pass rests on.
fn remarks(found: &Exploration<'_>, overview: &Overview) -> Vec<Line> {
    let summary = found.summary;
    let mut remarks = Vec::from_iter(overview.warnings.iter().flat_map(|warning| report::warning(warning)));
    if found.tested.is_some_and(|tested| matches!(tested.program.audit(), Audit::ByItself)) {
        remarks
            .push(Line::plain("disks were checked with your own reader, so bugs in that reader are missed"));
    }
    let allowed = summary.allowed.iter().filter(|(_, times)| 0 < **times);
    let allowed = allowed.map(|(rule, _)| rule.as_str()).collect::<Vec<_>>();
    if !allowed.is_empty() {
        remarks.push(Line::plain(format!(
            "rules that were broken but are declared as deviations: {}",
            allowed.join(", ")
        )));
    }
    remarks
}
