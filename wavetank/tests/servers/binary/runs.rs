//! What runs of a threaded store find, that they repeat, and that nothing escapes.

use std::{fs, net::TcpListener};

use super::{single_store, store, unattended};
use crate::{
    report::assert_contains,
    subject::{GET, POWER_LOSS, PUT, Subject, WAIT},
};

/// One server and fewer kinds of requests leave only wrong answers to find.
fn plain_store(words: &str) -> Subject {
    single_store(words)
        .without("requests")
        .without("operations")
        .without("long_operations")
        .without("maintenance")
}

#[test]
fn the_summary_spells_fields_as_the_service_file_does() {
    let checked = ["the history is linearizable", "`check` accepts", "the states in `status` are equal"];
    store("")
        .explore(2)
        .passes()
        .lists(&checked, &["set `snapshot_logs` and `restore_logs`", "no `add_member`"]);
}

#[test]
fn an_added_server_gets_all_placeholders() {
    let subject = store("")
        .on("voters: 3, spares: 1")
        .edited("requests: [", "requests: [add_member, remove_member, ")
        .with(r#"added: (command: ["/app/store", "serve", "prints", "/store.conf"])"#);
    let report = subject.play(&[
        r#"run_for("5s"), change(to: n1, add: [n4])"#,
        WAIT,
        "change(to: n1, remove: [n2])",
        "recover",
    ]);
    report.passes().shows(&["add_member 4 is done", "remove_member 2 is done"]);
    report.shows(&["server = 4 n4 10.0.0.4 of 3", "others = n1:7000;n2:7000;n3:7000"]);
    report.shows(&[r#"literals = {id} ${id} {"id": 1}"#]);
    assert!(
        report
            .events("logged", "message")
            .iter()
            .any(|it| it.starts_with("numbers = ") && it.ends_with(" 14"))
    );
    store("{others...}")
        .on("voters: 3")
        .start()
        .passes()
        .shows(&[r#"starting as backup with ["n1:7000", "n3:7000"]"#]);
}

/// `store init` would fail on the remains of its first attempt.
#[test]
fn an_interrupted_set_up_begins_again() {
    let until_sync = r#"run_until_disk(server: n1, begins: "sync data/role", within: "1s")"#;
    store("")
        .play(&[until_sync, "crash(n1), restart(n1)", "recover"])
        .passes()
        .shows(&["n1 crashes", "starting as primary"]);
}

#[test]
fn the_check_finds_a_bug() {
    let ticket = r#"ask(to: n1, command: "call take-ticket 1"), run_for("1s")"#;
    store("forgets-count")
        .play(&[WAIT, ticket, ticket, "recover"])
        .violates("History", &["a ticket was issued twice"]);
}

#[test]
fn a_held_thread_shows_a_race() {
    let hold = r#"preempt(n1, "main::Server::answer/main::Server::get:write")"#;
    let steps = [WAIT, hold, GET, PUT, "resume(n1)", WAIT, GET, "recover"];
    store("races").play(&steps).violates("Linearizability", &[]).shows(&["n1 is preempted before the write"]);
    store("").play(&steps).passes().shows(&["n1 is preempted"]);
}

#[test]
fn random_runs_find_a_missing_sync() {
    plain_store("no-sync").search().violates("Linearizability", &[]);
}

#[test]
fn a_failure_shrinks_to_a_scenario_that_passes_without_the_bug() {
    let broken = plain_store("no-sync");
    broken.play(&[WAIT, "pause(n1), resume(n1)", PUT, POWER_LOSS, GET]).violates("Linearizability", &[]);
    broken.wavetank(&["shrink", "play.ron", "--runs=30", "--save=shrunk.ron"]).exits(1);
    let shrunk = broken.read("shrunk.ron");
    assert!(shrunk.contains("lose_power(") && !shrunk.contains("pause("), "{shrunk}");
    broken.wavetank(&["run", "shrunk.ron", "--html=trace.html"]).violates("Linearizability", &[]);
    assert_contains(&broken.read("trace.html"), &["<html", "starting as primary"]);
    plain_store("").run(&broken.path("shrunk.ron")).passes();
}

#[test]
fn a_server_reaches_no_real_file_or_socket() {
    let listener = TcpListener::bind("127.0.0.1:0").unwrap();
    listener.set_nonblocking(true).unwrap();
    let subject = store(&format!("escapes FOLDER {}", listener.local_addr().unwrap()));
    let real = subject.path("real");
    let subject = subject.edited("FOLDER", real.to_str().unwrap());
    subject.write("real/private", "private");
    subject.start().passes().shows(&["successful escapes: []"]);
    assert!(listener.accept().is_err());
    assert_eq!(fs::read_dir(real).unwrap().count(), 1);
    assert!(!subject.path("mounted/new").exists() && subject.read("mounted/letters") == "abcdef\n");
}

#[test]
fn a_client_only_reads_real_files() {
    let subject = store("").with_prologue(r#"
import subprocess, sys
print("it has read", open("private").read(), file=sys.stderr)
for name, attempt in ("write", lambda: open("new", "w")), ("start", lambda: subprocess.run(["/usr/bin/touch", "new"])):
    try:
        attempt()
    except OSError:
        print("it cannot", name, file=sys.stderr)"#);
    subject.write("private", "a secret");
    subject.start().passes().shows(&["has read a secret", "cannot write", "cannot start"]);
    assert!(!subject.path("new").exists());
}

#[test]
fn a_seed_depends_on_neither_the_folder_nor_the_inside_of_the_client() {
    let prologue =
        "import os, _socket, _thread\n_thread.start_new_thread(os.urandom, (8,))\nunused = _socket.socket()";
    let other = store("").with_prologue(prologue).edited("client.py", "tools/edited.py");
    other.write("tools/edited.py", other.read("client.py"));
    let [first, second] = [&store(""), &other].map(|it| it.wavetank(&["replay", "1", "--save=run.ron"]));
    assert_eq!(first.passes().field("hash"), second.field("hash"));
    // The added byte changes the file's hash, but not the run.
    other.write("longer", [fs::read(other.path("store")).unwrap(), vec![0]].concat());
    fs::rename(other.path("longer"), other.path("store")).unwrap();
    other.wavetank(&["replay", "run.ron"]).passes().warns("/app/store, which differs");
}

#[test]
fn a_run_that_does_not_repeat_is_noticed() {
    let subject = unattended("differs");
    subject.start().passes();
    subject.wavetank(&["replay", "play.ron", "--check-determinism"]).violates("Determinism", &[]);
}

/// The old version has no folders and no set-up.
#[test]
fn an_upgraded_server_finds_its_disk_as_it_was() {
    let mut subject = store("prints /kept").edited("files: {", r#"files: {"/data/role": "store.conf", "#);
    let old =
        r#"mounts: {"/probe": "probe"}, files: {"/kept": "mounted/letters"}, command: ["/probe", "sleep"]"#;
    subject.write("old.ron", format!(r#"Service({old}, client: ["./probe", "sleep"])"#));
    subject.implementation = "./old.ron upgraded to ./service.ron".to_owned();
    subject
        .play(&[WAIT, "crash(n1), change_version(n1, 2), restart(n1)", WAIT])
        .passes()
        .shows(&["log: abcdef"]);
}

#[test]
fn an_exploration_is_not_resumed_after_a_file_of_its_runs_has_changed() {
    let subject = super::program(r#"void run(void) { open("/mounted/letters", O_RDONLY); }"#);
    let explore = || {
        let arguments = ["explore", "./service.ron", "--seeds=1", "--shrink=0", "--output=night"];
        String::from_utf8(subject.command(&arguments).output().unwrap().stderr).unwrap()
    };
    let is_refused = || explore().contains("built differently");
    assert!(!is_refused());
    for (file, is_read) in
        [("program", true), ("store.conf", true), ("mounted/letters", true), ("mounted/inner/digits", false)]
    {
        let content = fs::read(subject.path(file)).unwrap();
        subject.write(file, [&content[..], b"\n"].concat());
        assert_eq!(is_refused(), is_read, "{file}");
        subject.write(file, content);
        assert!(!is_refused(), "{file}");
    }
}
