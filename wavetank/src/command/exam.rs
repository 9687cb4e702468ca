//! `wavetank exam`: runs the test cases (questions) of the [exam](crate::exam), followed by random
//! simulations.

mod findings;
mod runs;

use std::{path::Path, time::Duration};

use clap::{Args, builder::PossibleValuesParser};
use wavetank_sim::cluster::implementation::{Capability, Implementation};

use super::{
    build::{Build, Stamp},
    duration::parse_limit,
    exit::{Exit, exit_codes},
    exploration::{Exploration, Questions, summary},
    files::{self, FOLDER},
    findings::FindingsText,
    implementations,
    input::Named,
    interrupt::Interrupt,
    invocation,
    mistake::Mistake,
    output::Output,
    render::{self, Object},
    search::{self, SearchOptions, Shown, Watch, Watched},
    shell::quoted,
};
use crate::{
    evidence::messages,
    exam::{
        Answer, Detail, Ending, Table, UnderTest,
        catalogue::{self, Question},
    },
    files::generated,
    search::{
        Asked, Search,
        seeds::{Enough, Seeds},
    },
    tested::Tested,
    warning::Warning,
};

/// The work of the random runs. A Raft behind the pipe does it in half a minute on two cores.
const EVENTS: u64 = 600_000;

/// How long that work may take. This is enough for a Raft in Python on one core of a slow machine.
const TIME: Duration = Duration::from_secs(300);

const RUNS_BEGIN: &str = "starting random runs to find bugs that the questions do not cover:";

/// Test a Raft implementation for known bugs
///
/// Runs a short test case, called a question, for each Raft rule that implementations often break,
/// followed by random runs. Passing does not prove correctness, because bugs that need a different
/// sequence of steps are not detected. The failure most likely to be the root cause is reported
/// last, in full.
#[derive(Debug, Args)]
#[command(after_help = concat!(
    "Examples:\n",
    "  wavetank exam ./my-raft                          Test a Raft written in any language\n",
    "  wavetank exam 'python3 ./raft.py' --until 10m    Continue with random runs for ten minutes\n",
    "  wavetank exam ./my-raft --only no-write --trace  Run one question and print every event\n",
    "  wavetank exam ./my-raft --html exam.html         Also write an HTML report\n",
    "\n",
    exit_codes!()
))]
pub(super) struct Arguments {
    #[command(flatten)]
    implementation: Named,
    /// Run only the named question and skip the random runs (may be repeated)
    #[arg(long, value_name = "QUESTION", value_parser = PossibleValuesParser::new(catalogue::names()), hide_possible_values = true)]
    only: Vec<String>,
    /// Print every event of the selected questions, including the implementation's log output
    #[arg(long, requires = "only", conflicts_with = "json")]
    trace: bool,
    /// Time to spend on random runs after the questions (e.g. 90s, 30m, 1h30m), or 0 to skip them
    /// [default: stop after 600,000 events, the first failure or 5m; skipped if a question fails,
    /// unless --verbose or --json is given]
    #[arg(long, value_name = "TIME", value_parser = parse_limit)]
    until: Option<Duration>,
    /// Seed for the timers and the goroutine order in questions
    #[arg(long, value_name = "SEED", default_value_t = 0)]
    timer_seed: u64,
    /// List every question and explain every warning and kind of failure
    #[arg(long, short, conflicts_with = "json")]
    verbose: bool,
    #[command(flatten)]
    options: SearchOptions,
    /// Print JSON lines: one per question, then the output of `explore`, then a summary with the
    /// verdict
    #[arg(long)]
    json: bool,
}

impl Arguments {
    fn questions(&self) -> Vec<Question> {
        let mut questions = catalogue::questions(&self.only);
        for question in &mut questions {
            question.scenario.cluster_mut().timer_seed = self.timer_seed;
        }
        questions
    }

    /// The command that asks questions in the same way, with these options.
    fn command(&self, command: &str, implementation: &str, options: &str) -> String {
        let seed = match self.timer_seed {
            0 => String::new(),
            seed => format!(" --timer-seed {seed}"),
        };
        format!(
            "{command} exam {}{}{seed} {options}",
            quoted(implementation),
            implementations::rules().words()
        )
    }

    fn detail(&self) -> Detail {
        match self {
            Self { verbose: true, .. } => Detail::Verbose,
            Self { only, .. } if only.is_empty() => Detail::Chapters,
            _ => Detail::Questions,
        }
    }

