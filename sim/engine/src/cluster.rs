//! The core of the simulator: the servers with their disks and clocks, the network that connects
//! them, and the event loop that drives them.
//!
//! The simulation runs on a single thread, one event at a time, in virtual time. Every random
//! value, such as the latency of a message, is one of the run's [choices](crate::choices). After
//! each event, the [checks](crate::checking::checks) inspect the state that it changed.
//!
//! | type | purpose |
//! |---|---|
//! | `Cluster` | owns the servers, the clients and the `World`, and runs the next event |
//! | `SimulatedServer` | what survives a crash: a server's software, disk and clock |
//! | `Incarnation` | what a crash destroys: the process, its timer and its open requests |
//! | `World` | the parts that all servers share, such as the next four |
//! | `Scheduler` | virtual time and the queue of events |
//! | `Checker` | the entrance to the checks, and the first violation |
//! | `Journal` | the record of the run: fingerprint, trace and recording |
//! | `View` | what the engine can see of the servers: the state of a Raft, or the status of a black box |
//!
//! `SimulatedServer::handle` processes an input. It has access to the `World`, but never modifies
//! another server.
//!
//! The simulator does not inject faults itself. They come from the fault
//! injector or from a scenario, and always go through [`Cluster::apply`].
//!
//! See `ARCHITECTURE.md` for an end-to-end walkthrough of a single write.

mod panics;
pub mod implementation;
pub mod action;
pub mod backdrop;
pub mod event;
pub mod dump;
mod causes;
pub mod launcher;
mod self_audit;
mod options;
mod subject;
mod entry;
mod packet;
mod contents;
mod exchange;
mod state_lines;
mod timeline;
mod scheduler;
mod journal;
mod statistics;
mod black_box_state;
mod world;
mod verdicts;
mod server;
mod stacks;
mod view;
mod membership;
mod messages;
mod clients;
mod demand;
mod raft_view;
#[cfg(feature = "services")]
mod black_box;
pub mod trial;
pub mod profile;
mod creation;
mod digests;
mod queries;
mod apply;
mod recording;
mod copy;
mod state;

use std::rc::Rc;

use wavetank_process::{Input, counter::Counter, raft_core::NodeId};

use crate::{
    checking::{checks::Violation, rules::Rule},
    environment::{
        choices::Site,
        network::Interceptor,
        per_server::PerServer,
        shared::Shared,
        time::{Span, Time},
    },
};

pub use crate::environment::per_server::position;
use action::{Action, Applied, DiskRequestId, Effect};
#[cfg(feature = "services")]
pub use black_box::AsService;
pub use copy::Uncopied;
pub use demand::Demands;
pub use digests::with_digests;
pub use entry::{Entry, FIRST_ADDED, MAX_EVENT};
use event::{Event, What};
pub use journal::Keep;
pub use options::{ALL_FAULTS, ClusterOptions};
pub use packet::{Packet, Parcel};
use scheduler::{Scheduled, Scheduler};
pub use server::{Status, Unrecognised};
pub use state::State;
pub use statistics::Tally;
pub use statistics::{REJOINED_EMPTY, UNREACHABLE_REPORTED};
pub use subject::Subject;
use world::World;
pub use {journal::Journal, server::SimulatedServer, timeline::Moment};

#[doc(no_inline)]
pub use crate::limits::{cutoff, debugger};

/// Events within this time count as simultaneous. Disks that answer immediately do so a nanosecond
/// apart, to keep the order of their requests.
const MOMENT: Span = Span::from_nanos(1_000);

/// A simulated cluster.
pub struct Cluster {
    simulated: PerServer<Shared<SimulatedServer>>,
    clients: Vec<clients::SimulatedClient>,
    world: World,
}

/// The main loop.
impl Cluster {
    /// Runs the next event. Returns `false` if there are no more events or a violation has ended
    /// the run.
    pub fn step(&mut self) -> bool {
        self.dump_if_due();
        if self.world.is_over() {
            return false;
        }
        let Some(what) = self.world.scheduler.advance(&mut self.world.choices) else { return false };
        self.record_choices();
        // A message that cannot arrive is lost. The answer of a disk whose server is down is
        // dropped.
        match what {
            Scheduled::Arrival(message) => self.deliver_when_due(message),
            Scheduled::Answer { server, request } => _ = self.answer(server, request),
            Scheduled::Timer { server } => {
                if self.simulated[server].timer_fires(&mut self.world) {
                    self.wake(server);
                }
            }
            Scheduled::Client { client } => self.client_acts(client),
        }
        true
    }

    /// Runs the events that are due by `until`, stopping early if `goal` is reached. Returns `true`
    /// if `goal` was reached.
    pub fn run_until(&mut self, until: Time, mut goal: impl FnMut(&Self) -> bool) -> bool {
        let mut events_at_once = 0;
        while !goal(self) {
            let before = self.now();
            if self.scheduler().is_spinning()
                || self.next_event().is_none_or(|next| until < next)
                || !self.step()
            {
                return false;
            }
            events_at_once = if self.now() == before { events_at_once + 1 } else { 0 };
            self.world.scheduler.note_events_at_once(events_at_once);
        }
        true
    }

