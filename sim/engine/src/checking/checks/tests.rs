//! What all checks have in common.

use wavetank_process::{
    Role,
    raft_core::{EntryId, MemberChange},
};

use super::{
    testing::{
        acknowledgement, change, cluster, committed_to, durable, node, observation, reconfigured, vote,
    },
    *,
};

#[test]
fn a_violation_names_the_invariant_of_a_check_that_is_not_built_in() {
    struct NothingHappens;
    impl Check for NothingHappens {
        fn name(&self) -> &'static str {
            "NothingHappens"
        }
        fn invariant(&self) -> Option<&'static str> {
            Some("nothing ever happens.")
        }
        fn check(&mut self, _: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
            Finding::violated("a server has crashed")
        }
    }
    let mut checks = CheckSet::new(vec![Box::new(NothingHappens)], Arc::new(|_| None));
    let found = checks.check(&Fact::Crashed, 0, &cluster(1), &|_| false).unwrap().details;
    assert_eq!(found.message, "a server has crashed\ninvariant: nothing ever happens.");
}

#[test]
fn a_check_can_do_without_idle_servers() {
    struct Sees {
        idle_servers: bool,
    }
    impl Check for Sees {
        fn name(&self) -> &'static str {
            "Sees"
        }
        fn wants_idle_servers(&self) -> bool {
            self.idle_servers
        }
        fn check(&mut self, _: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
            Finding::violated("it is shown")
        }
    }
    let (mut servers, state) = (cluster(1), observation(Role::Follower, 1));
    for (idle_servers, log_changed) in [(false, false), (false, true), (true, false), (true, true)] {
        servers[0].log_changes = u64::from(log_changed);
        let mut checks = CheckSet::new(vec![Box::new(Sees { idle_servers })], Arc::new(|_| None));
        let found = checks.check(&Fact::Observed { before: &state, now: &state }, 0, &servers, &|_| false);
        assert_eq!(found.is_some(), idle_servers || log_changed);
    }
}

#[test]
fn a_check_can_ask_for_only_the_messages_of_elections() {
    struct OfElections;
    impl Check for OfElections {
        fn name(&self) -> &'static str {
            "OfElections"
        }
        fn wants_all_sent(&self) -> bool {
            false
        }
        fn check(&mut self, _: &Fact<'_>, _: usize, _: &[ObservedServer]) -> Finding {
            Finding::violated("it is shown")
        }
    }
    let named = |kind| Description { kind, ..acknowledgement(2, 2) };
    let messages = [vote(2, 1), named("RequestPreVote"), named("RequestPreVoteReply"), acknowledgement(2, 2)];
    let shown = messages.map(|message| {
        let mut checks = CheckSet::new(vec![Box::new(OfElections)], Arc::new(|_| None));
        checks.check(&Fact::Sent { to: node(2), message: &message }, 0, &cluster(2), &|_| false).is_some()
    });
    assert_eq!(shown, [true, true, true, false]);
}

#[test]
fn no_check_skips_a_fact_that_affects_its_findings() {
    let servers = || {
        let mut servers = cluster(3);
        for server in &mut servers {
            durable(server, 2, Some(1), &[1, 2]);
            reconfigured(server, &[(1, change(&[MemberChange::AddVoter(node(4))]))], 1);
            committed_to(server, 1);
            server.observation = Some(observation(Role::Leader, 2));
        }
        servers
    };
    let last = EntryId::new(2, 2);
    let before = Observation { last, ..observation(Role::Leader, 2) };
    let now = Observation { commit: LogIndex(2), applied: LogIndex(2), ..before };
    let next = Observation { term: Term(3), ..now };
    let broken = Observation { commit: LogIndex(9), ..next };
    let (from, to) = (node(2), node(2));
    let plain = Description {
        kind: "AppendEntries",
        promise: wavetank_process::Promise::None,
        ..acknowledgement(2, 2)
    };
    let facts = [
        Fact::Observed { before: &before, now: &now },
        Fact::Observed { before: &now, now: &next },
        Fact::Recovered { now: &now, log: None },
        Fact::Received { from, message: &vote(2, 1) },
        Fact::Received { from, message: &acknowledgement(2, 2) },
        Fact::Sent { to, message: &vote(2, 1) },
        Fact::Sent { to, message: &acknowledgement(2, 2) },
        Fact::Sent { to, message: &plain },
        Fact::Wrote { kept: Some(LogIndex(1)) },
        Fact::Persisted,
        Fact::Crashed,
        Fact::Observed { before: &broken, now: &broken },
    ];
    for (mut all, mut filtered) in built_in().into_iter().zip(built_in()) {
        // In the second round, the checks remember the first.
        for fact in facts.iter().chain(&facts) {
            let finding = all.check(fact, 0, &servers());
            let name = all.name();
            let is_wanted = match fact {
                Fact::Sent { message, .. } if **message == acknowledgement(2, 2) => filtered.wants_all_sent(),
                Fact::Sent { message, .. } if **message == plain => filtered.wants_sent_without_promise(),
                _ => true,
            };
            if filtered.wants(fact.kind()) && is_wanted {
                assert_eq!(filtered.check(fact, 0, &servers()), finding, "{name}: {fact:?}");
                continue;
            }
            let concerns = match fact.kind() {
                // If a fact shows no change, a check may ignore it, unless it finds a violation.
                FactKind::Unchanged => matches!(finding, Finding::Violated(_)),
                _ => finding != Finding::Unconcerned,
            };
            assert!(!concerns, "{name}: {fact:?}");
        }
    }
}
