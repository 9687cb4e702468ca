//! Tests of each rule of the check, and of its exceptions.

use wavetank_process::raft_core::LogIndex;

use super::*;
use crate::checking::{
    checker::note_contact,
    checks::{
        CampaignRequest,
        testing::{acknowledgement, cluster, node, observation},
    },
    facts::Receipt,
};

/// The server at `position` gets a message, which it may discard.
fn receive(
    check: &mut StepDown,
    cluster: &mut [ObservedServer],
    position: usize,
    (from, message): (u64, &Description),
    is_discarded: bool,
) {
    let from = node(from);
    let clock = cluster[position].clock;
    let receipt =
        Receipt { from, message, kind: message.known_kind(), clock, waits_for_disk: false, is_discarded };
    note_contact(&mut cluster[position], &receipt);
    check.check(&Fact::Received { from, message }, position, cluster);
}

/// The finding when n1, one of three servers, steps down in t3 at 100 ms, and has heard from n2
/// at `heard_at` ms, in `term`.
fn gives_up(heard_at: u64, term: u64) -> Finding {
    gives_up_after(heard_at, term, false)
}

fn gives_up_after(heard_at: u64, term: u64, is_discarded: bool) -> Finding {
    let (mut check, mut cluster) = (StepDown::default(), cluster(3));
    let leads = observation(Role::Leader, 3);
    cluster[0].observation = Some(leads);
    cluster[0].clock = LocalTime(heard_at * 1_000_000);
    let message = acknowledgement(term, 1);
    receive(&mut check, &mut cluster, 0, (2, &message), is_discarded);
    cluster[0].clock = LocalTime(100_000_000);
    let now = Observation { term: Term(3), ..observation(Role::Follower, 3) };
    check.check(&Fact::Observed { before: &leads, now: &now }, 0, &cluster)
}

#[test]
fn a_leader_that_hears_from_a_quorum_leads_on() {
    assert!(matches!(gives_up(50, 3), Finding::Violated(_)));
    assert_eq!(gives_up(10, 3), Finding::Trivial, "too long ago");
    assert_eq!(gives_up(100, 3), Finding::Trivial, "too late");
    assert_eq!(gives_up(50, 2), Finding::Trivial, "of another term");
}

#[test]
fn a_reply_that_its_leader_discards_is_not_heard() {
    assert_eq!(gives_up_after(50, 3, true), Finding::Trivial);
}

#[test]
fn a_leader_whose_disk_lags_behind_may_step_down() {
    let gives_up = |applied: u64| {
        let (mut check, mut cluster) = (StepDown::default(), cluster(3));
        let (commit, applied) = (LogIndex(2), LogIndex(applied));
        let leads = Observation { commit, applied, ..observation(Role::Leader, 3) };
        (cluster[0].observation, cluster[0].clock) = (Some(leads), LocalTime(50_000_000));
        let message = acknowledgement(3, 2);
        receive(&mut check, &mut cluster, 0, (2, &message), false);
        cluster[0].clock = LocalTime(100_000_000);
        let now = Observation { role: Role::Follower, ..leads };
        check.check(&Fact::Observed { before: &leads, now: &now }, 0, &cluster)
    };
    assert_eq!(gives_up(1), Finding::Trivial);
    assert!(matches!(gives_up(2), Finding::Violated(_)));
}

/// The finding when n2 campaigns in t4 at 200 ms, and has got a message of this kind at `heard_at`
/// ms, in `term`.
fn campaigns(kind: &'static str, heard_at: u64, term: u64) -> Finding {
    let (mut check, mut cluster) = (StepDown::default(), cluster(3));
    cluster[1].clock = LocalTime(heard_at * 1_000_000);
    let message = Description { kind, ..acknowledgement(term, 1) };
    receive(&mut check, &mut cluster, 1, (1, &message), false);
    cluster[1].clock = LocalTime(200_000_000);
    let (before, now) = (observation(Role::Follower, 3), observation(Role::PreCandidate, 3));
    check.check(&Fact::Observed { before: &before, now: &now }, 1, &cluster)
}

#[test]
fn a_follower_that_hears_from_its_leader_does_not_campaign() {
    assert!(matches!(campaigns("Heartbeat", 160, 3), Finding::Violated(_)));
    assert!(matches!(campaigns("AppendEntries", 160, 3), Finding::Violated(_)));
    assert_eq!(campaigns("Heartbeat", 150, 3), Finding::Holds, "too long ago");
    assert_eq!(campaigns("Heartbeat", 200, 3), Finding::Holds, "too late");
    assert_eq!(campaigns("Heartbeat", 160, 2), Finding::Holds, "of another term");
    assert_eq!(campaigns("TimeoutNow", 160, 3), Finding::Unconcerned, "the leader wants it");
}

