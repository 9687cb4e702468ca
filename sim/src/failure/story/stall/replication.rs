//! Diagnoses a member that fails to catch up with its leader.

use wavetank_engine::cluster::{
    action::{Action, WrongStart},
    backdrop::HealthyServer,
    event::{Event, What},
};
use wavetank_process::MessageKind;

use super::{
    Stall,
    diagnoses::{self as stuck, Diagnosis},
    period::{Period, acknowledged},
};

/// A leader and one of its members, during a period.
#[derive(Clone, Copy)]
pub(super) struct Pair<'p> {
    pub(super) period: &'p Period<'p>,
    pub(super) leader: &'p HealthyServer,
    pub(super) member: &'p HealthyServer,
}

impl Pair<'_> {
    fn blame(self, culprit: &HealthyServer, diagnosis: Diagnosis, seen: String) -> Stall {
        let Self { period, leader, member } = self;
        Stall::new(diagnosis, culprit.id, seen).during(period).between(period, leader.id, member.id)
    }

    /// Whether the member keeps telling its leader that it has the leader's entries up to the end of its own log.
    fn is_whole_log_acknowledged(self) -> bool {
        let Self { period, leader, member } = self;
        let mut replies = period.arrived(member.id, leader.id);
        replies.retain(|reply| reply.known_kind().is_reply());
        !replies.is_empty()
            && replies.iter().all(|reply| acknowledged(reply) == Some(member.state.last.index))
    }
}

pub(super) fn wiped_server_stays_behind(Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    let wipes =
        [Action::Wipe(member.id), Action::Mistake { server: member.id, mistake: WrongStart::EmptyDisk }];
    let did = |event: &Event, it: &Action| matches!(&event.what, What::Done { action, .. } if action == it);
    // A leader that was elected later has no progress from before the wipe.
    let term = period.since(period.last_change_of_office(leader.id).unwrap_or_default());
    // After a corrected operator error, the server has its own disk again.
    let mut latest = term.events().iter().rev().take_while(|event| !did(event, &Action::Correct(member.id)));
    let was_wiped = latest.any(|event| wipes.iter().any(|wipe| did(event, wipe)));
    let seen = format!("{} was removed, wiped and added again, and has not caught up", member.id);
    (was_wiped && lags(period, leader, member))
        .then(|| Stall::new(stuck::OLD_PROGRESS_KEPT, leader.id, seen).between(period, leader.id, member.id))
}

pub(super) fn nothing_is_sent(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    let is_silent = period.sent(leader.id, member.id).iter().all(|sent| sent.known_kind().is_reply());
    (is_silent && is_awaited(period, leader, member)).then(|| {
        let seen = format!(
            "leader {} does not send any entries, snapshots or heartbeats to member {}",
            leader.id, member.id
        );
        let diagnosis =
            if lacks_compacted(leader, member) { stuck::SNAPSHOT_NOT_SENT } else { stuck::MEMBER_NEGLECTED };
        pair.blame(leader, diagnosis, seen)
    })
}

pub(super) fn later_term_is_not_learned(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    let later = period.first_state(member.id).term;
    if later <= leader.state.term || period.arrived(leader.id, member.id).is_empty() {
        return None;
    }
    let replies = period.arrived(member.id, leader.id);
    // A leader may ignore the term of a vote request, but not that of a reply.
    let is_told = replies.iter().any(|reply| reply.known_kind().is_reply() && Some(later) <= reply.term);
    let (culprit, diagnosis, answers) = match is_told {
        true => (leader, stuck::TERM_NOT_ADOPTED, "replies"),
        false => (member, stuck::TERM_NOT_REPORTED, "does not reply"),
    };
    let seen = format!(
        "{} remains leader in {}. Member {} is in {} and {answers} with that term",
        leader.id, leader.state.term, member.id, member.state.term
    );
    Some(pair.blame(culprit, diagnosis, seen))
}

pub(super) fn member_is_silent(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    let arrived = period.arrived(leader.id, member.id);
    let [.., _, last] = arrived[..] else { return None };
    if period.answers(member.id, leader.id) || !is_awaited(period, leader, member) {
        return None;
    }
    let seen = format!("{} never replies to {} from its leader {}", member.id, last.message, leader.id);
    if !member.members.votes(leader.id) {
        let seen = format!("{seen}. In {}'s configuration, {} is not a voter", member.id, leader.id);
        return Some(pair.blame(member, stuck::UNKNOWN_LEADER_IGNORED, seen));
    }
    Some(pair.blame(member, stuck::LEADER_IGNORED, seen))
}

