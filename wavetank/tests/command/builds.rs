//! Stored results are reused only for the code that gave them.

use std::{fs, process::Command};

use super::{
    Told, examples, needs,
    sandbox::{READS, Sandbox, told},
};

fn explore(sandbox: &Sandbox, program: &str, folder: &str) -> Told {
    sandbox.wavetank(&["explore", program, "--seeds=1", "--without=all", "--output", folder])
}

/// Edits a file without changing what it does, and returns the old text.
fn add_blank_line(sandbox: &Sandbox, name: &str) -> String {
    let text = sandbox.read(name);
    sandbox.write(name, &format!("{text}\n"));
    text
}

/// The program resumes while these files are as they were, whatever happens to others.
#[track_caller]
fn assert_build_has(sandbox: &Sandbox, program: &str, files: &[&str]) {
    explore(sandbox, program, "night").exited(0);
    for name in files {
        let text = add_blank_line(sandbox, name);
        explore(sandbox, program, "night").exited(2).complains(&format!("{name} differs now"));
        sandbox.write(name, &text);
    }
    sandbox.write("unrelated.py", "");
    sandbox.write("unrelated.js", "");
    let resumed = explore(sandbox, program, "night").exited(0);
    assert_eq!(resumed.complains("took over 1 result").stderr.matches("note:").count(), 1, "{resumed:?}");
}

