//! Follows the statuses that the servers of a service report, and compares their states.

use wavetank_process::{
    Observation, Role,
    raft_core::{EntryId, LogIndex, NodeId},
    service::Status,
    service_branches,
};

use crate::{
    checking::{
        checks::{
            About, BrokenInvariant, FailureCause, STATES_DIFFER, reported::Disagreement, states_differ,
        },
        facts::InternalFact,
        members::listed,
        names,
    },
    cluster::{backdrop::Detail, server::SimulatedServer, world::World},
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
    let before = world.observed[id].observation;
    world.tell(id, InternalFact::UncheckedState(&now));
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
    let is_known = world.service.statuses.states.is_known(status.applied, digest);
    if !is_known && world.contents.wants(status.applied, digest) {
        let contents = server.inspect(|process| Some(process.contents()));
        world.contents.note(id, status.applied, digest, contents.unwrap_or_default());
    }
    if status.applied != LogIndex(0) {
        compare(status.applied, digest, id, world);
    }
}

fn compare(index: LogIndex, digest: u128, server: NodeId, world: &mut World) {
    let states = &mut world.service.statuses.states;
    if states.is_changed(digest) {
        world.statistics.count(service_branches::STATE_CHANGED);
    }
    let Some(Disagreement { first, agreeing, symptom }) =
        states.check(server, index, digest, &world.observed)
    else {
        return;
    };
    let mut message = states_differ(first, server, index);
    message.extend(world.contents.take_difference().map(|difference| format!(": {difference}")));
    let mut blamed = vec![first, server];
    let members = world.view.members(world);
    let agreeing_members = members.iter().filter(|member| agreeing.contains(member)).count();
    if members.len().max(2) < 2 * agreeing_members && !agreeing.contains(&server) {
        message += &format!("\n{server} differs from what a majority ({}) has reported", listed(&agreeing));
        blamed = vec![server];
    }
    let cause = FailureCause::Invariant(BrokenInvariant {
        kind: Some(STATES_DIFFER.into()),
        symptom: Some(symptom.into()),
        ..BrokenInvariant::default()
    });
    world.violate(
        names::STATE_MACHINE_SAFETY,
        message,
        cause,
        About::default().servers(blamed).indexes([index]),
    );
}
