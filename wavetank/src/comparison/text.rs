//! Puts the results of a comparison into words. The terminal, Markdown and a test's panic all show one [`Summary`].

use super::{
    change::{Change, Example, Occurrences},
    results::{Amount, ChangedRuns, Conclusion, Results, Unrepeatable, VerdictChange},
};
use crate::{
    determinism::CAUSES,
    figures::{count, number},
    report::{self, Line, Tone},
};

/// The most changes of timers that their group lists.
const MAX_TIMERS: usize = 4;

/// The most lines for what one build does in an example.
const MAX_SIDE_LINES: usize = 3;

/// The most characters of a line in an example.
const MAX_DETAIL: usize = 180;

/// The most groups that a brief report lists, and the most of them that have their example.
pub(crate) const MAX_LISTED: usize = 12;
const MAX_EXAMPLES: usize = 4;

/// Returns the command that draws both builds, given the value of `--show`.
pub(crate) type ShowCommand<'a> = &'a dyn Fn(&str) -> String;

pub(crate) struct Summary {
    pub(crate) verdict: Line,
    /// What a reader must know to interpret the groups.
    pub(crate) notes: Vec<String>,
    pub(crate) groups: Vec<Group>,
    /// A line for each figure of the profile that has changed. `None` if the costs were not compared.
    pub(crate) costs: Option<Vec<String>>,
}

pub(crate) struct Group {
    /// How often it was seen, such as `281 times`.
    pub(crate) count: String,
    pub(crate) words: String,
    /// The changes of which it consists, if it is that of the timers.
    pub(crate) parts: Vec<String>,
    pub(crate) example: Vec<String>,
    /// The command that draws the example, if that is from a run.
    pub(crate) command: Option<String>,
}

impl Example {
    /// The value of `--show`.
    pub(crate) fn as_argument(&self) -> String {
        format!("{}@{}", self.run.as_argument(), self.input)
    }

    fn lines(&self) -> Vec<String> {
        let mut lines = vec![format!("in {}:", self.run), self.situation.clone()];
        lines.extend(side_lines(&self.sides));
        lines.iter().map(|line| report::cut(line, MAX_DETAIL)).collect()
    }
}

fn side_lines(sides: &[Vec<String>; 2]) -> Vec<String> {
    let mut lines = Vec::new();
    for (build, side) in ["old", "new"].into_iter().zip(sides) {
        if side.is_empty() {
            lines.push(format!("{build}: does not"));
        }
        lines.extend(side.iter().take(MAX_SIDE_LINES).map(|line| format!("{build}: {line}")));
        if MAX_SIDE_LINES < side.len() {
            lines.push(format!("{build}: ({} more)", side.len() - MAX_SIDE_LINES));
        }
    }
    lines
}

impl VerdictChange {
    pub(crate) fn words(&self) -> String {
        match (&self.old, &self.new) {
            (None, Some(new)) => format!("only the new build violates {new}"),
            (Some(old), Some(new)) => format!("the new build violates {new} instead of {old}"),
            (Some(old), None) => format!("only the old build violates {old}"),
            (None, None) => "neither build violates a check".to_owned(),
        }
    }
}

fn words_of(change: &Change, seen: &Occurrences) -> String {
    let caveat = if seen.first_count == 0 { " (after another change)" } else { "" };
    format!("{change}{caveat}")
}

impl Group {
    fn of_verdicts(change: &VerdictChange, runs: &ChangedRuns, show: ShowCommand<'_>) -> Self {
        Self {
            count: format!("in {}", count(runs.count, "run")),
            words: change.words(),
            parts: Vec::new(),
            example: vec![format!("in {}:", runs.run), report::cut(&runs.finding, MAX_DETAIL)],
            command: Some(show(&runs.run.as_argument())),
        }
    }

    fn of_declarations(sides: &[Vec<String>; 2]) -> Self {
        Self {
            count: "in every run".to_owned(),
            words: "the new build declares other properties".to_owned(),
            parts: Vec::new(),
            example: if sides[0].is_empty() { Vec::new() } else { side_lines(sides) },
            command: None,
        }
    }

    fn of_change(change: &Change, seen: &Occurrences, show: ShowCommand<'_>) -> Self {
        Self {
            count: count(seen.count, "time"),
            words: words_of(change, seen),
            parts: Vec::new(),
            example: seen.example.lines(),
            command: Some(show(&seen.example.as_argument())),
        }
    }

    fn of_timers(timers: &[(&Change, &Occurrences)], show: ShowCommand<'_>) -> Option<Self> {
        let (change, seen) = timers.first()?;
        let part = |(change, seen): &(&Change, &Occurrences)| {
            format!("{}, {}", count(seen.count, "time"), words_of(change, seen))
        };
        let mut parts = Vec::from_iter(timers.iter().take(MAX_TIMERS).map(part));
        if MAX_TIMERS < timers.len() {
            parts.push(format!("and {} more", timers.len() - MAX_TIMERS));
        }
        Some(Self {
            count: count(timers.iter().map(|(_, seen)| seen.count).sum(), "time"),
            words: "a timer differs".to_owned(),
            parts,
            ..Self::of_change(change, seen, show)
        })
    }

    pub(crate) fn title(&self) -> String {
        format!("{}, {}", self.count, self.words)
    }
}

