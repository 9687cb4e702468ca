//! Diagnoses a leader that fails to commit entries, reply to clients, or carry out an
//! operator's request.

use wavetank_engine::{
    checking::members::listed,
    cluster::{
        action::{Action, Effect},
        backdrop::HealthyServer,
        event::{Event, Message, What},
    },
    environment::network::Endpoint,
};
use wavetank_process::{
    ClientId, Control, MessageKind, Role,
    raft_core::{EntryId, LogIndex, NodeId},
};

use super::{
    Stall, diagnoses as stuck,
    period::{MAX_TIMEOUTS, Period, acknowledged, arrival, states},
};

/// A client sends a request again after this many replies only if they are refusals.
const REFUSALS: usize = 3;

/// A leader has aborted a transfer after this many of the shortest election timeouts.
const TRANSFER_TIMEOUTS: u64 = 2;

pub(super) fn entry_is_not_committed(period: &Period<'_>, leader: &HealthyServer) -> Option<Stall> {
    let HealthyServer { id, state, members, durable, .. } = leader;
    let log = durable.as_ref().filter(|_| state.commit == period.first_state(*id).commit)?;
    let uncommitted = state.commit.next().0..=period.first_log_end(*id).0;
    let mut entries = uncommitted.map(|index| EntryId { term: state.term, index: LogIndex(index) });
    let entry = entries.find(|entry| log.contains(*entry))?;
    let holds = |peer: &&HealthyServer| {
        let is_durable = peer.durable.as_ref().is_some_and(|log| log.contains(entry));
        is_durable && entry.index <= period.first_log_end(peer.id)
    };
    let peers = period.peers(leader).into_iter().filter(holds).map(|peer| peer.id);
    let mut holders = peers.chain([*id]).filter(|holder| members.votes(*holder)).collect::<Vec<_>>();
    holders.sort_unstable();
    if !members.is_quorum(|voter| holders.contains(&voter)) {
        return None;
    }
    let seen = format!(
        "leader {id} does not commit {entry}, although it is durable on {}, a majority of {members}",
        listed(&holders)
    );
    let acknowledgement = |holder: NodeId| {
        period.trace.iter().rposition(|event| {
            arrival(event).is_some_and(|reply| {
                (reply.from, reply.to, reply.term) == (holder.into(), (*id).into(), Some(state.term))
                    && Some(entry.index) <= acknowledged(reply)
            })
        })
    };
    // A leader may have abandoned the call that was acknowledged, and then depends on the reply to its retry.
    let rejects = |holder| {
        let is_of_entries = |reply: &&Message| reply.known_kind() == MessageKind::AppendEntriesReply;
        let last = period.arrived(holder, *id).into_iter().rfind(is_of_entries);
        last.is_some_and(|reply| acknowledged(reply).is_none())
    };
    let has_told = |holder| holder == *id || acknowledgement(holder).is_some();
    let stall = match holders.iter().find(|holder| !has_told(**holder)) {
        Some(silent) if !members.is_quorum(has_told) && describes_acknowledgements(period) => {
            let seen = format!("{seen}. The replies of {silent} do not acknowledge it");
            let stall =
                Stall::new(stuck::ENTRY_NOT_ACKNOWLEDGED, *silent, seen).between(period, *id, *silent);
            stall.unless(format_args!("the requests of {id} do not ask for it"))
        }
        _ => {
            let evidence = holders.iter().filter_map(|holder| acknowledgement(*holder)).collect();
            let stall = Stall { evidence, ..Stall::new(stuck::ENTRY_NOT_COMMITTED, *id, seen) };
            let is_certain = |holder| has_told(holder) && !rejects(holder);
            match holders.iter().find(|holder| has_told(**holder) && rejects(**holder)) {
                Some(holder) if !members.is_quorum(is_certain) => {
                    stall.unless(format_args!("{holder} has to repeat its acknowledgement"))
                }
                _ => stall,
            }
        }
    };
    Some(stall.during(period))
}

