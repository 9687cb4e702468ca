//! Lasting faults. In some runs, the recovery phase ends with as many faulty servers as Raft can
//! tolerate.
//!
//! These servers are running, but their disks, links or processes are malfunctioning. The remaining
//! servers must still elect a leader, serve clients that write continuously, and remove a faulty
//! server. The faulty servers are not required to make progress. See [`LastingFault`] for the
//! guarantees made by the Raft paper and the dissertation.

use wavetank_process::{
    LastingFault,
    raft_core::{MemberChange, NodeId, Transition},
};

use super::{OptionalStep, Run, Stage};
use crate::random::fault_injector::FaultCounters;
use wavetank_engine::{
    cluster::{
        Cluster,
        action::{Action, Demand, Effect},
        position,
    },
    environment::{
        choices::{Site, labels},
        client::ClientOptions,
        disk::DiskOptions,
        network::NetworkOptions,
        time::{Span, Time},
    },
};

/// For how long a fault that comes and goes is there, then not, and so on, in quarters of the longest
/// election timeout. After the last, this begins anew.
const TURNS: [u64; 8] = [5, 1, 2, 4, 11, 3, 7, 2];

/// How many clients write without a pause while the fault begins, and how often each of them does.
const CLIENTS: usize = 4;
const OPERATIONS: u64 = 16;

/// For how many of the longest election timeouts a server is off before it has to catch up under load.
const ABSENCE: u64 = 2;

/// A fault that some servers keep.
#[derive(Debug)]
pub(super) struct KeptFault {
    fault: LastingFault,
    /// Empty for a fault of links.
    servers: Vec<NodeId>,
    /// When the fault next goes or comes back, and how often it has.
    next_turn: Time,
    turns: usize,
    /// In how many turns the fault took effect.
    effects: u64,
    /// What [`shown`](Self::shown) returned when the fault began.
    before: u64,
    /// Whether the fault took effect while the cluster had to serve clients.
    is_effective: bool,
}

impl KeptFault {
    /// The counter for reports. A fault that did not take effect does not count as planned.
    pub(super) fn counter(&self, cluster: &Cluster) -> Option<(String, FaultCounters)> {
        let counters = FaultCounters { armed: 1, fired: 1, effective: 1 };
        // A violation may have ended the run before clients were served.
        let is_effective =
            self.is_effective || cluster.violation().is_some() && self.before < self.shown(cluster);
        is_effective.then(|| (self.fault.name().to_owned(), counters))
    }

    /// A number that grows when the fault takes effect.
    fn shown(&self, cluster: &Cluster) -> u64 {
        let places = || (0..).zip(cluster.servers()).filter(|(_, server)| self.servers.contains(&server.id));
        match self.fault {
            // The disk works on older requests when it begins to hang.
            LastingFault::HangingDisk => {
                let open = places().filter_map(|(_, server)| cluster.open_requests(server.id).pop());
                open.map(|request| request.event).max().unwrap_or_default()
            }
            LastingFault::SlowDisk => places().map(|(place, _)| cluster.disk_counters(place).requests).sum(),
            LastingFault::Deaf | LastingFault::Mute | LastingFault::BadLink | LastingFault::CutLinks => {
                cluster.cut_messages()
            }
            LastingFault::Load => cluster.acknowledged_operations(),
            _ => self.effects,
        }
    }

