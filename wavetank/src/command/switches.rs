//! The settings of a scenario for features that many Rafts always have, or never.

use wavetank_process::RaftOption;
use wavetank_sim::script::ScenarioCluster;

/// A setting that is on or off.
pub(super) struct Switch {
    pub(super) name: &'static str,
    pub(super) option: RaftOption,
    pub(super) of: fn(&mut ScenarioCluster) -> &mut bool,
}

/// Both are on by default.
pub(super) const SWITCHES: [Switch; 2] = [
    Switch { name: "pre_vote", option: RaftOption::PreVote, of: |cluster| &mut cluster.pre_vote },
    Switch { name: "check_quorum", option: RaftOption::CheckQuorum, of: |cluster| &mut cluster.check_quorum },
];
