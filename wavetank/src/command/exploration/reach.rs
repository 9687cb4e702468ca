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
        findings::{FindingsText, Section},
        render::{Object, count, number},
    },
    report,
};

/// The length of a list.
const ROWS: usize = 30;

#[derive(Serialize)]
struct LoggedProblem<'s> {
    line: &'s str,
    runs: u64,
    #[serde(flatten, serialize_with = "crate::exact_seed::seed")]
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

/// Adds the findings that only a service has.
pub(super) fn describe(found: &Exploration<'_>, findings: &mut FindingsText) {
    findings.tested.extend(code(found).iter().map(|report| report.section(found.summary.runs(), ROWS)));
    if found.is_of_binary() {
        let text = "features that the client does not use (code coverage: unknown for a binary)";
        findings.overview.untested.push(text.to_owned().into());
    } else if found.code.is_empty() {
        findings
            .overview
            .untested
            .push(format!("code that never ran (to see it, {})", how_to_count()).into());
    }
    if let Some(Places { reached, crashed }) = places(found) {
        let heading =
            format!("crashed at {} of {} where files are changed", number(crashed), count(reached, "place"));
        findings.tested.push(Section::of_lines(heading, Vec::new()));
    }
    if let Some(logged) =
        problems("warnings and errors in the logs of passing runs", &found.summary.logged_problems)
    {
        // This may be the only sign of a broken server in a working cluster.
        let brief = report::in_one_line(&format!("rarest logged problem: {}", logged.lines[0]));
        findings.tested.push(Section { brief: Some(brief), ..logged });
    }
    findings.tested.extend(problems("errors of clients in passing runs", &found.summary.client_errors));
}

fn problems(title: &str, problems: &BTreeMap<String, Warned>) -> Option<Section> {
    let heading = format!("{title}: {}, rarest first", count(problems.len() as u64, "kind"));
    let line = |LoggedProblem { line, runs, seed }| {
        report::shortened(&format!("seed {seed} ({}): {line}", count(runs, "run")))
    };
    let lines = Vec::from_iter(rarest_first(problems).into_iter().take(ROWS).map(line));
    (!lines.is_empty()).then(|| Section::of_lines(heading, lines))
}
