//! Finds the recent fault whose effect on a disk a service's failure needs.
//!
//! A service shows nothing of what it makes of a lost write, and may fail much later. Its runs are also slow to shrink,
//! so that loss may be one of hundreds of events. Leaving out a power loss would change all that follows. So the run is
//! replayed with only a crash in its place, which keeps the restart.
//!
//! The result is no part of the signature: different bugs need the same loss, such as that of a log's unsynced end.

use wavetank_sim::{
    cluster::{
        Subject,
        event::{DAMAGED, Event, UNDONE, What},
        implementation::Capability,
    },
    failure::shrink,
    limits::cutoff::Cutoff,
    script::{Script, Server, Step},
    signature::{KeyFor, Signature},
};

use super::{Account, Found};

/// The most faults that are tried, the last one first. Each takes a whole run.
const MAX_TRIED: usize = 3;

/// The most effects that are quoted. Changes of names come first, and few bugs need only a later one.
const MAX_EFFECTS: usize = 3;

impl Found {
    /// Returns the lines that describe that fault and its effects, or none if no such fault is found.
    pub(super) fn trigger<'a>(&self, account: &Account, subject: impl Fn() -> Subject<'a>) -> Vec<String> {
        let Account { trace, violation, .. } = account;
        // The checks see a lost write immediately if they can read the log.
        let is_opaque = !subject().programs[0].offers(Capability::VisibleState);
        let Some(scenario) = self.scenario.as_ref().filter(|_| is_opaque) else {
            return Vec::new();
        };
        let Script { cluster, steps } = scenario.whole_script();
        let headings = (0..trace.len()).filter(|place| trace[*place].what.step().is_some());
        let faults = headings.zip(&steps).enumerate().filter_map(|(number, (heading, step))| {
            let effects = effects(step, &trace[heading + 1..]);
            Some((number, milder(step)?, effects)).filter(|(.., effects)| !effects.is_empty())
        });
        let is_needed = |(number, milder, _): &(usize, Vec<Step>, _)| {
            let steps = [&steps[..*number], milder, &steps[number + 1..]].concat();
            let replay = || shrink::signature_of(&Script { cluster: cluster.clone(), steps }, subject());
            Cutoff::current()
                .apply(replay)
                .is_some_and(|other| other != Some(Signature::of(violation, KeyFor::Comparing)))
        };
        let needed = Vec::from_iter(faults).into_iter().rev().take(MAX_TRIED).find(is_needed);
        needed
            .map(|(number, milder, effects)| describe(&steps[number], &milder, &effects))
            .unwrap_or_default()
    }
}

/// The same step without its effect on a disk. `None` if it has none.
fn milder(step: &Step) -> Option<Vec<Step>> {
    match step {
        Step::LosePower(server, _) => Some(vec![Step::Crash(*server)]),
        Step::Damage(..) | Step::Fail(..) | Step::Fill(_) => Some(Vec::new()),
        Step::Together(steps) if steps.iter().any(|step| milder(step).is_some()) => {
            let steps = steps.iter().flat_map(|step| milder(step).unwrap_or_else(|| vec![step.clone()]));
            Some(vec![Step::Together(steps.collect())])
        }
        _ => None,
    }
}

/// What a step has done to a disk. `later` are the events after its heading.
fn effects<'t>(step: &Step, later: &'t [Event]) -> Vec<&'t What> {
    let later = later.iter().map(|event| &event.what);
    if let Step::Fail(server, ..) | Step::Fill(server) = step {
        let is_own = |what: &What| what.about().servers.iter().any(|id| Server::from(*id) == *server);
        return later.filter(|what| what.is_disk_failure() && is_own(what)).take(1).collect();
    }
    let own = later.take_while(|what| what.step().is_none());
    own.filter(|what| matches!(what, What::File { operation: UNDONE | DAMAGED, .. })).collect()
}

fn describe(step: &Step, milder: &[Step], effects: &[&What]) -> Vec<String> {
    let instead = match milder {
        [] => "without it",
        [Step::Crash(_)] => "with a mere crash",
        _ => "without its effect on the disks",
    };
    let mut lines = vec![format!("the failure needs `{step}`, and does not occur {instead}:")];
    lines.extend(effects.iter().take(MAX_EFFECTS).map(|effect| format!("    {effect}")));
    if let more @ 1.. = effects.len().saturating_sub(MAX_EFFECTS) {
        lines.push(format!("    ({more} more)"));
    }
    lines
}

#[cfg(all(test, feature = "cli"))]
mod tests {
    use planted::black_box::{self, Bug};

    use super::*;
    use crate::{files::scenario::parse_script, minimize::ShrunkFailure, report};

    fn report_of(bug: Bug, steps: &str) -> Option<Vec<String>> {
        let text = format!(r#"Scenario(story: "A test.", script: [run_for("1s"), {steps}, run_for("1s")])"#);
        let service = [black_box::with(&[bug])];
        let scenario = parse_script("test.ron", &text).unwrap();
        let shrunk = ShrunkFailure::of_scenario(scenario, || Subject::new(&service))?;
        Some(report::steps(&shrunk.account, None).iter().map(ToString::to_string).collect())
    }

    #[test]
    fn a_report_begins_with_the_loss_that_the_failure_needs() {
        // The last power loss has effects too, but its server never starts again.
        let keeping = |changes| {
            let fates = "kept, ".repeat(changes);
            let steps = format!("lose_power(n2, [{fates}lost]), lose_power(n3, lost), restart(n2)");
            report_of(Bug::UnsyncedIdentity, &steps)
        };
        // The bug needs the file's new name without its contents.
        let report = (1..8).find_map(keeping).expect("one of them fails");
        assert!(report[0].starts_with("the failure needs `lose_power(n2, "), "{report:#?}");
        assert!(report[1].contains("n2 loses") && report[1].contains("identity"), "{report:#?}");
    }

    #[test]
    fn a_power_loss_is_not_blamed_if_a_crash_has_the_same_result() {
        let report = report_of(Bug::PanicsAtRestart(1), "lose_power(n2, lost), restart(n2)").unwrap();
        assert!(!report.iter().any(|line| line.starts_with("the failure needs")), "{report:#?}");
    }
}
