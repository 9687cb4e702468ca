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

/// Where the threads of any server can be held.
#[derive(Clone, Default)]
pub(crate) struct PreemptionPoints {
    /// In the order in which they were first reached.
    places: Vec<String>,
    /// Whether no more threads will be held in this run.
    is_over: bool,
}

impl PreemptionPoints {
    pub(crate) fn places(&self) -> &[String] {
        &self.places
    }

    pub(crate) fn stop(&mut self) {
        self.is_over = true;
    }
}

/// What preemption has done to all processes of a server.
#[derive(Clone, Default)]
pub(super) struct PreemptionHistory {
    /// The places at which a thread was ever held.
    held_places: BTreeSet<String>,
    /// The last request for a class of places, until a thread is held.
    request: Option<String>,
    /// The place of the first thread that was held after each request.
    outcomes: BTreeMap<String, String>,
}

/// The preempted threads of one process.
#[derive(Clone, Default)]
pub(super) struct HeldThreads {
    places: Option<Vec<String>>,
    /// By the server's clock.
    excused_until: LocalTime,
}

impl SimulatedServer {
    /// Returns the places at which threads are held, oldest first. Returns `None` unless preemption was
    /// requested and the server has not been resumed since.
    pub fn held_threads(&self) -> Option<&[String]> {
        self.incarnation.as_ref()?.threads.places.as_deref()
    }

    /// Whether a thread was ever held for this request, which names a place or a class of places.
    pub fn was_preempted(&self, request: &str) -> bool {
        self.preemptions.held_places.contains(request) || self.struck_place(request).is_some()
    }

    /// Returns the place at which this request has held a thread. The place differs from the
    /// request if the request names a class of places.
    pub fn struck_place(&self, request: &str) -> Option<&String> {
        self.preemptions.outcomes.get(request)
    }

    fn preemption(&mut self) -> Option<&mut Preemption> {
        if !self.software.declared().is_preemptible {
            return None;
        }
        Some(self.process_mut()?.threads()?.preemption())
    }

    /// Tells the process whether it can stop looking for threads to hold.
    pub(super) fn announce_end_of_preemption(&mut self, world: &World) {
        if let Some(preemption) = self.preemption() {
            // A `HoldAt` that was queued during a file operation must still take effect.
            preemption.is_over = world.preemption.is_over && preemption.orders.is_empty();
        }
    }

    /// Orders the process to hold the next thread that comes to this place.
    pub(super) fn preempt(&mut self, place: &str) -> Result<(), Impossible> {
        self.must_run()?;
        let preemption = self.preemption().ok_or(Impossible::NotPreemptible)?;
        preemption.orders.push(PreemptionOrder::HoldAt(place.to_owned()));
        self.running().threads.places.get_or_insert_default();
        self.preemptions.request = matches!(Hold::decode(place), Hold::In(..)).then(|| place.to_owned());
        Ok(())
    }

    /// Orders the process to let its threads go on. Returns how many were held, or `None` if there was no
    /// preemption.
    pub(super) fn end_preemption(&mut self, world: &World) -> Option<u64> {
        let held = self.running().threads.places.take()?.len() as u64;
        self.preemption()?.orders.push(PreemptionOrder::Resume);
        if 0 < held {
            let excused = world.observed[self.id].election_timeout * EXCUSED_TIMEOUTS;
            self.running().threads.excused_until = self.clock.read(world.now()).after(excused.as_nanos());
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
            if !world.preemption.places.contains(&place) {
                world.preemption.places.push(place);
            }
        }
        for Preempted { place, before, .. } in preempted {
            // A process that waits for its disk may get its order to resume only after this input.
            if let Some(held) = &mut self.running().threads.places {
                held.push(place.clone());
            }
            if let Some(request) = self.preemptions.request.take() {
                self.preemptions.outcomes.insert(request, place.clone());
            }
            self.preemptions.held_places.insert(place.clone());
            world.note(None, || What::Preempted { server: self.id, place, before });
        }
    }

    /// Whether the server may be late, because one of its threads is held or has just been.
    pub(super) fn may_be_late(&self, clock: LocalTime) -> bool {
        let holds_thread = self.held_threads().is_some_and(|held| !held.is_empty());
        holds_thread || self.incarnation.as_ref().is_some_and(|it| clock < it.threads.excused_until)
    }
}
