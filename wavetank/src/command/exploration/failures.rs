//! Saves and describes each group of failures.

use std::path::Path;

use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    cluster::event::Event,
    signature::{KeyFor, Signature},
};

use super::first_line;
use crate::{
    command::{
        dump,
        files::{FOLDER, FOLDER_FOR_LONG},
        findings::{self, Failure},
        implementations, invocation,
        mistake::Mistake,
        output::Output,
        render::{Object, count, number},
        shell::quoted,
        shrink,
        style::{FAILED, HEADING},
        target::Target,
    },
    determinism,
    files::page::Drawing,
    minimize::{Effort, MANY_STEPS, ShrunkFailure},
    report::{self, Line},
    search::groups::Group,
    service_report,
    tested::Tested,
};

/// What is said of a failing seed that passes when it is repeated for its report.
const ANOTHER_RUN: &str = "Rerunning this seed gave a different run. Unless the code changed, the cause is:";

/// A group of failures, with its files.
pub(in crate::command) struct Reported<'g> {
    pub(in crate::command) group: &'g Group,
    target: Target,
    /// The file with the scenario.
    file: Option<String>,
    /// The file with the original run, if the scenario is a newly built run.
    original: Option<String>,
    effort: Effort,
    /// Why the scenario could not be written.
    pub(in crate::command) unwritten: Option<Mistake>,
}

impl<'g> Reported<'g> {
    /// Writes the shrunk run of a group to a folder, if it has no file yet.
    pub(in crate::command) fn save(group: &'g Group, tested: &Tested, folder: &Path, effort: Effort) -> Self {
        let target = Target::of_seed(&tested.passing(&group.outcomes[0].after), group.seed());
        let files = match group {
            Group { earlier_file: Some(path), shrunk: Some(shrunk), .. } => {
                let original =
                    shrunk.is_rebuilt.then(|| path.with_extension("original").display().to_string());
                Ok((Some(path.display().to_string()), original))
            }
            Group { shrunk: Some(shrunk), recorded: Some(whole), .. } => {
                // The usual folder is among the user's sources, where only what can be read belongs.
                let is_too_long = shrunk.found.is_long() && folder == Path::new(FOLDER);
                let folder = if is_too_long { Path::new(FOLDER_FOR_LONG) } else { folder };
                let path = shrink::usual_path(folder, &group.violation().check, &target);
                shrink::write(&path, &shrunk.found)
                    .and_then(|file| Ok((Some(file), shrink::save_original(&path, shrunk, &target, whole)?)))
            }
            _ => Ok((None, None)),
        };
        let (file, original) = files.as_ref().ok().cloned().unwrap_or_default();
        Self { group, target, file, original, effort, unwritten: files.err() }
    }

    pub(super) fn to_json(&self) -> Object {
        let Group { outcomes, recorded, shrunk, .. } = self.group;
        let actions = recorded.as_ref().map_or(0, |whole| whole.recording.len());
        let others = shrunk.iter().flat_map(|shrunk| &shrunk.others).map(|other| &other.violation);
        Object::default()
            .with("check", &self.group.violation().check)
            // The number of seeds that were shrunk, and of those that were not.
            .with("seeds", 1)
            .with("others", outcomes.len() - 1)
            .with_seed(self.group.seed())
            .with(
                "message",
                if shrunk.is_some() { self.finding().to_owned() } else { first_line(&outcomes[0].verdict) },
            )
            .with("steps", shrunk.as_ref().map_or(actions, |shrunk| shrunk.found.steps()))
            .with("ended_early", self.has_ended_early())
            .with("file", &self.file)
            .with_any("original", self.original.as_ref())
            .with("other_failures", Vec::from_iter(others))
    }

    fn has_ended_early(&self) -> bool {
        self.group.shrunk.as_ref().map_or(self.group.is_cut_off, |shrunk| shrunk.found.ended_early)
    }

    /// The file of the run that is shown, or else its seed.
    fn run(&self) -> String {
        self.file.clone().unwrap_or_else(|| self.group.seed().to_string())
    }

    /// The command that shows the run event by event.
    fn command(&self) -> String {
        let has_scenario =
            self.file.is_some() && self.group.shrunk.iter().any(|shrunk| shrunk.found.scenario.is_some());
        let subcommand = if has_scenario { "run" } else { "replay" };
        let option = if self.group.violation().cause == FailureCause::Nondeterminism {
            "--check-determinism"
        } else {
            "--trace"
        };
        let flag = implementations::flag(self.target.tested.name());
        let allow = self.allow_flag();
        format!("{} {subcommand} {} {flag}{allow} {option}", invocation::command(), quoted(&self.run()))
    }

    /// The option with which [the run](Self::run) gets past its known failures. A file has them among its settings.
    fn allow_flag(&self) -> String {
        implementations::allow_flag(if self.file.is_some() { &[] } else { &self.group.outcomes[0].after })
    }

    fn longer_command(&self) -> String {
        shrink::longer_command(&self.run(), self.target.tested.name(), self.effort) + &self.allow_flag()
    }

    /// Returns the violation and the trace that the report shows.
    fn shown(&self) -> (&'g Violation, &'g [Event]) {
        let traced =
            self.group.traced.as_ref().and_then(|whole| Some((whole.verdict.violation()?, &whole.trace[..])));
        match &self.group.shrunk {
            Some(ShrunkFailure { account, .. }) => (&account.violation, &account.trace),
            None => traced.unwrap_or((self.group.violation(), &[])),
        }
    }

