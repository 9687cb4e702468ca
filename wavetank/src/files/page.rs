//! Renders runs as an HTML trace. Servers appear side by side, time flows downwards, and messages
//! are drawn as arrows. The result is a single file that works offline.
//!
//! The file embeds the events as JSON, in the same format as `--json`, and the scripts in `page/`
//! render them. Read the scripts in this order:
//!
//! 1. `events.js` selects the events to show, and adds their annotations.
//! 2. `logs.js` represents a log at one event.
//! 3. `history.js` computes the state of every server at each event.
//! 4. `facts.js` does the same for the Raft groups of a service.
//! 5. `violation.js` finds the servers, entries and interval that the violation is about.
//! 6. `lanes.js` draws the visible part of the trace.
//! 7. `servers.js` shows the state of the servers at the selected event.
//! 8. `columns.js` chooses the indexes for which the grid has room.
//! 9. `grid.js` draws the servers' logs, aligned by index.
//! 10. `topics.js` names the kinds of events that a reader looks for, and counts them.
//! 11. `overview.js` finds the leaders, faults and clients' results of the whole run.
//! 12. `strip.js` draws those along a time axis.
//! 13. `story.js` shows the events that lead up to the violation.
//! 14. `search.js` finds events by their text or topic.
//! 15. `clipboard.js` copies commands and scenarios.
//! 16. `table.js` lists multiple runs.
//! 17. `report.js` shows the findings of an exploration or an exam.
//! 18. `difference.js` finds and marks the words in which two runs differ.
//! 19. `sides.js` shows two runs side by side, and moves them together.
//! 20. `page.js` implements the controls.

use std::collections::BTreeMap;

use serde::Serialize;
use serde_json::Value;
use wavetank_process::RequestId;
use wavetank_sim::{
    checking::{checks::About, invariants, members::Members},
    cluster::{
        backdrop::Annotation,
        event::{Event, What},
    },
    failure::story,
    random::run::Verdict,
};

use super::scenario::{Pieces, Scenario};
use crate::{run_summary, service_report};

/// A run to render in an HTML trace.
#[derive(Clone, Debug)]
pub struct Drawing<'a> {
    /// The run's title, such as `seed 17 of raft-core`.
    pub name: String,
    /// The run's verdict.
    pub verdict: Verdict,
    /// The initial cluster membership.
    pub members: Members,
    /// All events of the run.
    pub trace: &'a [Event],
    /// The scenario that produced the run, if any.
    pub scenario: Option<&'a Scenario>,
    /// The command that reproduces the run.
    pub command: String,
}

/// One of many runs, for a page that begins with a table.
#[cfg(feature = "cli")]
pub(crate) struct Row<'a> {
    /// The heading under which the run is listed, unless it fails.
    pub(crate) chapter: &'a str,
    /// The name by which commands know the run, if that is not its title.
    pub(crate) id: Option<&'a str>,
    /// How it came out, in a word or two.
    pub(crate) result: &'a str,
    /// Explains that result, if it needs an explanation.
    pub(crate) meaning: Option<&'a str>,
    /// Why the run has no result. The page shows this instead of the verdict's message.
    pub(crate) reason: Option<String>,
    pub(crate) drawing: Drawing<'a>,
}

/// One side of a comparison between two runs.
#[cfg(feature = "cli")]
#[derive(Debug)]
pub(crate) struct Side<'a> {
    /// The run's title.
    pub name: &'a str,
    /// The run's events, in the same format as `--json`.
    pub trace: &'a [Value],
    /// What the HTML trace shows in addition to the events. A stored trace has none.
    pub annotations: Option<&'a [Annotation]>,
    /// The first event that differs, or `None` if this run had already ended.
    pub parts_at: Option<u64>,
    /// A description of how this run differs from the other one at that event, or of its verdict.
    pub knows: String,
    /// The verdict, if that is what `knows` describes.
    pub verdict: Option<&'a Verdict>,
}

/// A run, in the form in which the page's scripts read it.
#[derive(Serialize)]
struct DrawnRun<'a, E> {
    #[serde(flatten)]
    facts: Facts<'a>,
    trace: Vec<&'a E>,
}

