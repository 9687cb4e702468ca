//! Prints the results of an exploration as a short report or a line of JSON.

use std::time::Duration;

use wavetank_sim::{
    checking::checks::CheckCounters,
    cluster::implementation::{Audit, Evidence},
    random::{
        explore::{Outcome, Richness, Summary},
        fault_injector::FaultCounters,
    },
};

use crate::{
    command::{
        exit::Exit,
        implementations, invocation,
        output::Output,
        render::{self, Object, count, number},
        style::{FAILED, HEADING, OPEN, PASSED},
    },
    known::{Conclusion, Objection},
    report,
    warning::{Warning, blind_spot::BlindSpots},
};

use wavetank_process::service_branches::OPERATION_SUCCEEDED;

use super::{
    Exploration, first_line,
    gaps::{Gaps, nothing_lost},
    groups::{self, Group},
    reach,
};

/// The most runs of one kind that are listed.
const MAX_TOLD: usize = 5;

/// Writes the summary as a line of JSON.
pub(super) fn print_json(
    found: &Exploration<'_>,
    groups: &[Group],
    warnings: &[Warning],
    blind_spots: &BlindSpots,
    known: &Conclusion,
    output: &mut Output,
) {
    let Exploration { implementation, summary, wall, .. } = found;
    groups.iter().for_each(|group| output.json(group));
    let gaps = gaps(found);
    let line = Object::default()
        .with("seeds", summary.runs())
        .with("interrupted", found.is_interrupted)
        .with("passed", summary.passed)
        .with("failed", summary.failed.len())
        .with("known", summary.known)
        .with_known(known)
        .with("inconclusive", summary.inconclusive.len())
        .with("events", summary.events)
        // Explorations of earlier versions have none.
        .with_any("hash", (summary.hash.0 != 0).then(|| summary.hash.to_string()))
        .with("virtual_seconds", render::seconds(virtual_time(summary)))
        .with("wall_seconds", render::seconds(*wall))
        .with("implementation", implementation)
        .with("median", summary.median())
        .with("faults", &summary.faults)
        .with("checks", &summary.checks)
        // How often the implementation broke each rule that it may break.
        .with("allowed", &summary.allowed)
        .with("warnings", warnings)
        .with("changes", summary.changes)
        .with("branches", &summary.branches)
        .with("reads_its_own_disks", reads_its_own_disks(found))
        .with_list("without", &implementations::known().without)
        .with("coverage_warnings", &gaps.warnings)
        .with_list("unsupported", &gaps.unsupported)
        .with_any("service_checks", gaps.evidence.as_ref().map(Evidence::paragraph))
        .with_any("service_warning", gaps.evidence.and_then(|evidence| evidence.own_warning));
    let line = reach::add_to(line, found);
    output.json(&match found.questions {
        Some(questions) => questions.add_to(line, found.exit()),
        None => line.with("blind_spots", blind_spots),
    });
}

fn gaps(found: &Exploration<'_>) -> Gaps {
    Gaps::of(found, found.program().as_deref())
}

fn reads_its_own_disks(found: &Exploration<'_>) -> bool {
    found.program().is_some_and(|program| matches!(program.audit(), Audit::ByItself))
}

fn virtual_time(summary: &Summary) -> Duration {
    Duration::from_nanos(u64::try_from(summary.virtual_nanoseconds).unwrap_or(u64::MAX))
}

/// Prints the summary. The most important part comes last, where it is seen first on a terminal.
pub(super) fn print(found: &Exploration<'_>, groups: &[Group], warnings: &[Warning], output: &mut Output) {
    if found.is_verbose {
        print_faults(found.summary, output);
        print_checks(found.summary, output);
        print_median(found.summary, output);
    }
    render::warnings(output, warnings);
    groups::print(found.implementation, groups, output);
    print_inconclusive(found, output);
    print_gaps(found, output);
    print_figures(found, output);
    if reads_its_own_disks(found) {
        // The durability checks relied on what the implementation itself read from its disks.
        let name = found.implementation;
        output.line(format_args!(
            "disks were checked with {name}'s own reader, so bugs in that reader are missed"
        ));
    }
    print_deviations(found, output);
    print_verdict(found, output);
}

fn print_gaps(found: &Exploration<'_>, output: &mut Output) {
    let Gaps { warnings, unsupported, evidence } = gaps(found);
    reach::print(found, evidence.is_some(), output);
    for warning in warnings {
        output.styled(OPEN, "warning", format_args!(": {warning}"));
    }
    if let Some(remark) = nothing_lost(found.summary) {
        output.line(remark);
    }
    if !unsupported.is_empty() {
        output.line(format_args!("not seen in any run, possibly unsupported: {}", unsupported.join(", ")));
    }
    if let Some(evidence) = evidence {
        output.report(&report::paragraph(&evidence.paragraph()));
        print_depth(found.summary, output);
    }
}

/// Says how much a typical run has done. A service may report neither its elections nor its snapshots.
fn print_depth(summary: &Summary, output: &mut Output) {
    let Some(Richness { writes, elections, snapshots, .. }) = summary.median() else { return };
    let Some(most) = summary.richness.iter().map(|run| run.writes).max().filter(|most| 0 < *most) else {
        return;
    };
    // The simulator cannot tell which of a service's own operations write.
    let has_own = summary.branches.get(OPERATION_SUCCEEDED).is_some_and(|successes| 0 < *successes);
    let noun = if has_own { "operation" } else { "write" };
    let mut parts = vec![count(writes, &format!("acknowledged {noun}"))];
    if 0 < elections {
        parts.push(count(elections, "election"));
    }
    if 0 < snapshots {
        parts.push(count(snapshots, "snapshot"));
    }
    output.line(format_args!(
        "depth of the median run: {}; deepest: {}",
        parts.join(", "),
        count(most, noun)
    ));
}

