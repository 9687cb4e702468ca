//! Every kind of message in every form, and what a form says when it cannot express a scenario.

use std::collections::BTreeSet;

use super::{
    act::{Names, kind_of},
    *,
};
use crate::files::scenario::parse_script;

fn schedule(name: &str, cluster: &str, script: &str) -> Schedule {
    let text = format!("Scenario(story: \"A test.\", cluster: ({cluster}), script: [{script}])");
    let scenario = parse_script(&format!("{name}.ron"), &text).unwrap_or_else(|mistake| panic!("{mistake}"));
    let core = [wavetank_built_in::reference()];
    Schedule::of(&scenario, || Subject::new(&core)).unwrap_or_else(|mistake| panic!("{mistake}"))
}

const FORWARDS: &str = "tuning: (forward_requests: true)";
const ELECTED: &str = "campaign(n1), settle";

/// Each kind of message with its names in etcd's `raft.proto` and TiKV's `eraftpb.proto`.
const KINDS: [(&str, &str, &str); 14] = [
    ("RequestPreVote", "MsgPreVote", "MsgRequestPreVote"),
    ("RequestPreVoteReply", "MsgPreVoteResp", "MsgRequestPreVoteResponse"),
    ("RequestVote", "MsgVote", "MsgRequestVote"),
    ("RequestVoteReply", "MsgVoteResp", "MsgRequestVoteResponse"),
    ("AppendEntries", "MsgApp", "MsgAppend"),
    ("AppendEntriesReply", "MsgAppResp", "MsgAppendResponse"),
    ("Heartbeat", "MsgHeartbeat", "MsgHeartbeat"),
    ("HeartbeatReply", "MsgHeartbeatResp", "MsgHeartbeatResponse"),
    ("TimeoutNow", "MsgTimeoutNow", "MsgTimeoutNow"),
    ("SnapshotChunk", "MsgSnap", "MsgSnapshot"),
    ("Propose", "MsgProp", "MsgPropose"),
    ("ReadIndex", "MsgReadIndex", "MsgReadIndex"),
    ("ReadIndexReply", "MsgReadIndexResp", "MsgReadIndexResp"),
    ("TransferLeader", "MsgTransferLeader", "MsgTransferLeader"),
];

/// Scripts that together have every kind. A cut that changes nothing separates the deliveries, or they would
/// be written as one conversation.
fn scripts() -> Vec<String> {
    let singly = |steps: &[&str]| steps.join(", cut(from: n2, to: n3), heal, ");
    let put = r#"put(to: n2, key: "x", value: "1"), deliver(kind: Request)"#;
    let get = r#"get(to: n2, key: "x"), deliver(kind: Request)"#;
    let lagging = r#"partition([[n3]]), put(key: "x", value: "1"), settle, snapshot(n1), heal"#;
    vec![
        singly(&[
            "campaign(n1), deliver(kind: RequestPreVote, to: n2), deliver(kind: RequestPreVoteReply)",
            "deliver(kind: RequestVote, to: n2), deliver(kind: RequestVoteReply)",
            "deliver(kind: AppendEntries, to: n2), deliver(kind: AppendEntriesReply)",
        ]),
        singly(&[
            ELECTED,
            "transfer(from: n2, to: n2), deliver(kind: TransferLeader), deliver(kind: TimeoutNow)",
        ]),
        singly(&[ELECTED, &format!("{put}, deliver(kind: Propose)")]),
        singly(&[
            ELECTED,
            &format!("{get}, deliver(kind: ReadIndex)"),
            "deliver(kind: Heartbeat, to: n2), deliver(kind: HeartbeatReply)",
            "deliver(kind: ReadIndexReply)",
        ]),
        singly(&[
            ELECTED,
            &format!("{lagging}, wake(n1), deliver(kind: Heartbeat, to: n3), deliver(kind: HeartbeatReply)"),
            "deliver(kind: AppendEntries, to: n3), deliver(kind: AppendEntriesReply)",
            "deliver(kind: SnapshotChunk)",
        ]),
    ]
}

#[test]
fn every_kind_of_message_goes_through_all_three_forms() {
    let cluster = format!("{FORWARDS}, snapshots: (keep_entries_behind_snapshot: 0)");
    let schedules = scripts().iter().map(|script| schedule("kinds", &cluster, script)).collect::<Vec<_>>();
    let sentences = schedules.iter().map(Schedule::sentences).collect::<String>();
    let in_rust = raft_rs(&schedules);
    assert!(in_rust.gaps.is_empty(), "{:?}", in_rust.gaps);
    let files = schedules.iter().map(Schedule::interaction).collect::<Vec<_>>();
    let in_go = files.iter().map(|file| &*file.text).collect::<String>();
    for (kind, in_etcd, in_raft_rs) in KINDS {
        assert!(sentences.contains(&format!(": {kind} ")), "{kind}: {sentences}");
        assert!(in_rust.text.contains(&format!(", {in_raft_rs});")), "{kind}: {}", in_rust.text);
        assert_eq!(Names::of(kind_of(kind)).map(|of| of.in_etcd), Some(in_etcd));
        // etcd's test environment has no reads.
        let is_of_read = kind.starts_with("ReadIndex");
        assert_eq!(in_go.contains(&format!(" type={in_etcd}\n")), !is_of_read, "{kind}: {in_go}");
    }
    let gaps = files.iter().flat_map(|file| &file.gaps).map(|gap| &*gap.explanation).collect::<Vec<_>>();
    assert_eq!(
        gaps,
        [
            "the test ends after step 5 of the script because it cannot express this: n2 receives a read request"
        ]
    );
    let sent = schedules.iter().flat_map(|schedule| schedule.messages.iter()).map(|message| message.kind);
    assert_eq!(sent.collect::<BTreeSet<_>>(), KINDS.iter().map(|(kind, ..)| kind_of(kind)).collect());
}

