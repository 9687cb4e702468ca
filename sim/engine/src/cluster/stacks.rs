//! Asks processes where their threads wait. This may change how they would continue.

use super::{Cluster, backdrop::Stacks, panics, server::SimulatedServer};
use crate::{
    checking::{checks::Violation, names},
    environment::time::{Span, Time},
};

pub(super) fn note_stacks_of_stall(
    Cluster { simulated, world, .. }: &mut Cluster,
    violation: Option<&Violation>,
) {
    let now = world.now();
    if violation.is_some_and(|violation| names::is_about_inaction(&violation.check))
        && let Some(backdrop) = world.journal.backdrop()
    {
        for server in simulated.iter_mut() {
            backdrop.stacks.insert(server.id(), stacks(server, now));
        }
    }
}

pub(super) fn stacks(server: &mut SimulatedServer, now: Time) -> Stacks {
    let now = server.clock.read(now).0;
    let mut stacks = Stacks::new();
    // A subprocess that fails now must not cost the report.
    let threads = server.process_mut().and_then(|process| process.threads());
    let threads = threads.and_then(|threads| panics::catch(|| threads.stacks()).ok());
    for thread in threads.unwrap_or_default() {
        let waited = Span::from_nanos(now.saturating_sub(thread.since));
        stacks.push((thread, waited));
    }
    stacks
}
