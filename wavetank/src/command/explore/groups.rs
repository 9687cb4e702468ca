//! Groups failures that look alike, and reduces one of each group to a minimal scenario.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
    mem::{Discriminant, discriminant},
    path::Path,
    time::Duration,
};

use crate::{
    command::{
        duration::parse_limit,
        files::{FOLDER, FOLDER_FOR_LONG},
        implementations,
        interrupt::Interrupt,
        mistake::Mistake,
        output::Output,
        render::{count, number},
        shrink::{self, Shown},
        style::{FAILED, HEADING},
        target::Target,
    },
    determinism,
    minimize::{FailureKind, Found, Limit, Minimal},
    report::{self, Line},
};
use clap::Args;
use serde::Serialize;
use wavetank_sim::{
    checking::names,
    cluster::{Keep, action::Action},
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::Outcome,
        run::{Report, Verdict},
        swarm::RunOptions,
    },
    script::Step,
};

use super::first_line;

/// How many failures of a kind are shrunk, if the scenarios of the first ones stay long.
const TRIED: usize = 3;

/// A scenario with at most this many steps is short enough.
const FEW_STEPS: usize = 10;

/// How many kinds of failures are listed after the first one, which is reported in full.
const MAX_LISTED: usize = 3;

/// With more steps than this, further shrinking is suggested instead of the trace.
const MANY_STEPS: usize = 20;

/// The most runs for shrinking one failure.
const RUNS: u64 = 10_000;

/// What is said of a failing seed that passes when it is repeated for its report.
const ANOTHER_RUN: &str = "This seed is another run now. Unless the code has changed, the cause is this:";

/// The time limit for shrinking failures.
#[derive(Debug, Default, Args)]
pub(in crate::command) struct ShrinkTime {
    /// The time limit for shrinking all failures; 0 shrinks none [default: 30s]
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    shrink: Option<Duration>,
}

impl ShrinkTime {
    pub(in crate::command) fn limit(&self) -> Duration {
        self.shrink.unwrap_or(shrink::USUAL_TIME)
    }
}

/// Failures of the same kind.
#[derive(Debug, Default, Serialize)]
pub(in crate::command) struct Group {
    /// The check that failed.
    check: String,
    /// The number of shrunk seeds that lead to these steps.
    seeds: u64,
    /// The number of further seeds that fail in this way.
    others: u64,
    /// The seed with the shortest scenario.
    seed: u64,
    /// The violation, in one line.
    message: String,
    /// The number of steps in the minimal scenario.
    steps: usize,
    /// Whether the search for that scenario ended early.
    ended_early: bool,
    /// The file with the scenario.
    file: Option<String>,
    /// All lines of the violation.
    #[serde(skip)]
    details: String,
    /// The shrunk run, if there is one.
    #[serde(skip)]
    minimal: Option<Minimal>,
    /// If there is none, the whole run, for the group that is reported in full.
    #[serde(skip)]
    whole: Option<(RunOptions, Report)>,
    #[serde(skip)]
    shape: Shape,
    /// The command that shows the run event by event, or reduces it further.
    #[serde(skip)]
    pub(super) command: String,
    /// Why the scenario could not be written.
    #[serde(skip)]
    pub(super) unwritten: Option<Mistake>,
}

