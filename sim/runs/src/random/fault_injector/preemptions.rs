//! Preempts server threads between their critical sections.
//!
//! A preempted thread only causes harm if its server's state changes in the meantime, which is what
//! other faults bring about. Preemption therefore runs concurrently with those faults. In a run
//! with preemption, every server always has a few preemption points armed, and most preempted
//! threads stay suspended until their server's term or role changes.
//!
//! Every place that the run has reached is equally likely to be chosen. Making a random choice at
//! each lock acquisition would almost always hit the hot loops, and hardly ever the election code.

use litemap::LiteMap;
use wavetank_process::{Observation, raft_core::NodeId};

use super::{Fault, FaultKind, Turn, Watch};
use wavetank_engine::{
    cluster::{Cluster, Status, action::Action, position},
    environment::{
        choices::{Site, labels},
        time::Time,
    },
};

/// After this many of the longest election timeouts without a new thread, a server is resumed anyway.
const MAX_TIMEOUTS: u64 = 4;

/// What a thread that is held waits for.
#[derive(Clone, Copy, Debug)]
enum Awaited {
    Nothing,
    /// Another term or role of its server.
    OtherRoleOrTerm,
    /// That, and a new leader, whose entries may then meet what the thread does.
    Leader,
}

const AWAITED: [Awaited; 4] = [Awaited::Nothing, Awaited::OtherRoleOrTerm, Awaited::Leader, Awaited::Leader];

/// A thread stays for up to two to the power of this many events after what it has waited for.
const MAX_DOUBLINGS: u64 = 7;

/// The preemptions of one run.
#[derive(Default)]
pub(super) struct Preemptions {
    /// The places that the run has come to, in that order.
    places: Vec<String>,
    ongoing: LiteMap<NodeId, Ongoing>,
}

/// A server from the choice of its places until it is resumed.
struct Ongoing {
    until: Time,
    held_threads: u64,
    /// What the last of them waits for. It has come to the rarest place.
    awaited: Awaited,
    /// The server, and the number of elections, when it was held.
    state: Option<Observation>,
    elections: u64,
    /// The event at which they go on. `None` while they wait.
    last_event: Option<u64>,
}

impl Fault for Preemptions {
    /// Chooses places, notices the threads that are held, and resumes the servers whose time has come.
    fn after_event(&mut self, turn: &mut Turn<'_>) -> Watch {
        let places_per_server = turn.budget.preemptions;
        if places_per_server == 0 {
            return Watch::Idle;
        }
        // Reports list this fault even if no thread is ever held.
        turn.counters.of(FaultKind::Preemption);
        let known = self.places.len();
        self.places.extend_from_slice(&turn.cluster.places()[known..]);
        for server in turn.cluster.ids() {
            // To resume a paused server would end its pause too.
            if *turn.cluster.status(position(server)) != Status::Up {
                continue;
            }
            // A crash, or the end of another fault, may have ended its preemption.
            if turn.cluster.server(server).held_threads().is_none() {
                self.ongoing.remove(&server);
                for _ in 0..places_per_server.min(self.places.len() as u64) {
                    let place = turn.choices.pick(site(server), &self.places);
                    preempt(turn, server, place);
                }
                continue;
            }
            for place in &self.places[known..] {
                if turn.choices.chance(site(server), places_per_server, self.places.len() as u64) {
                    preempt(turn, server, place);
                }
            }
            let ongoing =
                self.ongoing.entry(server).or_insert_with(|| Ongoing::beginning(server, turn.cluster));
            ongoing.watch(server, turn);
        }
        Watch::Active
    }
}

impl Ongoing {
    fn beginning(server: NodeId, cluster: &Cluster) -> Self {
        Self {
            until: cluster.now() + cluster.options().longest_election_timeout() * MAX_TIMEOUTS,
            held_threads: 0,
            awaited: Awaited::Nothing,
            state: cluster.shown(server),
            elections: cluster.elections(),
            last_event: None,
        }
    }

    fn watch(&mut self, server: NodeId, turn: &mut Turn<'_>) {
        let held_threads = turn.cluster.server(server).held_threads().unwrap_or_default().len() as u64;
        if self.held_threads < held_threads {
            turn.counters.of(FaultKind::Preemption).fired += held_threads - self.held_threads;
            let awaited = *turn.choices.pick(site(server), &AWAITED);
            *self = Self { held_threads, awaited, ..Self::beginning(server, turn.cluster) };
        }
        if 0 < held_threads && self.last_event.is_none() && self.is_wait_over(server, turn.cluster) {
            // Each order of magnitude is as likely as the others.
            let delay = 1 << turn.choices.range(site(server), 0, MAX_DOUBLINGS);
            self.last_event = Some(turn.cluster.events() + delay);
        }
        let is_due = self.last_event.is_some_and(|last| last <= turn.cluster.events());
        if is_due || self.until <= turn.cluster.now() {
            let progress = |state: Observation| (state.term, state.role, state.last, state.commit);
            if self.state.map(progress) != turn.cluster.shown(server).map(progress) {
                (0..held_threads).for_each(|_| turn.counters.count_optional(FaultKind::Preemption));
            }
            // This fails if a violation has ended the run.
            _ = turn.cluster.apply(Action::Resume(server));
        }
    }

    fn is_wait_over(&self, server: NodeId, cluster: &Cluster) -> bool {
        let term_and_role = |state: Observation| (state.term, state.role);
        let has_changed = self.state.map(term_and_role) != cluster.shown(server).map(term_and_role);
        match self.awaited {
            Awaited::Nothing => true,
            Awaited::OtherRoleOrTerm => has_changed,
            Awaited::Leader => has_changed && self.elections < cluster.elections(),
        }
    }
}

fn preempt(turn: &mut Turn<'_>, server: NodeId, place: &str) {
    // A server that is still starting refuses.
    _ = turn.cluster.apply(Action::Preempt { server, place: place.to_owned() });
}

fn site(server: NodeId) -> Site {
    Site::of(labels::FAULT_PREEMPTION, server.number())
}
