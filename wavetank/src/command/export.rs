//! `wavetank export`: exports scenarios for the maintainers of a Raft
//! implementation.

use std::{io::Write as _, path::PathBuf};

use clap::{Args, ValueEnum};

use super::{
    exit::{Exit, exit_codes},
    files,
    input::{files_and_implementation, implementation_parser},
    mistake::Mistake,
    output::Output,
    ron_file::RonFile,
    run::scenario_files,
    style::{OPEN, write_styled},
    target::Target,
};
use crate::{
    evidence::{Evidence, Lack, Reason, Topic},
    export::{self, Gap, Schedule, Written},
    files::{io::MAX_RUN_BYTES, scenario::folder::LeftOut},
};

/// Export scenarios for a bug report or as tests for another project
///
/// Runs each scenario and prints what happened, either as a numbered list of steps or as a test
/// that runs without wavetank. If the test cannot express a step, a warning names that step and the
/// result is inconclusive, unless the only missing steps are restarts at the end.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank export found/bug.ron                       Print a numbered list of steps\n",
    "  wavetank export found/bug.ron --as etcd-raft --implementation raft-core\n",
    "                                                      Print an interaction test for etcd's raft\n",
    "  wavetank export found --as raft-rs > tests/bugs.rs  Write a Rust test for each scenario\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    /// Scenario files, or folders that contain them
    #[arg(value_name = "FILE", required = true)]
    paths: Vec<PathBuf>,
    /// Output format
    #[arg(long = "as", value_name = "FORM", value_enum, default_value_t = Form::Sentences)]
    form: Form,
    /// Implementation to run [default: the one named in the file, or raft-core]
    #[arg(long, value_name = "NAME", value_parser = implementation_parser())]
    implementation: Option<String>,
}

#[derive(Clone, Copy, Debug, ValueEnum)]
enum Form {
    /// A numbered list of steps in plain English
    Sentences,
    /// An interaction test for the `testdata` folder of etcd's raft
    EtcdRaft,
    /// Tests for TiKV's `raft` crate
    RaftRs,
}

impl Form {
    /// The implementation that behaves as the library of this form does.
    fn alike(self) -> Option<&'static str> {
        match self {
            Self::Sentences => None,
            Self::EtcdRaft => Some("raft-core"),
            Self::RaftRs => Some("raft-rs"),
        }
    }
}

/// Writes scenarios.
///
/// # Errors
/// When a file is no scenario, or its script has a mistake.
pub(super) fn export(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let (paths, implementation) =
        files_and_implementation(&arguments.paths, arguments.implementation.as_deref());
    let mut evidence = Evidence::default();
    evidence.claim(Topic::File);
    let paths = scenario_files(paths, &mut evidence)?;
    if let (Form::EtcdRaft, [_, other, ..]) = (arguments.form, &paths[..]) {
        let other = other.display();
        return Err(Mistake::new(format!("{other} needs its own interaction file: pass only one scenario")));
    }
    let mut schedules = Vec::new();
    for file in paths {
        let path = file.display().to_string();
        let text = files::read_text(&file, MAX_RUN_BYTES)?;
        let target = Target::in_text(&path, &text, implementation, RonFile::Scenario)?;
        let Some(scenario) = target.scenario() else {
            return Err(Mistake::new(format!("{path} is a saved run, not a scenario: run `shrink` first")));
        };
        let schedule = Schedule::of(scenario, || target.subject()).map_err(Mistake::Scenario)?;
        if let Some(check) = schedule.missing_violation() {
            // `--as` asks for this implementation, so the advice to name another one would be circular.
            let is_alike = arguments.form.alike().is_some_and(|alike| alike == target.implementation());
            let advice = if is_alike {
                ""
            } else {
                "; to export the bug, select the affected implementation with --implementation"
            };
            _ = writeln!(anstream::stderr(), "{}: {check} is not violated here{advice}", target.name);
        }
        // What a test expects is what this implementation has done.
        if let Some(alike) = arguments.form.alike().filter(|alike| *alike != target.implementation()) {
            let doubt = format!(
                ": {path}: the library may not send the same messages as {}. If the test fails, try \
                 --implementation {alike}",
                target.implementation()
            );
            _ = write_styled(&mut anstream::stderr(), OPEN, "warning", doubt);
        }
        match &schedule.doubt {
            Some(doubt) => evidence.doubts(Topic::File, &path, doubt.clone()),
            None => evidence.saw(Topic::File, &path, schedule.steps()),
        }
        if 1 < scenario.cases().len() {
            evidence.leave_out(&LeftOut { path: file, reason: "its variants are not exported" });
        }
        schedules.push(schedule);
    }
    let Written { text, gaps } = match arguments.form {
        Form::Sentences => {
            let texts = schedules.iter().map(Schedule::sentences).collect::<Vec<_>>();
            Written { text: texts.join("\n"), gaps: Vec::new() }
        }
        // There is exactly one.
        Form::EtcdRaft => schedules[0].interaction(),
        Form::RaftRs => export::raft_rs(&schedules),
    };
    output.lines(text);
    output.flush();
    for Gap { path, explanation, .. } in &gaps {
        _ = write_styled(&mut anstream::stderr(), OPEN, "warning", format_args!(": {path}: {explanation}"));
    }
    if let Some(gap) = gaps.iter().find(|gap| !gap.is_harmless) {
        let advice = "the test does not fully reproduce the scenario. Treat it as a draft, or omit --as to \
                      get a list of steps for a bug report";
        evidence.lacks(Topic::File, &gap.path, Reason::Other, Lack::doubt(advice));
    }
    for alike in evidence.untested() {
        _ = write_styled(&mut anstream::stderr(), OPEN, "left out", format_args!(": {}", alike.text("")));
    }
    if let Some(objection) = evidence.objection(false) {
        _ = write_styled(&mut anstream::stderr(), OPEN, "inconclusive", format_args!(": {objection}"));
    }
    Ok(evidence.verdict(false).into())
}
