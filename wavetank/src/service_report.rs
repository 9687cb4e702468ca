//! The parts of a report that only a service has: what happened in plain words, and what the report leaves out.

use std::collections::BTreeMap;

use wavetank_process::{MessageKind, raft_core::NodeId};
use wavetank_sim::{
    checking::{
        checks::{Complaint, ComplaintKind, CrashKind, FailureCause, Violation},
        members::listed,
        names,
    },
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
    let blamed = &violation.about.servers;
    let servers = listed(blamed);
    Some(match &violation.cause {
        FailureCause::Crash(crash) if crash.kind == CrashKind::Client => {
            format!("the client of {servers} fails")
        }
        FailureCause::Crash(crash) => how_it_ends(*blamed.first()?, &crash.kind, backdrop, trace),
        FailureCause::Stall(stuck) => match stuck.kind.as_deref() {
            Some(names::stuck::CHANGE_UNFINISHED) => "a membership change never completes".to_owned(),
            Some(Unsettled::NO_FAILOVER) => format!("the cluster does not serve without {servers}"),
            Some("write-lost") => format!("{servers} has lost an acknowledged write"),
            Some("members-disagree") => format!("the members do not converge, because of {servers}"),
            _ if blamed.is_empty() => "the cluster does not serve, although all faults are healed".to_owned(),
            _ => format!("{servers} does not serve, although all faults are healed"),
        },
        FailureCause::Answer(_) => {
            "a client gets a result that no order of the operations explains".to_owned()
        }
        FailureCause::Invariant(_) if violation.check == names::STATE_MACHINE_SAFETY => {
            format!("the state diverges on {servers}")
        }
        FailureCause::Complaint(Complaint { kind, words, .. }) => match kind {
            ComplaintKind::History => format!("your check rejects the history: {words}"),
            ComplaintKind::FailedOperation => format!("an operation on {servers} fails the run: {words}"),
            ComplaintKind::DifferentValues => format!("operations on {servers} disagree on {words}"),
            ComplaintKind::ForbiddenLog => format!("{servers} logs a forbidden line"),
            ComplaintKind::Assertion => format!("an assertion fails on {servers}"),
            ComplaintKind::Halt | ComplaintKind::ImpossibleMessage => return None,
        },
        FailureCause::Unsupported | FailureCause::Host => "wavetank cannot continue this run".to_owned(),
        _ => return None,
    })
}

fn how_it_ends(server: NodeId, kind: &CrashKind, backdrop: &Backdrop, trace: &[Event]) -> String {
    let verb = match kind {
        CrashKind::Exited => "exits",
        CrashKind::Hung => "hangs",
        CrashKind::OutOfMemory => "runs out of memory",
        CrashKind::Panicked | CrashKind::Client | CrashKind::Excused(_) => "crashes",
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
    match &violation.cause {
        FailureCause::Crash(_) => Some("a server never crashes, hangs or exits unexpectedly.".to_owned()),
        FailureCause::Complaint(complaint) => Some(format!("{}.", complaint.clause.as_ref()?)),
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
