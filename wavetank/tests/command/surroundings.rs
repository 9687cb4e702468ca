//! What every subcommand does when its surroundings are hostile: files that are none, outputs that
//! take nothing, signals, others that use the same files, and little memory.

#![cfg(target_os = "linux")]

use std::{
    fs::{self, File},
    io,
    os::unix::process::ExitStatusExt as _,
    process::{Child, Command, ExitStatus, Stdio},
    thread,
    time::Duration,
};

use super::{PASSES, command, file, history, path, wavetank};

/// What must become of each subcommand. A number is its exit code; -2, -9 and -15 say that the
/// signal of that number ended it at once; a dot, that there is no such case.
///
/// The first four stand for the file that is given: there is none, it is a folder, it is binary, or it is sound and begins with a byte
/// order mark. The next three for what is written: the device for the results is full, the folder for the file that was asked for
/// takes none, and nobody reads the results. Then come signals: one, and two at once, as `timeout` sends them. `at-once` is another process
/// that explores into the same folder, or writes the same file. `memory` is a limit that is lower than what the command has anyway.
const TABLE: &str = "
verb         none  folder  binary  mark  full  read-only  unread  SIGINT  SIGTERM  SIGKILL  SIGTERMx2  at-once  memory
explore         .       .       .     .     2          .       0       3        3       -9          3        2       .
merge           2       2       2     .     2          .       0       .        .        .          .        .       .
replay          2       2       2     0     2          2       0      -2      -15       -9        -15        0       3
shrink          2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
explain         2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
run             2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
export          2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
model-check     2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
diff            2       2       2     0     2          .       0      -2      -15       -9        -15        .       3
check           2       2       2     0     2          2       0      -2      -15       -9        -15        .       3
completions     .       .       .     .     2          .       0       .        .        .          .        .       .
";

#[test]
#[ignore = "needs many runs"]
fn every_subcommand_does_in_hostile_surroundings_what_the_table_says() {
    let mut rows = TABLE.trim().lines().map(|line| line.split_whitespace().collect::<Vec<_>>());
    let cases = rows.next().expect("a heading");
    for row in rows {
        let sound = sound_file(row[0]);
        for (case, expected) in cases.iter().zip(&row).skip(1).filter(|(_, expected)| **expected != ".") {
            let status = outcome(row[0], &sound, case);
            let code = status.code().or(status.signal().map(|signal| -signal));
            assert_eq!(code, expected.parse().ok(), "{} and {case}: {status}", row[0]);
        }
    }
}

/// What a subcommand does in one case of the table.
fn outcome(subcommand: &str, sound: &str, case: &str) -> ExitStatus {
    let given = match case {
        "none" => path("there/is/none"),
        "folder" => {
            fs::create_dir_all(path("folder")).expect("a folder can be made");
            path("folder")
        }
        "binary" => {
            fs::write(path("binary"), [0x7f, b'E', b'L', b'F', 0, 0xff]).expect("it can be written");
            path("binary")
        }
        "mark" => {
            let text = fs::read_to_string(sound).expect("it was written");
            file(&format!("marked-{subcommand}"), &format!("\u{feff}{text}"))
        }
        _ => sound.to_owned(),
    };
    let mut arguments = match subcommand {
        "explore" => vec!["explore", "--seeds", "2"],
        "completions" => vec!["completions", "bash"],
        "diff" => vec!["diff", &given, "3"],
        subcommand => vec![subcommand, &given],
    };
    match case {
        "full" => {
            let full = File::options().write(true).open("/dev/full").expect("Linux has it");
            let told = command(&arguments).stdout(full).output().expect("the command starts");
            let stderr = String::from_utf8_lossy(&told.stderr);
            assert!(stderr.contains("cannot write the results: No space left"), "{subcommand}: {stderr}");
            told.status
        }
        "read-only" => {
            // Where not even the superuser can make a file.
            arguments.extend([if subcommand == "check" { "--html" } else { "--save" }, "/proc/page"]);
            let told = command(&arguments).output().expect("the command starts");
            let stderr = String::from_utf8_lossy(&told.stderr);
            assert!(stderr.contains("cannot write /proc/page: "), "{subcommand}: {stderr}");
            told.status
        }
        "unread" => {
            let (reader, writer) = io::pipe().expect("a pipe");
            drop(reader);
            let told = command(&arguments).stdout(writer).output().expect("the command starts");
            let stderr = String::from_utf8_lossy(&told.stderr);
            assert!(!stderr.contains("error"), "{subcommand} complains: {stderr}");
            told.status
        }
        "SIGINT" | "SIGTERM" | "SIGKILL" | "SIGTERMx2" => interrupted(subcommand, case),
        "at-once" => beside_another(subcommand),
        "memory" => {
            let mut limited = command(&[]);
            limited.env("WAVETANK_MEMORY_MIB", "1");
            let Waiting { mut process, pipe: _pipe } = Waiting::start(limited, subcommand, case);
            process.wait().expect("it ends")
        }
        _ => {
            let told = command(&arguments).output().expect("the command starts");
            let stderr = String::from_utf8_lossy(&told.stderr);
            assert!(
                told.status.success() || stderr.contains(&given),
                "{subcommand} does not name the file: {stderr}"
            );
            told.status
        }
    }
}

