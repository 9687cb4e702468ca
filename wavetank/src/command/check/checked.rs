//! Prints the verdict for a history as text, JSON or an HTML report.

use std::{path::Path, sync::atomic::Ordering};

use linearizability::{
    Confirmation, OperationId, Precision, Report, UnknownReason, Verdict, Violation,
    formats::{CUT_OFF, LeftOut, NOT_FROM_WRITER, Order, UNCLOSED},
    printable::list,
};

use super::{
    super::{
        exit::Exit,
        files,
        mistake::Mistake,
        output::Output,
        render::{Object, count, duration, number},
        style::{FAILED, OPEN, PASSED},
    },
    Task,
    doubt::Doubt,
    otherwise::Otherwise,
    recorded::{Recorded, Summary},
};
use crate::evidence::{Evidence, JobVerdict, Lack, Reason, Topic};

/// A history and its verdict.
pub(super) struct CheckedHistory<'a> {
    pub(super) task: &'a Task<'a>,
    pub(super) recorded: &'a dyn Recorded,
    pub(super) report: Report,
    /// Why the history does not pass, although it is linearizable.
    pub(super) doubt: Option<Doubt>,
    /// A different verdict, if other options for what the file leaves open lead to one.
    pub(super) otherwise: Option<Otherwise>,
}

