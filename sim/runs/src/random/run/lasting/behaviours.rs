//! What each [`LastingFault`] does.
//!
//! A fault acts in *turns*, which are numbered from 0. The first one begins it, and most faults have no other.
//! Seeds depend on the order of the random choices and the actions here.

use std::fmt::Debug;

use wavetank_process::{LastingFault, raft_core::NodeId};

use super::{Run, Stage};
use wavetank_engine::{
    cluster::{
        Cluster, ClusterOptions,
        action::{Action, Demand, Effect},
        position,
    },
    environment::{
        choices::{Site, labels},
        client::ClientOptions,
        disk::DiskOptions,
        network::NetworkOptions,
        time::Span,
    },
};

/// The time between two turns is counted in quarters of the longest election timeout.
pub(super) const QUARTERS_PER_TIMEOUT: u64 = 4;

/// How many clients write without a pause while the fault begins, and how often each of them does.
const CLIENTS: usize = 4;
const OPERATIONS: u64 = 16;

pub(super) fn of(fault: LastingFault) -> Box<dyn Behaviour> {
    match fault {
        LastingFault::HangingDisk => Box::new(HangingDisk),
        LastingFault::SlowDisk => Box::new(SlowDisk),
        LastingFault::Deaf => Box::new(Deaf),
        LastingFault::Mute => Box::new(Mute),
        LastingFault::BadLink => Box::new(BadLink),
        LastingFault::Pauses => Box::<Pauses>::default(),
        LastingFault::BusyStateMachine => Box::<BusyStateMachine>::default(),
        LastingFault::Load => Box::<Load>::default(),
        LastingFault::CutLinks => Box::new(CutLinks),
        fault => unreachable!("no behaviour is defined for {}", fault.name()),
    }
}

/// Whether a fault can begin.
pub(super) enum Onset {
    /// These servers keep it.
    On(Vec<NodeId>),
    /// The cluster is too small. The recovery phase continues without the fault.
    Impossible,
    /// It has begun, and Raft does not promise a leader with it. The run ends.
    Fatal,
}

/// One kind of lasting fault. The methods are in the order in which a run needs them.
pub(super) trait Behaviour: Debug {
    /// Whether the leader does not get the fault, because it could continue to lead with it.
    fn spares_leader(&self, _: &ClusterOptions) -> bool {
        false
    }

    /// Marks the servers that get the fault: as many as Raft tolerates, beginning with the leader.
    fn choose_targets(&self, fault: LastingFault, leader: NodeId, run: &mut Run) -> Onset {
        let first = (!self.spares_leader(&run.options.cluster)).then_some(leader);
        let mut servers =
            Vec::from_iter(first.into_iter().chain(run.cluster.ids().filter(|id| *id != leader)));
        // The cluster refuses this unless the others are a quorum.
        servers.retain(|&server| run.cluster.apply(Action::KeepFault { server, fault }).is_ok());
        if servers.is_empty() { Onset::Impossible } else { Onset::On(servers) }
    }

    /// Takes a turn on one of those servers. An action may be impossible, because links may be cut already, and a
    /// server may have halted.
    fn take_turn(&mut self, turn: usize, server: NodeId, cluster: &mut Cluster);

    /// The time from this turn to the next. `None` if it is the last.
    fn quarters_after(&self, _turn: usize) -> Option<u64> {
        None
    }

    /// Adds the clients that write while the fault begins, and returns what the run waits for.
    fn start_clients(&self, run: &mut Run) -> Stage {
        add_clients(run, OPERATIONS);
        Stage::Demand { demand: Demand::Answers, until: run.after(run.limit) }
    }

    /// Whether the faulty servers must then apply all that is committed.
    fn must_catch_up(&self) -> bool {
        false
    }

    /// A number that grows when the fault takes effect on these servers.
    fn impact(&self, servers: &[NodeId], cluster: &Cluster) -> u64;
}

#[derive(Debug)]
struct HangingDisk;

impl Behaviour for HangingDisk {
    fn spares_leader(&self, options: &ClusterOptions) -> bool {
        options.raft.tuning.apply_before_durable
    }

    fn take_turn(&mut self, _: usize, server: NodeId, cluster: &mut Cluster) {
        _ = cluster.apply(Action::Stall { server, after: 0 });
    }

    /// The event of the latest open request. Older ones may have been open when the disk began to hang.
    fn impact(&self, servers: &[NodeId], cluster: &Cluster) -> u64 {
        let latest = servers.iter().filter_map(|server| cluster.open_requests(*server).pop());
        latest.map(|request| request.event).max().unwrap_or_default()
    }
}

#[derive(Debug)]
struct SlowDisk;

