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

use super::FaultCounters;
use crate::{
    cluster::{Cluster, Status, action::Action, position},
    environment::{
        choices::{Choices, Site, labels},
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
#[derive(Debug)]
pub(super) struct Preemptions {
    /// At how many places a server waits for threads.
    places_per_server: u64,
    /// The places that the run has come to, in that order.
    places: Vec<String>,
    ongoing: LiteMap<NodeId, Ongoing>,
}

/// A server from the choice of its places until it is resumed.
#[derive(Debug)]
struct Ongoing {
    until: Time,
    held_threads: u64,
    /// What the last of them waits for. It has come to the rarest place.
    awaited: Awaited,
    /// The server, and the number of elections, when it was held.
    shown: Option<Observation>,
    elections: u64,
    /// The event at which they go on. `None` while they wait.
    last_event: Option<u64>,
}

/// What one step works on.
pub(super) struct PreemptionTurn<'t> {
    pub(super) cluster: &'t mut Cluster,
    pub(super) choices: &'t mut Choices,
    pub(super) counters: &'t mut FaultCounters,
}

impl Preemptions {
    /// `None` for a run without them.
    pub(super) fn plan(places_per_server: u64) -> Option<Self> {
        (0 < places_per_server).then(|| Self {
            places_per_server,
            places: Vec::new(),
            ongoing: LiteMap::new(),
        })
    }

    /// Chooses places, notices the threads that are held, and resumes the servers whose time has come.
    pub(super) fn step(&mut self, turn: &mut PreemptionTurn<'_>) {
        let known = self.places.len();
        self.places.extend_from_slice(&turn.cluster.places()[known..]);
        for server in turn.cluster.ids().collect::<Vec<_>>() {
            // To resume a paused server would end its pause too.
            if *turn.cluster.status(position(server)) != Status::Up {
                continue;
            }
            // A crash, or the end of another fault, may have ended its preemption.
            if turn.cluster.held_threads(server).is_none() {
                self.begin(server, turn);
                continue;
            }
            for place in &self.places[known..] {
                if turn.choices.chance(site(server), self.places_per_server, self.places.len() as u64) {
                    turn.preempt(server, place);
                }
            }
            let ongoing =
                self.ongoing.entry(server).or_insert_with(|| Ongoing::beginning(server, turn.cluster));
            ongoing.watch(server, turn);
        }
    }

    fn begin(&mut self, server: NodeId, turn: &mut PreemptionTurn<'_>) {
        self.ongoing.remove(&server);
        for _ in 0..self.places_per_server.min(self.places.len() as u64) {
            let place = turn.choices.pick(site(server), &self.places);
            turn.preempt(server, place);
        }
    }
}

impl Ongoing {
    fn beginning(server: NodeId, cluster: &Cluster) -> Self {
        Self {
            until: cluster.now() + cluster.options().longest_election_timeout() * MAX_TIMEOUTS,
            held_threads: 0,
            awaited: Awaited::Nothing,
            shown: cluster.shown(server),
            elections: cluster.tally().elections,
            last_event: None,
        }
    }

    fn watch(&mut self, server: NodeId, turn: &mut PreemptionTurn<'_>) {
        let held_threads = turn.cluster.held_threads(server).unwrap_or_default().len() as u64;
        if self.held_threads < held_threads {
            turn.counters.fired += held_threads - self.held_threads;
            let awaited = *turn.choices.pick(site(server), &AWAITED);
            *self = Self { held_threads, awaited, ..Self::beginning(server, turn.cluster) };
        }
        if 0 < held_threads && self.last_event.is_none() && self.has_come(server, turn.cluster) {
            self.last_event = Some(turn.soon(server));
        }
        let is_due = self.last_event.is_some_and(|last| last <= turn.cluster.events());
        if is_due || self.until <= turn.cluster.now() {
            if self
                .has_changed(server, turn.cluster, |shown| (shown.term, shown.role, shown.last, shown.commit))
            {
                turn.counters.armed += held_threads;
                turn.counters.effective += held_threads;
            }
            // This fails if a violation has ended the run.
            _ = turn.cluster.apply(Action::Resume(server));
        }
    }

    /// Whether what is awaited has come.
    fn has_come(&self, server: NodeId, cluster: &Cluster) -> bool {
        let stands_otherwise = self.has_changed(server, cluster, |shown| (shown.term, shown.role));
        match self.awaited {
            Awaited::Nothing => true,
            Awaited::OtherRoleOrTerm => stands_otherwise,
            Awaited::Leader => stands_otherwise && self.elections < cluster.tally().elections,
        }
    }

    fn has_changed<T: PartialEq>(
        &self,
        server: NodeId,
        cluster: &Cluster,
        part: fn(Observation) -> T,
    ) -> bool {
        self.shown.map(part) != cluster.shown(server).map(part)
    }
}

impl PreemptionTurn<'_> {
    fn preempt(&mut self, server: NodeId, place: &str) {
        // A server that is still starting refuses.
        _ = self.cluster.apply(Action::Preempt { server, place: place.to_owned() });
    }

    /// One of the next events. Each order of magnitude is as likely as the others.
    fn soon(&mut self, server: NodeId) -> u64 {
        self.cluster.events() + (1 << self.choices.range(site(server), 0, MAX_DOUBLINGS))
    }
}

fn site(server: NodeId) -> Site {
    Site::of(labels::FAULT_PREEMPTION, server.number())
}
