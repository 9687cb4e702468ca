//! Describes what the runs of an exploration have tested: checks, faults and operations.

use std::collections::BTreeMap;

use wavetank_process::{Service, service::Function, service_branches as seen};
use wavetank_sim::{
    checking::invariants,
    cluster::implementation::Implementation,
    random::{
        explore::{Richness, Summary},
        swarm::FaultModel,
    },
};

use super::untested::nothing_lost;
use crate::command::{
    findings::{Counted, Section},
    render::{count, number},
};
use crate::{
    evidence::{Evidence, Topic},
    search::overview,
};

pub(super) fn properties(evidence: &Evidence, summary: &Summary) -> Section {
    let held = Vec::from_iter(evidence.seen(Topic::Property).map(|(claim, _)| claim.to_owned()));
    let scope = if summary.passed < summary.runs() { " (a failing run may have broken them)" } else { "" };
    Section::of_lines(format!("{} properties held in the passing runs{scope}", held.len()), held)
}

pub(super) fn checks(summary: &Summary) -> Section {
    let rows = Vec::from_iter(summary.checks.iter().map(|(name, counters)| Counted {
        name: name.clone(),
        counts: vec![counters.evaluations, counters.non_trivial],
        meaning: invariants::of(name),
        seed: first_seed(summary, name),
    }));
    let legend = "evaluations: how often the check applied; exercised: how often it could have failed";
    Section {
        heading: format!("checks exercised: {}", overview::exercised_checks(summary)),
        brief: None,
        columns: &["check", "evaluations", "exercised"],
        rows,
        lines: vec![legend.to_owned()],
    }
}

pub(super) fn faults(summary: &Summary) -> Section {
    // The others are listed as not tested.
    let planned = summary.faults.iter().filter(|(_, it)| 0 < it.armed + it.fired + it.effective);
    let rows = Vec::from_iter(planned.map(|(name, counters)| Counted {
        name: name.clone(),
        counts: vec![counters.armed, counters.fired, counters.effective],
        meaning: FaultModel::describe(name),
        seed: first_seed(summary, name),
    }));
    let legend = "effective: how often it took effect, such as a partition that stopped a message. \
                  A rate is planned once per run, and can strike many times";
    let lines = [legend].into_iter().chain(nothing_lost(summary)).map(str::to_owned).collect();
    let columns = &["fault", "planned", "injected", "effective"];
    table("planned faults that took effect", columns, rows, lines)
}

fn table(title: &str, columns: &'static [&'static str], rows: Vec<Counted>, lines: Vec<String>) -> Section {
    let active = rows.iter().filter(|row| row.counts.last() != Some(&0)).count();
    Section { heading: format!("{title}: {active} of {}", rows.len()), brief: None, columns, rows, lines }
}

pub(super) fn operations(summary: &Summary, program: Option<&dyn Implementation>) -> Section {
    let Some(service) = program.and_then(|program| program.declaration().service) else {
        let answered = summary.figures().total().acknowledged;
        let heading = format!(
            "operations: {} acknowledged, and {}",
            number(answered),
            count(summary.changes, "membership change")
        );
        return Section::of_lines(heading, Vec::from_iter(median(summary)));
    };
    let rows = service_operations(summary, service);
    table(
        "kinds of operations that succeeded",
        &["operation", "succeeded"],
        rows,
        Vec::from_iter(depth(summary)),
    )
}

fn service_operations(summary: &Summary, service: &Service) -> Vec<Counted> {
    let built_in = [
        (Function::Get, "get, with a value", seen::VALUE_READ),
        // A service has both of these, or neither.
        (Function::Get, "put", seen::PUT_SUCCEEDED),
        (Function::Delete, "delete", seen::DELETE_SUCCEEDED),
        (Function::Append, "append", seen::APPEND_SUCCEEDED),
    ];
    let row = |name: &str, successes: u64, key: &str| Counted {
        name: name.to_owned(),
        counts: vec![successes],
        meaning: None,
        seed: first_seed(summary, key),
    };
    let declared = built_in.into_iter().filter(|(function, ..)| service.has(*function));
    let own = service.own_operations.iter().map(|operation| {
        let counter = operation.successes();
        let successes = summary.branches.counters.get(&counter).copied().unwrap_or(0);
        row(operation.name, successes, &counter.to_string())
    });
    declared.map(|(_, name, point)| row(name, summary.branches.count(point), point)).chain(own).collect()
}

/// The rare situations that the runs of a Raft have reached, and those that it has declared in vain.
pub(super) fn coverage_points(summary: &Summary, program: Option<&dyn Implementation>) -> Section {
    let mut points = summary.branches.by_name();
    for declared in program.iter().flat_map(|program| program.declaration().moments) {
        points.entry((*declared).to_owned()).or_default();
    }
    table("coverage points reached", &["coverage point", "times"], occurrences(summary, &points), Vec::new())
}

/// The states in which each kind of input has reached a Raft.
pub(super) fn inputs(summary: &Summary) -> Section {
    let rows = occurrences(summary, &summary.inputs);
    let legend = "old: from a term before the receiver's; new leader: it has committed no entry of its term";
    let heading = format!("combinations of an input and a state: {}", rows.len());
    Section { heading, brief: None, columns: &["input", "times"], rows, lines: vec![legend.to_owned()] }
}

fn occurrences(summary: &Summary, counts: &BTreeMap<String, u64>) -> Vec<Counted> {
    let row = |(name, times): (&String, &u64)| Counted {
        name: name.clone(),
        counts: vec![*times],
        meaning: None,
        seed: first_seed(summary, name),
    };
    counts.iter().map(row).collect()
}

fn first_seed(summary: &Summary, name: &str) -> Option<String> {
    summary.first_seeds.get(name).map(u64::to_string)
}

fn median(summary: &Summary) -> Option<String> {
    let Richness { events, elections, acknowledged, lossy_crashes, .. } = summary.median()?;
    Some(format!(
        "median run: {}, {}, {} acknowledged, {} with data loss",
        count(events, "event"),
        count(elections, "election"),
        count(acknowledged, "operation"),
        if lossy_crashes == 1 { "1 crash".to_owned() } else { format!("{} crashes", number(lossy_crashes)) },
    ))
}

/// Says how much a typical run has done. A service may report neither its elections nor its snapshots.
fn depth(summary: &Summary) -> Option<String> {
    let Richness { writes, elections, snapshots, .. } = summary.median()?;
    let most = summary.figures().most().map(|run| run.writes).filter(|most| 0 < *most)?;
    // The simulator cannot tell which of a service's own operations write.
    let has_own = 0 < summary.branches.count(seen::OPERATION_SUCCEEDED);
    let noun = if has_own { "operation" } else { "write" };
    let mut parts = vec![count(writes, &format!("acknowledged {noun}"))];
    if 0 < elections {
        parts.push(count(elections, "election"));
    }
    if 0 < snapshots {
        parts.push(count(snapshots, "snapshot"));
    }
    Some(format!("depth of the median run: {}; deepest: {}", parts.join(", "), count(most, noun)))
}
