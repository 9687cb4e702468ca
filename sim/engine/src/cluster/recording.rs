//! Records and replays runs. A recording is the list of actions applied to the servers and clients
//! during a run.
//!
//! Replaying a recording requires neither an event queue nor a shared clock. Each [`Entry`]
//! identifies a message or disk request by the event that caused it, and stores how far the
//! affected server's clock advanced. This ensures that every process receives the same inputs
//! again. If an entry is omitted, neither the entry nor its effects occur.

use std::{collections::BTreeSet, sync::Arc};

use wavetank_process::raft_core::NodeId;

use super::{Cluster, ClusterOptions, Entry, Keep};
use crate::{
    checking::checks::Check,
    cluster::{
        action::{Action, Applied, Effect, Impossible},
        implementation::Implementation,
    },
    environment::{
        choices::{Choices, Given, Random},
        client::Recorder,
        network::{MessageId, NetworkOptions},
        time::Span,
    },
};

/// Recording.
impl Cluster {
    /// Moves the recording out of the cluster. Empty if none is kept.
    pub(crate) fn take_recording(&mut self) -> Vec<Entry> {
        self.record_choices();
        self.world.recording.as_mut().map(std::mem::take).unwrap_or_default()
    }

    /// Adds the choices since the last entry to that entry.
    pub(super) fn record_choices(&mut self) {
        if let Some(last) = self.world.recording.as_mut().and_then(|entries| entries.last_mut())
            && !self.world.is_manual
        {
            last.choices.append(&mut self.world.choices.take_noted());
        }
    }

    /// Adds an entry, if a recording is kept.
    pub(super) fn record(&mut self, action: impl FnOnce() -> Action) {
        let Some(entries) = self.world.recording.as_mut().filter(|_| !self.world.is_manual) else { return };
        let action = action();
        let server = action.servers().first().copied();
        let clock = server.map_or(0, |server| self.simulated[server].look_at_clock(self.world.now));
        entries.push(Entry { event: self.world.events, clock, action, choices: Vec::new() });
    }
}

/// Playing.
impl Cluster {
    /// Creates a manually scheduled cluster, which only runs the actions passed to
    /// [`play`](Self::play). All servers are initially down.
    ///
    /// # Panics
    /// Panics if there are no implementations or no voters.
    pub fn listed(
        recorder: Box<dyn Recorder>,
        options: ClusterOptions,
        programs: &[Arc<dyn Implementation>],
        checks: Vec<Box<dyn Check>>,
        keep: Keep,
    ) -> Self {
        let options = ClusterOptions { network: NetworkOptions::default(), ..options };
        let choices = Choices::new(Given::default());
        let mut cluster = Self::switched_off(recorder, options, programs, checks, choices, keep);
        cluster.world.is_manual = true;
        cluster
    }

    /// Returns a server's local time at the last action that affected it.
    #[doc(hidden)] // Internal.
    pub fn last_clock(&self, server: NodeId) -> Span {
        Span::from_nanos(self.simulated[server].recorded_clock.0)
    }

    /// Gives the next event the number that it had in a recording. Messages and requests to disks then get
    /// the same ids as there.
    pub(crate) fn renumber(&mut self, event: u64) {
        self.world.events = event;
    }

    /// Makes these the next random choices. All later ones are the mildest.
    pub(crate) fn choose(&mut self, choices: &[u64]) {
        self.world.choices.set_source(Given::new(choices));
    }

    /// Lets time pass again after a recording was played. The messages `under_way` are still in
    /// flight, and all others are lost. The disks answer all open requests now. All further choices
    /// come from this seed.
    pub(crate) fn go_on(&mut self, under_way: &BTreeSet<MessageId>, seed: u64) {
        self.world.is_manual = false;
        // These choices were not made anew, but given with the recording.
        _ = self.world.choices.take_noted();
        for message in self.world.network.in_flight().map(|message| message.id).collect::<Vec<_>>() {
            if under_way.contains(&message) {
                self.world.network.release(message);
            } else {
                self.world.network.drop_message(message);
            }
        }
        self.reseed(seed);
        for server in self.ids() {
            // The open requests are answered in their order, before the process makes new ones to
            // the same files.
            self.simulated[server].forget_timers();
            for asked in self.simulated[server].open_requests() {
                _ = self.answer(server, asked);
            }
            self.simulated[server].reschedule(&mut self.world);
        }
        for client in 0..self.clients.len() {
            self.forget_client_timer(client);
            self.reschedule_client(client);
        }
    }

    /// Makes all further random choices from this seed, and chooses anew when the messages in
    /// flight arrive.
    pub(crate) fn reseed(&mut self, seed: u64) {
        self.world.choices.set_source(Random::new(seed));
        self.choose_new_latencies();
    }

    /// Replays one entry of a recording. For [`Action::Skew`], this only moves the server's clock
    /// forward.
    ///
    /// # Errors
    /// Returns an error if the action is not possible because the event that caused it did not
    /// occur.
    pub fn play(&mut self, entry: &Entry) -> Applied {
        let Entry { event, clock, action, choices } = entry;
        let forward = if let Action::Skew { forward, .. } = action { Some(forward.as_nanos()) } else { None };
        let (clock, only_clock) = (clock + forward.unwrap_or(0), forward.is_some());
        self.renumber(*event);
        let before = match action.servers().first() {
            None => None,
            Some(id) => {
                let (server, world) = self.server(*id)?;
                let before = (*id, server.clock, server.recorded_clock);
                world.move_to(server.move_clock(world.now, clock, matches!(action, Action::Wake(_))));
                Some(before)
            }
        };
        for server in self.simulated.iter_mut().filter(|server| !server.holds_clock(self.world.now)) {
            server.hold_clock(self.world.now);
        }
        self.choose(choices);
        let applied = if only_clock { Ok(Effect::Done) } else { self.apply(action.clone()) };
        match (&applied, before) {
            (Ok(_) | Err(Impossible::NeverSettles(_)), _) => {
                if let Some(entries) = &mut self.world.recording {
                    // Messages stay in flight while a recording is played, so this is another delivery.
                    let action = match *action {
                        Action::Redeliver(message) => Action::Deliver(message),
                        ref action => action.clone(),
                    };
                    entries.push(Entry { action, ..entry.clone() });
                }
            }
            // An impossible entry takes no time, so the run is the same as without it.
            (Err(_), Some((id, clock, recorded))) => {
                let server = &mut self.simulated[id];
                (server.clock, server.recorded_clock) = (clock, recorded);
            }
            (Err(_), None) => (),
        }
        applied
    }
}
