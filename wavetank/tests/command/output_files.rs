//! No command destroys a file of the user.

use std::{
    fs,
    os::unix::fs::symlink,
    process::{Command, Stdio},
};

use super::{
    PASSES, Told, file, path,
    sandbox::{Sandbox, TWO_CANDIDATES, VOTES_TWICE, told},
    wavetank,
};

/// Files as releases without marks have written them.
const EARLIER_SCENARIO: &str = "Scenario(\n    implementation: \"raft-core\",\n    script: [settle],\n)\n";
const EARLIER_HISTORY: &str =
    r#"{"event":"invoke","op":1,"client":7,"time_ns":5,"input":{"get":{"key":"k"}}}"#;

#[test]
fn of_the_files_without_a_mark_only_earlier_reports_are_replaced() {
    let sandbox = Sandbox::new("earlier-outputs");
    fs::create_dir(sandbox.0.join("found")).unwrap();
    for (option, name, text) in
        [("--save", "found/a.ron", EARLIER_SCENARIO), ("--history", "found/a.jsonl", EARLIER_HISTORY)]
    {
        sandbox.write(name, text);
        sandbox.wavetank(&["replay", "3", option, name]).exited(2).complains("refusing to overwrite");
        assert_eq!(sandbox.read(name), text);
    }
    let explore = || sandbox.wavetank(&["explore", "--seeds=1", "--output=night"]).exited(0);
    explore();
    let marked = sandbox.read("night/index.html");
    let earlier = marked.replace("<!-- a page by wavetank -->\n", "");
    assert_ne!(earlier, marked);
    sandbox.write("night/index.html", &earlier);
    explore().complains("night/index.html");
}

#[test]
fn a_saved_run_is_kept_after_any_edit() {
    let sandbox = Sandbox::new("edited-run");
    let save = || sandbox.wavetank(&["replay", "3", "--save", "found/run.ron"]);
    save().exited(0);
    let saved = sandbox.read("found/run.ron");
    let (without_checksum, _) = saved.trim_end().rsplit_once('\n').unwrap();
    for edited in [format!("{saved}// my notes\n"), format!("{without_checksum}\n// my notes\n")] {
        sandbox.write("found/run.ron", &edited);
        save().exited(2).complains("refusing to overwrite");
        assert_eq!(sandbox.read("found/run.ron"), edited);
    }
}

/// A scenario that fails with the reference Raft.
const FAILS: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/../scenarios/violations/stale_read.ron");
const ACCEPT: [&str; 4] = ["run", FAILS, "--known=known.ron", "--accept"];

#[test]
fn accepting_keeps_the_line_endings_and_the_byte_order_mark() {
    let sandbox = Sandbox::new("line-endings");
    let accepted = |before: &str| {
        sandbox.write("known.ron", before);
        sandbox.wavetank(&ACCEPT).exited(0);
        sandbox.read("known.ron")
    };
    let empty = "// mine\nKnownFailures(version: 2, failures: [])\n";
    let plain = accepted(empty);
    assert!(plain.contains("Linearizability") && !plain.contains('\r'), "{plain}");
    let as_on_windows = |text: &str| format!("\u{feff}{}", text.replace('\n', "\r\n"));
    assert_eq!(accepted(&as_on_windows(empty)), as_on_windows(&plain));
}

