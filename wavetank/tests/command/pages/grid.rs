//! The grid of logs in the HTML trace, and the marks for what a violation is about.

use std::sync::Arc;

use planted::{
    adapters::{CommitsAnyTerm, LosesForwardedReads, ReadsLocally},
    black_box,
};
use wavetank::{
    implementation::Implementation,
    internal::{self, Drawing},
    scenario,
};
use wavetank_process::{
    Observation,
    raft_core::{EntryId, LogIndex, NodeId, Term},
    service::GroupFact,
};
use wavetank_sim::{
    checking::checks::Violation,
    cluster::event::{EntryWords, Event, What},
};
use wavetank_sim::{
    implementation,
    run::{Subject, Verdict},
};

use super::{
    browser::{LAPTOP, SIGHTS, Sight, finds},
    runs::{drawn, drawn_with},
};

pub(super) const FIGURE_8: &str =
    include_str!("../../../../scenarios/figure_8_entries_of_old_terms_are_not_committed_by_counting.ron");
const SNAPSHOT: &str =
    include_str!("../../../../scenarios/a_lagging_follower_is_caught_up_by_a_snapshot.ron");
pub(super) const PROMOTION: &str =
    include_str!("../../../../scenarios/a_learner_catches_up_and_is_promoted.ron");

fn raft_core() -> Arc<dyn Implementation> {
    wavetank_built_in::reference()
}

fn node(id: u64) -> NodeId {
    NodeId::new(id).unwrap()
}

/// Adds an event to the end of a trace.
fn push(trace: &mut Vec<Event>, what: What) {
    let last = trace.last().unwrap();
    trace.push(Event { event: last.event + 1, time: last.time, cause: None, what });
}

const WALK_FIGURE_8: &str = r#"
slideUntil(() => log(3).includes("x=old") && !log(3).includes("volatile"));
found.push(...logs(), state(1), state(5));
slideUntil(() => log(2).includes("was"));
found.push(log(2), `flaws: ${flaws()}`);
"#;

#[test]
#[ignore = "needs chromium"]
fn the_grid_follows_the_slider_through_figure_8() {
    let expected = [
        "n1: [1] t1 no-op committed, [2] t1 put x=old, [3] t3 no-op",
        "n2: [1] t1 no-op committed, [2] t1 put x=old, [3] t3 no-op",
        "n3: [1] t1 no-op committed, [2] t1 put x=old",
        "n4: [1] t1 no-op committed",
        "n5: [1] t1 no-op committed, [2] t2 no-op",
        "t3 ★ leader vote n1, commit 1",
        "t2 crashed vote n5, commit 1",
        "n2: [1] t1 no-op committed, [2] t2 was t1 volatile, [3] t4 was t3 volatile",
        "flaws: none",
    ];
    assert_eq!(finds("figure-8", &drawn(FIGURE_8, raft_core()), WALK_FIGURE_8, SIGHTS[3]), expected);
}

const READ_VIOLATION: &str = r##"
found.push(text("#verdict"), involved(), log(1), log(2));
found.push(`in sight: ${["#grid tbody th", "#grid .box", "#grid-signs .box", ".row.violation"].map(areInSight)}`);
found.push(`flaws: ${flaws()}`);
press("ArrowLeft");
found.push(involved(), log(1));
"##;

#[test]
#[ignore = "needs chromium"]
fn five_logs_and_the_violated_entry_are_on_the_first_screen() {
    let page = drawn(FIGURE_8, planted::adapter::<CommitsAnyTerm>());
    let expected = [
        "CommitTerm",
        "involved: 2 n1",
        "n1: [1] t1 no-op committed, [2] t1 put x=old committed marked, [3] t3 no-op",
        "n2: [1] t1 no-op committed, [2] t1 put x=old, [3] t3 no-op",
        "in sight: true,true,true,true",
        "flaws: none",
        "involved: 2 n1",
        "n1: [1] t1 no-op committed, [2] t1 put x=old, [3] t3 no-op",
    ];
    for sight in [LAPTOP, Sight { dark: true, ..LAPTOP }] {
        assert_eq!(finds("commit-term", &page, READ_VIOLATION, sight), expected, "{sight:?}");
    }
}

/// The checks of answers would end the run before its history is checked.
const STALE_READ: &str = r#"Scenario(
    story: "A follower that is cut off serves a read.",
    cluster: (allow: ["answer-current", "answer-confirmed", "answer-recent"]),
    script: [
        campaign(n1),
        settle,
        put(to: n1, key: "y", value: "1"),
        settle,
        partition([[n3]]),
        put(to: n1, key: "x", value: "2"),
        settle,
        get(to: n3, key: "x"),
        settle,
        expect(leader(n1)),
    ],
)
"#;