/// What a minimal run does, without the names and numbers in which equal failures may differ.
#[derive(Debug, Default, PartialEq, Eq)]
enum Shape {
    /// The run was not shrunk.
    #[default]
    Unknown,
    /// The names of the steps of a scenario.
    Steps(Vec<&'static str>),
    /// The kinds of the inputs of a saved run.
    Inputs(Vec<Discriminant<Action>>),
}

impl Shape {
    fn of(found: &Found) -> Self {
        match &found.scenario {
            Some(scenario) => Self::Steps(scenario.whole_script().steps.iter().map(Step::name).collect()),
            None => Self::Inputs(found.shrunk.done.iter().map(|input| discriminant(&input.action)).collect()),
        }
    }
}

/// Whether a check sees only the consequences of a mistake. Another check may report the mistake
/// itself.
fn is_consequence(check: &str) -> bool {
    matches!(check, names::LIVENESS | names::LINEARIZABILITY | names::PANIC)
}

/// Groups the failures, and shrinks the shortest run of each group. `are_told` says whether the
/// groups will be printed. Then the first group is examined more closely for its report.
///
/// # Errors
/// When a run cannot be repeated.
pub(in crate::command) fn groups(
    implementation: &str,
    folder: &Path,
    failed: &[Outcome],
    time: Duration,
    are_told: bool,
    interrupt: &Interrupt,
) -> Result<Vec<Group>, Mistake> {
    let mut kinds = BTreeMap::<_, Vec<&Outcome>>::new();
    for outcome in failed {
        if let Verdict::Fail(violation) = &outcome.verdict {
            kinds.entry(FailureKind::of(violation)).or_default().push(outcome);
        }
    }
    let mut kinds = kinds.into_iter().collect::<Vec<_>>();
    // A run that cannot be repeated makes all other failures doubtful.
    kinds.sort_by_key(|(FailureKind { check, .. }, outcomes)| {
        (*check != names::DETERMINISM, is_consequence(check), Reverse(outcomes.len()))
    });
    let stopwatch = Stopwatch::start();
    // Without shrinking, runs are still repeated for their reports.
    let end = interrupt.cutoff(Some(if time.is_zero() { shrink::USUAL_TIME } else { time }));
    let mut groups = Vec::new();
    for (place, (FailureKind { check, .. }, mut outcomes)) in kinds.iter().cloned().enumerate() {
        // The first group is reported in full, so it gets the most time.
        let left = time.saturating_sub(stopwatch.elapsed());
        let until = stopwatch.elapsed() + if place + 1 < kinds.len() { left / 2 } else { left };
        outcomes.sort_by_key(|outcome| (outcome.events, outcome.seed));
        let mut best = None::<Group>;
        for (tried, outcome) in outcomes.iter().take(TRIED).enumerate() {
            let left = until.saturating_sub(stopwatch.elapsed());
            let share = if tried + 1 < TRIED.min(outcomes.len()) { left * 2 / 3 } else { left };
            if best.as_ref().is_some_and(|best| best.steps <= FEW_STEPS || share.is_zero()) {
                break;
            }
            if end.is_due() || check == names::DETERMINISM {
                best = best.or_else(|| Some(Group::unshrunk(implementation, check, outcome)));
                break;
            }
            let mut group = group(implementation, folder, check, outcome, share, &end)?;
            match &mut best {
                Some(best) if best.shape == group.shape => best.seeds += 1,
                Some(best) if best.weight() <= group.weight() => (),
                _ => {
                    group.seeds = 1;
                    best = Some(group);
                }
            }
        }
        groups.extend(best.map(|best| Group { others: outcomes.len() as u64 - best.seeds, ..best }));
    }
    if let Some(first) = groups.first_mut().filter(|first| are_told && first.check != names::DETERMINISM) {
        first.add_whole_run(implementation, &end)?;
    }
    Ok(groups)
}

impl Group {
    /// A failure of which nothing is known but its verdict.
    fn unshrunk(implementation: &str, check: &str, outcome: &Outcome) -> Self {
        let command = implementations::command();
        let flag = implementations::flag(implementation);
        let command = match check {
            names::DETERMINISM => format!(
                "to see where the runs differ: {command} replay {} {flag} --check-determinism",
                outcome.seed
            ),
            _ => format!("to see every event: {command} replay {} {flag} --trace", outcome.seed),
        };
        let details = match &outcome.verdict {
            Verdict::Fail(violation) => violation.message.clone(),
            verdict => verdict.to_string(),
        };
        Self {
            check: check.to_owned(),
            seeds: 1,
            seed: outcome.seed,
            message: first_line(&outcome.verdict),
            details,
            command,
            ..Self::default()
        }
    }

    /// The first sentence on what went wrong.
    fn finding(&self) -> &str {
        let message =
            self.minimal.as_ref().map_or(&self.details, |minimal| &minimal.account.violation.message);
        message.lines().next().unwrap_or_default()
    }

    /// How hard the failure of this group is to understand.
    fn weight(&self) -> (bool, usize) {
        (self.file.is_none(), self.steps)
    }

    /// Repeats the run with its trace, if the report of this group has no shrunk run to show.
    fn add_whole_run(&mut self, implementation: &str, cutoff: &Cutoff) -> Result<(), Mistake> {
        if self.minimal.is_some() {
            return Ok(());
        }
        let target = Target::find(&self.seed.to_string(), Some(implementation))?;
        let whole = cutoff.apply(|| target.play(Keep { trace: true, ..Keep::default() })).transpose()?;
        let whole = whole.filter(|whole| matches!(whole.verdict, Verdict::Fail(_)));
        self.whole = whole.map(|whole| (target.options, whole));
        Ok(())
    }

