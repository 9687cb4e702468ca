//! What the subcommands say of a program that passes, but breaks a rule or hides what its messages mean.

use serde_json::{Value, json};

use super::sandbox::Sandbox;

/// A candidate that has lost stays silent, which only warns.
const NEVER_TRIES_AGAIN: (&str, &str) = (
    "        elif self.timer <= 0:\n",
    "        elif self.timer <= 0 and self.role == \"candidate\":\n            self.wait_for_election()\n        elif self.timer <= 0:\n",
);

const ALONE: &str = r#"Scenario(story: "s", script: [campaign(n1), settle, partition([[n3]]), run_for("2s"), expect(leader(n1))])"#;

#[test]
#[ignore = "needs python3"]
fn every_subcommand_that_plays_a_run_gives_its_warnings() {
    let sandbox = Sandbox::with_python("warns-everywhere");
    let program = sandbox.raft("raft.py", &[NEVER_TRIES_AGAIN]);
    sandbox.write("alone.ron", ALONE);
    for words in [&["replay"][..], &["run"], &["shrink"], &["explain"], &["diff", "alone.ron"]] {
        let words = [words, &["alone.ron", "--implementation", &program]].concat();
        sandbox
            .wavetank(&words)
            .exited(0)
            .says("warning: ")
            .says("breaks the rule voter-campaigns at event ");
        let lines = sandbox.wavetank(&[&words[..], &["--json"]].concat()).exited(0).json();
        let message = lines[0]["warnings"][0]["message"].as_str().unwrap_or_default();
        assert!(message.starts_with("n3, a candidate"), "{words:?}: {lines:?}");
    }
    let traced = sandbox.wavetank(&["run", "alone.ron", "--implementation", &program, "--trace"]);
    traced.says("warning, rule voter-campaigns: n3, a candidate");
    let twice = sandbox.wavetank(&["run", "alone.ron", "alone.ron", "--implementation", &program]).exited(0);
    twice.says("warning: alone.ron of python3 ./raft.py breaks").says("(1 other run does too)");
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
        let program = sandbox.raft("raft.py", &[(declared, &vocabulary), NEVER_TRIES_AGAIN]);
        sandbox.write("alone.ron", ALONE);
        sandbox.wavetank(&["run", "alone.ron", "--implementation", &program]).exited(0)
    };
    run("json").says(r#""enforces": ["voter-campaigns"]"#);
    run("go").says(r#"Enforces: []string{"voter-campaigns"}"#);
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