/// The marks must not depend on the words of the violation.
fn reword_violation(trace: &mut Vec<Event>) {
    for event in trace {
        if let What::Violation { message, .. } = &mut event.what {
            "c1 #1 has nothing to do with it".clone_into(message);
        }
    }
}

#[test]
#[ignore = "needs chromium"]
fn the_entry_of_a_write_that_a_read_has_missed_is_marked() {
    let page = drawn_with(STALE_READ, planted::adapter::<ReadsLocally>(), reword_violation);
    let expected = [
        "Linearizability",
        "n1: [1] t1 no-op committed, [2] t1 put y=1 committed, [3] t1 put x=2 committed marked",
        "n3: [1] t1 no-op committed, [2] t1 put y=1 committed, [3] missing marked",
    ];
    let script = r##"found.push(text("#verdict"), log(1), log(3));"##;
    assert_eq!(finds("stale-read", &page, script, LAPTOP), expected);
}

const FIND_SNAPSHOT: &str = r#"
slideUntil(() => log(1).includes("y=3 committed") && log(2).includes("y=3 committed"));
found.push(...logs());
press("End");
found.push(log(3), `flaws: ${flaws()}`);
"#;

#[test]
#[ignore = "needs chromium"]
fn a_snapshot_spans_the_indexes_that_it_replaces() {
    let expected = [
        "n1: [3] snapshot to 1@3, [4] t1 put y=3 committed",
        "n2: [1] t1 no-op committed, [2] t1 put x=1 committed, [3] t1 put x=2 committed, [4] t1 put y=3 committed",
        "n3: [1] t1 no-op committed",
        "n3: [3] snapshot to 1@3, [4] t1 put y=3 committed",
        "flaws: none",
    ];
    assert_eq!(finds("snapshot", &drawn(SNAPSHOT, raft_core()), FIND_SNAPSHOT, LAPTOP), expected);
}

const FIND_COMPACTIONS: &str = r#"
slideUntil(() => happened().includes("log compacted"));
found.push(log(1));
slideUntil(() => happened().includes("told to compact"));
found.push(log(1));
press("ArrowLeft");
found.push(log(1));
"#;

#[test]
#[ignore = "needs chromium"]
fn a_compaction_shows_in_its_own_event() {
    let expected = [
        "n1: [2] snapshot to 1@2, [3] t1 put x=2 committed",
        "n1: [3] snapshot to 1@3",
        "n1: [2] snapshot to 1@2, [3] t1 put x=2 committed",
    ];
    assert_eq!(finds("compaction", &drawn(SNAPSHOT, raft_core()), FIND_COMPACTIONS, LAPTOP), expected);
}

