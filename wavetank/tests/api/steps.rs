//! Every step of scenarios does what it says, in the fewest steps that show it.

use std::{collections::BTreeSet, sync::Arc};

use wavetank::{implementation::Implementation, internal, scenario};
use wavetank_sim::{
    implementation,
    run::{Subject, Verdict},
};

fn core() -> [Arc<dyn Implementation>; 1] {
    [wavetank_built_in::reference()]
}

/// Settings in which an election takes two messages to each server and back, and nothing else disturbs.
const PLAIN: &str = "pre_vote: false, check_quorum: false, clients: 2, heartbeat_ticks: 8";

/// The same on disks that take data for written whose sync has failed.
const FORGETFUL: &str = "pre_vote: false, file_system: (failed_syncs: forgotten)";

/// The same on disks that return to the old data.
const REVERTING: &str = "pre_vote: false, file_system: (failed_syncs: reverted)";

/// A script, and what its cluster is like.
type Case = (&'static str, &'static str);

/// A cluster in which disks answer and timers fire only when a step says so.
const STILL: &str = "by_hand: [], pre_vote: false, check_quorum: false";

const BY_HAND: [Case; 3] = [
    (
        STILL,
        r#"settle, campaign(n1), complete(n1, 1), complete(n1, 1), deliver(to: n2), expect(vote(n2, n1)), run_for("9s"),
           expect(no_leader)"#,
    ),
    // The vote is written, but not synced. What becomes of it is chosen.
    (
        STILL,
        "settle, campaign(n1), complete(n1, 1), choose([0]), lose_power(n1, chosen), restart(n1), settle, \
         expect(vote(n1, n1))",
    ),
    (
        STILL,
        "settle, campaign(n1), complete(n1, 1), choose([1]), lose_power(n1, chosen), restart(n1), settle, \
         expect(no_vote(n1))",
    ),
];

const MESSAGES: [Case; 14] = [
    // The last steps commit the change, but not yet the entry that leaves it.
    (
        PLAIN,
        "campaign(n1), settle, change(to: n1, remove: [n2], transition: explicit), settle, expect(joint(n1)), \
         expect(not(auto_leave(n1))), leave(n1), settle, change(to: n1, add: [n2], transition: implicit), \
         deliver(to: n3), deliver(from: n3), expect(auto_leave(n1))",
    ),
    // A leader sends heartbeats, and no server sends anything without one.
    (
        PLAIN,
        r#"run_for("50ms"), campaign(n1), settle, run_for("200ms"), expect(not(usual_traffic)), crash(n1),
           run_for("10ms"), expect_rule("traffic-normal", usual_traffic)"#,
    ),
    (PLAIN, "campaign(n1), deliver(nth_last: 1), expect(no_vote(n2)), expect(vote(n3, n1))"),
    (
        PLAIN,
        "campaign(n1), drop(kind: RequestVote), redeliver(nth_last: 2), expect(vote(n2, n1)), expect(no_vote(n3))",
    ),
    // Later than it would have come, and then all the same.
    (
        PLAIN,
        r#"campaign(n1), drop(to: n3), delay(kind: RequestVote, to: n2, by: "30ms"), run_for("20ms"), expect(no_vote(n2)),
           run_for("20ms"), expect(vote(n2, n1))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), delay(nth: 2, by: "30ms"), run_for("20ms"), expect(vote(n2, n1)), expect(no_vote(n3))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), drop(to: n3), hold(to: n2), settle, run_for("20ms"), expect(no_vote(n2)), release(to: n2),
           run_for("1ms"), expect(vote(n2, n1))"#,
    ),
    (PLAIN, "campaign(n1), drop(to: n2), settle, expect(no_vote(n2)), expect(vote(n3, n1))"),
    // What was lost was only late.
    (
        PLAIN,
        "campaign(n1), drop(to: n2), expect(no_vote(n2)), redeliver(kind: RequestVote, to: n2), expect(vote(n2, n1))",
    ),
    (
        PLAIN,
        "cut(from: n1, to: n2), cut(from: n1, to: n3), campaign(n1), mend(from: n1, to: n2), campaign(n1), settle, \
         expect(vote(n2, n1)), expect(no_vote(n3))",
    ),
    (
        PLAIN,
        "campaign(n1), deliver(to: n3), expect(vote(n3, n1)), expect(no_vote(n2)), expect(role(n1, candidate))",
    ),
    // Delayed or not, it arrives, and so does what comes of it.
    (
        PLAIN,
        r#"campaign(n1), drop(to: n3), delay(kind: RequestVote, to: n2, by: "1s"), settle, expect(leader(n1))"#,
    ),
    // What the others were told is only late.
    (
        PLAIN,
        r#"campaign(n1), settle_among([n1, n2]), put(key: "x", value: "1"), settle_among([n1, n2]), expect(answer(c1, "written")),
           expect(log(n2, [1, 1])), expect(no_vote(n3)), settle, expect(vote(n3, n1)), expect(log(n3, [1, 1]))"#,
    ),
    // Whoever hears nobody stays, and so does who is heard by nobody.
    (
        PLAIN,
        "partition([[n1, n2], [n3]]), campaign(n1), settle, expect(leader(n1)), expect(term(n3, 0)), heal, \
         cut(from: n3, to: n1), campaign(n3), settle, expect(term(n2, 1)), expect(role(n1, leader))",
    ),
];

