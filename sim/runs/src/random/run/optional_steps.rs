//! The steps of the recovery phase that depend on an operator's request.
//!
//! An implementation may refuse such a request, and the run then passes without the step. So runs count both
//! outcomes, and a search reports the steps that it has skipped.

/// A step that a run skips if its request is refused.
#[derive(Clone, Copy, Debug, PartialEq, Eq)]
pub struct OptionalStep {
    /// Its name in JSON.
    pub name: &'static str,
    /// What a run does not test without it.
    pub description: &'static str,
    /// The coverage point that counts its completions.
    pub completed: &'static str,
    /// The coverage point that counts how often it was skipped.
    pub skipped: &'static str,
}

macro_rules! step {
    ($name:literal, $description:literal) => {
        OptionalStep {
            name: $name,
            description: $description,
            completed: concat!($name, "_completed"),
            skipped: concat!($name, "_skipped"),
        }
    };
}

impl OptionalStep {
    pub const CHANGE: Self =
        step!("recovery_change", "a membership change, and a power loss after a removal");
    pub const TRANSFER: Self = step!("recovery_transfer", "a leadership transfer");
    pub const REPLACEMENT: Self = step!("recovery_replacement", "the replacement of a lost member");
    pub const REJOIN: Self = step!("recovery_rejoin", "the return of a removed server with an empty disk");
    pub const REMOVAL: Self = step!("recovery_removal", "the removal of a server with a lasting fault");

    pub const ALL: [Self; 5] = [Self::CHANGE, Self::TRANSFER, Self::REPLACEMENT, Self::REJOIN, Self::REMOVAL];
}
