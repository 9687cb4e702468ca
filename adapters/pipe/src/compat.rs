//! Items kept for compatibility with earlier releases. Each function returns one field of a program's
//! declaration.

use std::collections::BTreeSet;

use crate::trial::declared_by;

/// A panic payload for a crash at a known source location. The simulator still recognises it.
#[derive(Debug)]
pub struct ProgramCrash {
    /// A description of the crash.
    pub report: String,
    /// The file name and line number of the crash.
    pub place: String,
}

/// Returns the names of the coverage points that the given program declares.
pub fn moments(program: &str) -> &'static [&'static str] {
    declared_by(program).common.moments
}

/// Returns the rules whose warnings are treated as failures for the given program.
pub fn enforces(program: &str) -> BTreeSet<String> {
    declared_by(program).common.enforces.clone()
}

/// Returns the cluster settings in a scenario that are not passed to the given program.
pub fn untold_settings(program: &str) -> Vec<&'static str> {
    declared_by(program).common.untold_settings.clone()
}

/// Returns `true` if the given program supports membership changes and snapshots. The program
/// declares this when a server starts.
pub fn members_change(command: &str) -> bool {
    declared_by(command).common.members_change
}
