//! What reports and traces say of a program: its own log lines, checks and words, and nothing that it lacks.

use super::{
    sandbox::{READS, Sandbox, TWO_CANDIDATES, VOTES_TWICE},
    wavetank,
};

/// The line with which the Raft in Python answers.
const ANSWERS: &str = "    print(json.dumps(servers[event[\"server\"]].handle(event)), flush=True)";

/// An edit that lets the Raft in Python change each `answer`.
fn answering(change: &str) -> String {
    let handles = "    answer = servers[event[\"server\"]].handle(event)";
    format!("{handles}\n    {change}\n    print(json.dumps(answer), flush=True)")
}

#[test]
#[ignore = "needs python3"]
fn standard_error_stands_in_the_trace_and_changes_nothing_else() {
    let sandbox = Sandbox::with_python("logs");
    // The id of the process differs from run to run.
    let logs =
        format!("{READS}    if 'receive' in event: print('got\\x1b[2J', os.getpid(), file=sys.stderr)\n");
    let talkative = sandbox.raft("talkative.py", &[("import sys", "import os, sys"), (READS, &logs)]);
    let silent = sandbox.raft("silent.py", &[]);
    sandbox.write("two.ron", TWO_CANDIDATES);

    let told = sandbox.wavetank(&["run", "two.ron", "--implementation", &talkative, "--trace"]).exited(0);
    let lines = told.stdout.lines().collect::<Vec<_>>();
    let logged = lines.windows(2).filter(|pair| pair[1].contains(r"n3 INFO stderr: got\u{1b}[2J"));
    let arrivals = logged.map(|pair| pair[0].contains(" → n3  RequestVote")).collect::<Vec<_>>();
    assert_eq!(arrivals, [true, true], "{}", told.stdout);
    assert!(!told.stderr.contains("got"), "{told:?}");

    let replayed = |program: &str| {
        let words = ["replay", "two.ron", program, "--check-determinism", "--json"];
        sandbox.wavetank(&words).exited(0).last_json()["hash"].clone()
    };
    assert_eq!(replayed(&talkative), replayed(&silent));
    sandbox.wavetank(&["diff", "two.ron", "--implementation", &talkative, "--with", &silent]).exited(0);
    let exam = ["exam", &talkative, "--only", "no-election"];
    assert!(!sandbox.wavetank(&exam).exited(0).stdout.contains("got"));
    sandbox.wavetank(&[&exam[..], &["--trace"]].concat()).exited(0).says(" INFO stderr: got");
}

