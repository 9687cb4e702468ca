//! Every expectation in a scenario can fail, and the exam reaches its questions. `quality/simulation` compares
//! the golden traces and takes the exam.

#[cfg(feature = "raft-rs")]
#[path = "common/found.rs"]
mod found;

use std::{fs, path::PathBuf, sync::Arc};

use wavetank::{
    harness::Harness,
    implementation::Implementation,
    internal,
    scenario::{self, Condition, RoleName, Scenario, Server, Step},
};
use wavetank_sim::run::{Subject, Verdict};

fn scenario_folder() -> PathBuf {
    PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("../scenarios")
}

fn scenarios() -> Vec<Scenario> {
    let mut paths = fs::read_dir(scenario_folder())
        .expect("the scenarios are beside the crate")
        .map(|entry| entry.expect("a folder that can be read").path())
        .filter(|path| path.extension().is_some_and(|extension| extension == "ron"))
        .collect::<Vec<_>>();
    paths.sort();
    assert!(42 <= paths.len(), "{} scenarios", paths.len());
    paths.iter().map(|path| scenario::load(path).unwrap_or_else(|mistake| panic!("{mistake}"))).collect()
}

fn core() -> [Arc<dyn Implementation>; 1] {
    [wavetank_built_in::reference()]
}

/// The scenarios, once they are known to pass. Otherwise a changed expectation would fail for another reason.
fn passing_scenarios() -> Vec<Scenario> {
    let [core] = core();
    Harness::implementation(core).quiet().play_folder(scenario_folder());
    scenarios()
}

#[test]
fn the_contrary_of_every_expectation_fails() {
    let mut claims = 0;
    for scenario in passing_scenarios() {
        for (position, step) in scenario.steps().enumerate() {
            if matches!(step, Step::Expect(_) | Step::RunUntil { .. }) {
                let outcome = internal::play_negated(&scenario, Subject::new(&core()), position);
                let failed = matches!(&outcome.verdict, Ok(Verdict::Fail(violation)) if violation.check == "Expectation");
                assert!(failed, "{} does not depend on step {}: {step:?}", scenario.name(), position + 1);
                claims += 1;
            }
        }
    }
    assert!(200 <= claims, "{claims} claims");
}

/// Claims that are not quite this one: of another server or client, of a number beside it, of other words.
fn near_misses(expectation: &Condition) -> Vec<Condition> {
    use Condition as C;
    let beside = |number: &u64| number + 1;
    let others = |servers: &[Server]| match servers {
        [] => vec![Server::Number(1)],
        [_, rest @ ..] => rest.to_vec(),
    };
    let longer = |terms: &[u64]| [terms, &[99]].concat();
    let other_role = |role: &RoleName| match role {
        RoleName::Follower => RoleName::Leader,
        RoleName::PreCandidate | RoleName::Candidate | RoleName::Leader => RoleName::Follower,
    };
    let contrary = || C::Not(Box::new(expectation.clone()));
    match expectation {
        C::Role(server, role) => vec![C::Role(*server, other_role(role)), contrary()],
        C::Term(server, term) => vec![C::Term(*server, beside(term))],
        C::Vote(server, candidate) => vec![C::Vote(*server, other(*candidate)), C::NoVote(*server)],
        C::NoVote(server) => vec![C::Vote(*server, *server)],
        C::Commit(server, index) => {
            vec![C::Commit(*server, beside(index)), C::CommitAtLeast(*server, beside(index))]
        }
        C::CommitAtLeast(server, _) => vec![C::CommitAtLeast(*server, u64::MAX)],
        C::Log(server, terms) => vec![C::Log(*server, longer(terms)), C::Log(*server, vec![98])],
        C::DurableLog(server, terms) => vec![C::DurableLog(*server, longer(terms))],
        C::Voters(server, voters) => vec![C::Voters(*server, others(voters))],
        C::Outgoing(server, voters) => vec![C::Outgoing(*server, others(voters))],
        C::Learners(server, learners) => vec![C::Learners(*server, others(learners))],
        C::ToLearn(server, learners) => vec![C::ToLearn(*server, others(learners))],
        C::Joint(server) | C::AutoLeave(server) => vec![C::Outgoing(*server, Vec::new()), contrary()],
        C::Refuses(server, reason) => vec![C::Refuses(*server, format!("{reason}!"))],
        C::Leader(server) => vec![C::Leader(other(*server)), C::NoLeader],
        C::Answer(client, words) => vec![C::Answer(*client, format!("{words}!")), C::Waiting(*client)],
        C::Waiting(client) => vec![C::Unknown(*client), C::Refused(*client)],
        C::Unknown(client) | C::Refused(client) => vec![C::Waiting(*client)],
        C::Down(server) => vec![C::Halted(*server)],
        C::Halted(server) => vec![C::Down(*server)],
        C::LaterTerm(server, other) => vec![C::LaterTerm(*other, *server)],
        C::Follows(server, leader) => vec![C::Follows(*server, other(*leader))],
        C::Applied(server, index) => {
            vec![C::Applied(*server, beside(index)), C::AppliedAtLeast(*server, beside(index))]
        }
        C::AppliedAtLeast(server, _) => vec![C::AppliedAtLeast(*server, u64::MAX)],
        C::OutageAtMost(_) => vec![C::OutageAtMost("1ms".parse().expect("a duration"))],
        C::NoLeader
        | C::Queued(_)
        | C::Sent { .. }
        | C::Campaigned(_)
        | C::BeganCampaign(_)
        | C::LostElection(_)
        | C::Converged
        | C::UsualTraffic
        | C::LoadEnded
        | C::KeepsUpWith(..)
        | C::HoldsLogOf(..)
        | C::CommitsLogOf(..) => {
            vec![contrary()]
        }
        C::Not(expectation) => vec![(**expectation).clone()],
    }
}

