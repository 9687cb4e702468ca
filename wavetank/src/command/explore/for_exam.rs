//! The random runs of an exam. The exam prints their results among its own, and explains one failure only.

use std::{path::Path, slice, sync::Arc, time::Duration};

use wavetank_sim::{
    cluster::implementation::{Audit, Implementation},
    random::explore::{Outcome, Summary},
};

use super::{Arguments, Exploration, Explored, TIME_FOR_TRIALS, first_line, groups, run_seeds};
use crate::{
    command::{
        exit::Exit,
        files::FOLDER,
        implementations,
        interrupt::Interrupt,
        mistake::Mistake,
        output::Output,
        render::{count, number},
    },
    exam::{ExamOutcome, Explanation, REPORT_LINES, RandomRuns, row},
    minimize::Effort,
    report::{self, Line, Tone},
    warning::Warning,
};

/// What the runs have found.
pub(in crate::command) struct Ran {
    pub(in crate::command) runs: RandomRuns,
    pub(in crate::command) warnings: Vec<Warning>,
    /// Why the scenario of the failure could not be written.
    pub(in crate::command) unwritten: Option<Mistake>,
}

/// Runs seeds, for this time if there is one. With `explains`, the most likely cause among their failures is shrunk.
///
/// # Errors
/// When a run cannot be repeated.
pub(in crate::command) fn run(
    until: Option<Duration>,
    program: &Arc<dyn Implementation>,
    explains: bool,
    interrupt: &Interrupt,
    output: &mut Output,
) -> Result<Ran, Mistake> {
    let arguments = Arguments { is_quiet: true, ..Arguments::of_exam(until, false) };
    let explored = run_seeds(&arguments, program, &arguments.seed_range()?, interrupt, output)?;
    let is_done = arguments.is_done(&explored);
    let Explored { summary, wall, .. } = explored;
    let found = Exploration {
        implementation: program.name(),
        wanted: None,
        is_interrupted: !is_done,
        is_verbose: false,
        summary: &summary,
        wall,
        questions: None,
    };
    let mut kinds = groups::kinds(&summary.failed);
    let cause = (explains && !kinds.is_empty()).then(|| kinds.remove(0));
    let explained = cause.map(|alike| explain(&alike, program.name(), interrupt)).transpose()?;
    let (explanation, unwritten) = explained.unzip();

    // A warning gets a sentence here, so its run is not shrunk.
    let no_time = interrupt.cutoff(Some(Duration::ZERO));
    let trials = interrupt.cutoff(Some(groups::TIME_WITHOUT_SHRINKING)).delayed(TIME_FOR_TRIALS);
    let (warnings, _) = found.warnings(Effort::For(Duration::ZERO), &no_time, &trials);

    let outcome = outcome_of(found.exit());
    let (tone, word) = outcome.words();
    let failed = summary.failed.len() as u64;
    let runs = RandomRuns {
        outcome,
        row: row(tone, word, &format!("random runs: {}", counts(&found))),
        failed: (0 < failed)
            .then(|| format!("{} of {} failed", number(failed), count(summary.runs(), "seed"))),
        others: kinds
            .iter()
            .map(|alike| other_failure(alike, program.name()))
            .chain(inconclusive(&summary))
            .collect(),
        remarks: arguments
            .work_left(&found)
            .map(Line::plain)
            .into_iter()
            .chain(remarks(&**program, &summary))
            .collect(),
        explanation,
    };
    Ok(Ran { runs, warnings, unwritten: unwritten.flatten() })
}

pub(in crate::command) fn outcome_of(exit: Exit) -> ExamOutcome {
    match exit {
        Exit::Passed => ExamOutcome::Passed,
        Exit::Violation => ExamOutcome::Failed,
        Exit::Inconclusive | Exit::BadInput => ExamOutcome::Inconclusive,
    }
}

/// Shrinks the first of these runs. Also returns why its scenario could not be written.
fn explain(
    alike: &[&Outcome],
    implementation: &str,
    interrupt: &Interrupt,
) -> Result<(Explanation, Option<Mistake>), Mistake> {
    let shortest = alike[0];
    let mut groups = groups::groups(
        implementation,
        Path::new(FOLDER),
        slice::from_ref(shortest),
        Effort::Usual,
        true,
        interrupt,
    )?;
    let group = groups.pop().expect("a failure has a group");
    let title = format!("{} violates {}", seeds(alike), shortest.check().unwrap_or_default());
    let before = group.notice_if_long().iter().flat_map(|line| report::command(line)).collect::<Vec<_>>();
    let after = group.failures_met(&[]).into_iter().map(Line::plain).collect::<Vec<_>>();
    let room = REPORT_LINES.saturating_sub(before.len() + after.len());
    let report = [before, group.report(room), after].concat();
    Ok((Explanation { title, report, command: group.next_command() }, group.unwritten))
}

/// `seed 17`, or `seed 17, like 3 others,`.
fn seeds(alike: &[&Outcome]) -> String {
    match alike.len() - 1 {
        0 => format!("seed {}", alike[0].seed),
        others => format!("seed {}, like {},", alike[0].seed, count(others as u64, "other")),
    }
}

fn other_failure(alike: &[&Outcome], implementation: &str) -> Line {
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
    if found.has_run_nothing() {
        return "none has ended in time. Try a longer --until".to_owned();
    }
    let seeds = count(summary.runs(), "seed");
    if found.exit() == Exit::Passed {
        let faults = summary.faults.values().filter(|counters| 0 < counters.effective).count();
        let command = implementations::command();
        let events = count(summary.events, "event");
        return format!("{seeds}, {events}, {faults} kinds of faults; `{command} explore` runs more");
    }
    let mut parts = vec![format!("{} passed", number(summary.passed))];
    for (outcomes, word) in [(&summary.failed, "failed"), (&summary.inconclusive, "inconclusive")] {
        if !outcomes.is_empty() {
            parts.push(format!("{} {word}", number(outcomes.len() as u64)));
        }
    }
    // Failures may also end the runs early, and say so themselves.
    if found.is_interrupted && summary.failed.is_empty() {
        parts.push("then it was interrupted".to_owned());
    }
    parts.join(", ")
}

/// What a pass rests on.
fn remarks(program: &dyn Implementation, summary: &Summary) -> Vec<Line> {
    let mut remarks = Vec::from_iter(super::summary::no_preemption(summary));
    if matches!(program.audit(), Audit::ByItself) {
        remarks.push(Line::plain("it has read its disks itself: what it reads wrongly goes unnoticed"));
    }
    let allowed = summary.allowed.iter().filter(|(_, times)| 0 < **times);
    let allowed = allowed.map(|(rule, _)| rule.as_str()).collect::<Vec<_>>();
    if !allowed.is_empty() {
        remarks
            .push(Line::plain(format!("rules that it breaks, as it has declared: {}", allowed.join(", "))));
    }
    remarks
}
