//! Scenarios as a [test](crate::harness::Harness::play) plays them.
//!
//! They differ from those of the command in three ways. They need not expect anything, and may be
//! bare steps. They get the settings of the test. And they suit any Raft, even one that cannot be told
//! to campaign.

use wavetank_sim::script::{Failure, MAX_NAMED, Played, Player};

use super::{
    EndpointName, Mistake, Scenario, ScenarioCluster, Script, Scripted, Server, Step, parse_script, play,
    written,
};
use crate::{
    mistake::Place,
    run::{Keep, Report, Subject},
    swarm::{Amount, FaultModel},
};

/// What becomes of a step that cannot be taken.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub(crate) enum Skipping {
    /// It is a mistake in the script.
    Never,
    /// It is skipped, because the script was generated without knowing the state of the cluster.
    Impossible,
}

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
            let title = format!("a step names the server or client {number}: expected 1 to {MAX_NAMED}");
            return Err(Mistake::new(NO_FILE, "", Place::whole(""), title, ""));
        }
        let lines = steps.iter().map(|step| format!("    {},", written(step))).collect::<Vec<_>>();
        Self::of_steps(cluster, &lines.join("\n"))
    }

    /// The same steps as a scenario that breaks this check, and skips those that cannot be taken.
    pub(crate) fn skipping(&self, check: &str) -> Option<Self> {
        super::text::scenario(&self.story, None, check, &self.whole_script(), 0)
    }

    /// Whether the scenario was read from a file.
    pub(crate) fn has_file(&self) -> bool {
        self.path != NO_FILE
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

    /// Plays the scenario.
    ///
    /// # Errors
    /// When the script has a mistake, such as a step that cannot be taken.
    pub(crate) fn play_in_test(
        &self,
        subject: Subject<'_>,
        skipping: Skipping,
        keep: Keep,
    ) -> Result<Report, Mistake> {
        let take = |player: &mut Player, _, Scripted { step, .. }: &Scripted| match skipping {
            Skipping::Never => take_in_test(player, step),
            // A refused campaign is skipped too. Time for one server alone would break a correct lease.
            Skipping::Impossible => match player.take(step) {
                Err(Failure::Step(_)) => Ok(()),
                played => played,
            },
        };
        let (played, _, report) = self.play_whole(play::player(self, subject, keep)?, &take);
        played.map(|()| report)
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

/// Takes a step. If a server refuses to campaign on request, time passes for it alone until it does.
pub(crate) fn take_in_test(player: &mut Player, step: &Step) -> Played {
    match (player.take(step), step) {
        (Err(refused), Step::Campaign(server)) if player.was_refused() => {
            player.wait_for_election(*server).ok_or(refused)
        }
        (played, _) => played,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn a_default_that_the_model_excludes_becomes_the_nearest_amount() {
        let model = FaultModel {
            pre_vote: Amount::OFF,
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