fn other(server: Server) -> Server {
    match server {
        Server::Number(1) => Server::Number(2),
        Server::Number(_) | Server::Leader | Server::Follower | Server::LastCrashed => Server::Number(1),
    }
}

/// That the contrary fails shows only that a claim was judged; this shows that it says something precise.
#[test]
fn expectations_that_are_not_quite_right_fail() {
    let mut claims = 0;
    for scenario in passing_scenarios() {
        for (position, step) in scenario.steps().enumerate() {
            let Step::Expect(expectation) = step else { continue };
            for miss in near_misses(expectation) {
                let outcome =
                    internal::play_expecting(&scenario, Subject::new(&core()), position, miss.clone());
                let failed = matches!(&outcome.verdict, Ok(Verdict::Fail(violation)) if violation.check == "Expectation");
                assert!(failed, "{}: instead of {expectation:?} there might be {miss:?}", scenario.name());
                claims += 1;
            }
        }
    }
    assert!(300 <= claims, "{claims} claims");
}

/// The scenarios that another implementation plays otherwise, and rightly so.
#[cfg(feature = "raft-rs")]
const OTHERWISE: [(&str, &str); 3] = [
    (
        "a_commit_index_may_be_forgotten",
        "it writes its commit index with whatever else it writes, and so keeps it",
    ),
    ("a_leader_whose_disk_hangs_hands_over", "it leads on, as etcd's does"),
    ("a_learner_that_forgets_its_leader_finds_it_again", "it cannot be told to forget its leader"),
];

/// The claims are about Raft, not about one implementation of it.
#[cfg(feature = "raft-rs")]
#[test]
fn another_implementation_plays_them_as_well() {
    let programs = wavetank_built_in::find(&["raft-rs".to_owned()]).expect("the feature brings it");
    let fails =
        |scenario: &Scenario| internal::play(scenario, Subject::new(&programs)).verdict != Ok(Verdict::Pass);
    let scenarios = scenarios();
    let failed: Vec<_> =
        scenarios.iter().filter(|scenario| fails(scenario)).map(|scenario| scenario.name()).collect();
    assert_eq!(failed, OTHERWISE.map(|(name, _)| name));
}

/// What was found in published code is still there, and the core survives it.
#[cfg(feature = "raft-rs")]
#[test]
fn bugs_found_in_published_code_are_not_in_the_core() {
    let mut programs = wavetank_built_in::find(&["raft-rs".to_owned()]).expect("the feature brings it");
    found::assert_only_in(programs.remove(0), "raft-rs");
}

/// Questions about situations that the design of the core rules out.
const NOT_REACHED: [&str; 8] = [
    "candidate-outside-the-members-refused",
    "entries-after-a-snapshot-dropped",
    "late-snapshot-behind-the-commit-index",
    "older-term-committed-by-counting, variant 1",
    "read-confirmed-by-a-refusal",
    "read-forwarded-twice-is-lost",
    "removed-leader-confirms-its-own-read",
    "snapshot-of-a-deposed-leader-taken",
];

