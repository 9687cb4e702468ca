//! Leaves membership changes out of the runs of an implementation that has none.

use wavetank_process::Integration;
use wavetank_sim::random::{swarm::Amount, trial::Feature};

use super::Harness;
use crate::tested::Tested;

impl Harness {
    /// Whether the implementation has no membership changes.
    pub(super) fn has_fixed_members(&self) -> bool {
        *self.has_fixed_members.get_or_init(|| {
            let declared = self.tested.program.declaration();
            // Other integrations say whether they have changes.
            let is_undeclared = matches!(declared.integration, Integration::Adapter | Integration::Server);
            let has_changes = if declared.members_change {
                self.tested.has(Feature::MembershipChanges)
            } else {
                Some(false)
            };
            // Spare servers would add false accusations to the bug that has stopped the trial.
            if has_changes.is_none() && is_undeclared {
                let name = self.tested.name();
                self.announce(&format!(
                    "not tested in {name}: membership changes, since a trial without faults has failed"
                ));
            }
            !has_changes.unwrap_or(!is_undeclared)
        })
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