    /// The actions that begin the fault on a server, or end it for a while.
    fn turn(&self, server: NodeId, cluster: &Cluster) -> Vec<Action> {
        let is_on = self.turns.is_multiple_of(2);
        let others = || cluster.ids().filter(move |other| *other != server);
        let inwards = others().map(|other| (other, server));
        let outwards = others().map(|other| (server, other));
        let cut = |(from, to)| if is_on { Action::Cut { from, to } } else { Action::Mend { from, to } };
        match self.fault {
            LastingFault::Deaf => inwards.map(cut).collect(),
            LastingFault::Mute => outwards.map(cut).collect(),
            LastingFault::BadLink => inwards.chain(outwards).map(cut).collect(),
            LastingFault::Pauses if is_on => vec![Action::Pause(server)],
            LastingFault::Pauses => vec![Action::Resume(server)],
            LastingFault::SlowDisk => {
                let latency_min = cluster.options().longest_election_timeout();
                let latency_mean = latency_min + latency_min / 2;
                let options = DiskOptions { latency_min, latency_mean, ..cluster.options().disk.clone() };
                vec![Action::SetDisk { server, options }]
            }
            LastingFault::BusyStateMachine => {
                let ticks = cluster.options().raft.tuning.max_busy_ticks.unwrap_or_default();
                vec![Action::Busy { server, ticks }]
            }
            LastingFault::Load if is_on => vec![Action::Crash(server)],
            LastingFault::Load => vec![Action::Start(server)],
            LastingFault::HangingDisk => vec![Action::Stall { server, after: 0 }],
            fault => unreachable!("no actions are defined for {}", fault.name()),
        }
    }
}

impl Run {
    /// Begins the lasting fault of this run, if it has one, and lets clients write. The leader is among the
    /// faulty servers, unless it could lead on with such a fault.
    pub(super) fn begin_lasting_fault(&mut self) -> Option<Stage> {
        let (fault, leader) = self.options.cluster.lasting_fault.zip(self.cluster.leader())?;
        self.recovery.has_retried = false;
        let mut servers = self.cluster.ids().collect::<Vec<_>>();
        let leader = servers.remove(leader);
        let leads_on = match fault {
            LastingFault::HangingDisk => self.options.cluster.raft.tuning.apply_before_durable,
            fault => matches!(fault, LastingFault::SlowDisk | LastingFault::BusyStateMachine),
        };
        if !leads_on {
            servers.insert(0, leader);
        }
        if fault == LastingFault::CutLinks {
            self.cut_links(leader)?;
            if self.cluster.possible_leader().is_none() {
                return Some(Stage::Over);
            }
            servers.clear();
        } else {
            // The others have to be a quorum.
            servers.retain(|server| self.cluster.apply(Action::KeepFault { server: *server, fault }).is_ok());
            if servers.is_empty() {
                return None;
            }
        }
        let next_turn = self.cluster.now();
        let lasting =
            KeptFault { fault, servers, next_turn, turns: 0, effects: 0, before: 0, is_effective: false };
        self.lasting = Some(KeptFault { before: lasting.shown(&self.cluster), ..lasting });
        self.turn_lasting_fault();
        let never_stops = fault == LastingFault::Load;
        if never_stops {
            // Otherwise there would be hundreds of operations in an election timeout.
            let latency = self.options.cluster.longest_election_timeout() / 40;
            let options =
                NetworkOptions { latency_min: latency, latency_mean: latency, ..NetworkOptions::default() };
            _ = self.cluster.apply(Action::SetNetwork(options));
        }
        let client = ClientOptions {
            think_min: Span::ZERO,
            think_mean: Span::ZERO,
            operations: if never_stops { u64::MAX } else { OPERATIONS },
            ..self.patient_client(self.after(self.limit))
        };
        // A violation may have ended the run in the meantime.
        self.cluster.apply_possible(vec![Action::AddClient(client); CLIENTS]);
        Some(match never_stops {
            true => Stage::Rest { demand: None, until: self.after(ABSENCE + 1) },
            false => Stage::Demand { demand: Demand::Answers, until: self.after(self.limit) },
        })
    }