/// An exam passes even if questions are not reached, so this pins their list.
#[test]
fn the_core_reaches_every_question_that_its_design_allows() {
    let folder = PathBuf::from(env!("CARGO_MANIFEST_DIR")).join("exam");
    let paths = internal::files_in(&folder).expect("the folder can be read");
    assert!(40 <= paths.len(), "{} questions", paths.len());
    let mut not_reached = Vec::new();
    for path in paths {
        let scenario = scenario::load(&path).unwrap_or_else(|mistake| panic!("{mistake}"));
        assert!(scenario.breaks().is_some(), "{}", scenario.name());
        for (number, case) in scenario.cases().iter().enumerate() {
            match internal::examine(case, Subject::new(&core())).verdict {
                Ok(Verdict::Pass) => (),
                Ok(verdict) => panic!("{}: {verdict}", scenario.name()),
                Err(_) if number == 0 => not_reached.push(scenario.name().to_owned()),
                Err(_) => not_reached.push(format!("{}, variant {number}", scenario.name())),
            }
        }
    }
    assert_eq!(not_reached, NOT_REACHED);
}

/// Asks `raft-core` a question, and returns why it was not reached. Returns `None` if it passed.
fn why_not_reached(question: &str) -> Option<String> {
    let question = scenario::parse("question.ron", question).unwrap_or_else(|mistake| panic!("{mistake}"));
    match internal::examine(&question, Subject::new(&core())).verdict {
        Ok(verdict) => {
            assert!(verdict == Verdict::Pass, "{verdict}");
            None
        }
        Err(mistake) => Some(mistake.expected().to_owned()),
    }
}

#[test]
fn a_question_is_not_reached_if_the_leader_steps_down_before_the_decisive_read() {
    let question = include_str!("../exam/read-confirmed-by-a-minority.ron");
    assert_eq!(why_not_reached(question), None);
    let why = why_not_reached(&question.replace("check_quorum: false", "check_quorum: true"));
    assert_eq!(why.as_deref(), Some("no request from c2 to n1 arrived while n1 was a leader"));
}

#[test]
fn a_precondition_is_met_only_by_its_own_event_in_its_own_part_of_the_question() {
    let question = |preconditions: &str| {
        format!(
            r#"Scenario(story: "A test.", cluster: (pre_vote: false), breaks: Liveness,
            script: [elect(server: n1), settle, put(key: "x", value: "1"), settle_among([n1]), drop(to: n3)],
            then: [settle_among([n1, n2]), redeliver(from: n1, to: n2, nth: 2), snapshot(n1)],
            preconditions: [{preconditions}])"#
        )
    };
    let pairs = [
        ("at_start(waiting(c1))", "at_end(waiting(c1))"),
        ("at_end(holds_log_of(n2, n1))", "at_start(holds_log_of(n2, n1))"),
        ("longer_log(n1, n2)", "longer_log(n2, n3)"),
        ("in_script(becomes(n1, leader))", "becomes(n1, leader)"),
        ("at_any_time(becomes(n1, leader))", "at_any_time(becomes(n2, leader))"),
        ("in_script(considers(n2, n1))", "in_script(considers(n2, n3))"),
        ("appends(n2)", "appends(n3)"),
        ("compacts_all(n1)", "compacts(n2)"),
        ("appends(n2), compacts(n1)", "compacts(n1), appends(n2)"),
        ("compacts(n1)", "compacts(n1), compacts(n1)"),
        ("in_script(is_lost(message: append, to: n3))", "in_script(is_lost(message: snapshot, to: n3))"),
        ("in_script(arrives(message: vote))", "in_script(arrives(message: vote_refusal))"),
        ("in_script(arrives(message: election_request))", "in_script(arrives(message: pre_vote_request))"),
        ("arrives(from: n2, role: leader)", "arrives(from: n2, role: follower)"),
        ("arrives(to: n2, term: same)", "arrives(to: n2, term: earlier)"),
        ("arrives(to: n2, sent_with: lower_commit)", "arrives(to: n1, sent_with: only_old_entries)"),
    ];
    for (met, unmet) in pairs {
        assert_eq!(why_not_reached(&question(met)), None, "{met}");
        assert!(why_not_reached(&question(unmet)).is_some(), "{unmet}");
    }
}

#[test]
fn playing_again_gives_the_same_run() {
    for scenario in scenarios() {
        let hashes = [(); 2].map(|()| internal::play(&scenario, Subject::new(&core())).hash);
        assert_eq!(hashes[0], hashes[1], "{}", scenario.name());
    }
}

#[test]
fn the_core_has_none_of_the_bugs_that_were_reported_for_other_rafts() {
    let [core] = core();
    Harness::implementation(core).play_folder(scenario_folder().join("reports"));
}

fn play_text(text: &str) -> internal::Outcome {
    let scenario = scenario::parse("test.ron", text).unwrap_or_else(|mistake| panic!("{mistake}"));
    internal::play(&scenario, Subject::new(&core()))
}

