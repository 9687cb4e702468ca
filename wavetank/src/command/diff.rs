//! `wavetank diff`: shows where two runs diverge, or how two [builds] differ.

mod builds;
mod committed;
mod ending;
mod settings;

use std::{
    collections::{BTreeMap, BTreeSet},
    path::{Path, PathBuf},
};

use crate::{
    evidence::{Evidence, JobVerdict, Lack, Reason, Topic},
    files::{
        io::MAX_RUN_BYTES,
        page::{self, Side},
    },
    warning::Warning,
};
use clap::{ArgGroup, Args};
use committed::Committed;
use ending::Ending;
use serde::Serialize;
use serde_json::Value;
use wavetank_process::MessageKind;
use wavetank_sim::{
    checking::invariants::Warnings,
    cluster::{
        Keep,
        backdrop::Annotation,
        event::{Event, OWN_CLOCK},
    },
};

use super::{
    exit::Exit,
    files::{self, OutputKind},
    format::Format,
    input::{self, implementation_parser},
    mistake::Mistake,
    output::Output,
    render::{self, Object},
    ron_file::RonFile,
    style::{FAILED, HEADING, OPEN, PASSED},
    target::Target,
};

/// Show how two builds or two runs differ
///
/// Without RUN, this command gives the old build (--implementation) and the new build (--with) the same
/// inputs, in the exam and in random runs. It groups what they do differently by role and input, and ends with the
/// figures of `wavetank costs` that have changed by more than a quarter.
///
/// With RUN, it shows the first difference. Scenarios are compared step by step. After each step, this command compares the server states,
/// the committed entries and the responses to clients. This lets you compare a buggy implementation
/// against a correct one even if they send different messages. Other runs are compared event by
/// event. Runs with different verdicts are always reported as different.
#[derive(Debug, Args)]
#[command(group(ArgGroup::new("other").args(["second", "with"]).multiple(true)))]
#[command(after_help = "\
Examples:
  wavetank diff --implementation ./old --with ./new
                                             Show what a change does to the behaviour of your Raft
  wavetank diff bug.ron --with raft-core     Show where raft-core handles the same steps differently
  wavetank replay 17 --trace --json > before
  wavetank diff before 17                    Show the effect of a code change
  wavetank diff before 17 --html both.html   Write an HTML trace with both runs side by side

Exit codes:
  0  no difference
  1  the builds or the runs differ
  2  invalid input or usage
  3  inconclusive: a build is not deterministic, or the comparison ended early")]
pub(super) struct Arguments {
    /// First run: a seed, a scenario, a saved run, or the output of --trace --json
    #[arg(value_name = "RUN", requires = "other")]
    first: Option<String>,
    /// Second run [default: the first run, using the implementation given by --with]
    #[arg(value_name = "OTHER")]
    second: Option<String>,
    /// Implementation to run, or the old build [default: the one named in the file, or raft-core]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    implementation: Option<String>,
    /// Implementation to use for the second run, or the new build [default: same as --implementation]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    with: Option<String>,
    /// Print the result as one line of JSON
    #[arg(long)]
    json: bool,
    /// Write an HTML trace that shows both runs side by side, starting at the first difference
    #[arg(long, value_name = "FILE", value_parser = files::written_file(OutputKind::Page))]
    html: Option<PathBuf>,
    #[command(flatten)]
    builds: builds::Options,
}