/// Runs the command in a mount namespace of its own, after these commands of a shell.
fn after_mounting(sandbox: &Sandbox, mounts: &str, arguments: &[&str]) -> Told {
    let script = format!(r#"{mounts} && exec "$0" "$@""#);
    let mut unshare = Command::new("unshare");
    unshare.args(["--map-root-user", "--mount", "sh", "-c", &script, env!("CARGO_BIN_EXE_wavetank")]);
    told(unshare.args(arguments).current_dir(&sandbox.0))
}

#[test]
#[ignore = "needs mount namespaces"]
fn with_mounts_a_file_is_written_or_refused_before_the_runs() {
    let sandbox = Sandbox::new("mounted-file");
    sandbox.write("outside.ron", "");
    sandbox.write("known.ron", "");
    let refused = after_mounting(&sandbox, "mount --bind -r outside.ron known.ron", &ACCEPT);
    assert_eq!(refused.exited(2).complains("the file system is read-only").stdout, "");
    after_mounting(&sandbox, "mount --bind outside.ron known.ron", &ACCEPT).exited(0);
    assert!(sandbox.read("outside.ron").contains("Linearizability"));
    assert_eq!(fs::read_dir(&sandbox.0).unwrap().count(), 2, "a temporary file is left");
}

#[test]
#[ignore = "needs mount namespaces"]
fn with_mounts_a_writable_file_in_a_read_only_folder_is_written() {
    let sandbox = Sandbox::new("mounted-in-read-only");
    sandbox.write("known.ron", "");
    let mounts = r#"mount --bind known.ron known.ron && mount --rbind . . && cd "$PWD" &&
        mount -o remount,bind,ro . && ! touch other 2>&-"#;
    after_mounting(&sandbox, mounts, &ACCEPT).exited(0);
    assert!(sandbox.read("known.ron").contains("Linearizability"));
}

#[test]
#[ignore = "needs mount namespaces"]
fn with_mounts_a_read_only_folder_is_named_as_the_cause() {
    let sandbox = Sandbox::new("read-only-folder");
    let read_only = |arguments| after_mounting(&sandbox, r#"mount --bind -r . . && cd "$PWD""#, arguments);
    read_only(&["shrink", FAILS, "--runs=1"]).complains("the file system is read-only");
    let refused = read_only(&["replay", "3", "--save=found/run.ron"]);
    assert_eq!(refused.exited(2).complains("the file system is read-only").stdout, "");
}

#[test]
fn a_users_file_with_the_name_of_the_journal_or_its_lock_is_kept() {
    let sandbox = Sandbox::new("journal-names");
    let explore = || sandbox.wavetank(&["explore", "--seeds=1", "--output=."]).exited(2);
    sandbox.write("notes", "");
    symlink("notes", sandbox.0.join("explored.lock")).unwrap();
    explore().complains("refusing to overwrite explored.lock");
    assert_eq!(sandbox.read("notes"), "");
    for name in ["explored.lock", "explored.jsonl"] {
        fs::remove_file(sandbox.0.join("explored.lock")).unwrap();
        sandbox.write(name, "process the results");
        explore().complains(name);
        assert_eq!(sandbox.read(name), "process the results");
    }
}

#[test]
fn an_option_that_is_taken_for_a_switch_destroys_nothing() {
    let sandbox = Sandbox::new("switch");
    let history = "0 :invoke :read nil\n0 :ok :read nil\n";
    sandbox.write_executable("tides", "#!/bin/sh\n");
    sandbox.write("one.txt", history);
    sandbox.write("two.txt", history);
    sandbox.write("leads.ron", PASSES);
    sandbox.wavetank(&["replay", "leads.ron", "--save", "saved"]).exited(0);
    symlink("tides", sandbox.0.join("link.html")).unwrap();
    let contents = || ["tides", "one.txt", "leads.ron", "saved"].map(|name| sandbox.read(name));
    let before = contents();
    for line in [
        "exam --html ./tides --until 0",
        "exam --html link.html --until 0",
        "check --html one.txt two.txt",
        "run --html leads.ron saved",
        // wavetank wrote this file, but not as a page.
        "run --html saved leads.ron",
        "diff --html leads.ron 1 2",
        "shrink --html tides 1",
        "shrink --save tides 1",
        "replay --save one.txt 1",
        "replay --history leads.ron 1",
    ] {
        let told = sandbox.wavetank(&line.split(' ').collect::<Vec<_>>()).exited(2);
        told.complains("refusing to overwrite ").complains("pass a new file");
        assert_eq!(contents(), before, "{line}");
    }
}

#[test]
fn files_that_are_empty_or_our_own_of_the_same_kind_are_replaced() {
    let sandbox = Sandbox::new("replaced");
    for (option, usual) in [("--html", "old.HTML"), ("--save", "old.ron"), ("--history", "old.jsonl")] {
        sandbox.write(usual, "");
        sandbox.write("other", "");
        for (seed, name) in [("3", usual), ("3", "other"), ("5", "other")] {
            let before = sandbox.read(name);
            sandbox.wavetank(&["replay", seed, option, name]).exited(0);
            assert_ne!(sandbox.read(name), before, "{option} {name}");
        }
    }
    for _ in 0..2 {
        sandbox.wavetank(&["check", "old.jsonl", "--html", "found/page"]).exited(0);
    }
}

#[test]
fn the_usual_extension_does_not_make_a_file_replaceable() {
    let sandbox = Sandbox::new("same-extension");
    for (line, name, text) in [
        (["replay", "0", "--save"], "service.ron", r#"Service(mounts: {}, command: ["/s"])"#),
        (["shrink", "0", "--save"], "known.ron", "KnownFailures(version: 2, failures: [])"),
        (["replay", "0", "--history"], "explored.jsonl", r#"{"implementation":"raft-core"}"#),
        (["explore", "--seeds=1", "--html"], "index.html", "<!DOCTYPE html>mine"),
        (["replay", "0", "--html"], "index.html", "<!DOCTYPE html>mine"),
        (["exam", "--until=0", "--html"], "index.html", "<!DOCTYPE html>mine"),
        (["explore", "--seeds=1", "--coverage"], "config.yaml", "mode: cluster\npeers: [a, b]\n"),
        (["explore", "--seeds=1", "--coverage"], "config.yaml", "mode: set\npeers: [a, b]\n"),
        (["explore", "--seeds=1", "--markdown"], "README.md", "# Mine"),
        // These have the format of an output, but not its mark.
        (["replay", "0", "--save"], "leads.ron", PASSES),
        (["shrink", "0", "--save"], "named.ron", EARLIER_SCENARIO),
        (["replay", "0", "--history"], "production.jsonl", EARLIER_HISTORY),
        (["explore", "--seeds=1", "--coverage"], "unit.out", "mode: set\nkv/log.go:3.14,5.2 1 0\n"),
        (
            ["replay", "0", "--html"],
            "app.html",
            "<!DOCTYPE html>\n<script type=\"application/json\" id=\"data\">",
        ),
    ] {
        sandbox.write(name, text);
        sandbox.wavetank(&[&line[..], &[name]].concat()).exited(2).complains("refusing to overwrite");
        assert_eq!(sandbox.read(name), text);
    }
}

#[test]
fn the_report_of_an_exploration_replaces_only_an_earlier_report() {
    let sandbox = Sandbox::new("own-index");
    sandbox.write("index.html", "<!DOCTYPE html>mine");
    sandbox.write("summary.md", "mine");
    for _ in 0..2 {
        sandbox.wavetank(&["explore", "--seeds=1", "--output=."]).exited(0).complains("./index-2.html");
    }
    assert_eq!(["index.html", "summary.md"].map(|name| sandbox.read(name)), ["<!DOCTYPE html>mine", "mine"]);
}

#[test]
#[ignore = "needs python3"]
fn each_implementation_keeps_its_scenario() {
    let sandbox = Sandbox::with_python("two-implementations");
    sandbox.write("bug.ron", TWO_CANDIDATES);
    for (name, suffix) in [("one.py", ""), ("two.py", "-2"), ("one.py", "")] {
        let shrunk = sandbox.wavetank(&[
            "shrink",
            "bug.ron",
            &sandbox.raft(name, &[VOTES_TWICE]),
            "--runs=1",
            "--json",
        ]);
        assert_eq!(shrunk.last_json()["scenario"], format!("found/monotonic-bug{suffix}.ron"));
    }
}

#[test]
fn two_options_cannot_write_one_file() {
    let sandbox = Sandbox::new("twice");
    for subcommand in ["replay", "shrink"] {
        let told = sandbox.wavetank(&[subcommand, "3", "--save", "both", "--html", "./both"]).exited(2);
        told.complains("two options would both write to both");
        assert!(!sandbox.0.join("both").exists());
    }
}

#[test]
fn an_output_goes_through_links_and_to_pipes() {
    let sandbox = Sandbox::new("links");
    // The tests read the command's standard output from a pipe.
    symlink("/proc/self/fd/1", sandbox.0.join("pipe")).unwrap();
    let told = sandbox.wavetank(&["explore", "--seeds=1", "--markdown", "pipe", "--html", "pipe"]);
    told.exited(0).says("a summary by wavetank").says("<!DOCTYPE html>");

    symlink("missing.md", sandbox.0.join("dangling")).unwrap();
    for _ in 0..2 {
        sandbox.wavetank(&["explore", "--seeds=1", "--markdown", "dangling"]).exited(0);
        assert!(sandbox.read("missing.md").contains("a summary by wavetank"));
    }
    symlink("loop", sandbox.0.join("loop")).unwrap();
    sandbox.wavetank(&["explore", "--seeds=1", "--markdown", "loop"]).exited(2).complains("form a loop");
    assert!(["pipe", "dangling", "loop"].iter().all(|link| sandbox.0.join(link).is_symlink()));
}

/// A process that may write no more than a kilobyte to a file is ended by Unix when it does.
#[test]
fn a_file_is_replaced_whole_or_not_at_all() {
    let saved = path("whole.ron");
    wavetank(&["replay", "1", "--save", &saved]).exited(0);
    let before = fs::read_to_string(&saved).unwrap();
    let line =
        format!("ulimit -c 0; ulimit -f 1; exec {} replay 2 --save {saved}", env!("CARGO_BIN_EXE_wavetank"));
    let status = Command::new("sh").args(["-c", &line]).stdout(Stdio::null()).status().unwrap();
    assert!(!status.success());
    assert_eq!(fs::read_to_string(&saved).unwrap(), before);
}

#[test]
fn a_file_that_only_resembles_an_output_is_kept() {
    let notes = r#"(story: "my own")"#;
    let path = file("resembles.cfg", notes);
    wavetank(&["replay", "1", "--save", &path]).exited(2).complains("refusing to overwrite");
    assert_eq!(fs::read_to_string(&path).unwrap(), notes);
    for yaml in ["mode: set\nfoo: bar", "mode: atomic\n"] {
        let path = file("resembles.yml", yaml);
        wavetank(&["explore", "--seeds", "1", "--coverage", &path])
            .exited(2)
            .complains("refusing to overwrite");
    }
}

#[test]
fn no_output_file_replaces_its_input() {
    let (saved, history) = (path("own.ron"), path("own.jsonl"));
    wavetank(&["replay", "1", "--save", &saved, "--history", &history]).exited(0);
    let before = [&saved, &history].map(|path| fs::read(path).unwrap());
    let refused = "is an input and would be overwritten";
    let told = wavetank(&["replay", &saved, "--save", &saved]).exited(2);
    told.complains(refused);
    assert_eq!(told.stdout, "", "it was refused after the work");
    let misnamed = file("own_history.html", &fs::read_to_string(&history).unwrap());
    wavetank(&["check", &misnamed, "--html", &misnamed]).exited(2).complains("refusing to overwrite");
    let (other, scenario) = (file("other.ron", PASSES), file("own_scenario.html", PASSES));
    wavetank(&["run", &other, &scenario, "--html", &scenario]).exited(2).complains("refusing to overwrite");
    assert_eq!(fs::read_to_string(&scenario).unwrap(), PASSES);
    assert_eq!([&saved, &history].map(|path| fs::read(path).unwrap()), before);
}

#[test]
#[ignore = "needs python3"]
fn a_scenario_that_the_user_has_edited_or_linked_is_kept() {
    let sandbox = Sandbox::with_python("edited-scenario");
    let program = sandbox.raft("raft.py", &[VOTES_TWICE]);
    sandbox.write("bug.ron", TWO_CANDIDATES);
    let written = || {
        let shrunk = sandbox.wavetank(&["shrink", "bug.ron", &program, "--runs", "1", "--json"]);
        shrunk.exited(1).last_json()["scenario"].as_str().expect("a path").to_owned()
    };
    let first = written();
    assert_eq!(written(), first, "unedited output is replaced");

    let edited = format!("// my notes\n{}", sandbox.read(&first));
    sandbox.write(&first, &edited);
    let second = written();
    assert_eq!(second, first.replace(".ron", "-2.ron"));
    assert_eq!((written(), sandbox.read(&first)), (second.clone(), edited));

    fs::rename(sandbox.0.join(&second), sandbox.0.join("mine.ron")).expect("it exists");
    symlink("../mine.ron", sandbox.0.join(&second)).expect("the name is free");
    assert_eq!(written(), first.replace(".ron", "-3.ron"));
}

#[test]
#[ignore = "needs node"]
fn the_starter_in_javascript_runs_in_a_project_of_es_modules() {
    let sandbox = Sandbox::new("es-modules");
    sandbox.write("package.json", r#"{"type": "module"}"#);
    sandbox.wavetank(&["new", "js", "my-raft"]).exited(0);
    sandbox.wavetank(&["exam", "node ./my-raft/raft.js", "--only", "second-vote-in-a-term"]).exited(0);
}

#[test]
#[ignore = "needs python3"]
fn a_rebuilt_run_says_so_and_its_original_is_saved_beside_it() {
    let sandbox = Sandbox::with_python("rebuilt");
    let program = sandbox.raft("raft.py", &[(" and up_to_date:", ":")]);
    let shrunk = sandbox.wavetank(&["shrink", "0", &program, "--runs", "150"]).exited(1);
    shrunk.says("may have another cause").says("saved as found/leadercompleteness-0.original");
    let replay = |run: &str| {
        let arguments = ["replay", run, "--implementation", &program, "--until", "0", "--json"];
        sandbox.wavetank(&arguments).exited(1).last_json()["violation"].clone()
    };
    assert_eq!(replay("found/leadercompleteness-0.original"), replay("0"));
}
