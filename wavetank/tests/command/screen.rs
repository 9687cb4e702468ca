//! What is printed about a failure fits the width of a terminal.

use super::sandbox::{READS, Sandbox};

const COLUMNS: usize = 100;

/// A Raft that crashes with a long message when one of the conditions holds.
fn crashing(sandbox: &Sandbox, conditions: &[&str]) -> String {
    let crash = |condition| format!("    assert not ({condition}), 'many words ' * 30\n");
    let crashes = conditions.iter().map(crash).collect::<String>();
    sandbox.raft("raft.py", &[(READS, &format!("{READS}{crashes}"))])
}

fn is_narrow(line: &str) -> bool {
    line.chars().count() <= COLUMNS
}

#[test]
#[ignore = "needs python3"]
fn a_long_shrink_report_is_narrow_and_ends_with_its_command() {
    let sandbox = Sandbox::with_python("screen-of-shrink");
    let program = crashing(&sandbox, &["any(len(server.log) > 30 for server in servers.values())"]);
    let writes = r#"put(to: n1, key: "x", value: "1"), settle, "#.repeat(31);
    let script = format!("[campaign(n1), settle, {writes}]");
    sandbox.write("long.ron", &format!(r#"Scenario(story: "s", breaks: Panic, script: {script})"#));
    let told = sandbox.wavetank(&["shrink", "long.ron", &program, "--runs", "1"]).exited(1);
    told.says("the run still has 60 steps");
    assert!(
        told.stdout
            .lines()
            .take(30)
            .any(|line| line == "to replay: wavetank run found/panic-long.ron --trace"),
        "{told:?}"
    );
    assert!(told.stdout.ends_with("\nto reproduce: wavetank run found/panic-long.ron --trace\n"), "{told:?}");
    assert!(told.stdout.lines().all(is_narrow), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn the_required_faults_of_a_long_run_come_with_a_caveat() {
    let sandbox = Sandbox::with_python("screen-of-needs");
    let lags = "any(len(a.log) > len(b.log) + 30 for a in servers.values() for b in servers.values())";
    let program = crashing(&sandbox, &[lags]);
    let writes = r#"put(to: n1, key: "x", value: "1"), settle, "#.repeat(32);
    let script = format!("[campaign(n1), settle, partition([[n3]]), {writes}]");
    sandbox.write("long.ron", &format!(r#"Scenario(story: "s", breaks: Panic, script: {script})"#));
    let told = sandbox.wavetank(&["shrink", "long.ron", &program, "--runs", "1"]).exited(1);
    told.says("required faults: ").says("a fault may be required only because");
    assert!(told.stdout.lines().all(is_narrow), "{told:?}");
}

#[test]
#[ignore = "needs python3"]
fn other_failures_are_wrapped_to_the_width() {
    let sandbox = Sandbox::with_python("screen-of-explore");
    // The seed decides which server gets the first message, and so in which place it crashes.
    let program = crashing(&sandbox, &["'receive' in event and event['server'] == 1", "'receive' in event"]);
    let told = sandbox.wavetank(&["explore", &program, "--seeds", "6", "--shrink", "0"]).exited(1);
    let (_, others) = told.stdout.split_once("other failures\n").expect("there are two kinds");
    let others = others.lines().take_while(|line| !line.is_empty()).collect::<Vec<_>>();
    assert!(others.len() == 3 && others.into_iter().all(is_narrow), "{told:?}");
}
