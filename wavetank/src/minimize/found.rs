//! The result of [shrinking](crate::sim::shrink) a failing run: a scenario, and a description of what
//! happens in it.

use std::{collections::BTreeSet, ops::ControlFlow};

use wavetank_process::Role;
use wavetank_sim::{
    checking::{checks::Violation, members::Members, names},
    cluster::{
        ALL_FAULTS, Entry, Keep, Subject,
        action::Action,
        event::{Event, What},
    },
    failure::{
        shrink::{self, Progress, Reduced, Shrunk},
        story,
    },
    random::{
        run::{self, Report, Verdict},
        swarm::{FaultModel, RunOptions},
    },
    script::{ScenarioCluster, Script, Step},
};

use super::ACCOUNT_LINES;
use crate::{
    files::scenario::{Scenario, text},
    play::{Outcome, play, player},
};

/// A result with more steps is [long](Found::is_long).
const MAX_READABLE_STEPS: usize = 50;

/// The progress of the search for a scenario.
#[derive(Clone, Copy, Debug)]
pub struct Stage {
    /// The number of runs so far.
    pub runs: u64,
    /// The number of inputs or steps that remain.
    pub left: usize,
}

/// A failing run after shrinking.
#[derive(Clone, Debug)]
pub struct Found {
    /// The inputs required to reproduce the failure.
    pub shrunk: Shrunk,
    /// A scenario that fails the same check, if one was found.
    pub scenario: Option<Scenario>,
    /// The number of runs used by the search.
    pub runs: u64,
    /// Whether the search was interrupted or ran out of budget. If so, a shorter scenario may
    /// exist.
    pub ended_early: bool,
}

/// A description of what happens in a shrunk run.
#[derive(Clone, Debug)]
pub struct Account {
    /// The violation.
    pub violation: Violation,
    /// The steps that led to the violation, each followed by its effects.
    pub lines: Vec<String>,
    /// The number of events in the run.
    pub events: u64,
    /// All events of the run.
    pub trace: Vec<Event>,
    /// Descriptions of the [faults](Found::needed_faults) that are known to be required for the
    /// violation.
    pub needs: Vec<String>,
    /// For a service, the lines about the recent disk fault that the violation needs.
    pub trigger: Vec<String>,
}

impl Found {
    /// Writes the result of a search as a scenario, with a story that tells what happens in it.
    pub(super) fn of(reduced: Reduced, subject: Subject<'_>, check: &str) -> Self {
        let Reduced { script, shrunk, ended_early } = reduced;
        let implementation = only_program(&shrunk.options);
        let scenario = script.and_then(|script| with_story(&script, implementation, subject, check));
        Self { runs: shrunk.runs, shrunk, scenario, ended_early }
    }

    /// Returns the initial members of the cluster.
    pub fn founding_members(&self) -> Members {
        let founding = self.scenario.as_ref().map(Scenario::founding_members);
        founding.unwrap_or_else(|| self.shrunk.options.cluster.founding_members())
    }

    /// Returns the number of steps, or the number of inputs if there is no scenario.
    pub fn steps(&self) -> usize {
        let script = self.scenario.as_ref().map(|scenario| scenario.script.len() + scenario.then.len());
        script.unwrap_or(self.shrunk.done.len())
    }

    /// Whether there are too many steps to read, or to keep as a test.
    pub(crate) fn is_long(&self) -> bool {
        MAX_READABLE_STEPS < self.steps()
    }

    /// The lines with which the report of a long result begins. `command` goes on shrinking it.
    pub(crate) fn notice_if_long(&self, command: &str) -> Vec<String> {
        if !self.is_long() {
            return Vec::new();
        }
        let steps = self.steps();
        vec![
            format!("the run still has {steps} steps, which may obscure the cause. To shrink it further:"),
            format!("  {command}"),
        ]
    }

    /// Replays the shrunk run and describes what happens, using up to roughly `most` lines.
    pub fn describe(&self, subject: Subject<'_>, most: usize) -> Option<Account> {
        let (verdict, trace, events) = match &self.scenario {
            Some(scenario) => {
                let Outcome { verdict, trace, events, .. } = play(scenario, subject);
                (verdict.ok()?, trace, events)
            }
            None => {
                let keep = Keep { trace: true, ..Keep::default() };
                let Report { verdict, trace, .. } =
                    run::play(&self.shrunk.options, subject, &self.shrunk.done, keep);
                let events = trace.iter().filter(|event| event.what.is_in_json());
                let events = events.map(|event| event.event).collect::<BTreeSet<_>>().len() as u64;
                (verdict, trace, events)
            }
        };
        let Verdict::Fail(violation) = verdict else { return None };
        Some(Account::in_lines(violation, trace, events, most))
    }

    /// The settings of the scenario's cluster that differ from the defaults and reach the implementation,
    /// as text. Without a scenario, these are only the implementation's own.
    pub(crate) fn settings(&self) -> Option<String> {
        let Some(scenario) = &self.scenario else {
            let settings = self.shrunk.options.cluster.settings.clone();
            return ScenarioCluster { settings, ..ScenarioCluster::default() }.settings();
        };
        let mut cluster = scenario.cluster().clone();
        let is_off = |fault: &&str| cluster.without.iter().any(|name| name == fault);
        // Their names would fill many lines.
        if FaultModel::reported_names().iter().all(is_off) {
            cluster.without = vec![ALL_FAULTS.to_owned()];
        }
        cluster.settings_without(&scenario.untold_settings)
    }
}

