//! A mistake in a scenario file is reported where it is, with what was expected.

use std::sync::Arc;

use wavetank::{
    implementation::Implementation,
    internal,
    scenario::{self, Mistake},
};
use wavetank_sim::run::{Subject, Verdict};

fn core() -> [Arc<dyn Implementation>; 1] {
    [wavetank_built_in::reference()]
}

/// A file with these lines as its script, which begin on line 4.
fn file(cluster: &str, script: &str) -> String {
    format!("Scenario(\n    story: \"s\", cluster: ({cluster}),\n    script: [\n{script}\n    ],\n)\n")
}

/// A file with this behind its servers, on line 3.
fn given(pasts: &str) -> String {
    let expect = "expect(no_leader)";
    format!("Scenario(\n    story: \"s\",\n    given: [{pasts}],\n    script: [{expect}],\n)\n")
}

/// A file that shows a bug, and says this of it.
fn broken(field: &str) -> String {
    format!("Scenario(story: \"s\", {field}, script: [campaign(n1)])")
}

/// A scope in which this may happen, on line 3.
fn scope(may: &str) -> String {
    format!("Scenario(\n    story: \"s\",\n    may: ({may}),\n)\n")
}

fn mistake(source: &str) -> Mistake {
    match scenario::parse("the.ron", source) {
        Ok(_) => panic!("no mistake was found in\n{source}"),
        Err(mistake) => mistake,
    }
}