#[test]
fn an_election_that_is_shown_late_gets_no_warning() {
    let campaigns = |earlier: Option<u64>, last: Option<u64>| {
        let (mut check, mut cluster) = (StepDown::default(), cluster(3));
        let follows =
            |id: Option<u64>| Observation { leader: id.map(node), ..observation(Role::Follower, 3) };
        (cluster[1].semantics.steps_down_as_etcd, cluster[1].clock) = (false, LocalTime(195_000_000));
        check.check(&Fact::Observed { before: &follows(None), now: &follows(earlier) }, 1, &cluster);
        let message = Description { kind: "Heartbeat", ..acknowledgement(3, 1) };
        receive(&mut check, &mut cluster, 1, (1, &message), false);
        cluster[1].clock = LocalTime(200_000_000);
        let now = observation(Role::PreCandidate, 3);
        check.check(&Fact::Observed { before: &follows(last), now: &now }, 1, &cluster)
    };
    assert_eq!(campaigns(Some(1), None), Finding::Unconcerned);
    assert!(matches!(campaigns(Some(1), Some(1)), Finding::Violated(_)));
    assert!(matches!(campaigns(None, None), Finding::Violated(_)), "it never shows a leader");
}

/// n2 follows n1 in t3, and n3 is about to ask for its vote.
struct Voter {
    check: StepDown,
    cluster: Vec<ObservedServer>,
}

impl Voter {
    /// n2 has heard from n1 at 100 ms.
    fn new() -> Self {
        let mut voter = Self { check: StepDown::default(), cluster: cluster(3) };
        voter.cluster[1].checks_quorum = true;
        voter.cluster[1].clock = LocalTime(100_000_000);
        voter.show(Role::Follower, Some(1));
        voter.receives(1, 1, "Heartbeat", 3);
        voter
    }

    fn show(&mut self, role: Role, leader: Option<u64>) {
        self.cluster[1].observation = Some(Observation { leader: leader.map(node), ..observation(role, 3) });
    }

    fn receives(&mut self, position: usize, from: u64, kind: &'static str, term: u64) {
        let message = Description { kind, ..acknowledgement(term, 1) };
        receive(&mut self.check, &mut self.cluster, position, (from, &message), false);
        self.cluster[position].inputs += 1;
    }

    /// The findings if n2 grants a pre-vote at this time, and if it follows the candidate.
    fn helps(mut self, candidate: u64, millis: u64) -> [Finding; 2] {
        self.cluster[1].clock = LocalTime(millis * 1_000_000);
        self.receives(1, candidate, "RequestPreVote", 4);
        let reply = Description { kind: "RequestPreVoteReply", ..acknowledgement(4, 1) };
        let grants = self.check.check(&Fact::Sent { to: node(candidate), message: &reply }, 1, &self.cluster);
        self.receives(1, candidate, "RequestVote", 4);
        let before = self.cluster[1].observation.expect("it is up");
        let now = observation(Role::Follower, 4);
        [grants, self.check.check(&Fact::Observed { before: &before, now: &now }, 1, &self.cluster)]
    }
}

const FREE: [Finding; 2] = [Finding::Unconcerned, Finding::Unconcerned];

fn messages(findings: [Finding; 2]) -> [String; 2] {
    findings.map(|finding| match finding {
        Finding::Violated(details) => details.message,
        other => panic!("{other:?}"),
    })
}

#[test]
fn a_follower_that_hears_from_its_leader_helps_no_candidate() {
    assert_eq!(
        messages(Voter::new().helps(3, 140)),
        [
            "n2 granted a pre-vote to n3, although it had just heard from n1, the leader of t3",
            "n2 moved to t4 on a vote request from n3, although it had just heard from n1, the leader of \
             t3, and n3 was not asked to campaign"
        ]
    );
    assert_ne!(Voter::new().helps(3, 100), FREE, "no time has passed");
    assert_eq!(Voter::new().helps(3, 150), FREE, "too long ago");
    assert_eq!(Voter::new().helps(1, 110), FREE, "the leader itself asks");
}

#[test]
fn a_leader_that_hears_from_a_quorum_helps_no_candidate() {
    let leader = || {
        let mut voter = Voter::new();
        voter.show(Role::Leader, Some(2));
        voter
    };
    assert_eq!(leader().helps(3, 110), FREE);
    let mut heard = leader();
    heard.receives(1, 1, "HeartbeatReply", 3);
    let [grants, _] = messages(heard.helps(3, 110));
    assert_eq!(
        grants,
        "n2 granted a pre-vote to n3, although it was the leader of t3 and had just heard from a quorum"
    );
}

#[test]
fn leader_stickiness_is_not_required_in_doubtful_cases() {
    let helps = |change: fn(&mut Voter)| {
        let mut voter = Voter::new();
        change(&mut voter);
        voter.helps(3, 130)
    };
    assert_eq!(helps(|voter| voter.show(Role::Follower, None)), FREE, "it is forgotten");
    assert_eq!(helps(|voter| voter.receives(2, 1, "TimeoutNow", 3)), FREE, "a transfer");
    assert_ne!(helps(|voter| voter.receives(2, 1, "TimeoutNow", 1)), FREE, "an old transfer");
    assert_eq!(
        helps(
            |voter| voter.cluster[2].campaign_request = Some(CampaignRequest { at: LocalTime(0), input: 0 })
        ),
        FREE,
        "an order"
    );
    assert_eq!(helps(|voter| voter.cluster[1].checks_quorum = false), FREE, "as in etcd");
    assert_eq!(
        helps(|voter| voter.cluster[1].semantics.steps_down_as_etcd = false),
        FREE,
        "a shorter timeout"
    );
}