/// Compares two runs, or two builds.
///
/// # Errors
/// When a run cannot be loaded or repeated.
pub(super) fn diff(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { first: Some(first), second, implementation, with, json, html, .. } = arguments else {
        return builds::diff(arguments, output);
    };
    let is_one = second.is_none();
    let (second, with) = (second.as_ref().unwrap_or(first), with.as_deref().or(implementation.as_deref()));
    files::assert_kept(&[first, second], &[html])?;
    let (runs, settings) = match is_one {
        true => TracedRun::on_two(first, [implementation.as_deref(), with])?,
        false => {
            ([TracedRun::find(first, implementation.as_deref())?, TracedRun::find(second, with)?], Vec::new())
        }
    };
    if is_one && runs[0].implementation == runs[1].implementation {
        return Err(Mistake::with_advice(
            format!("nothing to compare: both runs use {}", runs[0].implementation),
            "pass the failing implementation with --implementation and the other one with --with",
        ));
    }
    let (parts, is_scripted) = comparable(runs.each_ref());
    let difference = Difference::between(&parts, runs.each_ref().map(|run| run.ending.as_ref()), is_scripted);
    // A run that the host has ended differs from any other.
    let difference = difference.filter(|_| !runs.iter().any(|run| run.ends_with(Ending::is_ended_by_host)));
    let evidence = evidence(&runs, &parts);
    let verdict = evidence.verdict(difference.is_some());
    let objection = evidence.objection(difference.is_some());
    let warnings = runs.iter().flat_map(TracedRun::warnings).collect::<Vec<_>>();
    // If both are the same run on two implementations, these are their names.
    let names = runs.each_ref().map(|run| {
        if first == second && !run.implementation.is_empty() { &*run.implementation } else { &*run.text }
    });
    let draw = |path: &PathBuf, difference: &Difference<'_>| {
        let sides = [0, 1].map(|side| difference.side(side, names[side], &runs[side]));
        let title = format!("{} and {} differ", names[0], names[1]);
        files::write_page("HTML trace", path, &page::side_by_side(&title, &sides))
    };
    let drawn = html.as_ref().zip(difference.as_ref()).map(|(path, difference)| draw(path, difference));
    if *json {
        let line = Object::default().with("same", verdict == JobVerdict::Passed).with("runs", names);
        let line = line.with_any("reason", objection);
        let line = line.with_list("settings", &settings).with_list("warnings", &warnings);
        output.json(&match &difference {
            None => line,
            Some(difference @ Difference { before, then, events, .. }) => {
                let said = difference.all_said().collect::<Vec<_>>();
                line.with("before", before).with("then", then).with("events", events).with("said", said)
            }
        });
    } else {
        render::warnings(output, &warnings);
        for setting in &settings {
            output.line(format_args!(
                "both runs use `{setting}`, because one implementation ignores this setting"
            ));
        }
        match objection {
            Some(objection) => output.styled_lines(OPEN, format_args!("inconclusive: {objection}")),
            None => print(names, is_scripted, difference.as_ref(), output),
        }
    }
    Ok(output.written(verdict.into(), drawn))
}

