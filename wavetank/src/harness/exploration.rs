//! Runs the seeds of a test, and turns the findings into a panic message or a summary.

use std::{ops::Range, path::Path, time::Duration};

use wavetank_sim::{
    checking::{invariants, names},
    cluster::Keep,
    failure::{shrink::Progress, story::Stall},
    limits::cutoff::Cutoff,
    random::{
        explore::{Outcome, Summary},
        swarm::{FaultModel, RateKind},
    },
};

use super::{Failure, Harness, Origin, Place, directions, notes::Pace};
use crate::{
    determinism::Divergence,
    exam::{SearchOutcome, catalogue::Question},
    exit::Exit,
    figures,
    files::mistake,
    known::Gate,
    report::{self, Line},
    search::{
        Findings, Observer, Search,
        gaps::{self, Gap, Reason},
        groups::{Group, Shrinking},
        overview,
        seeds::{Enough, Runs, Seeds, Unrepeatable},
    },
    tested::Tested,
};

/// The most lines of a violation's message in the overview of failures.
const MESSAGE_LINES: usize = 3;

/// A correct Raft that waits for the response to each request seldom fills a link. So a test only gets
/// a note if this fault is idle.
const FULL_QUEUE: &str = RateKind::FullQueue.name();

/// Prints the progress of a test's search.
struct Notes<'a> {
    harness: &'a Harness,
    tested: &'a Tested,
    place: &'a Place,
    pace: Pace<'a>,
}

impl Observer for Notes<'_> {
    fn seeds_ended(&mut self, Runs { summary, .. }: &Runs) {
        let known = if summary.known == 0 { String::new() } else { format!(", {} known", summary.known) };
        self.pace.show(format_args!(
            ": ran {} seeds, {} failed{known}",
            summary.runs(),
            summary.failed.len()
        ));
    }

    fn wants_more_seeds(&self, summary: &Summary, gaps: &[Gap]) -> bool {
        self.harness.first_unjudged(summary).is_none() && gaps.iter().any(|gap| self.harness.objects_to(gap))
    }

    /// Describes each kind of failure in a few lines.
    fn grouped(&mut self, groups: &mut [Group], summary: &Summary) {
        // These runs come before shrinking, so that the test ends soon after its time for shrinking.
        for (place, group) in groups.iter_mut().enumerate() {
            if place == 0 || names::is_about_inaction(&group.violation().check) {
                group.traced = Some(group.traced_run(self.tested));
            }
        }
        if self.harness.expects_failure {
            return;
        }
        let mut lines = Vec::new();
        for group in &*groups {
            let violation = group.violation();
            let share = format!("{} of {} seeds", group.outcomes.len(), summary.looked_at());
            let name = self.tested.name();
            lines.push(Line::plain(format!(
                "{name}: {} fails{} in {share}, such as {}:",
                violation.check,
                report::after_known(violation),
                group.seed()
            )));
            let mut details =
                Vec::from_iter(violation.finding().lines().take(MESSAGE_LINES).map(report::shortened));
            let stall = group.traced.as_ref().and_then(|traced| Stall::of(violation, &traced.trace));
            details
                .extend(stall.map(|stall| format!("where it is stuck: {}", report::shortened(&stall.seen))));
            lines.extend(details.iter().flat_map(|line| report::indented(line)));
        }
        if let Some(second) = groups.get(1) {
            let command = self.place.replay_command(second.seed());
            lines.push(Line::plain(format!("The first is reported in full. For the second, run: {command}")));
        }
        self.harness.announce_lines(&lines);
    }

    fn shrinking(&mut self, outcome: &Outcome, progress: Progress<'_>) {
        self.pace.show_shrinking(outcome.check().unwrap_or_default(), progress);
    }

    fn note(&self, text: &str) {
        self.harness.announce(text);
    }
}

impl Harness {
    /// Asks questions or runs seeds.
    pub(super) fn search(
        &self,
        tested: &Tested,
        gate: &Gate,
        questions: &[Question],
        seeds: Option<Seeds>,
        place: &Place,
    ) -> Result<Findings, Failure> {
        let shrinking =
            Shrinking { effort: directions::shrink_effort()?, has_warnings: true, ..Shrinking::default() };
        let mut found = self.on_threads(|| {
            let search = Search { tested, gate, questions, seeds, shrinking, interrupt: Cutoff::current() };
            search.run(None, &mut Notes { harness: self, tested, place, pace: Pace::of(self) })
        });
        found.doubts.retain(|doubt| !self.allows(doubt));
        found.accepts_inconclusive_runs =
            found.runs.iter().all(|runs| self.first_unjudged(&runs.summary).is_none());
        found.unaccepted.take().map_or(Ok(found), |mistake| Err(Failure::KnownFailures(Box::new(mistake))))
    }

