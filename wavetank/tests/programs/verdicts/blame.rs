//! A report names the rule that was broken, and the message in which two runs differ.

use std::process::Command;

use wavetank::{Harness, internal, scenario};
use wavetank_sim::{
    failure::story,
    run::Subject,
    swarm::{Amount, FaultModel},
};

use super::program::{Edit, command};

/// Returns the output in one line.
pub(super) fn wavetank(arguments: &[&str]) -> String {
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    let output = wavetank.current_dir(env!("CARGO_TARGET_TMPDIR")).args(arguments).output();
    let text = String::from_utf8(output.expect("the command is there").stdout).expect("it is text");
    Vec::from_iter(text.split_whitespace()).join(" ")
}

/// As in Kafka, a follower only remembers its leader once it knows one.
pub(super) const DROPS_VOTE: Edit =
    ("    this.leader = leader;\n", "    this.leader = leader;\n    if (leader) this.vote = null;\n");

#[test]
#[ignore = "needs node"]
fn a_report_says_that_a_deviation_can_be_declared_and_what_that_gives_up() {
    let ask = |name, semantics| {
        let raft = command(name, &[DROPS_VOTE], semantics);
        wavetank(&["exam", &raft, "--only", "no-write"])
    };
    let report = ask("drops-vote", "");
    assert!(report.contains("FAILED vote-kept: broken rule: A server keeps its vote"), "{report}");
    assert!(report.contains("only found if a run leads to a second vote"), "{report}");
    assert!(report.contains("docs/checks.md#rules") && !report.contains("to allow it"), "{report}");

    let report = ask("declares-dropped-vote", "deviations: {'vote-kept': 'the leader is known'}");
    assert!(report.contains("1 passed, 0 failed"), "{report}");
    assert!(report.contains("(vote-kept was broken, as declared)"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn no_deviation_is_suggested_for_a_safety_property() {
    let keeps_conflicts = ("this.termAt(prev + 1 + offset) !== entry.term", "prev + offset >= this.last()");
    let raft = command("keeps-conflicts", &[keeps_conflicts], "");
    let report = wavetank(&["exam", &raft, "--only", "conflicting-entries-kept"]);
    assert!(report.contains("0 passed, 1 failed") && !report.contains("deviation"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_question_is_not_blamed_for_another_demand_of_the_recovery() {
    let steps_down = (
        "      this.expireTransfer(ticks);\n",
        "      this.led = (this.led ?? 0) + ticks;\n      \
         if (this.led > this.electionTicks) return (this.led = 0), this.follow(this.term, null);\n",
    );
    let raft =
        command("steps-down", &[steps_down], "deviations: {'leadership-kept': 'to reach the recovery'}");
    let report = wavetank(&["exam", &raft, "--only", "leader-begins-without-an-entry"]);
    assert!(report.contains("leaders keep being deposed"), "{report}");
    assert!(!report.contains("broken rule: A new leader serves reads"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_message_is_named_if_only_its_hidden_data_is_not_deterministic() {
    let draws = ("granted: true,", "granted: true, data: String(Math.random()),");
    let raft = command("random-data", &[draws], "");
    let replayed = wavetank(&["replay", "0", "--implementation", &raft, "--check-determinism"]);
    let explored = wavetank(&["explore", &raft, "--seeds", "1"]);
    for report in [replayed, explored] {
        assert!(report.contains("RequestVoteReply") && report.contains("digest of all data"), "{report}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_known_failure_of_one_case_does_not_hide_a_variant() {
    let conflict = "this.termAt(prev + 1 + offset) !== entry.term";
    let keeps_earlier = (conflict, "!(this.termAt(prev + 1 + offset) <= entry.term)");
    let crashes_at_later = (
        "    if (firstNew >= 0) this.write",
        "    if (firstNew >= 0 && this.termAt(prev + 1 + firstNew) > entries[firstNew].term) throw new Error();\n    \
         if (firstNew >= 0) this.write",
    );
    let ask = |edits: &[Edit], flag| {
        let raft = command("two-cases", edits, "");
        wavetank(&["exam", &raft, "--only", "conflicting-entries-kept", "--known", "two-cases.ron", flag])
    };
    ask(&[keeps_earlier], "--accept");
    assert!(ask(&[keeps_earlier], "--json").contains(r#""result":"known""#));

    let line = ask(&[keeps_earlier, crashes_at_later], "--json");
    assert!(line.contains(r#""check":"Panic""#) && !line.contains(r#""result":"known""#), "{line}");
    assert!(line.contains(r#""variant":"with a later term"#), "{line}");
}

#[test]
fn a_pass_lists_the_cases_that_were_not_reached() {
    let line = wavetank(&["exam", "--only", "older-term-committed-by-counting", "--json"]);
    assert!(line.contains(r#""result":"passed""#), "{line}");
    assert!(line.contains(r#""untested_cases":["with a follower that already has"#), "{line}");
}

#[test]
#[ignore = "needs node"]
fn a_bug_stops_the_questions_that_build_on_its_own() {
    let half = (".length > voters.length / 2", ".length >= voters.length / 2");
    let raft = command("half-is-enough", &[half], "");
    let only = ["--only", "restart-ignores-changes-in-log", "--only", "quorum-off-by-one"];
    let report = wavetank(&[&["exam", &raft][..], &only].concat());
    assert!(report.contains("FAILED quorum-off-by-one: broken rule"), "{report}");
    assert!(report.contains("stopped A restarted server restores its configuration"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn two_bugs_that_violate_one_check_each_fail_their_question() {
    let joins_round = (
        "    this.round += 1;\n    this.reads.push",
        "    if (this.reads.length === 0) this.round += 1;\n    this.reads.push",
    );
    let counts_itself = (
        "this.majority((id) => id === this.id || this.peer(id).round >= read.round)",
        "(1 + this.members.voters.filter((id) => id !== this.id && this.peer(id).round >= read.round).length \
         > this.members.voters.length / 2)",
    );
    let raft = command("two-read-bugs", &[joins_round, counts_itself], "confirms_answers: true");
    let only = ["--only", "read-joins-round-under-way", "--only", "removed-leader-confirms-its-own-read"];
    let lines = wavetank(&[&["exam", &raft, "--json"][..], &only].concat());
    assert_eq!(lines.matches(r#""check":"FreshAnswers""#).count(), 2, "{lines}");
    assert_eq!(lines.matches(r#""result":"FAILED""#).count(), 2, "{lines}");
}

#[test]
#[ignore = "needs node"]
fn a_question_is_not_blamed_for_another_rule_of_safety() {
    let cuts_log = (
        "    if (this.termAt(prev) !== request.prevTerm) return",
        "    if (prev <= this.last() && this.termAt(prev) !== request.prevTerm) this.write(this.commit, []);\n    \
         if (this.termAt(prev) !== request.prevTerm) return",
    );
    let raft = command("cuts-log", &[cuts_log], "");
    let report = wavetank(&["exam", &raft, "--only", "heartbeat-replaces-own-commit"]);
    assert!(report.contains("FAILED committed-on-majority: broken rule"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_follower_that_refuses_everything_is_not_blamed_for_accepting() {
    let names_end = ("retry: this.retryFrom(prev)", "retry: this.last() + 1");
    let raft = command("names-its-end", &[names_end], "");
    let report = wavetank(&["exam", &raft, "--only", "previous-term-not-compared"]);
    assert!(report.contains("stopped A follower accepts entries only if"), "{report}");
    assert!(
        report.contains("FAILED entries-rejected (seen in") && report.contains("where it is stuck"),
        "{report}"
    );
}

/// Returns the report of a question that this variant of the Raft with joint consensus fails.
fn joint_report(name: &str, edit: Edit, question: &str) -> String {
    crate::needs::program("node");
    let source = crate::examples::edited(include_str!("../../../../quality/rafts/joint-raft.js"), &[edit]);
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join(format!("{name}.js"));
    std::fs::write(&file, source).expect("there is room");
    wavetank(&["exam", &format!("node {}", file.display()), "--only", question])
}

#[test]
#[ignore = "needs node"]
fn a_report_shows_that_a_membership_change_was_accepted() {
    let changes_at_once = ("return this.commit >= this.firstOwn && ", "return ");
    let report = joint_report("changes-at-once", changes_at_once, "change-before-own-commit");
    assert!(report.contains("even_if_refused: true) n2 appends 2@4 remove n1"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn a_refused_campaign_is_not_called_skipped() {
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("refused-campaign.ron");
    let scenario =
        r#"Scenario(story: "A test.", script: [elect(n1), settle, campaign(n1), expect(leader(n1))])"#;
    std::fs::write(&file, scenario).expect("there is room");
    let report = wavetank(&["run", file.to_str().unwrap(), "--implementation", &command("refuses", &[], "")]);
    assert!(report.contains("1 passed") && !report.contains("skipping"), "{report}");
}

#[test]
#[ignore = "needs node"]
fn the_report_of_a_dropped_read_shows_no_read_of_another_client() {
    let source = crate::examples::edited(
        include_str!("../../../../quality/rafts/joint-raft.js"),
        &[(
            "  onRead(read, from) {\n",
            "  onRead(read, from) {\n    if (from === this.id && (this.seen = !this.seen) === false) return;\n",
        )],
    );
    let file = std::path::Path::new(env!("CARGO_TARGET_TMPDIR")).join("drops-second-read.js");
    std::fs::write(&file, source).expect("there is room");
    let text = r#"Scenario(story: "A test.", cluster: (clients: 2), script: [
        elect(n1), settle, get(to: n2, key: "x"), deliver(from: c1), get(client: c2, to: n2, key: "y"), settle,
        run_until(condition: answer(c2, "<none>"), within: "100ms")])"#;
    let scenario = scenario::parse("test.ron", text).unwrap();
    let raft = wavetank_built_in::piped(&format!("node {}", file.display()));
    let outcome = internal::play(&scenario, Subject::new(&[raft]));
    let verdict = outcome.verdict.unwrap();
    let lines = story::for_report(verdict.violation().expect("it fails"), &outcome.trace);
    let shows = |words| lines.iter().any(|(_, line)| line.text.contains(words));
    assert!(outcome.trace.iter().any(|event| event.what.to_string().contains("ReadIndex")));
    assert!(shows("c2 → n2") && !shows("ReadIndex") && !shows("c1 → n2"), "{lines:?}");
}

#[test]
#[ignore = "needs node"]
fn a_transfer_that_fails_in_the_recovery_phase_shrinks_to_a_scenario() {
    let raft = wavetank_built_in::piped(&crate::mutants::mutant("heartbeat-ends-a-transfer", None));
    let model =
        FaultModel { transfers: Amount::exactly(1), short_terms: Amount::NONE, ..FaultModel::default() };
    let failure = Harness::implementation(raft).faults(model).seeds(0..400).try_run().expect_err("it fails");
    let report = failure.to_string();
    assert!(report.contains("begins a pre-vote") && report.contains("steps to reproduce"), "{report}");
    assert!(!report.contains("file_system"), "no setting is left that the failure does not need: {report}");
}
