//! What a user without a clone needs: an example to begin with, and builds in Go. `.ci/test_wheel` does
//! the same with a real Go. Here a script stands in for it, and shows whether it was started.

use std::{fs, os::unix::fs::symlink, path::Path};

use super::{
    PASSES, Told,
    sandbox::{Sandbox, told},
};

fn in_clone(path: &str) -> String {
    fs::read_to_string(Path::new(env!("CARGO_MANIFEST_DIR")).join("..").join(path)).expect("it is there")
}

#[test]
fn new_writes_the_example_and_says_how_to_test_it() {
    let sandbox = Sandbox::new("new");
    let told = sandbox.wavetank(&["new", "python", "a/b"]).exited(0);
    told.says("wavetank exam 'python3 ./a/b/raft.py'").says("protocol.md");
    assert_eq!(sandbox.read("a/b/raft.py"), in_clone("examples/python-raft/raft.py"));
    sandbox.wavetank(&["new", "js", "."]).exited(0).says("wavetank exam 'node ./raft.js'");
    assert_eq!(sandbox.read("raft.js"), in_clone("examples/js-raft/raft.js"));

    sandbox.wavetank(&["exam", "a/b"]).exited(2).complains("such as 'python3 a/b/raft.py'");
}

/// `.ci/run examples` also runs the tests of this crate.
#[test]
fn new_writes_a_crate_with_the_profile_of_the_guide() {
    let sandbox = Sandbox::new("new-rust");
    sandbox.wavetank(&["new", "rust", "a"]).exited(0).says("cargo test").says("your-raft.md");
    for file in ["src/lib.rs", "tests/simulation/adapter.rs"] {
        assert_eq!(sandbox.read(&format!("a/{file}")), in_clone(&format!("examples/tiny-raft/{file}")));
    }
    let manifest = sandbox.read("a/Cargo.toml");
    assert!(manifest.contains(&format!("path = {:?}", env!("CARGO_MANIFEST_DIR"))), "{manifest}");
    let (_, profile) = manifest.split_once("[profile.dev]").unwrap();
    assert!(in_clone("docs/your-raft.md").contains(&format!("[profile.dev]{profile}```")));
}

#[test]
fn a_new_crate_ignores_its_build_unless_the_folder_has_its_own_rules() {
    let sandbox = Sandbox::new("new-rust-gitignore");
    sandbox.wavetank(&["new", "rust", "a"]).exited(0);
    assert_eq!(sandbox.read("a/.gitignore"), "/target\n");
    fs::write(sandbox.0.join(".gitignore"), "mine\n").unwrap();
    sandbox.wavetank(&["new", "rust", "."]).exited(0);
    assert_eq!(sandbox.read(".gitignore"), "mine\n");
}

