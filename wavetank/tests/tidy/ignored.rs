//! CI lists the test binaries whose ignored tests it runs. An ignored test in any other binary would never run.

use crate::tree::File;

/// CI runs the ignored tests in these folders without a list: the examples, and the default members.
const RUN_WITHOUT_LIST: [&str; 4] =
    ["examples/", "quality/simulation/", "raft-core/src/", "raft-core/tests/"];

pub(crate) fn unlisted(files: &[File]) -> Vec<String> {
    let scripts = files.iter().filter(|file| file.path.starts_with(".ci/parts/"));
    let listed = Vec::from_iter(scripts.flat_map(|script| listed_binaries(&script.text)));
    let needs_list = |file: &&File| {
        let has_ignored_test = file.text.lines().any(|line| line.trim_start().starts_with("#[ignore"));
        let is_run_anyway = RUN_WITHOUT_LIST.iter().any(|folder| file.path.starts_with(folder));
        file.has_extension("rs") && has_ignored_test && !is_run_anyway
    };
    let is_listed =
        |file: &File| binary_of(&file.path).is_some_and(|name| listed.iter().any(|it| it == name));
    let unlisted = files.iter().filter(needs_list).filter(|file| !is_listed(file));
    unlisted.map(|file| format!("{}: no part of CI runs its ignored tests", file.path)).collect()
}

/// The name of the test binary to which a file belongs. `None` for unit tests.
fn binary_of(path: &str) -> Option<&str> {
    let (_, in_tests) = path.split_once("/tests/")?;
    in_tests.split(['/', '.']).next()
}

/// The binaries whose ignored tests a script runs, from `--test a` and `--test={a,b}`.
fn listed_binaries(script: &str) -> Vec<String> {
    let commands = script.replace("\\\n", " ");
    let runs_ignored = |command: &&str| {
        let has_flag = command.contains("--ignored") || command.contains("${ignored[@]}");
        let has_filter = command.contains("tests_named");
        has_flag && !has_filter
    };
    let options = commands.lines().filter(runs_ignored).flat_map(|command| command.split(" --test").skip(1));
    let lists = options.filter_map(|option| option.strip_prefix([' ', '='])?.split(' ').next());
    lists.flat_map(|list| list.trim_matches(['{', '}']).split(',')).map(str::to_owned).collect()
}

#[test]
fn an_ignored_test_in_an_unlisted_binary_is_found() {
    let script = "cargo test --test={a,b} --test c \\\n -- --ignored\n\
                  cargo test --test plain\n\
                  tests_named one cargo test --test filtered -- --ignored\n";
    for (path, complaints) in [
        ("x/tests/b/more.rs", 0),
        ("x/tests/c.rs", 0),
        ("examples/x/tests/other.rs", 0),
        ("x/tests/plain.rs", 1),
        ("x/tests/filtered.rs", 1),
        ("x/src/a.rs", 1),
    ] {
        let files = [File::new(".ci/parts/job.sh", script), File::new(path, "#[ignore = \"slow\"]\n")];
        assert_eq!(unlisted(&files).len(), complaints, "{path}");
    }
}