    pub(super) fn explore(
        &self,
        range: Range<u64>,
        place: Place,
        kept: Option<&Path>,
        gate: &Gate,
    ) -> Result<Summary, Failure> {
        if range.is_empty() {
            return Err(Failure::NoSeeds { seeds: range });
        }
        let tested = &self.supported();
        let seeds = Seeds {
            name: format!("{} in {}", tested.name(), place.test.as_deref().unwrap_or_default()),
            range: range.start..=range.end - 1,
            until: None,
            enough: Enough::Failure,
            prefers_short_terms: false,
            may_double: !self.prints_overview,
            samples_determinism: true,
        };
        let found = self.search(tested, gate, &[], Some(seeds), &place)?;
        let outcome = found.outcome();
        let objection = found.objection().map(|(_, reason)| reason);
        let Findings { runs, groups, warnings, blind_spots, gaps, known, doubts, .. } = found;
        let Runs { summary, unrepeatable, wall, .. } = runs.unwrap_or_default();
        if let Some(unrepeatable) = unrepeatable {
            return Err(Failure::not_repeatable(unrepeatable));
        }
        let cause =
            groups.into_iter().next().map(|group| (group.outcomes[0].clone(), group.shrunk, group.traced));
        let unjudged = || Some((self.first_unjudged(&summary)?.clone(), None, None));
        if let Some((Outcome { seed, hash, verdict, after, .. }, shrunk, traced)) = cause.or_else(unjudged) {
            let tested = &tested.passing(&after);
            let report = traced.unwrap_or_else(|| tested.run(seed, Keep { trace: true, ..Keep::default() }));
            if report.hash != hash {
                let again = || Some(tested.run(seed, Keep { trace: true, ..Keep::default() }));
                let traced = || again().map(|again| (again.verdict, again.trace));
                let divergence = Divergence::find(verdict.violation(), traced);
                return Err(Failure::not_repeatable(Unrepeatable {
                    seed,
                    hashes: [hash, report.hash],
                    divergence,
                }));
            }
            let origin = Origin::Explored {
                kinds: summary.kinds(),
                first: summary.first_failures(),
                runs: summary.looked_at(),
            };
            let mut failed = self.failed_run(tested.options(seed), seed, report, origin, place);
            failed.blind_spots = blind_spots.lines().iter().map(ToString::to_string).collect();
            return Err(self.saved(failed, shrunk, kept));
        }
        self.announce_lines(&blind_spots.lines());
        if summary.passed + summary.known == 0 {
            return Err(Failure::NothingJudged { runs: summary.runs() });
        }
        self.announce_lines(&known.lines());
        let reason = objection.unwrap_or_else(|| "the search was interrupted".to_owned());
        match outcome {
            SearchOutcome::Failed => return Err(Failure::Objection { reason }),
            SearchOutcome::Inconclusive => {
                // The objection of a file of known failures replaces the doubts, and cannot be allowed.
                let doubts = if known.objection.is_some() { Vec::new() } else { doubts };
                return Err(Failure::NothingTested { reason, doubts });
            }
            SearchOutcome::Passed => (),
        }
        warnings.iter().for_each(|warning| self.announce_lines(&warning.lines()));
        self.announce_evidence(&summary);
        if self.prints_overview {
            self.print_overview(&summary, &gaps, wall);
            return Ok(summary);
        }
        self.check_gaps(&summary, gaps)?;
        self.print_pass(&summary);
        Ok(summary)
    }

    /// Ends a search that has passed as `wavetank explore` does.
    fn print_overview(&self, summary: &Summary, gaps: &[Gap], wall: Duration) {
        let advice = overview::more_seeds(summary.runs());
        let untested = overview::by_importance(gaps).into_iter().flatten();
        // There is no `--verbose` that could name the faults.
        let untested = Vec::from_iter(untested.map(|alike| alike.text_with_names(&advice)));
        let mut lines = Vec::from_iter((!untested.is_empty()).then(|| Line::plain("not tested:")));
        lines.extend(overview::untested(&Vec::from_iter(untested.iter().map(String::as_str))));

        let (faults, checks) = (overview::effective_faults(summary), overview::exercised_checks(summary));
        lines.push(Line::plain(format!("{faults}; {checks}")));
        lines.push(Line::plain(overview::work(summary, wall)));
        lines.extend(report::deviations(&*self.tested.program, summary).map(Line::plain));
        let seeds = figures::count(summary.runs(), "seed");
        let name = self.tested.name();
        lines.push(Line::plain(format!("passed: {seeds} of {name}: {}", overview::outcomes(summary))));
        lines.iter().for_each(|line| self.print_result(&line.to_string()));
    }