#[test]
#[ignore = "needs python3"]
fn python_modules_count_wherever_and_whenever_they_are_imported() {
    let sandbox = Sandbox::with_python("python-imports");
    fs::create_dir(sandbox.0.join("lib")).unwrap();
    // The trial at the start delivers no message, and fires no timer.
    let late = format!("{READS}    if 'start' not in event and 'stop' not in event: import late\n");
    sandbox.raft("lib/consensus.py", &[(READS, &late)]);
    sandbox.write("late.py", "");
    sandbox.write("limits.json", "{}");
    sandbox.write("log.txt", "");
    sandbox.write("start.py", "open('log.txt', 'a').write('started')\nimport consensus\n");
    let program = "PYTHONPATH=lib python3 ./start.py --limits=limits.json --log=log.txt";
    assert_build_has(&sandbox, program, &["lib/consensus.py", "late.py", "limits.json"]);

    // This one hides the other, which is unchanged.
    sandbox.write("consensus.py", &(sandbox.read("lib/consensus.py") + "# Mine.\n"));
    explore(&sandbox, program, "night").exited(2).complains("its behavior may differ");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs python3"]
fn a_changed_file_in_etc_prevents_resuming_but_not_merging() {
    const FILE: &str = "/etc/passwd";
    let sandbox = Sandbox::with_python("host-files");
    let program =
        sandbox.raft("raft.py", &[("servers = {}\n", &format!("open('{FILE}').close()\nservers = {{}}\n"))]);
    let shard = |shard, folder| {
        sandbox.wavetank(&[
            "explore",
            &program,
            "--seeds=2",
            "--without=all",
            "--shard",
            shard,
            "--output",
            folder,
        ])
    };
    shard("1/2", "one").exited(0);
    shard("2/2", "other").exited(0);
    shard("2/2", "other").exited(0);

    // A test cannot edit that file, so the results get another hash of it.
    let journal = sandbox.read("other/explored.jsonl");
    let block: serde_json::Value = serde_json::from_str(journal.lines().next().unwrap()).unwrap();
    let hash = block["host_files"][FILE].as_u64().expect("the file is listed");
    sandbox.write("other/explored.jsonl", &journal.replace(&hash.to_string(), "7"));
    shard("2/2", "other").exited(2).complains(&format!("{FILE} differs now"));
    sandbox.wavetank(&["merge", "one", "other"]).exited(0).says(&format!("different versions of {FILE}"));
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs python3"]
fn the_files_that_any_process_reads_count_unless_the_program_writes_them() {
    let sandbox = Sandbox::with_python("read-files");
    fs::create_dir(sandbox.0.join("conf")).unwrap();
    let inputs = ["of-wrapper.txt", "conf/late.json", "conf/in-folder.json", "unchanged.db"];
    for name in inputs.into_iter().chain(["counter.txt", "replaced.txt"]) {
        sandbox.write(name, "");
    }
    let reads = "open('conf/late.json').close(); open('unchanged.db', 'r+').close(); \
                 os.close(os.open('in-folder.json', os.O_RDONLY, dir_fd=conf))";
    let in_runs = format!("{READS}    if 'start' not in event and 'stop' not in event: {reads}\n");
    let start = "import os
conf = os.open('conf', os.O_RDONLY)
open('counter.txt', 'a').write(open('counter.txt').read()[:1] + '.')
open(f'{os.getpid()}.tmp', 'w').write(open('replaced.txt').read() + '.')
os.rename(f'{os.getpid()}.tmp', 'replaced.txt')
servers = {}
";
    let raft = sandbox.raft("raft.py", &[(READS, &in_runs), ("\nservers = {}\n", &format!("\n{start}"))]);
    sandbox.write(
        "start.sh",
        &format!("text=$(cat of-wrapper.txt)\n[ ! -e extra ] || . ./extra\nexec {raft}\n"),
    );
    assert_build_has(&sandbox, "sh ./start.sh", &inputs);

    // No stored result has read this file.
    sandbox.write("extra", "# Mine.\n");
    explore(&sandbox, "sh ./start.sh", "night").exited(2).complains("its behavior may differ");
}

#[test]
#[ignore = "needs python3"]
fn a_users_own_start_up_module_still_runs() {
    let sandbox = Sandbox::with_python("sitecustomize");
    sandbox.write("sitecustomize.py", "IS_MINE = True\n");
    let program =
        sandbox.raft("raft.py", &[(READS, &format!("{READS}    from sitecustomize import IS_MINE\n"))]);
    let explore = ["explore", &program, "--seeds=1", "--without=all", "--output=night"];
    told(sandbox.command(&explore).env("PYTHONPATH", ".")).exited(0);
}

#[test]
#[ignore = "needs node"]
fn javascript_modules_of_both_kinds_count() {
    needs::program("node");
    let sandbox = Sandbox::new("javascript-imports");
    sandbox.wavetank(&["new", "js", "kv"]).exited(0);
    sandbox.write("settings.mjs", "export const limit = 1;\n");
    sandbox.write("old.cjs", "require('./kv/raft.js');\n");
    sandbox.write("start.mjs", "import './settings.mjs';\nimport './old.cjs';\n");
    sandbox.write_executable("start", "#!/bin/sh\nexec node start.mjs\n");
    assert_build_has(&sandbox, "./start", &["start.mjs", "settings.mjs", "old.cjs", "kv/raft.js"]);
}

#[test]
#[ignore = "needs python3"]
fn a_program_whose_code_is_unknown_resumes_only_if_it_lists_its_files() {
    let sandbox = Sandbox::with_python("unknown-code");
    sandbox.write("raft.py", &examples::python(&[]));
    // With this flag, Python ignores the environment, as any other language does.
    sandbox.write_executable("hidden", "#!/bin/sh\nexec python3 -I raft.py\n");
    explore(&sandbox, "./hidden", "hidden-night").exited(0).complains("this search cannot be resumed");
    explore(&sandbox, "./hidden", "hidden-night")
        .exited(2)
        .complains("cannot tell which code ./hidden loads");
    sandbox.wavetank(&["merge", "hidden-night"]).exited(0);
    sandbox.wavetank(&["explore", "./hidden", "--seeds=1..2", "--without=all", "--output=more"]).exited(0);
    sandbox.wavetank(&["merge", "hidden-night", "more"]).exited(3).says("may be of different builds");

    let listing = "#!/bin/sh\necho raft.py >> \"$WAVETANK_CODE_FILES\"\nexec python3 -I raft.py\n";
    sandbox.write_executable("listing", listing);
    assert_build_has(&sandbox, "./listing", &["raft.py"]);
}

#[test]
#[ignore = "needs python3"]
fn results_from_before_and_after_an_edit_do_not_pass_together() {
    let sandbox = Sandbox::with_python("edited-module");
    sandbox.raft("consensus.py", &[]);
    sandbox.write("start.py", "import consensus\n");
    let shard = |shard, folder| {
        sandbox.wavetank(&[
            "explore",
            "python3 ./start.py",
            "--seeds=2",
            "--without=all",
            shard,
            "--output",
            folder,
        ])
    };
    shard("--shard=1/2", "before").exited(0);
    add_blank_line(&sandbox, "consensus.py");
    shard("--shard=2/2", "after").exited(0);
    sandbox.wavetank(&["merge", "before", "after"]).exited(3).says("consensus.py");

    // Each process edits the module that the next one imports.
    sandbox.write("start.py", "open('consensus.py', 'a').write('\\n')\nimport consensus\n");
    shard("--shard=1/2", "during").exited(3).says("consensus.py was changed during the exploration");
    sandbox.wavetank(&["merge", "during"]).exited(3);
}

/// A Raft that runs this statement for each input of a run. The trial at the start has none of these.
fn raft_that_does(sandbox: &Sandbox, statement: &str) -> String {
    let in_runs =
        format!("{READS}    if 'start' not in event and 'stop' not in event: import os; {statement}\n");
    sandbox.raft("raft.py", &[(READS, &in_runs)])
}

#[test]
#[ignore = "needs python3"]
fn an_executable_that_is_replaced_during_a_search_does_not_pass() {
    let sandbox = Sandbox::with_python("replaced-executable");
    let script = "#!/bin/sh\nexec python3 raft.py\n";
    raft_that_does(&sandbox, "os.path.exists('next') and os.rename('next', 'start')");
    sandbox.write_executable("start", script);
    sandbox.write_executable("next", script);
    explore(&sandbox, "./start", "same").exited(0);
    sandbox.write_executable("next", &format!("{script}# Another version.\n"));
    explore(&sandbox, "./start", "other").exited(3).says("./start was changed during the exploration");
    sandbox.wavetank(&["merge", "other"]).exited(3);
    sandbox.write_executable("start", script);
    explore(&sandbox, "./start", "other").exited(2);
}

#[test]
#[ignore = "needs python3"]
fn only_a_change_of_its_content_makes_a_file_an_output() {
    let sandbox = Sandbox::with_python("touched-option");
    let raft = raft_that_does(&sandbox, "os.utime('limits.json'); open('log.txt', 'a').write('.')");
    sandbox.write("limits.json", "{}");
    sandbox.write("log.txt", "");
    let program = format!("{raft} --limits=limits.json --log=log.txt");
    explore(&sandbox, &program, "night").exited(0).complains("log.txt has changed since the start");
    assert_build_has(&sandbox, &program, &["limits.json"]);
    explore(&sandbox, &format!("{raft} --log log.txt"), "word").exited(0).complains("--log=FILE");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs python3"]
fn code_is_known_only_if_the_process_that_answers_reports_it() {
    let sandbox = Sandbox::with_python("answering-process");
    sandbox.raft("raft.py", &[]);
    sandbox.write("check.py", "");
    let hidden = "[sys.executable, '-I', 'raft.py']";
    sandbox.write("replaces.py", &format!("import os, sys\nos.execv(sys.executable, {hidden})\n"));
    sandbox.write("waits.py", &format!("import subprocess, sys\nsubprocess.run({hidden})\n"));
    sandbox.write("checks.sh", "python3 check.py\nexec python3 -I raft.py\n");
    sandbox.write("resets.sh", "PYTHONPATH=lib exec python3 raft.py\n");
    for program in ["python3 ./replaces.py", "python3 ./waits.py", "sh ./checks.sh", "sh ./resets.sh"] {
        let folder = program.replace([' ', '/'], "");
        explore(&sandbox, program, &folder).exited(0).complains("PYTHONPATH=lib:$PYTHONPATH");
        explore(&sandbox, program, &folder).exited(2).complains("cannot tell which code");
    }
    sandbox.write("keeps.sh", "python3 check.py\nPYTHONPATH=lib:$PYTHONPATH python3 raft.py\nexit\n");
    assert_build_has(&sandbox, "sh ./keeps.sh", &["raft.py"]);
}

#[test]
#[ignore = "needs python3"]
fn a_file_of_unknown_content_is_unknown_code() {
    let sandbox = Sandbox::with_python("unknown-file");
    fs::create_dir(sandbox.0.join("lib")).unwrap();
    sandbox.raft("lib/raft.py", &[]);
    sandbox.write("moves.sh", "cd lib\necho raft.py >> \"$WAVETANK_CODE_FILES\"\nexec python3 -I raft.py\n");
    let generates = "import sys, tempfile
with tempfile.TemporaryDirectory() as folder:
    open(folder + '/generated.py', 'w').close()
    sys.path.append(folder)
    import generated
import lib.raft
";
    sandbox.write("generates.py", generates);
    for (program, file) in [("sh ./moves.sh", "raft.py"), ("python3 ./generates.py", "generated.py")] {
        let reason = format!("{file} contained");
        let [one, two] = [1, 2].map(|number| format!("{file}-{number}"));
        explore(&sandbox, program, &one).exited(0).complains("cannot be resumed").complains(&reason);
        explore(&sandbox, program, &one).exited(2).complains(&reason);
        sandbox.wavetank(&["explore", program, "--seeds=1..2", "--without=all", "--output", &two]).exited(0);
        sandbox.wavetank(&["merge", &one, &two]).exited(3).says("may be of different builds").says(file);
    }
}

/// Compiles this C code with these further arguments.
fn compile(sandbox: &Sandbox, code: &str, output: &str, arguments: &[&str]) {
    needs::program("cc");
    sandbox.write("code.c", code);
    told(Command::new("cc").current_dir(&sandbox.0).args(["code.c", "-o", output]).args(arguments)).exited(0);
}

fn compile_library(sandbox: &Sandbox, name: &str) {
    compile(sandbox, "int limit(void) { return 1; }", name, &["-shared", "-fPIC"]);
}

/// The program resumes until a byte is added to this file.
#[track_caller]
fn assert_build_has_binary(sandbox: &Sandbox, explore: impl Fn() -> Told, name: &str) {
    assert!(!explore().stderr.contains("cannot be resumed"));
    assert!(!explore().stderr.contains("cannot be continued"));
    let path = sandbox.0.join(name);
    let bytes = fs::read(&path).unwrap();
    fs::write(&path, [&bytes[..], b"\n"].concat()).unwrap();
    explore().exited(2).complains(&format!("{name} differs now"));
    fs::write(&path, bytes).unwrap();
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs cc"]
fn a_compiled_program_resumes_with_the_same_libraries_although_its_folder_is_in_the_path() {
    let sandbox = Sandbox::new("linked-library");
    fs::create_dir(sandbox.0.join("bin")).unwrap();
    compile_library(&sandbox, "liblimit.so");
    // Its runs fail, and are stored like any others.
    let idle = r#"#include <stdio.h>
#include <string.h>
int limit(void);
int main(void) {
    char *line = NULL;
    for (size_t size = 0; 0 < getline(&line, &size, stdin) && limit(); fflush(stdout))
        if (!strstr(line, "\"stop\"")) puts("{}");
}"#;
    compile(&sandbox, idle, "bin/my-raft", &["-L.", "-llimit", "-Wl,-rpath,$ORIGIN/.."]);
    let path = format!("{}/bin:{}", sandbox.0.display(), std::env::var("PATH").unwrap());
    let explore =
        ["explore", "./bin/my-raft -v", "--seeds=1", "--without=all", "--shrink=0", "--output=night"];
    assert_build_has_binary(&sandbox, || told(sandbox.command(&explore).env("PATH", &path)), "liblimit.so");
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs python3 and cc"]
fn libraries_count_however_and_whenever_they_are_loaded() {
    let sandbox = Sandbox::with_python("loaded-libraries");
    let libraries = ["preloaded.so", "opened.so"];
    libraries.iter().for_each(|name| compile_library(&sandbox, name));
    let raft = raft_that_does(&sandbox, "import ctypes; 'propose' in event and ctypes.CDLL('./opened.so')");
    sandbox.write("start.sh", &format!("LD_PRELOAD=$PWD/preloaded.so exec {raft}\n"));
    for name in libraries {
        assert_build_has_binary(&sandbox, || explore(&sandbox, "sh ./start.sh", "night"), name);
    }
}

#[test]
#[cfg(target_os = "linux")]
#[ignore = "needs python3"]
fn the_code_that_an_executable_or_a_relay_starts_is_unknown() {
    let sandbox = Sandbox::with_python("compiled-wrapper");
    sandbox.raft("raft.py", &[]);
    // Any executable in machine code will do.
    fs::copy("/bin/sh", sandbox.0.join("my-raft")).unwrap();
    let relay = "import subprocess as sub, sys
raft = sub.Popen([sys.executable, '-I', 'raft.py'], stdin=sys.stdin, stdout=sub.PIPE, text=True)
for answer in raft.stdout: print(answer, end='', flush=True)
";
    sandbox.write("relay.py", relay);
    for (folder, program) in
        [("execs", "./my-raft -c 'exec python3 -I raft.py'"), ("relays", "python3 ./relay.py")]
    {
        explore(&sandbox, program, folder).exited(0).complains("cannot be resumed");
        explore(&sandbox, program, folder).exited(2).complains("cannot tell which code");
    }
}

#[test]
#[ignore = "needs node"]
fn data_that_javascript_reads_by_a_url_is_no_module() {
    needs::program("node");
    let sandbox = Sandbox::new("javascript-data");
    sandbox.wavetank(&["new", "js", "kv"]).exited(0);
    let start = "import fs from 'node:fs';
import './kv/raft.js';
const data = new URL('starts.txt', import.meta.url);
fs.writeFileSync(data, fs.readFileSync(data) + '.');
await fs.promises.readFile(data);
";
    sandbox.write("starts.txt", "");
    sandbox.write("start.mjs", start);
    assert_build_has(&sandbox, "node ./start.mjs", &["kv/raft.js"]);
}

#[test]
#[ignore = "needs node"]
fn the_error_names_a_way_out_if_node_may_not_load_the_added_module() {
    needs::program("node");
    let sandbox = Sandbox::new("javascript-permission");
    sandbox.wavetank(&["new", "js", "kv"]).exited(0);
    let is_stable = Command::new("node").args(["--permission", "-e", ""]).output().unwrap().status.success();
    let flag = if is_stable { "--permission" } else { "--experimental-permission" };
    let node = |readable: &str| format!("node {flag} '--allow-fs-read={readable}*' ./kv/raft.js");
    let confined = node(&format!("{}/", sandbox.0.canonicalize().unwrap().display()));
    explore(&sandbox, &confined, "night").exited(2).complains("env -u NODE_OPTIONS node");
    explore(&sandbox, &format!("env -u NODE_OPTIONS {confined}"), "night").exited(0);
    explore(&sandbox, &node(""), "reads-all").exited(0).complains("cannot be resumed");
}
