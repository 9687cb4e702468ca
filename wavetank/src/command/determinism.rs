//! Checks that a run is deterministic, both within this process and across processes.

use std::{
    io,
    process::{Command, Stdio},
    thread,
};

use serde::Deserialize;
use serde_json::Value;
use wavetank_sim::{
    checking::{checks::Violation, names},
    limits::debugger::BREAK,
    random::run::Report,
};

use super::mistake::Mistake;

/// The parts of a run that are compared.
#[derive(Clone, Debug, PartialEq, Eq, Deserialize)]
pub(super) struct Record {
    hash: String,
    events: u64,
    #[serde(default)]
    ended_by_host: bool,
    /// The trace, in lines of JSON. Log lines are left out: they may contain addresses or times.
    #[serde(skip)]
    trace: Vec<String>,
}

impl From<&Report> for Record {
    fn from(report: &Report) -> Self {
        let line = |line| serde_json::to_string(line).expect("a line of a trace has only names and numbers");
        Self {
            hash: report.hash.to_string(),
            events: report.events,
            ended_by_host: report.verdict.is_ended_by_host(),
            trace: report
                .trace
                .iter()
                .filter(|event| event.what.is_in_json())
                .map(line)
                .filter(|line| decides(line))
                .collect(),
        }
    }
}

/// Whether a line of a trace in JSON must be the same every time.
fn decides(line: &str) -> bool {
    #[derive(Deserialize)]
    struct Kind<'l> {
        kind: &'l str,
    }
    !matches!(serde_json::from_str(line), Ok(Kind { kind: "logged" }))
}

/// Runs `wavetank replay TARGET` in another process, and reads its output.
///
/// # Errors
/// When the process fails, or its output cannot be read.
pub(super) fn replay_elsewhere(
    target: &str,
    implementation: Option<&str>,
    has_digests: bool,
) -> Result<Record, Mistake> {
    let problem = |why: String| Mistake::new(format!("the second process did not report its run: {why}"));
    let program = std::env::current_exe().map_err(|error| problem(error.to_string()))?;
    let mut command = Command::new(program);
    command.args(["replay", "--json", "--trace", "--end-with-input"]).env_remove(BREAK);
    command.args(has_digests.then_some("--digests"));
    command.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    if let Some(name) = implementation {
        command.args(["--implementation", name]);
    }
    for fault in super::implementations::turned_off() {
        command.args(["--without", &fault]);
    }
    let mut second = command.args(["--", target]).spawn().map_err(|error| problem(error.to_string()))?;
    // The system closes it however this process ends.
    let _input = second.stdin.take();
    let told = second.wait_with_output().map_err(|error| problem(error.to_string()))?;
    let text = String::from_utf8(told.stdout).map_err(|error| problem(error.to_string()))?;
    let mut trace: Vec<_> = text.lines().filter(|line| decides(line)).map(str::to_owned).collect();
    let last = trace.pop().unwrap_or_default();
    let record = serde_json::from_str::<Record>(&last).map_err(|error| {
        problem(format!("{error}; stderr: {}", String::from_utf8_lossy(&told.stderr).trim()))
    })?;
    Ok(Record { trace, ..record })
}

/// Ends this process when its standard input is closed.
pub(super) fn end_with_input() {
    thread::spawn(|| {
        _ = io::copy(&mut io::stdin(), &mut io::sink());
        signal_hook::low_level::exit(1);
    });
}

/// What the repetitions of a run have shown.
pub(super) enum Repeated {
    Same,
    Different(Box<Violation>),
    /// A problem of this computer has ended one of the runs, so they cannot be compared.
    Disturbed,
}

/// Finds the first difference between two runs. If their traces show none, it may be in the data of a message.
/// `with_data` then repeats both runs with a digest of each message.
///
/// # Errors
/// When the runs cannot be repeated.
pub(super) fn locate(
    [first, second]: [Record; 2],
    with_data: impl FnOnce() -> Result<[Record; 2], Mistake>,
    place: &str,
) -> Result<Repeated, Mistake> {
    if first.ended_by_host || second.ended_by_host {
        return Ok(Repeated::Disturbed);
    }
    let mut found = difference(&first, &second, place);
    if first != second && first.trace == second.trace {
        let [first, second] = with_data()?;
        if first.trace != second.trace && !first.ended_by_host && !second.ended_by_host {
            found = difference(&first, &second, place);
        }
    }
    Ok(found.map(Box::new).map_or(Repeated::Same, Repeated::Different))
}

