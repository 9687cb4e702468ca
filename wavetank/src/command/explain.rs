//! `wavetank explain`: finds the event that made a failure likely, and estimates how many seeds
//! must pass to confirm a fix.

use std::{ops::ControlFlow, time::Duration};

use clap::Args;
use wavetank_sim::{
    cluster::event::Event,
    failure::explain::{
        self, Explained, Jump, Point,
        mended::{self, Frequency},
    },
    limits::stopwatch::Stopwatch,
    random::{explore::Summary, run::Verdict},
};

use super::{
    duration::parse_duration,
    exit::{Exit, exit_codes},
    implementations,
    input::parse_count,
    interrupt::Interrupt,
    invocation,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render::{self, Object, count, number},
    style::{FAILED, HEADING},
    target::{GivenRun, Target},
};

/// Find the event that made a failure likely, and how many seeds to run after a fix
///
/// Replays the run up to a given event many times, making new random choices from there on. The
/// share of runs that fail the same way jumps at the event that made the failure likely. That event
/// is either the bug itself or a fault needed to trigger it. When given a seed, this command also
/// estimates how often random runs fail this way, and how many seeds must pass to confirm a fix.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank explain 17                      Find the event that made seed 17 likely to fail\n",
    "  wavetank explain run.ron                 Explain a saved run or a scenario\n",
    "  wavetank explain 17 --runs 10000         Use more runs if no single event stands out\n",
    "\n",
    "Press Ctrl-C to stop and print the result so far.\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    given: GivenRun,
    /// Number of runs to spend on finding the event
    #[arg(long, value_name = "N", default_value = "3000", value_parser = parse_count, allow_negative_numbers = true)]
    runs: u64,
    /// Maximum number of seeds to run when estimating how often the failure occurs
    #[arg(long, value_name = "N", default_value = "2000", value_parser = parse_count, allow_negative_numbers = true)]
    seeds: u64,
    /// Stop after this much time (e.g. 30s, 5m) and print the result so far
    #[arg(long, value_name = "TIME", value_parser = parse_duration)]
    until: Option<Duration>,
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
}

/// Explains a failing run, and prints the result.
///
/// # Errors
/// When there is nothing to run, or the file cannot be used.
pub(super) fn explain(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let target = arguments.given.find()?;
    let title = target.title();
    let interrupt = Interrupt::watch()?;
    let cutoff = interrupt.cutoff(arguments.until);
    let listed = match cutoff.apply(|| target.listed()).transpose()?.transpose() {
        Ok(listed) => listed,
        Err(verdict) => {
            render::no_failure("explain", &title, &verdict, &[], arguments.json, output);
            return Ok(Exit::Inconclusive);
        }
    };
    let mut cut_off = || Ok(render::cut_off("explain", &title, interrupt.reason(), arguments.json, output));
    let Some(target) = listed else { return cut_off() };
    let Some(explained) = cutoff.enter(|| find_jumps(arguments, &target)) else {
        let Some(whole) = target.record(&cutoff)? else { return cut_off() };
        let warnings = cutoff.enter(|| target.warnings(&whole.tally.warnings));
        let evidence = target.evidence_of(&whole, &whole.verdict);
        let verdict = evidence.confirm(whole.verdict);
        render::no_failure("explain", &title, &verdict, &warnings, arguments.json, output);
        return Ok(evidence.verdict(verdict.violation().is_some()).into());
    };
    if !arguments.json {
        // A saved run is a list of inputs, which have other numbers than events.
        let unit = if target.seed().is_some() { "event" } else { "input" };
        print(&explained, unit, cutoff.is_due(), output);
        output.flush();
    }
    // For a file, the seed and the model of faults are unknown, so other seeds say nothing about
    // this run.
    let frequency = target.seed().map(|_| cutoff.enter(|| count_failures(arguments, &target, &explained)));
    let frequency = frequency.filter(|frequency| 0 < frequency.explored);
    let verdict = Verdict::Fail(explained.violation.clone());
    if arguments.json {
        let jumps = explained.jumps().map(|Jump { before, after, events }| {
            Object::default().with("before", before).with("after", after).with("events", events)
        });
        let line = Object::default()
            .with_verdict(&verdict)
            .with("implementation", target.implementation())
            .with("runs", explained.runs)
            .with("points", &explained.points)
            .with("jumps", jumps.collect::<Vec<_>>())
            .with_any("frequency", frequency)
            .with_any("seeds_to_pass", frequency.map(Frequency::seeds_to_pass));
        output.json(&line);
    } else if let Some(frequency) = frequency {
        print_frequency(frequency, &target, output);
    }
    Ok(Exit::Violation)
}

