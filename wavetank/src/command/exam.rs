//! `wavetank exam`: which of the famous mistakes does a Raft make?
//!
//! Each mistake is a short scenario in the folder `exam/` of this package, named like the bug in
//! `quality/mutants/bugs/` from which it was made. A question has to fit every Raft:
//!
//! - It steers by what every Raft does, such as an election. It names single messages only if the
//!   mistake needs that.
//! - `story` states the rule that a correct Raft follows, and `seen` the implementations that broke
//!   it.
//! - Its expectations say that the decisive moment was reached. If they do not hold, the result is
//!   "not reached", and never "passed".

mod answer;
mod table;

use std::{
    path::PathBuf,
    sync::{Arc, Mutex, PoisonError},
    time::Duration,
};

use crate::{
    cluster::ClusterOptions,
    implementation::Implementation,
    run::Verdict,
    scenario::{self, Scenario, Step},
    stopwatch::Stopwatch,
    warning::Warning,
};
use answer::{Answer, Grade, Open};
use clap::Args;
use rayon::prelude::*;
use table::Table;

use super::{
    determinism,
    duration::parse_limit,
    exit::{Exit, exit_codes},
    explore, files,
    hangs::{Hangs, MAX_HANGS},
    implementations,
    input::{Named, written_file},
    interrupt::Interrupt,
    mistake::Mistake,
    output::Output,
    progress::Progress,
    render,
};

/// Find out which famous mistakes a Raft makes
///
/// Plays a short scenario for each of the usual mistakes of Raft implementations, and then random runs. A mistake that needs other
/// steps than these stays hidden, so passing proves nothing.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank exam ./my-raft                          a Raft in any language\n",
    "  wavetank exam 'python3 ./raft.py' --until 10m    with random runs for ten minutes\n",
    "  wavetank exam ./my-raft --html exam.html         also as a page for a browser\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    implementation: Named,
    /// Ask only this question, named as in `--json`; can be given several times. No random runs follow
    #[arg(long, value_name = "QUESTION", value_parser = question_names(), hide_possible_values = true)]
    only: Vec<String>,
    /// How long random runs go on after the questions: 90s, 30m, 1h30m; 0 for none
    #[arg(long, value_name = "TIME", default_value = "20s", value_parser = parse_limit)]
    until: Duration,
    /// Write the questions as a page for a browser, with what happened in each. An existing page is replaced
    #[arg(long, value_name = "FILE", value_parser = written_file())]
    html: Option<PathBuf>,
    /// Write JSON lines: one for each question, and then those of `explore`
    #[arg(long)]
    pub(super) json: bool,
}

/// A question as it stands in this program.
struct Asked {
    chapter: &'static str,
    name: &'static str,
    text: &'static str,
}

/// Lists the questions by chapter. Each is a file in `exam/`.
macro_rules! questions {
    ($($chapter:literal: $($name:literal)+;)+) => {
        &[$($(Asked {
            chapter: $chapter,
            name: $name,
            text: include_str!(concat!("../../exam/", $name, ".ron")),
        }),+),+]
    };
}