/// Finds the first difference between two records: its event, and a description in several lines.
fn difference(here: &Record, there: &Record, place: &str) -> Option<Violation> {
    if here == there {
        return None;
    }
    let longest = here.trace.len().max(there.trace.len());
    let Some(line) = (0..longest).find(|&line| here.trace.get(line) != there.trace.get(line)) else {
        let (event, other) = (here.events, there.events);
        let message = format!(
            "the traces match, but the hashes differ: the first run has hash {} after {event} events, and \
             the rerun {place} has {} after {other}. The runs differ in state that the trace does not show",
            here.hash, there.hash
        );
        return Some(Violation::new(names::DETERMINISM, event.min(other), message));
    };
    let told = |record: &Record| match record.trace.get(line) {
        Some(line) => (event(line), line.clone()),
        None => (Some(record.events), format!("the run ended after {} events", record.events)),
    };
    let ((event, first), (other, second)) = (told(here), told(there));
    let event = event.into_iter().chain(other).min().unwrap_or(0);
    let line = line + 1;
    let message =
        format!("line {line} of the trace differs when rerun {place}:\n  first: {first}\n  rerun: {second}");
    Some(Violation::new(names::DETERMINISM, event, message))
}

/// The event number of a line.
fn event(line: &str) -> Option<u64> {
    serde_json::from_str::<Value>(line).ok()?.get("event")?.as_u64()
}

#[cfg(test)]
mod tests {
    use wavetank_process::{
        logging::{Level, Line},
        raft_core::NodeId,
    };
    use wavetank_sim::{
        cluster::event::{Event, What},
        environment::time::Time,
    };

    use super::*;

    fn record(hash: &str, texts: &[&str]) -> Record {
        let line = |(event, text): (u64, &&str)| format!(r#"{{"event":{event},"text":"{text}"}}"#);
        Record {
            hash: hash.to_owned(),
            events: texts.len() as u64,
            ended_by_host: false,
            trace: (1..).zip(texts).map(line).collect(),
        }
    }

    #[test]
    fn log_lines_do_not_affect_the_comparison() {
        let line = Line { level: Level::Info, target: "raft".to_owned(), message: "at 0x7ffe".to_owned() };
        let server = NodeId::new(1).expect("it is not 0");
        let refused = What::Refused { server, from: None, reason: r#""kind":"logged""#.to_owned() };
        for (what, expected) in [(What::Logged { server, line }, false), (refused, true)] {
            let event = Event { event: 1, time: Time(0), cause: None, what };
            assert_eq!(decides(&serde_json::to_string(&event).expect("it is data")), expected);
        }
    }

    fn part(here: &Record, there: &Record) -> (u64, String) {
        let Violation { event, message, .. } = difference(here, there, "elsewhere").unwrap();
        (event, message)
    }

    #[test]
    fn equal_runs_do_not_diverge() {
        assert_eq!(difference(&record("a", &["x", "y"]), &record("a", &["x", "y"]), "elsewhere"), None);
    }

    #[test]
    fn the_first_event_that_differs_is_named_with_both_lines() {
        let (event, message) = part(&record("a", &["x", "y", "z"]), &record("b", &["x", "Y", "Z"]));
        assert_eq!(event, 2);
        let expected = "line 2 of the trace differs when rerun elsewhere:\n  \
                        first: {\"event\":2,\"text\":\"y\"}\n  \
                        rerun: {\"event\":2,\"text\":\"Y\"}";
        assert_eq!(message, expected);
    }

    #[test]
    fn a_run_that_ends_early_differs_there() {
        let (event, message) = part(&record("a", &["x"]), &record("b", &["x", "y"]));
        assert_eq!(event, 1);
        assert!(message.contains("the run ended after 1 events"), "{message}");
    }

    #[test]
    fn a_difference_outside_the_trace_is_reported() {
        let (event, message) = part(&record("a", &["x"]), &record("b", &["x"]));
        assert_eq!(event, 1);
        assert!(message.contains("the traces match, but the hashes differ"), "{message}");
    }
}