    /// The first sentence on what went wrong.
    fn finding(&self) -> &str {
        self.shown().0.message.lines().next().unwrap_or_default()
    }

    /// What comes before the report, if that still has many steps.
    pub(in crate::command) fn notice_if_long(&self) -> Vec<String> {
        self.group
            .shrunk
            .iter()
            .flat_map(|shrunk| shrunk.found.notice_if_long(&self.longer_command()))
            .collect()
    }

    /// The other failures that shrinking has met, unless one of the `listed` groups has their signature.
    pub(in crate::command) fn failures_met(&self, listed: &[Self]) -> Vec<String> {
        let is_new = |met: &Signature| {
            listed.iter().all(|other| Signature::of(other.group.violation(), KeyFor::Comparing) != *met)
        };
        self.group.shrunk.iter().flat_map(|shrunk| shrunk.other_failures_among(is_new)).collect()
    }

    /// What to run after the report, and why.
    pub(in crate::command) fn next_command(&self) -> String {
        // The notice about a long run already has the command that shrinks it further.
        let is_worth_more = |ShrunkFailure { found, .. }: &ShrunkFailure| {
            found.ended_early && !found.is_long() && MANY_STEPS < found.steps()
        };
        let next = if self.group.shrunk.as_ref().is_some_and(is_worth_more) {
            format!("to shrink further: {}", self.longer_command())
        } else if self.group.violation().cause == FailureCause::Nondeterminism {
            format!("to see where the runs differ: {}", self.command())
        } else {
            format!("to see the full trace: {}", self.command())
        };
        format!("{}{next}", if self.has_ended_early() { "shrinking stopped early; " } else { "" })
    }

    pub(super) fn failure(&self) -> Failure {
        let Group { shrunk, traced, outcomes, .. } = self.group;
        let drawing = match shrunk {
            Some(ShrunkFailure { found, account, .. }) => {
                Some(Drawing::of_found(found, account, self.command()))
            }
            None => traced.as_ref().map(|whole| Drawing::of_run(&self.target.options, whole, self.command())),
        };
        let seed_command =
            implementations::to_replay(self.group.seed(), &outcomes[0].after, self.target.tested.name());
        Failure {
            // Shrinking may change the circumstances by which two groups differ.
            name: findings::name_of(self.group.violation()),
            signature: findings::signature_of(self.group.violation()),
            count: count(outcomes.len() as u64, "seed"),
            seeds: outcomes.iter().map(|outcome| outcome.seed).collect(),
            needs: shrunk.iter().flat_map(|shrunk| shrunk.account.needs.clone()).collect(),
            report: self.notice_if_long().into_iter().map(Line::plain).chain(self.report()).collect(),
            command: self.command(),
            seed_command: self.file.is_some().then_some(seed_command),
            ..Failure::of(self.shown().0, drawing)
        }
    }

    /// Returns the report of this group.
    pub(in crate::command) fn report(&self) -> Vec<Line> {
        let message = &self.group.violation().message;
        match self.group {
            Group { shrunk: Some(shrunk), .. } => {
                let saved = self
                    .original
                    .iter()
                    .map(|file| Line::plain(format!("the original run is saved as {file}")));
                shrunk.report().into_iter().chain(saved).collect()
            }
            Group { traced: Some(whole), .. } => report::whole(&self.target.options, whole),
            Group { recorded: Some(again), .. } if again.verdict.violation().is_none() => {
                let text = format!("{}\n{ANOTHER_RUN}\n{}", self.finding(), determinism::CAUSES);
                report::message_lines(&text, report::MAX_SENTENCE)
            }
            _ => report::message_lines(message, report::MAX_SENTENCE),
        }
    }
}

/// Lists the other groups, and then reports the first one in full, so that it is on the last screen.
pub(super) fn print(implementation: &str, failures: &[Reported<'_>], output: &mut Output) {
    let Some((first, others)) = failures.split_first() else { return };
    print_others(others, output);
    let alike = match first.group.outcomes.len() as u64 - 1 {
        0 => String::new(),
        1 => " (1 other seed does too)".to_owned(),
        alike => format!(" ({} other seeds do too)", number(alike)),
    };
    let (violation, trace) = first.shown();
    if let Some(headline) = service_report::headline(violation, trace) {
        output.styled(FAILED, headline, "");
    }
    let check = &first.group.violation().check;
    let after = report::after_known(first.group.violation());
    output.styled(
        FAILED,
        format_args!("seed {} of {implementation} violates {check}{after}", first.group.seed()),
        alike,
    );
    first.notice_if_long().iter().for_each(|line| output.line(line));
    output.report(&report::with_early_command(first.report(), &first.command()));
    first.failures_met(others).iter().for_each(|line| output.line(line));
    dump::hint_if_service(trace, &first.run(), implementation).iter().for_each(|hint| output.line(hint));
    output.line(first.next_command());
    output.line("");
}

/// Lists the groups that are not reported in full, each with the file that shows it.
fn print_others(others: &[Reported<'_>], output: &mut Output) {
    if others.is_empty() {
        return;
    }
    output.styled(HEADING, "other failures", "");
    for failure @ Reported { group, file, .. } in others {
        let name = findings::name_of(group.violation());
        let seeds = count(group.outcomes.len() as u64, "seed");
        let example = file.clone().unwrap_or_else(|| format!("seed {}", group.seed()));
        output.styled(FAILED, format_args!("  {name}"), format_args!(" in {seeds}, e.g. {example}:"));
        output.report(&report::paragraph(&report::shortened(&format!(
            "    {}",
            report::first_finding(failure.shown().0)
        ))));
    }
    output.line("");
}
