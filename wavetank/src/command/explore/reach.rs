//! Reports how much of a service the runs have reached, and what it has complained about in those that passed.

use std::collections::BTreeMap;

use serde::Serialize;
use wavetank_sim::random::explore::Warned;

use super::{
    Exploration,
    code::{CodeReport, how_to_count},
};
use crate::{
    command::{
        binaries,
        output::Output,
        render::{Object, count, number},
    },
    report,
};

/// The length of a list, and its length with `--verbose`.
const ROWS: usize = 5;
const VERBOSE_ROWS: usize = 30;

#[derive(Serialize)]
struct LoggedProblem<'s> {
    line: &'s str,
    runs: u64,
    seed: u64,
}

#[derive(Serialize)]
struct Places {
    reached: u64,
    crashed: u64,
}

/// The rarest come first, and errors come before warnings.
fn rarest_first(problems: &BTreeMap<String, Warned>) -> Vec<LoggedProblem<'_>> {
    let mut all = Vec::from_iter(
        problems
            .iter()
            .filter_map(|(line, it)| Some(LoggedProblem { line, runs: it.runs, seed: *it.seeds.first()? })),
    );
    all.sort_by_key(|problem| problem.runs);
    all
}

fn places(found: &Exploration<'_>) -> Option<Places> {
    let all = &found.summary.crash_places;
    let crashed = all.values().filter(|has_crashed| **has_crashed).count() as u64;
    (!all.is_empty()).then_some(Places { reached: all.len() as u64, crashed })
}

fn code<'s>(found: &Exploration<'s>) -> Vec<CodeReport<'s>> {
    found.code.profiles().map(|profile| CodeReport::of(profile, found.middle_seed)).collect()
}

pub(super) fn add_to(line: Object, found: &Exploration<'_>) -> Object {
    line.with_list("code_coverage", &code(found))
        .with_any("crash_places", places(found))
        .with_list("logged_problems", &rarest_first(&found.summary.logged_problems))
        .with_list("client_errors", &rarest_first(&found.summary.client_errors))
}

pub(super) fn print(found: &Exploration<'_>, is_service: bool, output: &mut Output) {
    let rows = if found.is_verbose { VERBOSE_ROWS } else { ROWS };
    for (title, problems) in [
        ("warnings and errors in the logs of passing runs", &found.summary.logged_problems),
        ("errors of clients in passing runs", &found.summary.client_errors),
    ] {
        if !problems.is_empty() {
            output.line(format_args!("{title}, the rarest of {}:", count(problems.len() as u64, "kind")));
        }
        for LoggedProblem { line, runs, seed } in rarest_first(problems).iter().take(rows) {
            output.line(report::shortened(&format!("  seed {seed} ({}): {line}", count(*runs, "run"))));
        }
    }
    code(found).iter().for_each(|report| report.print(found.summary.runs(), rows, output));
    if binaries::is_binary(found.implementation) {
        output.line(
            "code coverage: unknown for a binary. Features that its client does not use are not tested",
        );
    } else if is_service && found.code.is_empty() {
        output.line(format_args!("code coverage: unknown. To see what never ran, {}", how_to_count()));
    }
    if let Some(Places { reached, crashed }) = places(found) {
        output.line(format_args!(
            "crashed at {} of {} where files are changed",
            number(crashed),
            count(reached, "place")
        ));
    }
}