/// What a comparison of two runs has compared.
fn evidence(runs: &[TracedRun; 2], parts: &[Vec<Part<'_>>; 2]) -> Evidence {
    let mut evidence = Evidence::default();
    evidence.claim(Topic::Run);
    for (run, parts) in runs.iter().zip(parts) {
        let has_leader = run.lines.iter().any(|line| line["kind"] == "state" && line["role"] == "leader");
        let why = match &run.ending {
            Some(ending) if ending.is_ended_by_host() => {
                "a problem of this computer has ended it. Run it again"
            }
            Some(ending) if ending.is_crash() && !has_leader && !run.has_served => {
                "it crashes before any election or successful operation, so there is nothing to compare. Fix the crash first"
            }
            _ => {
                evidence.saw(Topic::Run, &run.text, parts.len() as u64);
                continue;
            }
        };
        evidence.lacks(Topic::Run, &run.text, Reason::Other, Lack::doubt(format!("{}: {why}", run.text)));
    }
    evidence
}

/// Two runs in parts that can be compared, and whether these parts are steps.
fn comparable(runs: [&TracedRun; 2]) -> ([Vec<Part<'_>>; 2], bool) {
    let is_scripted = runs.iter().all(|run| run.lines.iter().any(is_step));
    let show_logs = runs.iter().all(|run| run.shows_logs());
    // Correct Rafts differ in when a server learns of a commit, and in whether it forgets that in a
    // crash. Then only what the cluster has committed is compared.
    let [one, other] = runs.map(|run| &run.implementation);
    let are_two = !one.is_empty() && !other.is_empty() && one != other;
    let mut parts = runs.map(|run| run.parts(is_scripted, !(are_two && show_logs)));
    if !show_logs {
        // If one implementation does not show its log, what is committed cannot be compared.
        parts.iter_mut().flatten().for_each(|part| drop(part.known.remove(COMMITTED)));
    }
    (parts, is_scripted)
}

/// In how many parts two runs agree, from their beginning on.
fn agreement([first, second]: &[Vec<Part<'_>>; 2]) -> usize {
    first.iter().zip(second).take_while(|(one, other)| one.known == other.known).count()
}

fn print(runs: [&str; 2], by_steps: bool, difference: Option<&Difference<'_>>, output: &mut Output) {
    let Some(difference @ Difference { before, then, .. }) = difference else {
        let compared = match by_steps {
            true => {
                "comparing the steps, the verdicts, and the states, commits and responses after each step"
            }
            false => "comparing messages, states and verdicts",
        };
        let [one, other] = runs;
        return output.styled(
            PASSED,
            "no difference",
            format_args!(" between {one} and {other}, {compared}"),
        );
    };
    before.iter().for_each(|line| output.line(line));
    let equal = then[0].iter().zip(&then[1]).take_while(|(one, other)| one == other).count();
    // The first line is the step itself.
    let left_out = equal.saturating_sub(1 + LINES_BEFORE);
    for (run, lines) in runs.iter().zip(then) {
        output.line("");
        output.styled(HEADING, run, "");
        let mut lines = &lines[..];
        if by_steps && 1 < left_out {
            output.line(format_args!("  {}", lines[0]));
            output.line(format_args!("  ({left_out} identical lines omitted)"));
            lines = &lines[1 + left_out..];
        }
        lines.iter().take(LINES_SHOWN).for_each(|line| output.line(format_args!("  {line}")));
        if LINES_SHOWN < lines.len() {
            output.line(format_args!("  ({} more lines)", lines.len() - LINES_SHOWN));
        }
    }
    for said in difference.all_said() {
        output.line("");
        output.styled(FAILED, said.about, "");
        for (side, run) in runs.iter().enumerate() {
            output.line(format_args!("  {}  ({run})", said.words(side)));
        }
    }
}

/// A run, as the lines of its JSON trace.
struct TracedRun {
    /// The argument that named the run.
    text: String,
    /// The implementation, if it is known.
    implementation: String,
    lines: Vec<Value>,
    annotations: Option<Vec<Annotation>>,
    /// `None` for a trace without its verdict.
    ending: Option<Ending>,
    /// Whether a client's operation has succeeded.
    has_served: bool,
    /// If the run was played here: its source, and the rules that it has broken without failing.
    played: Option<(Target, Warnings)>,
}

impl TracedRun {
    fn find(text: &str, implementation: Option<&str>) -> Result<Self, Mistake> {
        let path = Path::new(text);
        let is_file = input::seed(text).is_none() && path.exists();
        let content = if is_file { files::read_text(path, MAX_RUN_BYTES)? } else { String::new() };
        if content.starts_with('{') {
            let lines = read_trace(path, &content)?;
            let ending = Ending::of_trace(&lines);
            let has_served = lines.iter().any(|line| Some(0) < line["operations"]["completed"].as_u64());
            return Ok(Self {
                text: text.to_owned(),
                implementation: String::new(),
                lines,
                annotations: None,
                ending,
                has_served,
                played: None,
            });
        }
        Self::of(text, &Target::find(text, implementation)?)
    }

    /// One run on two implementations. Also returns the [settings] that were changed for both.
    fn on_two(text: &str, [one, other]: [Option<&str>; 2]) -> Result<([Self; 2], Vec<String>), Mistake> {
        let is_scenario = |text: String| RonFile::of(&text) == Some(RonFile::Scenario);
        let is_file = input::seed(text).is_none() && Path::new(text).is_file();
        if !is_file || !files::read_text(Path::new(text), MAX_RUN_BYTES).is_ok_and(is_scenario) {
            return Ok(([Self::find(text, one)?, Self::find(text, other)?], Vec::new()));
        }
        settings::play_alike(text, [Target::find(text, one)?, Target::find(text, other)?])
    }

    fn of(text: &str, target: &Target) -> Result<Self, Mistake> {
        let report = target.play(Keep { trace: true, ..Keep::default() })?;
        let implementation = target.implementation();
        let lines = report
            .trace
            .iter()
            .filter(|event| event.what.is_in_json())
            .map(|event| serde_json::to_value(event).expect("events are data"))
            .collect();
        let annotations = Event::annotations(&report.trace).map(<[_]>::to_vec);
        let ending = Some(Ending::of(&report.verdict));
        let has_served = report.tally.has_served;
        let played = Some((target.clone(), report.tally.warnings));
        Ok(Self { text: text.to_owned(), implementation, lines, annotations, ending, has_served, played })
    }

    fn ends_with(&self, is_such: fn(&Ending) -> bool) -> bool {
        self.ending.as_ref().is_some_and(is_such)
    }

    fn warnings(&self) -> Vec<Warning> {
        let Some((target, broken)) = &self.played else { return Vec::new() };
        target.warnings(broken).into_iter().map(|warning| warning.in_run(&target.name)).collect()
    }

    /// Whether some server shows the entries of its log.
    fn shows_logs(&self) -> bool {
        let has_entries =
            |line: &Value| line["entries"].as_array().is_some_and(|entries| !entries.is_empty());
        self.lines
            .iter()
            .any(|line| line["kind"] == "entries" && line["durable"] == false && has_entries(line))
    }

    /// The run in parts, which are steps or single events. `with_commit` says whether the state of a
    /// server includes its commit index.
    fn parts(&self, by_steps: bool, with_commit: bool) -> Vec<Part<'_>> {
        let mut parts = Vec::<Part<'_>>::new();
        let mut committed = Committed::default();
        // The last line is the verdict, which is no event.
        let events = self.lines.iter().filter(|line| line["text"].is_string());
        // What a Raft logs may differ between equal runs.
        let events = events.filter(|line| line["kind"] != "logged");
        for line in events.filter(|line| by_steps || is_noticed(line)) {
            if !by_steps || is_step(line) || parts.is_empty() {
                let known =
                    parts.last_mut().filter(|_| by_steps).map(|part| part.end(&mut committed).clone());
                parts.push(Part { lines: Vec::new(), event: 0, known: known.unwrap_or_default() });
            }
            let part = parts.last_mut().expect("there is one");
            let text = line["text"].as_str().unwrap_or_default();
            // Saved runs do not record clock faults.
            let text = text.split(OWN_CLOCK).next().unwrap_or_default();
            part.lines.push(text);
            part.event = line["event"].as_u64().unwrap_or_default();
            part.known.extend(if by_steps {
                committed.note(line);
                outcome(line, with_commit)
            } else {
                Some((text.to_owned(), String::new()))
            });
        }
        if let Some(part) = parts.last_mut().filter(|_| by_steps) {
            part.end(&mut committed);
        }
        parts
    }
}

/// Whether a server or a client notices the event. Saved runs do not record other events, such as
/// cut links and lost messages.
fn is_noticed(line: &Value) -> bool {
    ["message", "state", "violation"].iter().any(|kind| line["kind"] == *kind)
}

fn is_step(line: &Value) -> bool {
    line["kind"] == "step"
}

fn read_trace(path: &Path, text: &str) -> Result<Vec<Value>, Mistake> {
    let mistake = |line: usize, problem: &str| {
        let problem = format!("{}:{line}: {problem}", path.display());
        Mistake::with_advice(
            problem,
            format!("create a trace with `{} replay SEED --trace --json`", super::invocation::command()),
        )
    };
    let lines = text.lines().zip(1..).map(|(line, number)| {
        serde_json::from_str(line).map_err(|error| mistake(number, &error.to_string()))
    });
    let lines = lines.collect::<Result<Vec<Value>, _>>();
    // The events of Jepsen's histories in JSON have names, not numbers.
    let is_history = lines.as_ref().map_or_else(
        |_| Format::of_text(text) == Some(Format::Jepsen),
        |lines| lines.iter().any(|line| line["event"].is_string()),
    );
    if is_history {
        return Err(Mistake::with_advice(
            format!("{} does not contain a run", path.display()),
            format!("check a history with `{} check FILE`", super::invocation::command()),
        ));
    }
    let lines = lines?;
    if lines.iter().all(|line| line["text"].is_null()) {
        return Err(mistake(1, "this file contains no events"));
    }
    Ok(lines)
}

/// The subject and the content of a line that is the same on every correct implementation.
fn outcome(line: &Value, with_commit: bool) -> Option<(String, String)> {
    let text = |name: &str| line[name].as_str().unwrap_or_default().to_owned();
    match line["kind"].as_str()? {
        "state" => {
            let vote = line["vote"].as_u64().map_or("nobody".to_owned(), |vote| format!("n{vote}"));
            let mut state = format!("t{} {}, votes {vote}", line["term"], text("role"));
            if with_commit {
                state += &format!(", commit {}", line["commit"]);
            }
            Some((format!("n{}", line["server"]), state))
        }
        "message" if line["message"] == MessageKind::Reply.name() => Some((text("to"), text("text"))),
        "violation" => Some((text("check"), text("message"))),
        "step" => Some(("the step".to_owned(), text("text"))),
        _ => None,
    }
}

/// The subject for what the cluster as a whole has committed.
const COMMITTED: &str = "committed";

/// A step of a run with its consequences, or a single event.
struct Part<'a> {
    lines: Vec<&'a str>,
    /// The number of the last event in this part.
    event: u64,
    /// What is known at the end of this part, by subject.
    known: BTreeMap<String, String>,
}

impl Part<'_> {
    /// Adds what was committed in this part. Returns everything that is known at the end of the
    /// part.
    fn end(&mut self, committed: &mut Committed) -> &BTreeMap<String, String> {
        self.known.insert(COMMITTED.to_owned(), committed.take_news());
        &self.known
    }
}

