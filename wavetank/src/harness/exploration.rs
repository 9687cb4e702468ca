//! Runs the seeds of a test, and turns the findings into a panic message or a summary.

use std::{ops::Range, path::Path};

use wavetank_sim::{
    checking::{invariants, names},
    cluster::Keep,
    failure::shrink::Progress,
    limits::cutoff::Cutoff,
    random::{
        explore::{Outcome, Summary},
        run::{Doubt, Report},
        swarm::{FaultModel, RateKind},
        trial::Feature,
    },
};

use super::{Failure, Harness, Origin, Place, directions, notes::Pace};
use crate::{
    determinism::Divergence,
    early_report::MESSAGE_LINES,
    evidence::{
        Evidence, JobVerdict, Lack, Missing, Reason, Topic, Weight, messages, runs::OPEN_RUNS, untested,
    },
    exam::catalogue::Question,
    exit::Exit,
    files::mistake,
    known::Gate,
    report::{self, Line},
    search::{
        Findings, Observer, Search,
        groups::{Group, Shrinking},
        overview::{self, Overview, Wording},
        seeds::{Enough, Runs, Seeds, Unrepeatable},
    },
    tested::Tested,
};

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

    fn wants_more_seeds(&self, summary: &Summary, evidence: &Evidence) -> bool {
        let has_idle = evidence.missing().any(|missing| self.harness.objects_to(missing));
        self.harness.first_unjudged(summary).is_none() && has_idle
    }

    /// Describes each kind of failure in a few lines.
    fn grouped(&mut self, groups: &mut [Group], summary: &Summary) {
        // This run comes before shrinking, so that the test ends soon after its time for shrinking.
        if let Some(first) = groups.first_mut() {
            first.traced = Some(first.traced_run(self.tested));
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
            if violation.cause.diagnosis().name().is_some() {
                details.insert(
                    0,
                    format!("where it is stuck: {}", report::shortened(report::first_finding(violation))),
                );
            }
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
        let summary = found.runs.as_ref().map(|runs| &runs.summary);
        found.evidence.reweigh(|missing| self.weight_of(missing, summary));
        summary.into_iter().for_each(|summary| self.record_allowances(summary, &mut found.evidence));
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
            may_double: !self.allows_all_idle,
            samples_determinism: true,
        };
        let found = self.search(tested, gate, &[], Some(seeds), &place)?;
        let outcome = found.outcome();
        let overview = found.runs.as_ref().map(|runs| overview_of(&found, runs, tested, &place));
        let overview = overview.unwrap_or_default();
        let Findings { runs, groups, warnings, evidence, known, .. } = found;
        let unrecognised = messages::warning(&evidence, tested.name());
        let Runs { summary, unrepeatable, .. } = runs.unwrap_or_default();
        if let Some(unrepeatable) = unrepeatable {
            return Err(Failure::not_repeatable(unrepeatable));
        }
        let cause =
            groups.into_iter().next().map(|group| (group.outcomes[0].clone(), group.shrunk, group.traced));
        let unjudged = || Some((self.first_unjudged(&summary)?.clone(), None, None));
        if let Some((Outcome { seed, hash, verdict, after, .. }, shrunk, traced)) = cause.or_else(unjudged) {
            let tested = &tested.passing(&after);
            let report = traced.unwrap_or_else(|| tested.run(seed, Keep { trace: true, ..Keep::default() }));
            // Two attempts differ if the host has ended one, and the implementation is not to blame for that.
            let is_disturbed = verdict.is_ended_by_host() || report.verdict.is_ended_by_host();
            let report =
                if is_disturbed { Report { verdict: verdict.clone(), hash, ..report } } else { report };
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
            failed.blind_spots = unrecognised.iter().map(ToString::to_string).collect();
            return Err(self.saved(failed, shrunk, kept));
        }
        self.announce_lines(&unrecognised);
        if summary.passed + summary.known == 0 {
            return Err(Failure::NothingJudged { runs: summary.runs() });
        }
        self.announce_lines(&known.lines());
        if evidence.objections(false).into_iter().all(|missing| self.objects_to(missing)) {
            warnings.iter().for_each(|warning| self.announce_lines(&warning.lines()));
            // A command's summary is not hidden.
            if place.given_command.is_none() {
                self.announce_untested(&overview, &evidence, &summary);
            }
        }
        if outcome != JobVerdict::Passed {
            return Err(self.failure_of(&evidence, &summary));
        }
        self.print_overview(&overview, &place);
        Ok(summary)
    }

    /// The failure of a search that does not pass, although none of its runs has failed.
    fn failure_of(&self, evidence: &Evidence, summary: &Summary) -> Failure {
        let (idle, others): (Vec<_>, Vec<_>) =
            evidence.objections(false).into_iter().partition(|missing| self.objects_to(*missing));
        if others.is_empty() && !idle.is_empty() {
            let names =
                |topic| idle.iter().filter(|it| it.topic == topic).map(|it| it.name.to_owned()).collect();
            return Failure::Idle {
                checks: names(Topic::Check),
                faults: names(Topic::Fault),
                runs: summary.runs(),
            };
        }
        let reason = match &others[..] {
            [] => evidence.objection(false).unwrap_or_else(|| "the search was interrupted".to_owned()),
            some => Vec::from_iter(some.iter().map(|missing| missing.lack.to_string())).join("\n"),
        };
        let allowable = |missing: &Missing<'_>| match missing.reason {
            Reason::Allowable(reason) => Some(Doubt { reason, message: missing.lack.to_string() }),
            _ => None,
        };
        match evidence.verdict(false) {
            JobVerdict::Failed => Failure::Objection { reason },
            _ => Failure::NothingTested { reason, doubts: others.iter().filter_map(allowable).collect() },
        }
    }

    /// The weight that a lack has in this test, if that differs from its weight in the command.
    pub(super) fn weight_of(&self, missing: Missing<'_>, summary: Option<&Summary>) -> Option<Weight> {
        let is_allowed = match missing.reason {
            Reason::Allowable(reason) => self.inconclusive.contains(&reason) || self.may_be_idle(missing),
            Reason::Undecided => missing.name == OPEN_RUNS && self.first_unjudged(summary?).is_none(),
            _ => false,
        };
        if is_allowed {
            return Some(Weight::Explained);
        }
        let is_required = self.objects_to(missing) && excuse(missing, summary?).is_none();
        is_required.then_some(Weight::Doubt)
    }

    /// Whether this is a feature whose fault or check the test lets stay idle.
    fn may_be_idle(&self, missing: Missing<'_>) -> bool {
        let mut features = self.idle.iter().filter_map(|name| Feature::needed_by(name));
        missing.topic == Topic::Feature && features.any(|feature| feature.to_string() == missing.name)
    }

    /// Records what is not tested because of this test's settings.
    fn record_allowances(&self, summary: &Summary, evidence: &mut Evidence) {
        let check = names::LINEARIZABILITY;
        if self.idle.contains(check) && summary.idle_checks().contains(&check) {
            let lack = Lack::listed("the replies, since no specification predicts them");
            evidence.lacks(Topic::Feature, "replies", Reason::Unreported, lack);
        }
        if let Some(first) = summary.inconclusive.first().filter(|_| self.first_unjudged(summary).is_none()) {
            let share = format!("{} of {} runs", summary.inconclusive.len(), summary.runs());
            let text = format!("{}: {share} were allowed to end as {}", self.tested.name(), first.verdict);
            evidence.lacks(Topic::Run, "allowed", Reason::Other, Lack::warning(text));
        }
    }

    /// Prints the summary of a pass. A test runner may capture that of a test.
    fn print_overview(&self, overview: &Overview, place: &Place) {
        let is_command = place.given_command.is_some();
        let mut lines = Vec::from_iter(overview.simulated.iter().map(Line::plain));
        lines.extend(
            overview.short_list(is_command.then_some("`cargo run -p wavetank -- explore --verbose`")),
        );
        lines.extend(overview.last_lines());
        for line in lines {
            if is_command { self.print_result(&line.to_string()) } else { println!("{line}") }
        }
    }

    /// The first inconclusive run that is not allowed.
    fn first_unjudged<'s>(&self, summary: &'s Summary) -> Option<&'s Outcome> {
        summary.inconclusive.iter().find(|run| !self.is_accepted_among_many(&run.verdict))
    }

    /// Whether an idle check or fault fails the test. A check must be exercised even if the test has turned off its
    /// fault.
    fn objects_to(&self, Missing { topic, name, reason, .. }: Missing<'_>) -> bool {
        let is_idle = reason == Reason::Idle || topic == Topic::Check && reason == Reason::TurnedOff;
        is_idle && !self.allows_all_idle && !self.idle.contains(name)
    }

    /// Prints what the author of a test has to know, even though test runners hide the summary of a pass.
    fn announce_untested(&self, overview: &Overview, evidence: &Evidence, summary: &Summary) {
        let name = self.tested.name();
        self.unknown_names(summary).iter().for_each(|warning| self.announce(warning));
        self.announce_lines(&Vec::from_iter(overview.warnings.iter().flat_map(|text| report::warning(text))));
        #[cfg(feature = "cli")]
        if let Some(properties) = crate::evidence::black_box::paragraph(evidence, summary) {
            self.announce_lines(&report::paragraph(&properties));
        }
        let is_noted = |missing: &Missing<'_>| {
            let is_unexpected = missing.is_of_implementation() && !self.idle.contains(missing.name);
            missing.is_untested_part()
                && (is_unexpected || missing.is_hidden_by_counts() || self.objects_to(*missing))
        };
        for alike in untested::grouped(evidence.missing().filter(is_noted)) {
            let excuse = excuse(alike.first, summary).unwrap_or_default();
            self.announce(&format!("not tested in {name}: {}", alike.text(excuse)));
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

/// The overview of a test's runs, with the commands of that test.
fn overview_of(found: &Findings, runs: &Runs, tested: &Tested, place: &Place) -> Overview {
    let more_runs = match place.given_command {
        Some(_) => overview::more_seeds(runs.summary.runs()),
        None => "try more seeds".to_owned(),
    };
    let replay = &|seed| place.replay_command(seed);
    let wording =
        Wording { implementation: tested.name(), program: Some(&*tested.program), more_runs, replay };
    Overview::of(found, runs, wording)
}

/// Why a correct implementation may leave this check or fault idle, whatever the number of seeds.
fn excuse(missing: Missing<'_>, summary: &Summary) -> Option<&'static str> {
    // If known failures end most runs, there is little room for anything else to happen.
    if summary.runs() < 2 * summary.known {
        return Some("known failures ended runs early");
    }
    (missing.name == FULL_QUEUE).then_some("no link was busy enough")
}

/// Runs the seeds of a harness, and prints the summary of `wavetank explore` or the failure. This needs
/// no feature. A report names `command` as the way to run the program again.
#[track_caller]
pub fn explore(harness: Harness, command: &'static str) -> Exit {
    let place = Place { given_command: Some(command), ..Place::here() };
    // This command has no way to allow single checks or faults to be idle.
    let harness = Harness { allows_all_idle: true, ..harness };
    match harness.test(place, None) {
        Ok(_) => Exit::Passed,
        Err(failure) => {
            eprintln!("{failure}");
            failure.exit()
        }
    }
}