    /// The report of this group, in about `most` lines at most.
    pub(super) fn report(&self, most: usize) -> Vec<Line> {
        match (&self.minimal, &self.whole) {
            (Some(minimal), _) => minimal.report(most),
            (None, Some((options, whole))) => report::whole(options, whole, most),
            (None, None) => {
                let lines = self.details.lines().flat_map(|line| report::indented(&report::shortened(line)));
                lines.take(most).collect()
            }
        }
    }
}

/// A failure that is shrunk for this time, and not after the `end`.
fn group(
    implementation: &str,
    folder: &Path,
    check: &str,
    outcome: &Outcome,
    time: Duration,
    end: &Cutoff,
) -> Result<Group, Mistake> {
    let limit = Limit::within(RUNS, time, end);
    let target = Target::find(&outcome.seed.to_string(), Some(implementation))?;
    let Some(whole) = target.record(end)? else { return Ok(Group::unshrunk(implementation, check, outcome)) };
    if whole.hash != outcome.hash && !matches!(whole.verdict, Verdict::Fail(_)) {
        let mut group = Group::unshrunk(implementation, check, outcome);
        group.details = format!("{}\n{ANOTHER_RUN}\n{}", group.message, determinism::CAUSES);
        return Ok(group);
    }
    let command = implementations::command();
    let flag = implementations::flag(implementation);
    let steps = whole.recording.len();
    let mut group = Group { steps, ..Group::unshrunk(implementation, check, outcome) };
    let Some(minimal) = shrink::with_progress(&target, &whole, &limit, Shown::Progress) else {
        group.ended_early = !time.is_zero() && limit.cutoff.is_due();
        return Ok(group);
    };
    let Minimal { found, account } = &minimal;
    group.steps = found.steps();
    group.ended_early = found.ended_early;
    group.message = account.violation.message.lines().next().unwrap_or_default().to_owned();
    group.shape = Shape::of(found);
    // The usual folder is among the user's sources, where only what can be read belongs.
    let folder =
        if found.is_long() && folder == Path::new(FOLDER) { Path::new(FOLDER_FOR_LONG) } else { folder };
    match shrink::write(&shrink::usual_path(folder, check, &target), found) {
        Ok(path) => {
            let subcommand = if found.scenario.is_some() { "run" } else { "replay" };
            group.command = format!("to see every event: {command} {subcommand} {path} {flag} --trace");
            group.file = Some(path);
        }
        Err(mistake) => group.unwritten = Some(mistake),
    }
    if found.is_long() || found.ended_early && MANY_STEPS < group.steps {
        let run = group.file.clone().unwrap_or_else(|| outcome.seed.to_string());
        group.command = format!("for fewer steps: {command} shrink {run} {flag}");
    }
    group.minimal = Some(minimal);
    Ok(group)
}

/// How many first failures are printed before the reports.
const MAX_FIRST: usize = 3;

/// Prints the first failure of each check as soon as it is found.
#[derive(Default)]
pub(in crate::command) struct First {
    told: BTreeSet<String>,
}

impl First {
    pub(in crate::command) fn print(&mut self, failed: &[Outcome], output: &mut Output) {
        for outcome in failed {
            let check = outcome.check().unwrap_or_default();
            if self.told.len() < MAX_FIRST && self.told.insert(check.to_owned()) {
                // The report may be about another seed, whose run is shorter.
                output.styled(FAILED, format_args!("seed {}", outcome.seed), format_args!(" fails: {check}"));
                output.flush();
            }
        }
    }
}

/// Reports the first group in full, and lists the others.
pub(super) fn print(implementation: &str, groups: &[Group], output: &mut Output) {
    let Some((first, others)) = groups.split_first() else { return };
    let Group { check, seeds, others: more, seed, command, .. } = first;
    let alike = match seeds + more - 1 {
        0 => String::new(),
        1 => ", as does 1 other".to_owned(),
        alike => format!(", as do {} others", number(alike)),
    };
    output.styled(FAILED, format_args!("seed {seed} of {implementation} violates {check}"), alike);
    let room = report::MAX_LINES - 2 * others.len().min(MAX_LISTED);
    output.report(&first.report(room));
    output.line(format_args!("{}{command}", if first.ended_early { "the search ended early; " } else { "" }));
    output.line("");
    print_others(others, output);
}

/// Lists the groups that are not reported in full, each with the file that shows it.
fn print_others(others: &[Group], output: &mut Output) {
    if others.is_empty() {
        return;
    }
    output.styled(HEADING, "other failures", "");
    for group in others.iter().take(MAX_LISTED) {
        let Group { check, seeds, others, seed, file, .. } = group;
        let seeds = count(seeds + others, "seed");
        let example = file.clone().unwrap_or_else(|| format!("seed {seed}"));
        output.styled(FAILED, format_args!("  {check}"), format_args!(" in {seeds}, as {example}:"));
        output.line(report::in_one_line(&format!("    {}", group.finding())));
    }
    if MAX_LISTED < others.len() {
        let more = others[MAX_LISTED..].iter().map(|group| format!("{} (seed {})", group.check, group.seed));
        let more = more.collect::<Vec<_>>().join(", ");
        let more = report::shortened(&format!("  and {more}; --json has all details"));
        output.report(&report::paragraph(&more));
    }
    output.line("");
}
