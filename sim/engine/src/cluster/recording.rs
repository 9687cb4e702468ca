//! Records and replays runs. A recording is the list of actions applied to the servers and clients
//! during a run.
//!
//! Replaying a recording requires neither an event queue nor a shared clock. Each [`Entry`]
//! identifies a message or disk request by the event that caused it, and stores how far the
//! affected server's clock advanced. This ensures that every process receives the same inputs
//! again. If an entry is omitted, neither the entry nor its effects occur.

use std::{collections::BTreeSet, sync::Arc};

use wavetank_process::raft_core::NodeId;

use super::{Cluster, ClusterOptions, Entry, Journal, Keep, Subject};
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
    pub fn take_recording(&mut self) -> Vec<Entry> {
        self.record_choices();
        self.world.journal.take_recording()
    }

    /// Adds the choices since the last entry to that entry.
    pub(super) fn record_choices(&mut self) {
        if let Some(last) = self.world.journal.last_recorded()
            && !self.world.scheduler.is_manual()
        {
            last.choices.append(&mut self.world.choices.take_noted());
        }
    }

    /// Adds an entry, if a recording is kept.
    pub(super) fn record(&mut self, action: impl FnOnce() -> Action) {
        if self.world.scheduler.is_manual() {
            return;
        }
        let event = self.events();
        let now = self.now();
        self.world.journal.record(|| {
            let action = action();
            let clock =
                action.servers().first().map_or(0, |server| self.simulated[*server].clock.record(now));
            Entry { event, clock, action, choices: Vec::new() }
        });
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
        Self::for_recording(options, Subject { programs, recorder, checks }, keep.into())
    }

    pub fn for_recording(options: ClusterOptions, subject: Subject<'_>, journal: Journal) -> Self {
        let options = ClusterOptions { network: NetworkOptions::default(), ..options };
        let mut cluster = Self::switched_off(options, subject, Choices::new(Given::default()), journal);
        cluster.world.scheduler.stop();
        cluster
    }

    /// Stops virtual time. Messages stay in flight until an action delivers them. Messages that are
    /// held, or whose link is cut, are never delivered.
    pub fn stop_time(&mut self) {
        self.record_choices();
        self.world.scheduler.stop();
        self.simulated.iter_mut().for_each(|server| server.forget_timers());
        (0..self.clients.len()).for_each(|client| self.forget_client_timer(client));
        let network = &self.world.network;
        let cut = network.in_flight().filter(|message| network.is_cut(message.from, message.id.to));
        for message in cut.map(|message| message.id).collect::<Vec<_>>() {
            self.world.network.hold(message);
        }
    }

    /// Carries out an action now. No time passes, except that a server whose timer fires finds its
    /// clock at that moment.
    pub fn act(&mut self, action: Action) -> Applied {
        self.play(&Entry { event: self.world.journal.events(), clock: 0, action, choices: Vec::new() })
    }

    /// Returns a server's local time at the last action that affected it.
    pub fn last_clock(&self, server: NodeId) -> Span {
        Span::from_nanos(self.simulated[server].clock.recorded().0)
    }

    /// Makes these the next random choices. All later ones are the mildest.
    pub fn choose(&mut self, choices: &[u64]) {
        self.world.choices.set_source(Given::new(choices));
    }

    /// Lets time pass again after a recording was played. The messages `in_flight` are still in
    /// flight, and all others are lost. The disks answer all open requests now. All further choices
    /// come from this seed.
    pub fn resume_time(&mut self, in_flight: &BTreeSet<MessageId>, seed: u64) {
        self.world.scheduler.resume();
        // These choices were not made anew, but given with the recording.
        _ = self.world.choices.take_noted();
        for message in self.world.network.in_flight().map(|message| message.id).collect::<Vec<_>>() {
            if in_flight.contains(&message) {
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
            for request in self.open_requests(server) {
                _ = self.answer(server, request);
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
    pub fn reseed(&mut self, seed: u64) {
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
        self.world.journal.renumber(*event);
        let before = match action.servers().first() {
            None => None,
            Some(id) => {
                let (server, world) = self.server_mut(*id)?;
                let before = (*id, server.clock);
                let deadline = server.deadline().filter(|_| matches!(action, Action::Wake(_)));
                world.scheduler.move_to(server.clock.replay(world.now(), clock, deadline));
                Some(before)
            }
        };
        for server in self.simulated.iter_mut().filter(|server| !server.clock.is_held(self.world.now())) {
            server.clock.hold(self.world.now());
        }
        self.choose(choices);
        let applied = if only_clock { Ok(Effect::Done) } else { self.apply(action.clone()) };
        match (&applied, before) {
            (Ok(_) | Err(Impossible::NeverSettles(_)), _) => {
                self.world.journal.record(|| {
                    // Messages stay in flight while a recording is played, so this is another delivery.
                    let action = match *action {
                        Action::Redeliver(message) => Action::Deliver(message),
                        ref action => action.clone(),
                    };
                    Entry { action, ..entry.clone() }
                });
            }
            // An impossible entry takes no time, so the run is the same as without it.
            (Err(_), Some((id, clock))) => self.simulated[id].clock = clock,
            (Err(_), None) => (),
        }
        applied
    }
}
