//! Fails a run for what the user's functions, a log line or an assertion say about a service.

use wavetank_process::{
    Service,
    counter::Counter,
    lack::{Lack, Weight},
    log_line::template_of,
    raft_core::NodeId,
    service::{Call, Finding, plain_text},
    service_branches,
};

use super::history;
use crate::{
    checking::checks::{About, Complaint, ComplaintKind},
    cluster::world::World,
};

/// An exploration lists a warning in its summary, and a scenario below its verdict. After a doubt, both are
/// inconclusive unless they have a violation.
pub(super) fn note_lack(lack: Lack, world: &mut World) {
    if lack.weight < Weight::Doubt
        && let Some(backdrop) = world.journal.backdrop()
    {
        backdrop.warnings.insert(lack.to_string());
    }
    world.statistics.increment(Counter::Lack(lack));
}

/// A signature masks the numbers in a reason. But those in a name that the user has chosen do not vary.
fn named(kind: ComplaintKind, name: &str, clause: Option<&str>) -> Complaint {
    let context = Vec::from_iter((template_of(name) != name).then(|| name.to_owned()));
    Complaint { kind, words: name.to_owned(), clause: clause.map(str::to_owned), context: Some(context) }
}

pub(super) fn forbidden_line(server: NodeId, part: &str, line: &str, service: &Service, world: &mut World) {
    let invariant = service.spell("no server logs a line that matches `ForbiddenLogs`");
    let mut complaint = named(ComplaintKind::ForbiddenLog, part, Some(&invariant));
    complaint.context.get_or_insert_default().push(template_of(line));
    let message = format!("{server} logs the forbidden text \"{part}\"\n  {line}");
    world.complain(complaint, message, About::default().servers([server]));
}

pub(super) fn failed_assertion(server: NodeId, name: &str, details: &str, world: &mut World) {
    let message = format!("{server} fails the assertion \"{name}\"\n{details}");
    world.complain(named(ComplaintKind::Assertion, name, None), message, About::default().servers([server]));
}

pub(super) fn of_call(id @ (server, _): (NodeId, u64), finding: &Finding, world: &mut World) {
    let Some(&position) = world.service.history.positions.get(&id) else { return };
    match finding {
        Finding::Fail { kind, details } => {
            let call = &world.service.history.calls[position];
            let mut message = format!("{kind}, in {}", describe(call));
            let details = Some(plain_text(details)).filter(|text| !details.is_null() && !text.is_empty());
            message.extend(details.map(|details| format!(": {details}")));
            let complaint =
                named(ComplaintKind::FailedOperation, kind, Some("no operation sees a wrong result"));
            let about = about_calls(&[call]);
            world.complain(complaint, message, about);
        }
        Finding::Agree { subject, index, value } => {
            let index = plain_text(index);
            let value = plain_text(value);
            if history::reserve(server, subject.len() + index.len() + value.len(), world) {
                compare(position, subject, &index, &value, world);
            }
        }
    }
}

fn compare(position: usize, subject: &str, index: &str, value: &str, world: &mut World) {
    let history = &mut world.service.history;
    let stated = history.stated.entry((subject.to_owned(), index.to_owned()));
    let (first_position, first_value) = stated.or_insert_with(|| (position, value.to_owned()));
    let [first, call] = [*first_position, position].map(|position| &history.calls[position]);
    if first_value != value {
        let message = format!(
            "operations disagree on {subject} at {index}\n  {} sees {first_value}\n  {} sees {value}",
            describe(first),
            describe(call)
        );
        let invariant = "all operations see the same value of a subject at the same index";
        let about = about_calls(&[first, call]);
        return world.complain(
            named(ComplaintKind::DifferentValues, subject, Some(invariant)),
            message,
            about,
        );
    }
    let is_other_server = first.server != call.server;
    world.statistics.count(if is_other_server {
        service_branches::VALUE_AGREED
    } else {
        service_branches::VALUE_STATED
    });
}

fn describe(call: &Call) -> String {
    format!("{} ({} on n{})", call.arguments.caller(), call.arguments.name, call.server)
}

fn about_calls(calls: &[&Call]) -> About {
    About {
        calls: calls.iter().map(|call| call.arguments.request()).collect(),
        servers: calls.iter().filter_map(|call| NodeId::new(call.server)).collect(),
        ..About::default()
    }
}