/// A file that this subcommand takes, and finds nothing wrong with.
fn sound_file(subcommand: &str) -> String {
    match subcommand {
        "explore" | "completions" => String::new(),
        "merge" => {
            let folder = path("surrounded-merge");
            // What a test of other code left behind.
            _ = fs::remove_dir_all(&folder);
            assert_eq!(wavetank(&["explore", "--seeds", "2", "--output", &folder]).code, Some(0));
            folder
        }
        "run" | "export" => file("surrounded.ron", PASSES),
        "model-check" => file(
            "surrounded-scope.ron",
            "Scenario(story: \"One election\", cluster: (voters: 2, pre_vote: false), may: (campaign: 1))",
        ),
        "check" => file("surrounded.jsonl", &history("\"1\"")),
        _ => {
            let saved = path(&format!("surrounded-{subcommand}.ron"));
            assert_eq!(wavetank(&["replay", "3", "--save", &saved]).code, Some(0));
            saved
        }
    }
}

/// What a signal does to a subcommand that is at work: an exploration without an end, or the
/// reading of a pipe into which nobody writes.
fn interrupted(subcommand: &str, signal: &str) -> ExitStatus {
    let (mut process, _pipe) = match subcommand {
        "explore" => (Exploration::start(&format!("explored-{signal}")).0, None),
        _ => {
            let Waiting { process, pipe } = Waiting::start(heeding(&[]), subcommand, signal);
            (process, Some(pipe))
        }
    };
    let (name, times) = signal.split_once('x').unwrap_or((signal, "1"));
    send(&process, name, times.parse().expect("a number"));
    process.wait().expect("it ends")
}

/// What becomes of a subcommand while another process does the same.
fn beside_another(subcommand: &str) -> ExitStatus {
    if subcommand == "replay" {
        let saved = path("saved-at-once.ron");
        let replay =
            || command(&["replay", "3", "--save", &saved]).stdout(Stdio::null()).spawn().expect("it starts");
        let [mut one, mut other] = [replay(), replay()];
        let one = one.wait().expect("it ends");
        assert_eq!(wavetank(&["replay", &saved]).code, Some(0), "one of them is there whole");
        assert!(other.wait().expect("it ends").success());
        return one;
    }
    let Exploration(mut process, folder) = Exploration::start("explored-at-once");
    let told = command(&Exploration::arguments(&folder)).output().expect("the command starts");
    let stderr = String::from_utf8_lossy(&told.stderr);
    let other = format!("is in use: process {} ", process.id());
    assert!(stderr.contains(&other), "the other process is not named: {stderr}");
    send(&process, "SIGKILL", 1);
    process.wait().expect("it ends");
    told.status
}

/// An exploration without an end, and its folder.
struct Exploration(Child, String);

impl Exploration {
    fn arguments(folder: &str) -> Vec<&str> {
        vec!["explore", "--seeds", "1000000000", "--threads", "1", "--output", folder]
    }

    /// Starts it, and waits until it watches for signals and has opened its folder.
    fn start(name: &str) -> Self {
        let folder = path(name);
        // What an earlier test left behind.
        _ = fs::remove_dir_all(&folder);
        let mut started = heeding(&Self::arguments(&folder));
        let mut started = started.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
        while !fs::exists(format!("{folder}/explored.jsonl")).is_ok_and(|is_open| is_open) {
            assert!(started.try_wait().expect("it can be asked").is_none(), "it has ended");
            #[expect(clippy::disallowed_methods, reason = "it waits for another process")]
            thread::sleep(Duration::from_millis(10));
        }
        Self(started, folder)
    }
}

/// A subcommand that reads a pipe into which nobody writes.
struct Waiting {
    process: Child,
    pipe: File,
}

impl Waiting {
    fn start(mut program: Command, subcommand: &str, case: &str) -> Self {
        let pipe = path(&format!("pipe-{subcommand}-{case}"));
        // What a failed test left behind.
        _ = fs::remove_file(&pipe);
        assert!(Command::new("mkfifo").arg(&pipe).status().expect("`mkfifo` starts").success());
        program.args(&[subcommand, &pipe, "3"][..if subcommand == "diff" { 3 } else { 2 }]);
        // For writing alone, it can be opened only when somebody reads.
        let mut file = File::options();
        let beside =
            (case == "memory").then(|| file.read(true).write(true).open(&pipe).expect("it is there"));
        let process = program.stdout(Stdio::null()).stderr(Stdio::null()).spawn().expect("it starts");
        let pipe = beside.unwrap_or_else(|| file.write(true).open(&pipe).expect("it is there"));
        Self { process, pipe }
    }
}

/// The command, heeding all signals even if whoever runs the tests has them ignored, as shells do in the background.
fn heeding(arguments: &[&str]) -> Command {
    let mut command = Command::new("env");
    command.args(["--default-signal", env!("CARGO_BIN_EXE_wavetank")]).args(arguments).stdin(Stdio::null());
    command
}

/// Sends a signal `times` times, one directly after the other.
fn send(process: &Child, signal: &str, times: usize) {
    let kill = format!("kill -s {} {};", signal.trim_start_matches("SIG"), process.id());
    let sent = Command::new("sh").args(["-c", &kill.repeat(times)]).status();
    assert!(sent.expect("`sh` starts").success());
}
