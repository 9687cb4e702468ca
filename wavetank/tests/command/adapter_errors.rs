//! An error in what a program reports gets its remedy, and its corrupt log is a violation of a check.

use crate::sandbox::Sandbox;

/// The report for the Python example with this edit, on one line.
fn report(name: &str, edit: (&str, &str)) -> String {
    let sandbox = Sandbox::with_python(name);
    let program = sandbox.raft("raft.py", &[edit]);
    let told = sandbox.wavetank(&["explore", &program, "--seeds", "10", "--shrink", "0"]).exited(1);
    assert!(!told.stdout.contains("to allow it"), "{told:?}");
    Vec::from_iter(told.stdout.split_whitespace()).join(" ")
}

#[test]
#[ignore = "needs python3"]
fn votes_without_a_mark_get_the_name_of_the_field() {
    let report = report("unmarked-votes", (", votes_for=candidate", ""));
    assert!(report.contains("check the adapter:") && report.contains("Add `votes_for`"), "{report}");
}

#[test]
#[ignore = "needs python3"]
fn early_votes_get_the_name_of_the_field() {
    let report = report("early-votes", ("granted=True,", "granted=True, early=True,"));
    assert!(
        report.contains("violates Promises") && report.contains("leave out `\"early\": true`"),
        "{report}"
    );
}

#[test]
#[ignore = "needs python3"]
fn terms_that_decrease_violate_log_matching() {
    let write = "self.write(index - 1, entries[index - previous - 1:])";
    let corrupt = format!("entries += [{{'term': 1, 'command': None}}] * (entries[-1]['term'] > 1); {write}");
    let report = report("corrupt-log", (write, &corrupt));
    assert!(report.contains("violates LogMatching") && report.contains("invalid term 1"), "{report}");
}
