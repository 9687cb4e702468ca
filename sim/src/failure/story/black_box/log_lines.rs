//! Ranks the log lines of a service. A run has thousands, and a report has room for a few.
//!
//! Services share no log format, so the rank comes from the level and the words of a line, and from how often it is logged.
//! It only decides what a report shows, and never a verdict.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BTreeSet},
};

use linearizability::printable::printable;
use wavetank_engine::{
    checking::{checks::Violation, members::listed},
    cluster::event::{Event, What},
};
use wavetank_process::{
    log_line::{LogLine, template_of},
    logging::Level,
    raft_core::NodeId,
};

use super::{Selection, first_fault};

/// The maximum number of lines that are shown.
const LINES: usize = 14;

/// One keyword alone does not make a line worth showing.
const LEAST_SCORE: i32 = 3;

/// A line counts as repeated if it was logged this many times per server.
const OFTEN: usize = 4;

/// A line with more words is usually a dump of settings.
const MANY_WORDS: usize = 70;

/// The beginnings of words that mark a change of stored data, an election, and a connection.
const STORAGE: &[&str] =
    &["truncat", "repair", "delet", "compact", "snapshot", "restor", "recover", "catch", "match"];
const CONSENSUS: &[&str] = &["leader", "append", "index", "commit"];
const TRANSPORT: &[&str] =
    &["connect", "reconnect", "dial", "tcp", "route", "remote", "inactive", "deadline"];

/// The words of a line that stay the same when it is logged again.
pub(super) fn shape(message: &str) -> Vec<String> {
    let template = template_of(message).to_lowercase();
    template
        .split(|letter: char| !letter.is_alphanumeric())
        .filter(|word| !word.is_empty())
        .map(str::to_owned)
        .collect()
}

fn mentions(shape: &[String], stems: &[&str]) -> bool {
    shape.iter().any(|word| stems.iter().any(|stem| word.starts_with(stem)))
}

/// Returns `true` for a line that only repeats that there was a fault, or that lists settings.
pub(super) fn is_noise(shape: &[String]) -> bool {
    mentions(shape, TRANSPORT) || MANY_WORDS < shape.len()
}

pub(super) fn is_about_raft(message: &str) -> bool {
    let shape = shape(message);
    !is_noise(&shape) && (mentions(&shape, CONSENSUS) || mentions(&shape, STORAGE))
}

/// Formats a log line, and converts it to plain text if it is JSON. Returns `None` for other events.
pub(super) fn readable(what: &What) -> Option<String> {
    let What::Logged { server, line } = what else { return None };
    let text = match line.message.starts_with('{').then(|| LogLine::read(&line.message)) {
        Some(LogLine { level: Some(level), text }) => format!("{level}, {text}"),
        _ => line.message.clone(),
    };
    Some(printable(&format!("{server} {}: {text}", line.target)).to_string())
}

/// The lines of one shape.
#[derive(Default)]
struct Group {
    count: usize,
    is_problem: bool,
    servers: BTreeSet<NodeId>,
    first: usize,
    /// The last line, or the last one of a blamed server if there is one.
    last: usize,
}

/// Returns the last line of each group that ranks highest.
pub(super) fn unusual(violation: &Violation, trace: &[Event]) -> Selection {
    let mut groups = BTreeMap::new();
    for (position, event) in trace.iter().enumerate() {
        let What::Logged { server, line } = &event.what else { continue };
        if super::recording_call(line, trace).is_some() {
            continue;
        }
        let group =
            groups.entry(shape(&line.message)).or_insert(Group { first: position, ..Group::default() });
        group.count += 1;
        group.is_problem |= line.level <= Level::Warn;
        let blamed = &violation.about.servers;
        if blamed.contains(server) || group.servers.is_disjoint(blamed) {
            group.last = position;
        }
        group.servers.insert(*server);
    }
    let first_fault = first_fault(trace);
    let is_stuck = violation.is_inaction();
    let score = |shape: &[String], group: &Group| -> i32 {
        let is_repeated = OFTEN * group.servers.len() <= group.count;
        // Many services log a failed attempt at a low level.
        let is_problem = group.is_problem || mentions(shape, &["fail"]);
        let points = [
            (first_fault < group.first, 3),
            (is_problem, 2),
            (mentions(shape, STORAGE), 2),
            (mentions(shape, CONSENSUS), 2),
            (is_noise(shape), -5),
            // The line also appeared before the first fault.
            (group.first < first_fault, -2),
            (group.servers.is_subset(&violation.about.servers), 1),
            // What a stuck cluster keeps complaining about is usually why it is stuck.
            (is_repeated, if is_stuck && is_problem { 6 } else { -1 }),
        ];
        points.into_iter().filter(|(applies, _)| *applies).map(|(_, points)| points).sum()
    };
    let mut ranked = Vec::from_iter(groups.iter().map(|(shape, group)| (score(shape, group), group)));
    ranked.retain(|(score, group)| LEAST_SCORE <= *score && first_fault < group.last);
    ranked.sort_by_key(|(score, group)| Reverse((*score, group.last)));
    let text = |Group { count, servers, last, .. }: &Group| {
        let line = readable(&trace[*last].what)?;
        Some(if *count == 1 { line } else { format!("{line} ({count} times, on {})", listed(servers)) })
    };
    ranked.into_iter().take(LINES).map(|(_, group)| (group.last, text(group))).collect()
}
