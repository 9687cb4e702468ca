//! What `replay --dump` writes, and the parts of a report that lead to it.

use std::{fs, os::unix::fs::MetadataExt as _, process::Command};

use crate::{
    binary::{program, program_with, store},
    go::{RISKY, service},
    report::{Report, assert_contains, text},
    subject::{KILL, PUT, Subject, WAIT, output_of},
};

impl Subject {
    /// Dumps the scenario that was played last.
    pub(crate) fn dump(&self, options: &[&str]) -> Report {
        self.wavetank(&[&["replay", "play.ron", "--dump=dump"], options].concat())
    }

    pub(crate) fn tshark(&self, options: &[&str]) -> String {
        output_of(Command::new("tshark").arg("-nr").arg(self.path("dump/traffic.pcap")).args(options))
    }
}

#[test]
fn a_dump_has_the_files_of_its_moment_and_changes_no_hash() {
    let notes = service("notes", "no-Check");
    let played = notes.play(&[WAIT, PUT, KILL, r#"put(to: n1, key: "x", value: "2")"#, WAIT]);
    assert_eq!(notes.dump(&[]).exits(0).field("hash"), played.field("hash"));
    assert_eq!([notes.read("dump/n1/disk-at-start/x"), notes.read("dump/n1/disk/x")], ["1", "2"]);
    assert_eq!(notes.read("dump/n1/log.txt").matches("always logged").count(), 2);
    assert_eq!(notes.read("dump/calls.jsonl").lines().count(), 2);
    assert_contains(&notes.read("dump/n1/stacks.txt"), &["[select (no cases), 2.9", "main.main\n"]);
    // Writes alone prove nothing.
    let checked = Report::new(notes.command(&["check", "--json", "dump/history.jsonl"]).output().unwrap());
    assert_eq!(checked.exits(3).summary()["completed_operations"], 2);
    let rename =
        played.lines.iter().find(|line| line["operation"] == "rename").unwrap()["event"].as_u64().unwrap();
    for (event, name, other) in [(rename - 1, "new", "x"), (rename, "x", "new")] {
        assert_eq!(notes.dump(&[&format!("--at={event}")]).exits(0).field("hash"), played.field("hash"));
        assert_eq!(notes.read(&format!("dump/n1/disk/{name}")), "1");
        assert!(!notes.path("dump/n1/disk").join(other).exists());
    }
    notes.dump(&["--at=99999"]).is_rejected(&["never reaches event 99999"]);
}

#[test]
fn a_folder_with_anything_of_the_user_is_refused() {
    let notes = service("notes", "");
    notes.start();
    notes.dump(&[]).exits(0);
    notes.write("dump/n1/disk/mine", "kept");
    notes.dump(&[]).is_rejected(&["was changed"]);
    for folder in [".", "missing/../dump/n1"] {
        notes.wavetank(&["replay", "play.ron", "--dump", folder]).is_rejected(&["other contents"]);
    }
    assert_eq!(notes.read("dump/n1/disk/mine"), "kept");
}

#[test]
fn links_stay_inside_and_holes_stay_holes() {
    let server = program(
        r#"void run(void) {
            pwrite(open_file(0), "end", 3, 1 << 29);
            link("file", "same");
            mkdir("/a", 0);
            symlink("/file", "/a/absolute");
            symlink("../../../../../file", "/a/upwards");
            symlink("/", "/a/root");
            creat("/a/root/../../\xff\n", 04777);
            for (int line = 0; line < 500; line++) puts("again");
        }"#,
    );
    server.start();
    server.dump(&[]).exits(0);
    let disk = server.path("dump/n1/disk");
    let file = disk.join("file").metadata().unwrap();
    assert!(file.len() == (1 << 29) + 3 && file.blocks() < 100, "{file:?}");
    for name in ["same", "a/absolute", "a/upwards", "a/root/file"] {
        assert_eq!(disk.join(name).metadata().unwrap().ino(), file.ino(), "{name}");
    }
    let odd =
        fs::read_dir(disk).unwrap().flatten().find(|entry| entry.file_name().to_str().is_none()).unwrap();
    assert_eq!(odd.metadata().unwrap().mode() & 0o4000, 0);
    assert_eq!(server.read("dump/n1/log.txt").matches("again").count(), 500);
}

#[test]
fn wireshark_reassembles_the_traffic() {
    let cluster = store("").on("voters: 3, environment: (seed: 1, loss_permille: 100, short_reads: true)");
    let value = "0123456789".repeat(50);
    // The network may lose a request.
    let put = format!(r#"put(to: n1, key: "x", value: "{value}"), run_for("3s")"#);
    cluster.play(&[WAIT, &put, &put, &put]);
    cluster.dump(&[]).exits(0);
    let streams = cluster.tshark(&["-Ytcp.len > 500", "-Tfields", "-etcp.stream"]);
    let follow = format!("follow,tcp,ascii,{}", streams.lines().next().unwrap());
    assert_contains(&cluster.tshark(&["-qz", &follow]), &[&value, "10.0.0.1:"]);
    let checksums = ["-otcp.check_checksum:true", "-oip.check_checksum:true"];
    let is_wrong =
        "-Y_ws.expert.severity == error || tcp.analysis.lost_segment || tcp.analysis.ack_lost_segment";
    assert_eq!(cluster.tshark(&[&checksums[..], &[is_wrong]].concat()), "");
    assert!(cluster.tshark(&["-Tfields", "-eframe.time_epoch"]).starts_with("176722560"));
}

#[test]
fn a_stall_shows_the_waits_for_a_lock_first() {
    let binary = program(
        "pthread_mutex_t lock; void *stuck(void *_) { pthread_mutex_lock(&lock); }
         void run(void) { pthread_mutex_lock(&lock); spawn(stuck); spawn(stuck); }",
    );
    for (subject, function) in
        [(binary, "    stuck ("), (service("notes", "deadlocks").on(RISKY), "    main.put (main.go:")]
    {
        subject.play(&[WAIT, "recover"]).violates("Liveness", &[]);
        let screen = subject.screen(&["run", "play.ron"]);
        let lines = Vec::from_iter(screen.lines().skip_while(|line| *line != "where the servers wait:"));
        assert!(
            lines[1].contains("threads on n1: waiting for a lock") && lines[2].starts_with(function),
            "{screen}"
        );
    }
}

#[test]
fn the_diagnosis_of_a_deadlock_has_its_stacks_and_settings() {
    let screen = service("notes", "deadlocks")
        .search_for(&[], |report| report.stderr.contains("even without faults"))
        .stderr;
    assert_contains(&screen, &["style=risky", "waiting for a lock"]);
}

#[test]
fn a_report_says_what_happened_and_how_to_dump_it() {
    let server =
        program(r#"void run(void) { if (open_file(O_EXCL) < 0) { mkdir("last", 0700); abort(); } }"#);
    server.play(&[WAIT, "terminate(n1)", WAIT, "restart(n1)", WAIT]).exits(1);
    let screen = server.screen(&["shrink", "play.ron", "--save=short.ron"]);
    assert_eq!(screen.lines().next(), Some("n1 does not start again after SIGTERM (Panic)"));
    assert_contains(
        &screen,
        &["only in the trace: ", "replay short.ron --implementation ./service.ron --dump dump"],
    );
    assert_contains(&server.screen(&["replay", "play.ron", "--dump=dump"]), &["are in the folder dump"]);
    server.dump(&[]).exits(1);
    assert!(server.path("dump/n1/disk/last").exists() && !server.path("dump/n1/disk-at-start/last").exists());
    assert_contains(&server.read("dump/n1/stacks.txt"), &["\nrun\n"]);
}

#[test]
fn a_go_service_that_panics_leaves_its_stacks() {
    let notes = service("notes", "panics").on(RISKY);
    notes.start();
    assert_contains(text(&notes.dump(&[]).field("violation")["message"]), &["no notes"]);
    assert_contains(&notes.read("dump/n1/stacks.txt"), &["main.giveUp\n"]);
}

#[test]
fn wireshark_decodes_pipelined_requests() {
    let cluster = program(
        r#"void run(void) {
        struct sockaddr_in n1 = {AF_INET, htons(80), {htonl(0x0a000001)}};
        int own = socket(AF_INET, SOCK_STREAM, 0);
        if (bind(own, (void *)&n1, sizeof n1) == 0) listen(own, 1), pause();
        usleep(200000);
        connect(own, (void *)&n1, sizeof n1);
        for (int i = 0; i < 20; i++, usleep(10000)) dprintf(own, "GET /%d HTTP/1.1\r\n\r\n", i);
    }"#,
    )
    .on("voters: 2");
    cluster.start();
    cluster.dump(&[]).exits(0);
    let is_right = "-Yhttp.request || tcp.flags.syn == 1 && tcp.window_size >= 4096";
    assert_eq!(cluster.tshark(&[is_right]).lines().count(), 20 + 2);
}

#[test]
fn addr2line_resolves_a_frame_of_an_executable_with_fixed_addresses() {
    let server = program_with(&["-no-pie"], "void run(void) { pause(); }");
    server.start();
    server.dump(&[]).exits(0);
    let stacks = server.read("dump/n1/stacks.txt");
    let address = stacks.lines().skip_while(|line| *line != "run").nth(1).unwrap().trim();
    let found = output_of(Command::new("addr2line").arg("-fe").arg(server.path("program")).arg(address));
    assert_eq!(found.lines().next(), Some("run"));
}
