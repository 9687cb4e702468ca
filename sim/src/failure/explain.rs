//! Finds the event that made a run likely to fail.
//!
//! The search keeps a prefix of the run and repeats the rest many times with new random choices for
//! the network, disks, clients, election timeouts and faults. If nothing has gone wrong within the
//! prefix, few of these runs fail in the same way. The failure rate jumps once the prefix includes
//! the event that made the failure likely. That event may occur long before a check detects the
//! failure.
//!
//! The event is not always the bug itself. Often it is a fault without which the bug would have
//! been harmless. A bug that rarely causes harm does not produce a jump.
//!
//! The prefix length is found by bisection. The search first samples points across the whole run.
//! It then repeatedly splits the interval in which the failure rate rises most, until it reaches a
//! single event. The search is limited by a number of runs rather than by time, and each run has
//! its own seed, so the result is the same on every machine and with any number of threads.
//!
//! [`mended`] calculates how many seeds must pass before a failure can be considered fixed.

pub mod mended;

use std::{collections::BTreeSet, ops::ControlFlow};

use rayon::prelude::*;
use serde::Serialize;
use wavetank_engine::{
    checking::{
        checks::{FailureCause, Violation},
        names,
    },
    cluster::{Cluster, Entry, Keep, Subject, action::Action, event::Event},
    limits::cutoff::Cutoff,
};
use wavetank_runs::random::{
    run::{self, Run, Verdict},
    swarm::RunOptions,
};

/// The source of the failing run.
#[derive(Clone, Copy, Debug)]
pub enum Origin<'r> {
    /// The seed of the run.
    Seed(u64),
    /// The recorded actions of the run. A recording does not include which links were cut, so all
    /// links are intact in the re-randomized part of the run.
    List(&'r [Entry]),
}

/// The failure rate measured for one prefix of the failing run.
#[derive(Clone, Copy, Debug, PartialEq, Eq, Serialize)]
pub struct Point {
    /// The length of the prefix, in events or recorded actions.
    pub kept: u64,
    /// The number of runs that continued from this point.
    pub runs: u64,
    /// The number of those runs that failed in the same way.
    pub failed: u64,
    /// The position of this point among the places at which the run can be cut.
    #[serde(skip)]
    place: usize,
    /// The length of the trace at this point.
    #[serde(skip)]
    told: usize,
}

impl Point {
    /// Returns the percentage of runs that failed in the same way.
    pub fn percent(&self) -> u64 {
        (100 * self.failed + self.runs / 2) / self.runs
    }
}

/// A failing run and its explanation, which may be incomplete if the run budget was exhausted.
#[derive(Clone, Debug)]
pub struct Explained {
    /// The violation that ended the run.
    pub violation: Violation,
    /// The points that were measured, in chronological order. The last point is the violation.
    pub points: Vec<Point>,
    /// The number of runs used by the search.
    pub runs: u64,
    /// What happened in the failing run.
    trace: Vec<Event>,
}

/// An increase in the failure rate between two adjacent points.
#[derive(Clone, Copy, Debug)]
pub struct Jump<'e> {
    /// The last point before the increase.
    pub before: Point,
    /// The first point after the increase.
    pub after: Point,
    /// The events between the two points. If the run budget was large enough, this is a single
    /// event.
    pub events: &'e [Event],
}

/// How many runs continue from each point.
const RUNS: u64 = 50;

/// Into how many parts the run is divided at first.
const PARTS: usize = 10;

/// The smallest rise that counts, in percent. A smaller one may be chance: with [`RUNS`] runs, a
/// true share of 50 % is measured with a typical error of 7 %.
const MIN_RISE: u64 = 20;

/// A repeated run may have this many more events than the failing run. If it has not failed by
/// then, it counts as passed.
const MORE_EVENTS: u64 = 1_000;

fn rise([before, after]: [&Point; 2]) -> u64 {
    after.percent().saturating_sub(before.percent())
}