#[test]
fn a_mistake_is_reported_with_its_place_its_text_and_what_was_expected() {
    let expect = "expect(no_leader),";
    let cases = [
        (file("", &format!("campain(n1), {expect}")), (4, 1), "campain", "did you mean `campaign`?"),
        (file("", &format!("sink(n1), {expect}")), (4, 1), "sink", "`campaign`, `elect`"),
        (file("", &format!("{expect}\n  campaign(n7),")), (5, 12), "n7", "a server from n1 to n3"),
        (file("", &format!("{expect} put(client: c2, key: \"x\", value: \"1\")")), (4, 32), "c2", "c1 to c1"),
        (file("clients: 0", &format!("{expect} get(key: \"x\")")), (4, 20), "get(key: \"x\")", "no clients"),
        (file("", &format!("{expect} put(key: \"x\", value: 3)")), (4, 41), "3", "expected a quoted string"),
        (file("", &format!("{expect} deliver(kind: Vote)")), (4, 34), "Vote", "`RequestVote`"),
        (file("", &format!("{expect} run_for(\"2 parsecs\")")), (4, 29), "2 parsecs\"", "needs a unit"),
        (file("colour: 1", expect), (2, 27), "colour", "`voters`"),
        (scope("campain: 1"), (3, 11), "campain", "`campaign`"),
        (scope("campaign: 256"), (3, 21), "256", "out of range"),
        (scope(""), (3, 10), "()", "at least one action"),
        (scope("campaign: 1, drop: 1"), (3, 24), "drop", "only applies with `in_order: true`"),
        (scope("in_order: true, duplicate: 1"), (3, 27), "duplicate", "never duplicated"),
        (scope("put: 9"), (3, 5), "may", "uses its own client"),
        (scope("steps: [transfer(to: n9)]"), (3, 32), "n9", "a server from n1 to n3"),
        (scope("steps: [transfer(to: n2), settle]"), (3, 37), "settle", "an operator request"),
        (file("voters: 12", expect), (2, 27), "voters", "1 to 9"),
        (
            file("election_timeout_ticks: 5000000000", expect),
            (2, 27),
            "election_timeout_ticks:",
            "2 to 10000",
        ),
        (file("spares: 7", expect), (2, 27), "spares", "at most 9 servers"),
        (file("learners: 8", expect), (2, 27), "learners", "at most 9 servers"),
        (file("spares: 1", &format!("{expect} change(add: [n5])")), (4, 33), "n5", "a server from n1 to n4"),
        (file("", &format!("{expect} change()")), (4, 20), "change()", "a server in `add`"),
        (
            file("", &format!("{expect} change(add: [n1], remove: [n1])")),
            (4, 20),
            "change(add: [n1], remove: [n1])",
            "each server at most once",
        ),
        (file("", &format!("{expect} change(promote: [n1])")), (4, 27), "promote", "`add`"),
        (
            file("", &format!("{expect} change(add: [n1], transition: joint)")),
            (4, 50),
            "joint",
            "`automatic`, `implicit` or `explicit`",
        ),
        (file("", &format!("{expect} leave()")), (4, 26), ")", "example: `leave(leader)`"),
        (
            file("heartbeat_ticks: 20", expect),
            (2, 27),
            "heartbeat_ticks:",
            "less than the election timeout, 10",
        ),
        (file("client_timeout: \"0s\"", expect), (2, 34), "timeout:", "`timeout` is 0"),
        (
            file("", &format!("{expect} run_for(19)")),
            (4, 28),
            "19",
            "a quoted string; example: `run_for(\"20ms\")`",
        ),
        (file("", &format!("{expect} heal()")), (4, 24), "(", "example: `heal`"),
        (file("", &format!("{expect} lose_power(n3)")), (4, 33), ")", "example: `lose_power(n2, lost)`"),
        (file("", &format!("{expect} lose_power(n3, [])")), (4, 37), ")", "one or more of `kept`"),
        (
            file("", &format!("{expect} lose_power(n3, [lost, /* not */ gone])")),
            (4, 52),
            "gone",
            "expected `kept`, `lost`, `torn` or `chosen`",
        ),
        (
            file("", &format!("{expect} lose_power(n3, gone)")),
            (4, 35),
            "gone",
            "expected `kept`, `lost`, `torn` or `chosen`",
        ),
        (file("", &format!("{expect} crash(\"n1\")")), (4, 26), "\"n1\"", "expected a name"),
        (file("", &format!("{expect} crash(c1)")), (4, 26), "c1", "expected a server: `n1` to `n9`"),
        (file("", &format!("{expect} deliver(nth: 0)")), (4, 33), "0", "counted from 1"),
        (
            file("", &format!("{expect} drop(nth: 1, nth_last: 1)")),
            (4, 20),
            "drop(nth: 1, nth_last: 1)",
            "but not both",
        ),
        (file("", &format!("{expect} cut(from: n1)")), (4, 32), ")", "`to` is missing"),
        (
            file("", &format!("{expect} get(key: \"x\", value: \"1\")")),
            (4, 20),
            "get(key: \"x\", value: \"1\")",
            "`get` takes none",
        ),
        (file("", &format!("{expect} put(key: \"x\")")), (4, 20), "put(key: \"x\")", "require a `value`"),
        (
            file("", &format!("{expect} fail(n1, trim)")),
            (4, 29),
            "trim",
            "expected `read`, `write`, `sync` or `write_back`",
        ),
        (file("", &format!("{expect} rot(n1, 7)")), (4, 28), "7", "example: `rot(n1, bit(40))`"),
        (file("", &format!("{expect} skew(ppm: 5)")), (4, 31), ")", "`server` is missing"),
        (file("", &format!("{expect} together([settle])")), (4, 20), "together([settle])", "take no time"),
        (file("", &format!("{expect} together([])")), (4, 20), "together([])", "one or more steps"),
        (file("", &format!("{expect} settle_among([])")), (4, 20), "settle_among([])", "at least one server"),
        (file("", &format!("{expect} together([crash(n5)])")), (4, 36), "n5", "a server from n1 to n3"),
        (file("", &format!("{expect} fill()")), (4, 25), ")", "example: `fill(n1)`"),
        (file("", &format!("{expect} tear(n1)")), (4, 27), ")", "example: `tear(n3, 40)`"),
        (file("", &format!("{expect} mend_disk(c1)")), (4, 30), "c1", "expected a server"),
        (
            given("(server: n1, log: [2, 1])"),
            (3, 13),
            "(server: n1, log: [2, 1])",
            "terms in non-decreasing order",
        ),
        (given("(server: n1, log: [0])"), (3, 13), "(server: n1, log: [0])", "terms of at least 1"),
        (
            given("(server: n1, log: [2], term: 1)"),
            (3, 13),
            "(server: n1, log: [2], term: 1)",
            "at least as high",
        ),
        (
            given("(server: n1, log: [2], commit: 2)"),
            (3, 13),
            "(server: n1, log: [2], commit: 2)",
            "within the log",
        ),
        (given("(server: n1, vote: n2)"), (3, 13), "(server: n1, vote: n2)", "no vote in term 0"),
        (
            given("(server: n1, term: 9000000000)"),
            (3, 13),
            "(server: n1, term: 9000000000)",
            "at most one billion",
        ),
        (file("", &format!("{expect} delay(kind: Reply)")), (4, 37), ")", "`by` is missing"),
        (given("(server: n4)"), (3, 22), "n4", "a server from n1 to n3"),
        (given("(server: leader)"), (3, 13), "(server: leader)", "a server number"),
        (
            given("(server: n2), (server: n2)"),
            (3, 27),
            "(server: n2)",
            "at most one `given` entry per server",
        ),
        (given("(server: n2, logs: [1])"), (3, 26), "logs", "`log`"),
        (file("", "campaign(n1)"), (3, 5), "script", "at least one `expect(..)`"),
        (file("", "recover, campaign(n1)"), (4, 1), "recover", "no further steps"),
        (broken("breaks: Vote"), (1, 30), "Vote", "did you mean `Votes`?"),
        (broken("then: [heal]"), (1, 29), "heal", "expected `breaks` to name the check"),
        ("Scenario(story: \"s\", script: [expect(no_leader)]".to_owned(), (1, 9), "(", "never closed"),
        (
            file("", &format!("{expect}\n  deliver(to: n1,\n  settle,")),
            (5, 10),
            "(",
            "still open at the `]` on line 7",
        ),
        ("Scenario(story: \"s\", script: expect(no_leader)],)".to_owned(), (1, 30), "expect", "a list: `[`"),
        (file("", &format!("{expect} expct(no_leader)")), (4, 20), "expct", "did you mean `expect`?"),
        ("".to_owned(), (1, 1), "", "the file is empty"),
        (" \n".to_owned(), (1, 1), " \n", "the file is empty"),
    ];
    for (source, place, text, expected) in cases {
        let mistake = mistake(&source);
        let report = mistake.to_string();
        assert_eq!((mistake.line(), mistake.column()), place, "{report}");
        assert_eq!(mistake.text(), text, "{report}");
        assert!(report.contains(expected), "{expected:?} is not in\n{report}");
        if !source.is_empty() {
            assert!(report.contains(&format!("the.ron:{}:{}", place.0, place.1)), "{report}");
        }
    }
}

