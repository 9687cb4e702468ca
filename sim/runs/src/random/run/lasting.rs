//! Lasting faults. In some runs, the recovery phase ends with as many faulty servers as Raft can
//! tolerate.
//!
//! These servers are running, but their disks, links or processes are malfunctioning. The remaining
//! servers must still elect a leader, serve clients that write continuously, and remove a faulty
//! server. The faulty servers are not required to make progress. See [`LastingFault`] for the
//! guarantees made by the Raft paper and the dissertation.
//!
//! This module has the steps that all lasting faults share. What each one does is its [`Behaviour`].
//! A fault acts in *turns*: the first begins it, and later ones may lift it or repeat it.
//!
//! `STEPS` in `recovery.rs` gives the order of the steps. A step returns the [`Stage`] that the run waits
//! for, `Stage::Over` to end the run, or `None` to continue with the next step. Only
//! `begin_lasting_fault` differs: after its `None`, the caller crashes the leader instead.

mod behaviours;

use wavetank_process::{
    LastingFault,
    raft_core::{MemberChange, NodeId, Transition},
};

use super::{OptionalStep, Run, Stage};
use crate::random::fault_injector::FaultCounters;
use behaviours::{Behaviour, Onset};
use wavetank_engine::{
    cluster::{Cluster, action::Demand},
    environment::time::Time,
};

/// A fault that some servers keep.
#[derive(Debug)]
pub(super) struct KeptFault {
    fault: LastingFault,
    behaviour: Box<dyn Behaviour>,
    /// Empty for a fault of links.
    servers: Vec<NodeId>,
    /// How many turns the fault has taken.
    turns: usize,
    /// `None` if the fault stays as it is until the run ends.
    next_turn: Option<Time>,
    /// The [impact](Behaviour::impact) before the first turn.
    impact_before: u64,
    /// Whether the fault took effect while the cluster had to serve clients.
    is_effective: bool,
}

impl KeptFault {
    /// The counter for reports. A fault that did not take effect does not count as planned.
    pub(super) fn counter(&self, cluster: &Cluster) -> Option<(String, FaultCounters)> {
        let counters = FaultCounters { armed: 1, fired: 1, effective: 1 };
        // A violation may have ended the run before clients were served.
        let is_effective = self.is_effective || cluster.violation().is_some() && self.has_impact(cluster);
        is_effective.then(|| (self.fault.name().to_owned(), counters))
    }

    fn has_impact(&self, cluster: &Cluster) -> bool {
        self.impact_before < self.behaviour.impact(&self.servers, cluster)
    }

    /// Takes the next turn, unless an event comes first. Returns whether it did.
    fn turn_if_due(&mut self, cluster: &mut Cluster) -> bool {
        let is_due = |turn: &Time| cluster.next_event().is_some_and(|event| *turn <= event);
        let Some(time) = self.next_turn.filter(is_due) else { return false };
        cluster.run_to(time);
        for server in &self.servers {
            self.behaviour.take_turn(self.turns, *server, cluster);
        }
        let quarter = cluster.options().longest_election_timeout() / behaviours::QUARTERS_PER_TIMEOUT;
        self.next_turn =
            self.behaviour.quarters_after(self.turns).map(|quarters| cluster.now() + quarter * quarters);
        self.turns += 1;
        true
    }
}

impl Run {
    /// Begins the lasting fault of this run, if it has one, and lets clients write.
    pub(super) fn begin_lasting_fault(&mut self) -> Option<Stage> {
        let (fault, leader) = self.options.cluster.lasting_fault.zip(self.cluster.leader())?;
        let leader = self.cluster.servers()[leader].id;
        self.recovery.has_retried = false;
        let behaviour = behaviours::of(fault);
        let servers = match behaviour.choose_targets(fault, leader, self) {
            Onset::On(servers) => servers,
            Onset::Impossible => return None,
            Onset::Fatal => return Some(Stage::Over),
        };
        let mut lasting = KeptFault {
            fault,
            impact_before: behaviour.impact(&servers, &self.cluster),
            behaviour,
            servers,
            turns: 0,
            next_turn: Some(self.cluster.now()),
            is_effective: false,
        };
        lasting.turn_if_due(&mut self.cluster);
        let stage = lasting.behaviour.start_clients(self);
        self.lasting = Some(lasting);
        Some(stage)
    }

    /// If it is time, lets the fault go for a while, or come back. Returns whether it was time.
    pub(super) fn turn_lasting_fault(&mut self) -> bool {
        self.lasting.as_mut().is_some_and(|lasting| lasting.turn_if_due(&mut self.cluster))
    }

    /// Waits until the faulty servers have caught up, if their fault demands that.
    pub(super) fn catch_up(&mut self) -> Option<Stage> {
        self.lasting.as_ref().filter(|lasting| lasting.behaviour.must_catch_up())?;
        let commits = self.cluster.servers().iter().filter_map(|server| Some(server.observation?.commit));
        let demand = Demand::Applied(commits.max()?);
        Some(Stage::Demand { demand, until: self.after(self.limit) })
    }

    /// Clients were served in spite of the lasting fault. Notes whether the fault took effect
    /// meanwhile. Without such a fault, the run ends.
    pub(super) fn count_lasting_fault(&mut self) -> Option<Stage> {
        let Some(lasting) = &mut self.lasting else { return Some(Stage::Over) };
        lasting.is_effective = lasting.has_impact(&self.cluster);
        None
    }

    /// Removes a faulty server, if members change in this run. The others must be able to do this
    /// without it.
    pub(super) fn remove_faulty(&mut self) -> Option<Stage> {
        // This step runs a second time, with `has_retried` set, if an accepted removal times out. If the
        // first call requests no removal, the run ends. If the second requests none, the first removal may
        // still be in progress, so the next step checks that new clients are served.
        let without_removal = (!self.recovery.has_retried).then_some(Stage::Over);
        let faulty = &self.lasting.as_ref()?.servers;
        let leader = self.cluster.leading_server()?;
        if faulty.contains(&leader.id) || !self.injector.operator.members_change() {
            return without_removal;
        }
        let Some(&server) = faulty.iter().find(|server| leader.members().contains(**server)) else {
            return without_removal;
        };
        // A joint configuration must end without the faulty server too.
        let is_accepted =
            self.ask_for_change(leader.id, Transition::JointImplicit, MemberChange::Remove(server));
        if self.attempt(OptionalStep::REMOVAL, is_accepted).is_none() {
            return without_removal;
        }
        let demand = Demand::Membership { server, belongs: false };
        Some(Stage::Demand { demand, until: self.after(self.limit) })
    }
}
