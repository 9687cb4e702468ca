//! Follows the statuses that the servers of a service report, and compares their states.

use std::collections::BTreeSet;

use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
    service::Status,
    service_branches,
};

use crate::{
    checking::{
        checks::{About, STATES_DIFFER, states_differ},
        members::listed,
        names,
    },
    cluster::{
        backdrop::Detail,
        black_box_state::{ReportedState, Statuses, past::Past},
        server::SimulatedServer,
        world::World,
    },
};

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

pub(super) fn record(status: Status, server: &SimulatedServer, world: &mut World) {
    let id = server.id();
    let now = observation(status);
    let before = world.observed[id].observe(now);
    if before == Some(now) {
        return;
    }
    world.annotate(Detail::Status { server: id, is_leader: status.is_leader, applied: status.applied });
    world.statistics.count(service_branches::STATUS_REPORTED);
    if before.is_some_and(|before| LogIndex(0) < before.applied && before.applied < now.applied) {
        world.statistics.count(service_branches::APPLIED_GREW);
        world.service.statuses.following.insert(id);
    }
    if status.is_leader && before.is_none_or(|before| before.role != Role::Leader) {
        world.service.statuses.elected.push(id);
        world.count_election(id);
        world.reach(id, service_branches::BECOMES_LEADER);
    }
    // A damaged server may be wrong, as long as no client and no other server learns of that.
    let Some(digest) = status.state.filter(|_| !world.service.is_damaged(id)) else { return };
    world.statistics.count(service_branches::STATE_REPORTED);
    world.contents.take_difference();
    // The status already contains the state as text, so this is cheap enough to do without a trace.
    let is_known =
        world.service.statuses.states.get(&status.applied).is_some_and(|first| first.digest == digest);
    if !is_known && world.contents.has_room() {
        let contents = server.inspect(|process| Some(process.contents()));
        world.contents.note(id, status.applied, contents.unwrap_or_default());
    }
    if status.applied != LogIndex(0) {
        compare(status.applied, digest, id, world);
    }
}

fn compare(index: LogIndex, digest: u128, server: NodeId, world: &mut World) {
    // Count whether the state changes at all. Comparing states that never change would prove nothing.
    let has_changed =
        world.service.statuses.states.first().is_some_and(|(_, oldest)| oldest.digest != digest);
    if has_changed {
        world.statistics.count(service_branches::STATE_CHANGED);
    }
    let Statuses { states, pasts, comparisons, .. } = &mut world.service.statuses;
    let first = states.entry(index).or_insert(ReportedState {
        digest,
        server,
        agreeing: BTreeSet::new(),
        past: pasts.of(server),
    });
    comparisons.evaluations += 1;
    comparisons.non_trivial += u64::from(has_changed && first.server != server);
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
    message.extend(world.contents.take_difference().map(|difference| format!(": {difference}")));
    let mut blamed = vec![first.server, server];
    let first = first.clone();
    let members = world.view.members(world);
    let agreeing = members.iter().filter(|member| first.agreeing.contains(member)).count();
    if members.len().max(2) < 2 * agreeing && !first.agreeing.contains(&server) {
        message +=
            &format!("\n{server} differs from what a majority ({}) has reported", listed(&first.agreeing));
        blamed = vec![server];
    }
    let about = About { kind: Some(STATES_DIFFER.into()), symptom, ..About::default() };
    world.violate(names::STATE_MACHINE_SAFETY, message, about.servers(blamed).indexes([index]));
}
