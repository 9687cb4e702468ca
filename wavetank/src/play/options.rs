//! The settings of a scenario's cluster that are options of the Raft, and that an implementation may ignore.
//!
//! Its [profile](wavetank_sim::cluster::profile::Profile::disregards) shows whether it follows the switches.

#[cfg(feature = "cli")]
use wavetank_process::RaftOption;
use wavetank_sim::script::ScenarioCluster;

use crate::files::scenario::Scenario;

/// A setting that is on or off.
#[cfg(feature = "cli")]
pub(crate) struct Switch {
    pub(crate) name: &'static str,
    pub(crate) option: RaftOption,
    pub(crate) of: fn(&mut ScenarioCluster) -> &mut bool,
}

/// The settings for features that many Rafts always have, or never. Both are on by default.
#[cfg(feature = "cli")]
pub(crate) const SWITCHES: [Switch; 2] = [
    Switch { name: "pre_vote", option: RaftOption::PreVote, of: |cluster| &mut cluster.pre_vote },
    Switch { name: "check_quorum", option: RaftOption::CheckQuorum, of: |cluster| &mut cluster.check_quorum },
];

/// Puts a setting of the first cluster back to its value in the second.
type ResetSetting = fn(&mut ScenarioCluster, ScenarioCluster);

/// The settings that only an implementation reads, and may ignore.
pub(crate) const RAFT_SETTINGS: [(&str, ResetSetting); 7] = [
    ("pre_vote", |cluster, usual| cluster.pre_vote = usual.pre_vote),
    ("check_quorum", |cluster, usual| cluster.check_quorum = usual.check_quorum),
    ("heartbeat_ticks", |cluster, usual| cluster.heartbeat_ticks = usual.heartbeat_ticks),
    ("max_message_bytes", |cluster, usual| cluster.max_message_bytes = usual.max_message_bytes),
    ("max_inflight_messages", |cluster, usual| cluster.max_inflight_messages = usual.max_inflight_messages),
    ("snapshots", |cluster, usual| cluster.snapshots = usual.snapshots),
    ("tuning", |cluster, usual| cluster.tuning = usual.tuning),
];

/// The settings of a scenario that a report leaves out: those that the implementation is `untold`, and those
/// without which the run `is_same`. That takes a run for each unusual one.
pub(crate) fn unread_settings(
    scenario: &Scenario,
    mut untold: Vec<&'static str>,
    is_same: impl Fn(&Scenario) -> bool,
) -> Vec<&'static str> {
    let mut plainest = scenario.clone();
    for (name, reset) in RAFT_SETTINGS {
        let mut plainer = plainest.clone();
        reset(plainer.cluster_mut(), ScenarioCluster::default());
        if !untold.contains(&name) && plainer.cluster() != plainest.cluster() && is_same(&plainer) {
            untold.push(name);
            plainest = plainer;
        }
    }
    untold
}
