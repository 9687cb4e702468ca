//! Collects the calls of the user's functions from all servers, for the user's check.
//!
//! The history is kept outside the processes, so no crash loses a part of it.

use wavetank_process::{
    Abort, Service,
    counter::Counter,
    raft_core::NodeId,
    service::{Arguments, Call, Ending, Function, OperationKind, Recorded, SETUP, STARTED},
    service_branches,
};

use crate::{
    cluster::{black_box_state::Setup, panics::Panic, world::World},
    environment::time::Time,
};

/// Limits the total size of the values that one run records. Each value is also charged
/// `BYTES_PER_RECORD`, which approximates its JSON overhead.
const MAX_MIB: usize = 32;
const BYTES_PER_RECORD: usize = 32;

/// A long operation counts as working once it has this many records. It may never return successfully, and its
/// first record may contain only its arguments.
const WORKING_RECORDS: usize = 2;

pub(super) fn begin(
    id @ (server, _): (NodeId, u64),
    arguments: &Arguments,
    service: &Service,
    world: &mut World,
) {
    if service.kind_of(&arguments.name) != OperationKind::Request {
        world.statistics.increment(Counter::Tried(arguments.name.clone()));
    }
    if arguments.name == STARTED && arguments.is_of_operator() {
        world.service.starting.insert(server);
    }
    let history = &mut world.service.history;
    history.positions.insert(id, history.calls.len());
    history.calls.push(Call {
        arguments: arguments.clone(),
        server: server.number(),
        start: world.scheduler.now().0,
        error: Some(Call::NOT_RETURNED.to_owned()),
        ..Call::default()
    });
    if let Some(backdrop) = world.journal.backdrop() {
        backdrop.calls.insert(arguments.record_target(), arguments.request());
    }
}

/// Counts the bytes of a value. Returns `false`, and ends the run, if the history has no room for them.
pub(super) fn reserve(server: NodeId, bytes: usize, world: &mut World) -> bool {
    world.service.history.bytes += BYTES_PER_RECORD + bytes;
    let has_room = world.service.history.bytes <= MAX_MIB << 20;
    if !has_room {
        let words = format!("records a value beyond the {MAX_MIB} MiB that a history may have. Record less");
        let limit = Panic::Aborted(Abort::Unsupported(words));
        world.violate(limit.check(), limit.message_for(server), limit.cause(), limit.about());
    }
    has_room
}

pub(super) fn record(id @ (server, _): (NodeId, u64), value: &str, service: &Service, world: &mut World) {
    if !reserve(server, value.len(), world) {
        return;
    }
    let Some(call) = world.service.history.call(id) else { return };
    call.records.extend(Recorded::new(world.scheduler.now().0, value.to_owned()));
    let long = service.operation(&call.arguments.name).filter(|it| it.kind == OperationKind::Long);
    if let Some(operation) = long.filter(|_| call.records.len() == WORKING_RECORDS) {
        world.statistics.increment(operation.successes());
    }
    world.statistics.count(service_branches::VALUE_RECORDED);
}

pub(super) fn finish(id @ (server, _): (NodeId, u64), ending: &Ending, service: &Service, world: &mut World) {
    let Some(call) = world.service.history.call(id) else { return };
    call.error = None;
    match ending {
        Ending::Succeeded(value) => call.arguments.value += value,
        Ending::Refused => call.is_refused = true,
        Ending::Unknown(error) => call.error = Some(error.clone()),
    }
    call.end = call.error.is_none().then_some(world.scheduler.now().0);

    let name = &*call.arguments.name;
    let is_counted = service.kind_of(name) == OperationKind::Long && WORKING_RECORDS <= call.records.len();
    // Without keys, the simulator cannot tell which requests are writes.
    let is_own_request = service.operation(name).is_some_and(|it| it.kind == OperationKind::Request);
    let is_write =
        matches!(name, "Put" | "Delete" | "Append") || is_own_request && !service.has(Function::Get);
    let start = Time(call.start);
    if service.election_timeout <= world.scheduler.now().since(start).0 {
        world.service.slow_functions.insert(name.to_owned());
    }
    match (name, ending, service.operation(name)) {
        (SETUP, Ending::Succeeded(result), _) => {
            world.reach(server, service_branches::SET_UP);
            world.service.setup = Setup::Done;
            world.service.setup_result = result.as_str().into();
        }
        (STARTED, Ending::Succeeded(_), None) => _ = world.service.starting.remove(&server),
        (SETUP, ..) => world.service.setup = world.service.setup.failed_on(server, world),
        (_, Ending::Succeeded(_), Some(operation)) if !is_counted => {
            world.statistics.increment(operation.successes());
        }
        _ => (),
    }
    if is_write && matches!(ending, Ending::Succeeded(_)) {
        count_outages(server, start, world);
    }
}

/// Counts the members that were down during the whole of a successful write.
fn count_outages(writer: NodeId, start: Time, world: &mut World) {
    let first_writer = *world.service.outages.first_writer.get_or_insert(writer);
    let first_leader = world.service.statuses.elected.first().copied().unwrap_or(first_writer);
    for member in world.service.roster.known_to(writer) {
        let went_down_before = world.service.outages.since.get(&member).is_some_and(|since| *since <= start);
        if went_down_before && !world.observed[member].hears {
            let founders = world.options.voters;
            world.statistics.increment(Counter::ServedWithout { server: member.number(), founders });
            if member == first_leader {
                world.statistics.count(service_branches::SERVED_WITHOUT_FIRST_LEADER);
            }
        }
    }
}