pub(super) fn snapshot_does_not_help(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    if !lags(period, leader, member) {
        return None;
    }
    let arrived = period.arrived(leader.id, member.id);
    let stays = format!("{}'s log is stuck at {}", member.id, member.state.last);
    let is_needed = lacks_compacted(leader, member);
    if is_needed && arrived.iter().all(|message| message.known_kind().is_of_leader()) {
        let base = leader.durable.as_ref()?.base;
        let seen = format!(
            "{stays}. Leader {} has compacted its log up to {base}, but does not send a snapshot",
            leader.id
        );
        return Some(pair.blame(leader, stuck::SNAPSHOT_NOT_SENT, seen));
    }
    let snapshots = arrived.iter().filter(|message| message.known_kind().has_snapshot()).collect::<Vec<_>>();
    let [.., _, last] = snapshots[..] else { return None };
    let seen = format!(
        "{stays}, although leader {} sends {} to it {} times",
        leader.id,
        last.message,
        snapshots.len()
    );
    Some(if is_needed {
        let stall = pair.blame(member, stuck::SNAPSHOT_NOT_INSTALLED, seen);
        stall.unless(format_args!("{} sends an old or incomplete snapshot", leader.id))
    } else if pair.is_whole_log_acknowledged() {
        pair.blame(leader, stuck::SNAPSHOT_REPEATED, seen)
    } else {
        let stall = pair.blame(member, stuck::SNAPSHOT_REPEATED, format!("{seen}, which it does not need"));
        stall.unless(format_args!("{} never sends the entries that fit its log", leader.id))
    })
}

pub(super) fn entries_do_not_help(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    let arrived = period.arrived(leader.id, member.id);
    let last = arrived.last().filter(|_| lags(period, leader, member))?;
    let sends = match arrived.iter().all(|message| message.words == last.words) {
        true => format!("the same {} {} times", last.message, arrived.len()),
        false => format!("{} messages", arrived.len()),
    };
    let own = member.state.last;
    let leaders_term = leader.durable.as_ref().and_then(|log| log.term_at(own.index));
    let conflicts = leader.state.last.index <= own.index || leaders_term.is_some_and(|term| term != own.term);
    let comparison = match conflicts {
        true => ", an entry that the leader does not have".to_owned(),
        false => format!("; the leader's log ends at {}", leader.state.last),
    };
    let replies = if period.arrived(member.id, leader.id).is_empty() { "no replies" } else { "replies" };
    let seen = format!(
        "leader {} sends {} {sends} and receives {replies}, but {}'s log is stuck at {own}{comparison}",
        leader.id, member.id, member.id
    );
    if arrived.iter().all(|message| message.known_kind() == MessageKind::Heartbeat) {
        return Some(pair.blame(leader, stuck::ENTRIES_NOT_SENT, format!("{seen}. All are heartbeats")));
    }
    Some(if pair.is_whole_log_acknowledged() {
        let stall = pair.blame(leader, stuck::ENTRIES_NOT_SENT, seen);
        stall.unless(format_args!("{} drops entries that these messages carry", member.id))
    } else {
        let stall = pair.blame(leader, stuck::ENTRIES_REJECTED, seen);
        stall.unless(format_args!("{} rejects a request that fits its log", member.id))
    })
}

pub(super) fn commit_is_not_passed_on(pair @ Pair { period, leader, member }: Pair<'_>) -> Option<Stall> {
    (member.state.last == leader.state.last && lacks_commit(period, leader, member)).then(|| {
        let seen = format!(
            "{}'s commit index is stuck at {}, although it has the same log as leader {}, whose commit \
             index is {}",
            member.id, member.state.commit, leader.id, leader.state.commit
        );
        let stall = pair.blame(leader, stuck::COMMIT_NOT_PASSED_ON, seen);
        stall.unless(format_args!("{} ignores the commit index in its messages", member.id))
    })
}

/// Whether a member's log has differed from its leader's all the time, and has not changed.
fn lags(period: &Period<'_>, leader: &HealthyServer, member: &HealthyServer) -> bool {
    let own = member.state.last;
    let is_shorter = own.index < period.first_log_end(leader.id);
    // Only an entry of the leader's term replaces what a follower has too much.
    let can_replace = leader.state.last.term == leader.state.term && !period.changes_log(leader.id);
    !period.changes_log(member.id) && own != leader.state.last && (is_shorter || can_replace)
}

/// Whether a member has committed less than its leader all the time, and nothing new.
fn lacks_commit(period: &Period<'_>, leader: &HealthyServer, member: &HealthyServer) -> bool {
    let commit = member.state.commit;
    commit == period.first_state(member.id).commit && commit < period.first_state(leader.id).commit
}

/// Whether a member needs something of its leader all the time, or the leader needs a reply.
fn is_awaited(period: &Period<'_>, leader: &HealthyServer, member: &HealthyServer) -> bool {
    let has_uncommitted = leader.state.commit < period.first_log_end(leader.id);
    has_uncommitted || lags(period, leader, member) || lacks_commit(period, leader, member)
}

/// Whether a member's log ends before the leader's begins.
fn lacks_compacted(leader: &HealthyServer, member: &HealthyServer) -> bool {
    leader.durable.as_ref().is_some_and(|log| member.state.last.index < log.base.index)
}
