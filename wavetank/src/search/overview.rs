//! Puts the findings of random runs into words, once for all the forms in which they are shown.
//!
//! A test, the README's first command and the command's terminal, Markdown, HTML and JSON all show one [`Overview`]. It
//! is read from the [record](Evidence), so whatever is recorded there reaches every reader.

mod item;

use std::time::Duration;

pub(crate) use item::Item;
#[cfg(feature = "cli")]
pub(crate) use item::{OpenQuestion, OpenReason};
use serde::Serialize;
use wavetank_sim::{
    checking::names,
    cluster::implementation::{Audit, Implementation},
    random::{explore::Summary, fault_injector::FaultKind},
};

use super::{
    Findings,
    seeds::{Runs, TakenOver},
};
use crate::{
    evidence::{Evidence, JobVerdict, Missing, Reason, Topic, Weight},
    figures::{count, duration, number, rate},
    known::Objection,
    report::{self, Line, Tone},
};

/// How many items the short list of what was not tested has.
const MAX_UNTESTED: usize = 5;

/// The faults that every reader knows, each in the singular and the plural.
const MAIN_FAULTS: [(FaultKind, &str, &str); 3] = [
    (FaultKind::Partition, "partition", "partitions"),
    (FaultKind::Crash, "crash", "crashes"),
    (FaultKind::PowerLoss, "power loss", "power losses"),
];

/// What random runs have and have not tested, and their verdict.
#[derive(Default, Serialize)]
pub(crate) struct Overview {
    /// The result in a word, and the counts behind it.
    pub(crate) verdict: Line,
    /// Why the result is no pass, even if no failure is new.
    pub(crate) objection: Option<String>,
    /// What the runs have simulated: a heading, and its indented lines.
    pub(crate) simulated: Vec<String>,
    /// How much work was done, and what its result rests on.
    pub(crate) figures: Vec<String>,
    /// Signs that the runs test less than their author expects.
    pub(crate) warnings: Vec<String>,
    pub(crate) untested: Vec<Item>,
    /// What to do about idle faults and checks.
    #[serde(skip)]
    pub(crate) advice: String,
}

/// The names and the commands that an overview mentions. None of them affects its verdict.
pub(crate) struct Wording<'a> {
    /// The implementation that has made the runs.
    pub(crate) implementation: &'a str,
    /// `None` if the runs were stored, and their implementation cannot be started.
    pub(crate) program: Option<&'a dyn Implementation>,
    /// How to get more runs.
    pub(crate) more_runs: String,
    /// Returns the command that replays a seed.
    pub(crate) replay: &'a dyn Fn(u64) -> String,
}

impl Overview {
    pub(crate) fn of(found: &Findings, runs: &Runs, wording: Wording<'_>) -> Self {
        let Wording { implementation, program, more_runs, replay } = wording;
        let summary = &runs.summary;
        let has_runs = 0 < summary.runs();
        let advice = match more_runs {
            _ if runs.are_cut_short() => "fix the failures first".to_owned(),
            _ if runs.is_interrupted => "this exploration was interrupted".to_owned(),
            _ if summary.passed == 0 => "no run has passed".to_owned(),
            more_runs => more_runs,
        };
        Self {
            verdict: verdict(found, runs, implementation),
            objection: found.objection(),
            simulated: if has_runs {
                simulated(summary, &found.evidence, implementation)
            } else {
                Vec::new()
            },
            figures: figures(runs, program),
            warnings: warnings(&found.evidence, runs, replay),
            untested: untested(&found.evidence, runs, &advice),
            advice,
        }
    }

    /// The first things that were not tested, under a heading. `details` is the way to see all of them.
    pub(crate) fn short_list(&self, details: Option<&str>) -> Vec<Line> {
        if self.untested.is_empty() {
            return Vec::new();
        }
        let hint = details.map(|how| format!(" ({how} has details)")).unwrap_or_default();
        let mut lines = vec![Line::new(Tone::Strong, "not tested", hint + ":")];
        for Item { text, .. } in self.untested.iter().take(MAX_UNTESTED) {
            lines.extend(report::fitting(&Line::new(Tone::Plain, "  - ", text)));
        }
        if MAX_UNTESTED < self.untested.len() {
            lines.push(Line::plain(format!("  - and {} more", self.untested.len() - MAX_UNTESTED)));
        }
        lines
    }

    /// The lines that end a summary on a terminal. The verdict is the last.
    pub(crate) fn last_lines(&self) -> Vec<Line> {
        let warning = |text| Line::new(Tone::Open, "warning", format!(": {text}"));
        let mut lines = Vec::from_iter(self.warnings.iter().map(warning));
        lines.extend(self.figures.iter().map(Line::plain));
        let reasons = self.objection.iter().flat_map(|objection| objection.lines());
        lines.extend(reasons.flat_map(report::paragraph));
        lines.push(self.verdict.clone());
        lines
    }
}

fn verdict(found: &Findings, runs: &Runs, implementation: &str) -> Line {
    let summary = &runs.summary;
    if runs.has_none_in_time() {
        let why = format!(": no run of {implementation} finished in time. Try a longer --until");
        return Line::new(Tone::Open, "inconclusive", why);
    }
    let (tone, word) = match found.outcome_of_runs() {
        JobVerdict::Inconclusive if runs.is_interrupted => (Tone::Open, "interrupted"),
        outcome => outcome.words(),
    };
    let seeds = match runs.wanted.filter(|_| runs.is_interrupted || 0 < runs.left_by_time_limit()) {
        Some(wanted) => format!("{} of {}", number(summary.runs()), count(wanted, "seed")),
        None => count(summary.runs(), "seed"),
    };
    let mut outcomes = outcomes(summary);
    if let Some(Objection::TooFrequent(_)) = found.known.objection {
        outcomes += ", which is too many";
    }
    if found.breaks_declaration() {
        outcomes += ", but a declared feature is missing";
    } else if tone == Tone::Open && summary.inconclusive.is_empty() && found.objection().is_some() {
        outcomes += ", but the result is in doubt";
    }
    Line::new(tone, word, format!(": {seeds} of {implementation}: {outcomes}"))
}

