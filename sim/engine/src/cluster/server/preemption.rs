//! The simulator's side of [preemption](wavetank_process::preemption).

use std::{
    collections::{BTreeMap, BTreeSet},
    mem,
};

use wavetank_process::{
    Input, LocalTime,
    preemption::{Hold, Preempted, Preemption, PreemptionOrder},
};

use super::SimulatedServer;
use crate::cluster::{action::Impossible, event::What, world::World};

/// For this many election timeouts after its threads go on, rules about time still excuse a server. It may
/// take that long until a leader has noticed that it has no quorum.
const EXCUSED_TIMEOUTS: u64 = 5;

/// What preemption has done to a server.
#[derive(Clone, Debug, Default)]
pub(in crate::cluster) struct Preemptions {
    /// The places at which a thread was ever held.
    pub(in crate::cluster) struck: BTreeSet<String>,
    /// The place of each thread that is held. `None` unless its process was told to hold one, and not yet to
    /// resume.
    pub(in crate::cluster) held_threads: Option<Vec<String>>,
    /// The last request for a class of places, until a thread is held.
    request: Option<String>,
    /// The place of the first thread that was held after each request.
    pub(in crate::cluster) outcomes: BTreeMap<String, String>,
    /// By the server's clock.
    excused_until: LocalTime,
}

impl Preemptions {
    /// The process has ended, and its threads with it.
    pub(super) fn end_process(&mut self) {
        self.held_threads = None;
        self.excused_until = LocalTime(0);
    }
}

impl SimulatedServer {
    pub(super) fn preemption(&mut self) -> Option<&mut Preemption> {
        self.process.as_mut().filter(|_| self.declared.is_preemptible)?.preemption()
    }

    /// Orders the process to hold the next thread that comes to this place.
    pub(super) fn preempt(&mut self, place: &str) -> Result<(), Impossible> {
        self.must_run()?;
        let preemption = self.preemption().ok_or(Impossible::NotPreemptible)?;
        preemption.orders.push(PreemptionOrder::HoldAt(place.to_owned()));
        self.preemptions.held_threads.get_or_insert_default();
        self.preemptions.request = matches!(Hold::decode(place), Hold::In(..)).then(|| place.to_owned());
        Ok(())
    }

    /// Orders the process to let its threads go on. Returns how many were held, or `None` if there was no
    /// preemption.
    pub(super) fn end_preemption(&mut self, world: &World) -> Option<u64> {
        let held = self.preemptions.held_threads.take()?.len() as u64;
        self.preemption()?.orders.push(PreemptionOrder::Resume);
        if 0 < held {
            let excused = world.observed[self.id].election_timeout * EXCUSED_TIMEOUTS;
            self.preemptions.excused_until = self.clock.read(world.now).after(excused.as_nanos());
        }
        Some(held)
    }

    /// Wakes the process if there are orders for it.
    pub(in crate::cluster) fn pass_on_preemption(&mut self, world: &mut World) {
        if self.preemption().is_some_and(|preemption| !preemption.orders.is_empty()) {
            self.handle(world, Input::Timer);
        }
    }

    /// Takes what the process has said about its threads during an input.
    pub(super) fn note_preemption(&mut self, world: &mut World) {
        let Some(preemption) = self.preemption() else { return };
        let new_places = mem::take(&mut preemption.new_places);
        let preempted = mem::take(&mut preemption.preempted);
        for place in new_places {
            if !world.places.contains(&place) {
                world.places.push(place);
            }
        }
        for Preempted { place, before, .. } in preempted {
            // A process that waits for its disk may get its order to resume only after this input.
            if let Some(held) = &mut self.preemptions.held_threads {
                held.push(place.clone());
            }
            if let Some(request) = self.preemptions.request.take() {
                self.preemptions.outcomes.insert(request, place.clone());
            }
            self.preemptions.struck.insert(place.clone());
            world.note(None, || What::Preempted { server: self.id, place, before });
        }
    }

    /// Whether the server may be late, because one of its threads is held or has just been.
    pub(super) fn may_be_late(&self, clock: LocalTime) -> bool {
        let holds_thread = self.preemptions.held_threads.as_ref().is_some_and(|held| !held.is_empty());
        holds_thread || clock < self.preemptions.excused_until
    }
}