#[test]
fn a_step_that_cannot_be_taken_fails_at_its_place() {
    for (script, reason) in [
        ("deliver(kind: Heartbeat), expect(no_leader)", "the mailboxes are empty"),
        ("campaign(n1), deliver(to: n1), expect(no_leader)", "RequestPreVote n1 → n2"),
        ("campaign(leader), expect(no_leader)", "there is no leader"),
        ("restart(n1), expect(no_leader)", "the server is running"),
        ("crash(n1), crash(n1), expect(no_leader)", "the server is already down"),
        ("resume(n1), expect(no_leader)", "the server is not paused"),
        ("transfer(from: n2, to: n1), expect(no_leader)", "n2 refuses: not the leader"),
        ("change(add: [n1]), expect(no_leader)", "there is no leader"),
        ("change(to: n1, remove: [n2]), expect(no_leader)", "n1 refuses: not the leader"),
        ("leave(n2), expect(no_leader)", "n2 refuses: not the leader"),
        ("snapshot(n2), expect(no_leader)", "n2 refuses: the latest snapshot covers all that is applied"),
        ("compact(n2), expect(no_leader)", "n2 refuses: no snapshot covers an entry of its log"),
        ("retry(to: n1), expect(no_leader)", "no pending request"),
        ("partition([[n1], [n1]]), expect(no_leader)", "n1 is in two groups"),
        ("restart(last_crashed), expect(no_leader)", "no server has crashed"),
        ("crash(n1), campaign(n1), expect(no_leader)", "the server is not running"),
        ("campaign(n1), cut(from: n1, to: n2), deliver(to: n2), expect(no_leader)", "its link is cut"),
        ("campaign(n1), crash(n2), deliver(to: n2), expect(no_leader)", "its receiver is down"),
        ("campaign(n1), hold(to: n2), deliver(to: n2), expect(no_leader)", "the message is being held"),
        ("campaign(n1), hold(to: n2), hold(to: n2), expect(no_leader)", "the message is being held"),
        ("campaign(n1), release(to: n2), expect(no_leader)", "the message is not being held"),
        ("campaign(n1), deliver(to: n2, nth: 2), expect(no_leader)", "no such message"),
        (
            "put(to: n1, key: \"x\", value: \"1\"), duplicate(kind: Request), expect(no_leader)",
            "client messages cannot be duplicated",
        ),
        (
            "put(to: n1, key: \"x\", value: \"1\"), deliver(to: n1), duplicate(kind: Reply), expect(no_leader)",
            "client messages cannot be duplicated",
        ),
        ("heal, expect(no_leader)", "no links are cut"),
        ("mend(from: n1, to: n2), expect(no_leader)", "this link is not cut"),
        ("campaign(n1), redeliver(kind: Heartbeat), expect(no_leader)", "no such message was ever sent"),
        ("campaign(n1), crash(n2), redeliver(to: n2), expect(no_leader)", "its receiver is down"),
        (
            "put(to: n1, key: \"x\", value: \"1\"), redeliver(kind: Request), expect(no_leader)",
            "client messages cannot be duplicated",
        ),
        ("crash(n1), wake(n1), expect(no_leader)", "the server is not running"),
        ("crash(n1), stall(n1, 0), expect(no_leader)", "the server is not running"),
        ("complete(n1, 2), expect(no_leader)", "the disk of n1 has 0 open requests"),
        ("busy(n1, 5), expect(no_leader)", "if `max_busy_ticks` is set in `tuning`"),
        ("ask(to: n1, command: \"take 1\"), expect(no_leader)", "in hexadecimal"),
        ("partition([[n1, n2, n3]]), expect(no_leader)", "does not cut any link"),
        ("cut(from: n1, to: n1), expect(no_leader)", "the link does not exist"),
        ("cut(from: n1, to: n2), cut(from: n1, to: n2), expect(no_leader)", "is already cut"),
        ("fill(n1), campaign(n1), mend_disk(n1), mend_disk(n1), expect(no_leader)", "disk is not full"),
        ("delay(kind: Reply, by: \"1ms\"), expect(no_leader)", "no such message"),
        ("skew(server: n1), expect(no_leader)", "already runs at this rate"),
        ("skew(server: n1, ppm: -1000000), expect(no_leader)", "the clock would stop"),
        ("skew(server: n1, ppm: 0), expect(no_leader)", "already runs at this rate"),
        ("fail(n1, sync), expect(no_leader)", "ended before the step took effect"),
        ("fail(n1, sync), fail(n1, sync), expect(no_leader)", "disk already has this fault"),
        ("fill(n1), expect(no_leader)", "ended before the step took effect"),
        ("tear(n1, 40), crash(n1), expect(no_leader)", "ended before the step took effect"),
        ("tear(n1, 40), lose_power(n1, kept), expect(no_leader)", "ended before the step took effect"),
        ("rot(n1, bit(40)), expect(no_leader)", "ended before the step took effect"),
        (
            "rot(n1, sector(9)), crash(n1), restart(n1), expect(no_leader)",
            "ended before the step took effect",
        ),
        ("campaign(n1), settle, rot(n3, sector(1)), expect(leader(n1))", "would look like a torn write"),
        (
            "campaign(n1), settle, crash(n3), abandon(n3), change(remove: [n2]), expect(leader(n1))",
            "the remaining members would lack a quorum",
        ),
        ("mend_disk(n1), expect(no_leader)", "disk is not full and has no pending failures"),
        (
            "crash(n1), change_version(n1, 2), expect(no_leader)",
            "version 2 of the implementation is not available",
        ),
        ("together([crash(n1), crash(n1)]), expect(no_leader)", "the server is already down"),
    ] {
        let scenario =
            scenario::parse("the.ron", &file("", script)).unwrap_or_else(|mistake| panic!("{mistake}"));
        let Err(mistake) = internal::play(&scenario, Subject::new(&core())).verdict else {
            panic!("{script} was played");
        };
        let report = mistake.to_string();
        assert!(mistake.problem().starts_with("this step "), "{report}");
        assert!(report.contains(reason), "{reason:?} is not in\n{report}");
        assert!(report.contains("the.ron:4:"), "{report}");
    }
}

