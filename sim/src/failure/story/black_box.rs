//! Selects the events that explain the failure of a service.
//!
//! The causal chain of the last event would consist of TCP segments and routine writes, which
//! explain nothing. A reader needs to see what each crash interrupted and destroyed, which server
//! was the leader, what clients were told, and the unusual log lines.

mod facts;
mod log_lines;

use std::collections::{BTreeMap, BTreeSet};

use wavetank_engine::{
    checking::{
        checks::{FailureCause, Violation},
        members::listed,
    },
    cluster::{
        action::{Action, Effect},
        event::{DAMAGED, Event, UNDONE, What},
    },
};
use wavetank_process::{MessageKind, RequestId, logging::Line, raft_core::NodeId, service_branches};
use wavetank_runs::script::Step;

/// A report shows at most this many events of each kind, and prefers the most recent.
const CRASHES: usize = 5;
const ANSWERS: usize = 8;
const MILESTONES: usize = 12;
const REMOVED_FOLDERS: usize = 6;
const RECORDS: usize = 12;
const RECORDS_PER_CALL: usize = 4;

/// For each crash: how many losses are shown, and how many file operations and log lines before it.
const LOSSES: usize = 16;
const LAST_OPERATIONS: usize = 4;
const LAST_LINES: usize = 3;

/// How many log lines are shown before the removal of a folder.
const REASONS: usize = 8;

/// The positions of the events to show, each with its text if that is not the usual one.
pub(super) type Selection = BTreeMap<usize, Option<String>>;

pub(super) fn applies_to(trace: &[Event]) -> bool {
    Event::backdrop(trace).is_some_and(|backdrop| backdrop.is_black_box)
}

pub(super) fn events(violation: &Violation, trace: &[Event]) -> Selection {
    let is_frame =
        |what: &What| matches!(what, What::Step { .. } | What::Done { .. } | What::Violation { .. });
    let is_answer = |what: &What| matches!(what, What::Message(it) if it.known_kind() == MessageKind::Reply);
    let mut positions = last(usize::MAX, trace, is_frame);
    // Requests from the recovery phase are only relevant to a linearizability violation.
    let is_wrong_answer = matches!(violation.cause, FailureCause::Answer(_));
    let answered = if is_wrong_answer { trace } else { &trace[..recovery(trace)] };
    positions.extend(last(ANSWERS, answered, is_answer));
    positions.extend(last(MILESTONES, trace, is_milestone));
    positions.extend(last(usize::MAX, trace, |what| matches!(what, What::File { operation: DAMAGED, .. })));
    positions.extend(records(violation, trace));
    positions.extend(facts::events(violation, trace));
    for crash in last(CRASHES, trace, |what| crashed_server(what).is_some()) {
        positions.extend(around_crash(crash, trace));
    }
    let mut selection = positions.into_iter().map(|position| (position, None)).collect::<Selection>();
    for (removal, text) in removed_folders(trace) {
        selection.extend(reasons_for(removal, trace).into_iter().map(|position| (position, None)));
        selection.insert(removal, text);
    }
    for (position, text) in &mut selection {
        *text = text.take().or_else(|| log_lines::readable(&trace[*position].what));
    }
    selection.extend(log_lines::unusual(violation, trace));
    selection
}

/// Returns the positions of the last events of some kind, from the end.
fn last(count: usize, trace: &[Event], mut is_wanted: impl FnMut(&What) -> bool) -> Vec<usize> {
    (0..trace.len()).rev().filter(|position| is_wanted(&trace[*position].what)).take(count).collect()
}

/// Returns the call whose recorded value a line shows.
fn recording_call(line: &Line, trace: &[Event]) -> Option<RequestId> {
    Event::backdrop(trace)?.calls.get(&line.target).copied()
}

/// Returns the records of the calls that a violation names, and a few of the last calls before the recovery.
fn records(violation: &Violation, trace: &[Event]) -> Vec<usize> {
    let mut by_call = BTreeMap::<RequestId, Vec<usize>>::new();
    for (position, event) in trace.iter().enumerate() {
        if let What::Logged { line, .. } = &event.what
            && let Some(call) = recording_call(line, trace)
        {
            by_call.entry(call).or_default().push(position);
        }
    }
    let recovery = recovery(trace);
    let before_recovery = by_call.values().filter(|positions| positions[0] < recovery);
    let mut shown = Vec::from_iter(
        before_recovery.flat_map(|positions| positions.iter().take(RECORDS_PER_CALL).copied()),
    );
    shown.sort_unstable();
    shown.drain(..shown.len().saturating_sub(RECORDS));
    for positions in violation.about.calls.iter().filter_map(|call| by_call.get(call)) {
        shown.extend(positions.iter().take(RECORDS));
        shown.extend(positions.last());
    }
    shown
}

/// Returns the position of the step `recover`, or else the end.
fn recovery(trace: &[Event]) -> usize {
    trace.iter().rposition(|event| event.what.step() == Some(&Step::Recover)).unwrap_or(trace.len())
}

