//! Measures what a Raft costs: time, messages and disk operations in a few fixed workloads.
//!
//! A Raft can pass every check and still wait for a heartbeat before each write. In virtual time such figures are
//! exact, so they can be kept as a snapshot and compared between two builds.
//!
//! A workload is an ordinary scenario, which runs with all checks. Its [`costs` section](crate::files::scenario::costs)
//! has the figures with their limits. A [meter] looks at the cluster between the steps, so the engine counts nothing
//! for this, and other runs do not get slower.
//!
//! Like a question of the exam, a workload has preconditions, and is adapted to the design of the Raft.
//!
//! Invariant: a figure that was not observed says so, and is never shown as 0.

pub(crate) mod workloads;
mod amount;
mod commands;
mod hidden;
mod reading;
mod requests;
mod laggard;
mod notes;
mod measured;
mod meter;
mod figure;
mod measurement;
mod verdict;
mod table;
pub(crate) mod changes;

use serde::Serialize;
use wavetank_process::waiting;
use wavetank_sim::cluster::{event::Event, implementation::Capability};

use crate::{
    evidence::{Evidence, features},
    figures::count,
    files::{mistake::Mistake, scenario::Scenario},
    tested::Tested,
    warning::Warning,
};
use measurement::{Gap, Measurement};

/// What an implementation costs in each workload. [`Harness::costs`](crate::Harness::costs) returns this.
///
/// `Display` gives a table that is the same in every run, for `insta::assert_snapshot!`. `Serialize` gives the same
/// data as `wavetank costs --json`.
#[derive(Clone, Debug, Serialize)]
pub struct Costs {
    workloads: Vec<Measurement>,
    warnings: Vec<Warning>,
    /// The findings that break a rule which fails or is enforced.
    enforced: Vec<String>,
    /// The figures of enforced rules that were not observed.
    #[serde(skip)]
    unchecked: Vec<String>,
    /// The name of what was measured.
    #[serde(skip)]
    implementation: String,
    /// The values of its settings that the workloads leave out.
    #[serde(skip)]
    other_settings: Evidence,
}

/// Gets the trace of a workload: that of its first run, or of the one that has not passed.
pub(crate) type ShowTrace<'a> = &'a mut dyn FnMut(&[Event]);

impl Costs {
    /// Returns the reason if this implementation has no profile.
    pub(crate) fn obstacle(tested: &Tested) -> Option<String> {
        let is_hidden = !tested.program.offers(Capability::VisibleMessages);
        is_hidden
            .then(|| format!("{} is a service, and only Raft libraries show their messages", tested.name()))
    }

    /// Runs these workloads, and each of their variants.
    pub(crate) fn measure(
        tested: &Tested,
        workloads: &[Scenario],
        mut show_trace: Option<ShowTrace<'_>>,
    ) -> Self {
        let hangs = waiting::hangs();
        let mut measurements = Vec::new();
        for workload in workloads.iter().flat_map(Scenario::cases) {
            // Each further hang would take as long as the first.
            if hangs < waiting::hangs() {
                let gap = Gap::Undecided("the implementation hangs".to_owned());
                measurements.push(Measurement::without_figures(workload, gap));
                continue;
            }
            let (measurement, trace) = Measurement::take(tested, workload, show_trace.is_some());
            if let Some(show_trace) = &mut show_trace {
                show_trace(&trace);
            }
            measurements.push(measurement);
        }
        Self::judged(measurements, other_settings(tested, workloads), tested)
    }

    /// The first error in a workload's file. A fixed workload has none, but may not fit the implementation.
    pub(crate) fn mistake(&self) -> Option<&Mistake> {
        self.workloads.iter().find_map(|workload| match &workload.gap {
            Some(Gap::Impossible(mistake)) => Some(&**mistake),
            _ => None,
        })
    }

    /// Returns a figure by its names in the table, such as `("steady-writes", "copies of an entry")`. Returns `None`
    /// if there is no such figure, or if it has no value.
    pub fn figure(&self, workload: &str, figure: &str) -> Option<f64> {
        let workload = self.workloads.iter().find(|it| it.workload == workload)?;
        let figure = workload.figures.iter().find(|it| it.name == figure)?;
        figure.value.amount().map(Into::into)
    }

    /// Returns the names of the rules about which the profile warns.
    pub fn warnings(&self) -> Vec<&str> {
        self.warnings.iter().map(Warning::rule).collect()
    }
}

fn other_settings(tested: &Tested, workloads: &[Scenario]) -> Evidence {
    let mut evidence = Evidence::default();
    let cases = Vec::from_iter(workloads.iter().flat_map(Scenario::cases));
    for alike in cases.chunk_by(|one, next| one.cluster().settings == next.cluster().settings) {
        let subject = match alike {
            [only] => only.name_of_case(),
            _ => count(alike.len() as u64, "workload"),
        };
        features::list_other_values(&subject, &alike[0].cluster().settings, tested, &mut evidence);
    }
    evidence
}
