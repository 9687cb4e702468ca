//! What other tools read is right for them: seeds in JSON, commands for a shell, and comments in RON.

use serde_json::Value;

use super::sandbox::{READS, Sandbox};

/// An expectation that fails.
const FAILS: &str = r#"Scenario(story: "Wrong.", script: [elect(n1), expect(leader(n2))])"#;

/// Returns the names of all fields with a seed, after checking that each has its exact form.
fn exact_seeds(value: &Value) -> Vec<String> {
    let mut names = Vec::from_iter(value.as_array().into_iter().flatten().flat_map(exact_seeds));
    for (name, inner) in value.as_object().into_iter().flatten() {
        if ["seed", "first_seed"].contains(&name.as_str()) && inner.is_u64() {
            assert_eq!(value[format!("{name}_text")], inner.to_string(), "{value}");
            names.push(name.clone());
        }
        names.extend(exact_seeds(inner));
    }
    names
}

#[test]
#[ignore = "needs python3"]
fn each_seed_in_json_is_also_a_string() {
    // The nearest double is 2^53.
    const SEED: &str = "9007199254740993";
    let sandbox = Sandbox::with_python("exact-seeds");
    let program = sandbox.raft("raft.py", &[(READS, &format!("{READS}    assert 'receive' not in event\n"))]);
    let seeds = |arguments: &[&str]| {
        let told = sandbox.wavetank(&[arguments, &[&program, "--shrink=0", "--json"]].concat());
        exact_seeds(&told.json().into())
    };
    let explore = ["explore", "--first-seed", SEED, "--seeds=2"];
    assert!(2 <= seeds(&explore).len());
    assert!(
        seeds(&[&explore[..], &["--known=known.ron", "--accept"]].concat())
            .contains(&"first_seed".to_owned())
    );
    assert_eq!(seeds(&["replay", SEED]), ["seed"]);
    let summary = sandbox.wavetank(&["explore", "--first-seed", SEED, "--seeds=1", "--json"]).last_json();
    assert_eq!(summary["first_seeds_text"]["ElectionSafety"], SEED);
}

#[test]
fn a_printed_command_has_a_path_as_one_word() {
    const FILE: &str = "it's `a` $b.ron";
    let sandbox = Sandbox::new("quoted-paths");
    let scope = r#"Scenario(story: "Small.", script: [elect(n1)], may: (put: 1))"#;
    for (text, arguments) in [(FAILS, &["replay", FILE, "--shrink=0"][..]), (scope, &["run", FILE])] {
        sandbox.write(FILE, text);
        let told = sandbox.wavetank(arguments);
        let commands = told.stdout.lines().filter_map(|line| Some(line.split_once("wavetank ")?.1));
        let commands = Vec::from_iter(commands.filter(|command| command.contains("$b")));
        assert!(!commands.is_empty(), "{told:?}");
        for command in commands {
            let words = shlex::split(command.trim_end_matches('`')).unwrap_or_default();
            assert!(words.iter().any(|word| word == FILE), "{command}");
        }
    }
}

#[test]
fn accepting_keeps_nested_comments_and_raw_strings() {
    const COMMENT: &str = "/* one /* two /* three */ */ ( \" */";
    let sandbox = Sandbox::new("nested-comments");
    sandbox.write("fails.ron", FAILS);
    let entry = r##"(signature: (check: "Votes"), reason: r#"a " /* b"#), // mine"##;
    sandbox.write("known.ron", &format!("KnownFailures(version: 4, failures: [\n{COMMENT}\n{entry}\n])"));
    sandbox.wavetank(&["run", "fails.ron", "--known=known.ron", "--accept"]).exited(0);
    let text = sandbox.read("known.ron");
    assert!([COMMENT, "// mine", r#""a \" /* b""#].iter().all(|part| text.contains(part)), "{text}");
    sandbox.wavetank(&["run", "fails.ron", "--known=known.ron"]).exited(0);
}