fn find_jumps(arguments: &Arguments, target: &Target) -> Option<Explained> {
    let origin = target.origin()?;
    let stopwatch = Stopwatch::start();
    let mut progress = Progress::up_to(arguments.runs, "runs");
    let subject = || target.subject();
    explain::explain(&target.options, subject, origin, arguments.runs, |explained| {
        let found = count(explained.jumps().count() as u64, "jump");
        progress.update(explained.runs, &found, stopwatch.elapsed());
        ControlFlow::Continue(())
    })
}

/// How many other seeds violate the same check.
fn count_failures(arguments: &Arguments, target: &Target, explained: &Explained) -> Frequency {
    let stopwatch = Stopwatch::start();
    let mut progress = Progress::up_to(arguments.seeds, "seeds");
    let check = &explained.violation.check;
    let go_on = |summary: &Summary| {
        let found = count(summary.failed.len() as u64, "failure");
        progress.update(summary.runs(), &found, stopwatch.elapsed());
        ControlFlow::Continue(())
    };
    mended::frequency(
        |seed| target.tested.run(seed, wavetank_sim::cluster::Keep::default()),
        check,
        arguments.seeds,
        go_on,
    )
}

/// The most lines of the chart.
const MAX_LINES: usize = 25;

/// The width of the bar for 100 %.
const BAR_WIDTH: u64 = 50;

/// The most events that are shown for one jump.
const MAX_EVENTS: usize = 10;

/// Prints an explanation. `unit` is what the points of the explanation count.
fn print(explained: &Explained, unit: &str, is_interrupted: bool, output: &mut Output) {
    output.styled_lines(FAILED, &explained.violation);
    output.line("");
    output.styled(
        HEADING,
        format!("{unit:>8}  share of runs that fail the same way when randomized from this point"),
        "",
    );
    for point in charted(explained) {
        let percent = point.percent();
        let bar = "#".repeat((percent * BAR_WIDTH / 100) as usize);
        output.line(format!("{:>8}  {percent:>3} % {bar}", number(point.kept)).trim_end());
    }
    for Jump { before, after, events } in explained.jumps() {
        let (from, to) = (before.percent(), after.percent());
        output.line("");
        let (first, last) = (number(before.kept), number(after.kept));
        let heading =
            format!("from {unit} {first} to {last}, the failure rate rises from {from} % to {to} %:");
        output.styled(HEADING, heading, "");
        let mut events = last_visible(events);
        if events.is_empty() {
            events = last_visible(explained.events_until(before));
            let earlier = if events.is_empty() { "" } else { ". These come just before it:" };
            output.line(format_args!("this range has no notable events{earlier}"));
        }
        render::trace(output, &events);
    }
    output.line("");
    if is_interrupted {
        output.line("the search ended early: more time may narrow down the range of events");
    } else if explained.jumps().next().is_none() {
        output.line("the failure rate rises gradually: no single event made the failure likely");
    } else if explained.points.len() == 2 {
        output.line("only the start and end of the run were tried: increase --runs to find the event");
    }
    output.line(format_args!("{} tried", count(explained.runs, "run")));
}

/// Returns the last few events that are worth a line.
fn last_visible(events: &[Event]) -> Vec<Event> {
    let visible = events.iter().filter(|event| event.what.has_line() && !event.what.is_chatter());
    let mut last = visible.rev().take(MAX_EVENTS).cloned().collect::<Vec<_>>();
    last.reverse();
    last
}

/// The points that the chart shows. If there are too many, those are dropped that differ least from
/// the point before.
fn charted(explained: &Explained) -> Vec<Point> {
    let mut points = explained.points.clone();
    while MAX_LINES < points.len() {
        let differs = |place: &usize| points[*place].percent().abs_diff(points[*place - 1].percent());
        let dullest = (1..points.len() - 1).min_by_key(differs).expect("there are more than two");
        points.remove(dullest);
    }
    points
}

fn print_frequency(frequency: Frequency, target: &Target, output: &mut Output) {
    let Frequency { found, explored } = frequency;
    let seeds = frequency.seeds_to_pass();
    let found = if found == 0 { "none".to_owned() } else { number(found) };
    output.line(format_args!(
        "{found} of the first {} violate this check. To confirm a fix with 99 % confidence, run {} more:",
        count(explored, "seed"),
        number(seeds)
    ));
    let command = invocation::command();
    let implementation = implementations::flag(&target.implementation());
    output.line(format_args!("  {command} explore --seeds {seeds} --first-seed {explored} {implementation}"));
}