/// Writes more long commands than the grid has room for.
fn long_commands() -> String {
    let put = |key| format!(r#"put(key: "key-{key}", value: "a rather long value"), settle, "#);
    let puts = String::from_iter((0..12).map(put));
    format!(r#"Scenario(story: "s", script: [campaign(n1), settle, {puts} expect(leader(n1))])"#)
}

const READ_COMMANDS: &str = r##"
const cutOff = all(".box small").filter(note => note.clientWidth < note.scrollWidth);
found.push(log(1).split(", ").at(-1), `cut off: ${cutOff.length}`, `fits: ${one("#grid").scrollWidth <= one("#grid").clientWidth}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_column_is_as_wide_as_its_command() {
    let expected = ["[13] t1 put key-11=a rather long value committed", "cut off: 0", "fits: true"];
    let page = drawn(&long_commands(), raft_core());
    assert_eq!(finds("long-commands", &page, READ_COMMANDS, LAPTOP), expected);
}

const UNFOLD: &str = r##"
for (const control of ["#grid button", "#detail a"]) {
  one(control).focus();
  one(control).click();
  found.push(document.activeElement.id);
}
"##;

#[test]
#[ignore = "needs chromium"]
fn a_control_that_is_redrawn_leaves_the_focus_in_its_panel() {
    let page = drawn(&long_commands(), raft_core());
    assert_eq!(finds("focus", &page, UNFOLD, SIGHTS[2]), ["grid", "detail"]);
}

const FIND_CHANGE: &str = r##"
slideUntil(() => text("#members").includes("learner"));
found.push(text("#members"), log(1), log(4));
press("End");
found.push(text("#members"), `flaws: ${flaws()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_membership_change_shows_its_entry_and_which_servers_know_of_it() {
    let expected = [
        "Members according to n1: n1 n2 n3, learner n4 Members according to n2 n3 n4: n1 n2 n3",
        "n1: [1] t1 no-op committed, [2] t1 put x=1 committed, [3] t1 have n4 learn committed",
        "n4: ",
        "Members: n1 n2 n3 n4",
        "flaws: none",
    ];
    assert_eq!(finds("promotion", &drawn(PROMOTION, raft_core()), FIND_CHANGE, LAPTOP), expected);
}

/// The power of n3 fails before its second entry is on the disk.
const POWER_LOSS: &str = r#"Scenario(
    story: "An entry is lost.",
    cluster: (pre_vote: false),
    script: [
        campaign(n1),
        settle,
        slow(n3, "1ms"),
        put(to: n1, key: "k1", value: "<b>v1"),
        deliver(from: c1, to: n1),
        deliver(from: n1, to: n3),
        lose_power(n3, lost),
        restart(n3),
        expect(leader(n1)),
    ],
)
"#;

const LOSE_POWER: &str = r#"
search("loses power");
found.push(log(3));
press("ArrowLeft");
found.push(log(3), one('[data-log="3"] .volatile').title);
"#;

#[test]
#[ignore = "needs chromium"]
fn unsynced_entries_disappear_at_a_power_loss() {
    let expected = [
        "n3: [1] t1 no-op committed, [2] t1 removed",
        "n3: [1] t1 no-op committed, [2] t1 put k1=<b>v1 volatile",
        "1@2 c1 #1 put k1=<b>v1: not committed, not durable",
    ];
    assert_eq!(finds("power-loss", &drawn(POWER_LOSS, raft_core()), LOSE_POWER, LAPTOP), expected);
}

const ELECTION: &str = r#"Scenario(
    story: "The servers start, and elect a leader.",
    cluster: (voters: 3),
    script: [run_for("2s"), expect(not(no_leader))],
)
"#;

/// Gives n1 10,000 entries of 100 terms, one at a time. n2 gets 9,998 of them at once, and n3 gets 5,000.
fn grow_logs(trace: &mut Vec<Event>) {
    let entries = |server, durable, kept: u64, last: u64| {
        let entry =
            |before: u64| EntryWords { term: Term(1 + before / 100), words: String::new(), request: None };
        let entries = (kept..last).map(entry).collect();
        let (server, kept) = (node(server), LogIndex(kept));
        What::Entries { server, durable, base: EntryId::ORIGIN, kept, entries, is_own: false }
    };
    for kept in 0..10_000 {
        push(trace, entries(1, false, kept, kept + 1));
    }
    for (server, last, commit) in [(2, 9_998, 9_998), (3, 5_000, 5_000), (1, 9_999, 9_998)] {
        if server != 1 {
            push(trace, entries(server, false, 0, last));
        }
        push(trace, entries(server, true, 0, last));
        let now = Observation { term: Term(100), commit: LogIndex(commit), ..Observation::default() };
        push(trace, What::State { server: node(server), before: None, now, clock: None });
    }
}

const READ_LONG_LOGS: &str = r##"
found.push(log(1).split(", ").slice(-3).join(", "), log(3), `fits: ${one("#grid").scrollWidth <= one("#grid").clientWidth}`);
one("#grid button").click();
found.push(log(3), `flaws: ${flaws()}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn a_log_of_ten_thousand_entries_is_folded_to_fit() {
    let expected = [
        "[9901–9998] t100 × 98 committed, [9999] t100, [10000] t100 unsynced volatile",
        "n3: [1–5000] t1–50 × 5000 committed",
        "fits: true",
        "n3: [1–2498] t1–25 × 2498 committed, [2499] t25 committed, [2500] t25 committed, [2501] t26 committed, \
         [2502–5000] t26–50 × 2499 committed",
        "flaws: none",
    ];
    let page = drawn_with(ELECTION, raft_core(), grow_logs);
    assert_eq!(finds("long-logs", &page, READ_LONG_LOGS, LAPTOP), expected);
}

/// Each line has a server, and then a fact or a file operation. The sync of n2 begins too early for its entry.
const FACTS: &str = r#"1 {"group":"<i>a","fact":"started","id":"x","term":1,"snapshot":{"index":3,"term":1}}
2 {"group":"<i>a","fact":"started","id":"y","term":1,"entries":[{"index":1,"term":1},{"index":2,"term":1}]}
3 {"group":"b","fact":"started","id":"z","term":7}
3 {"group":"b","fact":"appended","index":1,"term":7}
3 {"group":"b","fact":"appended","index":3,"term":7}
1 {"group":"<i>a","fact":"state","term":2,"vote":"x","role":"leader"}
2 {"group":"<i>a","fact":"state","term":2,"vote":"x","role":"follower"}
1 {"group":"<i>a","fact":"appended","index":4,"term":2}
1 sync
2 {"group":"<i>a","fact":"appended","index":3,"term":1}
2 {"group":"<i>a","fact":"appended","index":4,"term":1}
2 {"group":"<i>a","fact":"appended","index":5,"term":1}
2 {"group":"<i>a","fact":"committed","index":2}
2 begin_sync
2 {"group":"<i>a","fact":"appended","index":4,"term":2}
2 sync
1 {"group":"<i>a","fact":"arrived","from":"y","promise":{"term":2,"holds":4}}"#;

/// The HTML trace of a service that reports `FACTS`, the last of which is a violation.
fn page_of_facts() -> String {
    let scenario = scenario::parse("facts.ron", ELECTION).unwrap();
    let mut trace = internal::play(&scenario, Subject::new(&[black_box::with(&[])])).trace;
    for (server, line) in FACTS.lines().map(|line| line.split_once(' ').unwrap()) {
        let (server, words) = (node(server.parse().unwrap()), line.to_owned());
        let what = if line.starts_with('{') {
            What::Reported { server, reported: Box::new(GroupFact::parse(line).unwrap()), words }
        } else {
            What::File { server, operation: line, file: "wal".to_owned(), words }
        };
        push(&mut trace, what);
    }
    let last = trace.last().unwrap().clone();
    let mut violation = Violation::new("Promises", last.event, "n2 has not synced index 4".to_owned());
    violation.about.servers.insert(node(2));
    violation.about.indexes.insert(LogIndex(4));
    let what = What::Violation { check: violation.check.clone(), message: violation.message.clone() };
    trace.push(Event { what, ..last });
    let drawing = Drawing {
        name: "facts".to_owned(),
        verdict: Verdict::Fail(violation),
        members: scenario.founding_members(),
        trace: &trace,
        scenario: None,
        command: String::new(),
    };
    internal::page("A service with facts", &[drawing])
}

const READ_FACTS: &str = r##"
const group = () => text("#logs-of").split(" after ")[0];
found.push(group(), involved(), log(1), log(2), state(1), state(2), state(3), `flaws: ${flaws()}`);
search('"index":3,"term":7');
found.push(group(), involved(), log(3));
one("#group").selectedIndex = 1;
one("#group").dispatchEvent(new Event("change"));
found.push(group(), log(2));
"##;

#[test]
#[ignore = "needs chromium"]
fn a_service_shows_the_group_of_the_violation_or_of_the_event() {
    let expected = [
        "of group <i>a",
        "involved: 4 n2",
        "n1: [3] snapshot to 1@3, [4] t2",
        "n2: [1] t1 committed, [2] t1 committed, [3] t1, [4] t2 unsynced volatile marked",
        "t2 ★ leader vote n1, commit 3",
        "t2 follower vote n1, commit 2",
        "not in this group",
        "flaws: none",
        "of group b",
        "involved: ",
        "n3: [1] t7 unsynced volatile, [2] gap, [3] t7 unsynced volatile",
        "of group <i>a",
        "n2: [1] t1, [2] t1",
    ];
    assert_eq!(finds("facts", &page_of_facts(), READ_FACTS, LAPTOP), expected);
}

#[test]
#[ignore = "needs chromium"]
fn a_service_without_facts_has_no_grid() {
    let page = drawn(ELECTION, black_box::with(&[]));
    let script = r##"found.push(one("#logs").offsetHeight, areInSight("#strip .names div"));"##;
    assert_eq!(finds("no-facts", &page, script, LAPTOP), ["0", "true"]);
}

const FORWARDED_READ: &str = r#"Scenario(
    story: "A follower forwards a read.",
    cluster: (voters: 5, tuning: (forward_requests: true), client_timeout: "2s"),
    script: [campaign(n1), run_for("50ms"), get(to: n4, key: "x"), run_for("1s"), expect(leader(n1))],
)
"#;

const READ_STALL: &str = r##"
const began = text("#message").match(/began at event (\d+)/)?.[1];
found.push(text("#verdict"), involved(), text(".signs mark").replace(/\d+ms/, "N ms").replace(`event ${began}`, "its event"));
found.push(`in sight: ${["#grid tbody th", ".signs mark", ".row.violation.stalled"].map(areInSight)}`);
const [frame, head] = [one("#lanes .stall"), all(".heads > span")[3]].map(element => element.getBoundingClientRect());
found.push(`frames n4: ${frame.left < head.right && head.left < frame.right}`, `flaws: ${flaws()}`);
one(".signs a").click();
found.push(`begins there: ${one(".row.stalled .number").textContent === began}`);
"##;

#[test]
#[ignore = "needs chromium"]
fn the_lanes_mark_the_interval_of_an_overdue_obligation() {
    let strict =
        implementation::enforcing(planted::adapter::<LosesForwardedReads>(), "stable-leader-answers");
    let expected = [
        "Progress",
        "involved: n1 n4",
        "shaded: n4 does not answer for N ms, from its event",
        "in sight: true,true,true",
        "frames n4: true",
        "flaws: none",
        "begins there: true",
    ];
    assert_eq!(finds("stall", &drawn(FORWARDED_READ, strict.unwrap()), READ_STALL, LAPTOP), expected);
}