const QUESTIONS: &[Asked] = questions! {
    "elections":
        "quorum-off-by-one"
        "second-vote-in-a-term"
        "stale-vote-counted"
        "up-to-date-check-dropped"
        "longer-log-of-an-older-term-refuses"
        "refused-candidate-noted-as-voted-for"
        "vote-cleared-within-the-term"
        "pre-candidate-keeps-old-votes"
        "question-before-an-election-raises-the-term"
        "election-timer-never-reset"
        "deaf-leader-leads-on"
        "handover-never-given-up"
        "handover-not-told-to-voters";
    "log":
        "conflicting-entries-kept"
        "entries-numbered-anew"
        "previous-term-not-compared"
        "log-truncated-unconditionally"
        "entries-of-a-deposed-leader-taken"
        "commit-reaches-into-an-old-tail"
        "acknowledgement-covers-the-whole-log"
        "window-keeps-its-last-message"
        "lost-message-never-repeated";
    "commit":
        "older-term-committed-by-counting"
        "commit-index-goes-back"
        "leader-counts-itself-too-early"
        "reply-counted-for-later-entries"
        "committed-believed-by-index"
        "acknowledgement-of-an-earlier-term-counted";
    "crashes and disks":
        "vote-before-durable"
        "acknowledgement-before-durable"
        "vote-forgotten-at-restart"
        "term-forgotten-at-restart"
        "whole-log-applied-after-a-restart"
        "truncated-tail-acknowledged";
    "members":
        "learners-counted-for-a-commit"
        "joint-majority-of-both-halves-together"
        "changes-of-members-overlap"
        "lone-voter-commits-while-others-join"
        "learner-refuses-its-vote"
        "new-leader-stays-joint";
    "snapshots":
        "compacted-log-counts-as-empty"
        "snapshot-sets-the-term-back"
        "members-survive-a-snapshot"
        "compacted-log-has-nothing-to-send"
        "entries-sent-where-a-snapshot-is-needed"
        "snapshot-with-the-members-of-the-last-one"
        "snapshot-forgets-the-outgoing-voters"
        "outdated-snapshot-accepted"
        "demoted-voter-refuses-the-snapshot";
    "reads":
        "read-without-quorum"
        "read-before-the-first-commit"
        "leader-begins-without-an-entry";
};

fn question_names() -> clap::builder::PossibleValuesParser {
    QUESTIONS.iter().map(|asked| asked.name).collect::<Vec<_>>().into()
}

/// This many questions in which time passes are asked twice, to see whether the runs are the same. So is
/// every question that fails.
const REPEATED_QUESTIONS: usize = 5;

/// Asks the questions, and then runs random clusters.
///
/// # Errors
/// When the implementation cannot be run, or the page cannot be written.
pub(super) fn exam(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { implementation, only, until, html, json } = arguments;
    let implementation = implementation.or_usual();
    let known = implementations::known();
    let programs = known.find(std::slice::from_ref(&implementation))?;
    // A test that asks the questions leaves signals to its runner.
    let interrupt = if known.is_program { Interrupt::watch()? } else { Interrupt::default() };
    let stopwatch = Stopwatch::start();
    let hangs = Hangs::default();
    let answers = ask(&questions(only)?, &programs, &interrupt, &hangs);
    let table = Table::of(&answers, &implementation);
    let warnings = interrupt.cutoff(None).or(&hangs.cutoff()).enter(|| warnings(&answers, &programs));
    if *json {
        answers.iter().for_each(|answer| output.json(&answer.line(&warnings)));
    } else {
        table.print(stopwatch.elapsed(), output);
        if !warnings.is_empty() {
            output.line("");
            render::warnings(output, &warnings);
        }
    }
    output.flush();
    let drawn = html.as_ref().map(|path| files::write_text(path, &table.page()));
    // What was not reached says nothing, unless nothing was.
    let exit = answers.iter().filter_map(|answer| match answer.grade {
        Grade::Passed => Some(Exit::Passed),
        Grade::Failed(_) => Some(Exit::Violation),
        Grade::Open(Open::Endless | Open::NotAsked, _) => Some(Exit::Inconclusive),
        Grade::Open(Open::NotReached | Open::NotSupported, _) => None,
    });
    let exit = output.written(exit.max().unwrap_or(Exit::Inconclusive), drawn);
    let is_useless = hangs.are_too_many() || answers.iter().any(|answer| answer.is_unrepeatable);
    if !only.is_empty() || until.is_zero() || is_useless {
        return Ok(exit);
    }
    if interrupt.has_come() {
        return Ok(exit.max(Exit::Inconclusive));
    }
    if !json {
        output.line("");
        output.line("random runs, since the same mistakes may show only in other courses of events:");
    }
    let runs = explore::Arguments::for_a_while(*until, *json);
    Ok(exit.max(explore::explore_program(&runs, &programs[0], &interrupt, output)?))
}