/// What the page shows beside the trace.
#[derive(Default, Serialize)]
struct Facts<'a> {
    name: &'a str,
    command: &'a str,
    verdict: &'static str,
    /// For one of two runs that differ: its own verdict, if `message` describes that.
    own_verdict: Option<&'static str>,
    /// The event to show first, if it is not the violation.
    opens_at: Option<u64>,
    /// The check that failed.
    check: Option<&'a str>,
    /// The violation's message, or why the run was inconclusive.
    message: Option<String>,
    /// The servers and indexes that the violation is about.
    about: Option<&'a About>,
    /// The operations that the violation names. They are not in the JSON of `about`.
    operations: &'a [RequestId],
    /// How a server breaks that rule, if it does so by doing nothing.
    omission: Option<invariants::Omission>,
    /// What happened to a service, in plain words.
    headline: Option<String>,
    promise: Option<String>,
    /// The explanation of the violation.
    story: Vec<StoryLine>,
    /// The events of the story and the violation, as positions in the trace.
    path: Vec<usize>,
    scenario: Option<Pieces<'a>>,
    members: String,
    /// The members after each change, by its position in the trace. The event's JSON has older wording.
    later_members: BTreeMap<usize, String>,
    settings: Option<String>,
    is_service: bool,
    /// `None` if only the run's JSON trace is known.
    annotations: Option<&'a [Annotation]>,
    /// Where the run stands in the table, if the page has one.
    row: Option<Value>,
}

/// A line of the explanation, and the position of its event in the trace.
#[derive(Serialize)]
struct StoryLine {
    text: String,
    is_step: bool,
    place: Option<usize>,
}

#[cfg(feature = "cli")]
impl<'a> From<&'a Side<'a>> for DrawnRun<'a, Value> {
    fn from(side: &'a Side<'a>) -> Self {
        let facts = Facts {
            name: side.name,
            verdict: "differs",
            opens_at: Some(side.parts_at.unwrap_or(u64::MAX)),
            own_verdict: side.verdict.map(verdict_name),
            message: Some(side.knows.clone()),
            annotations: side.annotations,
            ..Facts::default()
        };
        // A stored trace ends with a summary, which has no kind. Earlier versions wrote `begun` before each step.
        let is_event = |line: &&Value| line["kind"].as_str().is_some_and(|kind| kind != "begun");
        Self { facts, trace: side.trace.iter().filter(is_event).collect() }
    }
}

impl<'a> From<&'a Drawing<'a>> for DrawnRun<'a, Event> {
    fn from(drawing: &'a Drawing<'a>) -> Self {
        let Drawing { name, verdict, members, trace, scenario, command } = drawing;
        let shown = trace.iter().filter(|event| event.what.is_in_json()).collect::<Vec<_>>();
        let mut facts = Facts {
            name,
            command,
            verdict: verdict_name(verdict),
            scenario: scenario.map(Scenario::pieces),
            members: members.to_string(),
            later_members: later_members(&shown),
            settings: settings(drawing),
            is_service: service_report::is_of_service(trace),
            annotations: Event::annotations(trace),
            ..Facts::default()
        };
        match verdict {
            Verdict::Pass => (),
            Verdict::Inconclusive(reason) => facts.message = Some(reason.message.clone()),
            Verdict::Fail(violation) => {
                let place = |event: &Event| shown.iter().position(|other| std::ptr::eq(*other, event));
                let lines = story::for_report(violation, trace).into_iter();
                facts.check = Some(&violation.check);
                facts.message = Some(violation.message.trim_end().to_owned());
                facts.about = Some(&violation.about);
                facts.operations = &violation.about.operations;
                let rule = violation.cause.rule().and_then(|rule| invariants::find(rule).ok());
                facts.omission = rule.and_then(|rule| rule.omission);
                facts.headline = service_report::headline(violation, trace);
                facts.promise = service_report::invariant(violation, trace)
                    .or_else(|| invariants::of(&violation.check).map(str::to_owned));
                if let Some(story::Stall { seen, rule, .. }) = story::Stall::of(violation, trace) {
                    facts.headline = Some(seen);
                    facts.promise = Some(format!("{rule}."));
                }
                facts.story = lines
                    .map(|(level, line)| StoryLine {
                        is_step: level == story::Level::Step,
                        place: line.event.and_then(place),
                        text: line.text,
                    })
                    .collect();
                let broken = shown.iter().position(|event| matches!(event.what, What::Violation { .. }));
                facts.path = facts.story.iter().filter_map(|line| line.place).chain(broken).collect();
            }
        }
        Self { facts, trace: shown }
    }
}

