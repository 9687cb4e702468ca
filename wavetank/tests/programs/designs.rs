//! The exam can steer ordinary designs, and passes no bug because of them. `quality/rafts/designs.js`
//! gives these designs to the two Rafts in JavaScript.

use std::{fs, path::Path, process::Command, thread};

use rayon::prelude::*;

use crate::{
    any_language::workspace,
    examples::{edited, patched},
    mutants::ask,
    needs,
    timers::answers,
};

const RAFTS: [&str; 2] = ["examples/js-raft/raft.js", "quality/rafts/joint-raft.js"];

const DESIGNS: [&str; 4] = ["pre-votes", "no-campaign no-leader", "pre-votes no-campaign no-role", HIDDEN];

const HIDDEN: &str = "pre-votes no-campaign own-names no-role no-leader";

/// Designs that replicate in another way, each with a Raft that can have it.
const REPLICATIONS: [(&str, &str); 3] =
    [(RAFTS[0], "pull"), (RAFTS[0], "synchronous"), (RAFTS[1], "synchronous")];

/// The command line of this source with a design.
fn program(name: &str, source: &str, design: &str) -> String {
    needs::program("node");
    // Tests run in parallel, and one must not rewrite a file that another is starting.
    let file = format!("{}-{name}.js", thread::current().name().unwrap_or_default().replace("::", "-"));
    let file = Path::new(env!("CARGO_TARGET_TMPDIR")).join(file);
    fs::write(&file, source).unwrap();
    format!("node {} {} {design}", workspace("quality/rafts/designs.js").display(), file.display())
}

fn read(path: &str) -> String {
    fs::read_to_string(workspace(path)).unwrap()
}

fn wavetank(arguments: &[&str]) -> (Option<i32>, String) {
    let mut wavetank = Command::new(env!("CARGO_BIN_EXE_wavetank"));
    let output = wavetank.current_dir(env!("CARGO_TARGET_TMPDIR")).args(arguments).output().unwrap();
    let words = String::from_utf8(output.stdout).unwrap();
    (output.status.code(), Vec::from_iter(words.split_whitespace()).join(" "))
}

#[test]
#[ignore = "needs node"]
fn an_old_leader_is_elected_again_in_each_design() {
    let question = "change-before-own-commit";
    for design in DESIGNS {
        let (_, line) = ask(&program("mutant", &patched(question), design), question);
        assert_eq!(line["result"], "FAILED", "{design}: {line}");
    }
    let (_, line) = ask(&program("correct", &read(RAFTS[0]), HIDDEN), question);
    assert_eq!(line["result"], "passed", "{line}");
}

#[test]
#[ignore = "needs node"]
fn a_voter_forgets_a_leader_that_it_does_not_report() {
    let raft = program("correct", &read(RAFTS[0]), "no-campaign no-leader single-ticks");
    let (_, line) = ask(&raft, "conflicting-entries-kept");
    assert_eq!(line["result"], "passed", "{line}");
}

#[test]
#[ignore = "needs node"]
fn a_question_does_not_pass_if_its_candidate_never_campaigns() {
    let question = "change-before-own-commit";
    let ignores_old_terms = ("return reply({ ok: false, round: 0 });", "return;");
    let source = edited(&patched(question), &[ignores_old_terms]);
    let (_, line) = ask(&program("silent", &source, "pre-votes"), question);
    assert_eq!(line["result"], "not reached", "{line}");
    assert!(line.to_string().contains("it still leads an earlier term"), "{line}");
}

#[test]
#[ignore = "needs node"]
fn an_exam_that_cannot_choose_a_leader_is_inconclusive() {
    let only_others =
        ("else if (this.elapsed >= this.timeout)", "else if (this.id > 1 && this.elapsed >= this.timeout)");
    let raft = program("passive", &edited(&read(RAFTS[0]), &[only_others]), "no-campaign");
    let questions = ["no-election", "conflicting-entries-kept", "commit-waits-for-all"];
    let only = questions.map(|question| ["--only", question]).concat();
    let (code, told) = wavetank(&[&["exam", &raft, "--verbose"], &only[..]].concat());
    assert_eq!(code, Some(3), "{told}");
    for words in ["1 passed", "n1 was not elected: it did not campaign", "support the request `campaign`"] {
        assert!(told.contains(words), "{told}");
    }
}

