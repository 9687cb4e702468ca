//! Entries of every version match the real output in `quality/logs` as they did in the releases that wrote them.
//!
//! `entries.jsonl` has each entry that some version wrote for a log, and all the logs that it matched in
//! release `e1fa8d0a`. Logs are numbered from 0, in the order of `printed.txt`. That matching no longer
//! exists, so never edit the file to make a test pass.

use std::{collections::BTreeSet, fs};

use serde::Deserialize;
use serde_json::{Map, Value};

use super::{program, program_with};
use crate::subject::{Subject, repository};

const PRINTED: &str = include_str!("../../../../quality/logs/printed.txt");
const ENTRIES: &str = include_str!("../../../../quality/logs/entries.jsonl");

/// Prints a log, and ends as its program did. `mounted/ending` has an exit code, or `abort`.
const SERVER: &str = r#"
char text[1 << 16];
void run(void) {
    write(2, text, read(open("/mounted/log", O_RDONLY), text, sizeof text));
    text[read(open("/mounted/ending", O_RDONLY), text, sizeof text)] = 0;
    if (strcmp(text, "abort") == 0) abort();
    exit(atoi(text));
}"#;

/// The same for the Raft in Python, in its first campaign.
const CAMPAIGN: &str = "    def campaign(self):
        import os
        os.write(2, open('mounted/log', 'rb').read())
        ending = open('mounted/ending').read()
        os.abort() if ending == 'abort' else os._exit(int(ending))
";

#[derive(Deserialize)]
struct Recorded {
    /// What has printed the logs.
    printer: String,
    signature: Map<String, Value>,
    matches: BTreeSet<usize>,
}

impl Recorded {
    fn to_ron(&self) -> String {
        let field = |(name, value): (&String, &Value)| format!("{name}: {}", ron::to_string(value).unwrap());
        let fields = Vec::from_iter(self.signature.iter().map(field));
        format!("(signature: ({})),\n", fields.join(", "))
    }
}

/// Returns each log, and how its program has ended.
fn logs() -> Vec<(&'static str, &'static str)> {
    let mut logs = Vec::new();
    for sample in PRINTED.split("=== ").skip(1) {
        let (heading, runs) = sample.split_once("\n--- run\n").unwrap();
        let ending = match heading {
            _ if heading.contains("cpp-server") => "abort",
            _ if heading.contains("rust-server") => "101",
            _ if heading.starts_with("uncaught: ./go-server") => "2",
            _ => "1",
        };
        logs.extend(runs.split("--- run\n").map(|log| (log, ending)));
    }
    logs
}

#[track_caller]
fn assert_matches_as_recorded(printer: &str, subject: &Subject) {
    let all = ENTRIES.lines().map(|line| serde_json::from_str::<Recorded>(line).unwrap());
    let entries = Vec::from_iter(all.filter(|entry| entry.printer == printer));
    assert!(logs().len() < entries.len(), "{printer} has only {} entries", entries.len());
    let failures = String::from_iter(entries.iter().map(Recorded::to_ron));
    subject.write("known.ron", format!("KnownFailures(version: 4, failures: [\n{failures}])"));

    let mut differences = Vec::new();
    for (number, (log, ending)) in logs().into_iter().enumerate() {
        subject.write("mounted/log", log);
        subject.write("mounted/ending", ending);
        let report = subject.explore_with(1, &["--known=known.ron"]);
        let statuses = report.field("known_failures").as_array().unwrap();
        assert_eq!(statuses.len(), entries.len());
        for (entry, status) in entries.iter().zip(statuses) {
            let is_matched = status["seeds"] == 1;
            if is_matched != entry.matches.contains(&number) {
                let change = if is_matched { "now" } else { "no longer" };
                differences.push(format!("log {number} is {change} matched by {}", entry.to_ron()));
            }
        }
    }
    assert!(differences.is_empty(), "{}", differences.concat());
}

#[test]
fn from_a_program_on_the_pipe() {
    let subject = Subject::new("python3 -S ./raft.py").prefixed("ulimit -c 0;");
    let raft = fs::read_to_string(repository("examples/python-raft/raft.py")).unwrap();
    subject.write("raft.py", raft.replace("    def campaign(self):\n", CAMPAIGN));
    assert_matches_as_recorded("pipe", &subject);
}

#[test]
fn from_a_binary_with_symbols() {
    assert_matches_as_recorded("binary", &program(SERVER));
}

/// Its entries must not contain addresses, which differ between compilers. So it exits instead of aborting.
#[test]
fn from_a_binary_without_symbols() {
    let server = SERVER.replace("abort();", "exit(134);");
    assert_matches_as_recorded("stripped binary", &program_with(&["-s"], &server));
}

#[test]
fn an_entry_for_an_exit_does_not_excuse_a_panic_after_its_line() {
    const LINE: &str = "ERROR cannot reach peer";
    const PANIC: &str =
        "panic: index out of range\n\ngoroutine 1 [running]:\nmain.apply()\n\t/src/main.go:7 +0x1d\n";
    let subject = program(SERVER);
    let signature = format!(r#"(check: "Panic", kind: "exited", message: "{LINE}", error: "{LINE}")"#);
    subject.write("known.ron", format!("KnownFailures(version: 2, failures: [(signature: {signature})])"));
    subject.write("mounted/ending", "2");
    for (rest, seeds) in [("", 1), (PANIC, 0)] {
        subject.write("mounted/log", format!("{LINE}\n{rest}"));
        let report = subject.explore_with(1, &["--known=known.ron"]);
        assert_eq!(report.field("known_failures")[0]["seeds"], seeds, "{rest}");
    }
}