    /// The seeds after the questions. Unless the user has given a time, they are an amount of work.
    fn seeds(&self, tested: &Tested) -> Option<Seeds> {
        let usual = search::seeds(tested, 0..=u64::MAX - 1, self.until.or(Some(TIME)));
        // The exam leaves out most seeds of one kind, so its failures have other rates.
        let prefers_short_terms = tested.program.offers(Capability::VisibleState);
        let name = if prefers_short_terms { "exam".to_owned() } else { usual.name.clone() };
        let enough = if self.until.is_none() { Enough::Events(EVENTS) } else { Enough::Never };
        let are_wanted = self.only.is_empty() && self.until != Some(Duration::ZERO);
        are_wanted.then_some(Seeds { name, enough, prefers_short_terms, ..usual })
    }

    /// Whether these answers make the random runs useless.
    fn ends_after(&self, asked: &Asked) -> bool {
        // A failed question is what gets explained, so its reader need not wait for more.
        let has_cause = asked.has_failed() && !self.verbose && !self.json;
        asked.is_hopeless || has_cause && self.until.is_none()
    }
}

/// Asks the questions, and then runs random clusters.
///
/// # Errors
/// When the implementation cannot be run, or the page cannot be written.
pub(super) fn exam(arguments: &Arguments, output: &mut Output) -> Result<Exit, Mistake> {
    let Arguments { only, options, json, .. } = arguments;
    let implementation = &arguments.implementation.or_usual();
    let gate = &options.open_gate(&None)?;
    let tested = &implementations::tested(implementation)?;
    // A test that asks the questions leaves signals to its runner.
    let interrupt =
        if implementations::known().is_program { Interrupt::watch()? } else { Interrupt::default() };
    let build = Build::of(&[tested.name().to_owned()])?;
    let seeds = arguments.seeds(tested);
    let has_seeds = seeds.is_some();
    // Every question steers elections or messages, which a service does not show.
    let is_service = tested.program.declaration().service.is_some();
    let shown = match arguments {
        Arguments { json: true, .. } => Shown::Json,
        Arguments { verbose: false, .. } if !is_service => Shown::Row,
        _ => Shown::Text,
    };
    if is_service {
        let notice = format!("{} is a service, for which the exam has no questions", tested.name());
        if !has_seeds {
            return Err(Mistake::with_advice(notice, "remove --only and --until 0 to start the random runs"));
        }
        if !json {
            output.lines(format_args!("{notice}\n\n{RUNS_BEGIN}"));
        }
    }

    let command = invocation::command();
    let ask_again = |options: &str| arguments.command(command, implementation, options);
    let on_answers = &|asked: &Asked, output: &mut Output| {
        print_answers(
            arguments,
            &asked.answers,
            &*tested.program,
            &Table::of(&asked.answers, &*tested.program, arguments.detail(), &ask_again),
            output,
        );
        let has_runs = has_seeds && !arguments.ends_after(asked);
        if has_runs && shown == Shown::Text {
            output.lines(format_args!("\n{RUNS_BEGIN}"));
        }
        has_runs
    };
    let has_report_files = options.report_files.are_wanted();
    let shrinking = options.shrinking(has_report_files, shown);
    let questions = &if is_service { Vec::new() } else { arguments.questions() };
    let search = Search { tested, gate, questions, seeds, shrinking, interrupt: interrupt.cutoff(None) };
    let Watched { found, code, .. } = Watch { on_answers, ..Watch::new(shown) }.run(search, None, output);

    let Asked { answers, warnings, .. } = &found.asked;
    let table = Table::of(answers, &*tested.program, arguments.detail(), &ask_again);
    let questions = Questions { counts: table.counts() };
    let mut exit = Exit::from(found.outcome());
    let mut unwritten = Vec::from_iter(found.unaccepted.clone().map(Mistake::Known));
    let mut warnings = warnings.clone();
    let mut findings = FindingsText::default();
    let mut runs = None;
    if found.runs.is_some() {
        let exploration = &Exploration {
            is_verbose: arguments.verbose,
            has_report_files,
            questions: Some(questions),
            ..Exploration::of(tested.name(), Some(tested), &found, &code, Stamp::of([&build]))
        };
        if shown == Shown::Row {
            let failures = exploration.save(FOLDER.as_ref(), shrinking.effort);
            findings = summary::findings(exploration, &failures);
            runs =
                Some(runs::summarize(exploration, &findings.overview, &failures, !found.asked.has_failed()));
            unwritten.extend(failures.into_iter().filter_map(|failure| failure.unwritten));
            let is_new = |new: &&Warning| found.asked.warnings.iter().all(|known| known.rule() != new.rule());
            warnings.extend(found.warnings.iter().filter(is_new).cloned());
        } else {
            let printed = exploration.print(FOLDER.as_ref(), shrinking.effort, *json, output);
            exit = exit.max(printed.0);
            findings = printed.1;
            runs = Some(runs::in_a_row(found.outcome_of_runs(), "the random runs above"));
        }
    }
    if is_service {
        output.report(&if *json { Vec::new() } else { found.known.lines() });
        output.flush();
        return Ok(output.written(
            exit,
            unwritten.into_iter().map(Err).chain([options.report_files.write(&findings, &[])]),
        ));
    }

    let mut ending = Ending {
        table: &table,
        under_test: &UnderTest { tested, gate },
        warnings: &warnings,
        overall: &found.overall(),
        runs: runs.as_ref(),
        scenario_file: None,
    };
    let stamp = Stamp::of([&build]);
    // Programs that ask a single question read its line as the last one, and expect nothing else.
    if !json || only.is_empty() {
        // Saving and explaining both play the question again.
        interrupt.cutoff(None).enter(|| {
            unwritten.extend(save_cause(&mut ending).err());
            if !json {
                output.report(&ending.lines(Some(stamp.line())));
            } else if runs.is_none() {
                // Otherwise the summary of the random runs is also that of the exam.
                let summary = Object::default().with("implementation", tested.name()).with("origin", &stamp);
                let summary = summary.with_known(&found.known).with_objection(&found);
                output.json(
                    &questions
                        .add_to(summary.with("blind_spots", messages::unrecognised(&found.evidence)), &found),
                );
            }
        });
    }
    if has_report_files {
        output.flush();
        if shown == Shown::Row || runs.is_none() {
            findings.add_known(&found.known, tested.name());
        }
        findings.overview.figures.extend(runs.is_none().then(|| stamp.line()));
        findings::add_questions(&mut findings, &ending, answers, tested.name());
        unwritten.extend(options.report_files.write(&findings, &table.rows()).err());
    }
    Ok(output.written(exit, unwritten.into_iter().map(Err)))
}

