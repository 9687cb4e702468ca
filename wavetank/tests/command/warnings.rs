//! What the subcommands say of a program that passes, but breaks a rule or hides what its messages mean.

use serde_json::{Value, json};

use super::sandbox::Sandbox;

#[test]
#[ignore = "needs python3"]
fn every_subcommand_that_plays_a_run_gives_its_warnings() {
    let sandbox = Sandbox::with_python("warns-everywhere");
    let reads_at_once = r#"    server = servers[event["server"]]
    read = event.pop("read", None)
    answer = server.handle({**event, "ticks": 0} if read else event)
    answer["supports"] = ["read"]
    if read:
        answer["reads"] = [{"read": read, "index": server.commit}]
    print(json.dumps(answer), flush=True)"#;
    let answers = "    print(json.dumps(servers[event[\"server\"]].handle(event)), flush=True)";
    let program = sandbox.raft("raft.py", &[(answers, reads_at_once), ("\"confirms_answers\": True, ", "")]);
    let script = r#"campaign(n1), settle, put(key: "x", value: "1"), settle, partition([[n1]]), run_for("1s"),
        get(to: n1, key: "x"), settle, expect(not(waiting(c1)))"#;
    sandbox.write("read.ron", &format!("Scenario(story: \"s\", script: [{script}])"));
    for words in [&["replay"][..], &["run"], &["shrink"], &["explain"], &["diff", "read.ron"]] {
        let words = [words, &["read.ron", "--implementation", &program]].concat();
        sandbox.wavetank(&words).exited(0).says("warning: ").says("breaks the rule answer-");
        let lines = sandbox.wavetank(&[&words[..], &["--json"]].concat()).exited(0).json();
        assert!(lines[0]["warnings"][0]["rule"].is_string(), "{words:?}: {lines:?}");
    }
    let twice = sandbox.wavetank(&["run", "read.ron", "read.ron", "--implementation", &program]).exited(0);
    twice.says("warning: read.ron of python3 ./raft.py breaks").says(" (1 other run does too)");
}

#[test]
#[ignore = "needs python3"]
fn explore_and_exam_warn_of_a_program_without_preemption_points() {
    const WARNING: &str = "warning: no goroutine was preempted";
    let sandbox = Sandbox::with_python("no-preemption");
    let answers = "    print(json.dumps(servers[event[\"server\"]].handle(event)), flush=True)";
    let program = |file: &str, places: &str| {
        let preemptible = format!(
            r#"    place = event.pop("preempt", None)
    is_order = event.pop("resume", None) or place
    answer = servers[event["server"]].handle({{**event, "ticks": 0}} if is_order else event)
    if "start" in event:
        answer.update(supports=["preempt"], places={places})
    if place:
        answer["preempted"] = [{{"place": place, "before": "a lock"}}]
    print(json.dumps(answer), flush=True)"#
        );
        sandbox.raft(file, &[(answers, &preemptible)])
    };
    let explore = |program: &str| sandbox.wavetank(&["explore", program, "--seeds", "3"]).exited(0);
    let without_points = program("without.py", "[]");
    explore(&without_points).says(WARNING);
    sandbox.wavetank(&["exam", &without_points, "--until", "3s"]).exited(0).says(WARNING);
    for program in [program("with.py", "['f#1']"), sandbox.raft("plain.py", &[])] {
        assert!(!explore(&program).stdout.contains(WARNING), "{program}");
    }
}

/// The names of what is missing, in the last line of JSON.
fn missing(summary: &Value) -> Value {
    summary["blind_spots"]
        .as_array()
        .expect("it is a list")
        .iter()
        .map(|spot| spot["missing"].clone())
        .collect()
}

#[test]
#[ignore = "needs python3"]
fn explore_and_exam_warn_of_unrecognised_messages() {
    let sandbox = Sandbox::with_python("blind-spots");
    let explore = |program: &str, more: &[&str]| {
        sandbox.wavetank(&[&["explore", program, "--seeds", "1", "--shrink", "0"], more].concat())
    };
    let exam = |program: &str| sandbox.wavetank(&["exam", program, "--only", "no-write", "--until", "0"]);
    let right = sandbox.raft("right.py", &[]);
    let renamed = |file: &str, old: &str, new: &str| {
        sandbox.write(file, &sandbox.read("right.py").replace(old, new));
        format!("python3 ./{file}")
    };
    let no_holds = renamed("no_holds.py", "holds", "upto");
    let no_kinds = renamed("no_kinds.py", "AppendEntries", "Append");
    for (program, expected) in [
        (&right, json!([])),
        (&no_holds, json!(["acknowledgement"])),
        (&no_kinds, json!(["leader_message", "reply_to_leader"])),
    ] {
        assert_eq!(missing(&explore(program, &["--json"]).exited(0).last_json()), expected);
    }
    // Only the whole exam has a summary.
    let summary = sandbox.wavetank(&["exam", &no_holds, "--until", "0", "--json"]).exited(0).last_json();
    assert_eq!(missing(&summary), json!(["acknowledgement"]));
    for told in [explore(&no_holds, &[]), exam(&no_holds)] {
        told.exited(0).says("warning: python3 ./no_holds.py commits entries, but").says("add `holds`");
    }

    // No check can tell these votes from refusals, so the runs fail. The warning says why.
    let no_votes = sandbox.raft("no_votes.py", &[(", votes_for=candidate", "")]);
    for told in [explore(&no_votes, &[]), exam(&no_votes)] {
        told.exited(1).says("which limits these checks: ElectionQuorum").says("add `votes_for`");
    }
}

#[test]
#[ignore = "needs python3"]
fn a_warning_has_advice_that_its_reader_can_follow() {
    let sandbox = Sandbox::with_python("advice");
    let run = |declarations: &str| {
        let declared =
            r#"self.answer["semantics"] = {"confirms_answers": True, "answers_every_request": True}"#;
        let vocabulary = format!(r#"self.answer["vocabulary"] = {{"declarations": "{declarations}"}}"#);
        // A follower that campaigns whatever it hears only gets a warning.
        let restless = (
            "        self.leader = leader\n        self.wait_for_election()\n",
            "        self.leader = leader\n",
        );
        let program = sandbox.raft("raft.py", &[(declared, &vocabulary), restless]);
        sandbox.write(
            "idle.ron",
            r#"Scenario(story: "s", breaks: StepDown, script: [elect(server: n1), run_for("5s")])"#,
        );
        sandbox.wavetank(&["run", "idle.ron", "--implementation", &program]).exited(0)
    };
    run("json").says(r#""enforces": ["heard-leader-followed"]"#);
    run("go").says(r#"Enforces: []string{"heard-leader-followed"}"#);
    let of_a_lab = run("none");
    assert!(of_a_lab.stdout.contains("warning") && !of_a_lab.stdout.contains("nforces"), "{of_a_lab:?}");
}

#[test]
#[ignore = "needs python3"]
fn a_passing_exam_prints_every_warning_in_full() {
    let sandbox = Sandbox::with_python("warnings-of-a-pass");
    let source = super::examples::python(&[]).replace("holds", "upto").replace("AppendEntries", "Append");
    sandbox.write("raft.py", &source);
    let told = sandbox.wavetank(&["exam", "python3 ./raft.py", "--until", "0"]).exited(0);
    told.says("add `holds`").says("name the leader's messages").says("`AppendEntriesReply`");
}