const MACHINES: [Case; 37] = [
    // n2 no longer protects its leader from n3.
    ("voters: 3", "campaign(n1), settle, forget_leader(n2), campaign(n3), settle, expect(leader(n3))"),
    // The second write waits for the acknowledgement of the first.
    (
        PLAIN,
        r#"campaign(n1), settle, unreachable(server: n2), put(key: "x", value: "1"), deliver(kind: Request),
           put(client: c2, key: "x", value: "2"), deliver(kind: Request), deliver(kind: AppendEntries, to: n2),
           expect(log(n2, [1, 1]))"#,
    ),
    // An update changes nothing about a membership.
    (
        "learners: 1, pre_vote: false",
        "campaign(n1), settle, update(server: n4), settle, expect(log(n4, [1, 1])), expect(voters(n4, [n1, n2, n3])), \
         expect(learners(n4, [n4]))",
    ),
    // Two entries in two sectors: without the first, the second is worth nothing.
    (
        PLAIN,
        r#"campaign(n1), settle, slow(n2, "5ms"), slow(n3, "5ms"), put(key: "x", value: "1"), put(client: c2, key: "x", value: "2"),
           run_for("9ms"), lose_power(n2, [kept, lost]), lose_power(n3, [lost, kept]), expect(durable_log(n2, [1, 1])),
           expect(durable_log(n3, [1]))"#,
    ),
    // What comes in while a process is suspended waits for it.
    (
        PLAIN,
        "campaign(n1), pause(n2), settle, expect(leader(n1)), expect(no_vote(n2)), resume(n2), settle, expect(vote(n2, n1))",
    ),
    (PLAIN, "campaign(n1), settle, transfer(to: n2), settle, expect(leader(n2)), expect(role(n1, follower))"),
    (
        PLAIN,
        "campaign(n1), crash(n1), expect(down(n1)), restart(last_crashed), expect(vote(n1, n1)), stop(n1), \
         expect(down(n1)), restart(last_crashed), expect(vote(n1, n1))",
    ),
    // Names by what a server is.
    (
        PLAIN,
        "campaign(follower), settle, expect(leader(n1)), crash(leader), expect(down(n1)), expect(down(last_crashed))",
    ),
    // Half of a sector is more than the frame that is in it.
    (
        PLAIN,
        r#"campaign(n1), settle, slow(n2, "5ms"), put(to: n1, key: "x", value: "1"), run_for("9ms"), lose_power(n2, torn),
           expect(durable_log(n2, [1, 1]))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), settle, slow(n2, "5ms"), put(to: n1, key: "x", value: "1"), run_for("9ms"), lose_power(n2, lost),
           expect(durable_log(n2, [1]))"#,
    ),
    (
        PLAIN,
        "crash(n2), fail(n2, read), restart(n2), expect(halted(n2)), restart(n2), expect(role(n2, follower))",
    ),
    // The vote counts as written, and reads return it. The next process makes it durable.
    (
        FORGETFUL,
        "fail(n2, sync), campaign(n1), deliver(to: n2), expect(halted(n2)), restart(n2), expect(vote(n2, n1)), \
         lose_power(n2, lost), restart(n2), expect(vote(n2, n1))",
    ),
    // The vote is gone at once.
    (
        REVERTING,
        "fail(n2, sync), campaign(n1), deliver(to: n2), expect(halted(n2)), restart(n2), expect(no_vote(n2))",
    ),
    // No process is told that the vote was not written back: the one that wrote it has ended.
    (
        FORGETFUL,
        "fail(n2, write_back), stall(n2, 1), campaign(n1), deliver(to: n2), crash(n2), restart(n2), \
         expect(vote(n2, n1)), lose_power(n2, lost), restart(n2), expect(vote(n2, n1))",
    ),
    // A disk that returns to its old data while its server is down has the log in another file again.
    (
        "pre_vote: false, snapshots: (keep_entries_behind_snapshot: 0), file_system: (failed_syncs: reverted)",
        r#"campaign(n1), settle, put(key: "x", value: "1"), settle, stall(n2, 4), snapshot(n2), crash(n2), fail(n2, write_back),
           restart(n2), recover"#,
    ),
    // With the old copy of its disk, it has forgotten what was acknowledged since.
    (
        PLAIN,
        r#"campaign(n1), settle, back_up(n2), put(key: "x", value: "1"), settle, crash(n2), mistake(n2, old_disk), restart(n2),
           expect(log(n2, [1]))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), settle, put(key: "x", value: "1"), settle, crash(n2), mistake(n2, empty_disk), correct(n2), restart(n2),
           expect(log(n2, [1, 1])), recover"#,
    ),
    (
        PLAIN,
        "campaign(n1), settle, campaign(n2), drop(to: n3), settle, crash(n3), mistake(n3, disk_of(n2)), restart(n3), \
         expect(term(n3, 2))",
    ),
    // What it had asked of its disk before it gave up is never done.
    (
        PLAIN,
        r#"campaign(n1), settle, slow(n3, "5ms"), fail(n3, write), put(key: "x", value: "1"), put(key: "y", value: "2"),
           run_for("8ms"), expect(halted(n3)), slow(n3, "0s"), restart(n3), expect(role(n3, follower)),
           run_until(condition: converged, within: "500ms"), expect(durable_log(n3, [1, 1, 1]))"#,
    ),
    // The write is done, and its sync is not.
    (
        PLAIN,
        "campaign(n1), stall(n2, 1), deliver(to: n2), lose_power(n2, lost), restart(n2), expect(no_vote(n2)), \
         stall(n3, 1), deliver(to: n3), lose_power(n3, kept), restart(n3), expect(vote(n3, n1))",
    ),
    // Neither is.
    (
        PLAIN,
        "campaign(n1), stall(n2, 0), deliver(to: n2), lose_power(n2, kept), restart(n2), expect(no_vote(n2))",
    ),
    // What comes later is on the disk, but not what it follows.
    (
        PLAIN,
        r#"campaign(n1), settle, stall(n2, 0), put(key: "x", value: "1"), deliver(kind: Request),
           put(client: c2, key: "x", value: "2"), deliver(kind: Request), deliver(kind: AppendEntries, to: n2),
           complete(n2, 2), crash(n2), restart(n2), expect(log(n2, [1]))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), settle, stall(n2, 0), put(key: "x", value: "1"), deliver(kind: Request),
           put(client: c2, key: "x", value: "2"), deliver(kind: Request), deliver(kind: AppendEntries, to: n2),
           stall(n2, 1), crash(n2), restart(n2), expect(log(n2, [1, 1]))"#,
    ),
    // It votes and replies, but has not applied the write.
    (
        "pre_vote: false, tuning: (max_busy_ticks: 5)",
        r#"campaign(n1), settle, busy(n2, 5), put(key: "x", value: "1"), settle, expect(log(n2, [1, 1])),
           expect(not(converged)), run_for("60ms"), expect(converged)"#,
    ),
    // One change can do several things.
    (
        "learners: 1, pre_vote: false",
        "campaign(n1), settle, update(server: n4, remove: [n3]), settle, expect(voters(n1, [n1, n2])), \
         expect(learners(n1, [n4]))",
    ),
    // A disk that stalls goes on when it is told so.
    (
        PLAIN,
        "campaign(n1), stall(n2, 0), deliver(to: n2), expect(role(n1, candidate)), stall(n2, 2), deliver(kind: RequestVoteReply), \
         expect(leader(n1))",
    ),
    (PLAIN, "wake(n1), expect(role(n1, candidate)), expect(role(n2, follower)), crash(n3), recover"),
    // Two of three elect somebody, whatever became of the third.
    (PLAIN, "campaign(n1), settle, crash(n1), abandon(n1), recover"),
    // Who joins while everything is mended is not taken for removed.
    ("pre_vote: false, check_quorum: false, spares: 1", "campaign(n1), settle, change(add: [n4]), recover"),
    (
        "pre_vote: false, check_quorum: false, spares: 1",
        "campaign(n1), settle, change(add: [n4], remove: [n2], transition: explicit), recover",
    ),
    // A server that has given up plays no role.
    (
        PLAIN,
        r#"campaign(n1), settle, fail(n1, sync), put(key: "x", value: "1"), settle, expect(halted(n1)), expect(no_leader)"#,
    ),
    (PLAIN, "fail(n2, write), campaign(n2), expect(halted(n2)), restart(n2), expect(term(n2, 0))"),
    (
        PLAIN,
        "campaign(n1), settle, campaign(n2), settle, rot(n1, sector(0)), crash(n1), restart(n1), expect(halted(n1))",
    ),
    // Whoever has lost its log stays away, and the others can do without it.
    (
        PLAIN,
        "campaign(n1), settle, campaign(n2), settle, rot(n1, sector(0)), crash(n1), restart(n1), abandon(n1), recover",
    ),
    (
        PLAIN,
        "campaign(n1), settle, campaign(n2), settle, rot(n1, sector(0)), crash(n1), restart(n1), recover",
    ),
    (PLAIN, r#"skew(server: n1, forward: "1s"), expect(role(n1, candidate)), expect(term(n2, 0))"#),
    // A clock that stands almost still has all the patience there is.
    (
        PLAIN,
        r#"skew(server: n1, ppm: -900000), run_until(condition: role(n2, candidate), within: "200ms"), expect(term(n1, 0))"#,
    ),
];