    /// Runs all events that are due by `until`, then advances virtual time to `until`.
    pub fn run_to(&mut self, until: Time) {
        self.run_until(until, |_| false);
        if !self.world.is_over() && !self.scheduler().is_spinning() {
            self.world.scheduler.move_to(until);
        }
    }

    /// Lets everything happen that takes no time.
    pub fn settle_moment(&mut self) {
        let now = self.now();
        self.run_to(now);
        while self.violation().is_none()
            && !self.scheduler().is_spinning()
            && let Some(next) = self.next_event().filter(|next| *next < now + MOMENT)
        {
            self.run_to(next);
        }
    }

    /// Returns the time at which the next event is due.
    pub fn next_event(&self) -> Option<Time> {
        self.world.scheduler.next_time()
    }
}

/// Inputs that do not come from the network.
impl Cluster {
    /// A disk has completed a request. After a crash, no process waits for the answer.
    fn answer(&mut self, server: NodeId, request: DiskRequestId) -> Applied {
        self.simulated[server].may_answer(request)?;
        self.record(|| Action::Answer { server, request });
        self.world.journal.count_event();
        self.simulated[server].disk_answers(&mut self.world, request);
        Ok(Effect::Done)
    }

    /// Makes the disks of these servers answer all requests, including those that are made
    /// meanwhile.
    fn answer_all(&mut self, is_among: impl Fn(NodeId) -> bool) {
        for server in self.ids().filter(|server| is_among(*server)) {
            while !self.world.is_over()
                && let Some(request) = self.simulated[server].next_request()
                && self.answer(server, request).is_ok()
            {}
        }
    }

    /// Tells a process that its deadline has come.
    fn wake(&mut self, server: NodeId) {
        self.record(|| Action::Wake(server));
        self.world.journal.count_event();
        self.simulated[server].handle(&mut self.world, Input::Timer);
    }
}

/// What the driver of a run may change without an action.
impl Cluster {
    /// Adds a scenario [step](What::Step) or [remark](What::Remark) to the trace as a heading.
    pub fn heading(&mut self, heading: What) {
        self.world.note(None, || heading);
    }

    pub fn journal_mut(&mut self) -> &mut Journal {
        &mut self.world.journal
    }

    pub fn scheduler_mut(&mut self) -> &mut Scheduler {
        &mut self.world.scheduler
    }

    pub fn interceptor_mut(&mut self) -> &mut Option<Box<Interceptor>> {
        &mut self.world.network.interceptor
    }

    /// Counts a coverage point.
    pub fn count(&mut self, name: &'static str) {
        self.world.statistics.count(name);
    }

    pub fn increment(&mut self, counter: Counter) {
        self.world.statistics.increment(counter);
    }

    /// Chooses a number below `bound` for the recovery phase, which a scenario can repeat.
    pub fn draw(&mut self, site: Site, bound: u64) -> u64 {
        self.world.choices.choose(site, bound)
    }

    /// Tells the processes that no more threads will be held.
    pub fn stop_preempting(&mut self) {
        self.world.preemption.stop();
    }

    /// The cluster as a whole has broken a rule. Returns whether the run fails.
    pub fn breaks(&mut self, rule: &'static Rule, message: &str) -> bool {
        self.world.breaks(rule, self.simulated.at(0).id(), message)
    }

    /// Tells reports which time limit the violation rests on, if there is a violation.
    pub fn note_time_limit(&mut self, words: String) {
        if self.world.is_over()
            && let Some(backdrop) = self.world.journal.backdrop()
        {
            backdrop.time_limit = Some(words);
        }
    }

    /// Moves the trace out of the cluster. The run's `violation` may also be a failed expectation, which no
    /// check has seen.
    pub fn take_trace(&mut self, violation: Option<&Violation>) -> Vec<Event> {
        if self.world.journal.keeps_trace() {
            Rc::clone(&self.world.view).finish_trace(self);
            stacks::note_stacks_of_stall(self, violation);
        }
        self.world.journal.take_trace()
    }

    /// Takes the dump once its event has passed. Call this only between events.
    fn dump_if_due(&mut self) {
        if self.world.journal.is_dump_due() {
            Rc::clone(&self.world.view).finish_dump(self);
        }
    }
}

impl std::fmt::Debug for Cluster {
    fn fmt(&self, f: &mut std::fmt::Formatter<'_>) -> std::fmt::Result {
        f.debug_struct("Cluster")
            .field("now", &self.world.now())
            .field("events", &self.world.journal.events())
            .field("fingerprint", &self.world.journal.fingerprint())
            .field("violation", &self.violation())
            .finish_non_exhaustive()
    }
}
