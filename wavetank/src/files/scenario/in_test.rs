//! Loads scenarios for use in a [test](crate::harness::Harness::play).
//!
//! Unlike scenarios run from the command line, these need no expectations, may be just a list of
//! steps, and inherit the test's settings.

use wavetank_sim::{
    random::swarm::{Amount, FaultModel},
    script::{EndpointName, MAX_NAMED, ScenarioCluster, Script, Server, Step},
};

use super::{Scenario, parse_script};
use crate::files::mistake::{Mistake, Place};

/// The name that mistakes show for a script that has no file.
const NO_FILE: &str = "script";

impl Scenario {
    /// The scenario of a text: that of a whole file, or only steps, for a cluster of three.
    pub(crate) fn of_text(text: &str) -> Result<Self, Mistake> {
        let mut lines = text.lines().map(str::trim);
        let first = lines.find(|line| !line.is_empty() && !line.starts_with("//")).unwrap_or_default();
        if ["Scenario", "(", "#!"].iter().any(|start| first.starts_with(start)) {
            return parse_script(NO_FILE, text);
        }
        Self::of_steps(&ScenarioCluster::default(), text)
    }

    /// The scenario of steps that are separated by commas.
    pub(crate) fn of_steps(cluster: &ScenarioCluster, steps: &str) -> Result<Self, Mistake> {
        let cluster = cluster.settings().map(|settings| format!(" cluster: {settings},")).unwrap_or_default();
        let story = "The steps of a test.";
        parse_script(NO_FILE, &format!("Scenario(story: {story:?},{cluster} script: [\n{steps}\n])\n"))
    }

    /// The scenario of a script.
    pub(crate) fn of_script(Script { steps, cluster }: &Script) -> Result<Self, Mistake> {
        let number = |endpoint: EndpointName| match endpoint {
            EndpointName::Server(Server::Number(number)) => Some(number),
            EndpointName::Server(Server::Leader | Server::Follower | Server::LastCrashed) => None,
            EndpointName::Client(client) => Some(client.0),
        };
        let mut numbers = steps.iter().flat_map(Step::endpoints).filter_map(number);
        if let Some(number) = numbers.find(|number| !(1..=MAX_NAMED).contains(number)) {
            let title = format!("a step refers to server or client {number}: expected 1 to {MAX_NAMED}");
            return Err(Mistake::new(NO_FILE, "", Place::whole(""), title, ""));
        }
        let lines = steps.iter().map(|step| format!("    {step},")).collect::<Vec<_>>();
        Self::of_steps(cluster, &lines.join("\n"))
    }

    /// The same steps as a scenario that breaks this check, and skips those that cannot be taken.
    pub(crate) fn skipping(&self, check: &str) -> Option<Self> {
        super::text::scenario(&self.story, None, check, &self.whole_script(), 0)
    }

    /// The name under which its results are reported, and its failures are known.
    pub(crate) fn name_of_case(&self) -> String {
        self.variant.as_ref().map_or_else(|| self.name.clone(), |about| format!("{}, {about}", self.name))
    }

    /// Whether a file contains exactly this scenario.
    pub(crate) fn has_file(&self) -> bool {
        self.path != NO_FILE && !self.is_edited
    }

    /// The cluster in which the scenario is played.
    pub(crate) fn cluster(&self) -> &ScenarioCluster {
        &self.cluster
    }

    /// The same scenario with the settings of a test. A setting that has its default value gets another
    /// one if the fault model excludes the default.
    pub(crate) fn fitted_to(mut self, model: &FaultModel, has_strict_disks: bool) -> Self {
        // A scenario that was found shows its bug only with exactly its own settings.
        if self.breaks.is_some() {
            return self;
        }
        let usual = ScenarioCluster::default();
        let cluster = &mut self.cluster;
        let fit =
            |value: u64, usual: u64, amount| if value == usual { nearest(usual, amount) } else { value };
        cluster.pre_vote = fit(cluster.pre_vote.into(), usual.pre_vote.into(), &model.pre_vote) != 0;
        cluster.check_quorum =
            fit(cluster.check_quorum.into(), usual.check_quorum.into(), &model.check_quorum) != 0;
        cluster.election_timeout_ticks =
            fit(cluster.election_timeout_ticks, usual.election_timeout_ticks, &model.election_timeout_ticks);
        cluster.heartbeat_ticks = fit(cluster.heartbeat_ticks, usual.heartbeat_ticks, &model.heartbeat_ticks);
        cluster.max_message_bytes =
            fit(cluster.max_message_bytes, usual.max_message_bytes, &model.max_message_bytes);
        let [inflight, usual_inflight] =
            [&*cluster, &usual].map(|cluster| cluster.max_inflight_messages as u64);
        cluster.max_inflight_messages = fit(inflight, usual_inflight, &model.max_inflight_messages) as usize;
        if has_strict_disks {
            cluster.strict_disks.get_or_insert_default();
        }
        self.recovers_with_changes = model.changes != Amount::NONE;
        self.recovers_with_transfers = model.transfers != Amount::NONE;
        self
    }
}

/// The amount of a model that is nearest to a value.
fn nearest(value: u64, amount: &Amount) -> u64 {
    let candidates = match amount {
        Amount::Within(range) => vec![value.max(*range.start()).min(*range.end())],
        Amount::Sometimes(range) => vec![0, value.max(*range.start()).min(*range.end())],
        Amount::OneOf(amounts) => amounts.clone(),
    };
    candidates.into_iter().min_by_key(|candidate| candidate.abs_diff(value)).unwrap_or(value)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_that_the_model_excludes_becomes_the_nearest_amount() {
        let model = FaultModel {
            pre_vote: Amount::NONE,
            election_timeout_ticks: Amount::OneOf(vec![50, 30]),
            heartbeat_ticks: Amount::Within(5..=9),
            ..FaultModel::default()
        };
        let fitted = |text: &str| Scenario::of_text(text).unwrap().fitted_to(&model, false).settings();
        let usual = fitted("settle").unwrap();
        assert_eq!(usual, "(election_timeout_ticks: 30, heartbeat_ticks: 5, pre_vote: false)");
        let own = fitted(r#"Scenario(story: "x", cluster: (heartbeat_ticks: 3), script: [settle])"#);
        assert!(own.unwrap().contains("heartbeat_ticks: 3"));
        assert_eq!(fitted(r#"Scenario(story: "x", breaks: Panic, script: [settle])"#), None);
    }

    #[test]
    fn the_default_model_changes_no_setting() {
        let scenario = Scenario::of_text("// Only steps.\nsettle").unwrap();
        assert_eq!(scenario.fitted_to(&FaultModel::default(), false).settings(), None);
    }
}