#[test]
fn a_new_crate_gets_wavetank_from_the_given_source_or_is_refused() {
    let sandbox = Sandbox::new("new-rust-source");
    sandbox.wavetank(&["new", "rust", "a", "--source", "https://example.com/wavetank.git"]).exited(0);
    assert!(sandbox.read("a/Cargo.toml").contains(r#"git = "https://example.com/wavetank.git""#));
    sandbox.wavetank(&["new", "rust", "b", "--source", concat!(env!("CARGO_MANIFEST_DIR"), "/..")]).exited(0);
    assert!(sandbox.read("b/Cargo.toml").contains(&format!("path = {:?}", env!("CARGO_MANIFEST_DIR"))));
    sandbox.wavetank(&["new", "rust", "c", "--source", "a"]).exited(2);
    assert!(!sandbox.0.join("c").exists());
}

#[test]
fn new_replaces_no_file() {
    let sandbox = Sandbox::new("new-again");
    sandbox.write("raft.py", "mine");
    symlink("elsewhere", sandbox.0.join("raft.js")).unwrap();
    for language in ["python", "js"] {
        sandbox.wavetank(&["new", language, "."]).exited(2).complains("already exists");
    }
    sandbox.wavetank(&["new", "js", "raft.py"]).exited(2).complains("expected a directory, but a file");
    assert_eq!(sandbox.read("raft.py"), "mine");
    assert!(!sandbox.0.join("elsewhere").exists());
}

/// Runs the command with a cache of its own, and with an old Go that leaves the file `started`.
fn with_old_go(sandbox: &Sandbox, arguments: &[&str]) -> Told {
    sandbox.write_executable(
        "old-go",
        "#!/bin/sh\ntouch started\n[ $1 = version ] && echo go version go1.19 a/b\n",
    );
    let mut command = sandbox.command(arguments);
    told(command.env("GO", "./old-go").env("XDG_CACHE_HOME", sandbox.0.join("cache")))
}

fn add_solution(sandbox: &Sandbox, folder: &str) {
    fs::create_dir_all(sandbox.0.join(folder).join("src")).unwrap();
    sandbox.write(&format!("{folder}/src/raft.go"), "package raft");
}

#[test]
fn a_folder_on_the_command_line_is_built() {
    let sandbox = Sandbox::new("folder-built");
    add_solution(&sandbox, "my lab");
    sandbox.write("bug.ron", PASSES);
    let lines: [&[&str]; 5] = [
        &["exam", "my lab"],
        &["explore", "."],
        &["replay", "3", "./my lab"],
        &["run", "bug.ron", "--implementation", "my lab/"],
        &["diff", "bug.ron", "--with", "my lab"],
    ];
    for line in lines {
        let told = with_old_go(&sandbox, line).exited(2);
        told.complains("wavetank go needs Go 1.").complains("is go1.19").complains("cannot be tested");
    }
    assert_eq!(with_old_go(&sandbox, &["exam", ".", "--json"]).last_json()["verdict"], "mistake");
    with_old_go(&sandbox, &["run", "bug.ron", "my lab"]).exited(2).complains("--implementation 'my lab'");
}

#[test]
fn a_folder_that_a_file_names_is_not_built() {
    let sandbox = Sandbox::new("folder-named");
    // The second folder's name is also the command line of a program that a file may start.
    sandbox.write_executable("own", "#!/bin/sh\n");
    for folder in ["./lab", "./own --switch"] {
        add_solution(&sandbox, folder);
        sandbox
            .write("bug.ron", &PASSES.replace("cluster:", &format!("implementation: {folder:?}, cluster:")));
        _ = fs::remove_file(sandbox.0.join("run.ron"));
        sandbox.wavetank(&["replay", "3", "--save", "run.ron"]).exited(0);
        _ = fs::remove_dir_all(sandbox.0.join("night"));
        sandbox.wavetank(&["explore", "--seeds", "1", "--output", "night"]).exited(0);
        for name in ["run.ron", "night/explored.jsonl"] {
            sandbox.write(name, &sandbox.read(name).replace("raft-core", folder));
        }
        for line in [["run", "bug.ron"], ["shrink", "bug.ron"], ["replay", "run.ron"], ["merge", "night"]] {
            let told = with_old_go(&sandbox, &line).exited(2);
            told.complains("only built when given on the command line").complains(" --implementation ");
        }
        sandbox.write("old.ron", &format!("// Found in {folder}, which it breaks.\n{PASSES}"));
        with_old_go(&sandbox, &["run", "old.ron"]).exited(0).says("1 scenario on raft-core");
    }
    assert!(!sandbox.0.join("started").exists());
}

#[test]
fn the_module_for_go_is_written_to_the_cache_and_mended_there() {
    let sandbox = Sandbox::new("module");
    let module = with_old_go(&sandbox, &["go", "path"]).exited(0).stdout;
    let module = Path::new(module.trim_end());
    assert!(module.starts_with(sandbox.0.join("cache")), "{module:?}");

    fs::remove_file(module.join("go.mod")).unwrap();
    fs::write(module.join("program.go"), "").unwrap();
    with_old_go(&sandbox, &["go", "path"]).exited(0);
    for name in ["go.mod", "program.go", "internal/overlay/runtime.go.txt"] {
        assert_eq!(fs::read_to_string(module.join(name)).unwrap(), in_clone(&format!("adapters/go/{name}")));
    }
}

#[test]
fn the_build_explains_a_checkout_without_symbolic_links() {
    let sandbox = Sandbox::new("no-links");
    let build_script = sandbox.0.join("build-script");
    let mut rustc = std::process::Command::new("rustc");
    rustc.args(["--edition", "2024", concat!(env!("CARGO_MANIFEST_DIR"), "/build.rs"), "-o"]);
    assert!(rustc.arg(&build_script).status().expect("Rust is installed").success());
    // This is what Git writes instead of the link.
    fs::create_dir(sandbox.0.join("embedded")).unwrap();
    sandbox.write("embedded/go", "../../adapters/go");
    let mut build = std::process::Command::new(build_script);
    let built = build.current_dir(&sandbox.0).env("CARGO_FEATURE_CLI", "1").output().unwrap();
    assert!(!built.status.success());
    assert!(String::from_utf8_lossy(&built.stderr).contains("core.symlinks=true"), "{built:?}");
}