#[test]
#[ignore = "needs node"]
fn hidden_pre_votes_are_a_blind_spot() {
    let advice = ["name the request `RequestPreVote`", "report it as a pre-candidate"];
    for (design, is_hidden) in [(HIDDEN, true), ("pre-votes", false), ("", false)] {
        let raft = program("correct", &read(RAFTS[0]), design);
        let (_, told) = wavetank(&["exam", &raft, "--only", "no-write", "--only", "learner-campaigns"]);
        assert_eq!(advice.map(|words| told.contains(words)), [is_hidden; 2], "{told}");
        assert_eq!(told.contains("1 not reached"), is_hidden, "{told}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_snapshot_behind_the_applied_index_is_blamed_on_the_raft() {
    let question = "overtaken-snapshot-installed";
    let (_, line) = ask(&program("mutant", &patched(question), ""), question);
    assert_eq!(line["violation"]["check"], "Monotonic", "{line}");
    assert!(line.to_string().contains("but had already applied index"), "{line}");
}

#[test]
#[ignore = "needs node"]
fn a_snapshot_at_the_applied_index_may_be_installed_again() {
    let again = "if (snapshot.index === this.base.index && this.log.length === 0) this.install(snapshot);";
    let condition = "if (snapshot.index > this.commit) {";
    let source = edited(&read(RAFTS[0]), &[(condition, &format!("{again} {condition}"))]);
    let (_, line) = ask(&program("again", &source, ""), "needless-snapshot-not-answered");
    assert_eq!(line["result"], "passed", "{line}");
}

#[test]
#[ignore = "needs node"]
fn figure_8_is_found_without_an_early_send_or_a_restart() {
    let counts_old_entries = (" && this.termAt(index) === this.term; index--", "; index--");
    let source = edited(&read(RAFTS[0]), &[counts_old_entries]);
    for (design, question) in [
        ("pull", "figure-8-without-early"),
        ("synchronous", "figure-8-without-early"),
        ("pull synchronous", "older-term-committed-by-counting"),
    ] {
        let (_, line) = ask(&program("mutant", &source, design), question);
        assert_eq!(line["violation"]["check"], "CommitTerm", "{design}: {line}");
        let (_, line) = ask(&program("correct", &read(RAFTS[0]), design), question);
        assert_eq!(line["result"], "passed", "{design}: {line}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_follower_may_campaign_if_its_fetch_is_lost() {
    for question in ["needless-snapshot-not-answered", "removed-server-raises-the-term"] {
        let (_, line) = ask(&program("correct", &read(RAFTS[0]), "pull"), question);
        assert_eq!(line["result"], "passed", "{line}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_leader_that_commits_slowly_is_overloaded_and_not_stuck() {
    const COUNTS_TICKS: &str = "this.age = (this.age ?? 0) + (line.ticks ?? 0);
        if (this.role === 'leader') this.advanceCommit();
        if ('ticks' in line) return";
    let scenario = Path::new(env!("CARGO_TARGET_TMPDIR")).join("overloaded.ron");
    fs::write(
        &scenario,
        r#"(story: "Slow.", cluster: (voters: 1, election_timeout_ticks: 25), script: [elect(n1), recover])"#,
    )
    .unwrap();
    for (committable, code, words) in [
        ("Math.floor(this.age / 200)", 3, "commits more slowly than its clients retry"),
        ("Math.max(1, this.last() - 30)", 1, "Liveness violated"),
        ("1", 1, "Liveness violated"),
    ] {
        let counts_ticks = ("if ('ticks' in line) return", COUNTS_TICKS);
        let limit = format!("let index = Math.min(this.last(), {committable}); index > this.commit");
        let commits_slowly = ("let index = this.last(); index > this.commit", &*limit);
        let commits_in_batches = (
            "confirms_answers: true",
            "confirms_answers: true, deviations: { 'acknowledged-committed': 'slow' }",
        );
        let edits = [counts_ticks, commits_slowly, commits_in_batches];
        let raft = program("slow", &edited(&read(RAFTS[0]), &edits), "");
        let (exit, told) = wavetank(&["run", "overloaded.ron", "--implementation", &raft]);
        assert_eq!(exit, Some(code), "{told}");
        assert!(told.contains(words), "{told}");
    }
}

#[test]
#[ignore = "needs node"]
fn a_conflicting_tail_is_measured_although_a_leader_grants_no_vote() {
    let raft = program("correct", &read(RAFTS[0]), HIDDEN);
    let (code, told) = wavetank(&["costs", &raft, "--only", "conflicting-tail"]);
    assert_eq!(code, Some(0), "{told}");
}

#[test]
#[ignore = "needs node"]
fn the_costs_of_a_new_member_are_measured_while_it_is_a_learner() {
    let raft = program("correct", &read(RAFTS[0]), "learners-first");
    let (code, told) = wavetank(&["costs", &raft, "--only", "new-member"]);
    assert_eq!(code, Some(0), "{told}");
    assert!(told.contains("catch-up of n4 (ms) 6 ") && told.contains("3 figures"), "{told}");
}

#[test]
#[ignore = "needs node"]
fn a_read_that_waits_for_a_heartbeat_behind_a_full_window_gets_a_warning() {
    let skips_full_windows = (
        "for (const peer of this.peers.values()) this.beatOne(peer);",
        "for (const peer of this.peers.values()) if (!forRead || peer.flying.length === 0) this.beatOne(peer);",
    );
    let for_reads = ("=== this.round) this.beatAll();", "=== this.round) this.beatAll(true);");
    let edits = [("beatAll() {", "beatAll(forRead) {"), skips_full_windows, for_reads];
    for (edits, code) in [(&edits[..], 1), (&[], 0)] {
        let raft = program("window", &edited(&read(RAFTS[1]), edits), "");
        let (exit, told) = wavetank(&["costs", &raft, "--only=full-window", "--enforce=latency-bounded"]);
        assert_eq!(exit, Some(code), "{told}");
    }
}

#[test]
#[ignore = "needs node, and many minutes"]
fn nightly_each_design_passes() {
    for raft in RAFTS {
        for design in DESIGNS {
            let program = program("correct", &read(raft), design);
            let (code, told) = wavetank(&["exam", &program, "--until", "0"]);
            assert_eq!(code, Some(0), "{raft} {design}: {told}");
            let (code, told) = wavetank(&["explore", &program, "--seeds", "10", "--shrink", "0"]);
            assert_eq!(code, Some(0), "{raft} {design}: {told}");
        }
    }
}

#[test]
#[ignore = "needs node, and many minutes"]
fn nightly_each_way_to_replicate_passes() {
    for (raft, design) in REPLICATIONS {
        let program = program("correct", &read(raft), design);
        let (code, told) = wavetank(&["exam", &program, "--until", "0"]);
        assert_eq!(code, Some(0), "{raft} {design}: {told}");
        let (code, told) = wavetank(&["explore", &program, "--seeds", "60", "--shrink", "0"]);
        assert_eq!(code, Some(0), "{raft} {design}: {told}");
    }
}

/// Bugs that do no harm with a switch.
const HARMLESS: [(&str, &str); 2] = [
    // The bug is in the handling of a request to campaign, which such a Raft never gets.
    ("campaigning-leader-beats-on", "no-campaign"),
    // A removed server that wins no pre-vote never asks for votes.
    ("removed-server-deposes-leaders", "pre-votes"),
];

#[test]
#[ignore = "needs node, and many minutes"]
fn nightly_no_design_hides_a_bug() {
    let mut mutants = Vec::new();
    for file in fs::read_dir(workspace("quality/mutants/others")).unwrap() {
        let path = file.unwrap().path();
        let patch = fs::read_to_string(&path).unwrap();
        if let Some(question) = patch.lines().find_map(|line| line.strip_prefix("Question: "))
            && RAFTS.iter().any(|raft| patch.contains(&format!("+++ b/{raft}")))
        {
            mutants.push((path.file_stem().unwrap().display().to_string(), question.to_owned()));
        }
    }
    assert!(150 < mutants.len());
    let mut hidden = 0;
    for design in DESIGNS {
        let results = mutants.par_iter().map(|(name, question)| result(name, question, design));
        let results = results.collect::<Vec<_>>();
        let count = |wanted| results.iter().filter(|result| **result == wanted).count();
        println!("{design}: {} found, {} not reached", count(Found::Yes), count(Found::NotReached));
        assert!(count(Found::NotReached) < count(Found::Yes), "{design}");
        let missed = mutants.iter().zip(&results).filter(|(_, result)| **result == Found::No);
        for ((name, question), _) in missed {
            println!("{name} passes {question} with {design}");
            hidden += 1;
        }
    }
    assert_eq!(hidden, 0);
}

#[derive(Clone, Copy, PartialEq)]
enum Found {
    Yes,
    NotReached,
    Harmless,
    No,
}

fn result(mutant: &str, question: &str, design: &str) -> Found {
    if HARMLESS.iter().any(|(name, switch)| *name == mutant && design.contains(switch)) {
        return Found::Harmless;
    }
    let program = program(mutant, &patched(mutant), design);
    let (code, line) = ask(&program, question);
    if line["result"] == "not reached" || line["result"] == "not supported" {
        return Found::NotReached;
    }
    let fails_another = || answers(&program, 0).values().any(|line| line["violation"].is_object());
    if code == Some(1) || fails_another() { Found::Yes } else { Found::No }
}