/// Saves the question that the report explains as a scenario.
///
/// # Errors
/// Returns an error if the scenario cannot be written.
fn save_cause(ending: &mut Ending<'_>) -> Result<(), Mistake> {
    let Some((name, scenario)) = ending.cause_as_scenario() else { return Ok(()) };
    let implementation = scenario.implementation().map(str::to_owned);
    let path =
        files::free_scenario_path(&Path::new(FOLDER).join(format!("{name}.ron")), implementation.as_slice());
    files::write(files::OutputKind::Run, &path, &generated::stamped(scenario.source()))?;
    ending.scenario_file = Some(path.display().to_string());
    Ok(())
}

/// Prints what is known before the random runs begin.
fn print_answers(
    arguments: &Arguments,
    answers: &[Answer],
    program: &dyn Implementation,
    table: &Table<'_>,
    output: &mut Output,
) {
    for answer in answers.iter().filter(|_| arguments.trace).flat_map(Answer::cases) {
        output.line(format_args!("question {}", answer.question.title()));
        render::trace(output, &answer.trace);
        output.line("");
    }
    if arguments.json {
        answers.iter().for_each(|answer| output.json(&json_line(answer, table.result(answer), program)));
    } else {
        output.report(&table.lines());
    }
    output.flush();
}

/// The line of JSON for an answer.
fn json_line(answer: &Answer, result: &str, program: &dyn Implementation) -> Object {
    let question = &answer.question;
    Object::default()
        .with("question", question.name())
        .with("chapter", question.chapter)
        .with("rule", question.rule())
        .with("result", result)
        .with_any("decisive", answer.violation().map(|_| answer.was_decisive))
        .with("seen", question.scenario.seen())
        .with_verdict(&answer.verdict())
        .with_any("known", answer.is_known().then_some(true))
        .with_any("deterministic", answer.is_unrepeatable.then_some(false))
        .with_list("warnings", &Answer::warnings(std::slice::from_ref(answer), program))
        .with_any("variant", question.scenario.variant.as_ref())
        .with_list("deviations", &answer.deviations())
        .with_list("untested_cases", &answer.untested_cases())
}
