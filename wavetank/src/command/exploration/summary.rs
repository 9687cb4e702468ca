//! Turns the results of an exploration into findings, and prints them or a line of JSON.

use std::collections::BTreeMap;

use wavetank_sim::{cluster::implementation::Audit, random::explore::Outcome};

use super::{
    Exploration,
    failures::{self, Reported},
    first_line, reach, tested,
    untested::{Untested, cluster_sizes},
};
use crate::{
    command::{
        findings::FindingsText,
        implementations,
        output::Output,
        render::{self, Object, count, number},
        style::{HEADING, OPEN},
    },
    evidence::{Topic, black_box, messages},
    report,
    search::overview::{self, Item, Overview},
    warning::Warning,
};

/// The most runs of one kind that are listed.
const MAX_TOLD: usize = 5;

/// Writes the summary as a line of JSON.
pub(super) fn print_json(
    found: &Exploration<'_>,
    overview: &Overview,
    failures: &[Reported<'_>],
    output: &mut Output,
) {
    let Exploration { implementation, summary, .. } = found;
    failures.iter().for_each(|failure| output.json(&failure.to_json()));
    let evidence = &found.found.evidence;
    let untested = Untested::of(found, overview);
    let of_build = evidence.missing().find(|it| it.topic == Topic::Build && it.name == *implementation);
    let first_seeds_text = summary.first_seeds.iter().map(|(name, seed)| (name, seed.to_string()));
    let line = Object::default()
        .with("seeds", summary.runs())
        .with_any("requested_seeds", found.runs.wanted)
        .with_any("taken_over", found.runs.taken_over.as_ref())
        .with("interrupted", found.runs.is_interrupted)
        .with("passed", summary.passed)
        .with("failed", summary.failed.len())
        .with("known", summary.known)
        .with_known(&found.found.known)
        .with_objection(found.found)
        .with("inconclusive", summary.inconclusive.len())
        .with("events", summary.events)
        // Explorations of earlier versions have none.
        .with_any("hash", (summary.hash.0 != 0).then(|| summary.hash.to_string()))
        .with("virtual_seconds", render::seconds(overview::virtual_time(summary)))
        .with("wall_seconds", render::seconds(found.runs.wall))
        .with("implementation", implementation)
        .with("median", summary.median())
        .with("faults", &summary.faults)
        .with("checks", &summary.checks)
        // How often the implementation broke each rule that it may break.
        .with("allowed", &summary.allowed)
        .with("warnings", &found.found.warnings)
        .with("blind_spots", messages::unrecognised(evidence))
        .with("origin", &found.stamp)
        .with("changes", summary.changes)
        .with("installed_snapshots", summary.installed_snapshots)
        .with("branches", summary.branches.by_name())
        .with("inputs", &summary.inputs)
        .with("first_seeds", &summary.first_seeds)
        .with("first_seeds_text", BTreeMap::from_iter(first_seeds_text))
        .with("reads_its_own_disks", reads_its_own_disks(found))
        .with_list("without", &implementations::turned_off())
        .with("coverage_warnings", untested.all_warnings())
        .with("not_tested", untested.parts())
        .with_list("unsupported", &untested.unsupported())
        .with_any("service_checks", black_box::paragraph(evidence, summary))
        .with_any("service_warning", of_build.map(|missing| &missing.lack.text));
    let line = reach::add_to(line, found);
    output
        .json(&found.questions.into_iter().fold(line, |line, questions| questions.add_to(line, found.found)));
}

fn reads_its_own_disks(found: &Exploration<'_>) -> bool {
    found.program().is_some_and(|program| matches!(program.audit(), Audit::ByItself))
}

pub(in crate::command) fn findings(found: &Exploration<'_>, failures: &[Reported<'_>]) -> FindingsText {
    let Exploration { implementation, summary, .. } = *found;
    let evidence = &found.found.evidence;
    let program = found.program();
    let mut findings = FindingsText {
        title: format!("Exploration of {implementation}"),
        overview: found.overview(),
        notices: Vec::from_iter(inconclusive(found)),
        tested: vec![tested::checks(summary), tested::faults(summary), tested::operations(summary, program)],
        ..FindingsText::default()
    };
    if black_box::has_properties(evidence) {
        findings.tested.insert(0, tested::properties(evidence, summary));
        reach::describe(found, &mut findings);
    } else {
        findings.tested.extend([tested::coverage_points(summary, program), tested::inputs(summary)]);
    }
    if found.has_report_files {
        findings.scope.extend(found.tested.and_then(|tested| cluster_sizes(summary, tested)));
        findings.scope.extend(
            summary.median().map(|run| {
                format!("the median run had {}", count(run.acknowledged, "acknowledged operation"))
            }),
        );
        failures.iter().for_each(|failure| findings.add_failure(failure.failure()));
    }
    findings
}

fn inconclusive(found: &Exploration<'_>) -> Option<Item> {
    let outcomes = &found.summary.inconclusive;
    let reason = report::shortened(&first_line(&outcomes.first()?.verdict));
    let replay =
        |outcome: &Outcome| implementations::to_replay(outcome.seed, &outcome.after, found.implementation);
    Some(Item {
        text: format!("{} without a verdict. The first is {reason}", count(outcomes.len() as u64, "seed")),
        details: outcomes.iter().take(MAX_TOLD).map(replay).collect(),
        ..Item::default()
    })
}

/// Prints the summary. The most important part comes last, where it is seen first on a terminal.
pub(super) fn print(
    found: &Exploration<'_>,
    findings: &FindingsText,
    failures: &[Reported<'_>],
    output: &mut Output,
) {
    let warnings = &found.found.warnings;
    if found.is_verbose {
        findings.print_details(output);
        render::warnings(output, warnings);
    } else {
        render::warnings(output, &Vec::from_iter(warnings.iter().map(Warning::briefly)));
    }
    failures::print(found.implementation, failures, output);
    print_inconclusive(found, output);
    // A failure needs the screen.
    if failures.is_empty() {
        findings.overview.simulated.iter().for_each(|line| output.line(line));
    }
    if failures.is_empty() && !found.is_verbose {
        findings.print_briefly(output);
    } else if !found.is_verbose {
        output.line("`--verbose` lists what was and was not tested");
    }
    output.report(&findings.overview.last_lines());
}

/// Lists the first inconclusive runs, each with the command that shows it.
fn print_inconclusive(found: &Exploration<'_>, output: &mut Output) {
    let outcomes = &found.summary.inconclusive;
    if outcomes.is_empty() {
        return;
    }
    // Failures matter more.
    if let Some(first) = outcomes.first().filter(|_| !found.summary.failed.is_empty()) {
        let reason = report::shortened(&format!(": seed {}  {}", first.seed, first_line(&first.verdict)));
        output.styled(OPEN, "inconclusive", reason);
        return;
    }
    output.styled(HEADING, "inconclusive", "");
    for Outcome { seed, verdict, after, .. } in outcomes.iter().take(MAX_TOLD) {
        let (style, _) = render::word(verdict);
        output.styled(style, format_args!("  seed {seed}"), format_args!("  {}", first_line(verdict)));
        output.line(format_args!("    {}", implementations::to_replay(*seed, after, found.implementation)));
    }
    if MAX_TOLD < outcomes.len() {
        output.line(format_args!("  and {} more", number((outcomes.len() - MAX_TOLD) as u64)));
    }
    output.line("");
}