fn print_faults(summary: &Summary, output: &mut Output) {
    let heading = format!("{:<24}{:>15}{:>15}{:>15}", "fault", "armed", "fired", "effective");
    output.styled(HEADING, heading, "");
    for (name, FaultCounters { armed, fired, effective }) in &summary.faults {
        let [armed, fired, effective] = [armed, fired, effective].map(|times| number(*times));
        output.line(format_args!("{name:<24}{armed:>15}{fired:>15}{effective:>15}"));
    }
    output.line("armed: how often the fault was planned");
    output.line("fired: how often it was injected");
    output.line("effective: how often it took effect");
    output.line("");
}

fn print_checks(summary: &Summary, output: &mut Output) {
    output.styled(HEADING, format!("{:<24}{:>15}{:>15}", "check", "evaluations", "non-trivial"), "");
    for (name, CheckCounters { evaluations, non_trivial }) in &summary.checks {
        let [evaluations, non_trivial] = [evaluations, non_trivial].map(|times| number(*times));
        output.line(format_args!("{name:<24}{evaluations:>15}{non_trivial:>15}"));
    }
    output.line("evaluations: how often the check applied");
    output.line("non-trivial: how often it could have failed");
    output.line("");
}

fn print_median(summary: &Summary, output: &mut Output) {
    let Some(Richness { events, elections, acknowledged, lossy_crashes, .. }) = summary.median() else {
        return;
    };
    output.line(format_args!(
        "median run: {}, {}, {} acknowledged, {} with data loss",
        count(events, "event"),
        count(elections, "election"),
        count(acknowledged, "operation"),
        if lossy_crashes == 1 { "1 crash".to_owned() } else { format!("{} crashes", number(lossy_crashes)) },
    ));
    output.line("");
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
    let (command, implementation) = (invocation::command(), implementations::flag(found.implementation));
    for Outcome { seed, verdict, hash: _, events: _ } in outcomes.iter().take(MAX_TOLD) {
        let (style, _) = render::word(verdict);
        output.styled(style, format_args!("  seed {seed}"), format_args!("  {}", first_line(verdict)));
        output.line(format_args!("    {command} replay {seed} {implementation} --trace"));
    }
    if MAX_TOLD < outcomes.len() {
        output.line(format_args!("  and {} more", number((outcomes.len() - MAX_TOLD) as u64)));
    }
    output.line("");
}

fn print_figures(found: &Exploration<'_>, output: &mut Output) {
    let Exploration { summary, wall, .. } = found;
    output.line(format_args!(
        "{} in {}, {} per second; {} of virtual time",
        count(summary.events, "event"),
        render::duration(*wall),
        number(render::rate(summary.events, *wall)),
        render::duration(virtual_time(summary)),
    ));
    if let Some(advice) = wavetank_service::advice_on_cost() {
        output.line(advice);
    }
    if !found.is_verbose {
        let struck = summary.faults.values().filter(|counters| 0 < counters.effective).count() as u64;
        let decided = summary.checks.values().filter(|counters| 0 < counters.non_trivial).count() as u64;
        output.line(format_args!(
            "kinds of faults that took effect: {}; checks exercised: {} (see `explore --verbose` for counts)",
            number(struck),
            number(decided),
        ));
    }
}

/// Lists the rules that the implementation may break, and how often it broke each of them.
fn print_deviations(found: &Exploration<'_>, output: &mut Output) {
    for (rule, reason) in found.program().iter().flat_map(|program| program.declared().semantics.deviations) {
        let times = count(found.summary.allowed.get(&rule).copied().unwrap_or(0), "time");
        output.line(format_args!("rule {rule} was broken {times}, which is allowed: {reason}"));
    }
}

fn print_verdict(found: &Exploration<'_>, output: &mut Output) {
    let Exploration { implementation, summary, .. } = found;
    if found.has_run_nothing() {
        let why = format!(": no run of {implementation} finished in time. Try a longer --until");
        return output.styled(OPEN, "inconclusive", why);
    }
    let (failed, inconclusive) = (summary.failed.len() as u64, summary.inconclusive.len() as u64);
    let (style, word) = match found.exit() {
        Exit::Passed if summary.passed == 0 => (OPEN, "nothing verified"),
        Exit::Passed => (PASSED, "passed"),
        Exit::Violation => (FAILED, "FAILED"),
        _ if found.is_interrupted => (OPEN, "interrupted"),
        _ => (OPEN, "inconclusive"),
    };
    if let Some(objection) = found.gate.objection() {
        output.report(&report::paragraph(objection.text()));
    }
    let seeds = match found.wanted.filter(|_| found.is_interrupted) {
        Some(wanted) => format!("{} of {}", number(summary.runs()), count(wanted, "seed")),
        None => count(summary.runs(), "seed"),
    };
    let (passed, failed, inconclusive) = (number(summary.passed), number(failed), number(inconclusive));
    let mut outcomes = format!("{passed} passed, {failed} failed, {inconclusive} inconclusive");
    outcomes.extend((0 < summary.known).then(|| format!(", {} known", number(summary.known))));
    if let Some(Objection::TooFrequent(_)) = found.gate.objection() {
        outcomes += ", which is too many";
    }
    output.styled(style, word, format_args!(": {seeds} of {implementation}: {outcomes}"));
}
