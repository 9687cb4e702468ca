//! A gate notices the features and questions that it no longer tests, and nothing else.

use super::{Told, sandbox::Sandbox};

/// The Raft in Python has no snapshots, so it does not support this question.
const UNSUPPORTED: &str = "compaction-drops-later-entries";

/// A question that every Raft passes.
const WRITE: &str = "no-write";

fn exam(sandbox: &Sandbox, implementation: &str, more: &[&str]) -> Told {
    sandbox.wavetank(&[&["exam", implementation, "--until=0", "--known=known.ron"], more].concat())
}

/// Returns a sandbox whose file was accepted for the reference Raft, and that file.
fn accepted(sandbox: Sandbox) -> (Sandbox, String) {
    exam(&sandbox, "raft-core", &["--accept"]).exited(0);
    let file = sandbox.read("known.ron");
    assert!(file.contains(UNSUPPORTED) && file.contains("\"snapshots\","), "{file}");
    (sandbox, file)
}

#[test]
#[ignore = "needs python3"]
fn a_lost_question_is_inconclusive_until_it_is_accepted_unless_wavetank_has_changed() {
    let (sandbox, file) = accepted(Sandbox::with_python("losses-question"));
    let python = sandbox.raft("raft.py", &[]);
    let ask =
        |more: &[&str]| exam(&sandbox, &python, &[&["--only", WRITE, "--only", UNSUPPORTED], more].concat());
    let said = ask(&[]).exited(3).unwrapped();
    assert!(said.contains(&format!("has lost 1 question: {UNSUPPORTED} (not supported: ")), "{said}");
    exam(&sandbox, &python, &["--only", WRITE]).exited(0);

    let listed = format!("{UNSUPPORTED:?}: \"");
    let of_other_versions = [
        file.replace(&listed, &format!("{listed}edited")),
        file.replace(UNSUPPORTED, "a-question-that-was-removed"),
        file.replace("grading: ", "grading: 100"),
        "KnownFailures(version: 5, failures: [])".to_owned(),
    ];
    for other in of_other_versions {
        sandbox.write("known.ron", &other);
        ask(&[]).exited(0);
    }

    sandbox.write("known.ron", &file);
    ask(&["--accept=known"]).exited(3).says("has lost 1 question");
    assert_eq!(sandbox.read("known.ron"), file);
    ask(&["--accept"]).exited(0).says("accepted the loss of 1 question");
    let others = Vec::from_iter(file.lines().filter(|line| !line.contains(UNSUPPORTED)));
    assert_eq!(Vec::from_iter(sandbox.read("known.ron").lines()), others);
    ask(&[]).exited(0);
}

#[test]
fn other_timers_and_faults_that_are_turned_off_lose_nothing() {
    let (sandbox, file) = accepted(Sandbox::new("losses-none"));
    for option in ["--timer-seed=77", "--without=change"] {
        exam(&sandbox, "raft-core", &[option]).exited(0);
    }
    exam(&sandbox, "raft-core", &["--without=change", "--accept"]).exited(0);
    assert_eq!(sandbox.read("known.ron"), file);
}

#[test]
fn a_part_of_the_exam_is_recorded_and_a_gate_warns_of_what_is_not() {
    const UNGUARDED: &str = "a lost feature or question may go unnoticed";
    let sandbox = Sandbox::new("losses-part");
    let ask = |question, more: &[&str]| {
        exam(&sandbox, "raft-core", &[&["--only", question], more].concat()).exited(0).unwrapped()
    };
    sandbox.write("known.ron", "KnownFailures(version: 5, failures: [])");
    assert!(ask(WRITE, &[]).contains(UNGUARDED));

    ask(WRITE, &["--accept"]);
    assert!(!ask(WRITE, &[]).contains(UNGUARDED));
    let said = ask(UNSUPPORTED, &[]);
    assert!(
        said.contains(UNGUARDED) && said.contains(&format!("such as the question {UNSUPPORTED}")),
        "{said}"
    );

    ask(UNSUPPORTED, &["--accept"]);
    let file = sandbox.read("known.ron");
    assert!(file.contains(WRITE) && file.contains(UNSUPPORTED), "{file}");
}