#[test]
fn a_refused_transfer_is_an_error_unless_the_scenario_allows_it() {
    let allowed = include_str!("../../scenarios/reports/ra-435.ron");
    assert_eq!(play_text(allowed).verdict, Ok(Verdict::Pass));
    for instead in ["", "may_refuse: non_leader,"] {
        let mistake = play_text(&allowed.replace("may_refuse: leader,", instead)).verdict.unwrap_err();
        assert_eq!(mistake.expected(), "n1 refuses: n4 is not a voter");
    }
}

#[test]
fn a_limit_on_the_entries_of_a_message_counts_those_without_a_command() {
    let sends_many_messages = |tuning: &str| {
        let outcome = play_text(&format!(
            r#"Scenario(story: "A test.", cluster: (pre_vote: false, tuning: ({tuning})),
            given: [(server: n1, log: [1, 1, 1, 1, 1, 1]), (server: n2, log: [1])],
            script: [elect(n1), settle, expect(sent(kind: AppendEntries, to: n2, at_least: 7))])"#
        ));
        outcome.verdict == Ok(Verdict::Pass)
    };
    assert!(sends_many_messages("max_message_entries: 1"));
    assert!(!sends_many_messages(""));
}

const WITH_VARIANTS: &str = r#"Scenario(
    story: "A test.",
    breaks: Liveness,
    script: [elect(n1), settle],
    then: [expect(leader(n1))],
    preconditions: [at_start(not(no_leader))],
    variants: [
        (about: "after a transfer", more: [transfer(to: n2), settle]),
        (about: "alone", cluster: (voters: 1), then: [expect(term(n1, 1))]),
    ],
)"#;

#[test]
fn a_variant_inherits_the_parts_that_it_leaves_out() {
    let question = scenario::parse("question.ron", WITH_VARIANTS).unwrap();
    let passes = |case| internal::examine(case, Subject::new(&core())).verdict == Ok(Verdict::Pass);
    assert_eq!(Vec::from_iter(question.cases().iter().map(passes)), [true, false, true]);
    assert_eq!(Vec::from_iter(question.cases().iter().map(|case| case.steps().count())), [2, 4, 2]);
}

#[test]
fn one_subject_plays_a_question_without_its_variants() {
    assert_eq!(play_text(WITH_VARIANTS).verdict, Ok(Verdict::Pass));
    let unnamed = scenario::parse("question.ron", &WITH_VARIANTS.replace(r#"about: "alone", "#, ""));
    assert!(unnamed.unwrap_err().expected().contains("`about`"));
}

#[test]
fn only_an_exemption_excuses_a_decisive_expectation() {
    let parse = |step: &str| {
        let text =
            format!(r#"Scenario(story: "s", breaks: Liveness, script: [elect(n1), settle], then: [{step}])"#);
        scenario::parse("question.ron", &text)
    };
    let verdict = |step| internal::examine(&parse(step).unwrap(), Subject::new(&core())).verdict;

    let commented = verdict("// Some Rafts have no pre-votes.\n expect(role(n2, pre_candidate))");
    assert!(matches!(commented, Ok(Verdict::Fail(_))), "{commented:?}");
    let exempted = verdict("unless(no_pre_votes, expect(role(n2, pre_candidate)))").unwrap_err();
    assert_eq!(exempted.expected(), "needs PreVote, but this Raft held no pre-vote");
    assert_eq!(verdict("unless(no_pre_votes, expect(leader(n1)))"), Ok(Verdict::Pass));

    for (step, words) in [
        ("unless(no_pre_votes, settle)", "needs one expectation"),
        ("unless(no_pre_vote, expect(leader(n1)))", "no_pre_votes"),
    ] {
        let mistake = parse(step).unwrap_err().to_string();
        assert!(mistake.contains(words), "{mistake}");
    }
}

#[test]
fn a_scenario_does_not_start_learners_of_a_raft_that_cannot_start_with_them() {
    let [core] = core();
    let mut declaration = core.declaration().clone();
    declaration.setup.lacks_learners = true;
    let programs =
        [planted::implementation::with_boot(core, declaration, |_| panic!("a server was started"))];
    let text = r#"Scenario(story: "s", cluster: (learners: 1), script: [elect(n1), expect(leader(n1))])"#;
    let outcome = internal::play(&scenario::parse("learner.ron", text).unwrap(), Subject::new(&programs));
    let mistake = outcome.verdict.unwrap_err().to_string();
    assert!(mistake.contains("cannot start with learners"), "{mistake}");
}
