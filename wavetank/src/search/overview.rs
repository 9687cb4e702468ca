//! The lines of a search's summary that `wavetank explore`, `Harness` and the README's first command share.

use std::time::Duration;

use wavetank_sim::{
    checking::names,
    random::{explore::Summary, fault_injector::FaultKind},
};

use crate::{
    evidence::{Evidence, Reason, Topic},
    figures::{count, duration, number, rate},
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

/// Says what the runs have simulated, in a heading and its indented lines. Only effects count.
pub(crate) fn simulated(summary: &Summary, evidence: &Evidence, implementation: &str) -> Vec<String> {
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

/// The first things that were not tested, as a list.
pub(crate) fn untested(texts: &[&str]) -> Vec<Line> {
    let item = |text: &&str| report::fitting(&Line::new(Tone::Plain, "  - ", *text));
    let mut lines = Vec::from_iter(texts.iter().take(MAX_UNTESTED).flat_map(item));
    if MAX_UNTESTED < texts.len() {
        lines.push(Line::plain(format!("  - and {} more", texts.len() - MAX_UNTESTED)));
    }
    lines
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
pub(crate) fn work(summary: &Summary, wall: Duration) -> String {
    let events = count(summary.events, "event");
    format!("{events} in {}, {} per second", duration(wall), number(rate(summary.events, wall)))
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