impl Account {
    /// Explains a violation at the end of this trace.
    pub(crate) fn of(violation: Violation, trace: Vec<Event>, events: u64) -> Self {
        Self::in_lines(violation, trace, events, ACCOUNT_LINES)
    }

    fn in_lines(violation: Violation, trace: Vec<Event>, events: u64, most: usize) -> Self {
        let lines = story::lines(&violation, &trace, most).into_iter().map(|line| line.text).collect();
        Self { violation, lines, events, trace, needs: Vec::new(), trigger: Vec::new() }
    }

    /// Returns the heading to print above the steps. `settings` describes the cluster settings.
    pub fn heading(&self, settings: Option<String>) -> String {
        let cluster =
            settings.map(|settings| format!(", with cluster settings {settings}")).unwrap_or_default();
        format!("steps to reproduce{cluster}:")
    }
}

/// Shrinks a run that violates `check`, using up to roughly `budget` runs. `go_on` receives
/// progress updates and can stop the search, in which case the best result so far is returned.
/// Returns `None` if replaying the recording does not violate the check.
pub fn find<'a>(
    options: &RunOptions,
    subject: impl Fn() -> Subject<'a> + Sync,
    check: &str,
    recording: &[Entry],
    budget: u64,
    mut go_on: impl FnMut(Stage) -> ControlFlow<()>,
) -> Option<Found> {
    let go_on = &mut |Progress { runs, left, .. }: Progress<'_>| go_on(Stage { runs, left });
    let reduced = shrink::reduce(options, &subject, check, recording, budget, go_on)?;
    Some(Found::of(reduced, subject(), check))
}

impl Scenario {
    /// Calls [`possible_for`](Self::possible_for) with the built-in reference implementation,
    /// provided that it supports the clients' operations.
    #[must_use]
    pub fn possible_for_core(&self, subject: Subject<'_>) -> Self {
        let core = [wavetank_built_in::reference()];
        self.possible_for(Subject { programs: &core, ..subject })
    }

    /// Finds the first step of a [shrunk](find) scenario that the given implementation cannot
    /// execute, and moves that step and all later steps to `then`. If the scenario ends with an
    /// election, that election is allowed to fail.
    #[must_use]
    pub fn possible_for(&self, subject: Subject<'_>) -> Self {
        let Ok(mut player) = player(self, subject, Keep::default()) else { return self.clone() };
        let mut script = self.whole_script();
        let breaks = self.breaks().unwrap_or(names::EXPECTATION);
        let possible = script.steps.iter().take_while(|step| player.take(step).is_ok()).count();
        // An election in which a check fails may be lost without the bug, although another Raft wins it.
        if possible == script.steps.len()
            && let Some(Step::Elect { even_if_refused, .. }) = script.steps.last_mut()
        {
            *even_if_refused = true;
        }
        text::scenario(self.story(), self.implementation(), breaks, &script, possible)
            .unwrap_or_else(|| self.clone())
    }
}

/// The implementation of a run. Several implementations have no name that a scenario could have.
pub(super) fn only_program(options: &RunOptions) -> Option<&str> {
    if let [only] = &options.programs[..] { Some(only) } else { None }
}

/// The scenario of a script, with a story that tells what happens in it. `None` if no file can have the script.
fn with_story(
    script: &Script,
    implementation: Option<&str>,
    subject: Subject<'_>,
    check: &str,
) -> Option<Scenario> {
    if !script.has_names() {
        return None;
    }
    let scenario = |story: &str| text::scenario(story, implementation, check, script, script.steps.len());
    // The story is known only when the scenario has been played.
    let Outcome { verdict, trace, .. } = play(&scenario("unknown")?, subject);
    let Ok(Verdict::Fail(violation)) = verdict else { return None };
    scenario(&summarize(&violation, &trace))
}

/// Describes what happens in a scenario, in a few sentences.
fn summarize(violation: &Violation, trace: &[Event]) -> String {
    let mut sentences = Vec::new();
    for event in trace {
        match &event.what {
            What::State { server, before: Some(before), now, .. }
                if now.role == Role::Leader && before.role != Role::Leader =>
            {
                sentences.push(format!("{server} becomes leader in {}", now.term));
            }
            What::Done { action: Action::Skew { .. } | Action::Order { .. }, .. } => (),
            what @ What::Done { .. } => sentences.push(what.to_string()),
            _ => (),
        }
    }
    let found = violation.message.lines().next().unwrap_or_default().trim_end_matches('.');
    sentences.push(found.to_owned());
    // A sentence may begin with a name such as `n1`, which stays in lower case.
    let begun = sentences.iter().map(|sentence| match sentence.strip_prefix("the ") {
        Some(rest) => format!("The {rest}."),
        None => format!("{sentence}."),
    });
    begun.collect::<Vec<_>>().join(" ")
}