impl Explained {
    /// Returns the points at which the failure rate jumps, in chronological order.
    pub fn jumps(&self) -> impl Iterator<Item = Jump<'_>> {
        let rising = self.points.windows(2).filter(|pair| MIN_RISE <= rise([&pair[0], &pair[1]]));
        rising.map(|pair| {
            let (before, after) = (pair[0], pair[1]);
            let events = self.events_until(after).get(before.told..).unwrap_or_default();
            Jump { before, after, events }
        })
    }

    /// Returns the events of the original run up to this point.
    pub fn events_until(&self, point: Point) -> &[Event] {
        // A program may log more in one play than in the one that the trace is of.
        &self.trace[..point.told.min(self.trace.len())]
    }

    /// The place to try next: the middle of the interval in which the share rises most. `None` if
    /// no interval can be divided any more.
    fn next_place(&self) -> Option<usize> {
        let mut widest = None;
        for pair in self.points.windows(2) {
            let (rise, apart) = (rise([&pair[0], &pair[1]]), pair[1].place - pair[0].place);
            if 1 < apart && MIN_RISE <= rise && widest.is_none_or(|(most, _)| most < rise) {
                widest = Some((rise, pair[0].place + apart / 2));
            }
        }
        widest.map(|(_, place)| place)
    }
}

/// Finds the events that made a failure likely, using at most `budget` runs. `progress` is called
/// with the results so far after each point is measured. The [current cutoff](Cutoff::current) can
/// stop the search partway through a measurement. Returns `None` if the original run does not fail
/// or is interrupted by the cutoff.
pub fn explain<'a>(
    options: &RunOptions,
    subject: impl Fn() -> Subject<'a> + Sync,
    origin: Origin<'_>,
    budget: u64,
    mut progress: impl FnMut(&Explained) -> ControlFlow<()>,
) -> Option<Explained> {
    let failing = Cutoff::current().apply(|| RunToExplain::find(options, subject, origin))??;
    let mut explained = Explained {
        violation: failing.violation.clone(),
        points: failing.places.last().copied().into_iter().collect(),
        runs: 1,
        trace: failing.trace.clone(),
    };
    let last = failing.places.len() - 1;
    let mut first_places = (0..PARTS.min(last)).map(|part| part * last / PARTS.min(last));
    while explained.runs + RUNS <= budget
        && let Some(place) = first_places.next().or_else(|| explained.next_place())
        && let Some(point) = failing.try_place(place)
    {
        let position = explained.points.partition_point(|other| other.place < place);
        explained.points.insert(position, point);
        explained.runs += RUNS;
        if progress(&explained).is_break() {
            break;
        }
    }
    Some(explained)
}

/// A failing run, and what is needed to repeat it.
struct RunToExplain<'r, S> {
    options: &'r RunOptions,
    subject: S,
    origin: Origin<'r>,
    violation: Violation,
    trace: Vec<Event>,
    /// The places at which the run can be cut. The last one is the violation.
    places: Vec<Point>,
}

/// Notes that the run can be cut here.
fn note_place(places: &mut Vec<Point>, kept: u64, cluster: &Cluster) {
    if cluster.violation().is_none() && places.last().is_none_or(|last| last.kept < kept) {
        places.push(Point { kept, runs: 0, failed: 0, place: places.len(), told: cluster.trace().len() });
    }
}

impl<'a, 'r, S: Fn() -> Subject<'a> + Sync> RunToExplain<'r, S> {
    /// Repeats the failing run once, to find the places at which it can be cut.
    fn find(options: &'r RunOptions, subject: S, origin: Origin<'r>) -> Option<Self> {
        let keep = Keep { trace: true, ..Keep::default() };
        let mut places = Vec::new();
        let (report, all) = match origin {
            Origin::Seed(seed) => {
                let mut run = Run::new(options.clone(), subject(), seed, keep);
                note_place(&mut places, run.cluster().events(), run.cluster());
                while run.step() {
                    note_place(&mut places, run.cluster().events(), run.cluster());
                }
                let all = run.cluster().events();
                (run.report(), all)
            }
            Origin::List(list) => {
                let Subject { programs, recorder, checks } = subject();
                let mut cluster = Cluster::listed(recorder, options.cluster.clone(), programs, checks, keep);
                let begins = |entry: &&Entry| matches!(entry.action, Action::Start(_) | Action::AddClient(_));
                let beginning = list.iter().take_while(begins).count() as u64;
                for (kept, entry) in (1..).zip(list) {
                    // Entries that can no longer be carried out are skipped, as always when a
                    // recording is played.
                    _ = cluster.play(entry);
                    // Before all servers have started, a cut makes no sense.
                    if beginning <= kept {
                        note_place(&mut places, kept, &cluster);
                    }
                }
                (run::play(options, subject(), list, keep), list.len() as u64)
            }
        };
        let Verdict::Fail(violation) = report.verdict else { return None };
        let told = report.trace.len();
        places.push(Point { kept: all, runs: 1, failed: 1, place: places.len(), told });
        Some(Self { options, subject, origin, violation, trace: report.trace, places })
    }