/// The rules that were broken without failing a question.
fn warnings(answers: &[Answer], programs: &[Arc<dyn Implementation>]) -> Vec<Warning> {
    let known = implementations::known();
    let rules = answers.iter().flat_map(|answer| answer.warnings.rules());
    let with_questions = |warning: Warning| {
        let broken = answers.iter().filter(|answer| answer.breaks(warning.rule()));
        let questions = broken.map(|answer| answer.question.name()).collect::<Vec<_>>();
        warning.in_questions(&questions)
    };
    let warnings = Warning::of_run(rules, || known.subject(programs), &ClusterOptions::default());
    warnings.into_iter().map(with_questions).collect()
}

/// The questions of these names, or all of them, each with its chapter.
fn questions(only: &[String]) -> Result<Vec<(&'static str, Scenario)>, Mistake> {
    let is_asked = |asked: &&Asked| only.is_empty() || only.iter().any(|name| name == asked.name);
    let parse = |Asked { chapter, name, text }: &Asked| {
        Ok((*chapter, scenario::parse(&format!("{name}.ron"), text).map_err(Mistake::Scenario)?))
    };
    QUESTIONS.iter().filter(is_asked).map(parse).collect()
}

/// Asks questions on all threads, until a signal comes or the program has hung too often.
fn ask(
    questions: &[(&'static str, Scenario)],
    programs: &[Arc<dyn Implementation>],
    interrupt: &Interrupt,
    hangs: &Hangs,
) -> Vec<Answer> {
    let known = implementations::known();
    let cutoff = interrupt.cutoff(None).or(&hangs.cutoff());
    // Random numbers show in timeouts.
    let takes_time = |step: &Step| matches!(step, Step::RunFor(_) | Step::RunUntil { .. } | Step::Recover);
    let timed = questions.iter().filter(|(_, question)| question.steps().any(takes_time));
    let repeated = timed.take(REPEATED_QUESTIONS).map(|(_, question)| question.name()).collect::<Vec<_>>();
    let stopwatch = Stopwatch::start();
    let progress = Mutex::new((0, Progress::new(questions.len() as u64, "questions")));
    let answer = |(chapter, question): &(&'static str, Scenario)| {
        let name = question.name();
        let play = || cutoff.apply(|| Answer::to(chapter, question, &known, programs));
        let (answer, has_hung) = hangs.watch(|| format!("question {name}"), play);
        let Some(mut answer) = answer else {
            let why = match hangs.are_too_many() {
                true => format!("the program has hung in {MAX_HANGS} questions"),
                false => interrupt.reason().to_owned(),
            };
            return Answer::unplayed(chapter, question, Open::NotAsked, &why);
        };
        let fails = answer.violation().is_some();
        if !has_hung && (fails || repeated.contains(&name)) {
            if repeated.contains(&name) {
                // What a program draws when it starts differs only in another process.
                wavetank_pipe::end_programs();
            }
            answer.is_unrepeatable = play().is_some_and(|again| again.hash != answer.hash);
        }
        if answer.is_unrepeatable && !fails {
            answer.grade = Grade::Failed(determinism::unrepeatable(name, &Verdict::Pass));
        }
        let (done, progress) = &mut *progress.lock().unwrap_or_else(PoisonError::into_inner);
        *done += 1;
        progress.update(*done, &format!("the last one: {name}"), stopwatch.elapsed());
        answer
    };
    questions.par_iter().map(answer).collect()
}

#[cfg(test)]
mod tests {
    use std::{collections::BTreeSet, path::Path};

    use super::*;

    #[test]
    fn every_question_is_asked() {
        let files =
            scenario::files_in(&Path::new(env!("CARGO_MANIFEST_DIR")).join("exam")).expect("a folder");
        let names = files.iter().filter_map(|path| path.file_stem()?.to_str()).collect::<BTreeSet<_>>();
        let asked = QUESTIONS.iter().map(|asked| asked.name);
        assert_eq!(asked.collect::<BTreeSet<_>>(), names);
    }
}
