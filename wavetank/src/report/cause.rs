//! The beginning of a report: the first thing that went wrong, the server that did it, and the rule that forbids it.
//!
//! Most checks fire at that very event. A stall is only noticed by its consequence, so its diagnosis comes first.

use wavetank_sim::{
    checking::checks::{StallDiagnosis, Violation},
    cluster::event::{Event, What},
    failure::story::{self, Stall},
};

use super::{
    Line, MAX_CHARACTERS, MAX_CRASH_LINE, MAX_SENTENCE, cut, in_one_line, indented, invariant, message_lines,
    paragraph, time_limit, waits,
};

/// The most events that are quoted with a diagnosis. The steps show all of them.
const QUOTED_EVENTS: usize = 3;

pub(super) fn cause(violation: &Violation, trace: &[Event]) -> Vec<Line> {
    let limit = time_limit(trace).map(paragraph).unwrap_or_default();
    let diagnosis = stall(violation, trace);
    let finding = if diagnosis.is_empty() {
        let rivals = story::rival_entries(violation, trace);
        let rivals =
            rivals.iter().flat_map(|rival| paragraph(&format!("    {}", cut(rival, MAX_CHARACTERS))));
        let invariant = invariant(violation, trace).map(|text| paragraph(&format!("invariant: {text}")));
        [message(violation), rivals.collect(), limit, invariant.unwrap_or_default()].concat()
    } else {
        let mut consequence = message(violation);
        consequence.insert(0, Line::plain("as a result:"));
        [diagnosis, consequence, limit].concat()
    };
    let notes = [earlier_warning(violation, trace), allowed_rules(violation)].concat();
    [finding, notes, waits(violation, trace), known_bugs(trace)].concat()
}

/// What went wrong first, in a sentence.
pub(crate) fn first_finding(violation: &Violation) -> &str {
    match violation.cause.diagnosis() {
        StallDiagnosis::Found { seen, .. } => seen,
        StallDiagnosis::NotExamined | StallDiagnosis::NotFound => {
            violation.message.lines().next().unwrap_or_default()
        }
    }
}

/// Where progress stops, if the violation is that a cluster is stuck.
pub(crate) fn stall(violation: &Violation, trace: &[Event]) -> Vec<Line> {
    let Some(Stall { seen, rule, culprit, evidence, .. }) = Stall::of(violation, trace) else {
        return Vec::new();
    };
    let quoted = evidence.iter().take(QUOTED_EVENTS).map(|place| format!("    {}", trace[*place].what));
    [
        indented(&format!("where it is stuck: {}", cut(&seen, MAX_SENTENCE))),
        paragraph(&format!("broken rule: {rule}")),
        paragraph(&format!("broken by: {culprit}")),
        quoted.map(|event| Line::plain(in_one_line(&event))).collect(),
    ]
    .concat()
}

fn message(violation: &Violation) -> Vec<Line> {
    let longest = match violation.cause.panic() {
        // A log line in JSON has its reason at the end.
        Some(panic) if panic.is_program => MAX_CRASH_LINE,
        Some(_) => MAX_CHARACTERS,
        None => MAX_SENTENCE,
    };
    // The steps end with the message that was sent.
    message_lines(violation.finding(), longest)
}

/// If something does not happen, a rule that only warns may have shown the reason. It is the last such rule.
fn earlier_warning(violation: &Violation, trace: &[Event]) -> Vec<Line> {
    let warning = trace.iter().rev().find_map(|event| match &event.what {
        What::Warning { rule, message } if event.event < violation.event => {
            Some((event.event, rule, message))
        }
        _ => None,
    });
    let Some((event, rule, message)) = warning.filter(|_| violation.is_inaction()) else {
        return Vec::new();
    };
    paragraph(&format!(
        "note: event {event} broke `{rule}`, which only warns: {}",
        cut(message, MAX_CHARACTERS)
    ))
}

fn allowed_rules(Violation { cause, about, .. }: &Violation) -> Vec<Line> {
    match (cause.allowed_rule(), &about.after[..]) {
        (Some(rule), _) => paragraph(&format!("note: the last response broke {rule}, which this run allows")),
        (None, []) => Vec::new(),
        (None, rules) => paragraph(&format!(
            "note: this run may break {}, so this failure may be a consequence of that",
            rules.join(" and ")
        )),
    }
}

/// Points to the known failures of the library, if its adapter lists them.
fn known_bugs(trace: &[Event]) -> Vec<Line> {
    let Some(file) = Event::backdrop(trace).and_then(|it| it.vocabulary.known_failures.as_ref()) else {
        return Vec::new();
    };
    paragraph(&format!(
        "note: this library has known bugs. To accept them, copy {file}, and pass it to \
         `Harness::known_failures` or `--known`"
    ))
}