    /// Tries runs that continue from one of the places. `None` if they are cut off.
    fn try_place(&self, place: usize) -> Option<Point> {
        let point = self.places[place];
        let cutoff = Cutoff::current();
        let fails = |seed| cutoff.apply(|| u64::from(self.fails_again(point.kept, seed)));
        let failed = (0..RUNS).into_par_iter().map(fails).sum::<Option<u64>>()?;
        Some(Point { runs: RUNS, failed, ..point })
    }

    /// Whether the run fails in the same way if its first part is kept and the rest is chosen from
    /// this seed.
    fn fails_again(&self, kept: u64, seed: u64) -> bool {
        let mut run = self.begin(kept);
        run.reseed(seed);
        let all = self.places.last().map_or(kept, |end| end.kept);
        // Only the end of a run shows whether the cluster recovers.
        let until = match self.violation.cause {
            FailureCause::Stall(_) => u64::MAX,
            _ => run.cluster().events() + (all - kept) + MORE_EVENTS,
        };
        while run.cluster().events() < until && run.step() {}
        run.cluster().violation().is_some_and(|found| is_same(&self.violation, found))
    }

    /// The kept part of the run.
    fn begin(&self, kept: u64) -> Run {
        let (options, subject) = (self.options.clone(), (self.subject)());
        match self.origin {
            Origin::Seed(seed) => {
                let mut run = Run::new(options, subject.brief(), seed, Keep::default());
                while run.cluster().events() < kept && run.step() {}
                run
            }
            Origin::List(list) => Run::going_on(options, subject, list.split_at(kept as usize)),
        }
    }
}

/// Whether two runs fail in the same way: the same check fires, and for the same reason. If the
/// violations are about entries of the cluster, they must have an entry in common. Otherwise they must
/// have a server and a term in common, if they name any. So a run in which the same bug causes another
/// violation later does not count. A violation that names none of these, such as a stale answer, is
/// recognized by its check alone.
fn is_same(one: &Violation, other: &Violation) -> bool {
    fn share<T: Ord>(one: &BTreeSet<T>, other: &BTreeSet<T>) -> bool {
        one.is_empty() || !one.is_disjoint(other)
    }
    let (one_about, other_about) = (&one.about, &other.about);
    let same_thing = if matches!(one.cause, FailureCause::Stall(_)) {
        // It is chance which server falls behind.
        true
    } else if one_about.indexes.is_empty() || names::is_about_one_server(&one.check) {
        share(&one_about.servers, &other_about.servers) && share(&one_about.terms, &other_about.terms)
    } else {
        share(&one_about.indexes, &other_about.indexes)
    };
    one.check == other.check && same_thing
}

#[cfg(test)]
mod tests {
    use wavetank_engine::checking::checks::About;
    use wavetank_process::raft_core::{LogIndex, NodeId, Term};

    use super::*;

    #[test]
    fn a_failure_is_the_same_if_it_is_about_the_same_entry_or_server_and_term() {
        let about = |server, term, index: Option<u64>| {
            let about = About::default().servers(NodeId::new(server)).terms([Term(term)]);
            Violation {
                about: about.indexes(index.map(LogIndex)),
                ..Violation::new("Votes", 1, String::new())
            }
        };
        assert!(is_same(&about(1, 2, Some(7)), &about(3, 4, Some(7))));
        assert!(!is_same(&about(1, 2, Some(7)), &about(1, 2, Some(8))));
        assert!(is_same(&about(1, 2, None), &about(1, 2, None)));
        assert!(!is_same(&about(1, 2, None), &about(1, 3, None)));
        assert!(!is_same(&about(1, 2, None), &about(2, 2, None)));
        let of_one_server =
            |index| Violation { check: names::MONOTONIC.to_owned(), ..about(1, 2, Some(index)) };
        assert!(is_same(&of_one_server(7), &of_one_server(8)));
        let nothing = |check| Violation::new(check, 1, String::new());
        assert!(is_same(&nothing("Liveness"), &nothing("Liveness")));
        assert!(!is_same(&nothing("Liveness"), &nothing("Linearizability")));
    }
}
