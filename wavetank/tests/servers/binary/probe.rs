//! A probe of system calls prints the same on Linux and in the simulation.

use std::{fs, process::Command};

use super::store;
use crate::{
    report::assert_contains,
    subject::{Subject, output_of, repository},
};

const PROBES: [&str; 2] = ["probe", "static-probe"];

fn simulate(subject: Subject, probe: &str, section: &str) -> Vec<String> {
    fs::copy(repository("quality/binaries/probe/service.ron"), subject.path("service.ron")).unwrap();
    let subject = subject
        .edited(r#""probe""#, &format!("{probe:?}"))
        .edited(r#""sleep""#, &format!(r#"{section:?}, "sleep""#));
    let report = subject.play(&[r#"run_for("30s")"#]);
    let lines = report.passes().events("logged", "message").into_iter();
    lines.filter(|line| line.starts_with("probe: ")).map(str::to_owned).collect()
}

#[test]
fn calls_have_the_results_of_linux() {
    for probe in PROBES {
        for section in ["events", "sockets", "files", "mounts", "threads", "signals", "memory"] {
            let native = store("");
            let expected =
                output_of(Command::new(native.path(probe)).arg(section).current_dir(native.path("")));
            assert_eq!(
                simulate(store(""), probe, section),
                Vec::from_iter(expected.lines()),
                "{probe} {section}"
            );
        }
    }
}

#[test]
fn the_computer_is_the_same_on_every_host() {
    let last_core = r"$(grep -oP '^Cpus_allowed_list:.*\b\K\d+' /proc/self/status)";
    let another_host = format!("ulimit -n 500; TZ=Asia/Tokyo ANOTHER_VARIABLE=1 taskset -c {last_core}");
    for probe in PROBES {
        let lines = simulate(store(""), probe, "computer");
        let facts = [
            "rdrand",
            "executable /app/probe in /",
            "host n1",
            "lo has 127.0.0.1",
            "eth0 has 10.0.0.1",
            "broadcast to 10.0.0.255",
            "end of computer",
        ];
        assert_contains(&lines.concat(), &facts);
        let variables = Vec::from_iter(lines.iter().filter_map(|line| line.strip_prefix("probe: variable ")));
        assert_eq!(variables, ["SERVER=n1", "HOME=/", "ANTITHESIS_SDK_LOCAL_OUTPUT=/dev/assertions"]);
        assert_eq!(simulate(store("").prefixed(&another_host), probe, "computer"), lines);
    }
}
