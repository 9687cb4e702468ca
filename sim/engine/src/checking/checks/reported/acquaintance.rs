//! Tells apart groups that run in different processes and have no names.
//!
//! The facts of such groups look like those of one group with several leaders. But the members of one group are
//! connected by its configurations, even if all of them have been replaced over time.

use std::collections::BTreeSet;

use wavetank_process::service::ReportedMembers;

/// Disjoint sets of ids. A member is in the same set as all those that it has ever had in a configuration.
#[derive(Clone, Default)]
pub(super) struct Acquaintances(Vec<BTreeSet<String>>);

impl Acquaintances {
    pub(super) fn add(&mut self, reporter: &str, members: &ReportedMembers) {
        let ReportedMembers { voters, outgoing, learners } = members;
        let mut circle = BTreeSet::from_iter(voters.iter().chain(outgoing).chain(learners).cloned());
        // A server that waits to be added may belong to any group.
        if circle.is_empty() {
            return;
        }
        circle.insert(reporter.to_owned());
        for mut other in std::mem::take(&mut self.0) {
            if other.is_disjoint(&circle) { self.0.push(other) } else { circle.append(&mut other) }
        }
        self.0.push(circle);
    }

    /// Whether both ids have been in configurations, and nothing connects those.
    pub(super) fn are_strangers(&self, one: &str, other: &str) -> bool {
        let circle = |id: &str| self.0.iter().position(|circle| circle.contains(id));
        circle(one).zip(circle(other)).is_some_and(|(one, other)| one != other)
    }
}
