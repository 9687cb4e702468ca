//! Diagnoses a leader that fails to commit entries, apply them, reply to clients, or carry out an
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
    Stall, changes_leadership,
    period::{MAX_TIMEOUTS, Period, arrival, states},
};

/// A client sends a request again after this many replies only if they are refusals.
const REFUSALS: usize = 3;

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
    members.is_quorum(|voter| holders.contains(&voter)).then(|| {
        let seen = format!(
            "leader {id} does not commit {entry}, although it is durable on {}, a majority of {members}",
            listed(&holders)
        );
        let rule = "followers acknowledge the entries they store, and a leader commits an entry from its own \
                    term once a majority of voters, including itself, has stored it (paper, §5.3)";
        Stall::during(period, &seen, rule)
    })
}

pub(super) fn entries_are_not_applied(period: &Period<'_>, leader: &HealthyServer) -> Option<Stall> {
    let HealthyServer { id, state, .. } =
        [leader].into_iter().chain(period.peers(leader)).find(|server| {
            let first = period.first_state(server.id);
            server.state.applied == first.applied && first.applied < first.commit
        })?;
    let seen = format!(
        "{id}'s applied index is stuck at {}, although its commit index is {}",
        state.applied, state.commit
    );
    Some(Stall::during(period, &seen, "a server applies every committed entry, in order (paper, Figure 2)"))
}

pub(super) fn stays_joint(period: &Period<'_>, leader: &HealthyServer) -> Option<Stall> {
    let HealthyServer { id, state, members, .. } = leader;
    let is_idle = state.applied == state.last.index && !period.changes_log(*id);
    (members.is_joint() && members.leaves_by_itself && is_idle).then(|| {
        let seen = format!("leader {id} appends no entries, although its joint configuration is committed");
        let rule = "once a joint configuration is committed, the current leader appends the new \
                    configuration (paper, §6)";
        Stall::during(period, &seen, rule)
    })
}

pub(super) fn request_is_not_served(
    period: &Period<'_>,
    leader: &HealthyServer,
    client: ClientId,
) -> Option<Stall> {
    let id = leader.id;
    let is_own = |what: &What| matches!(what, What::State { server, .. } if *server == id);
    let elected =
        period.trace.iter().rposition(|event| is_own(&event.what) && changes_leadership(&event.what))?;
    let term = period.since(elected);

    let request =
        term.events().iter().rev().filter_map(arrival).find(|request| request.from == client.into())?;
    let is_try = |event: &Event| arrival(event) == Some(request) && request.to == id.into();
    let first_try = elected + 1 + term.events().iter().position(is_try)?;
    let waiting = period.since(first_try);
    let is_reply = |reply: &&Message| (reply.from, reply.to) == (Endpoint::from(id), Endpoint::from(client));
    let replies = waiting.events().iter().filter_map(arrival).filter(is_reply).count();
    let words = format!("`{}` from {client}", request.words);

    if replies == 0 {
        let is_idle = leader.state.applied == leader.state.last.index;
        let seen = format!("leader {id} does not reply to {words}, although it has applied its entire log");
        let rule = "a leader appends a command and replies after applying it. It serves a read once it has \
                    committed an entry in its term and heard from a majority (paper, §8)";
        return (is_idle && waiting.is_long()).then(|| Stall::during(&waiting, &seen, rule));
    }
    if replies < REFUSALS && !period.end.refused.contains(&client) {
        return None;
    }
    let seen = format!("leader {id} rejects {words}");
    let Some((order, to)) = term.events().iter().rev().find_map(|event| Some((event, transfer(event)?)))
    else {
        let rule = "a leader accepts client commands and read requests (paper, §5.3, §8)";
        return Some(Stall { seen, rule });
    };
    let waited = term.events().iter().rfind(|event| is_try(event))?.time.since(order.time);
    // A leader may refuse requests while the transfer has its time.
    (period.timeout * 2 < waited).then(|| Stall {
        seen: format!("{seen}, {} after being asked to transfer leadership to {to}", period.timeouts(waited)),
        rule: "a leader aborts a leadership transfer after an election timeout, and resumes accepting \
               commands (dissertation, §3.10)",
    })
}

pub(super) fn transfer_fails(period: &Period<'_>) -> Option<Stall> {
    let order = period.trace.iter().rposition(|event| matches!(event.what, What::Done { .. }))?;
    let to = period.healthy(transfer(&period.trace[order])?)?.id;
    let period = period.since(order);
    let is_recent = (period.timeout..=period.timeout * MAX_TIMEOUTS).contains(&period.length());
    let is_reachable = period.end.healthy.iter().all(|other| other.id == to || period.connects(other.id, to));
    let has_role = |role| states(period.events(), to).any(|now| now.role == role);
    if !is_recent || !is_reachable || has_role(Role::Leader) || period.healthy(to)?.state.role == Role::Leader
    {
        return None;
    }
    let gets = |kind| {
        let mut arrivals = period.events().iter().filter_map(arrival);
        arrivals.any(|message| message.to == to.into() && message.known_kind() == kind)
    };
    let (seen, rule) = if has_role(Role::Candidate) && gets(MessageKind::RequestVoteReply) {
        (
            "campaigns and gets replies, but is not elected",
            "during a leadership transfer, the leader accepts no commands, so that its target stays up to \
             date. Voters then grant their votes even if they have an active leader (dissertation, §3.10, \
             §4.2.3)",
        )
    } else if has_role(Role::Candidate) {
        (
            "campaigns but is not elected",
            "during a leadership transfer, voters reply even if they have an active leader (dissertation, \
             §4.2.3)",
        )
    } else if has_role(Role::PreCandidate) {
        (
            "begins a pre-vote, but no election",
            "a server that receives TimeoutNow starts an election immediately, without a pre-vote that a \
             heartbeat could end (dissertation, §3.10)",
        )
    } else if gets(MessageKind::TimeoutNow) {
        (
            "receives TimeoutNow but does not campaign",
            "a server that receives TimeoutNow campaigns immediately, without a pre-vote \
             (dissertation, §3.10)",
        )
    } else {
        (
            "never receives TimeoutNow",
            "a leader brings the transfer target up to date and then sends it TimeoutNow \
             (dissertation, §3.10)",
        )
    };
    Some(Stall::during(&period, &format!("transfer target {to} {seen}"), rule))
}

/// The successor, if a server accepts the order for a leadership transfer in this event.
fn transfer(event: &Event) -> Option<NodeId> {
    match &event.what {
        What::Done { action: Action::Order { control: Control::Transfer(to), .. }, effect: Effect::Done } => {
            Some(*to)
        }
        _ => None,
    }
}
