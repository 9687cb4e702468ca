//! Runs one workload as often as it asks, and collects its figures or the reason why it has none.

use serde::{Serialize, Serializer};
use wavetank_sim::{
    checking::checks::RuleWarning,
    cluster::{Keep, event::Event},
    random::{run::Verdict, trial::Feature},
    script::{Player, Step},
};

use super::{
    figure::Figure,
    meter::Meter,
    reading::{Reading, Readings, Unreadable},
};
use crate::{
    evidence::{Evidence, Topic, features},
    exam::promotions,
    files::{
        mistake::{Cause, Mistake},
        scenario::{Scenario, Scripted, costs::CostPlan},
    },
    play,
    tested::Tested,
};

/// The result of one workload.
#[derive(Clone, Debug, Serialize)]
pub(super) struct Measurement {
    pub(super) workload: String,
    /// It is empty if there is a gap.
    pub(super) figures: Vec<Figure>,
    /// The first precondition that a run has not met.
    #[serde(skip_serializing_if = "Option::is_none")]
    pub(super) not_reached: Option<String>,
    #[serde(flatten)]
    pub(super) gap: Option<Gap>,
    /// The first warning of each rule that the checks have given.
    #[serde(skip)]
    pub(super) warnings: Vec<RuleWarning>,
}

/// Why a workload has no figures.
#[derive(Clone, Debug, PartialEq, Eq, Serialize)]
#[serde(rename_all = "snake_case")]
pub(super) enum Gap {
    /// The implementation lacks something that the workload needs.
    Unsupported(String),
    /// A run has no verdict, or has not got to the end of its script.
    #[serde(rename = "inconclusive")]
    Undecided(String),
    /// A step cannot be taken, or the implementation lacks a setting that the file names.
    #[serde(rename = "inconclusive", serialize_with = "as_line")]
    Impossible(Box<Mistake>),
    /// A run has violated a check.
    Failed { check: String, message: String },
}

impl Gap {
    /// One word or two, for the place of a value.
    pub(super) fn status(&self) -> &'static str {
        match self {
            Self::Unsupported(_) => "not supported",
            Self::Undecided(_) | Self::Impossible(_) => "inconclusive",
            Self::Failed { .. } => "failed",
        }
    }

    pub(super) fn prevents_pass(&self) -> bool {
        !matches!(self, Self::Unsupported(_))
    }
}

pub(super) fn in_a_line(mistake: &Mistake) -> String {
    format!("line {}: `{}`: {}: {}", mistake.line(), mistake.text(), mistake.problem(), mistake.expected())
}

fn as_line<S: Serializer>(mistake: &Mistake, serializer: S) -> Result<S::Ok, S::Error> {
    in_a_line(mistake).serialize(serializer)
}

impl Measurement {
    pub(super) fn without_figures(scenario: &Scenario, gap: Gap) -> Self {
        let workload = scenario.name_of_case();
        Self { workload, figures: Vec::new(), not_reached: None, gap: Some(gap), warnings: Vec::new() }
    }

    /// Runs a workload. If it `keeps_trace`, also returns that of its first run, or of the one with the gap.
    pub(super) fn take(tested: &Tested, scenario: &Scenario, keeps_trace: bool) -> (Self, Vec<Event>) {
        if let Some(gap) = gap_before_running(tested, scenario) {
            return (Self::without_figures(scenario, gap), Vec::new());
        }
        // In the last form, a new server still catches up where the workload adds it, which may be what is measured.
        let Some(scenario) = &promotions::forms(scenario, tested).pop() else {
            let gap = Gap::Unsupported("it needs voters that were no learners first".to_owned());
            return (Self::without_figures(scenario, gap), Vec::new());
        };
        let plan = &scenario.cost_plan();
        let mut runs = Runs { tested, plan, keeps_trace, warnings: Vec::new() };
        let mut first_trace = None;
        let mut all_readings = Vec::new();
        for run in 0..plan.runs {
            let (readings, trace) = runs.measure(&scenario.measured_run(run));
            match readings {
                Ok(readings) => all_readings.push(readings),
                Err(gap) => return (Self::without_figures(scenario, gap), trace),
            }
            first_trace.get_or_insert(trace);
        }
        let not_reached = all_readings.iter().find_map(|readings| readings.unmet.clone());
        let figure = |(position, planned): (usize, &_)| {
            let of_runs = Vec::from_iter(all_readings.iter().map(|readings| readings.values[position]));
            Figure::of(*planned, &of_runs, not_reached.as_deref())
        };
        let figures = plan.figures.iter().enumerate().map(figure).collect();
        let workload = scenario.name_of_case();
        let measurement = Self { workload, figures, not_reached, gap: None, warnings: runs.warnings };
        (measurement, first_trace.unwrap_or_default())
    }
}

