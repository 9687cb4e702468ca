//! `wavetank costs`: prints the [profile](crate::costs) of an implementation.

use std::{
    collections::BTreeSet,
    path::{Path, PathBuf},
};

use clap::{Args, builder::PossibleValuesParser};
use linearizability::printable::revealed;
use serde::Serialize;
use wavetank_sim::cluster::event::Event;

use super::{
    exit::{Exit, exit_codes},
    files::{self, OutputKind},
    findings::escaped,
    implementations::{self, Unstarted},
    input::Named,
    invocation,
    mistake::Mistake,
    output::Output,
    shell::quoted,
    target,
    trace::TracePrinter,
};
use crate::{
    costs::{Costs, ShowTrace, workloads},
    files::{
        io::MAX_RUN_BYTES,
        output::SUMMARY_MARK,
        scenario::{self, Scenario},
    },
};

/// Measure the time, messages and disk operations that a Raft needs
///
/// This command runs a few fixed workloads with all checks, and prints their figures beside the minimum that
/// Raft needs. All times are virtual, so the figures are the same on every machine. A figure far above its
/// minimum is a warning.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank costs ./my-raft                            Print the figures of all workloads\n",
    "  wavetank costs ./my-raft --only burst --trace       Print every event of one workload\n",
    "  wavetank costs ./my-raft --enforce copies-bounded   Fail if it sends entries too often\n",
    "  wavetank costs ./my-raft --scenario load.ron        Measure your own scenario\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    implementation: Named,
    /// Run only these workloads
    #[arg(long, value_name = "WORKLOAD", value_delimiter = ',', value_parser = PossibleValuesParser::new(workloads::names()))]
    only: Vec<String>,
    /// Measure this scenario instead of the fixed workloads. Can be given several times
    #[arg(long, value_name = "FILE", conflicts_with = "only")]
    scenario: Vec<PathBuf>,
    /// Print the trace of each workload's first run, or of the run that does not pass
    #[arg(long)]
    trace: bool,
    /// Write the table in Markdown, for a CI job's summary
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Summary))]
    markdown: Option<PathBuf>,
    /// Print JSON lines: the traces (with --trace), then the figures
    #[arg(long)]
    json: bool,
}

#[derive(Serialize)]
struct JsonLine<'a> {
    verdict: &'static str,
    implementation: &'a str,
    #[serde(flatten)]
    costs: &'a Costs,
}

/// Measures an implementation.
///
/// # Errors
/// When the implementation cannot be run or is a service, or a scenario is invalid.
pub(super) fn costs(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { implementation, only, scenario: paths, trace, markdown, json } = arguments;
    let load = |path: &PathBuf| {
        let text = files::read_text(path, MAX_RUN_BYTES)?;
        scenario::parse_script(&path.display().to_string(), &text).map_err(Mistake::Scenario)
    };
    let own = paths.iter().map(load).collect::<Result<Vec<_>, _>>()?;
    let name = implementation.given().map_or_else(|| named_in(&own), |name| Ok(name.to_owned()))?;
    let workloads = if own.is_empty() { workloads::named(only) } else { own };
    let tested = &implementations::tested(&name)?;
    if let Some(obstacle) = Costs::obstacle(tested) {
        return Err(Mistake::with_advice(obstacle, "measure the library that it uses instead"));
    }

    let printer = TracePrinter::new(*trace, *json);
    let mut print = |events: &[Event]| printer.finish(events, output);
    let costs = &Costs::measure(tested, &workloads, trace.then_some::<ShowTrace<'_>>(&mut print));
    if let Some(mistake) = costs.mistake().filter(|_| !paths.is_empty()) {
        return Err(Mistake::Scenario(mistake.clone()));
    }
    if *json {
        output.json(&JsonLine { verdict: costs.verdict().name(), implementation: tested.name(), costs });
    } else {
        let to_trace = |workload: &str| {
            let files =
                paths.iter().map(|path| format!("--scenario {}", quoted(&path.display().to_string())));
            let selection =
                files.reduce(|all, next| format!("{all} {next}")).unwrap_or(format!("--only {workload}"));
            format!(
                "{} costs {} {selection} --trace",
                invocation::command(),
                implementations::flag(tested.name())
            )
        };
        output.lines(format_args!("{costs}\n"));
        output.report(
            &[costs.warning_lines(), costs.objection_lines(&to_trace), vec![costs.verdict_line()]].concat(),
        );
    }
    let write = |path: &PathBuf| files::write(OutputKind::Summary, path, &in_markdown(tested.name(), costs));
    Ok(output.written(costs.verdict().into(), markdown.as_ref().map(write)))
}

/// The implementation that these scenarios name, or else the default one.
fn named_in(scenarios: &[Scenario]) -> Result<String, Mistake> {
    let known = implementations::known();
    let mut names = BTreeSet::new();
    for scenario in scenarios {
        let name = target::named_by(scenario, &known).map_or_else(implementations::usual, str::to_owned);
        let path = scenario.path();
        known.admit(Path::new(path), &name).map_err(|Unstarted { problem, advice }| {
            Mistake::with_advice(format!("{path}: {}", revealed(&problem)), advice)
        })?;
        names.insert(name);
    }
    if 1 < names.len() {
        let names = Vec::from_iter(names).join(", ");
        return Err(Mistake::with_advice(
            format!("the scenarios are for different implementations: {names}"),
            "measure them separately, or select one with --implementation",
        ));
    }
    Ok(names.pop_first().unwrap_or_else(implementations::usual))
}

fn in_markdown(implementation: &str, costs: &Costs) -> String {
    let row = |cells: [String; 5]| format!("| {} |\n", cells.map(|cell| escaped(&cell)).join(" | "));
    let heading = row(Costs::COLUMNS.map(str::to_owned));
    let rows = String::from_iter(costs.rows().into_iter().map(row));
    let verdict = costs.verdict_line();
    format!(
        "{SUMMARY_MARK}\n\n## Costs of {}\n\n**{}**{}\n\n{heading}|---|---|--:|--:|---|\n{rows}",
        escaped(implementation),
        verdict.marked,
        escaped(&verdict.rest)
    )
}