fn figures(
    Runs { summary, wall, taken_over, .. }: &Runs,
    program: Option<&dyn Implementation>,
) -> Vec<String> {
    let mut lines = vec![work(summary, *wall)];
    lines.extend(taken_over.as_ref().map(TakenOver::line));
    let Some(program) = program else { return lines };
    if matches!(program.audit(), Audit::ByItself) {
        // The durability checks relied on what the implementation itself read from its disks.
        let name = program.name();
        lines.push(format!("disks were checked with {name}'s own reader, so bugs in that reader are missed"));
    }
    lines.extend(report::deviations(program, summary));
    lines
}

fn warnings(evidence: &Evidence, runs: &Runs, replay: &dyn Fn(u64) -> String) -> Vec<String> {
    let is_warning = |missing: &Missing<'_>| match missing.topic {
        Topic::Description if runs.are_cut_short() => false,
        // A doubt of a single run may explain a failure. Otherwise it is the objection.
        Topic::Notice if runs.are_cut_short() => true,
        _ => missing.lack.weight == Weight::Warning,
    };
    let text = |Missing { reason, lack, .. }| match reason {
        Reason::CutOff(seed) => format!("{lack}: {}", replay(seed)),
        _ => lack.to_string(),
    };
    evidence.missing().filter(is_warning).map(text).collect()
}

fn untested(evidence: &Evidence, runs: &Runs, advice: &str) -> Vec<Item> {
    if runs.summary.runs() == 0 {
        return vec![Item::from("everything: no run has finished".to_owned())];
    }
    let hidden = "whatever the failures hide: they ended most runs early";
    let hidden = runs.are_cut_short().then(|| Item::from(hidden.to_owned()));
    hidden.into_iter().chain(Item::all_untested(evidence, advice)).collect()
}

/// Says what the runs have simulated, in a heading and its indented lines. Only effects count.
fn simulated(summary: &Summary, evidence: &Evidence, implementation: &str) -> Vec<String> {
    let total = summary.figures().total();
    let raft = [
        (total.elections, "election", ""),
        (summary.changes, "membership change", ""),
        (summary.installed_snapshots, "snapshot", " installed"),
    ];
    // A service may not report these, and stored results may lack them. So a 0 would claim too much.
    let seen = raft.iter().filter(|(times, ..)| 0 < *times);
    let raft = Vec::from_iter(seen.map(|(times, noun, verb)| count(*times, noun) + verb));

    let clusters = count(summary.runs(), "cluster");
    let time = duration(virtual_time(summary));
    let mut lines =
        vec![format!("simulated {clusters} of {implementation}, one per seed, in {time} of virtual time")];
    lines.extend((!raft.is_empty()).then(|| format!("  Raft:    {}", raft.join(", "))));
    lines.push(format!("  clients: {} acknowledged", count(total.acknowledged, "operation")));
    lines.push(format!("  faults:  {}", main_faults(summary)));
    // A service may have given up a part of that check.
    let is_waived = evidence.missing().any(|it| it.topic == Topic::Property && it.reason == Reason::Refused);
    let is_linearizable =
        !is_waived && evidence.seen(Topic::Check).any(|(name, _)| name == names::LINEARIZABILITY);
    let including = if is_linearizable { ", including linearizability" } else { "" };
    lines.push(format!("  checks:  {} exercised{including}", exercised_checks(summary)));
    lines
}

fn main_faults(summary: &Summary) -> String {
    let kinds = summary.faults.values().filter(|fault| 0 < fault.effective).count() as u64;
    let main = Vec::from_iter(MAIN_FAULTS.iter().filter_map(|(kind, one, many)| {
        match summary.faults.get(kind.name())?.effective {
            0 => None,
            1 => Some(format!("1 {one}")),
            times => Some(format!("{} {many}", number(times))),
        }
    }));
    match kinds {
        0 => "none took effect".to_owned(),
        _ if main.is_empty() => format!("{} took effect", count(kinds, "kind")),
        _ => format!("{} took effect, with {}", count(kinds, "kind"), main.join(", ")),
    }
}

/// The advice for faults and checks that this many seeds have left idle.
pub(crate) fn more_seeds(seeds: u64) -> String {
    format!("try --seeds {}", seeds.saturating_mul(10))
}

/// Such as `21 of 22`.
pub(crate) fn exercised_checks(summary: &Summary) -> String {
    let exercised = summary.checks.values().filter(|check| 0 < check.non_trivial).count();
    format!("{exercised} of {}", summary.checks.len())
}

pub(crate) fn virtual_time(summary: &Summary) -> Duration {
    Duration::from_nanos(u64::try_from(summary.virtual_nanoseconds).unwrap_or(u64::MAX))
}

/// How fast the runs were, which took the time `wall`.
fn work(summary: &Summary, wall: Duration) -> String {
    let events = count(summary.events, "event");
    format!("{events} in {}, {} per second", duration(wall), number(rate(summary.events, wall)))
}

/// How many runs have had each verdict.
fn outcomes(summary: &Summary) -> String {
    let passed = number(summary.passed);
    let failed = number(summary.failed.len() as u64);
    let inconclusive = number(summary.inconclusive.len() as u64);
    let mut outcomes = format!("{passed} passed, {failed} failed, {inconclusive} inconclusive");
    outcomes.extend((0 < summary.known).then(|| format!(", {} known", number(summary.known))));
    outcomes
}
