//! Stored results are reused only for the code that gave them.

use std::fs;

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
    assert!(!explore(sandbox, program, "night").exited(0).stderr.contains("note:"));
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
