//! Runs etcd's own data-driven tests against this core: the interaction tests, and the tests of
//! quorums and changes of membership.
//!
//! The files come from the directories in `ETCD_RAFT_DIR`, a list in the format of `PATH`. Each
//! directory is laid out like the repository etcd-io/raft, so a clone of it will do. Every `.txt`
//! file there is one test, named after the file. Without the variable, these tests do not run, and
//! the output says so. That is a failure if `WAVETANK_REQUIRE_DATA` is set. A variable that names
//! no such directory is always a failure.
//!
//! Next to this file there are some scripts of our own in the same language, for what etcd's
//! scripts do not cover. They always run.
//!
//! A script is a list of directives with expected output. The output must be the same byte for
//! byte. Only the lines that etcd's logger writes are left out of the expectation, because their
//! wording is not behaviour. The wording of etcd's test harness, and its rules for what causes a
//! write, are in these files and not in the core. These files in turn take terms, quorums and
//! progress only from the core.

mod datadriven;
mod expectation;
mod quote;
mod wording;
mod messages;
mod quorum;
mod confchange;
mod interaction;
mod suite;
mod self_tests;

use std::process::ExitCode;

use libtest_mimic::{Arguments, Trial};

fn main() -> ExitCode {
    let arguments = Arguments::from_args();
    let (files, problem) = match suite::discover() {
        Ok(files) => (files, None),
        Err(problem) => (Vec::new(), Some(problem)),
    };
    let found = files.len();
    let mut trials = self_tests::trials();
    let own = suite::own_scripts().expect("they stand beside this file");
    trials.extend(own.into_iter().map(suite::File::into_trial));
    trials.extend(files.into_iter().map(suite::File::into_trial));
    if problem.is_some() {
        let missing = || Err("set ETCD_RAFT_DIR to a clone of etcd-io/raft".into());
        trials.push(Trial::test("files_of_etcd_without_their_data", missing).with_ignored_flag(true));
    }
    let is_listing = arguments.list;
    let conclusion = libtest_mimic::run(&arguments, trials);
    if !is_listing && 0 < found {
        println!("{} of {found} files of etcd-io/raft agree", suite::agreeing());
    }
    match problem {
        None => conclusion.exit_code(),
        Some(problem) => {
            eprintln!("{problem}");
            if suite::is_required() { ExitCode::FAILURE } else { conclusion.exit_code() }
        }
    }
}
