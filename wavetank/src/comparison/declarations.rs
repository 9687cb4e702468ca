//! Finds the properties that two builds declare differently.

use std::fmt::Debug;

use wavetank_process::Declaration;

/// Lists the given fields of a value, each with its name.
macro_rules! fields {
    ($value:expr, $($field:ident),+) => {
        [$((stringify!($field), &$value.$field as &dyn Debug)),+]
    };
}

/// The properties that a user can declare, each as a line with its value.
fn properties(declared: &Declaration) -> impl Iterator<Item = String> {
    let semantics = fields!(
        declared.semantics,
        configuration,
        writes,
        acknowledgement,
        links,
        removed_server,
        removed_leader_stays,
        steps_down_as_etcd,
        confirms_answers,
        answers_every_request,
        deviations,
        notices
    );
    let setup = fields!(
        declared.setup,
        election_ticks,
        cluster_sizes,
        founding_entry,
        lacks_learners,
        lacks_persistence,
        never_reuses_ids,
        allows_empty_rejoin,
        commit_quorum,
        recovery_factor
    );
    let others = fields!(
        declared,
        members_change,
        endures,
        enforces,
        is_preemptible,
        claims_snapshots,
        leases_assume_no_drift
    );
    semantics.into_iter().chain(setup).chain(others).map(|(name, value)| format!("{name}: {value:?}"))
}

/// Returns each build's values of the properties that differ, or `None` if the builds declare the same.
/// Both lists are empty if only the kind of integration differs.
pub(super) fn differing(declarations: [&Declaration; 2]) -> Option<[Vec<String>; 2]> {
    let [old, new] = declarations.map(|declaration| {
        let mut relevant = declaration.clone();
        // These only concern reports.
        relevant.moments = Default::default();
        relevant.vocabulary = Default::default();
        relevant.untold_settings = Vec::new();
        relevant.has_chosen_configuration = false;
        relevant
    });
    let changed = properties(&old).zip(properties(&new)).filter(|(old, new)| old != new);
    let (old_lines, new_lines) = changed.unzip();
    (old != new).then_some([old_lines, new_lines])
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn only_the_differing_properties_are_listed_with_their_names() {
        let old = Declaration::default();
        let mut new = old.clone();
        new.setup.recovery_factor = Some(3);
        assert_eq!(differing([&old, &old]), None);
        let [old, new] = differing([&old, &new]).unwrap();
        assert_eq!(old, ["recovery_factor: None"]);
        assert_eq!(new, ["recovery_factor: Some(3)"]);
    }
}
