//! Groups the failed runs of a search by their signature, and shrinks one run of each group.

use std::{cmp::Reverse, path::PathBuf, time::Duration};

use wavetank_sim::{
    checking::checks::{FailureCause, Violation},
    cluster::Keep,
    failure::shrink::Progress,
    limits::{cutoff::Cutoff, stopwatch::Stopwatch},
    random::{
        explore::{Outcome, Summary},
        run::Report,
    },
    signature::KeyFor,
};

use super::{Observer, Search};
use crate::{
    exam::{Directness, grouped_by},
    minimize::{self, Effort, Limit, ShrunkFailure},
    tested::Tested,
};

/// How many failures of a group are tried, if the first ones cannot be shrunk.
const TRIED: usize = 3;

/// More events of whole runs would not fit into an HTML report.
const MAX_KEPT_EVENTS: usize = 30_000;

/// Without shrinking, runs are still repeated for their reports, within this time.
pub(super) const TIME_WITHOUT_SHRINKING: Duration = Duration::from_secs(30);

/// What a search explains.
#[derive(Clone, Copy, Default)]
pub(crate) struct Shrinking<'a> {
    pub(crate) effort: Effort,
    /// Whether every group is shrunk, and not only the most likely cause.
    pub(crate) is_of_all: bool,
    /// Whether warnings are shrunk too.
    pub(crate) has_warnings: bool,
    /// This many groups get a trace even if they cannot be shrunk, which takes another run.
    pub(crate) traced: usize,
    /// The folders with scenarios that need not be shrunk again.
    pub(crate) earlier: &'a [PathBuf],
}

/// Runs that have failed in the same way.
pub(crate) struct Group {
    /// The shortest run comes first, or else the one that was shrunk.
    pub(crate) outcomes: Vec<Outcome>,
    /// That run with its recording, if it was repeated for shrinking.
    pub(crate) recorded: Option<Report>,
    pub(crate) shrunk: Option<ShrunkFailure>,
    /// The file in which an earlier search has left the shrunk run.
    pub(crate) earlier_file: Option<PathBuf>,
    /// Whether shrinking was cut off before it had a result.
    pub(crate) is_cut_off: bool,
    /// That run with its trace, if there is no shrunk one or the observer has made it.
    pub(crate) traced: Option<Report>,
}

impl Group {
    pub(crate) fn seed(&self) -> u64 {
        self.outcomes[0].seed
    }

    /// Runs that seed again, with a trace.
    pub(crate) fn traced_run(&self, tested: &Tested) -> Report {
        tested.passing(&self.outcomes[0].after).run(self.seed(), Keep { trace: true, ..Keep::default() })
    }

    /// The violation of that seed. Shrinking may change its circumstances.
    pub(crate) fn violation(&self) -> &Violation {
        self.outcomes[0].verdict.violation().expect("only failures are grouped")
    }
}

/// The runs that have failed in the same way, the shortest first. The most likely cause is the first kind.
fn kinds<'o>(outcomes: impl Iterator<Item = &'o Outcome>) -> Vec<Vec<&'o Outcome>> {
    let mut failed =
        Vec::from_iter(outcomes.filter_map(|outcome| Some((outcome.verdict.violation()?, outcome))));
    failed.sort_by_key(|(_, outcome)| (outcome.events, outcome.seed));
    let mut kinds = grouped_by(failed, KeyFor::Grouping);
    kinds.sort_by_key(|alike| {
        let violation = alike[0].verdict.violation().expect("only failures are grouped");
        // A run that cannot be repeated makes all other failures doubtful. A crash often follows from a
        // bug that another check names, and a stall says less than a wrong answer.
        let is_repeatable = violation.cause != FailureCause::Nondeterminism;
        let is_vague = matches!(violation.cause, FailureCause::Crash(_)) || violation.is_inaction();
        (is_repeatable, Directness::of(violation), is_vague, Reverse(alike.len()))
    });
    kinds
}

