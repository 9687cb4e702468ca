//! What the exam and explorations say of a program with a bug, with crashes, or with random numbers of
//! its own.

use super::{
    Told,
    sandbox::{READS, Sandbox, VOTES_TWICE},
    wavetank,
};

/// The line with which the Raft in Python answers.
const ANSWERS: &str = "    print(json.dumps(servers[event[\"server\"]].handle(event)), flush=True)";

#[test]
#[ignore = "needs python3"]
fn a_bug_counts_for_its_question_even_if_a_related_check_finds_it() {
    let sandbox = Sandbox::with_python("own-mistake");
    let reads_at_once = r#"    server = servers[event["server"]]
    read = event.pop("read", None)
    answer = server.handle({**event, "ticks": 0} if read else event)
    answer["supports"] = ["read"]
    if read:
        answer["reads"] = [{"read": read, "index": server.commit}]
    print(json.dumps(answer), flush=True)"#;
    let program = sandbox.raft("raft.py", &[(ANSWERS, reads_at_once), ("\"confirms_answers\": True, ", "")]);
    let question = ["exam", &program, "--only", "read-before-the-first-commit"];
    let allowed = ["--allow-deviation", "answer-current,answer-confirmed,answer-recent"];
    let told = sandbox.wavetank(&[&question[..], &allowed].concat()).exited(1);
    told.says("\n  FAILED         A new leader commits an entry before it serves reads (c2 ");
    told.says("\nFAILED  read-before-the-first-commit: broken rule: A new leader commits an entry")
        .says("invariant: all responses are consistent with a single order");
    assert!(!told.stdout.contains("ended by a violation"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn an_unexpected_check_is_not_reported_as_the_rule_of_the_question() {
    let sandbox = Sandbox::with_python("unexpected-check");
    // Only the decisive steps have a command.
    let crashes = format!("{READS}    assert 'propose' not in event\n");
    let program = sandbox.raft("raft.py", &[(READS, &crashes)]);
    let told = sandbox.wavetank(&["exam", &program, "--only", "no-write"]).exited(1);
    told.says("\nFAILED  Panic in question no-write\n");
    assert!(told.unwrapped().contains("(ended by a violation of Panic)"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn different_crashes_are_shown_each_and_their_questions_keep_their_rows() {
    let sandbox = Sandbox::with_python("two-crashes");
    // Only their places tell them apart.
    let crashes = format!(
        "{READS}    assert 'transfer' not in event\n    assert event.get('start', {{}}).get('term', 0) == 0\n"
    );
    let program = sandbox.raft("raft.py", &[(READS, &crashes)]);
    let only = ["--only", "handover-never-given-up", "--only", "longer-log-of-an-older-term-wins"];
    let told = sandbox.wavetank(&[&["exam", &program, "--verbose"], &only[..]].concat()).exited(1);
    told.says(
        "  stopped        A server does not vote for a candidate whose log is longer but ends in an older term \
         (ended by a violation of Panic)",
    );
    assert_eq!(told.stdout.matches("\n    crashed at: ").count(), 2, "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_raft_that_elects_no_leader_gets_only_that_message() {
    let sandbox = Sandbox::with_python("elects-nobody");
    let never = ("self.random.randrange(self.election_ticks, 2 * self.election_ticks)", "10**9");
    let told = sandbox.wavetank(&["exam", &sandbox.raft("raft.py", &[never])]).exited(1);
    told.says("\nFAILED  follower-does-not-campaign (seen in question no-election)\n")
        .says("0 passed, 1 failed");
    assert!(!told.stdout.contains("random runs"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_raft_that_sends_entries_with_its_next_heartbeat_reaches_the_same_questions() {
    let sandbox = Sandbox::with_python("lazy");
    let lazy = ("command}])\n        self.replicate_to(self.peers)\n", "command}])\n");
    let results = |program: String| {
        let lines = sandbox.wavetank(&["exam", &program, "--until", "0", "--json"]).exited(0).json();
        lines.iter().map(|line| format!("{} {}", line["question"], line["result"])).collect::<Vec<_>>()
    };
    let eager = results(sandbox.raft("eager.py", &[]));
    let lost = results(sandbox.raft("lazy.py", &[lazy])).into_iter().filter(|result| !eager.contains(result));
    // These are about messages that a request causes immediately, which this design never sends.
    let not_applicable = [
        "commit-waits-for-later-entries",
        "repeated-read-confirmed-by-old-reply",
        "follower-probed-for-ever",
    ];
    assert_eq!(lost.collect::<Vec<_>>(), not_applicable.map(|name| format!(r#""{name}" "not reached""#)));
}

#[track_caller]
fn assert_narrow(told: &Told) {
    assert!(told.stdout.lines().all(|line| line.chars().count() <= 100), "{}", told.stdout);
}

/// The lines from the verdict on.
fn ending(told: &Told) -> &str {
    told.stdout.rsplit("\n\n").next().unwrap_or_default()
}

#[test]
fn a_pass_has_a_line_for_each_chapter_unless_it_is_verbose() {
    let told = wavetank(&["exam", "--until", "0"]).exited(0);
    assert_narrow(&told);
    assert!(told.stdout.lines().count() <= 20, "{}", told.stdout);
    told.says("\n  passed         the basics: 2 passed\n").says("\npassed: 255 questions: ");
    let verbose = wavetank(&["exam", "--only", "no-write", "--verbose"]).exited(0);
    assert!(!verbose.stdout.contains("(not reached: "), "{verbose:?}");
    verbose.says("\nthe basics\n  passed         A leader commits a write and replies to the client\n");
}

#[test]
#[ignore = "needs many runs"]
fn random_runs_are_the_same_work_on_any_number_of_threads() {
    let work = |threads| {
        let summary = wavetank(&["exam", "--json", "--threads", threads]).exited(0).last_json();
        ["passed", "events"].map(|field| summary[field].as_u64().expect("it is a number"))
    };
    let [seeds, events] = work("2");
    assert!((600_000..900_000).contains(&events), "{events}");
    assert_eq!(work("3"), [seeds, events]);
}

#[test]
#[ignore = "needs python3"]
fn a_broken_invariant_comes_last_and_a_question_without_its_premise_is_not_reached() {
    let sandbox = Sandbox::with_python("right-question");
    let program = sandbox.raft("raft.py", &[(" and up_to_date:", ":")]);
    let told = sandbox.wavetank(&["exam", &program]).exited(1);
    assert_narrow(&told);
    assert_eq!(told.stdout.matches("\nFAILED  ").count(), 1, "{told:?}");
    told.says("\nFAILED  up-to-date-check-dropped: ").says("votes n3, with its log ending at 1@3");
    told.says("\n  stopped        entry-alone-forgotten-at-restart and 3 more (LeaderCompleteness)\n");
    // The bug that this question tests for is part of the missing comparison.
    told.says("\n  FAILED         longer-log-of-an-older-term-wins (LeaderCompleteness)\n");
    assert!(ending(&told).ends_with("--only up-to-date-check-dropped --trace\n"), "{told:?}");
    assert!(!told.stdout.contains("random runs"), "{told:?}");
    let refused = sandbox.wavetank(&["exam", &program, "--only", "vote-granted-to-earlier-term"]);
    let legend = "\n(not reached: the test's precondition was not met";
    refused.exited(3).says("  not reached    A server does not vote for a candidate from").says(legend);
}

#[test]
#[ignore = "needs python3"]
fn a_failed_question_comes_after_random_runs_that_pass() {
    let sandbox = Sandbox::with_python("last-line");
    // No check of random runs sees this.
    let keeps_timer = ("candidate\n            self.wait_for_election()\n", "candidate\n");
    let told =
        sandbox.wavetank(&["exam", &sandbox.raft("raft.py", &[keeps_timer]), "--until", "1s"]).exited(1);
    assert_narrow(&told);
    told.says(" random runs: ").says("\nFAILED  timer-not-reset-by-a-vote: ");
    told.says("`expect(role(n2, follower))` failed: n2 is a candidate\n");
    assert!(ending(&told).starts_with("FAILED: 255 questions: "), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_failure_of_random_runs_comes_last_if_no_question_fails() {
    let sandbox = Sandbox::with_python("only-runs");
    // Only random runs use other timeouts. A run that fails before an election would not be shrunk.
    let crashes = format!(
        "{READS}    it = 'propose' in event and servers[event['server']]\n    \
         assert not it or it.role != 'leader' or it.election_ticks in (10, 50)\n"
    );
    let told = sandbox.wavetank(&["exam", &sandbox.raft("raft.py", &[(READS, &crashes)])]).exited(1);
    assert_narrow(&told);
    // A failure ends the runs after their first round of 64 seeds. On a busy computer, time ends them sooner.
    let has_run = |seeds| told.stdout.contains(&format!(" of {seeds} seeds failed; "));
    assert!((1..=64).any(has_run), "{told:?}");
    told.says("\n  FAILED         random runs: ").says(" violates Panic\n").says("AssertionError");
    assert!(ending(&told).contains(" seeds failed; 255 questions: "), "{told:?}");
    assert!(ending(&told).contains("\nto see the full trace: wavetank run found/"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn the_command_for_a_seed_that_is_only_listed_shows_its_failure() {
    let sandbox = Sandbox::with_python("listed-seed");
    // The first bug fails a question, which is explained. Only random runs find the second.
    let keeps_timer = ("candidate\n            self.wait_for_election()\n", "candidate\n");
    let crashes = format!(
        "{READS}    assert 'propose' not in event or servers[event['server']].election_ticks == 10\n"
    );
    let program = sandbox.raft("raft.py", &[keeps_timer, (READS, &crashes)]);
    let text = sandbox.wavetank(&["exam", &program, "--until", "1s"]).exited(1).unwrapped();
    let (_, rest) = text.split_once(" violates Panic: see `").unwrap_or_else(|| panic!("{text}"));
    let (hint, _) = rest.split_once('`').unwrap();
    let words = shlex::split(hint).unwrap();
    sandbox.wavetank(&words.iter().map(String::as_str).collect::<Vec<_>>()).exited(1).says("AssertionError");
}

#[test]
#[ignore = "needs python3"]
fn the_summary_in_json_has_the_verdict_of_the_questions() {
    let sandbox = Sandbox::with_python("summary");
    let keeps_timer = ("candidate\n            self.wait_for_election()\n", "candidate\n");
    let program = sandbox.raft("raft.py", &[keeps_timer]);
    for until in ["0", "1s"] {
        let lines = sandbox.wavetank(&["exam", &program, "--until", until, "--json"]).exited(1).json();
        let count = |verdict: &str| {
            lines.iter().filter(|line| line["question"].is_string() && line["verdict"] == verdict).count()
        };
        let summary = lines.last().unwrap();
        assert_eq!(summary["verdict"], "fail", "{summary}");
        assert_eq!(summary["questions"]["failed"], count("fail"), "{summary}");
        assert_eq!(summary["questions"]["passed"], count("pass"), "{summary}");
        assert_eq!(summary["seeds"].is_number(), until != "0", "{summary}");
    }
}

#[test]
#[ignore = "needs python3"]
fn an_endless_exchange_is_no_error_in_a_scenario() {
    let sandbox = Sandbox::with_python("endless-scenario");
    let program = sandbox.raft("raft.py", &[("if not answer[\"success\"]:", "if True:")]);
    let steps = r#"cluster: (by_hand: []), script: [settle, campaign(n1), settle, expect(leader(n1))]"#;
    sandbox.write("endless.ron", &format!(r#"Scenario(story: "An election.", {steps})"#));
    let told = sandbox.wavetank(&["run", "endless.ron", "--implementation", &program]).exited(3);
    told.says("this step does not end").says("n1 keeps sending");
}

#[test]
#[ignore = "needs python3"]
fn an_endless_exchange_is_named() {
    let sandbox = Sandbox::with_python("endless");
    let program = sandbox.raft("raft.py", &[("if not answer[\"success\"]:", "if True:")]);
    let told = sandbox.wavetank(&["exam", &program, "--only", "conflicting-entries-kept"]).exited(3);
    told.says("n1 keeps sending").says("keeps replying with AppendEntriesReply");
}

#[test]
#[ignore = "needs python3"]
fn json_distinguishes_a_refusal_from_an_unmet_precondition() {
    let sandbox = Sandbox::with_python("reasons");
    let program = sandbox.raft("raft.py", &[]);
    let only = ["--only", "pre-candidate-keeps-old-votes", "--only", "handover-never-given-up"];
    let lines = sandbox.wavetank(&[&["exam", &program, "--json"], &only[..]].concat()).exited(3).json();
    let reasons = lines.iter().map(|line| line["reason"].as_str().unwrap()).collect::<Vec<_>>();
    assert!(reasons[0].starts_with("not reached: "), "{reasons:?}");
    assert!(reasons[1].starts_with("not supported: n1 refuses: "), "{reasons:?}");
}

#[test]
#[ignore = "needs python3"]
fn random_numbers_without_the_seed_are_named() {
    let sandbox = Sandbox::with_python("unseeded");
    let unseeded = sandbox.raft("unseeded.py", &[("random.Random(start[\"seed\"])", "random.Random()")]);
    let cause = "uses randomness that is not derived from its `seed`";
    let told = sandbox.wavetank(&["explore", &unseeded, "--threads", "1"]).exited(1);
    told.says("violates Determinism").says(cause).says("--check-determinism").says("1 of 1,000 seeds");
    let told = sandbox.wavetank(&["exam", &unseeded, "--only", "election-timer-never-reset"]).exited(1);
    told.says("not deterministic: ").says(cause);
}

#[test]
#[ignore = "needs python3"]
fn a_number_that_is_drawn_once_for_each_process_is_noticed() {
    let sandbox = Sandbox::with_python("salted");
    let edits = [
        ("import sys", "import os, sys"),
        ("Random(start[\"seed\"])", "Random(start[\"seed\"] + os.getpid())"),
    ];
    let program = sandbox.raft("raft.py", &edits);
    sandbox.wavetank(&["explore", &program, "--seeds", "1"]).exited(1).says("violates Determinism");
    sandbox.wavetank(&["exam", &program, "--until", "0"]).exited(1).says("twice gave different results");
}

#[test]
#[ignore = "needs python3"]
fn a_failing_question_is_asked_again() {
    let sandbox = Sandbox::with_python("fails-once");
    // Only the first three servers of a process vote twice.
    let edits = [(VOTES_TWICE.0, "(self.vote in (None, candidate) or event['server'] <= 3) and ")];
    let program = sandbox.raft("raft.py", &edits);
    let line = sandbox
        .wavetank(&["exam", &program, "--only", "second-vote-in-a-term", "--json"])
        .exited(1)
        .last_json();
    assert_eq!((&line["violation"]["check"], &line["deterministic"]), (&"Monotonic".into(), &false.into()));
}

#[test]
#[ignore = "needs python3"]
fn broken_safety_is_explained_rather_than_a_missing_election() {
    let sandbox = Sandbox::with_python("safety-first");
    let never_repeats = (
        "        elif self.timer <= 0:\n",
        "        elif self.timer <= 0 and self.role == \"candidate\":\n            self.timer = 1\n        elif self.timer <= 0:\n",
    );
    let program = sandbox.raft("raft.py", &[never_repeats, (" and up_to_date:", ":")]);
    let only = ["--only", "election-never-repeated", "--only", "up-to-date-check-dropped"];
    let told = sandbox.wavetank(&[&["exam", &program], &only[..]].concat()).exited(1);
    told.says("2 failed").says("saved as a scenario: found/up-to-date-check-dropped.ron");
}

#[test]
#[ignore = "needs python3"]
fn a_campaign_that_ends_within_a_step_is_seen() {
    let sandbox = Sandbox::with_python("withdraws");
    let withdraws = (
        "        elif self.timer <= 0:\n            self.campaign()\n",
        "        elif self.timer <= 0 and self.role == 'candidate':
            self.role = 'follower'
            self.wait_for_election()
        elif self.timer <= 0:
            self.campaign()
            self.timer = 1\n",
    );
    let keeps_timer = ("candidate\n            self.wait_for_election()\n", "candidate\n");
    let ask = |edits: &[(&str, &str)], question| {
        sandbox.wavetank(&["exam", &sandbox.raft("raft.py", edits), "--only", question])
    };
    ask(&[withdraws], "timer-not-reset-by-a-vote").exited(0);
    ask(&[withdraws], "timer-reset-by-a-refused-request").exited(0);
    ask(&[withdraws, keeps_timer], "timer-not-reset-by-a-vote").exited(1).says("n2 began a campaign");
}
