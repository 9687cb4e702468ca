//! Leaves membership changes out of the runs of an implementation that has none.

use wavetank_process::Integration;
use wavetank_sim::{
    cluster::implementation::Capability,
    random::{swarm::Amount, trial::Feature},
};

use super::Harness;
use crate::tested::Tested;

impl Harness {
    /// Whether the implementation has no membership changes.
    pub(super) fn has_fixed_members(&self) -> bool {
        *self
            .has_fixed_members
            .get_or_init(|| self.tested.lacks(Feature::MembershipChanges) || self.fails_every_trial())
    }

    /// Whether the implementation is too broken to show its features. If it has no membership changes, spare servers
    /// would add false accusations to its bug.
    fn fails_every_trial(&self) -> bool {
        // Other integrations say whether they have changes.
        let integration = self.tested.program.declaration().integration;
        let is_undeclared =
            matches!(integration, Integration::Adapter | Integration::Raft | Integration::Server);
        let has_trials = self.tested.program.offers(Capability::VisibleState);
        // This trial asks for no change, so a Raft that only fails at a change still gets them.
        let fails = is_undeclared && has_trials && self.tested.has(Feature::PreVotes).is_none();
        if fails {
            let name = self.tested.name();
            self.announce(&format!(
                "not tested in {name}: membership changes, since a trial without faults has failed"
            ));
        }
        fails
    }

    /// The implementation with the faults of its random runs. These have no membership changes if it refuses them,
    /// since it would take a spare server for a voter.
    pub(crate) fn supported(&self) -> Tested {
        let mut tested = self.tested.clone();
        if tested.model.changes != Amount::NONE && self.has_fixed_members() {
            tested.model.changes = Amount::NONE;
        }
        tested
    }
}