impl Summary {
    pub(crate) fn of(results: &Results, show: ShowCommand<'_>) -> Self {
        let verdict = verdict(results);
        if let Some(Unrepeatable { build, run }) = &results.unrepeatable {
            let note = format!(
                "The {build} build is not deterministic: it differs from itself in {run}. So a difference between \
                 the builds proves nothing. {CAUSES}"
            );
            return Self { verdict, notes: vec![note], groups: Vec::new(), costs: None };
        }
        let mut groups = Vec::new();
        groups.extend(
            results.verdicts().into_iter().map(|(change, runs)| Group::of_verdicts(change, runs, show)),
        );
        groups.extend(results.declarations.as_ref().map(Group::of_declarations));
        groups
            .extend(results.changes().into_iter().map(|(change, seen)| Group::of_change(change, seen, show)));
        groups.extend(Group::of_timers(&results.timers(), show));
        let costs = results.costs.as_ref().map(|changes| changes.iter().map(ToString::to_string).collect());
        Self { verdict, notes: notes(results), groups, costs }
    }

    /// The sentence above the changed figures, or in their place.
    pub(crate) fn about_costs(&self) -> Option<&'static str> {
        Some(match self.costs.as_ref()?.is_empty() {
            true => "no cost has changed by more than a quarter",
            false => "costs that have changed by more than a quarter:",
        })
    }

    /// The groups that a brief report lists. The last one is always among them, since it may be that of the timers.
    pub(crate) fn listed(&self, most: usize) -> Vec<&Group> {
        let last = self.groups.len().saturating_sub(1);
        let is_listed =
            |(place, group): &(usize, &Group)| *place < most || *place == last && !group.parts.is_empty();
        self.groups.iter().enumerate().filter(is_listed).map(|(_, group)| group).collect()
    }

    /// The report for a terminal. Unless it `is_verbose`, its length is limited, and `for_more` says how to see the rest.
    pub(crate) fn lines(&self, is_verbose: bool, for_more: &str) -> Vec<Line> {
        let mut lines = Vec::new();
        for note in &self.notes {
            lines.extend(report::paragraph(note));
            lines.push(Line::EMPTY);
        }
        let mut listed = self.listed(if is_verbose { usize::MAX } else { MAX_LISTED });
        // A single line would only be repeated above its example.
        let is_single = matches!(listed[..], [only] if only.parts.is_empty());
        if is_single {
            listed.clear();
        }
        let width = listed.iter().map(|group| group.count.len()).max().unwrap_or_default();
        for Group { count, words, parts, .. } in &listed {
            lines.push(Line::new(Tone::Strong, format!("{count:>width$}"), format!(", {words}")));
            lines.extend(parts.iter().map(|part| Line::plain(format!("{:width$}    {part}", ""))));
        }
        if !is_single && listed.len() < self.groups.len() {
            lines.push(Line::plain(format!("and {} more", self.groups.len() - listed.len())));
        }
        let examples = if is_verbose { usize::MAX } else { MAX_EXAMPLES };
        for group in self.listed(examples) {
            lines.extend((!is_single).then_some(Line::EMPTY));
            lines.push(Line::strong(group.title()));
            lines.extend(group.example.iter().map(|line| Line::plain(format!("  {line}"))));
            if let Some(command) = &group.command {
                lines.extend(report::command(&format!("  to see both builds: {command}")));
            }
        }
        if !self.groups.is_empty() {
            lines.push(Line::EMPTY);
        }
        if self.listed(examples).len() < self.groups.len() {
            lines.push(Line::hint(&format!("to see every change with its example, {for_more}")));
        }
        lines.extend(self.about_costs().map(Line::plain));
        lines.extend(self.costs.iter().flatten().map(|change| Line::plain(format!("  {change}"))));
        lines.push(self.verdict.clone());
        lines
    }
}

fn verdict(results: &Results) -> Line {
    let Amount { cases, seeds, inputs, compared_inputs, .. } = results.amount;
    let share =
        if compared_inputs < inputs { format!("{} of ", number(compared_inputs)) } else { String::new() };
    let runs = match (cases, seeds) {
        (0, _) => count(seeds, "seed"),
        (_, 0) => format!("{} of the exam and no seeds", count(cases, "case")),
        _ => format!("{} of the exam and {}", count(cases, "case"), count(seeds, "seed")),
    };
    let amount = format!("compared {share}{} in {runs}", count(inputs, "input"));
    match results.conclusion() {
        Conclusion::Same => Line::new(Tone::Passed, "no difference", format!(": {amount}")),
        Conclusion::Changed => {
            let changes = count(results.kinds() as u64, "change");
            Line::new(Tone::Open, changes, format!(": {amount}"))
        }
        Conclusion::Inconclusive => Line::new(Tone::Open, "inconclusive", format!(": {amount}")),
    }
}

fn notes(results: &Results) -> Vec<String> {
    let mut notes = Vec::new();
    if results.has_unreadable_messages() {
        notes.push(
            "The builds cannot read each other's messages, so other changes may be missing, or follow from that. \
             Compare a change of the format by itself, and test it as an upgrade."
                .to_owned(),
        );
    }
    notes.extend(results.evidence().missing().map(|missing| missing.lack.to_string()));
    if results.declarations.is_some() {
        notes.push("The builds declare different properties. The old build's decide the faults of the compared runs.".to_owned());
    }
    let failing = results.amount.failing_in_both;
    if 0 < failing {
        let runs = count(failing, "run");
        notes.push(format!(
            "Both builds violate the same check in {runs}. Nothing is compared after a violation."
        ));
    }
    notes
}