/// Finds what a workload needs and the implementation lacks or ignores. A run would not always show that.
fn gap_before_running(tested: &Tested, scenario: &Scenario) -> Option<Gap> {
    let unsupported = |need: &str| Some(Gap::Unsupported(format!("it needs {need}")));
    let setup = &tested.program.declaration().setup;
    let voters = scenario.cluster().voters;
    if !setup.allows(voters) {
        return unsupported(&format!("a cluster of {voters}"));
    }
    if 0 < scenario.cluster().learners && !tested.program.declaration().knows_learners() {
        return unsupported("learners");
    }
    if setup.lacks_persistence && scenario.steps().any(|step| matches!(step, Step::Restart(_))) {
        return unsupported("restarts");
    }
    let profile = tested.profile_with(&scenario.cluster().settings);
    for feature in [Feature::Snapshots, Feature::MembershipChanges, Feature::LeadershipTransfers] {
        if features::is_requested_in(scenario, feature) && profile.lacks(feature) {
            return unsupported(&feature.to_string());
        }
    }
    // No figure depends on what a check can compare.
    let doubts = Evidence::of_requests(scenario, tested, &Verdict::Pass).without(Topic::Check);
    match doubts.doubt(Verdict::Pass) {
        Verdict::Inconclusive(doubt) => Some(Gap::Undecided(doubt.message)),
        Verdict::Pass | Verdict::Fail(_) => None,
    }
}

/// What the runs of a workload share.
struct Runs<'a> {
    tested: &'a Tested,
    plan: &'a CostPlan,
    keeps_trace: bool,
    warnings: Vec<RuleWarning>,
}

impl Runs<'_> {
    fn measure(&mut self, scenario: &Scenario) -> (Result<Readings, Gap>, Vec<Event>) {
        let (readings, trace) = self.play(scenario);
        let is_behind = |reading: &Reading| matches!(reading, Reading::Behind(_));
        if scenario.then.is_empty() || !readings.as_ref().is_ok_and(|it| it.values.iter().any(is_behind)) {
            return (readings, trace);
        }
        // Only a run that ends with its script can continue until it is clear whether the follower is stuck.
        let mut script = scenario.clone();
        script.then.clear();
        script.preconditions.clear();
        (self.play(&script).0, trace)
    }

    fn play(&mut self, scenario: &Scenario) -> (Result<Readings, Gap>, Vec<Event>) {
        let mut meter = Meter::new(scenario, self.plan);
        let mut take =
            |player: &mut Player, position, scripted: &Scripted| meter.take(player, position, &scripted.step);
        // Only a trace shows whether the scenario's own preconditions are met.
        let keep = Keep { trace: self.keeps_trace || !scenario.preconditions.is_empty(), ..Keep::default() };
        let (outcome, tally) = play::play_with(scenario, self.tested.subject(), keep.into(), &mut take);
        for warning in tally.warnings.all() {
            if self.warnings.iter().all(|earlier| earlier.rule != warning.rule) {
                self.warnings.push(warning.clone());
            }
        }
        let readings = match (outcome.verdict, meter.readings) {
            (Err(mistake), _) if meter.has_timed_out => Err(Gap::Undecided(in_a_line(&mistake))),
            (Err(mistake), _) if mistake.cause == Cause::Refusal => {
                Err(Gap::Unsupported(mistake.expected().to_owned()))
            }
            (Err(mistake), _) => Err(Gap::Impossible(Box::new(mistake))),
            (Ok(Verdict::Fail(violation)), _) => {
                Err(Gap::Failed { message: violation.finding().to_owned(), check: violation.check })
            }
            (Ok(Verdict::Inconclusive(doubt)), _) => Err(Gap::Undecided(doubt.message)),
            (Ok(Verdict::Pass), None) => Err(Gap::Undecided("it has no steps".to_owned())),
            (Ok(Verdict::Pass), Some(Err(Unreadable::Unserved(kind)))) => {
                Err(Gap::Undecided(format!("no {kind} was answered")))
            }
            (Ok(Verdict::Pass), Some(Err(Unreadable::Needs(need)))) => {
                Err(Gap::Unsupported(format!("it needs {need}")))
            }
            (Ok(Verdict::Pass), Some(Ok(readings))) => Ok(readings),
        };
        (readings, outcome.trace)
    }
}