impl Behaviour for SlowDisk {
    fn spares_leader(&self, _: &ClusterOptions) -> bool {
        true
    }

    fn take_turn(&mut self, _: usize, server: NodeId, cluster: &mut Cluster) {
        let latency_min = cluster.options().longest_election_timeout();
        let latency_mean = latency_min + latency_min / 2;
        let options = DiskOptions { latency_min, latency_mean, ..cluster.options().disk.clone() };
        _ = cluster.apply(Action::SetDisk { server, options });
    }

    fn impact(&self, servers: &[NodeId], cluster: &Cluster) -> u64 {
        servers.iter().map(|server| cluster.disk_counters(position(*server)).requests).sum()
    }
}

#[derive(Debug)]
struct Deaf;

impl Behaviour for Deaf {
    fn take_turn(&mut self, _: usize, server: NodeId, cluster: &mut Cluster) {
        for_each_peer(server, cluster, |peer| Action::Cut { from: peer, to: server });
    }

    fn impact(&self, _: &[NodeId], cluster: &Cluster) -> u64 {
        cluster.cut_messages()
    }
}

#[derive(Debug)]
struct Mute;

impl Behaviour for Mute {
    fn take_turn(&mut self, _: usize, server: NodeId, cluster: &mut Cluster) {
        for_each_peer(server, cluster, |peer| Action::Cut { from: server, to: peer });
    }

    fn impact(&self, _: &[NodeId], cluster: &Cluster) -> u64 {
        cluster.cut_messages()
    }
}

#[derive(Debug)]
struct BadLink;

impl Behaviour for BadLink {
    fn take_turn(&mut self, turn: usize, server: NodeId, cluster: &mut Cluster) {
        let switch =
            |from, to| if is_on(turn) { Action::Cut { from, to } } else { Action::Mend { from, to } };
        for_each_peer(server, cluster, |peer| switch(peer, server));
        for_each_peer(server, cluster, |peer| switch(server, peer));
    }

    fn quarters_after(&self, turn: usize) -> Option<u64> {
        Some(intermittent_quarters(turn))
    }

    fn impact(&self, _: &[NodeId], cluster: &Cluster) -> u64 {
        cluster.cut_messages()
    }
}

#[derive(Debug, Default)]
struct Pauses {
    /// How many pauses have delayed an input.
    delays: u64,
}

impl Behaviour for Pauses {
    fn take_turn(&mut self, turn: usize, server: NodeId, cluster: &mut Cluster) {
        let action = if is_on(turn) { Action::Pause(server) } else { Action::Resume(server) };
        if let Ok(Effect::Resumed { waited: 1.. }) = cluster.apply(action) {
            self.delays += 1;
        }
    }

    fn quarters_after(&self, turn: usize) -> Option<u64> {
        Some(intermittent_quarters(turn))
    }

    fn impact(&self, _: &[NodeId], _: &Cluster) -> u64 {
        self.delays
    }
}

/// `Action::Busy` only delays the next entries, so every turn repeats it.
#[derive(Debug, Default)]
struct BusyStateMachine {
    /// How often a state machine has been busy, as it was told in the turn before.
    delays: u64,
}

impl Behaviour for BusyStateMachine {
    fn spares_leader(&self, _: &ClusterOptions) -> bool {
        true
    }

    fn take_turn(&mut self, turn: usize, server: NodeId, cluster: &mut Cluster) {
        if 0 < turn && !cluster.will_be_busy(position(server)) {
            self.delays += 1;
        }
        let ticks = cluster.options().raft.tuning.max_busy_ticks.unwrap_or_default();
        _ = cluster.apply(Action::Busy { server, ticks });
    }

    fn quarters_after(&self, _: usize) -> Option<u64> {
        Some(1)
    }

    fn impact(&self, _: &[NodeId], _: &Cluster) -> u64 {
        self.delays
    }
}

/// The servers crash in the first turn, and start in the second. Clients write until the run ends.
#[derive(Debug, Default)]
struct Load {
    /// How many operations were acknowledged before the latest turn.
    operations_before: Option<u64>,
}

impl Load {
    /// For how many of the longest election timeouts the servers are down.
    const DOWNTIME: u64 = 2;
    /// How many messages can follow each other in such a timeout. With the usual latency, it would have hundreds of
    /// operations.
    const HOPS_PER_TIMEOUT: u64 = 40;
    /// The number of operations of a client that never stops.
    const ENDLESS: u64 = u64::MAX;
}

impl Behaviour for Load {
    fn take_turn(&mut self, turn: usize, server: NodeId, cluster: &mut Cluster) {
        self.operations_before = Some(cluster.acknowledged_operations());
        _ = cluster.apply(if turn == 0 { Action::Crash(server) } else { Action::Start(server) });
    }