/// Whether any message shows what it acknowledges. Otherwise a missing acknowledgement proves nothing.
fn describes_acknowledgements(period: &Period<'_>) -> bool {
    period.trace.iter().filter_map(|event| event.what.message()).any(|it| acknowledged(it).is_some())
}

pub(super) fn stays_joint(period: &Period<'_>, leader: &HealthyServer) -> Option<Stall> {
    let HealthyServer { id, state, members, .. } = leader;
    let is_idle = state.applied == state.last.index && !period.changes_log(*id);
    (members.is_joint() && members.leaves_by_itself && is_idle).then(|| {
        let seen = format!("leader {id} appends no entries, although its joint configuration is committed");
        Stall::new(stuck::JOINT_NOT_LEFT, *id, seen).during(period)
    })
}

pub(super) fn request_is_not_served(
    period: &Period<'_>,
    leader: &HealthyServer,
    client: ClientId,
) -> Option<Stall> {
    let id = leader.id;
    let elected = period.last_change_of_office(id)?;
    let term = period.since(elected);

    let request =
        term.events().iter().rev().filter_map(arrival).find(|request| request.from == client.into())?;
    // A client may try each server in turn.
    let to_leader = Message { to: id.into(), ..request.clone() };
    let is_try = |event: &Event| arrival(event) == Some(&to_leader);
    let first_try = elected + 1 + term.events().iter().position(is_try)?;
    let waiting = period.since(first_try);
    let is_reply = |reply: &Message| (reply.from, reply.to) == (Endpoint::from(id), Endpoint::from(client));
    let replies =
        Vec::from_iter(waiting.events().iter().filter(|event| arrival(event).is_some_and(is_reply)));
    let words = format!("`{}` from {client}", request.words);
    let last_try = period.trace.iter().rposition(is_try)?;
    let stall = |diagnosis, seen| Stall { evidence: vec![last_try], ..Stall::new(diagnosis, id, seen) };

    let Some(last_reply) = replies.last() else {
        let is_idle = leader.state.applied == leader.state.last.index;
        let was_lost = waiting.events().iter().filter_map(|event| event.what.message()).any(is_reply);
        let seen = format!("leader {id} does not reply to {words}, although it has applied its entire log");
        return (is_idle && !was_lost && waiting.is_long())
            .then(|| stall(stuck::REQUEST_UNANSWERED, seen).during(&waiting));
    };
    if replies.len() < REFUSALS && !period.end.refused.contains(&client) {
        return None;
    }
    let reason = period.reason_for_refusal(last_reply);
    let because = reason.map(|reason| format!(". Its reason is {reason:?}")).unwrap_or_default();
    let rejected = stall(stuck::REQUEST_REJECTED, format!("leader {id} rejects {words}{because}"));
    let Some((order, to)) = term.events().iter().rev().find_map(|event| Some((event, transfer(event)?.1)))
    else {
        return Some(rejected);
    };
    if !may_refuse_for_transfer(&term, id, order, reason) {
        return Some(rejected);
    }
    let waited = period.trace[last_try].time.since(order.time);
    let seen = format!(
        "leader {id} rejects {words}, {} after being asked to transfer leadership to {to}{because}",
        period.timeouts(waited)
    );
    // A leader may refuse requests while the transfer has its time.
    (period.timeout * TRANSFER_TIMEOUTS < waited)
        .then(|| stall(stuck::TRANSFER_NOT_ABORTED, seen).unless("its refusals have another cause"))
}

