//! Limits and signals end the work also in the middle of a run, and no program outlives the command.
//!
//! The programs here stop answering, and the command would wait for them for an hour. So no test
//! depends on how fast the computer is.

#![cfg(target_os = "linux")]
#![expect(clippy::disallowed_methods, reason = "it waits for other processes")]

use std::{
    env, fs,
    io::{BufRead as _, BufReader},
    ops::ControlFlow,
    process::{Child, Command, Stdio},
    sync::{
        atomic::{AtomicU64, Ordering},
        mpsc,
    },
    thread,
    time::Duration,
};

use wavetank::{
    harness::{Failure, Harness},
    internal, scenario,
};
use wavetank_sim::{
    cluster::cutoff::Cutoff,
    exhaustive::{Begun, Ending, Searched},
    run::Subject,
    stopwatch::Stopwatch,
};

use super::{
    Told,
    sandbox::{READS, Sandbox, TWO_CANDIDATES, VOTES_TWICE, told, told_by},
};

/// Far longer than a busy computer needs.
const PATIENCE: Duration = Duration::from_secs(60);

/// With this edit, votes leave before they are durable. Nearly every run shows that.
const VOTES_EARLY: (&str, &str) = ("Reply\", granted=True", "Reply\", early=True, granted=True");

/// A Raft that votes twice. When this condition holds, it starts a process, writes the numbers of both
/// to the file `hung`, and hangs.
fn hanging(sandbox: &Sandbox, condition: &str) -> String {
    let hangs = format!(
        "{READS}    if {condition}:
        import os, subprocess
        helper = subprocess.Popen(['sleep', '3600'])
        with open('hung', 'a') as hung: hung.write(f'{{os.getpid()}} {{helper.pid}} ')
        helper.wait()\n"
    );
    sandbox.write("long.ron", TWO_CANDIDATES);
    sandbox.raft("raft.py", &[VOTES_TWICE, (READS, &hangs)])
}

fn start(sandbox: &Sandbox, arguments: &[&str]) -> Child {
    let mut command = sandbox.command(arguments);
    command.args(["--threads", "1"]).env("WAVETANK_ANSWER_SECONDS", "3600");
    command.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts")
}

/// Waits until something holds. Returns whether it does.
fn comes_true(mut holds: impl FnMut() -> bool) -> bool {
    let stopwatch = Stopwatch::start();
    while !holds() && stopwatch.elapsed() < PATIENCE {
        thread::sleep(Duration::from_millis(10));
    }
    holds()
}

/// What the command has told when it has ended, and with it all programs that have hung.
fn ended(sandbox: &Sandbox, mut process: Child) -> Told {
    let has_ended = comes_true(|| process.try_wait().expect("it can be asked").is_some());
    _ = process.kill();
    let told = told_by(process.wait_with_output().expect("it has ended"));
    assert!(has_ended, "it goes on: {told:?}");
    for number in sandbox.read("hung").split_whitespace() {
        let status = || fs::read_to_string(format!("/proc/{number}/status"));
        assert!(comes_true(|| status().map_or(true, |status| status.contains("zombie"))), "{number} is left");
    }
    _ = fs::remove_file(sandbox.0.join("hung"));
    told
}

/// Sends a signal to the command as soon as its program hangs.
fn signalled(sandbox: &Sandbox, signal: &str, arguments: &[&str]) -> Told {
    let process = start(sandbox, arguments);
    let hangs = comes_true(|| !sandbox.read("hung").is_empty());
    let sent = Command::new("sh").args(["-c", &format!("kill -s {signal} {}", process.id())]).status();
    let told = ended(sandbox, process);
    assert!(hangs && sent.is_ok(), "{told:?}");
    told
}