fn is_milestone(what: &What) -> bool {
    use service_branches::{BECOMES_LEADER, EXPECTED_EXIT, SET_UP, SNAPSHOT_RESTORED};
    let is_reached = matches!(
        what,
        What::Reached { branch: BECOMES_LEADER | SNAPSHOT_RESTORED | EXPECTED_EXIT | SET_UP, .. }
    );
    is_reached || what.is_disk_failure() || matches!(what, What::Preempted { .. } | What::Halted { .. })
}

fn crashed_server(what: &What) -> Option<NodeId> {
    let What::Done { action, effect: Effect::Crashed(_) } = what else { return None };
    action.servers().pop()
}

/// Returns what a server was doing when it crashed, and what it has lost.
fn around_crash(crash: usize, trace: &[Event]) -> Vec<usize> {
    let crashed = crashed_server(&trace[crash].what);
    let is_start =
        |what: &What| matches!(what, What::Done { action: Action::Start(it), .. } if Some(*it) == crashed);
    let before = &trace[..crash];
    let start = last(1, before, is_start).pop().unwrap_or(0);

    let mut seen = BTreeSet::new();
    let mut positions = last(LAST_OPERATIONS, before, |what| match what {
        What::File { server, operation, file, .. } => {
            Some(*server) == crashed && seen.insert((*operation, file.clone()))
        }
        _ => false,
    });
    positions.extend(last(LAST_LINES, before, |what| match what {
        What::Logged { server, line } => {
            Some(*server) == crashed && !log_lines::is_noise(&log_lines::shape(&line.message))
        }
        _ => false,
    }));
    // Anything older was not interrupted.
    positions.retain(|position| start < *position && is_shortly_before(*position, crash, trace));

    positions.extend(losses(crash, trace));
    positions
}

/// Returns what a power loss has undone. Configuration files come last, since a server usually writes them again.
fn losses(crash: usize, trace: &[Event]) -> Vec<usize> {
    let settings = settings(trace);
    let mut of_settings = Vec::new();
    let mut of_data = Vec::new();
    for (position, event) in trace.iter().enumerate().skip(crash + 1) {
        let What::File { operation: UNDONE, file, .. } = &event.what else { break };
        if settings.contains(file) {
            of_settings.push(position);
        } else {
            of_data.push(position);
        }
    }
    let mut shown = [of_data, of_settings].concat();
    shown.truncate(LOSSES);
    shown
}

/// Returns the events in which a server removes or renames a folder with files, after the first fault.
fn removed_folders(trace: &[Event]) -> Vec<(usize, Option<String>)> {
    let first_fault = first_fault(trace);
    let mut folders = BTreeSet::new();
    // For each path, its first event and all servers that have done the same.
    let mut removed = BTreeMap::<&str, (usize, BTreeSet<NodeId>)>::new();
    for (position, event) in trace.iter().enumerate() {
        let What::File { server, operation, file, .. } = &event.what else { continue };
        if !matches!(*operation, "remove" | "rename") {
            folders.extend(file.match_indices('/').map(|(end, _)| &file[..end]));
        } else if first_fault < position && folders.contains(&file[..]) {
            // A removed folder replaces the entries for its subfolders.
            let prefix = format!("{file}/");
            removed.retain(|path, _| !path.starts_with(&prefix));
            let (_, servers) = removed.entry(file).or_insert((position, BTreeSet::new()));
            servers.insert(*server);
        }
    }
    let by_position = removed.into_values().collect::<BTreeMap<_, _>>();
    let described = |(position, servers): (usize, BTreeSet<NodeId>)| {
        (position, Some(format!("{} (a whole folder, on {})", trace[position].what, listed(&servers))))
    };
    by_position.into_iter().rev().take(REMOVED_FOLDERS).map(described).collect()
}

/// Returns the lines about Raft that a server has logged just before it removed a folder.
fn reasons_for(removal: usize, trace: &[Event]) -> Vec<usize> {
    let remover = trace[removal].what.about().servers;
    // A repeated line would crowd out the decision that has led to the removal.
    let mut seen = BTreeSet::new();
    let mut positions = last(REASONS, &trace[..removal], |what| match what {
        What::Logged { server, line } => {
            remover.contains(server)
                && log_lines::is_about_raft(&line.message)
                && seen.insert(log_lines::shape(&line.message))
        }
        _ => false,
    });
    positions.retain(|position| is_shortly_before(*position, removal, trace));
    positions
}

/// Whether at most an election timeout lies between two events.
fn is_shortly_before(earlier: usize, later: usize, trace: &[Event]) -> bool {
    let timeout = Event::backdrop(trace).map(|backdrop| backdrop.election_timeout).unwrap_or_default();
    trace[later].time.since(trace[earlier].time) <= timeout
}

/// Returns the files that a server writes before it logs anything. They usually hold its settings.
fn settings(trace: &[Event]) -> BTreeSet<&String> {
    let first_line = trace.iter().position(|event| matches!(event.what, What::Logged { .. })).unwrap_or(0);
    let written = trace[..first_line.min(first_fault(trace))].iter().filter_map(|event| match &event.what {
        What::File { operation: "write", file, .. } => Some(file),
        _ => None,
    });
    written.collect()
}

/// Returns 0 for a run without faults.
fn first_fault(trace: &[Event]) -> usize {
    trace.iter().position(|event| matches!(event.what, What::Done { .. })).unwrap_or(0)
}