/// Whether the last `order` for a transfer in a leader's term can be why it still refuses requests with this reason.
fn may_refuse_for_transfer(term: &Period<'_>, leader: NodeId, order: &Event, reason: Option<&str>) -> bool {
    let is_to_client = |reply: &Message| reply.from == leader.into() && reply.to.server().is_none();
    let reason_in = |event: &Event| {
        event.what.message().filter(|it| is_to_client(it)).and(term.reason_for_refusal(event))
    };
    let deadline = order.time + term.timeout * TRANSFER_TIMEOUTS;

    let mut before_transfers = term.events().iter().take_while(|event| transfer(event).is_none());
    let has_refused_before = reason.is_some() && before_transfers.any(|event| reason_in(event) == reason);

    let is_during = |event: &&Event| Some(order.event) < event.cause && event.time < deadline;
    let reasons_during = Vec::from_iter(term.events().iter().filter(is_during).filter_map(reason_in));
    let has_other_reason =
        !reasons_during.is_empty() && reason.is_some_and(|it| !reasons_during.contains(&it));

    let has_resumed = term.events().iter().filter(|event| deadline < event.time).any(|event| {
        let What::Entries { server, entries, is_own: true, .. } = &event.what else { return false };
        *server == leader && entries.iter().any(|entry| entry.request.is_some())
    });
    !(has_refused_before || has_other_reason || has_resumed)
}

pub(super) fn transfer_fails(period: &Period<'_>) -> Option<Stall> {
    let order = period.trace.iter().rposition(|event| matches!(event.what, What::Done { .. }))?;
    let (from, to) = transfer(&period.trace[order])?;
    let leader = period.leader().map_or(from, |leader| leader.id);
    let period = period.since(order);
    let is_recent = (period.timeout..=period.timeout * MAX_TIMEOUTS).contains(&period.length());
    let is_reachable = period.end.healthy.iter().all(|other| other.id == to || period.connects(other.id, to));
    let has_role = |role| states(period.events(), to).any(|now| now.role == role);
    if !is_recent || !is_reachable || has_role(Role::Leader) || period.healthy(to)?.state.role == Role::Leader
    {
        return None;
    }
    let last_arrival = |kind| {
        let is_wanted = |message: &Message| message.to == to.into() && message.known_kind() == kind;
        period
            .numbered()
            .filter(|(_, event)| arrival(event).is_some_and(is_wanted))
            .map(|(place, _)| place)
            .last()
    };
    let (told, reply) = (last_arrival(MessageKind::TimeoutNow), last_arrival(MessageKind::RequestVoteReply));
    let was_lost = |kind| {
        let is_wanted = |message: &Message| message.to == to.into() && message.known_kind() == kind;
        last_arrival(kind).is_none()
            && period.events().iter().filter_map(|it| it.what.message()).any(is_wanted)
    };
    // No server is at fault for that.
    if was_lost(MessageKind::TimeoutNow) || was_lost(MessageKind::RequestVoteReply) {
        return None;
    }
    let stall =
        |diagnosis, culprit, seen| Stall::new(diagnosis, culprit, format!("transfer target {to} {seen}"));
    let stall = if has_role(Role::Candidate) && reply.is_some() {
        stall(stuck::TARGET_DEFEATED, from, "campaigns and gets replies, but is not elected")
            .unless(format_args!("{to} has the whole log, and does not count its votes"))
    } else if has_role(Role::Candidate) {
        stall(stuck::TARGET_IGNORED, leader, "campaigns but is not elected")
            .unless(format_args!("the requests of {to} do not mention the transfer"))
    } else if has_role(Role::PreCandidate) {
        stall(stuck::TARGET_IDLE, to, "begins a pre-vote, but no election")
    } else if told.is_some() {
        stall(stuck::TARGET_IDLE, to, "receives TimeoutNow but does not campaign")
    } else {
        stall(stuck::TARGET_NOT_TOLD, leader, "never receives TimeoutNow")
    };
    let evidence = [order].into_iter().chain(told).chain(reply).collect();
    Some(Stall { servers: vec![from, to], evidence, ..stall.during(&period) })
}

/// The server that accepts the order for a leadership transfer in this event, and its successor.
fn transfer(event: &Event) -> Option<(NodeId, NodeId)> {
    match &event.what {
        What::Done {
            action: Action::Order { server, control: Control::Transfer(to) },
            effect: Effect::Done,
        } => Some((*server, *to)),
        _ => None,
    }
}
