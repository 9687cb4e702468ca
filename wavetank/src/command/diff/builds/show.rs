//! `--show`: draws both builds in one example of a comparison.
//!
//! The new build's own run may never come to the example's input. So both sides are runs of the old build, and in the
//! second one, the server switches to the new build at that input.

use std::path::Path;

use serde_json::Value;
use wavetank_sim::{
    cluster::event::{Event, What},
    random::run::Verdict,
};

use crate::{
    command::{
        exit::Exit,
        files::{self, OutputKind},
        input,
        mistake::Mistake,
        output::Output,
    },
    comparison::{
        Builds, LOG_TARGET,
        run_name::{RunName, find_case},
    },
    files::page::{self, Side},
};

/// An example of a comparison.
#[derive(Clone, Debug)]
pub(super) struct Shown {
    run: RunName,
    /// The input at which the builds differ. `None` if their verdicts do.
    input: Option<u64>,
}

/// One of the two runs in the HTML trace.
struct Drawn {
    name: String,
    trace: Vec<Event>,
    /// What the build does at the event that is shown first, or how its run ends.
    words: String,
    /// The verdict, if that is what `words` describes.
    verdict: Option<Verdict>,
}

impl Shown {
    /// Parses `17`, `17@120`, `QUESTION/2` or `QUESTION/2@120`.
    pub(super) fn parse(text: &str) -> Result<Self, String> {
        let parse = || {
            let (run, input) = match text.split_once('@') {
                Some((run, input)) => (run, Some(input.parse().ok()?)),
                None => (text, None),
            };
            let Some((name, case)) = run.split_once('/') else {
                return Some(Self { run: RunName::Seed(input::seed(run)?), input });
            };
            let case = case.parse().ok()?;
            find_case(name, case)?;
            Some(Self { run: RunName::Question { name: name.to_owned(), case }, input })
        };
        parse()
            .ok_or_else(|| "expected an example from the report of this version, such as 17@120".to_owned())
    }

    /// Writes the HTML trace.
    ///
    /// # Errors
    /// When the builds do not differ in this example, or the file cannot be written.
    pub(super) fn draw(&self, builds: &Builds, path: &Path, output: &mut Output) -> Result<Exit, Mistake> {
        let (drawn, event) = match self.input {
            Some(input) => self.at_input(builds, input)?,
            None => self.own_runs(builds),
        };
        let traces = drawn.each_ref().map(|side| as_json(&side.trace));
        let sides = [0, 1].map(|side| Side {
            name: &drawn[side].name,
            trace: &traces[side],
            annotations: Event::annotations(&drawn[side].trace),
            parts_at: event,
            knows: drawn[side].words.clone(),
            verdict: drawn[side].verdict.as_ref(),
        });
        let title = format!("both builds in {}", self.run);
        files::write(OutputKind::Page, path, &page::side_by_side(&title, &sides))?;
        output.line(format_args!("{} shows {title}", path.display()));
        Ok(Exit::Passed)
    }

    /// The two sides, and the event at which the server gets the input.
    fn at_input(&self, builds: &Builds, input: u64) -> Result<([Drawn; 2], Option<u64>), Mistake> {
        let (switched, example) = builds.switched_at(&self.run, input);
        let example = example.ok_or_else(|| {
            Mistake::with_advice(
                format!("the builds do not differ at input {input} of {}", self.run),
                "a build may have changed since the report. Compare them again, without --show and --html",
            )
        })?;
        let old = self.run.play(&builds.old, true).trace;
        let is_mark =
            |event: &&Event| matches!(&event.what, What::Logged { line, .. } if line.target == LOG_TARGET);
        // The mark is missing if the process has logged too much.
        let mark = switched.trace.iter().find(is_mark).map(|mark| mark.event);
        let event = mark.or_else(|| first_difference(&old, &switched.trace));
        let words = |side: &[String]| {
            let reaction = if side.is_empty() { "it does not".to_owned() } else { side.join("\n") };
            format!("{}\n{reaction}", example.situation)
        };
        let name = format!("{} switches to the new build", example.server);
        let sides = [
            Drawn {
                name: "the old build".to_owned(),
                trace: old,
                words: words(&example.sides[0]),
                verdict: None,
            },
            Drawn { name, trace: switched.trace, words: words(&example.sides[1]), verdict: None },
        ];
        Ok((sides, event))
    }

    /// Each build's own run, and the event from which they differ.
    fn own_runs(&self, builds: &Builds) -> ([Drawn; 2], Option<u64>) {
        let sides = [("the old build", &builds.old), ("the new build", &builds.new)].map(|(name, tested)| {
            let played = self.run.play(tested, true);
            let words = match &played.verdict {
                Verdict::Pass => "No violations found.".to_owned(),
                Verdict::Fail(violation) => format!("{}: {}", violation.check, violation.finding()),
                Verdict::Inconclusive(doubt) => doubt.to_string(),
            };
            Drawn { name: name.to_owned(), trace: played.trace, words, verdict: Some(played.verdict) }
        });
        let event = first_difference(&sides[0].trace, &sides[1].trace);
        (sides, event)
    }
}

fn first_difference(old: &[Event], new: &[Event]) -> Option<u64> {
    // What a Raft logs may differ between equal runs.
    let counts = |event: &&Event| event.what.is_in_json() && !matches!(event.what, What::Logged { .. });
    let mut pairs = old.iter().filter(counts).zip(new.iter().filter(counts));
    pairs.find(|(old, new)| old != new).map(|(old, new)| old.event.min(new.event))
}

fn as_json(trace: &[Event]) -> Vec<Value> {
    let shown = trace.iter().filter(|event| event.what.is_in_json());
    shown.map(|event| serde_json::to_value(event).expect("events are data")).collect()
}
