//! Services that use sockets, maps and a real Raft, and how services are built.

use std::{env, process::Command};

use super::{service, wavetank_go};
use crate::{
    report::Report,
    subject::{KILL, POWER_LOSS, Subject, output_of, repository},
};

#[test]
fn bugs_in_the_use_of_sockets_fail_their_scenarios() {
    let correct = service("relay", "");
    for (bug, check) in [
        ("late_write_acknowledged", "Linearizability"),
        ("no_timeout", "Expectation"),
        ("blocked_by_subscriber", "Expectation"),
        ("end_taken_for_answer", "Linearizability"),
    ] {
        let scenario = repository(&format!("quality/services/relay/{bug}.ron"));
        service("relay", bug).run(scenario.as_ref()).violates(check, &[]);
        correct.run(scenario.as_ref()).passes();
    }
    correct.explore(4).passes();
}

#[test]
fn stores_to_a_map_survive_a_kill_but_no_power_loss() {
    let report = service("calls", "").play(&[r#"run_for("9s")"#, KILL, POWER_LOSS]);
    report.passes().shows(&["all calls work", "found sync 640 77 store", "found sync 640 77 msync"]);
    assert!(report.events("logged", "text").iter().all(|line| !line.contains("a status is discarded")));
}

#[test]
fn a_service_on_hashicorps_raft_has_only_known_failures() {
    let example = service("hashicorp-service", "");
    example.wavetank(&["run", &repository("examples/hashicorp-service/scenarios")]).passes();
    example.explore_with(4, &["--known", &repository("examples/hashicorp-service/known.ron")]).passes();
    example.assert_repeats(4);
}

#[test]
fn the_summary_shows_that_a_raft_fails_over() {
    let claims = [
        "survives the loss of a server",
        "writes succeed while a server is down",
        "fail-over from the first leader",
    ];
    let known = repository("examples/hashicorp-service/known.ron");
    service("hashicorp-service", "").explore_with(8, &["--known", &known]).lists(&claims, &[]);
}

#[test]
fn an_unsuitable_build_is_rejected() {
    service("listener", "").explore(1).is_rejected(&["has opened a real socket", "Testing a service"]);
    let mut build = wavetank_go(repository("adapters/go/service/testdata/store"));
    build.env("GOARCH", "arm64").args(["build", "-o", "/dev/null", "."]);
    Report::new(build.output().unwrap()).is_rejected(&["linux/arm64"]);
}

/// Builds a copy of a service in a new folder, and traces some seeds.
fn runs_of_copy(prepare: impl Fn(&mut Command, &Subject)) -> Report {
    let copy = Subject::new("./portable");
    let source = repository("adapters/go/service/testdata/portable");
    output_of(Command::new("cp").args(["-R", &source]).arg(copy.path("source")));
    let mut build = wavetank_go(copy.path("source"));
    prepare(build.args(["build", "-o", "../portable"]), &copy);
    output_of(build.arg("."));
    let lines = (0..16).flat_map(|seed| copy.wavetank(&["replay", &seed.to_string(), "--trace"]).lines);
    Report { code: None, lines: lines.collect(), stderr: String::new() }
}

#[test]
fn runs_depend_on_no_path_or_cache_of_the_build() {
    let plain = runs_of_copy(|_, _| ());
    let holds = plain.events("preempted", "before");
    assert!(
        !holds.is_empty() && holds.iter().all(|it| it.starts_with("the lock at counter.go")),
        "{holds:?}"
    );
    assert!(plain.lines == runs_of_copy(|build, _| _ = build.arg("-trimpath")).lines);
    // With another cache folder, wavetank makes another GOROOT, but Go reuses the packages of the first.
    let packages = output_of(Command::new(env::var("GO").unwrap_or("go".into())).args(["env", "GOCACHE"]));
    let moved = runs_of_copy(|build, copy| {
        build.env("GOCACHE", packages.trim()).env("XDG_CACHE_HOME", copy.path("cache"));
    });
    assert!(plain.lines == moved.lines);
}

#[test]
fn the_build_runs_nothing_from_the_temporary_folder() {
    // Mounting a folder with noexec needs privileges. A missing one is just as useless, and Go has its own.
    let scratch = Subject::new("");
    let mut build = wavetank_go(repository("adapters/go/service/testdata/portable"));
    build.env("TMPDIR", scratch.path("missing")).env("GOTMPDIR", scratch.path(""));
    output_of(build.arg("check"));
}
