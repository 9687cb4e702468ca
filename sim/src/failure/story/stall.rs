//! Diagnoses where progress stopped in a stuck cluster, and which Raft rule applies at that point.
//!
//! The `Liveness` check only detects that there is no leader or no response. Progress, however, is
//! a chain of events: a timer fires, a candidate requests votes, voters grant them, the leader
//! sends entries, followers store them, the leader commits, and so on. The lists below check each
//! link in that chain over the last few election timeouts of the trace, and the first finding is
//! reported.
//!
//! That finding heads the report, and its name is the [signature](crate::signature) of the stall.
//!
//! Invariant: this module never affects the verdict, and a finding states only what the trace
//! shows. The contents of messages are private to a Raft, so a finding that depends on them names both suspects.

mod diagnoses;
mod period;
mod election;
mod replication;
mod requests;

use std::fmt::Display;

use diagnoses::Diagnosis;
use period::{Period, changes_leadership};
use wavetank_engine::{
    checking::checks::{FailureCause, StallDiagnosis, Violation},
    cluster::{
        backdrop::HealthyServer,
        event::{Event, What},
    },
    environment::time::Time,
};
use wavetank_process::raft_core::NodeId;
use wavetank_runs::script::{Condition, Step};

/// Looks for one kind of stall at a server.
type Finding = fn(&Period<'_>, &HealthyServer) -> Option<Stall>;

/// Looks for one kind of stall between a leader and a member.
type FindingForMember = fn(replication::Pair<'_>) -> Option<Stall>;

/// What is looked for while there is no leader, for each server whose log could win an election.
const WITHOUT_LEADER: [Finding; 8] = [
    election::majority_is_not_enough,
    election::voter_is_not_asked,
    election::votes_are_split,
    election::term_is_behind,
    election::voter_is_silent,
    election::voter_refuses,
    election::no_campaign,
    election::pre_votes_lead_nowhere,
];

/// What is looked for between a leader and each member.
const FOR_MEMBERS: [FindingForMember; 7] = [
    replication::nothing_is_sent,
    replication::later_term_is_not_learned,
    replication::wiped_server_stays_behind,
    replication::member_is_silent,
    replication::snapshot_does_not_help,
    replication::entries_do_not_help,
    replication::commit_is_not_passed_on,
];

/// What is looked for in a leader whose members follow.
const FOR_LEADER: [Finding; 2] = [requests::entry_is_not_committed, requests::stays_joint];

/// A diagnosis of where progress stopped.
#[derive(Clone, Debug, PartialEq, Eq)]
#[non_exhaustive]
pub struct Stall {
    /// The name of the diagnosis, such as `vote-refused`.
    pub name: &'static str,
    /// The observed behavior of the servers.
    pub seen: String,
    /// The behavior expected of a correct Raft implementation.
    pub rule: &'static str,
    /// The server that breaks the rule, and the other suspect if there is one.
    pub culprit: String,
    /// The servers that the finding names.
    pub servers: Vec<NodeId>,
    /// The positions in the trace of the events that show it, such as the last request and its reply.
    pub evidence: Vec<usize>,
}

impl Stall {
    /// Returns the stall that explains a violation at the end of `trace`, or `None` if none can be
    /// identified.
    pub fn of(violation: &Violation, trace: &[Event]) -> Option<Self> {
        let deadline = match violation.cause {
            FailureCause::Step(_) => Some(deadline_for_progress(trace)?),
            _ if Self::is_unexplained(violation) => None,
            _ => return None,
        };
        let period = Period::last(trace, deadline)?;
        let steady = period.after_last(changes_leadership);
        election::leaders_are_deposed(&period)
            .or_else(|| steady.is_long().then(|| Self::in_steady(&steady, violation))?)
            .or_else(|| requests::transfer_fails(&period))
    }

    /// Returns `true` if a cluster has not recovered, and no broken rule says why.
    pub fn is_unexplained(violation: &Violation) -> bool {
        matches!(&violation.cause, FailureCause::Stall(stuck) if stuck.rule.is_none())
    }

    /// Adds its diagnosis to a violation, if that is a stall of a Raft and `trace` is the one of its run.
    pub fn diagnose(violation: &mut Violation, trace: &[Event]) {
        let can_be_examined = Event::backdrop(trace).is_some_and(|backdrop| backdrop.end.is_some());
        let diagnosis = match Self::of(violation, trace) {
            Some(Self { name, seen, .. }) => StallDiagnosis::Found { name: name.to_owned(), seen },
            None if can_be_examined => StallDiagnosis::NotFound,
            None => StallDiagnosis::NotExamined,
        };
        match &mut violation.cause {
            FailureCause::Stall(stuck) if stuck.rule.is_none() => stuck.diagnosis = diagnosis,
            FailureCause::Step(step) if deadline_for_progress(trace).is_some() => step.diagnosis = diagnosis,
            _ => (),
        }
    }

    /// The stall in a period in which no server begins or ceases to lead.
    fn in_steady(period: &Period<'_>, violation: &Violation) -> Option<Self> {
        let Some(leader) = period.leader() else {
            let can_win = |server: &&HealthyServer| {
                period.has_majority(server, |voter| voter.state.last <= server.state.last)
            };
            let servers = period.end.healthy.iter().filter(can_win).collect::<Vec<_>>();
            return WITHOUT_LEADER
                .iter()
                .find_map(|find| servers.iter().find_map(|server| find(period, server)));
        };
        let members = period.peers(leader);
        let of_members = FOR_MEMBERS.iter().find_map(|find| {
            members.iter().find_map(|member| find(replication::Pair { period, leader, member }))
        });
        of_members
            .or_else(|| FOR_LEADER.iter().find_map(|find| find(period, leader)))
            .or_else(|| requests::request_is_not_served(period, leader, violation.about.client?))
    }

    fn new(Diagnosis { name, rule }: Diagnosis, culprit: NodeId, seen: String) -> Self {
        Self { name, seen, rule, culprit: culprit.to_string(), servers: vec![culprit], evidence: Vec::new() }
    }

    /// Says that this was seen throughout a period.
    fn during(self, period: &Period<'_>) -> Self {
        Self { seen: format!("in the last {}, {}", period.timeouts(period.length()), self.seen), ..self }
    }

    /// Names another explanation, which the trace cannot rule out.
    fn unless(self, other: impl Display) -> Self {
        Self { culprit: format!("{}, unless {other}", self.culprit), ..self }
    }

    /// Shows the last request from one server to another, and the reply.
    fn between(mut self, period: &Period<'_>, from: NodeId, to: NodeId) -> Self {
        self.servers = vec![from, to];
        self.evidence.extend(period.last_exchange(from, to));
        self
    }
}

/// Until when the last step has waited, if it has waited for progress.
fn deadline_for_progress(trace: &[Event]) -> Option<Time> {
    let heading = trace.iter().rposition(|event| matches!(event.what, What::Step { .. }))?;
    let Step::RunUntil { condition, within } = trace[heading].what.step()? else { return None };
    is_progress(condition).then(|| trace[heading].time + *within)
}

/// Whether a cluster fulfils a condition by electing a leader, or by committing entries.
fn is_progress(condition: &Condition) -> bool {
    match condition {
        Condition::Not(unwanted) => matches!(**unwanted, Condition::NoLeader | Condition::Joint(_)),
        Condition::Leader(_)
        | Condition::Converged
        | Condition::Answer(..)
        | Condition::Voters(..)
        | Condition::HoldsLogOf(..)
        | Condition::CommitsLogOf(..)
        | Condition::KeepsUpWith(..)
        | Condition::CommitAtLeast(..) => true,
        _ => false,
    }
}
