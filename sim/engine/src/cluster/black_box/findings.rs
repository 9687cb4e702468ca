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
    checking::{checks::About, names},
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
fn named(name: &str) -> About {
    let context = (template_of(name) != name).then(|| name.to_owned());
    About { reason: Some(name.into()), context: Some(context.into_iter().collect()), ..About::default() }
}

pub(super) fn forbidden_line(server: NodeId, part: &str, line: &str, service: &Service, world: &mut World) {
    let about = named(part);
    let context = about.context.iter().flatten().cloned().chain([template_of(line)]).collect();
    let about = About {
        kind: Some("forbidden-log".into()),
        clause: Some(service.spell("no server logs a line that matches `ForbiddenLogs`").into()),
        context: Some(context),
        ..about
    };
    let message = format!("{server} logs the forbidden text \"{part}\"\n  {line}");
    world.violate(names::ASSERTION, message, about.servers([server]));
}

pub(super) fn failed_assertion(server: NodeId, name: &str, details: &str, world: &mut World) {
    let message = format!("{server} fails the assertion \"{name}\"\n{details}");
    world.violate(names::ASSERTION, message, named(name).servers([server]));
}

pub(super) fn of_call(id @ (server, _): (NodeId, u64), finding: &Finding, world: &mut World) {
    let Some(&position) = world.service.history.positions.get(&id) else { return };
    match finding {
        Finding::Fail { kind, details } => {
            let call = &world.service.history.calls[position];
            let mut message = format!("{kind}, in {}", describe(call));
            let details = Some(plain_text(details)).filter(|text| !details.is_null() && !text.is_empty());
            message.extend(details.map(|details| format!(": {details}")));
            let about = about_calls(kind, "operation-failed", "no operation sees a wrong result", &[call]);
            world.violate(names::ASSERTION, message, about);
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
        let about = about_calls(subject, "values-differ", invariant, &[first, call]);
        return world.violate(names::ASSERTION, message, about);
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

fn about_calls(name: &str, kind: &str, invariant: &str, calls: &[&Call]) -> About {
    About {
        kind: Some(kind.into()),
        clause: Some(invariant.into()),
        calls: calls.iter().map(|call| call.arguments.request()).collect(),
        servers: calls.iter().filter_map(|call| NodeId::new(call.server)).collect(),
        ..named(name)
    }
}
