//! Follows the statuses that the servers of a service report, and compares their states.

use std::collections::BTreeSet;

use litemap::LiteMap;
use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
    service::Status,
    service_branches,
};

use super::{
    count,
    past::{Past, Pasts},
};
use crate::{
    checking::{
        checks::{About, CheckCounters, ObservedServer, STATES_DIFFER, states_differ},
        members::listed,
        names,
    },
    cluster::{server::SimulatedServer, world::World},
};

#[derive(Clone, Default)]
pub(super) struct Statuses {
    /// The server that won each election.
    elected: Vec<NodeId>,
    /// The servers whose applied index has grown while they were running.
    following: BTreeSet<NodeId>,
    /// The first state that was reported for each applied index.
    states: LiteMap<LogIndex, ReportedState>,
    pub(super) comparisons: CheckCounters,
}

#[derive(Clone)]
struct ReportedState {
    digest: u128,
    server: NodeId,
    /// All servers that have reported it.
    agreeing: BTreeSet<NodeId>,
    /// What may have made this state wrong. It is empty once another server has reported the same state.
    past: Past,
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

    /// Returns `true` if all members follow the log, and more than one of them has led.
    pub(super) fn has_formed(&self, members: &[NodeId]) -> bool {
        let has_failed_over = self.elected.windows(2).any(|pair| pair[0] != pair[1]);
        has_failed_over && self.all_follow(members)
    }

    pub(super) fn all_follow(&self, members: &[NodeId]) -> bool {
        members.iter().all(|member| self.following.contains(member))
    }

    pub(super) fn record(
        &mut self,
        status: Status,
        server: &SimulatedServer,
        pasts: &mut Pasts,
        world: &mut World,
    ) {
        let id = server.id();
        let now = observation(status);
        let before = world.observed[id].observe(now);
        if before == Some(now) {
            return;
        }
        count(service_branches::STATUS_REPORTED, world);
        if before.is_some_and(|before| LogIndex(0) < before.applied && before.applied < now.applied) {
            count(service_branches::APPLIED_GREW, world);
            self.following.insert(id);
        }
        if status.is_leader && !leads(before) {
            self.elected.push(id);
            world.tally.elections += 1;
            world.reach(id, service_branches::BECOMES_LEADER);
        }
        // A damaged server may be wrong, as long as no client and no other server learns of that.
        let Some(digest) = status.state.filter(|_| !server.is_damaged) else { return };
        count(service_branches::STATE_REPORTED, world);
        world.contents.difference = None;
        // The status already contains the state as text, so this is cheap enough to do without a trace.
        let is_known = self.states.get(&status.applied).is_some_and(|first| first.digest == digest);
        if !is_known && world.contents.has_room() {
            let contents = server.shown(|process| Some(process.contents()));
            world.contents.note(id, status.applied, contents.unwrap_or_default());
        }
        if status.applied != LogIndex(0) {
            self.compare(status.applied, digest, id, pasts, world);
        }
    }

    fn compare(
        &mut self,
        index: LogIndex,
        digest: u128,
        server: NodeId,
        pasts: &mut Pasts,
        world: &mut World,
    ) {
        // Count whether the state changes at all. Comparing states that never change would prove nothing.
        let has_changed = self.states.first().is_some_and(|(_, oldest)| oldest.digest != digest);
        if has_changed {
            count(service_branches::STATE_CHANGED, world);
        }
        let first = self.states.entry(index).or_insert(ReportedState {
            digest,
            server,
            agreeing: BTreeSet::new(),
            past: pasts.of(server),
        });
        self.comparisons.evaluations += 1;
        self.comparisons.non_trivial += u64::from(has_changed && first.server != server);
        if first.digest == digest {
            first.agreeing.insert(server);
            if first.server != server {
                first.past = Past::default();
                pasts.clear(server);
                if world.observed[first.server].observation.is_some_and(|now| now.machine_digest == digest) {
                    pasts.clear(first.server);
                }
            }
            return;
        }
        let symptom = Some(first.past.or(pasts.of(server)).name().into());
        let mut message = states_differ(first.server, server, index);
        message.extend(world.contents.difference.take().map(|difference| format!(": {difference}")));
        let mut blamed = vec![first.server, server];
        let members = world.view.members(world);
        let agreeing = members.iter().filter(|member| first.agreeing.contains(member)).count();
        if members.len().max(2) < 2 * agreeing && !first.agreeing.contains(&server) {
            message += &format!(
                "\n{server} differs from what a majority ({}) has reported",
                listed(&first.agreeing)
            );
            blamed = vec![server];
        }
        let about = About { kind: Some(STATES_DIFFER.into()), symptom, ..About::default() };
        world.violate(names::STATE_MACHINE_SAFETY, message, about.servers(blamed).indexes([index]));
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
