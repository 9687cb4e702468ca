//! The parts of a report that only a service has: what happened in plain words, and what the report leaves out.

use std::collections::BTreeMap;

use wavetank_process::{MessageKind, raft_core::NodeId};
use wavetank_sim::{
    checking::{checks::Violation, members::listed, names},
    cluster::{
        action::Action,
        backdrop::Backdrop,
        event::{Event, UNDONE, What},
    },
    environment::client::Unsettled,
};

/// A process that has served nothing counts as starting for this many election timeouts.
const START_TIMEOUTS: u64 = 5;

fn backdrop(trace: &[Event]) -> Option<&Backdrop> {
    Event::backdrop(trace).filter(|it| it.is_black_box)
}

pub(crate) fn is_of_service(trace: &[Event]) -> bool {
    backdrop(trace).is_some()
}

/// Returns the first line of a report.
pub(crate) fn headline(violation: &Violation, trace: &[Event]) -> Option<String> {
    let backdrop = backdrop(trace)?;
    let about = &violation.about;
    let servers = listed(&about.servers);
    Some(match (&*violation.check, about.kind.as_deref()) {
        (names::PANIC, Some(names::CLIENT)) => format!("the client of {servers} fails"),
        (names::PANIC, kind) => how_it_ends(*about.servers.first()?, kind, backdrop, trace),
        (names::LIVENESS, Some(names::stuck::CHANGE_UNFINISHED)) => {
            "a membership change never completes".to_owned()
        }
        (names::LIVENESS, Some(Unsettled::NO_FAILOVER)) => {
            format!("the cluster does not serve without {servers}")
        }
        (names::LIVENESS, Some("write-lost")) => format!("{servers} has lost an acknowledged write"),
        (names::LIVENESS, Some("members-disagree")) => {
            format!("the members do not converge, because of {servers}")
        }
        (names::LIVENESS, _) if about.servers.is_empty() => {
            "the cluster does not serve, although all faults are healed".to_owned()
        }
        (names::LIVENESS, _) => format!("{servers} does not serve, although all faults are healed"),
        (names::LINEARIZABILITY, _) => {
            "a client gets a result that no order of the operations explains".to_owned()
        }
        (names::STATE_MACHINE_SAFETY, _) => format!("the state diverges on {servers}"),
        (names::HISTORY, _) => format!("your check rejects the history: {}", about.reason.as_deref()?),
        (names::ASSERTION, Some("operation-failed")) => {
            format!("an operation on {servers} fails the run: {}", about.reason.as_deref()?)
        }
        (names::ASSERTION, Some("values-differ")) => {
            format!("operations on {servers} disagree on {}", about.reason.as_deref()?)
        }
        (names::ASSERTION, Some(_)) => format!("{servers} logs a forbidden line"),
        (names::ASSERTION, None) => format!("an assertion fails on {servers}"),
        (names::UNSUPPORTED, _) => "wavetank cannot continue this run".to_owned(),
        _ => return None,
    })
}

fn how_it_ends(server: NodeId, kind: Option<&str>, backdrop: &Backdrop, trace: &[Event]) -> String {
    let verb = match kind {
        Some(names::EXITED) => "exits",
        Some(names::HUNG) => "hangs",
        Some(names::OUT_OF_MEMORY) => "runs out of memory",
        _ => "crashes",
    };
    // How the previous process has ended, and what was done to the present one.
    let mut previous_end = None;
    let mut present_end = None;
    let mut started = trace[0].time;
    for event in trace {
        if matches!(event.what, What::Halted { server: halted, .. } if halted == server) {
            present_end = present_end.or(Some("it has exited"));
        }
        let What::Done { action, .. } = &event.what else { continue };
        match action {
            _ if action.servers() != [server] => (),
            Action::Start(_) => {
                previous_end = present_end.take();
                started = event.time;
            }
            Action::Terminate(_) => present_end = Some("SIGTERM"),
            Action::Crash(_) => present_end = Some("it was killed"),
            Action::LosePower { .. } => present_end = Some("a power loss"),
            Action::ChangeVersion { .. } => present_end = Some("its upgrade"),
            _ => (),
        }
    }
    let is_recent = trace[trace.len() - 1].time.since(started) <= backdrop.election_timeout * START_TIMEOUTS;
    let is_starting = is_recent && backdrop.clues.get(&server).is_none_or(|clues| !clues.serves);
    match (present_end, previous_end, is_starting) {
        (Some(signal), ..) => format!("{server} {verb} while it shuts down after {signal}"),
        (None, Some(end), true) => format!("{server} does not start again after {end}"),
        (None, None, true) => format!("{server} {verb} before it has served a request"),
        (None, _, false) => format!("{server} {verb} while it is running"),
    }
}

/// Returns the invariant, if the usual one is worded for libraries.
pub(crate) fn invariant(violation: &Violation, trace: &[Event]) -> Option<String> {
    backdrop(trace)?;
    match &*violation.check {
        names::PANIC => Some("a server never crashes, hangs or exits unexpectedly.".to_owned()),
        names::ASSERTION => Some(format!("{}.", violation.about.clause.as_ref()?)),
        _ => None,
    }
}

/// Returns the field by which a service declares a deviation from a rule.
pub(crate) fn to_allow(rule: &str, trace: &[Event]) -> Option<String> {
    let entry = format!(r#"{{"{rule}": "why this is safe"}}"#);
    Some(match backdrop(trace)?.vocabulary.declarations {
        wavetank_process::DeclarationSyntax::Go => format!("Deviations: map[string]string{entry}"),
        _ => format!("deviations: {entry}"),
    })
}

/// Counts the events of each kind that are not shown, so that no list looks complete when it is not.
pub(crate) fn omissions<'t>(shown: impl Iterator<Item = &'t Event>, trace: &'t [Event]) -> Option<String> {
    backdrop(trace)?;
    let kind_of = |event: &Event| match &event.what {
        What::File { operation: UNDONE, .. } => Some("changes undone by power losses"),
        What::File { .. } => Some("file operations"),
        What::Logged { .. } => Some("log lines and records"),
        What::Preempted { .. } => Some("preemptions"),
        What::Reported { .. } => Some("Raft facts"),
        What::Reached { .. } | What::Halted { .. } => Some("elections, snapshots and exits"),
        What::Message(message) if message.known_kind() == MessageKind::Reply => Some("answers"),
        _ => None,
    };
    let mut counts = BTreeMap::<_, i64>::new();
    trace.iter().filter_map(kind_of).for_each(|kind| *counts.entry(kind).or_default() += 1);
    shown.filter_map(kind_of).for_each(|kind| *counts.entry(kind).or_default() -= 1);
    let parts = Vec::from_iter(
        counts.iter().filter(|(_, count)| 0 < **count).map(|(kind, count)| format!("{kind}: {count}")),
    );
    (!parts.is_empty()).then(|| format!("only in the trace: {}", parts.join("; ")))
}