#[test]
fn sentences_say_that_a_server_is_still_starting() {
    let script = "settle_among([n2, n3]), campaign(n3), deliver(to: n1), deliver(to: n2)";
    let sentences = schedule("early", "by_hand: []", script).sentences();
    let early = sentences.lines().filter(|line| line.contains("still starting")).collect::<Vec<_>>();
    assert!(matches!(early[..], [only] if only.contains("n1 receives from n3")), "{sentences}");
}

#[test]
fn no_request_is_left_out_and_the_log_is_expected() {
    let script = format!(r#"{ELECTED}, put(to: n2, key: "x", value: "1"), settle"#);
    let forwarded = schedule("forwarded", FORWARDS, &script);
    assert!(forwarded.sentences().contains("n2 receives the command \"put x=1\".\n"));
    let file = forwarded.interaction().text;
    assert!(file.contains("\npropose 2 put_x_1\n"), "{file}");
    assert!(file.contains("raft-log 3\n----\n1/3 EntryNormal \"\"\n1/4 EntryNormal \"put_x_1\"\n"), "{file}");
    assert!(file.contains("3->3 MsgSnap Term:1 Log:0/0\n  Snapshot: Index:4 Term:1 "), "{file}");
    let test = raft_rs(&[forwarded]).text;
    assert!(test.contains("cluster.server(2).propose(vec![], \"put x=1\".into())"), "{test}");
    assert!(
        test.contains("cluster.state(3), State { term: 1, last_term: 1, last_index: 2, commit: 2 }"),
        "{test}"
    );

    // n2 forwards to n1, which leads no more, and forwards again.
    let held = r#"put(to: n2, key: "x", value: "1"), deliver(), hold(kind: Propose)"#;
    let twice = schedule(
        "twice",
        FORWARDS,
        &format!("{ELECTED}, {held}, transfer(to: n3), settle, release(), settle"),
    );
    assert!(twice.interaction().text.contains("2/5 EntryNormal \"put_x_1\""));

    let refused = schedule("refused", "", &script);
    assert!(refused.sentences().contains("n2 receives the command \"put x=1\" but does not propose it."));
}

#[test]
fn a_test_says_what_it_cannot_do() {
    let gaps = |written: Written| written.gaps.iter().map(|gap| gap.is_harmless).collect::<Vec<_>>();
    let put = r#"put(key: "x", value: "1"), settle"#;
    // The steps after an election; and the gaps in etcd's raft and in TiKV's, each with whether it is harmless.
    let cases: [(String, &[bool], &[bool]); 7] = [
        (format!("crash(n3), {put}"), &[], &[]),
        (format!("partition([[n3]]), {put}"), &[], &[]),
        (format!("crash(n3), restart(n3), {put}"), &[false], &[]),
        (format!("{put}, crash(n3), restart(n3)"), &[true], &[]),
        (format!("pause(n3), {put}"), &[false], &[false]),
        (r#"put(key: "x", value: "1"), together([deliver(), stop(n1)])"#.to_owned(), &[false], &[false]),
        // One directive would deliver the votes of both.
        (
            "transfer(to: n2), deliver(), deliver(), deliver(from: n1, kind: RequestVoteReply)".to_owned(),
            &[false],
            &[],
        ),
    ];
    for (script, in_etcd, in_raft_rs) in cases {
        let schedule = schedule("gaps", "", &format!("{ELECTED}, {script}"));
        assert_eq!(gaps(schedule.interaction()), in_etcd, "{script}");
        assert_eq!(gaps(raft_rs(&[schedule])), in_raft_rs, "{script}");
    }
}

#[test]
fn tests_in_rust_have_names_that_compile() {
    let schedules =
        ["loop", "two-votes", "two_votes", "Two Votes", "3", "write"].map(|name| schedule(name, "", ELECTED));
    let file = raft_rs(&schedules).text;
    for name in ["loop", "two_votes", "two_votes_2", "two_votes_3", "3", "write"] {
        assert_eq!(file.matches(&format!("\nfn scenario_{name}() {{\n")).count(), 1, "{name}");
    }
}

#[test]
fn a_clock_drift_is_never_left_out_silently() {
    let drifting = schedule("drift", "environment: (drift_ppm: [0, -500000, 0])", ELECTED);
    assert!(drifting.sentences().contains("the clock of n2 drifts by -500000 ppm\n"));
    assert_eq!(drifting.missing_conditions().count(), 1);
    assert_eq!(schedule("steady", "", ELECTED).missing_conditions().count(), 0);
}