#[test]
#[ignore = "needs python3"]
fn a_report_has_no_setting_and_no_order_that_the_program_ignores() {
    let sandbox = Sandbox::with_python("ignores");
    let refuses =
        format!("{READS}    order = event.pop('campaign', None) and event.update(ticks=0) is None\n");
    let answers =
        answering("answer.update(supports=['limits'], **({'refuse': 'no orders'} if order else {}))");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE, (READS, &refuses), (ANSWERS, &answers)]);
    let exam = ["exam", &program, "--only", "second-vote-in-a-term"];
    let told = sandbox.wavetank(&exam).exited(1);
    told.says("\nsteps to reproduce, with cluster settings (voters: 5):\n");
    assert!(!told.stdout.contains("no orders"), "{told:?}");
    sandbox.wavetank(&[&exam[..], &["--trace"]].concat()).exited(1).says("n1 refuses: no orders");
    // As in the exam and in a test, the server's timer takes the place of the order.
    sandbox
        .write("campaign.ron", r#"Scenario(story: "s", script: [campaign(n1), settle, expect(leader(n1))])"#);
    sandbox.wavetank(&["run", "campaign.ron", "--implementation", &program]).exited(0);

    let whole = sandbox.wavetank(&["explore", &program, "--seeds", "8", "--shrink", "0"]).exited(1);
    whole.says(", in this run:");
    assert!(!whole.stdout.contains("PreVote o") && !whole.stdout.contains("CheckQuorum o"), "{whole:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_log_that_begins_at_zero_is_reported_with_its_own_indexes() {
    let sandbox = Sandbox::with_python("own-indexes");
    let declares = answering("answer['vocabulary'] = {'first_index_is_zero': True}");
    let program = sandbox.raft("raft.py", &[(ANSWERS, &declares)]);
    let steps = r#"elect(server: n1), put(to: n1, key: "x", value: "1"), settle, expect(no_leader)"#;
    sandbox.write("leads.ron", &format!("Scenario(story: \"There is a leader.\", script: [{steps}])"));
    let run = sandbox.wavetank(&["run", "leads.ron", "--implementation", &program]).exited(1);
    run.says("\nin your code: index 1 is your index 0\n");

    let program = sandbox.raft("raft.py", &[(ANSWERS, &declares), (" and up_to_date:", ":")]);
    let exam = sandbox.wavetank(&["exam", &program, "--only", "longer-log-of-an-older-term-wins"]).exited(1);
    exam.says("without entry 2@3").says("\nin your code: index 3 is your index 2\n");
    exam.says("log 1@1..6 3@7, commit 2; durable to 1@6 (in your code: last index 6, commit");
}

#[test]
#[ignore = "needs python3"]
fn a_check_of_the_program_is_reported_in_its_own_words() {
    let sandbox = Sandbox::with_python("own-check");
    let declares = "answer['vocabulary'] = {'last_server_is_zero': True, 'words': {'tide': 'self.commit', 'ebb': 'unused'}}";
    let failing = |check: &str| {
        let fail =
            format!("{{'check': '{check}', 'message': 'the tide is high', 'invariant': 'it stays low.'}}");
        let answers = answering(&format!("{declares}\n    if answer['commit']: answer = {{'fail': {fail}}}"));
        let program = sandbox.raft("raft.py", &[(ANSWERS, &answers)]);
        sandbox
            .wavetank(&["exam", &program, "--only", "half-of-the-voters-commit", "--only", "no-write"])
            .exited(1)
    };
    let told = failing("Tide");
    told.says("\nFAILED  Tide in question no-write\n")
        .says(": the tide is high\ninvariant: it stays low.\n")
        .says("state before: ");
    told.says("\nin your code: n1 is server 1, n2 is 2, n3 is 0; tide: self.commit\n");
    assert!(!told.stdout.contains("{\""), "{told:?}");
    failing("../tide").says("`check` must be a capitalised word");
}

#[test]
#[ignore = "needs python3"]
fn a_refused_write_that_was_read_shows_its_refusal() {
    let sandbox = Sandbox::with_python("refused-write");
    // Its first command is appended and refused.
    let answers = answering(
        "if 'propose' in event and answer.get('log', {}).get('after') == 1: answer['refuse'] = 'no'",
    );
    let program = sandbox.raft("raft.py", &[(ANSWERS, &answers)]);
    let script = r#"campaign(n1), settle, put(to: n1, key: "x", value: "1"), settle, run_for("3s"),
        get(client: c2, to: n1, key: "x"), settle, expect(not(waiting(c2)))"#;
    sandbox.write("read.ron", &format!("Scenario(story: \"s\", cluster: (clients: 2), script: [{script}])"));
    let told = sandbox
        .wavetank(&["run", "read.ron", "--implementation", &program, "--allow-deviation", "refusal-final"])
        .exited(1);
    told.says("c1 #1 sent `put x=1` and was refused, but it seems to have taken effect");
}

#[test]
fn a_missing_subcommand_or_option_gets_the_command_that_was_meant() {
    for (words, meant) in [
        (&["run", "17"][..], "wavetank replay 17\n"),
        (&["explore", "200", "--json"], "wavetank explore --seeds 200 --json\n"),
        (&["diff", "bug.ron"], "wavetank diff bug.ron --with raft-core\n"),
        (&["17", "--trace"], "wavetank replay 17 --trace\n"),
        (&["bug.ron"], "wavetank run bug.ron\n"),
        (&["python3 ./raft.py"], "wavetank exam 'python3 ./raft.py'\n"),
        (&["exma"], "'exam'"),
    ] {
        wavetank(words).exited(2).complains(meant);
    }
    let help = wavetank(&["--help"]).exited(0);
    help.says("\n  export ").says("\n  model-check ");
}

#[test]
fn an_unknown_option_question_or_path_gets_a_tip() {
    for (words, tip) in [
        (&["exam", "--sedes", "3"][..], "tip: `--seeds` is an option of `explore`; see `exam --help`"),
        (&["export", "--sedes", "3"], "tip: `--seeds` is an option of `explore`; see `export --help`"),
        (&["explore", "--sedes", "3"], "tip: a similar argument exists: '--seeds'"),
        (&["exam", "--harbour"], "tip: see `exam --help` for the options"),
        (&["exam", "--only", "tides"], "To list all questions: wavetank exam --until 0 --json\n"),
        (&["exam", "--only", "no-writ"], "tip: a similar value exists: 'no-write'"),
        (&["exam", "./no-lab"], "no such file or folder: ./no-lab\nhint: pass an executable, or a folder"),
    ] {
        let told = wavetank(words).exited(2);
        told.complains(tip);
        assert!(!told.stderr.contains("as a value"), "{told:?}");
    }
}

#[test]
fn a_service_gets_no_hint_about_the_lab() {
    let sandbox = Sandbox::new("service-folder");
    sandbox.write("service.ron", "Service(");
    sandbox.wavetank(&["explore", "."]).exited(2).complains("./service.ron");
    let upgrade = ["./old", "./new"].join(wavetank_sim::implementation::UPGRADED_TO);
    sandbox.wavetank(&["explore", &upgrade]).exited(2).complains("hint: an upgrade needs");
}

#[test]
#[ignore = "needs python3"]
fn a_report_does_not_list_every_fault_that_is_turned_off() {
    let sandbox = Sandbox::with_python("without-all");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    let told = sandbox.wavetank(&["explore", &program, "--without=all", "--seeds=12", "--shrink=1s"]);
    assert!(!told.exited(1).says(r#"without: ["all"]"#).stdout.contains("clock_drift"));
}