#[test]
#[ignore = "needs python3"]
fn a_time_limit_ends_a_run_in_its_middle() {
    let sandbox = Sandbox::with_python("time-limit");
    let program = hanging(&sandbox, "'receive' in event");
    for (arguments, words) in [
        (&["explore"][..], "finished in time"),
        (&["shrink", "3"], "the time limit was reached before the run finished"),
        (&["explain", "3"], "the time limit was reached before the run finished"),
    ] {
        let process = start(&sandbox, &[arguments, &[&program, "--until", "1s"]].concat());
        ended(&sandbox, process).exited(3).says(words);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_makes_a_group_of_its_own_is_ended_whole() {
    let sandbox = Sandbox::with_python("own-group");
    let program = format!("timeout 3600 {}", hanging(&sandbox, "'receive' in event"));
    signalled(&sandbox, "TERM", &["shrink", "3", &program]).exited(3);
}

#[test]
#[ignore = "needs python3"]
fn the_first_signal_ends_a_search_with_what_it_has_found() {
    let sandbox = Sandbox::with_python("signal");
    // The first runs of each process go well.
    let program = hanging(&sandbox, "event['server'] > 14");
    let told =
        signalled(&sandbox, "TERM", &["shrink", "long.ron", &program, "--save", "short.ron"]).exited(1);
    told.says("shrinking stopped early").says("deliver(");
    told.says("a shorter scenario\n  wavetank shrink short.ron ");
    sandbox.wavetank(&["run", "short.ron"]).exited(1).says("Monotonic violated");
    signalled(&sandbox, "TERM", &["explain", "long.ron", &program]).exited(1).says("the search ended early");
    let told = signalled(&sandbox, "TERM", &["exam", &program]).exited(1);
    told.says("\nFAILED  second-vote-in-a-term: broken rule: A server votes")
        .says("not asked: the command was interrupted");
    assert!(!told.stdout.contains("random runs"), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn steps_are_reported_even_if_there_is_no_time_to_play_them() {
    let sandbox = Sandbox::with_python("unplayed");
    // Once one process hangs, all do.
    let program = hanging(&sandbox, "event['server'] > 30 or __import__('os').path.exists('hung')");
    let told =
        signalled(&sandbox, "TERM", &["shrink", "long.ron", &program, "--save", "short.ron"]).exited(1);
    told.says("There was no time left").says("\n  campaign(n");
    sandbox.wavetank(&["run", "short.ron"]).exited(1).says("Monotonic violated");
}

#[test]
#[ignore = "needs python3"]
fn a_scenario_that_stays_long_is_kept_away_from_the_sources() {
    let sandbox = Sandbox::with_python("long");
    // This seed fails after 147 events, and the search gets only a few runs.
    let program = hanging(&sandbox, "event['server'] > 24");
    let told =
        signalled(&sandbox, "TERM", &["explore", &program, "--first-seed", "6", "--seeds", "1"]).exited(1);
    told.says("To shrink it further:\n  wavetank shrink target/wavetank/monotonic-6.ron");
    assert!(sandbox.read("target/wavetank/monotonic-6.ron").contains("breaks: Monotonic"));
    assert!(!sandbox.0.join("found").exists());
}

#[test]
#[ignore = "needs python3"]
fn the_limit_for_shrinking_holds_in_an_exploration() {
    let sandbox = Sandbox::with_python("shrink-limit");
    // The failure is found. When it is to be shrunk, the program hangs.
    let program = sandbox.raft("raft.py", &[VOTES_EARLY]);
    sandbox.wavetank(&["explore", &program, "--seeds", "1", "--shrink", "0", "--output", "night"]).exited(1);
    hanging(&sandbox, "'receive' in event");
    let process = start(&sandbox, &["merge", "night", "--shrink", "1s"]);
    ended(&sandbox, process).exited(1).says("violates Promises");
}

#[test]
#[ignore = "needs python3"]
fn no_program_outlives_a_command_that_is_killed() {
    let sandbox = Sandbox::with_python("killed");
    let program = hanging(&sandbox, "'receive' in event");
    for signal in ["KILL", "TERM"] {
        assert_eq!(signalled(&sandbox, signal, &["run", "long.ron", &program]).code, None);
    }
}

#[test]
#[ignore = "needs python3"]
fn a_program_that_ignores_the_end_of_its_input_is_ended() {
    let sandbox = Sandbox::with_python("orderly");
    let stays = "import atexit, os, time
atexit.register(lambda: (open('hung', 'a').write(f'{os.getpid()} '), time.sleep(3600)))
servers = {}";
    let program = sandbox.raft("raft.py", &[("servers = {}", stays)]);
    let process = start(&sandbox, &["exam", &program, "--only", "quorum-off-by-one"]);
    ended(&sandbox, process).exited(0);
}

#[test]
#[ignore = "needs seconds of real time"]
fn the_first_hang_is_shown_at_once_and_the_third_is_the_last() {
    let sandbox = Sandbox::new("hangs");
    // A shell starts within the second even on a busy computer.
    let script = r#"while read -r line; do case $line in
        *'"stop"'*) ;;
        *'"start"'*) term=${line##*'"term":'}; echo "{\"role\":\"follower\",\"term\":${term%%,*},\"commit\":0}" ;;
        *) read -r never ;;
    esac; done"#;
    sandbox.write("raft.sh", script);
    for (subcommand, first, last) in [
        (
            "exam",
            "question no-election: the implementation hung",
            "1 failed, 0 not reached, 0 not supported, 254 not asked",
        ),
        (
            "exam --only quorum-off-by-one --only second-vote-in-a-term --only stale-vote-counted --only half-of-the-voters-commit",
            "question quorum-off-by-one: the implementation hung",
            "3 failed, 0 not reached, 0 not supported, 1 not asked",
        ),
        ("explore --shrink 1s", "seed 0: the implementation hung", "3 of 1,000 seeds"),
    ] {
        let mut command = sandbox.command(&subcommand.split(' ').collect::<Vec<_>>());
        command.args(["sh ./raft.sh", "--threads", "1"]).env("WAVETANK_ANSWER_SECONDS", "1");
        told(&mut command)
            .exited(1)
            .complains(first)
            .says(last)
            .says("the program did not answer within 1 second");
    }
}

#[test]
#[ignore = "needs ten seconds"]
fn a_program_has_ten_seconds_for_an_answer() {
    let sandbox = Sandbox::new("ten-seconds");
    let mut command = sandbox.command(&["replay", "0", "sh -c 'sleep 100' ./raft", "--until", "0"]);
    let told = told(command.env_remove("WAVETANK_ANSWER_SECONDS"));
    assert!(format!("{told:?}").contains("the program did not answer within 10 seconds"), "{told:?}");
}

#[test]
fn a_search_that_is_cut_off_anywhere_goes_on_to_the_same_result() {
    let scope = "Scenario(story: \"s\", cluster: (voters: 2, pre_vote: false), may: (campaign: 2))";
    let scope = scenario::parse("scope.ron", scope).unwrap();
    let programs = [wavetank_built_in::reference()];
    let search = |begun, cutoff: &Cutoff, lines: &mut Vec<String>| {
        let keep = |searched: &Searched| {
            lines.push(serde_json::to_string(searched).unwrap());
            ControlFlow::Continue(())
        };
        cutoff.enter(|| internal::continue_search(begun, &scope, || Subject::new(&programs), keep)).unwrap()
    };
    let whole = search(Begun::default(), &Cutoff::NEVER, &mut Vec::new());
    for looks in [0, 7, whole.steps / 2, whole.steps] {
        let count = AtomicU64::new(0);
        let cutoff = Cutoff::when(move || looks <= count.fetch_add(1, Ordering::Relaxed));
        let mut lines = Vec::new();
        let part = search(Begun::default(), &cutoff, &mut lines);
        assert!(matches!(part.ending, Ending::Unfinished(_)) && part.steps < whole.steps, "{looks}");
        let mut begun = Begun::default();
        assert!(lines.iter().all(|line| begun.add(serde_json::from_str(line).unwrap())));
        let rest = search(begun, &Cutoff::NEVER, &mut lines);
        assert_eq!(
            (rest.states, rest.steps, rest.depth),
            (whole.states, whole.steps, whole.depth),
            "{looks}"
        );
    }
}

#[test]
#[ignore = "needs python3"]
fn a_test_shrinks_no_longer_than_it_says() {
    // The variable must not reach other tests.
    if env::var_os("WAVETANK_SHRINK").is_none() {
        let mut again = Command::new(env::current_exe().unwrap());
        again.args(["limits::a_test_shrinks_no_longer_than_it_says", "--exact", "--ignored"]);
        told(again.env("WAVETANK_SHRINK", "2")).exited(0).says("1 passed");
        return;
    }
    let sandbox = Sandbox::with_python("harness");
    // After a few runs each answer takes seconds, which is not yet a hang.
    let slows_down = format!(
        "{READS}    import os, time
    with open(__file__ + '.runs', 'a') as runs:
        if 'start' in event and event['start']['id'] == 1 and event['start']['term'] == 0: runs.write('x')
        if runs.tell() > 12: time.sleep(8)\n"
    );
    sandbox.raft("raft.py", &[VOTES_EARLY, (READS, &slows_down)]);
    let program = wavetank_built_in::piped(&format!("python3 '{}/raft.py'", sandbox.0.display()));
    let test = thread::spawn(move || {
        let harness = Harness::implementation(program).seeds(0..1).directory(sandbox.0);
        matches!(harness.try_run(), Err(Failure::Run(_)))
    });
    assert!(comes_true(|| test.is_finished()), "it goes on");
    assert!(test.join().unwrap(), "it has not found the bug");
}

#[test]
#[ignore = "needs python3"]
fn progress_is_printed_while_a_run_does_not_end() {
    let sandbox = Sandbox::with_python("slow-seed");
    let program = hanging(&sandbox, "event['server'] > 14");
    let mut process = start(&sandbox, &["explore", &program, "--seeds=1000"]);
    let lines = BufReader::new(process.stderr.take().expect("it is piped")).lines().map_while(Result::ok);
    let (sender, repeated) = mpsc::channel();
    thread::spawn(move || {
        lines.filter(|line| line.contains("unchanged for")).try_for_each(|line| sender.send(line))
    });
    let line = repeated.recv_timeout(PATIENCE);
    _ = process.kill();
    ended(&sandbox, process);
    assert!(line.expect("a line of progress").contains("of 1,000 seeds"));
}

#[test]
fn a_journal_without_line_ends_is_refused() {
    let sandbox = Sandbox::new("endless-line");
    let journal = fs::File::create(sandbox.0.join("explored.jsonl")).expect("the folder is writable");
    // The file is sparse.
    journal.set_len(8 << 30).expect("it can grow");
    sandbox.wavetank(&["merge", "."]).exited(2).complains("line 1 of explored.jsonl has 256 MiB or more");
}

#[test]
#[ignore = "needs seconds to parse"]
fn a_script_with_too_many_steps_is_refused() {
    let sandbox = Sandbox::new("many-steps");
    sandbox.write(
        "long.ron",
        &format!("Scenario(story: \"Long.\", script: [{}])", "settle,\n".repeat(1_000_001)),
    );
    sandbox.wavetank(&["run", "long.ron"]).exited(2).complains("expected at most 1000000 steps");
}
