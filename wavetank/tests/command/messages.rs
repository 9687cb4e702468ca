//! What a command says is so: no difference where there is none, the failure before what it comes down to, a mistake where programs read
//! it.

use std::fs;

use super::{examples, file, history, path, wavetank};

/// A scenario in which a client does something.
fn scenario(name: &str, step: &str) -> String {
    let script = format!("campaign(n1), settle, {step}, settle, expect(leader(n1))");
    file(name, &format!("Scenario(story: \"x\", cluster: (voters: 3), script: [{script}])"))
}

#[test]
fn runs_are_compared_in_steps_logs_and_values() {
    let write = |value: &str| {
        scenario(&format!("writes-{value}.ron"), &format!("put(key: \"x\", value: \"{value}\")"))
    };
    let (one, two) = (write("1"), write("2"));
    wavetank(&["diff", &one, &two]).exited(1).says("the step\n  put(key: \"x\", value: \"1\")");
    wavetank(&["diff", &one, &one]).exited(0).says("no difference").says("commits");

    // The same steps, as they are told of two implementations that do not write the same.
    let trace = wavetank(&["run", &one, "--trace", "--json"]).exited(0).stdout;
    let right = file("writes-right.jsonl", &trace);
    let wrong = file(
        "writes-wrong.jsonl",
        &trace.replace(r#""words":"c1 #1 put x=1""#, r#""words":"c1 #1 put x=7""#),
    );
    wavetank(&["diff", &right, &wrong]).exited(1).says("committed\n  2 c1 #1 put x=1");
    wavetank(&["diff", &right, &right]).exited(0);
}

#[test]
fn a_scenario_is_written_for_a_bug_report_and_as_tests() {
    let written = scenario("written.ron", "put(key: \"x\", value: \"1\"), crash(n3)");
    let export = |form| wavetank(&["export", &written, "--as", form]).exited(0);
    export("sentences")
        .says(
            "1. n1 is told to campaign.\n2. All messages and their replies are delivered. \
               n1 is the leader in term 1.",
        )
        .says("n1 receives the command \"put x=1\"");
    export("etcd-raft").says("\npropose 1 put_x_1\n----\nok\n").says("# n3 crashes.");
    export("raft-rs").says("#[test]\nfn scenario_written() {").says("    cluster.stop(3);\n");
    let paused = scenario("paused.ron", "pause(n3)");
    wavetank(&["export", &paused, "--as", "etcd-raft"]).exited(3).complains("cannot express this: n3 pauses");
    let saved = path("written-saved.ron");
    wavetank(&["replay", "3", "--save", &saved]).exited(0);
    wavetank(&["export", &saved]).exited(2).complains("is a saved run");
}

#[test]
fn an_export_mentions_only_the_clocks_that_a_step_skews() {
    let skewed = scenario("skewed.ron", "skew(server: n1, ppm: -900000), put(key: \"x\", value: \"1\")");
    for form in ["sentences", "etcd-raft", "raft-rs"] {
        wavetank(&["export", &skewed, "--as", form]).exited(0).says("clock of n1");
    }
    let manual =
        r#"Scenario(story: "s", cluster: (by_hand: []), script: [run_for("1s"), expect(no_leader)])"#;
    let waits = wavetank(&["export", &file("waits.ron", manual)]).exited(0);
    assert!(!waits.says("Time passes for 1s").stdout.contains("clock"), "{}", waits.stdout);
    let elected = scenario("elected.ron", "elect(n2), settle, elect(n3)");
    let exported = wavetank(&["export", &elected]).exited(0);
    assert!(!exported.stdout.contains("clock"), "{}", exported.stdout);
}

#[test]
fn a_history_of_clients_is_no_run() {
    let lines = file("no-run.jsonl", &history("\"1\""));
    let edn = file("no-run.edn", "{:process 0, :type :invoke, :f :read, :value nil}\n");
    for file in [&lines, &edn] {
        for runs in [[file, "3"], ["3", file]] {
            wavetank(&["diff", runs[0], runs[1]])
                .exited(2)
                .complains("does not contain a run")
                .complains("`wavetank check FILE`");
        }
    }
}

#[test]
fn with_json_an_error_is_a_line_on_standard_output() {
    let broken = file("broken-run.ron", "(\n    hash: None,\n    done: [},\n)\n");
    let empty = path("no-scenarios");
    fs::create_dir_all(&empty).expect("a folder can be made");
    let cases: &[(&[&str], &str)] = &[
        (&["replay", "17x"], "`17x` is neither a seed nor an existing file"),
        (&["replay", &broken], "broken-run.ron:3:"),
        (&["shrink", "17x"], "`17x` is neither a seed nor an existing file"),
        (&["explain", "17x"], "`17x` is neither a seed nor an existing file"),
        (&["diff", "17x", "3"], "`17x` is neither a seed nor an existing file"),
        (&["merge", "nowhere"], "this is not a folder"),
        (&["merge", &empty], "no exploration results in this folder"),
        (&["explore", "--seed", "5"], "replay 5"),
        (&["explore", "--seeds", "2", "--shard", "1/3"], "cannot split 2 seeds into 3 shards"),
        (&["run", &empty], "no scenarios found in "),
        (&["check", "a", "b", "--html", "page.html"], "--html supports only one history"),
        (&["explore", "--seeds", "none"], "invalid value 'none' for '--seeds <N>'"),
        (&["replay"], "<SEED|FILE>"),
    ];
    for (arguments, words) in cases {
        let told = wavetank(&[arguments, &["--json"][..]].concat()).exited(2);
        let line = told.last_json();
        let mistake = line["mistake"].as_str().expect("a text");
        assert!(line["verdict"] == "mistake" && mistake.contains(words), "{arguments:?}: {told:?}");
        assert!(!mistake.contains('\n') && !told.stderr.is_empty(), "{arguments:?}: {told:?}");
    }
}

#[test]
fn system_errors_are_reported_in_plain_words() {
    let folder = file("no-folder", "");
    let below = format!("{folder}/below");
    for (arguments, words) in [
        (["explore", "--output", &folder], "expected a directory, but a file with this name exists"),
        (["explore", "--output", &below], "a component of the path is not a directory"),
        (["merge", "--json", &folder], "this is not a folder"),
        (["replay", "1", &format!("--save={below}")], "a component of the path is not a directory"),
        (["replay", "1", &format!("--save={}", path(&"x".repeat(300)))], "invalid file name"),
    ] {
        let told = wavetank(&arguments).exited(2);
        told.complains(words);
        assert!(!told.stderr.contains("os error"), "{told:?}");
    }
}

#[test]
fn a_server_that_is_to_join_needs_a_place() {
    for (step, words) in [
        ("change(add: [n4])", "the cluster needs `spares: 1`"),
        ("change(learn: [n5])", "the cluster needs `spares: 2`"),
        (
            "crash(n4)",
            "expected a server from n1 to n3; to add servers, set `voters`, `learners` or `spares` in `cluster`",
        ),
    ] {
        wavetank(&["run", &scenario("needs-a-place.ron", step)]).exited(2).complains(words);
    }
}

/// A program that begins with something else than an answer. The violation shows what, in the first second, and nobody makes it short.
#[test]
#[ignore = "needs python3"]
fn a_program_that_fails_at_startup_is_reported_immediately() {
    let raft = examples::python(&[]);
    let greets = file("greets.py", &format!("print('listening on 7001', flush=True)\n{raft}"));
    let program = format!("python3 {greets}");
    let told = wavetank(&["shrink", "3", "--implementation", &program]).exited(1);
    told.says("  answer: listening on 7001").says("nothing to shrink");
    assert!(!told.stderr.contains(" of at most "), "{told:?}");
    let told =
        wavetank(&["explore", "--seeds", "1", "--threads", "1", "--implementation", &program]).exited(1);
    let (first, rest) = told.stdout.split_once('\n').expect("lines");
    assert!(first.starts_with("seed 0 fails: Panic"), "{told:?}");
    assert!(rest.contains("    answer: listening on 7001"), "{told:?}");
}

#[test]
fn the_time_limit_for_shrinking_can_be_set() {
    for time in ["0", "5s", "1m30s"] {
        wavetank(&["explore", "--seeds", "1", "--shrink", time]).exited(0);
    }
    wavetank(&["explore", "--shrink", "soon"]).exited(2).complains("expected a duration such as 5s");
    wavetank(&["explore", "--seeds", "1", "--until", "1h30m"]).exited(0);
}