    fn print_pass(&self, summary: &Summary) {
        let Summary { passed, events, changes, .. } = summary;
        let name = self.tested.name();
        println!("{name}: {passed} seeds passed, {events} events, {changes} membership changes");
        if let Some(first) = summary.inconclusive.first() {
            let share = format!("{} of {} runs", summary.inconclusive.len(), summary.runs());
            self.announce(&format!("{name}: {share} were allowed to end as {}", first.verdict));
        }
        report::deviations(&*self.tested.program, summary).for_each(|line| println!("{line}"));
    }

    /// The first inconclusive run that is not allowed.
    fn first_unjudged<'s>(&self, summary: &'s Summary) -> Option<&'s Outcome> {
        summary.inconclusive.iter().find(|run| !self.is_accepted_among_many(&run.verdict))
    }

    /// Whether a gap fails the test. A check must be exercised even if the test has turned off its fault.
    fn objects_to(&self, gap: &Gap) -> bool {
        let is_idle = gap.reason == Reason::Idle || gap.is_check && gap.reason == Reason::TurnedOff;
        is_idle && !self.idle.contains(&gap.name)
    }

    /// Says what the implementation could not be tested for. Fails if something else was idle.
    fn check_gaps(&self, summary: &Summary, mut gaps: Vec<Gap>) -> Result<(), Failure> {
        let name = self.tested.name();
        gaps.retain(|gap| !self.idle.contains(&gap.name));
        // If known failures end most runs, there is little room for anything else to happen.
        let is_cut_short = summary.runs() < 2 * summary.known;
        let is_excused = |gap: &Gap| is_cut_short || gap.name == FULL_QUEUE;
        let excuse = if is_cut_short { "known failures ended runs early" } else { "no link was busy enough" };
        let (idle, mut noted): (Vec<_>, Vec<_>) =
            gaps.into_iter().partition(|gap| self.objects_to(gap) && !is_excused(gap));
        noted.retain(|gap| gap.is_of_implementation() || self.objects_to(gap));
        for alike in gaps::by_reason(&noted) {
            self.announce(&format!("not tested in {name}: {}", alike.text(excuse)));
        }
        if idle.is_empty() {
            return Ok(());
        }
        let names = |is_check| {
            idle.iter().filter(|gap| gap.is_check == is_check).map(|gap| gap.name.clone()).collect()
        };
        Err(Failure::Idle { checks: names(true), faults: names(false), runs: summary.runs() })
    }

    /// Prints what a passing test has not checked, even where the test allows that.
    fn announce_evidence(&self, summary: &Summary) {
        let name = self.tested.name();
        self.unknown_names(summary).iter().for_each(|warning| self.announce(warning));
        if self.idle.contains(names::LINEARIZABILITY)
            && summary.idle_checks().contains(&names::LINEARIZABILITY)
        {
            self.announce(&format!(
                "not tested in {name}: the replies, since no specification predicts them"
            ));
        }
        if let Some(evidence) = summary.evidence(&*self.tested.program) {
            let warnings = evidence
                .warnings
                .iter()
                .chain(&evidence.own_warning)
                .flat_map(|warning| report::warning(warning));
            self.announce_lines(
                &warnings.chain(report::paragraph(&evidence.paragraph())).collect::<Vec<_>>(),
            );
        }
    }

    /// A warning for each name in [`allow_idle`](Self::allow_idle) that is neither a check nor a fault.
    /// Such a name has always been accepted, so it fails no test.
    fn unknown_names(&self, summary: &Summary) -> Vec<String> {
        let mut known =
            Vec::from_iter(summary.checks.keys().chain(summary.faults.keys()).map(String::as_str));
        // Runs count some checks and faults only where they can occur.
        known.extend(invariants::checks().map(|check| -> &str { check }));
        known.extend(FaultModel::reported_names());
        known.sort_unstable();
        known.dedup();
        let unknown = self.idle.iter().filter(|name| !known.contains(&name.as_str()));
        let warning = |name: &String| {
            format!(
                "warning: allow_idle({name:?}) does not match any check or fault: {}",
                mistake::choice(name, &known)
            )
        };
        unknown.map(warning).collect()
    }
}

/// Runs the seeds of a harness, and prints the summary of `wavetank explore` or the failure. This needs
/// no feature. A report names `command` as the way to run the program again.
#[track_caller]
pub fn explore(harness: Harness, command: &'static str) -> Exit {
    let place = Place { given_command: Some(command), ..Place::here() };
    let harness = Harness { prints_overview: true, ..harness };
    match harness.test(place, None) {
        Ok(_) => Exit::Passed,
        Err(failure) => {
            eprintln!("{failure}");
            failure.exit()
        }
    }
}
