//! Shows one server of a service to a dump or a debugger.

use wavetank_process::{Input, fs::simulated::disk::Files, service::Instruction};

use crate::{
    cluster::{backdrop::Stacks, dump, server::SimulatedServer, world::World},
    environment::time::{Span, Time},
    limits::debugger,
};

impl SimulatedServer {
    /// Comes before each input of a service, if a trace is kept.
    pub(super) fn note_input(&mut self, input: &Input, world: &mut World) {
        let event = world.shown_events;
        dump::update(|dump| dump.server(self.id).last_input = event);
        if *input == Input::Start {
            dump::update(|dump| dump.server(self.id).disk_at_start = Some(self.disk.process_files()));
            if let Some(clues) = world.backdrop().and_then(|it| it.clues.get_mut(&self.id)) {
                clues.serves = false;
            }
        }
        if debugger::stops(self.id, event) {
            self.instruct(Instruction::AwaitDebugger(event));
        }
    }

    pub(in crate::cluster) fn stacks(&mut self, now: Time) -> Stacks {
        let now = self.clock.read(now).0;
        let threads = self.process.as_mut().map(|process| process.threads()).unwrap_or_default();
        threads
            .into_iter()
            .map(|thread| {
                let waited = Span::from_nanos(now.saturating_sub(thread.since));
                (thread, waited)
            })
            .collect()
    }

    /// Returns the files that a kill would leave. A process that has failed has ended the run before the disk has
    /// got its last operations.
    pub(in crate::cluster) fn present_files(&self, has_failed: bool) -> Files {
        let of_process = self.files.borrow();
        let mut files = if has_failed { of_process.clone() } else { self.disk.process_files() };
        files.attributes.extend(of_process.attributes.clone());
        files
    }
}
