//! Looks into the servers of a service, for a dump or a debugger.

use wavetank_process::{Input, fs::simulated::disk::Files, service::Instruction};

use crate::{
    cluster::{Cluster, server::SimulatedServer, stacks::stacks, world::World},
    limits::debugger,
};

/// Comes before each input of a service, if a trace is kept.
pub(super) fn note_input(input: &Input, server: &mut SimulatedServer, world: &mut World) {
    let id = server.id();
    let event = world.journal.shown_events();
    let is_start = *input == Input::Start;
    if let Some(dump) = world.journal.dump() {
        dump.server(id).last_input = event;
        if is_start {
            dump.server(id).disk_at_start = Some(server.disk.process_files());
        }
    }
    if is_start && let Some(clues) = world.journal.backdrop().and_then(|it| it.clues.get_mut(&id)) {
        clues.serves = false;
    }
    if debugger::stops(id, event) {
        server.instruct(Instruction::AwaitDebugger(event));
    }
}

/// Completes the dump, if one is open. Call this only between events.
pub(super) fn finish_dump(Cluster { simulated, world, .. }: &mut Cluster) {
    let Some(dump) = world.journal.dump() else { return };
    let fatal = world.checker.violation().filter(|violation| violation.ends_process());
    for server in simulated.iter_mut() {
        let has_failed = fatal.is_some_and(|violation| violation.about.servers.contains(&server.id()));
        let dumped = dump.server(server.id());
        dumped.disk = present_files(server, has_failed);
        dumped.stacks = stacks(server, world.scheduler.now());
    }
    dump.calls.clone_from(&world.service.history.calls);
    dump.history = world.recorder.write().unwrap_or_default();
    world.journal.send_dump();
}

/// Returns the files that a kill would leave. A process that has failed has ended the run before the disk has
/// got its last operations.
fn present_files(server: &SimulatedServer, has_failed: bool) -> Files {
    let Some(of_process) = server.files() else { return server.disk.process_files() };
    let mut files = if has_failed { of_process.clone() } else { server.disk.process_files() };
    files.attributes.extend(of_process.attributes.clone());
    files
}
