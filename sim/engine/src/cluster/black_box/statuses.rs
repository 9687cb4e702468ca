//! Follows the statuses that the servers of a service report, and compares their states.

use litemap::LiteMap;
use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
    service::Status,
    service_branches,
};

use crate::{
    checking::{
        checks::{About, CheckCounters, ObservedServer, STATES_DIFFER, states_differ},
        names,
    },
    cluster::{server::SimulatedServer, world::World},
};

#[derive(Clone, Default)]
pub(super) struct Statuses {
    /// The server that won each election.
    elected: Vec<NodeId>,
    /// The first state that was reported for each applied index.
    states: LiteMap<LogIndex, ReportedState>,
    pub(super) comparisons: CheckCounters,
}

#[derive(Clone, Copy)]
struct ReportedState {
    digest: u128,
    server: NodeId,
}

/// Returns a status in the form that the conditions of scenarios read.
fn observation(Status { is_leader, applied, state }: Status) -> Observation {
    Observation {
        role: if is_leader { Role::Leader } else { Role::Follower },
        last: EntryId { index: applied, ..EntryId::default() },
        commit: applied,
        applied,
        machine_digest: state.unwrap_or(Observation::NOT_RESTORED),
        ..Observation::default()
    }
}

fn leads(observation: Option<Observation>) -> bool {
    observation.is_some_and(|now| now.role == Role::Leader)
}

impl Statuses {
    pub(super) fn leader(&self, world: &World) -> Option<NodeId> {
        self.elected.iter().copied().rfind(|id| leads(world.observed[*id].observation))
    }

    pub(super) fn record(&mut self, status: Status, server: &SimulatedServer, world: &mut World) {
        let id = server.id();
        let now = observation(status);
        let before = world.observed[id].observation.replace(now);
        if before == Some(now) {
            return;
        }
        if status.is_leader && !leads(before) {
            self.elected.push(id);
            world.tally.elections += 1;
            world.reach(id, service_branches::BECOMES_LEADER);
        }
        let Some(digest) = status.state else { return };
        // The status already contains the state as text, so this is cheap enough to do without a trace.
        if world.contents.has_room() {
            let contents = server.shown(|process| Some(process.contents()));
            world.contents.note(id, status.applied, contents.unwrap_or_default());
        }
        if status.applied != LogIndex(0) {
            self.compare(status.applied, digest, id, world);
        }
    }

    fn compare(&mut self, index: LogIndex, digest: u128, server: NodeId, world: &mut World) {
        let first = *self.states.entry(index).or_insert(ReportedState { digest, server });
        self.comparisons.evaluations += 1;
        self.comparisons.non_trivial += u64::from(first.server != server);
        if first.digest == digest {
            return;
        }
        let mut message = states_differ(first.server, server, index);
        message.extend(world.contents.difference.take().map(|difference| format!(": {difference}")));
        let about = About { kind: Some(STATES_DIFFER.into()), ..About::default() };
        world.violate(
            names::STATE_MACHINE_SAFETY,
            message,
            about.servers([first.server, server]).indexes([index]),
        );
    }
}

/// The last status that each server of a service has reported.
pub(super) fn lines(servers: &[ObservedServer]) -> Vec<String> {
    let line = |server: &ObservedServer| match server.observation {
        Some(now) if now.role == Role::Leader => format!("{}: leader, applied {}", server.id, now.applied),
        Some(now) => format!("{}: applied {}", server.id, now.applied),
        None if server.hears => format!("{}: has reported no status", server.id),
        None => format!("{}: not running", server.id),
    };
    servers.iter().map(line).collect()
}
