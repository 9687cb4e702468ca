//! `wavetank diff` on two builds of the Raft in Python.

use serde_json::Value;

use super::{Told, examples::Edit, sandbox::Sandbox, wavetank};

/// Few runs, which have elections, commits and rejected entries.
const SOME_RUNS: [&str; 2] = ["--only", "no-write,new-leader-assumes-equal-logs,commit-index-not-passed-on"];

const NO_RETRY: Edit<'_> = ("if not answer[\"success\"]:", "if False:");
const NO_RETRY_TEXT: &str = "a leader on AppendEntriesReply no longer sends AppendEntries";

/// It changes the first message that a follower sends.
const VOTE_WITH_NOTE: Edit<'_> = ("granted=True,", "granted=True, reason=\"<b>*why*</b>\",");

const SLOW_ELECTIONS: Edit<'_> = ("2 * self.election_ticks)", "2 * self.election_ticks) + 3");

fn compare(sandbox: &Sandbox, edits: &[Edit<'_>], options: &[&str]) -> Told {
    let (old, new) = (sandbox.raft("old.py", &[]), sandbox.raft("new.py", edits));
    sandbox.wavetank(&[&["diff", "--implementation", &old, "--with", &new], options].concat())
}

/// The JSON of a comparison that finds changes.
fn changed(name: &str, edits: &[Edit<'_>]) -> Value {
    compare(&Sandbox::with_python(name), edits, &[&SOME_RUNS[..], &["--json"]].concat()).exited(1).last_json()
}

fn texts(groups: &Value) -> Vec<&str> {
    groups.as_array().unwrap().iter().map(|group| group["text"].as_str().unwrap()).collect()
}

#[test]
fn a_build_does_not_differ_from_itself() {
    let arguments = ["diff", "--with", "raft-core", "--only", "no-write", "--seeds", "3", "--json"];
    let found = wavetank(&arguments).exited(0).last_json();
    let compared = &found["compared"];
    assert_eq!((&found["same"], &compared["seeds"]), (&true.into(), &3.into()), "{found}");
    assert!(100 < compared["inputs"].as_u64().unwrap(), "{found}");
    assert_eq!(compared["inputs"], compared["compared_inputs"]);
}

#[test]
fn options_for_two_builds_are_refused_where_they_mean_nothing() {
    wavetank(&["diff"]).exited(2).complains("--implementation ./old --with ./new");
    wavetank(&["diff", "1", "2", "--seeds", "3"]).exited(2).complains("--seeds");
    let show = |example| {
        wavetank(&["diff", "--with", "raft-core", "--show", example, "--html", &super::path("none.html")])
    };
    show("no-such-question/1@3").exited(2).complains("expected an example");
    show("no-write/1@3").exited(2).complains("the builds do not differ at input 3 of question no-write");
}

#[test]
#[ignore = "needs python3"]
fn a_refactoring_is_no_change() {
    let edits = [
        (
            "{\"type\": type, \"term\": self.term, **fields}",
            "{**fields, \"term\": self.term, \"type\": type}",
        ),
        ("len(self.votes) >= self.majority", "len(self.voters) < 2 * len(self.votes)"),
        ("\"does not lead\"", "\"is not the leader\""),
    ];
    compare(&Sandbox::with_python("diff-same"), &edits, &SOME_RUNS)
        .exited(0)
        .says("no difference: compared ");
}

#[test]
#[ignore = "needs python3"]
fn frequent_changes_of_a_message_and_a_timer_hide_no_other() {
    let field = ("commit=self.commit)", "commit=self.commit, hint=1)");
    let found = changed("diff-three", &[field, SLOW_ELECTIONS, NO_RETRY]);
    let changes = texts(&found["changes"]);
    assert!(
        changes.contains(&"a candidate on RequestVoteReply sends AppendEntries with the new field `hint`"),
        "{changes:?}"
    );
    assert!(changes.contains(&NO_RETRY_TEXT), "{changes:?}");
    assert!(texts(&found["timers"]).contains(&"a starting server sets a longer timer"), "{found}");
}

#[test]
#[ignore = "needs python3"]
fn another_timeout_is_one_group_and_nothing_else() {
    let sandbox = Sandbox::with_python("diff-timers");
    let found =
        compare(&sandbox, &[SLOW_ELECTIONS], &["--no-exam", "--seeds", "2", "--json"]).exited(1).last_json();
    assert_eq!(texts(&found["changes"]), [""; 0]);
    compare(&sandbox, &[SLOW_ELECTIONS], &["--only", "no-election"])
        .exited(1)
        .says("a timer differs")
        .says("1 change: ");
}

#[test]
#[ignore = "needs python3"]
fn changes_of_commits_and_writes_are_named() {
    let lagging = ("min(request[\"commit\"], same_up_to)", "min(request[\"commit\"] - 1, same_up_to)");
    let found = changed("diff-commit", &[lagging]);
    assert!(
        texts(&found["changes"]).contains(&"a follower on AppendEntries has a lower commit index"),
        "{found}"
    );

    let stores =
        ("self.vote = candidate\n", "self.vote = candidate; self.answer[\"store\"] = {\"votes\": 1}\n");
    let found = changed("diff-write", &[stores]);
    assert_eq!(texts(&found["changes"]), ["a follower on RequestVote writes other data to its disk"]);
}

#[test]
#[ignore = "needs python3"]
fn a_run_that_only_the_new_build_fails_comes_first() {
    let crash = ("if not answer[\"success\"]:", "assert answer[\"success\"]\n        if False:");
    let told = compare(&Sandbox::with_python("diff-fails"), &[crash], &SOME_RUNS).exited(1);
    assert!(told.stdout.lines().next().unwrap().ends_with("only the new build violates Panic"), "{told:?}");
    told.says("a leader on AppendEntriesReply now crashes");
}

#[test]
#[ignore = "needs python3"]
fn a_renamed_field_means_that_the_builds_cannot_read_each_other() {
    let found = changed(
        "diff-format",
        &[("granted=True", "yes=True"), ("message[\"granted\"]", "message.get(\"yes\")")],
    );
    assert!(found["notes"][0].as_str().unwrap().contains("cannot read each other's messages"), "{found}");
    let renamed = "a follower on a completed write sends RequestVoteReply with `granted` renamed to `yes`";
    assert!(texts(&found["changes"]).contains(&renamed), "{found}");
}

#[test]
#[ignore = "needs python3"]
fn a_build_that_is_not_deterministic_is_named() {
    let unseeded = ("random.Random(start[\"seed\"])", "random.Random()");
    let told = compare(&Sandbox::with_python("diff-random"), &[unseeded], &SOME_RUNS).exited(3);
    told.says("The new build is not deterministic").says("inconclusive: ");
    assert!(!told.stdout.contains("a timer differs"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn the_command_of_an_example_draws_both_builds() {
    let sandbox = Sandbox::with_python("diff-show");
    let found =
        compare(&sandbox, &[VOTE_WITH_NOTE], &["--only", "no-write", "--json", "--markdown", "summary.md"]);
    let change = &found.exited(1).last_json()["changes"][0];
    let situation = change["example"]["situation"].as_str().unwrap();
    assert!(situation.contains("completes a write, after it got") && situation.contains(": RequestVote t1"));
    let summary = sandbox.read("summary.md");
    assert!(summary.contains("RequestVoteReply with the new field \\`reason\\`"), "{summary}");
    assert!(
        summary.lines().filter(|line| line.contains("<b>")).all(|line| line.starts_with("    ")),
        "{summary}"
    );

    let words = shlex::split(change["command"].as_str().unwrap()).unwrap();
    sandbox.wavetank(&Vec::from_iter(words[1..].iter().map(String::as_str))).exited(0);
    let page = sandbox.read("diff.html");
    assert!(page.contains("from this input on, the server runs the new build"));
    assert!(page.contains("reason \\u003cb>*why*") && !page.contains("<b>*why*"));
}

#[test]
#[ignore = "needs python3"]
fn the_results_do_not_depend_on_the_number_of_threads() {
    let sandbox = Sandbox::with_python("diff-threads");
    let on = |threads| {
        compare(&sandbox, &[NO_RETRY], &[&SOME_RUNS[..], &["--seeds", "2", "--threads", threads]].concat())
    };
    let told = on("1").exited(1);
    told.says(NO_RETRY_TEXT);
    assert_eq!(told.stdout, on("3").stdout);
}
