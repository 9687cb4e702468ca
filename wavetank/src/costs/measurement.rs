//! Runs one workload as often as it asks, and collects its figures or the reason why it has none.

use std::cell::RefCell;

use serde::Serialize;
use wavetank_sim::{
    checking::checks::RuleWarning,
    cluster::{Keep, event::Event},
    random::{run::Verdict, trial::Feature},
    script::{Player, Step},
};

use super::{
    figure::Figure,
    meter::{Meter, Reading, Readings},
};
use crate::{
    evidence::{Evidence, features},
    files::{
        mistake::Mistake,
        scenario::{Scenario, Scripted, costs::Measure},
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
    /// A run has violated a check.
    Failed { check: String, message: String },
}

impl Gap {
    /// One word or two, for the place of a value.
    pub(super) fn status(&self) -> &'static str {
        match self {
            Self::Unsupported(_) => "not supported",
            Self::Undecided(_) => "inconclusive",
            Self::Failed { .. } => "failed",
        }
    }

    fn of_mistake(mistake: &Mistake) -> Self {
        Self::Undecided(format!("line {}: `{}`: {}", mistake.line(), mistake.text(), mistake.expected()))
    }
}

impl Measurement {
    pub(super) fn without_figures(scenario: &Scenario, gap: Gap) -> Self {
        Self { workload: scenario.name_of_case(), figures: Vec::new(), gap: Some(gap), warnings: Vec::new() }
    }

    /// Runs a workload. If it `keeps_trace`, also returns that of its first run, or of the one with the gap.
    pub(super) fn take(tested: &Tested, scenario: &Scenario, keeps_trace: bool) -> (Self, Vec<Event>) {
        if let Some(gap) = gap_before_running(tested, scenario) {
            return (Self::without_figures(scenario, gap), Vec::new());
        }
        let plan = scenario.cost_plan();
        let measures = Vec::from_iter(plan.figures.iter().map(|figure| figure.measure));
        let mut runs = Runs { tested, measures: &measures, keeps_trace, warnings: Vec::new() };
        let mut first_trace = None;
        let mut all_readings = Vec::new();
        for run in 0..plan.runs {
            let (readings, trace) = match scenario.measured_run(run) {
                Ok(shifted) => runs.play(&shifted),
                Err(mistake) => (Err(Gap::of_mistake(&mistake)), Vec::new()),
            };
            match readings {
                Ok(readings) => all_readings.push(readings),
                Err(gap) => return (Self::without_figures(scenario, gap), trace),
            }
            first_trace.get_or_insert(trace);
        }
        let figures = plan.figures.iter().enumerate().map(|(position, planned)| {
            Figure::of(*planned, &Vec::from_iter(all_readings.iter().map(|readings| readings[position])))
        });
        let workload = scenario.name_of_case();
        let measurement = Self { workload, figures: figures.collect(), gap: None, warnings: runs.warnings };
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
    if setup.lacks_persistence && scenario.steps().any(|step| matches!(step, Step::Restart(_))) {
        return unsupported("restarts");
    }
    for feature in [Feature::Snapshots, Feature::MembershipChanges, Feature::LeadershipTransfers] {
        if features::is_requested_in(scenario, feature) && tested.lacks(feature) {
            return unsupported(&feature.to_string());
        }
    }
    match Evidence::of_requests(scenario, tested, &Verdict::Pass).confirm(Verdict::Pass) {
        Verdict::Inconclusive(doubt) => Some(Gap::Undecided(doubt.message)),
        Verdict::Pass | Verdict::Fail(_) => None,
    }
}

/// What the runs of a workload share.
struct Runs<'a> {
    tested: &'a Tested,
    measures: &'a [Measure],
    keeps_trace: bool,
    warnings: Vec<RuleWarning>,
}

impl Runs<'_> {
    fn play(&mut self, scenario: &Scenario) -> (Result<Vec<Reading>, Gap>, Vec<Event>) {
        let meter = RefCell::new(Meter::new(scenario, self.measures));
        let take = |player: &mut Player, position, scripted: &Scripted| {
            meter.borrow_mut().take(player, position, &scripted.step)
        };
        let keep = Keep { trace: self.keeps_trace, ..Keep::default() };
        let (outcome, tally) = play::play_taking(scenario, self.tested.subject(), keep.into(), &take);
        for warning in tally.warnings.all() {
            if self.warnings.iter().all(|earlier| earlier.rule != warning.rule) {
                self.warnings.push(warning.clone());
            }
        }
        let readings = match (outcome.verdict, meter.into_inner().readings) {
            (Err(mistake), _) => Err(Gap::of_mistake(&mistake)),
            (Ok(Verdict::Fail(violation)), _) => {
                Err(Gap::Failed { message: violation.finding().to_owned(), check: violation.check })
            }
            (Ok(Verdict::Inconclusive(doubt)), _) => Err(Gap::Undecided(doubt.message)),
            (Ok(Verdict::Pass), None) => Err(Gap::Undecided("it has no steps".to_owned())),
            (Ok(Verdict::Pass), Some(Readings::Unserved(kind))) => {
                Err(Gap::Undecided(format!("no {kind} was answered")))
            }
            (Ok(Verdict::Pass), Some(Readings::NoSnapshot)) => {
                Err(Gap::Unsupported("it needs a message of the kind InstallSnapshot".to_owned()))
            }
            (Ok(Verdict::Pass), Some(Readings::All(readings))) => Ok(readings),
        };
        (readings, outcome.trace)
    }
}