#[test]
fn a_step_with_too_many_events_leaves_its_run_inconclusive() {
    let scenario = scenario::parse("the.ron", &file("", r#"run_for("3600s"), expect(no_leader)"#)).unwrap();
    let verdict = internal::play(&scenario, Subject::new(&core())).verdict.unwrap();
    assert!(verdict.inconclusive().is_some(), "{verdict:?}");
    assert!(format!("{verdict:?}").contains("more than 500000 events"), "{verdict:?}");
}

#[test]
fn an_expectation_that_does_not_hold_fails_with_what_is_the_case_instead() {
    for (expect, instead) in [
        ("leader(n1)", "there is no leader"),
        ("role(n1, leader)", "n1 is a follower"),
        ("term(n1, 3)", "n1 is in t0"),
        ("vote(n1, n2)", "has not voted"),
        ("commit(n1, 1)", "the commit index of n1 is 0"),
        ("commit_at_least(n1, 1)", "the commit index of n1 is 0"),
        ("log(n1, [1])", "have the terms []"),
        ("durable_log(n1, [1])", "have the terms []"),
        ("answer(c1, \"1\")", "c1 has not sent a request"),
        ("waiting(c1)", "c1 has not sent a request"),
        ("down(n1)", "n1 is up"),
        ("halted(n1)", "n1 is up"),
        ("voters(n1, [n1, n2])", "for n1 the members are n1 n2 n3, not n1 n2"),
        ("learners(n1, [n2])", "there are no learners"),
        ("outgoing(n1, [n2])", "there are no outgoing voters"),
        ("to_learn(n1, [n2])", "there are no future learners"),
        ("joint(n1)", "the members are n1 n2 n3"),
        ("refuses(n1, \"x\")", "n1 has not refused a request"),
        ("not(no_leader)", "there is no leader"),
        // What can be neither true nor false has no contrary.
        ("not(role(leader, follower))", "there is no leader"),
        ("converged", "there is no leader"),
    ] {
        let source = file("", &format!("expect({expect})"));
        let scenario = scenario::parse("the.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
        let Ok(Verdict::Fail(violation)) = internal::play(&scenario, Subject::new(&core())).verdict else {
            panic!("{expect} holds");
        };
        assert_eq!(violation.check, "Expectation", "{violation}");
        assert!(violation.message.contains(instead), "{instead:?} is not in\n{}", violation.message);
    }
}

#[test]
fn a_character_outside_ascii_is_named_where_the_parser_stops() {
    for (script, character) in [
        ("settle,\u{a0}expect(no_leader)", r"'\u{a0}'"),
        ("set\u{200b}tle", r"'\u{200b}'"),
        ("get(key: \"\u{a0}\"),\u{2003}settle", r"'\u{2003}'"),
        ("run_for(“1s”),", "'“'"),
        ("settle， heal,", "'，'"),
    ] {
        let found = mistake(&file("", script));
        assert_eq!(found.line(), 4, "{found}");
        assert!(found.expected().ends_with(&format!("{character} is not ASCII")), "{found}");
    }
    let harmless = mistake(&file("", "// a\u{a0}remark\nget(key: \"\u{a0}\"),\u{200e} campain(n1)"));
    assert!(harmless.expected().ends_with("did you mean `campaign`?"), "{harmless}");
    let saved = internal::SavedRun::parse("run.ron", "(\u{a0}hash: None)").expect_err("it is none");
    assert!(saved.expected().contains("is not ASCII"), "{saved}");
    let in_a_string = "Scenario(story: \"A “quoted” word.\", script: [setle])";
    assert_eq!(mistake(in_a_string).text(), "setle");
}

#[test]
fn preconditions_without_decisive_steps_are_refused() {
    let source = r#"Scenario(story: "s", script: [expect(no_leader)], preconditions: [at_end(leader(n2))])"#;
    assert!(mistake(source).to_string().contains("has preconditions, but no `then`"));
}
