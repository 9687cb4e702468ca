//! The last lines of an exploration's summary, which `wavetank explore` shares with the README's first command.

use std::time::Duration;

use wavetank_sim::random::explore::Summary;

use super::gaps::{self, AlikeGaps, Gap};
use crate::{
    figures::{count, duration, number, rate},
    report::{self, Line, Tone},
};

/// How many items the short list of what was not tested has.
const MAX_UNTESTED: usize = 5;

/// Groups the gaps. The first list has those that a user can act on, and the second the faults that were not planned.
pub(crate) fn by_importance(gaps: &[Gap]) -> [Vec<AlikeGaps<'_>>; 2] {
    let (unplanned, others) = gaps::by_reason(gaps).into_iter().partition(AlikeGaps::is_unplanned);
    [others, unplanned]
}

/// The advice for faults and checks that this many seeds have left idle.
pub(crate) fn more_seeds(seeds: u64) -> String {
    format!("try --seeds {}", seeds.saturating_mul(10))
}

/// The first things that were not tested, as a list.
pub(crate) fn untested(texts: &[&str]) -> Vec<Line> {
    let item = |text: &&str| report::fitting(&Line::new(Tone::Plain, "  - ", *text));
    let mut lines = Vec::from_iter(texts.iter().take(MAX_UNTESTED).flat_map(item));
    if MAX_UNTESTED < texts.len() {
        lines.push(Line::plain(format!("  - and {} more", texts.len() - MAX_UNTESTED)));
    }
    lines
}

pub(crate) fn effective_faults(summary: &Summary) -> String {
    let planned = Vec::from_iter(summary.faults.values().filter(|fault| 0 < fault.armed + fault.effective));
    let effective = planned.iter().filter(|fault| 0 < fault.effective).count();
    format!("planned faults that took effect: {effective} of {}", planned.len())
}

pub(crate) fn exercised_checks(summary: &Summary) -> String {
    let exercised = summary.checks.values().filter(|check| 0 < check.non_trivial).count();
    format!("checks exercised: {exercised} of {}", summary.checks.len())
}

pub(crate) fn virtual_time(summary: &Summary) -> Duration {
    Duration::from_nanos(u64::try_from(summary.virtual_nanoseconds).unwrap_or(u64::MAX))
}

/// How much was simulated in the time `wall`.
pub(crate) fn work(summary: &Summary, wall: Duration) -> String {
    format!(
        "{} in {}, {} per second; {} of virtual time",
        count(summary.events, "event"),
        duration(wall),
        number(rate(summary.events, wall)),
        duration(virtual_time(summary)),
    )
}

/// How many runs have had each verdict.
pub(crate) fn outcomes(summary: &Summary) -> String {
    let passed = number(summary.passed);
    let failed = number(summary.failed.len() as u64);
    let inconclusive = number(summary.inconclusive.len() as u64);
    let mut outcomes = format!("{passed} passed, {failed} failed, {inconclusive} inconclusive");
    outcomes.extend((0 < summary.known).then(|| format!(", {} known", number(summary.known))));
    outcomes
}