    /// Cuts half of the links, or all except those of one follower. The leader always loses a link. Returns
    /// `None`, and cuts nothing, if there are fewer than three members.
    fn cut_links(&mut self, leader: NodeId) -> Option<()> {
        let site = Site::global(labels::FAULT_PARTITION);
        let members = Vec::from_iter(self.members(self.cluster.latest_members()));
        let mut followers = Vec::from_iter(members.iter().copied().filter(|id| *id != leader));
        let first = self.cluster.draw(site, followers.len().max(1) as u64);
        followers.rotate_left(first as usize);
        let [distant, hub, ..] = followers[..] else { return None };
        let has_hub = self.cluster.draw(site, 3) == 0;
        let mut links = vec![(leader, distant)];
        for (a, b) in members.iter().flat_map(|a| members.iter().map(|b| (*a, *b))).filter(|(a, b)| a < b) {
            let is_cut = if has_hub { a != hub && b != hub } else { self.cluster.draw(site, 2) == 0 };
            links.extend(is_cut.then_some((a, b)));
        }
        for (from, to) in links.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]) {
            // The leader's link may be listed twice.
            _ = self.cluster.apply(Action::Cut { from, to });
            _ = self.cluster.apply(Action::KeepFault { server: from, fault: LastingFault::CutLinks });
        }
        Some(())
    }

    /// Waits until the servers that were off have caught up, while clients write all the time.
    pub(super) fn catch_up(&mut self) -> Option<Stage> {
        self.lasting.as_ref().filter(|lasting| lasting.fault == LastingFault::Load)?;
        let commits = self.cluster.servers().iter().filter_map(|server| Some(server.observation?.commit));
        let demand = Demand::Applied(commits.max()?);
        Some(Stage::Demand { demand, until: self.after(self.limit) })
    }

    /// If it is time, lets the fault go for a while, or come back. Returns whether it was time.
    pub(super) fn turn_lasting_fault(&mut self) -> bool {
        let Self { lasting: Some(lasting), cluster, .. } = self else { return false };
        if cluster.next_event().is_none_or(|next| next < lasting.next_turn) {
            return false;
        }
        cluster.run_to(lasting.next_turn);
        if lasting.fault == LastingFault::Load {
            lasting.before = lasting.shown(cluster);
        }
        for server in &lasting.servers {
            // The state machine has been busy, as it was told in the last turn.
            let was_busy = lasting.fault == LastingFault::BusyStateMachine
                && 0 < lasting.turns
                && !cluster.will_be_busy(position(*server));
            lasting.effects += u64::from(was_busy);
            for action in lasting.turn(*server, cluster) {
                // Links may be cut already, and a server may have halted.
                let effect = cluster.apply(action);
                lasting.effects += u64::from(matches!(effect, Ok(Effect::Resumed { waited: 1.. })));
            }
        }
        let quarters = match lasting.fault {
            LastingFault::BadLink | LastingFault::Pauses => TURNS[lasting.turns % TURNS.len()],
            LastingFault::BusyStateMachine => 1,
            LastingFault::Load if lasting.turns == 0 => 4 * ABSENCE,
            _ => u64::MAX,
        };
        lasting.next_turn = cluster.now() + cluster.options().longest_election_timeout() / 4 * quarters;
        lasting.turns += 1;
        true
    }

    /// Clients were served in spite of the lasting fault. Notes whether the fault took effect
    /// meanwhile. Without such a fault, the run ends.
    pub(super) fn count_lasting_fault(&mut self) -> Option<Stage> {
        let Some(lasting) = &mut self.lasting else { return Some(Stage::Over) };
        lasting.is_effective = lasting.before < lasting.shown(&self.cluster);
        None
    }

    /// Removes a faulty server, if members change in this run. The others must be able to do this
    /// without it.
    pub(super) fn remove_faulty(&mut self) -> Option<Stage> {
        // If a removal was accepted before, new clients show whether it has ended.
        let over = (!self.recovery.has_retried).then_some(Stage::Over);
        let servers = &self.lasting.as_ref()?.servers;
        let leader = self.cluster.leading_server()?;
        let faulty = servers.iter().find(|server| leader.members().contains(**server)).copied();
        let (leader, faulty) = (leader.id, faulty.filter(|_| !servers.contains(&leader.id)));
        let Some(server) = faulty.filter(|_| self.injector.operator.members_change()) else {
            return over;
        };
        // A joint configuration must end without the faulty server too.
        let change = MemberChange::Remove(server);
        let demand = Demand::Membership { server, belongs: false };
        let is_accepted = self.ask_for_change(leader, Transition::JointImplicit, change);
        if self.attempt(OptionalStep::REMOVAL, is_accepted).is_none() {
            return over;
        }
        Some(Stage::Demand { demand, until: self.after(self.limit) })
    }
}