impl Search<'_> {
    /// Groups the failures, and explains them. With `has_cause`, the most likely cause is not among them.
    pub(super) fn groups(
        &self,
        summary: &Summary,
        has_cause: bool,
        observer: &mut dyn Observer,
    ) -> Vec<Group> {
        let Shrinking { effort, is_of_all, traced, .. } = self.shrinking;
        // How many more seeds such a search has run depends on the number of threads.
        let ends_early = self.is_of_test();
        let counts =
            |outcome: &&Outcome| !ends_early || outcome.seed - summary.first_seed < summary.looked_at();
        let new_group = |alike: Vec<&Outcome>| Group {
            outcomes: alike.into_iter().cloned().collect(),
            recorded: None,
            shrunk: None,
            earlier_file: None,
            is_cut_off: false,
            traced: None,
        };
        let mut groups =
            Vec::from_iter(kinds(summary.failed.iter().filter(counts)).into_iter().map(new_group));
        observer.grouped(&mut groups, summary);

        let explained = if is_of_all { groups.len() } else { groups.len().min(usize::from(!has_cause)) };
        self.reuse_scenarios(&mut groups);
        let needs_shrinking = |group: &Group| {
            let cause = &group.violation().cause;
            // What wavetank refuses is no bug to keep among a test's scenarios.
            let is_refused = ends_early && *cause == FailureCause::Unsupported;
            group.shrunk.is_none() && *cause != FailureCause::Nondeterminism && !is_refused
        };
        if !effort.is_none() && !self.interrupt.is_due() {
            observer.about_to_shrink(&Vec::from_iter(
                groups[..explained].iter().filter(|it| needs_shrinking(it)),
            ));
        }
        let stopwatch = Stopwatch::start();
        let end = self.cutoff(if effort.is_none() { Some(TIME_WITHOUT_SHRINKING) } else { effort.time() });
        let mut kept_events = 0;
        for (place, group) in groups.iter_mut().take(explained).enumerate() {
            if !needs_shrinking(group) {
                continue;
            }
            // The first group is reported in full, so it gets the most.
            let share = effort.after(stopwatch.elapsed()).share(if place + 1 < explained { 2 } else { 1 });
            let limit = match place {
                0 => share.limit(&end).with_replay(&*self.tested.program, group.violation(), &self.interrupt),
                _ => share.minor_limit(&end),
            };
            self.shrink(group, &limit, &end, observer);
            observer.shrunk(group);
            if group.shrunk.is_none() && place < traced && kept_events <= MAX_KEPT_EVENTS {
                let run = || group.traced_run(self.tested);
                let whole = limit.of_replay.as_ref().unwrap_or(&end).apply(run);
                group.traced = whole.filter(|whole| whole.verdict.violation().is_some());
                kept_events += group.traced.as_ref().map_or(0, |whole| whole.trace.len());
            }
        }
        groups
    }

    /// Shrinks one of the group's shortest runs within a limit. No run is repeated after the `end`.
    fn shrink(&self, group: &mut Group, limit: &Limit, end: &Cutoff, observer: &mut dyn Observer) {
        for place in 0..group.outcomes.len().min(TRIED) {
            let outcome = &group.outcomes[place];
            let keep = Keep { recording: true, ..Keep::default() };
            let tested = self.tested.passing(&outcome.after);
            let Some(whole) = end.apply(|| tested.run(outcome.seed, keep)) else { return };
            let options = &tested.options(outcome.seed);
            let subject = &|| tested.subject();
            let show = &mut |progress: Progress<'_>| observer.shrinking(outcome, progress);
            group.shrunk =
                minimize::of_report(&whole, options, subject, Some(outcome.seed), None, limit, show);
            if group.shrunk.is_some() || place == 0 {
                group.outcomes.swap(0, place);
                group.traced.take_if(|_| 0 < place);
                group.recorded = Some(whole);
            }
            if group.shrunk.is_some() || limit.cutoff.is_due() {
                group.is_cut_off = group.shrunk.is_none() && !self.shrinking.effort.is_none();
                return;
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use wavetank_sim::{cluster::event::Fingerprint, random::run::Verdict};

    use wavetank_sim::checking::names;

    use super::*;

    #[test]
    fn the_most_likely_cause_comes_first_with_its_shortest_run() {
        // The position of each is its seed.
        let failed = [
            (names::LIVENESS, 1),
            (names::LIVENESS, 2),
            (names::LIVENESS, 3),
            (names::PANIC, 4),
            (names::PANIC, 5),
            (names::VOTES, 6),
            (names::LOG_MATCHING, 90),
            (names::LOG_MATCHING, 80),
            (names::DETERMINISM, 100),
        ];
        let outcome = |(seed, (check, events))| {
            let verdict = Verdict::Fail(Violation::new(check, events, String::new()));
            Outcome { seed, verdict, hash: Fingerprint::default(), events, after: Vec::new() }
        };
        let outcomes = (0..).zip(failed).map(outcome).collect::<Vec<_>>();
        let seeds = |alike: &Vec<&Outcome>| alike.iter().map(|outcome| outcome.seed).collect::<Vec<_>>();
        let order = kinds(outcomes.iter()).iter().map(seeds).collect::<Vec<_>>();
        assert_eq!(order, [vec![8], vec![7, 6], vec![5], vec![3, 4], vec![0, 1, 2]]);
    }
}