const STEERING: [Case; 6] = [
    (
        PLAIN,
        "elect(server: n1, by: [n2]), expect(leader(n1)), expect(no_vote(n3)), expect(not(holds_log_of(n2, n1)))",
    ),
    // The voter protects its leader at first, and the candidate begins with a pre-vote.
    ("voters: 3", "elect(server: n1), settle, elect(server: n2, by: [n3]), expect(later_term(n2, n1))"),
    // Its voter still has the vote of the last election.
    (
        "voters: 3",
        "elect(server: n1), settle, crash(n1), restart(n1), elect(server: n1, by: [n2]), expect(leader(n1))",
    ),
    ("voters: 5", "elect(server: n1, by: [n2], even_if_refused: true), expect(no_leader)"),
    (
        PLAIN,
        "elect(server: n1), run_among(servers: [n1, n2], until: holds_log_of(n2, n1)), \
         expect(not(commits_log_of(n2, n1))), expect(not(holds_log_of(n3, n1)))",
    ),
    (PLAIN, "elect(server: n1), drop(), run_among(until: commits_log_of(n3, n1)), expect(leader(n1))"),
];

const CLIENTS: [Case; 5] = [
    (
        PLAIN,
        r#"campaign(n1), settle, cas(key: "x", value: "1"), settle, expect(answer(c1, "swapped")),
           cas(key: "x", expected: "2", value: "3"), settle, expect(not(answer(c1, "swapped"))), get(key: "x"), settle,
           expect(answer(c1, "1"))"#,
    ),
    (
        PLAIN,
        r#"campaign(n1), settle, put(to: n2, key: "x", value: "1"), settle, expect(refused(c1)), retry(to: n1), settle,
           expect(answer(c1, "written"))"#,
    ),
    // One request is open at a time.
    (
        PLAIN,
        r#"campaign(n1), settle, put(key: "x", value: "1"), put(key: "y", value: "2"), settle,
           expect(log(n1, [1, 1, 1])), expect(answer(c1, "written")), get(client: c2, key: "x"), settle,
           expect(answer(c2, "1"))"#,
    ),
    // Any workload can say what it travels as: here `get x`.
    (PLAIN, r#"campaign(n1), settle, ask(command: "000178"), settle, expect(answer(c1, "∅"))"#),
    // Nothing comes of the first before the last: no disk answers between the two.
    (
        PLAIN,
        r#"campaign(n1), settle, put(key: "x", value: "1"), together([deliver(kind: Request), lose_power(n1, lost)]),
           expect(durable_log(n1, [1]))"#,
    ),
];

fn play(cluster: &str, script: &str) {
    let source = format!("Scenario(story: \"s\", cluster: ({cluster}), script: [{script}])");
    play_on(&core(), &source);
}

/// Plays a scenario exactly as it is written. If it fails, a harness reports why.
fn play_on(raft: &[Arc<dyn Implementation>], source: &str) -> internal::Outcome {
    let scenario = scenario::parse("steps.ron", source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let outcome = internal::play(&scenario, Subject::new(raft));
    let verdict = outcome.verdict.as_ref().unwrap_or_else(|mistake| panic!("{mistake}"));
    if *verdict != Verdict::Pass {
        wavetank::Harness::implementation(Arc::clone(&raft[0])).play(source);
        panic!("the scenario passes only in a harness: {verdict}");
    }
    outcome
}

#[test]
fn message_steps_take_effect() {
    MESSAGES.into_iter().for_each(|(cluster, script)| play(cluster, script));
}

#[test]
fn faults_of_servers_and_disks_take_effect() {
    MACHINES.into_iter().for_each(|(cluster, script)| play(cluster, script));
}

#[test]
fn manual_scheduling_runs_only_explicit_steps() {
    BY_HAND.iter().for_each(|(cluster, script)| play(cluster, script));
}

/// n2 has forgotten that it holds a write, and elects a leader without it. Only such losses count after a mistake of an operator.
#[test]
fn a_mistake_of_an_operator_may_lose_a_write() {
    let script = r#"campaign(n1), settle, crash(n3), put(key: "x", value: "1"), settle, crash(n1), crash(n2),
                    mistake(n2, empty_disk), restart(n2), restart(n3), campaign(n3), settle, recover"#;
    let source = format!("Scenario(story: \"s\", cluster: ({PLAIN}), script: [{script}])");
    let scenario = scenario::parse("mistake.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let verdict =
        internal::play(&scenario, Subject::new(&core())).verdict.unwrap_or_else(|error| panic!("{error}"));
    assert!(
        verdict.violation().is_some_and(|violation| violation.check == "StateMachineSafety"),
        "{verdict}"
    );
}

#[test]
fn clusters_are_steered_by_their_state() {
    for (cluster, script) in STEERING {
        play(cluster, script);
    }
}

#[test]
fn a_campaign_and_its_loss_are_remembered_for_one_step() {
    let script = "campaign(n1), expect(not(lost_election(n1))), expect(began_campaign(n1)), drop(), \
                  expect(not(began_campaign(n1))), campaign(n2), settle, expect(lost_election(n1)), \
                  expect(not(lost_election(n2))), settle, expect(not(lost_election(n1)))";
    play(PLAIN, script);
}

#[test]
fn a_campaign_is_remembered_until_the_server_restarts() {
    let script = "expect(not(campaigned(n1))), campaign(n1), expect(campaigned(n1)), drop(), \
                  elect(server: n2), settle, expect(role(n1, follower)), expect(campaigned(n1)), \
                  crash(n1), restart(n1), expect(not(campaigned(n1)))";
    play(PLAIN, script);
    play("pre_vote: true", script);
}

#[test]
fn client_steps_send_their_requests() {
    CLIENTS.into_iter().for_each(|(cluster, script)| play(cluster, script));
}

/// Scenarios outlive the implementation that they were written for, and a faster one may be there already.
#[test]
fn a_step_whose_goal_is_reached_is_passed_over_and_named() {
    for (script, named) in [
        (r#"campaign(n1), settle, run_until(condition: leader(n1), within: "1s")"#, None),
        // A server has got these requests, and has refused them.
        ("campaign(n1), settle, campaign(n1)", None),
        ("campaign(n1), settle, transfer(to: n1)", None),
        ("campaign(n1), settle, snapshot(n1), snapshot(n1)", None),
        (r#"campaign(n1), settle, put(key: "x", value: "1"), settle, retry()"#, Some("retry()")),
        ("fail(n2, sync), campaign(n1), settle, mend_disk(n2)", Some("mend_disk(n2)")),
        // What the step was called before.
        ("fill(n2), campaign(n1), settle, make_room(n2)", None),
    ] {
        let source =
            format!("Scenario(story: \"s\", cluster: ({PLAIN}), script: [{script}, expect(leader(n1))])");
        let outcome = play_on(&core(), &source);
        assert_eq!(outcome.passed_over, Vec::from_iter(named), "{script}");
    }
}

#[test]
fn a_server_starts_from_its_given_state() {
    let given =
        "given: [(server: n1, term: 5, vote: n3, log: [1, 1, 4], commit: 2), (server: n2, log: [1, 1])],";
    let claims = "expect(term(n1, 5)), expect(vote(n1, n3)), expect(log(n1, [1, 1, 4])), expect(commit(n1, 2)), \
                  expect(durable_log(n1, [1, 1, 4])), expect(term(n2, 1)), expect(no_vote(n2)), expect(term(n3, 0))";
    let source = format!("Scenario(story: \"s\", {given} script: [{claims}])");
    play_on(&core(), &source);
}

/// To the new version and no further, and not back.
const UPGRADE: &str = "crash(n1), change_version(n1, 2), restart(n1), campaign(n1), settle, expect(leader(n1)), crash(n1), \
                       change_version(n1, 1), restart(n1)";

#[test]
fn a_step_upgrades_a_server() {
    let [old] = core();
    let upgrade = [implementation::upgrade(Arc::clone(&old), old, implementation::Upgrade::OneWay)];
    let source =
        format!("Scenario(story: \"s\", cluster: ({PLAIN}), script: [{UPGRADE}, expect(no_leader)])");
    let scenario = scenario::parse("upgrade.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let failure =
        internal::play(&scenario, Subject::new(&upgrade)).verdict.expect_err("the way back is none");
    let told = failure.to_string();
    assert!(told.contains("version 1 of the implementation is not available for this server"), "{told}");
}

/// `.ci/test_go` plays this step on a Raft that has threads.
const PREEMPTION: &str = r#"preempt(n1, "Start#2"), resume(n1), expect(no_leader)"#;

#[test]
fn a_raft_without_threads_cannot_be_preempted() {
    let source = format!("Scenario(story: \"s\", script: [{PREEMPTION}])");
    let scenario = scenario::parse("held.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let mistake = internal::play(&scenario, Subject::new(&core())).verdict.expect_err("it is impossible");
    assert!(mistake.to_string().contains("has no preemptible threads"), "{mistake}");
}

#[test]
fn settling_waits_for_replies_that_follow_several_writes() {
    let raft = [planted::adapter::<planted::adapters::WritesTwice>()];
    for settle in ["settle", "settle_among([n1, n2])"] {
        let script = format!("campaign(n1), {settle}, expect(leader(n1)), expect(holds_log_of(n2, n1))");
        let source = format!("Scenario(story: \"s\", cluster: ({PLAIN}), script: [{script}])");
        play_on(&raft, &source);
    }
}

/// `wavetank/tests/servers` plays this step on a service.
const FILE_OPERATION: &str =
    r#"run_until_disk(server: n1, begins: "sync log", within: "1s"), expect(no_leader)"#;

#[test]
fn only_a_service_has_file_operations_to_wait_for() {
    let source = format!("Scenario(story: \"s\", script: [{FILE_OPERATION}])");
    let scenario = scenario::parse("sync.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
    let mistake = internal::play(&scenario, Subject::new(&core())).verdict.expect_err("it is impossible");
    assert!(mistake.to_string().contains("this step needs a service"), "{mistake}");
}

/// `wavetank/tests/servers` plays these steps on a service.
const SIGNAL: &str = "terminate(n1), expect(no_leader)";
const DAMAGE: &str = "crash(n1), damage(n1, lost_disk), expect(no_leader)";

#[test]
fn only_a_service_gets_signals_and_damaged_files() {
    for steps in [SIGNAL, DAMAGE] {
        let source = format!("Scenario(story: \"s\", script: [{steps}])");
        let scenario = scenario::parse("x.ron", &source).unwrap_or_else(|mistake| panic!("{mistake}"));
        let mistake = internal::play(&scenario, Subject::new(&core())).verdict.expect_err("it is impossible");
        assert!(mistake.to_string().contains("a service"), "{mistake}");
    }
}

const LOAD: &str = r#"elect(n1), start_load(clients: 2), run_for("100ms"), expect(outage_at_most("5ms")),
    expect(applied_at_least(n2, 12)), crash(n1), run_for("90ms"), expect(not(outage_at_most("70ms"))),
    run_for("1s"), expect(not(outage_at_most("90ms"))), expect(outage_at_most("500ms")),
    stop_load, settle, reset_counts, run_for("100ms"), expect(not(sent(kind: Request))),
    start_load(reads: true), run_for("100ms"), expect(sent(kind: Reply, at_least: 4)),
    expect(not(sent(kind: AppendEntries, to: follower))), recover"#;

#[test]
fn background_clients_find_each_leader_and_measure_the_outage() {
    play("timer_seed: 1", LOAD);
}

const OPEN_LOAD: &str = r#"elect(n1), settle, partition([[n1]]), reset_counts,
    start_open_load(interval: "1ms", requests: 20), run_for("30ms"),
    expect(sent(kind: Request, at_least: 20, at_most: 20)), expect(not(load_ended)),
    heal, run_until(condition: load_ended, within: "100ms"), expect(applied_at_least(n1, 21))"#;

#[test]
fn an_open_load_continues_without_responses() {
    play("", OPEN_LOAD);
}

/// A step that nobody uses might as well do nothing.
#[test]
fn every_step_is_used_here_or_in_a_scenario() {
    let unknown = "dance".parse::<scenario::Step>().unwrap_err().to_string();
    // The last is the old name of `mend_disk`.
    let left_out = ["dance", "Step", "make_room"];
    let steps: BTreeSet<_> =
        unknown.split('`').skip(1).step_by(2).filter(|step| !left_out.contains(step)).collect();
    assert!(30 < steps.len(), "{steps:?}");
    let folder = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios");
    let files = std::fs::read_dir(folder).expect("the scenarios are beside the crate");
    let mut used: String = files
        .map(|file| file.unwrap().path())
        .filter(|path| path.is_file())
        .map(|path| std::fs::read_to_string(path).unwrap())
        .collect();
    for (_, script) in MESSAGES.iter().chain(&BY_HAND).chain(&MACHINES).chain(&CLIENTS).chain(&STEERING) {
        used.extend([" ", script]);
    }
    used.extend([" ", LOAD, " ", OPEN_LOAD]);
    used.extend([" ", SIGNAL, " ", DAMAGE]);
    used.extend([UPGRADE, " ", PREEMPTION, " ", FILE_OPERATION]);
    let words: BTreeSet<_> = used.split(|c: char| !c.is_alphanumeric() && c != '_').collect();
    let unused: Vec<_> = steps.difference(&words).collect();
    assert!(unused.is_empty(), "{unused:?}");
}
