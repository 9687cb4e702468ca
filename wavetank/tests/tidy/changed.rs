//! `.ci/run --changed` must not skip a file because no rule mentions it.

use std::process::Command;

use crate::tree::File;

const RULES: &str = ".ci/parts/changed.sh";

/// Prints each of its arguments that selects nothing. `parts_for` is a function of `.ci/run`.
const PRINT_UNTESTED: &str = r#"
    parts_for() { echo "$1"; }
    for path; do
        [[ -n $(parts_for_path "$path") ]] || echo "$path"
    done
"#;

pub(crate) fn untested(files: &[File]) -> Vec<String> {
    let rules = files.iter().find(|file| file.path == RULES).expect("it is tracked");
    let mut bash = Command::new("bash");
    bash.args(["-euc", &(rules.text.clone() + PRINT_UNTESTED), "bash"]);
    let output = bash.args(files.iter().map(|file| &file.path)).output().expect("CI needs bash");
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stderr));
    let paths = String::from_utf8_lossy(&output.stdout);
    paths.lines().map(|path| format!("{path} selects no part in {RULES}")).collect()
}

#[test]
fn a_path_that_selects_nothing_is_found() {
    let rules = "parts_for_path() { case $1 in *.sh) echo lints ;; esac; }";
    let complaints = untested(&[File::new(RULES, rules), File::new("exam/new.ron", "")]);
    assert_eq!(complaints, [format!("exam/new.ron selects no part in {RULES}")]);
}