fn verdict_name(verdict: &Verdict) -> &'static str {
    match verdict {
        Verdict::Pass => "pass",
        Verdict::Inconclusive(_) => "inconclusive",
        Verdict::Fail(_) => "fail",
    }
}

fn later_members(trace: &[&Event]) -> BTreeMap<usize, String> {
    let changes = trace.iter().enumerate().filter_map(|(place, event)| match &event.what {
        What::Members { members, .. } => Some((place, members.to_string())),
        _ => None,
    });
    changes.collect()
}

/// Describes the cluster of a run, and the settings that its scenario has changed.
pub(crate) fn settings(Drawing { trace, scenario, .. }: &Drawing<'_>) -> Option<String> {
    let cluster = run_summary::cluster(&Event::backdrop(trace)?.options, trace);
    Some(match scenario.and_then(Scenario::settings) {
        Some(changed) => format!("{cluster}; the scenario sets {changed}"),
        None => cluster,
    })
}

/// Renders the runs as an HTML trace that initially shows the first run.
pub fn page(title: &str, runs: &[Drawing<'_>]) -> String {
    fill(title, &(), &runs.iter().map(DrawnRun::from).collect::<Vec<_>>())
}

/// A page that opens with a table of these runs.
#[cfg(feature = "cli")]
pub(crate) fn with_table(title: &str, rows: &[Row<'_>]) -> String {
    with_report(title, &(), rows)
}

/// A run in the form in which a report embeds it.
#[cfg(feature = "cli")]
pub(crate) fn drawn(drawing: &Drawing<'_>) -> Box<serde_json::value::RawValue> {
    serde_json::value::to_raw_value(&DrawnRun::from(drawing)).expect("a trace can be written as JSON")
}

/// A page that opens with the data for `report.js`, and then has a table of these runs.
#[cfg(feature = "cli")]
pub(crate) fn with_report(title: &str, report: &impl Serialize, rows: &[Row<'_>]) -> String {
    let runs = rows.iter().map(|Row { chapter, id, result, meaning, reason, drawing }| {
        let mut run = DrawnRun::from(drawing);
        if let Some(reason) = reason {
            run.facts.message = Some(format!("{result}: {reason}"));
        }
        let reason = reason.as_ref().or(run.facts.message.as_ref());
        let reason = reason.and_then(|text| text.lines().next()).unwrap_or_default();
        run.facts.row = Some(serde_json::json!({
            "chapter": chapter,
            "id": id,
            "result": result,
            "meaning": meaning,
            "reason": reason,
        }));
        run
    });
    fill(title, report, &runs.collect::<Vec<_>>())
}

/// Renders two runs side by side as an HTML trace, starting at their first difference.
#[cfg(feature = "cli")]
pub(crate) fn side_by_side(title: &str, sides: &[Side<'_>; 2]) -> String {
    fill(title, &(), &sides.each_ref().map(DrawnRun::from))
}

fn embedded(data: &impl Serialize) -> String {
    let data = serde_json::to_string(data).expect("a trace can be written as JSON");
    // HTML ends a script element at `</script`, and treats `<!--` in it specially.
    data.replace('<', "\\u003c")
}

fn fill(title: &str, report: &impl Serialize, runs: &[impl Serialize]) -> String {
    let scripts = [
        include_str!("page/events.js"),
        include_str!("page/logs.js"),
        include_str!("page/history.js"),
        include_str!("page/facts.js"),
        include_str!("page/violation.js"),
        include_str!("page/lanes.js"),
        include_str!("page/servers.js"),
        include_str!("page/columns.js"),
        include_str!("page/grid.js"),
        include_str!("page/topics.js"),
        include_str!("page/overview.js"),
        include_str!("page/strip.js"),
        include_str!("page/story.js"),
        include_str!("page/search.js"),
        include_str!("page/clipboard.js"),
        include_str!("page/table.js"),
        include_str!("page/report.js"),
        include_str!("page/difference.js"),
        include_str!("page/sides.js"),
        include_str!("page/page.js"),
    ];
    let title = title.replace('&', "&amp;").replace('<', "&lt;");
    let page = include_str!("page/page.html");
    let (head, rest) = page.split_once("<!-- data -->").expect("the page has a place for the data");
    let head = head.replace("/* style */", include_str!("page/page.css")).replace("<!-- title -->", &title);
    let rest = rest.replace("/* scripts */", &scripts.concat()).replace("<!-- report -->", &embedded(report));
    [head, embedded(&runs), rest].concat()
}
