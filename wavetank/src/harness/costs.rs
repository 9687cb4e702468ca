//! Measures the costs of a Raft from a test.

use linearizability::printable::printable;

use super::{Failure, Harness, Place, Playable, passed};
use crate::{
    costs::{Costs, workloads},
    evidence::JobVerdict,
    files::scenario::Scenario,
    shell::quoted,
};

impl Harness {
    /// Measures what the implementation costs in a few fixed workloads, like `wavetank costs`. The figures are in
    /// virtual time, so the table is the same in every run:
    ///
    /// ```
    /// # use wavetank_raft_core::RaftCore as MyRaft;
    /// let costs = wavetank::Harness::adapter::<MyRaft>().costs();
    /// assert_eq!(costs.figure("steady-writes", "copies of an entry"), Some(1.0));
    /// // Or keep the whole table: insta::assert_snapshot!(costs);
    /// ```
    ///
    /// A figure far above its minimum is a warning, whose rule you can [enforce](Self::enforce) or
    /// [allow](Self::allow_deviation).
    ///
    /// # Panics
    /// Panics if a workload violates a check or is inconclusive, or if a figure breaks an enforced rule.
    #[track_caller]
    pub fn costs(&self) -> Costs {
        passed(self.try_costs())
    }

    /// Like [`costs`](Self::costs), but returns the failure instead of panicking.
    ///
    /// # Errors
    /// Returns [`Failure::Costs`] if the profile does not pass, and another error if the test is misconfigured.
    #[track_caller]
    pub fn try_costs(&self) -> Result<Costs, Failure> {
        let place = Place::here();
        let costs = self.measure(&workloads::named(&[]), &place)?;
        self.judge_costs(costs, &|workload| format!("--only {workload}"), &place)
    }

    /// Like [`costs`](Self::costs), for a [scenario](crate::scenario) of your own. The steps after its last
    /// `reset_counts` are measured. Its `costs` section can choose the figures and their limits.
    ///
    /// # Panics
    /// Panics in the same cases as `costs`, and if the scenario is invalid.
    #[track_caller]
    pub fn costs_of(&self, scenario: impl Into<Playable>) -> Costs {
        let scenario = passed(scenario.into().scenario.map_err(Failure::of_script));
        let file = if scenario.has_file() { quoted(scenario.path()).into_owned() } else { "FILE".to_owned() };
        let place = Place::here();
        let costs = passed(self.measure(&[scenario], &place));
        if let Some(mistake) = costs.mistake() {
            return passed(Err(Failure::of_script(mistake.clone())));
        }
        passed(self.judge_costs(costs, &|_| format!("--scenario {file}"), &place))
    }

    fn measure(&self, workloads: &[Scenario], place: &Place) -> Result<Costs, Failure> {
        // The test still needs its figures afterwards.
        self.obey_variables(place)?;
        if let Some(obstacle) = Costs::obstacle(&self.tested) {
            return Err(Failure::Costs { report: format!("cannot measure: {obstacle}"), has_failed: false });
        }
        Ok(Costs::measure(&self.tested, workloads, None))
    }

    /// `select` gives the arguments of the command that run a workload.
    fn judge_costs(
        &self,
        costs: Costs,
        select: &dyn Fn(&str) -> String,
        place: &Place,
    ) -> Result<Costs, Failure> {
        self.announce_lines(&costs.warning_lines());
        if costs.verdict() == JobVerdict::Passed {
            return Ok(costs);
        }
        let to_trace = |workload: &str| {
            let command = place.subcommand(&format!("costs {} --trace", select(workload)));
            if cfg!(feature = "cli") { command } else { format!("{command} (requires the `cli` feature)") }
        };
        let lines = costs.objection_lines(&to_trace).into_iter().chain([costs.verdict_line()]);
        let lines = Vec::from_iter(lines.map(|line| printable(&line.to_string()).into_owned()));
        let report = format!("{costs}\n{}", lines.join("\n"));
        Err(Failure::Costs { report, has_failed: costs.verdict() == JobVerdict::Failed })
    }
}