impl CheckedHistory<'_> {
    fn evidence(&self) -> Evidence {
        let mut evidence = Evidence::default();
        evidence.claim(Topic::Operation);
        evidence.saw(Topic::Operation, "answered", self.recorded.summary().completed);
        let undecided = match &self.report.verdict {
            Verdict::Unknown { reason, .. } => Some(reason.to_string()),
            Verdict::Linearizable { .. } | Verdict::Violation(_) => None,
        };
        for why in undecided.into_iter().chain(self.doubt.map(|doubt| doubt.to_string())) {
            evidence.lacks(
                Topic::File,
                self.task.path.display().to_string(),
                Reason::Other,
                Lack::doubt(why),
            );
        }
        evidence
    }

    fn verdict(&self) -> JobVerdict {
        self.evidence().verdict(matches!(self.report.verdict, Verdict::Violation(_)))
    }

    /// Prints the verdict, and writes the page if requested.
    pub(super) fn print_and_draw(&self, output: &mut Output) -> Exit {
        let (arguments, remarks) = (self.task.arguments, self.remarks());
        let drawn = arguments.html.as_ref().map(|page| self.draw(page, &remarks));
        if arguments.json {
            self.print_json(&remarks, output);
        } else {
            self.print(&remarks, output);
        }
        output.written(self.verdict().into(), drawn)
    }

    /// What the verdict rests on, in sentences.
    fn remarks(&self) -> Vec<String> {
        let mut remarks = Vec::new();
        if let Verdict::Violation(violation) = &self.report.verdict
            && let Precision::AtMost { undecided_keys } = &violation.precision
        {
            remarks.push(format!(
                "The budget ran out before an earlier violation could be ruled out for these keys: {}.",
                list(undecided_keys)
            ));
        }
        if let Verdict::Unknown { reason, undecided_keys } = &self.report.verdict
            && !matches!(reason, UnknownReason::Contradiction { .. })
        {
            remarks.extend(self.recorded.repeat(undecided_keys));
        }
        remarks.extend(self.report.merged_keys.iter().map(|keys| {
            format!("These keys were checked together because of multi-key operations: {}.", list(keys))
        }));
        if self.recorded.summary().order == Order::Time && !self.task.arguments.by_time {
            remarks.push("The events in the file were out of order, so they were sorted by time.".to_owned());
        }
        remarks.extend(self.otherwise.as_ref().map(ToString::to_string));
        remarks
    }

    /// Writes the page.
    fn draw(&self, page: &Path, remarks: &[String]) -> Result<(), Mistake> {
        let title = self.task.path.display().to_string();
        let doubt = self.doubt.map(|doubt| format!("The result is inconclusive: {doubt}."));
        let text = self.recorded.page(&title, doubt.as_deref(), remarks, &self.report);
        files::write_page("HTML report", page, &text)
    }

    fn print_json(&self, remarks: &[String], output: &mut Output) {
        let (verdict, first_violating_event) = match &self.report.verdict {
            _ if self.verdict() == JobVerdict::Passed => ("linearizable", None),
            Verdict::Violation(violation) => ("violation", Some(violation.first_bad.0)),
            Verdict::Linearizable { .. } | Verdict::Unknown { .. } => ("unknown", None),
        };
        let Summary { events, completed, contents, .. } = self.recorded.summary();
        let line = Object::default()
            .with("file", self.task.path.display().to_string())
            .with("verdict", verdict)
            .with("first_violating_event", first_violating_event)
            .with("lines", contents.lines)
            .with("events", events)
            .with("completed_operations", completed)
            .with("nothing_checked", matches!(self.doubt, Some(Doubt::NoAnswer | Doubt::Vacuous)))
            .with("left_out", &contents.left_out)
            .with_any("otherwise", self.otherwise.as_ref())
            .with_any("remarks", Some(remarks).filter(|remarks| !remarks.is_empty()));
        output.json(&match &self.report.verdict {
            Verdict::Linearizable { .. } => {
                line.with_any("reason", self.doubt.map(|doubt| doubt.to_string()))
            }
            Verdict::Violation(violation) => {
                let Violation { keys, precision, core, confirmation, story, .. } = &**violation;
                let undecided_keys = match precision {
                    Precision::Exact => None,
                    Precision::AtMost { undecided_keys } => Some(undecided_keys),
                };
                line.with("key", keys.join(", "))
                    // Whether it is certain that this is the first impossible event.
                    .with("exact", undecided_keys.is_none())
                    .with_any("undecided_keys", undecided_keys)
                    .with("core", core.iter().map(|OperationId(id)| *id).collect::<Vec<_>>())
                    // Whether a second, independent search confirmed the violation.
                    .with("confirmed", *confirmation != Confirmation::Nothing)
                    .with("story", format!("{story}\n"))
            }
            Verdict::Unknown { reason, undecided_keys } => line
                .with("reason", reason.to_string())
                .with("undecided_keys", undecided_keys)
                .with("nodes", self.report.cost.nodes),
        });
    }

    fn print(&self, remarks: &[String], output: &mut Output) {
        let Self { task, recorded, report: Report { verdict, .. }, .. } = self;
        let operations = count(recorded.summary().operations, "operation");
        let what = format!("{}, {}, {operations}", task.path.display(), task.format.name());
        match verdict {
            _ if self.verdict() == JobVerdict::Passed => {
                output.styled(PASSED, "linearizable", format_args!("  {what}"));
            }
            Verdict::Linearizable { .. } => {
                output.styled(OPEN, "unknown", format_args!("  {what}"));
                if let Some(doubt) = self.doubt {
                    output.line(format_args!("  {doubt}"));
                    output.hint(doubt.advice());
                }
            }
            Verdict::Violation(violation) => {
                let Violation { first_bad, story, core, precision, .. } = &**violation;
                let at = if *precision == Precision::Exact { "at" } else { "at or before" };
                output.styled(FAILED, "VIOLATION", format_args!(" {at} {first_bad}  {what}"));
                for line in story.to_string().lines() {
                    output.line(format_args!("  {line}"));
                }
                // `--verbose` lists all names.
                if !task.arguments.verbose {
                    for line in recorded.who_did(core) {
                        output.line(format_args!("  {line}"));
                    }
                }
            }
            Verdict::Unknown { reason, undecided_keys } => {
                output.styled(OPEN, "unknown", format_args!("  {what}"));
                output.line(format_args!(
                    "  {reason} before these keys were fully checked: {}",
                    list(undecided_keys)
                ));
                match (reason, task.arguments.until) {
                    (UnknownReason::Nodes { .. }, Some(until)) if task.is_late.load(Ordering::Relaxed) => {
                        output.hint(format_args!("timed out after {}; increase --until", duration(until)));
                    }
                    (UnknownReason::Nodes { budget }, _) => {
                        let more = budget.saturating_mul(10);
                        output.hint(format_args!("try a larger budget, such as --budget {more}"));
                    }
                    (UnknownReason::Contradiction { .. }, _) => {
                        output.hint("please file a bug report and attach this history");
                    }
                    // A larger budget of nodes would not help, and there is none for memory.
                    (UnknownReason::Bytes { .. }, _) => (),
                }
            }
        }
        remarks.iter().for_each(|remark| output.line(format_args!("  {remark}")));
        self.print_left_out(output);
    }

    /// Prints what was left out of the history. Without `--verbose`, only lines that should have
    /// been events are listed.
    fn print_left_out(&self, output: &mut Output) {
        let Summary { events, notes, contents, names, .. } = self.recorded.summary();
        let is_verbose = self.task.arguments.verbose;
        if is_verbose {
            let lines = contents.lines;
            let notes = if notes == 0 { String::new() } else { format!(", {}", count(notes, "note")) };
            output.line(format_args!("  read: {}, {}{notes}", count(lines, "line"), count(events, "event")));
            for (client, name) in names {
                output.line(format_args!("  {client} is {name}"));
            }
        }
        for LeftOut { what, count, first_line, .. } in &contents.left_out {
            if is_verbose || [CUT_OFF, UNCLOSED, NOT_FROM_WRITER].contains(what) {
                let times = if *count == 1 { String::new() } else { format!("{} times ", number(*count)) };
                output.line(format_args!("  skipped: {times}{what}, line {first_line}"));
            }
        }
    }
}