    fn quarters_after(&self, turn: usize) -> Option<u64> {
        (turn == 0).then_some(Self::DOWNTIME * QUARTERS_PER_TIMEOUT)
    }

    fn start_clients(&self, run: &mut Run) -> Stage {
        let latency = run.options.cluster.longest_election_timeout() / Self::HOPS_PER_TIMEOUT;
        let options =
            NetworkOptions { latency_min: latency, latency_mean: latency, ..NetworkOptions::default() };
        _ = run.cluster.apply(Action::SetNetwork(options));
        add_clients(run, Self::ENDLESS);
        // By then, the servers have been back for one timeout.
        Stage::Rest { demand: None, until: run.after(Self::DOWNTIME + 1) }
    }

    fn must_catch_up(&self) -> bool {
        true
    }

    /// The number of operations acknowledged since the latest turn. After the restart, these are the
    /// writes that compete with the servers' catching up.
    fn impact(&self, _: &[NodeId], cluster: &Cluster) -> u64 {
        self.operations_before.map_or(0, |before| cluster.acknowledged_operations().saturating_sub(before))
    }
}

/// Cuts half of the links, or all except those of one follower, the *hub*. The leader always loses a link.
#[derive(Debug)]
struct CutLinks;

impl CutLinks {
    /// One in this many runs has a hub.
    const HUB_ODDS: u64 = 3;
    /// Without a hub, one in this many links is cut.
    const CUT_ODDS: u64 = 2;

    /// Returns the links to cut, or `None` if there are fewer than three members. The leader's may be listed twice.
    fn choose_links(leader: NodeId, run: &mut Run) -> Option<Vec<(NodeId, NodeId)>> {
        let members = Vec::from_iter(run.members(run.cluster.latest_members()));
        let mut draw = |below| run.cluster.draw(Site::global(labels::FAULT_PARTITION), below);
        let mut followers = Vec::from_iter(members.iter().copied().filter(|id| *id != leader));
        let first = draw(followers.len().max(1) as u64);
        followers.rotate_left(first as usize);
        let [distant, hub, ..] = followers[..] else { return None };
        let has_hub = draw(Self::HUB_ODDS) == 0;
        let mut links = vec![(leader, distant)];
        for (place, &a) in members.iter().enumerate() {
            for &b in &members[place + 1..] {
                let is_cut = if has_hub { a != hub && b != hub } else { draw(Self::CUT_ODDS) == 0 };
                links.extend(is_cut.then_some((a, b)));
            }
        }
        Some(links)
    }
}

impl Behaviour for CutLinks {
    /// The links are cut immediately, since only then is it known whether any server can still be elected.
    fn choose_targets(&self, fault: LastingFault, leader: NodeId, run: &mut Run) -> Onset {
        let Some(links) = Self::choose_links(leader, run) else { return Onset::Impossible };
        for (from, to) in links.into_iter().flat_map(|(a, b)| [(a, b), (b, a)]) {
            _ = run.cluster.apply(Action::Cut { from, to });
            _ = run.cluster.apply(Action::KeepFault { server: from, fault });
        }
        // No server is to blame for a link.
        if run.cluster.possible_leader().is_some() { Onset::On(Vec::new()) } else { Onset::Fatal }
    }

    fn take_turn(&mut self, _: usize, _: NodeId, _: &mut Cluster) {}

    fn impact(&self, _: &[NodeId], cluster: &Cluster) -> u64 {
        cluster.cut_messages()
    }
}

/// Whether a fault that comes and goes is present after this turn.
fn is_on(turn: usize) -> bool {
    turn.is_multiple_of(2)
}

/// For how long such a fault is present or absent after this turn.
fn intermittent_quarters(turn: usize) -> u64 {
    /// Both phases are sometimes shorter than an election timeout, and sometimes at least as long.
    const CYCLE: [u64; 8] = [5, 1, 2, 4, 11, 3, 7, 2];
    CYCLE[turn % CYCLE.len()]
}

/// Applies an action for each other server.
fn for_each_peer(server: NodeId, cluster: &mut Cluster, action: impl Fn(NodeId) -> Action) {
    for peer in cluster.ids().filter(|id| *id != server) {
        _ = cluster.apply(action(peer));
    }
}

/// Adds clients that each perform this many operations without a pause.
fn add_clients(run: &mut Run, operations: u64) {
    let patient = run.patient_client(run.after(run.limit));
    let client = ClientOptions { think_min: Span::ZERO, think_mean: Span::ZERO, operations, ..patient };
    // A violation may have ended the run in the meantime.
    run.cluster.apply_possible(vec![Action::AddClient(client); CLIENTS]);
}