/// How many parts are shown before the first difference.
const PARTS_BEFORE: usize = 5;

/// How many equal lines of a step are shown before the first one that differs.
const LINES_BEFORE: usize = 2;

/// How many lines are shown of each run from there on.
const LINES_SHOWN: usize = 12;

/// The first difference between two runs.
#[derive(Debug)]
struct Difference<'a> {
    /// The last lines that both runs share.
    before: Vec<&'a str>,
    /// The next lines of each run.
    then: [Vec<&'a str>; 2],
    /// The event at which each run differs; `None` if it had ended.
    events: [Option<u64>; 2],
    /// For steps: what holds in one run and not in the other.
    said: Vec<Said<'a>>,
    /// The verdicts, if they differ.
    verdicts: Option<Said<'a>>,
}

/// What each run says about one subject.
#[derive(Debug, Serialize)]
struct Said<'a> {
    about: &'a str,
    by: [Option<&'a str>; 2],
}

impl Said<'_> {
    /// What one of the runs says, for a reader.
    fn words(&self, side: usize) -> &str {
        self.by[side].filter(|words| !words.is_empty()).unwrap_or("nothing")
    }
}

impl<'a> Difference<'a> {
    /// Finds the first difference between two runs.
    fn between(
        runs: &'a [Vec<Part<'a>>; 2],
        endings: [Option<&'a Ending>; 2],
        by_steps: bool,
    ) -> Option<Self> {
        let [first, second] = runs;
        let verdicts = match endings {
            [Some(one), Some(other)] if !one.is_like(other) => {
                Some(Said { about: "verdict", by: [Some(one.words()), Some(other.words())] })
            }
            _ => None,
        };
        let mut same = agreement(runs);
        if same == first.len().max(second.len()) && verdicts.is_none() {
            return None;
        }
        // An expectation that fails leaves no line, but its step is the last one of its run.
        let has_failed = |side: usize| endings[side].is_some_and(Ending::is_failure);
        if by_steps && (0..2).any(|side| has_failed(side) && runs[side].len() == same) && verdicts.is_some() {
            same = same.saturating_sub(1);
        }
        let shown = if by_steps { 1 } else { LINES_SHOWN };
        let then = runs.each_ref().map(|parts| parts.iter().skip(same).take(shown).collect::<Vec<_>>());
        let events = then.each_ref().map(|parts| parts.first().map(|part| part.event));
        let known = then.each_ref().map(|parts| parts.first().filter(|_| by_steps).map(|part| &part.known));
        let subjects = known.iter().flatten().flat_map(|known| known.keys()).collect::<BTreeSet<_>>();
        let said = subjects.into_iter().map(|about| Said {
            about,
            by: known.map(|known| known.and_then(|known| known.get(about)).map(String::as_str)),
        });
        Some(Self {
            before: first[same.saturating_sub(PARTS_BEFORE)..same].iter().map(|part| part.lines[0]).collect(),
            then: then.map(|parts| parts.iter().flat_map(|part| part.lines.iter().copied()).collect()),
            said: said.filter(|said| said.by[0] != said.by[1]).collect(),
            events,
            verdicts,
        })
    }

    /// Everything that differs, with the verdicts last.
    fn all_said(&self) -> impl Iterator<Item = &Said<'a>> {
        self.said.iter().chain(&self.verdicts)
    }

    /// One of the runs, for the HTML page.
    fn side(&self, side: usize, name: &'a str, run: &'a TracedRun) -> Side<'a> {
        let mut knows = Vec::new();
        if self.said.is_empty() {
            knows.push(self.then[side].first().copied().unwrap_or("the run ends here").to_owned());
        }
        knows.extend(self.all_said().map(|said| format!("{}: {}", said.about, said.words(side))));
        Side {
            name,
            trace: &run.lines,
            annotations: run.annotations.as_deref(),
            parts_at: self.events[side],
            knows: knows.join("\n"),
            verdict: None,
        }
    }
}
